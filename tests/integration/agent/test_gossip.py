"""Agents watch each other: a machine that falls silent gets no more requests before its lease has ended."""
import socket
import time

import pytest
from orca import APP, Cluster, wait_for

WEB = f"""[[service]]
name = "web"
image = "{APP}"
port = 8080
domain = "web.test"
replicas = 3
[service.deploy]
min_ready = "100ms"

[[service]]
name = "only"
image = "{APP}"
port = 8080
domain = "only.test"
[service.placement]
node = "n3"
[service.deploy]
min_ready = "100ms"
"""


def suspected(c):
    return [(n["name"], n["state"]) for n in c.api("GET", "/api/v1/nodes").json()["nodes"] if n.get("suspected")]


def answering(c):
    """The number of instances that get requests."""
    return len({c.get("web.test", "/env?HOSTNAME").text for _ in range(12)})


def test_a_silent_machine_leaves_the_routes_and_nothing_moves():
    with Cluster() as c:
        (c.infra / "cluster.toml").write_text('[cluster]\nname = "test"\nnode_ttl = "2m"\n')
        n2, n3 = c.join("n2"), c.join("n3")
        c.deploy("shop", WEB)
        wait_for(lambda: answering(c) == 3, message="all instances get requests")
        before = {x["Id"] for x in c.running("shop/web")}
        with n3.frozen("agent", "proxy"):
            wait_for(lambda: suspected(c) == [("n3", "ready")], message="n3 is suspected")
            wait_for(lambda: answering(c) == 2, message="n3 gets no requests")
            assert c.get("only.test").status == 200  # there is no other instance
            assert "suspected" in c.ctl("nodes").stdout
            c.ctl("scale", "web", "6")
            wait_for(lambda: sum(bool(i.get("node")) for i in c.instances("web")) == 6, message="all are placed")
            assert [i["node"] for i in c.instances("web")].count("n3") == 1
        wait_for(lambda: not suspected(c) and answering(c) == 6, message="n3 gets requests again")
        assert before < {x["Id"] for x in c.running("shop/web")}

        # The master does not take the agents' word while the node's proxy answers.
        with n2.frozen("agent"):
            wait_for(lambda: any("an agent is not responding" in line and "n2" in line for line in c.log("agent").splitlines()), message="gossip finds it")
            time.sleep(0.6)
            assert not suspected(c)


@pytest.mark.long
def test_a_node_without_the_port_works_and_doctor_names_it():
    with Cluster() as c, socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as taken:
        taken.bind((c.address, c.ports["gossip"]))
        c.join("n2")
        wait_for(lambda: f"UDP port {c.ports['gossip']}" in c.ctl("doctor", check=False).stdout, every=0.5, message="doctor names the port")
        assert not suspected(c)
        assert "gossip is unavailable" in c.log("agent")
        taken.close()
        wait_for(lambda: "UDP port" not in c.ctl("doctor", check=False).stdout, every=0.5, message="the agent has opened the port")
