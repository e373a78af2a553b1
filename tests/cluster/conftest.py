import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))

from interrupts import take_sigterm  # noqa: E402

# The three slowest test files start first, so that none of them runs alone at the end.
# pytest-xdist queues the fourth file behind the first, which is the slowest, so the fourth must be short.
FIRST = ("test_database_failover.py", "test_django.py", "test_three_masters.py", "test_packages.py")


def pytest_configure(config):
    take_sigterm()
    config.addinivalue_line("markers", "long: run by `make test-long`")


def pytest_collection_modifyitems(items):
    items.sort(key=lambda item: FIRST.index(item.path.name) if item.path.name in FIRST else len(FIRST))
