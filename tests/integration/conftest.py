import contextlib
import os
import pathlib
import sys

import pytest

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = map(str, [HERE.parent / "lib", HERE.parent / "tiers", *HERE.glob("[a-z]*/")])  # tests take fixtures from those of other folders
# Disable gRPC's fork handlers: they start threads in each forked child, which abort it when subprocess closes inherited descriptors.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"

from cleanup import cluster_ledger  # noqa: E402
from cleanup.interrupts import take_sigterm  # noqa: E402
from orca import Cluster, open_clusters, remove_leftovers  # noqa: E402
from selection import add_markers, keep_shard  # noqa: E402


def pytest_configure(config):
    take_sigterm()
    add_markers(config)
    config.addinivalue_line("markers", "measures_memory: limits or searches a daemon's memory, which a sanitizer multiplies")
    config.addinivalue_line("markers", "raft: is about the files or members of orca's own store")


def pytest_sessionstart(session):
    if session.config.option.collectonly:
        return

    with contextlib.suppress(FileNotFoundError, ConnectionError):  # some tests run without Docker; the ledgers stay for the next run
        cluster_ledger.remove_abandoned(remove_leftovers)


def pytest_collection_modifyitems(config, items):
    keep_shard(config, items, HERE)


def pytest_runtest_setup(item):
    if item.get_closest_marker("raft") and os.environ.get("ORCA_TEST_STORE") == "etcd":
        pytest.skip("etcd has files and members of its own")


@pytest.fixture
def cluster():
    with Cluster() as c:
        yield c


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    outcome = yield
    report = outcome.get_result()
    if report.failed:
        report.sections += [("the daemons' logs", c.logs(40)) for c in open_clusters]
