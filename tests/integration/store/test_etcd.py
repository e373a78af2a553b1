"""A cluster whose state is in an existing etcd, with certificates on both sides: `[store] backend = "etcd"` in node.toml."""
import base64
import contextlib
import hashlib
import shutil
import subprocess

import pytest
from servers.etcd import Etcd
from orca import APP, BIN, Cluster, wait_for

SERVICE = f"""
[[service]]
name = "web"
image = "{APP}"
port = 8080
health = "/healthz"
[service.deploy]
min_ready = "0s"
"""


def storectl(cluster, *args):
    return subprocess.run([BIN / "orca-storectl", "-c", cluster.run / "node.toml", *args], capture_output=True, text=True, check=False)


@contextlib.contextmanager
def store_alone(cluster):
    """Nobody writes while keys are saved or loaded."""
    store = subprocess.Popen([BIN / "orca-store", "-c", cluster.run / "node.toml"], stderr=subprocess.DEVNULL)
    try:
        yield
    finally:
        store.terminate()
        store.wait()


def save_and_load(cluster, path, toml):
    """To the backend that this node.toml names, by a file."""
    cluster.stop()
    with store_alone(cluster):
        saved = storectl(cluster, "keys", "save", path)
    assert saved.returncode == 0, saved.stderr
    shutil.rmtree(cluster.run / "state/store", ignore_errors=True)
    (cluster.run / "node.toml").write_text(toml)
    with store_alone(cluster):
        loaded, again = (storectl(cluster, "keys", "load", path) for _ in range(2))
    assert (loaded.returncode, loaded.stdout) == (0, saved.stdout), loaded.stderr
    assert again.returncode == 1 and "the store is not empty" in again.stderr
    cluster.start()


def migrate(cluster, path, toml):
    """The same for all masters, as docs/cluster/etcd.md says."""
    masters = [cluster, *cluster.workers]
    path.write_text(toml)
    refused = storectl(cluster, "--timeout", "1", "migrate", path)
    assert refused.returncode == 1 and "systemctl stop orca-apiserver" in refused.stderr
    with contextlib.ExitStack() as stores:
        for master in masters:
            master.stop()
            stores.enter_context(store_alone(master))
        done, again = (storectl(cluster, "--timeout", "20", "migrate", path) for _ in range(2))
    assert done.returncode == 0, done.stderr
    store = "".join(toml.partition("[store]")[1:])
    assert again.returncode == 1 and ("the store is not empty" if store else "already contains data") in again.stderr
    for master in reversed(masters):
        (master.run / "node.toml").write_text((master.run / "node.toml").read_text().partition("[store]")[0] + store)
        if store:
            shutil.rmtree(master.run / "state/store")
        master.start()


@pytest.mark.long
def test_three_masters_move_to_etcd_and_back(monkeypatch, tmp_path):
    monkeypatch.delenv("ORCA_TEST_STORE", raising=False)
    with Cluster() as cluster, Etcd(cluster.address) as etcd:
        def stores():
            return sorted(m["store"] for m in cluster.api("GET", "/api/v1/cluster/masters").json()["masters"])
        for name in ("n2", "n3"):
            cluster.join(name, "--master")
        wait_for(lambda: stores() == ["leader", "voter", "voter"], message="three voters")
        cluster.deploy("shop", SERVICE)
        raft = (cluster.run / "node.toml").read_text()
        etcd.start()
        for replicas, toml, wanted in ((2, raft + etcd.toml(), ["etcd"] * 3), (3, raft, ["leader", "voter", "voter"])):
            migrate(cluster, tmp_path / "new.toml", toml)
            wait_for(lambda: stores() == wanted, 40, message=f"the stores are {wanted}")
            cluster.ctl("scale", "web", str(replicas))
            wait_for(lambda: len(cluster.running("shop/web")) == replicas, 40, message="the new instance runs")


@pytest.mark.long
@pytest.mark.parametrize("move", [migrate, save_and_load])
def test_a_cluster_moves_to_etcd_and_back(monkeypatch, tmp_path, move):
    monkeypatch.delenv("ORCA_TEST_STORE", raising=False)
    with Cluster() as cluster, Etcd(cluster.address, tls=True) as etcd:
        cluster.deploy("shop", SERVICE)
        containers = [c["Id"] for c in cluster.containers("shop/web")]
        raft = (cluster.run / "node.toml").read_text()
        etcd.start()
        move(cluster, tmp_path / "keys", raft + etcd.toml())
        wait_for(lambda: [i["ready"] for i in cluster.instances("web")] == [True], message="the instance is ready")
        assert [c["Id"] for c in cluster.containers("shop/web")] == containers, "it went on running"
        assert [(m["store"], m["connected"]) for m in cluster.api("GET", "/api/v1/cluster/masters").json()["masters"]] == [("etcd", True)]
        etcd.stop()
        refused = cluster.ctl("scale", "web", "2", check=False)
        assert refused.returncode != 0, "there is no etcd to write to"
        etcd.start()
        wait_for(lambda: cluster.ctl("scale", "web", "2", check=False).returncode == 0, message="a change after etcd's restart")
        wait_for(lambda: len(cluster.running("shop/web")) == 2, message="two instances")
        assert not (cluster.run / "state/store").exists()

        containers = sorted(c["Id"] for c in cluster.running("shop/web"))
        move(cluster, tmp_path / "back", raft)
        etcd.stop()
        wait_for(lambda: [i["ready"] for i in cluster.instances("web")] == [True, True], message="both instances are ready")
        assert sorted(c["Id"] for c in cluster.running("shop/web")) == containers, "they went on running"
        cluster.ctl("scale", "web", "1")


@pytest.mark.long
def test_more_files_than_one_message_of_etcd_holds(monkeypatch):
    """A watch that has missed them is told to read the keys again, and an apiserver reads them in pages."""
    monkeypatch.setenv("ORCA_TEST_STORE", "etcd")
    with Cluster() as cluster:
        hashes = []
        for number in range(66):
            part = bytes([number]) * (1 << 20)
            hashes.append(hashlib.sha256(part).hexdigest())
            body = {"parts": hashes[-1:], "content": base64.b64encode(part).decode()}
            assert cluster.api("POST", "/api/v1/modules/parts?project=shop", body, timeout=60).json() == {"missing": []}
        watch = subprocess.run([BIN / "orca-storectl", "-c", cluster.run / "node.toml", "watch", "/files/", "--prefix", "--rev", "2"], stdout=subprocess.DEVNULL,
                               stderr=subprocess.PIPE, text=True, check=False, timeout=120)
        assert "read the keys again" in watch.stderr
        cluster.stop()
        cluster.start()
        assert cluster.api("POST", "/api/v1/modules/parts?project=shop", {"parts": hashes}).json() == {"missing": []}
