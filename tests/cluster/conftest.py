import pathlib
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = map(str, [HERE.parent / "lib", HERE.parent / "tiers"])

from cleanup.interrupts import take_sigterm  # noqa: E402
from selection import add_markers, keep_shard  # noqa: E402

# The three slowest test files of each tier start first, so that none of them runs alone at the end.
# pytest-xdist queues the fourth file behind the first, which is the slowest, so the fourth must be short.
FIRST = ("test_database_failover.py", "test_tutorial.py", "test_two_nodes.py", "test_packages.py",
         "test_update_from_release.py", "test_django.py", "test_systemd.py", "test_proxy_handover.py")


def pytest_configure(config):
    take_sigterm()
    add_markers(config)


def pytest_collection_modifyitems(config, items):
    keep_shard(config, items, HERE)
    items.sort(key=lambda item: FIRST.index(item.path.name) if item.path.name in FIRST else len(FIRST))
