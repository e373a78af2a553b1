"""Three masters: each is killed in turn while services are scaled; keys are the same on all; all three return with the state."""
import json
import subprocess

import pytest
from masters import THREE, Master, stores, three_masters
from orca import APP, BIN, Cluster, docker, wait_for

SERVICE = f"""
[[service]]
name = "web"
image = "{APP}"
port = 8080
"""


@pytest.fixture
def masters():
    with Cluster() as cluster:
        (cluster.infra / "cluster.toml").write_text('[cluster]\nname = "test"\nnode_ttl = "2m"\n')  # a master returns before its node counts as lost
        yield three_masters(cluster)


def containers(cluster):
    return sorted(docker("ps", "-q", "--no-trunc", "--filter", f"label=orca.cluster={cluster.id}").split())


def saved_url(cluster):
    return json.loads((cluster.dir / "home/config.json").read_text())["contexts"]["default"]["url"]


@pytest.mark.main("cluster/masters")
def test_any_master_can_be_killed(masters):
    cluster = masters[0].cluster
    cluster.deploy("shop", SERVICE)
    cluster.api("PUT", "/api/v1/secrets/DB?project=shop", {"value": "before"})
    running = containers(cluster)
    for number, dead in enumerate(masters):
        other = masters[(number + 1) % 3]
        dead.kill()
        for n in range(20):
            reply = other.api("PUT", "/api/v1/secrets/DB?project=shop", {"value": f"{number} {n}"}, timeout=15)
            assert reply.status == 200, reply.body
        dead.start()
        wait_for(lambda m=dead: sorted(stores(m)) == THREE, 20, message="it follows the others again")
    assert containers(cluster) == running


def test_all_masters_are_killed_and_return(masters):
    cluster = masters[0].cluster
    cluster.deploy("shop", SERVICE)
    running = containers(cluster)
    for master in masters:
        master.kill()
    assert containers(cluster) == running
    for master in masters[1:]:  # two of three decide
        master.start()
    for master in masters[1:]:
        wait_for(lambda m=master: {"leader", "etcd"} & set(stores(m)), 20, message="a leader")
    assert [s["name"] for s in masters[2].api("GET", "/api/v1/status").json()["services"]] == ["web"]
    assert masters[1].api("POST", "/api/v1/services/web/scale", {"replicas": 2}).status == 200
    masters[0].start()
    wait_for(lambda: len(containers(cluster)) == 2, 20, message="two instances")
    assert set(running) < set(containers(cluster))


def test_a_rotated_key_reaches_all_masters_and_one_can_be_removed(masters):
    cluster = masters[0].cluster
    cluster.api("PUT", "/api/v1/secrets/DB?project=shop", {"value": "secret"})
    masters[2].kill()  # it finds the key when it is back
    cluster.ctl("secrets", "rotate-key")
    masters[2].start()
    key = (masters[0].run / "keys/apiserver/master.key").read_text()
    for master in masters[1:]:
        wait_for(lambda m=master: (m.run / "keys/apiserver/master.key").read_text() == key, 20, message="the new key")
    own = cluster.api("DELETE", "/api/v1/cluster/masters/n1")
    assert own.status == 409 and "send the request to another master" in own.text
    masters[2].kill()
    wait_for(lambda: len(stores(masters[0])) == 2, 10, message="m3 is seen as gone")
    first_url = saved_url(cluster)
    refused = cluster.ctl("master", "rm", "n1", check=False)  # orcactl asks m2 instead
    assert refused.returncode == 1 and "remove itself" not in refused.stderr and "n1" in cluster.ctl("master", "list").stdout, refused.stderr
    cluster.ctl("master", "rm", "m3")
    assert "m3" not in cluster.ctl("master", "list").stdout + cluster.ctl("nodes").stdout
    assert cluster.api("PUT", "/api/v1/secrets/DB?project=shop", {"value": "after"}).status == 200
    assert saved_url(cluster) == first_url

    fourth = Master(cluster, cluster.join("m4", "--master"))
    wait_for(lambda: sorted(stores(masters[0])) == THREE, 20, message="three voting stores")
    for name, successor in (("n1", masters[1]), ("m2", fourth)):  # the context's own master, and n1 is also the leader
        cluster.ctl("master", "rm", name)
        assert f"//{successor.address}:" in saved_url(cluster)
        assert name not in cluster.ctl("master", "list").stdout
        cluster.ctl("secrets", "set", "LAST", name)
    assert "m4 is the last master" in cluster.ctl("master", "rm", "m4", check=False).stderr


@pytest.mark.raft
def test_a_witness_votes_beside_two_masters():
    with Cluster() as cluster:
        second = Master(cluster, cluster.join("m2", "--master"))
        run = cluster.dir / "witness"
        address = cluster.address.rpartition(".")[0] + ".253"
        cluster.ctl("join", cluster.join_word("--master"), "--witness", "--root", str(run), "--name", "w1", "--address", address)
        with open(run / "store.log", "wb") as log, subprocess.Popen([BIN / "orca-store", "-c", run / "node.toml"], stderr=log) as store:
            try:
                wait_for(lambda: sorted(stores(second)) == THREE, 20, message="three voting stores")
                assert "w1" not in cluster.ctl("nodes").stdout and "w1" in cluster.ctl("master", "list").stdout
                Master(cluster, cluster).kill()
                assert second.api("PUT", "/api/v1/secrets/A?project=shop", {"value": "x"}).status == 200
            finally:
                store.kill()
