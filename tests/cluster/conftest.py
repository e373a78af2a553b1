import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))

from interrupts import take_sigterm  # noqa: E402

# The three files that take longest begin first, so that none runs alone at the end. A worker whose file has one test is given its next file at once:
# the fourth, which is short, waits behind the first.
FIRST = ("test_database_failover.py", "test_django.py", "test_three_masters.py", "test_packages.py")


def pytest_configure(config):
    take_sigterm()
    config.addinivalue_line("markers", "long: run by `make test-long`")


def pytest_collection_modifyitems(items):
    items.sort(key=lambda item: FIRST.index(item.path.name) if item.path.name in FIRST else len(FIRST))
