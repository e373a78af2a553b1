import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))

from interrupts import take_sigterm  # noqa: E402


def pytest_configure(config):
    take_sigterm()
    config.addinivalue_line("markers", "long: run by `make test-long`")


def pytest_collection_modifyitems(items):
    """The files that take longest begin first, so that none of them runs alone at the end."""
    items.sort(key=lambda item: item.path.name not in ("test_database_failover.py", "test_django.py", "test_three_masters.py"))
