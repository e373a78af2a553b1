"""Several nodes: they join with one line, run what is placed on them, and are drained and removed."""
import concurrent.futures
import os
import signal
import time

import pytest
from orca import APP, Cluster, Loop, wait_for

WEB = f"""[[service]]
name = "web"
image = "{APP}"
port = 8080
domain = "web.test"
replicas = 2
[service.deploy]
min_ready = "100ms"
"""


@pytest.fixture
def cluster():
    with Cluster() as c:
        yield c


def nodes_of(cluster, name="web"):
    return sorted(i["node"] for i in cluster.instances(name) if i["state"] == "running")


@pytest.mark.main("cluster/servers")
def test_a_second_node_joins_and_runs_what_the_first_answers(cluster):
    cluster.join("n2")
    cluster.deploy("shop", WEB)
    assert nodes_of(cluster) == ["n1", "n2"]
    assert cluster.get("web.test").status == 200


@pytest.mark.main("cluster/servers")
def test_work_moves_when_a_machine_dies_and_stays_moved_when_it_returns(cluster):
    n2 = cluster.join("n2")
    cluster.deploy("shop", WEB)
    with Loop(cluster, "web.test") as loop:
        n2.cut_power()
        wait_for(lambda: nodes_of(cluster) == ["n1", "n1"], 10, message="another instance on n1")
        before = {c["Id"] for c in cluster.running("shop/web")}
        n2.start()
        wait_for(lambda: n2.state() == "ready", message="n2 is back")
        wait_for(lambda: {c["Id"] for c in cluster.running("shop/web")} == before, message="only the new ones run")
    assert loop.ok > 50 and loop.outage() < 3, loop.failed[:5]


def test_an_agent_that_is_down_moves_nothing(cluster):
    n2 = cluster.join("n2")
    cluster.deploy("shop", WEB)
    before = {c["Id"] for c in cluster.running("shop/web")}
    agent = int((n2.run / "run/agent.pid").read_text())
    os.kill(agent, signal.SIGSTOP)
    try:
        wait_for(lambda: n2.state() == "unreachable", message="the agent is missed")
        time.sleep(1)
        assert {c["Id"] for c in cluster.running("shop/web")} == before
    finally:
        os.kill(agent, signal.SIGCONT)
    wait_for(lambda: n2.state() == "ready", message="n2 is back")
    assert {c["Id"] for c in cluster.running("shop/web")} == before


@pytest.mark.main("cluster/maintenance")
def test_a_drained_node_is_emptied_without_a_failed_request(cluster):
    cluster.join("n2")
    cluster.deploy("shop", WEB)
    with Loop(cluster, "web.test") as loop:
        cluster.ctl("node", "drain", "n2")
        wait_for(lambda: nodes_of(cluster) == ["n1", "n1"] and len(cluster.instances("web")) == 2, message="all on n1")
    assert loop.ok and not loop.failed
    cluster.ctl("node", "undrain", "n2")
    cluster.ctl("node", "rm", "n2")
    assert [n["name"] for n in cluster.api("GET", "/api/v1/nodes").json()["nodes"]] == ["n1"]


def test_who_may_join(cluster):
    line = cluster.ctl("token", "create", "--join", "--yes").stdout.split()[-1]
    token = line.split("@")[0]
    for path in ("/api/v1/status", "/api/v1/nodes", "/api/v1/secrets"):
        assert cluster.api("GET", path, token=token).status == 403
    keys = {"agent": "a" * 40, "proxy": "b" * 40, "keeper": "c" * 40}

    def join(name="n2", address="127.9.9.9", **changed):
        return cluster.api("POST", "/api/v1/cluster/join", {"name": name, "address": address, "keys": {**keys, **changed}}, token=token)

    assert join(name="n1").status == 409  # the name is taken
    assert join(address=cluster.address).status == 409
    assert join(agent="short").status == 400
    assert join().status == 200
    assert join().status == 200  # asked again, the answer is the same
    assert join(name="n3", address="127.9.9.10").status == 409  # a copied machine
    fresh = {"agent": "d" * 40, "proxy": "e" * 40, "keeper": "f" * 40}
    refused = join(name="n3", address="127.9.9.10", **fresh)
    assert refused.status == 403 and "has already been used" in refused.text
    assert cluster.api("GET", "/api/v1/cluster/join/n2", token=token).json()["node"]["state"] == "unreachable"
    assert cluster.api("GET", "/api/v1/cluster/join/n1", token=token).status == 404


def test_a_removed_node_joins_again(cluster):
    n2 = cluster.join("n2")
    cluster.ctl("node", "rm", "n2")
    wait_for(lambda: "rejected this node's key" in (n2.run / "log/agent.log").read_text(), message="its keys are revoked")
    line = cluster.ctl("token", "create", "--join", "--yes").stdout.split()[-1]
    refused = cluster.ctl("join", line, "--root", str(n2.run), "--name", "n3", check=False)
    assert refused.returncode and "is node n2" in refused.stderr
    cluster.ctl("join", line, "--root", str(n2.run))
    wait_for(lambda: n2.state() == "ready", message="n2 is back")
    cluster.deploy("shop", WEB)
    assert nodes_of(cluster) == ["n1", "n2"]


def test_a_node_for_some_projects(cluster):
    cluster.join("n2")
    settings = cluster.infra / "cluster.toml"
    settings.write_text(settings.read_text() + '[[node]]\nname = "n2"\nprojects = ["other"]\n')
    cluster.deploy("shop", WEB)
    assert nodes_of(cluster) == ["n1", "n1"]
    settings.write_text(settings.read_text().replace('["other"]', '["shop"]'))
    cluster.deploy("shop", WEB.replace("replicas = 2", "replicas = 3"))
    assert nodes_of(cluster) == ["n1", "n1", "n2"]


def test_labels_that_are_set_at_once_are_all_stored(cluster):
    def put(i):
        return cluster.api("PUT", "/api/v1/cluster/nodes/n1/labels", {"labels": {f"k{i}": "v"}}).status
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        for first in range(0, 30, 3):
            assert list(pool.map(put, range(first, first + 3))) == [200] * 3
    assert {f"k{i}" for i in range(30)} <= cluster.api("GET", "/api/v1/nodes").json()["nodes"][0]["labels"].keys()
