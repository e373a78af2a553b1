"""How many instances run, and how a new revision takes over: one on every node, and blue-green."""
import socket
import subprocess
import time

import pytest
from agent_node import IMAGE, make_image
from orca import APP, Loop, wait_for
from servers.ports import free_port
from websocket import WebSocket


def spec(text, more, keys=""):
    return f"""
[[service]]
name = "web"
image = "{APP}"
port = 8080
domain = "web.test"
health = "/healthz"
{keys}
[service.env]
TEXT = "{text}"
[service.deploy]
min_ready = "0s"
{more}
"""


@pytest.mark.long
def test_one_on_every_node(cluster):
    cluster.deploy("shop", spec("one", "", 'replicas = "per-node"'))
    assert len(cluster.instances("web")) == 1
    refused = cluster.ctl("scale", "web", "3", check=False)
    assert refused.returncode == 1 and "one instance on every node" in refused.stderr, refused.stderr
    cluster.join("n2")
    wait_for(lambda: {i["node"] for i in cluster.instances("web") if i["ready"]} == {"n1", "n2"}, message="the new node has one")
    assert "n2: node: not ready" in cluster.ctl("whatif", "node-down", "n2").stdout
    cluster.deploy("shop", spec("two", "", 'replicas = "per-node"'))
    wait_for(lambda: sorted(i["node"] for i in cluster.instances("web")) == ["n1", "n2"], message="one on each again")
    cluster.ctl("node", "drain", "n2")
    wait_for(lambda: [i["node"] for i in cluster.instances("web")] == ["n1"], 60, message="a node that is drained has none")


@pytest.mark.main("services/releases")
def test_blue_green_switches_at_once_and_back(cluster):
    def blue_green(text):
        return spec(text, 'strategy = "blue-green"\nkeep = "3s"', "replicas = 2")

    cluster.deploy("shop", blue_green("one"))
    with Loop(cluster, "web.test") as loop:
        cluster.deploy("shop", blue_green("two"))
        assert {cluster.get("web.test").text for _ in range(20)} == {"two\n"}
        assert len(cluster.running("shop/web")) == 4, "the old revision is kept"
        cluster.ctl("rollback", "web")
        wait_for(lambda: cluster.get("web.test").text == "one\n", 1, message="back without a start")
        assert {cluster.get("web.test").text for _ in range(20)} == {"one\n"}
        cluster.deploy("shop", blue_green("three"))
        wait_for(lambda: len(cluster.running("shop/web")) == 2, message="the old revision ends after its time")
        assert "create shop/web" in cluster.ctl("whatif", "scale", "web", "3").stdout
        wait_for(lambda: ", 0 failed" in cluster.ctl("history", "web").stdout, 5, message="the requests during the change are counted")
    assert loop.failed == []
    assert cluster.get("web.test").text == "three\n"


@pytest.mark.main("services/scaling")
@pytest.mark.sanitized
def test_the_number_of_instances_follows_the_requests(cluster):
    scale = '[service.scale]\nmin = 0\nmax = 4\nrps = 10\nwake = true\ncooldown = "2s"'
    cluster.deploy("shop", spec("one", scale, 'replicas = "auto"'))
    wait_for(lambda: not cluster.containers("shop/web"), message="it sleeps")
    assert "asleep" in cluster.ctl("status").stdout
    assert cluster.get("web.test").text == "one\n", "the first request waits for an instance"
    with Loop(cluster, "web.test", pause=0.004):
        wait_for(lambda: len(cluster.running("shop/web")) >= 3, message="more instances")
    assert "requests/s per instance, above 10" in cluster.ctl("explain", "web").stdout


def scalings(cluster):
    return [line for line in cluster.ctl("events").stdout.splitlines() if "replicas:" in line]


@pytest.mark.long
@pytest.mark.parametrize("kind", ["request", "websocket", "connection"])
def test_what_is_open_keeps_a_service_awake(cluster, kind):
    port = free_port()
    cluster.deploy("shop", spec("one", '[service.scale]\nmin = 0\nmax = 1\nwake = true\ncooldown = "3s"', f'replicas = "auto"\nnode_port = {port}'))
    wait_for(lambda: not cluster.containers("shop/web"), 30, message="it sleeps")
    before = scalings(cluster)

    # Waking starts a new cooldown. The deploy's could end before the connection is reported.
    assert cluster.get("web.test", timeout=30).text == "one\n"
    if kind == "request":
        assert cluster.get("web.test", "/slow?8000", timeout=30).status == 200
        held = None
    else:
        held = WebSocket(cluster.address, cluster.ports["http"], "/ws", "", {"Host": "web.test"}) if kind == "websocket" else socket.create_connection((cluster.address, port))
        time.sleep(8)  # several times the cooldown

    since = scalings(cluster)[len(before):]
    assert len(since) == 1 and "from 0 to 1" in since[0], since
    if held:
        held.close()
    wait_for(lambda: not cluster.containers("shop/web"), 30, message="it sleeps")


@pytest.mark.long
def test_the_work_of_a_start_adds_no_instance(cluster):
    make_image()
    start = "/bin/busybox timeout 8 /bin/sh -c 'while :; do :; done'; exec /bin/httpd -f -p 8080 -h /bin"
    cluster.deploy("shop", f'[[service]]\nname = "web"\nimage = "{IMAGE}"\ncommand = ["/bin/sh", "-c", "{start}"]\nport = 8080\nresources.cpu = 0.1\nreplicas = "auto"\n'
                           'scale = { min = 1, max = 4, cpu_percent = 20 }\nstop_grace = "0s"\ndeploy.min_ready = "0s"\n')
    time.sleep(6)  # three reports of the node
    assert not scalings(cluster)
    with subprocess.Popen(["docker", "exec", cluster.running("shop/web")[0]["Id"], "/bin/sh", "-c", "while :; do :; done"]) as load:
        try:
            wait_for(lambda: scalings(cluster), 30, every=0.5, message="real work adds one")
        finally:
            load.kill()


def test_a_canary_that_fails_is_withdrawn(cluster):
    canary = 'strategy = "canary"\nsteps = [20, 50]\nanalysis = { after = "2s" }'
    cluster.deploy("shop", spec("one", canary))
    with Loop(cluster, "web.test", pause=0) as loop:
        cluster.deploy("shop", spec("two", canary).replace("[service.env]", '[service.env]\nSTATUS = "500"'), check=False)
        wait_for(lambda: "rolled_back" in cluster.ctl("status").stdout, message="withdrawn")
        assert loop.failed and len(loop.failed) < 0.25 * loop.ok, "no more than its share failed"
        assert "of its" in cluster.ctl("explain", "web").stdout
        cluster.deploy("shop", spec("three", canary))
        wait_for(lambda: {cluster.get("web.test").text for _ in range(9)} == {"three\n"}, message="promoted")
