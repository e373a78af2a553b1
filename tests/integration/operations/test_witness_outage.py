"""Two masters and a witness: a stopped witness is reported, and no longer counts toward the quorum."""
import contextlib
import subprocess

import pytest
from masters import THREE, Master, stores
from orca import BIN, Cluster, wait_for

PROBLEM = "the store on witness w1 is disconnected"


@contextlib.contextmanager
def running_witness(root):
    with open(root / "store.log", "ab") as log, subprocess.Popen([BIN / "orca-store", "-c", root / "node.toml"], stderr=log) as store:
        try:
            yield
        finally:
            store.kill()


def status(master):
    return master.api("GET", "/api/v1/status").json()


def has_alert(cluster):
    return "store-disconnected.w1" in cluster.ctl("alerts", "list").stdout


def loses_quorum(cluster):
    return "lose quorum" in " ".join(cluster.ctl("whatif", "node-down", "m2").stdout.split())


@pytest.mark.raft
def test_a_stopped_witness_is_reported_until_it_returns():
    with Cluster() as cluster:
        masters = [Master(cluster, cluster), Master(cluster, cluster.join("m2", "--master"))]
        root = cluster.dir / "witness"
        address = cluster.address.rpartition(".")[0] + ".253"
        cluster.ctl("join", cluster.join_word("--master"), "--witness", "--root", str(root), "--name", "w1", "--address", address)

        with running_witness(root):
            wait_for(lambda: sorted(stores(masters[0])) == THREE, 20, message="three voting stores")
            wait_for(lambda: all(status(m)["well"] for m in masters), 20, message="a healthy cluster")
            assert not loses_quorum(cluster)

        wait_for(lambda: len(stores(masters[0])) == 2, 10, message="the witness is disconnected")
        assert all(status(m)["well"] for m in masters)  # the grace period

        wait_for(lambda: all(PROBLEM in status(m)["summary"] for m in masters), 40, every=0.5, message="both masters report the witness")
        printed = cluster.ctl("status", check=False).stdout
        assert "Not healthy" in printed and "orcactl master rm w1" in " ".join(printed.split()), printed
        findings = masters[0].api("GET", "/api/v1/doctor", timeout=20).json()["findings"]
        assert [f["level"] for f in findings if PROBLEM in f["text"]] == ["wrong"]
        assert loses_quorum(cluster)
        wait_for(lambda: has_alert(cluster), 30, every=0.5, message="the alert")

        with running_witness(root):
            wait_for(lambda: all(status(m)["well"] for m in masters), 20, message="a healthy cluster again")
            assert not loses_quorum(cluster)
            wait_for(lambda: not has_alert(cluster), 20, every=0.5, message="the alert is resolved")
