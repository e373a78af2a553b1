"""A store that has lost its state is never taken for a new one. tests/cluster/test_recovery_masters.py follows the ways back under systemd."""
import shutil
import subprocess

import pytest
from servers.etcd import Etcd
from masters import THREE, Master, stores, three_masters
from orca import APP, BIN, Cluster, wait_for

SERVICE = f'[[service]]\nname = "web"\nimage = "{APP}"\n[service.deploy]\nmin_ready = "0s"\n'
MARKS = ("keys/store/existed", "keys/apiserver/state-existed")


def refusal(node, daemon="store"):
    """What the daemon says when it is started and ends with an error."""
    done = subprocess.run([BIN / f"orca-{daemon}", "-c", node.run / "node.toml"], capture_output=True, text=True, timeout=5, check=False)
    assert done.returncode == 1, done.stderr
    return done.stderr


def storectl(cluster, *args):
    subprocess.run([BIN / "orca-storectl", "-c", cluster.run / "node.toml", *args], capture_output=True, timeout=30, check=True)


def services(master):
    return [s["name"] for s in master.api("GET", "/api/v1/status").json()["services"]]


@pytest.mark.raft
@pytest.mark.parametrize("number", [0, pytest.param(1, marks=pytest.mark.long)], ids=["founder", "joined"])
def test_an_emptied_master_refuses_and_joins_again(cluster, number):
    masters = three_masters(cluster)
    cluster.ctl("secrets", "set", "KEPT", "value")
    emptied, other = masters[number], masters[2]
    name = "m2" if number else "n1"
    emptied.kill()
    shutil.rmtree(emptied.run / "state/store")
    said = refusal(emptied)
    assert f"orcactl master rm {name}" in said and "orcactl token create --join --master" in said
    assert "refusing to start empty" in refusal(emptied), "also at the second start"

    with subprocess.Popen([BIN / "orca-apiserver", "-c", emptied.run / "node.toml"], env=cluster.daemon_env(), stderr=subprocess.DEVNULL) as apiserver:
        try:  # it has no store, and sends orcactl on to another master
            wait_for(lambda: emptied.api("GET", "/api/v1/status").status == 503)
            cluster.ctl("master", "rm", name, "--yes")
        finally:
            apiserver.terminate()
    join = ["join", cluster.join_word("--master"), "--master", "--root", str(emptied.run), "--name", name, "--address", emptied.address, "--free-ports"]
    (emptied.run / "node.toml").unlink()
    assert "a former master's keys" in cluster.ctl(*join, check=False).stderr
    shutil.rmtree(emptied.run)
    cluster.ctl(*join)
    emptied.start()
    wait_for(lambda: sorted(stores(other)) == THREE, message="three voting stores")
    other.kill()
    wait_for(lambda: emptied.api("PUT", "/api/v1/secrets/KEPT", {"value": "value"}).json()["unchanged"] == ["KEPT"], message="it votes, and opens the secret")


@pytest.mark.raft
@pytest.mark.parametrize("lost", ["state", "state/store/log", "state/store/log/*.log"])
def test_the_only_master_refuses_and_names_its_backup(cluster, lost):
    cluster.stop()
    for mark in MARKS:  # as an earlier release left it
        (cluster.run / mark).unlink(missing_ok=True)
    shutil.rmtree(cluster.run / "keys/store", ignore_errors=True)
    cluster.start()
    cluster.stop()
    for path in list(cluster.run.glob(lost)):
        shutil.rmtree(path) if path.is_dir() else path.unlink()
    assert "orcactl restore-cluster" in refusal(cluster)


@pytest.mark.raft
def test_init_founds_a_cluster_with_the_keys_of_an_earlier_one(cluster):
    cluster.stop()
    shutil.rmtree(cluster.run / "state")
    (cluster.run / "node.toml").unlink()
    cluster.ctl("init", "--root", str(cluster.run), "--name", "n1", "--address", cluster.address, "--http-port", "8080", "--https-port", "8443", "--cluster-id", cluster.id)
    cluster.start()


@pytest.mark.parametrize("how", ["keys", pytest.param("disk", marks=pytest.mark.long)])
def test_an_emptied_etcd_founds_no_cluster_and_ends_no_container(monkeypatch, tmp_path, how):
    monkeypatch.setenv("ORCA_TEST_STORE", "etcd")
    with Cluster() as cluster:
        cluster.deploy("shop", SERVICE)
        running = [c["Id"] for c in cluster.running("shop/web")]
        storectl(cluster, "snapshot", "save", tmp_path / "state")
        if how == "keys":
            storectl(cluster, "del", "/", "--prefix")
        else:
            cluster.etcd.stop()
            shutil.rmtree(cluster.etcd.dir / "data")
            cluster.etcd.start()
        wait_for(lambda: cluster.log("apiserver").count("orcactl restore-cluster") > 1, message="the apiserver refuses, also after its restart")
        assert [c["Id"] for c in cluster.running("shop/web")] == running

        cluster.stop()
        with subprocess.Popen([BIN / "orca-store", "-c", cluster.run / "node.toml"], stderr=subprocess.DEVNULL) as store:
            try:
                storectl(cluster, "del", "/", "--prefix")
                storectl(cluster, "snapshot", "restore", tmp_path / "state")
            finally:
                store.terminate()
        cluster.start()
        assert services(cluster) == ["web"]
        assert [c["Id"] for c in cluster.running("shop/web")] == running


def test_a_master_that_joins_with_a_wrong_prefix_founds_no_cluster(monkeypatch):
    monkeypatch.delenv("ORCA_TEST_STORE", raising=False)
    with Cluster() as cluster, Etcd(cluster.address) as etcd:
        etcd.start()
        second = Master(cluster, cluster.join("m2", "--master"))
        second.kill()
        (second.run / MARKS[1]).unlink(missing_ok=True)  # as before its first start
        with open(second.run / "node.toml", "a") as file:
            file.write(etcd.toml())
        second.start()
        wait_for(lambda: "Check [store] in node.toml" in (second.run / "log/apiserver.log").read_text(), 10, message="the apiserver refuses")
