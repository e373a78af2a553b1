"""A delay inside orca is no failure of a node or an application: three machines with a floating IP, stalled daemons and a slow nft."""
import json
import re
import subprocess
import time

import pytest
from machines import Machines
from orca import APP, wait_for
from stalls import slow_nft, stopped

CACHE = f'[[service]]\nname = "cache"\nimage = "{APP}"\nport = 8080\n[service.deploy]\nmin_ready = "100ms"\n'
CLIENT = f'[[service]]\nname = "client"\nimage = "{APP}"\nplacement = {{ node = "n1" }}\n[service.deploy]\nmin_ready = "100ms"\n'
PUBLISHED = f'''[[service]]
name = "web"
image = "{APP}"
port = 8080
domain = "mail.test"
host_ports = ["2525:8080"]
placement = {{ node = "n3" }}
[service.deploy]
min_ready = "100ms"
'''


@pytest.fixture(scope="module")
def machines():
    """n2 holds the floating IP, and n3 is next."""
    with Machines(keep_addresses=True) as m:
        m.join(m.n2)
        m.join(m.n3)
        m.ip = m.n1.address.rpartition(".")[0] + ".77"
        m.n1.write("/root/infra/cluster.toml", f'[cluster]\nname = "test"\n[[address]]\nip = "{m.ip}"\nnodes = ["n2", "n3"]\n')
        for node in (m.n2, m.n3):
            node.write("/etc/orca/address-hook", '#!/bin/sh\necho "$(date +%s.%N) $1 $3" >>/run/orca/hook\n')
            node.sh("chmod 755 /etc/orca/address-hook")
        m.deploy("shop")
        yield m


@pytest.fixture(autouse=True)
def settled(machines):
    wait_for(lambda: holders(machines) == ["n2"] and serves(machines), 30, every=0.2, message="n2 alone holds the IP")


def holders(machines):
    return [node.name for node in (machines.n2, machines.n3) if machines.ip in node.sh("ip -4 -o addr")]


def serves(machines):
    return machines.n1.sh(f"curl -s -m 1 -o /dev/null -w '%{{http_code}}' -H 'Host: shop.test' http://{machines.ip}/", check=False) == "200"


def hook_calls(machines):
    """The calls on all nodes, in their order."""
    lines = [line.split(" ", 1) for node in (machines.n2, machines.n3) for line in node.sh("cat /run/orca/hook", check=False).splitlines()]
    return [call for _, call in sorted(lines)]


def deploy(machines, project, spec):
    machines.n1.write(f"/root/infra/services/{project}/service.toml", spec)
    machines.n1.sh("orcactl -C /root/infra deploy 2>&1", timeout=180)


def inspect(machines, service):
    return json.loads(machines.n1.sh(f"orcactl inspect {service} -o json"))


def loop_lags(machines, node):
    text = machines.n1.sh('curl -sf -H "Authorization: Bearer $(cat /root/.orca/tokens/default)" http://127.0.0.1:6880/metrics/nodes')
    return {daemon: float(lag) for daemon, lag in re.findall(rf'orca_loop_lag_max_seconds{{instance="{node}",daemon="(\w+)"}} (\S+)', text)}


def test_a_stalled_agent_keeps_the_floating_ip(machines):
    before = hook_calls(machines).count("take n3")
    with stopped(machines.n2, "orca-agent"):
        time.sleep(4)
        assert holders(machines) == ["n2"]

    time.sleep(2)
    assert hook_calls(machines).count("take n3") == before
    assert holders(machines) == ["n2"]


def test_a_restarted_agent_keeps_the_floating_ip(machines):
    before = hook_calls(machines).count("take n3")
    for _ in range(2):
        machines.n2.sh("systemctl restart orca-agent")
        time.sleep(2.5)

    assert hook_calls(machines).count("take n3") == before
    assert holders(machines) == ["n2"]


def test_a_removed_floating_ip_is_restored(machines):
    machines.n2.sh(f"ip addr del {machines.ip}/32 dev eth0")
    wait_for(lambda: holders(machines) == ["n2"] and serves(machines), 10, every=0.2, message="n2 has the IP again")


def test_every_daemon_exports_its_loop_lag(machines):
    with stopped(machines.n1, "orca-keeper"):
        time.sleep(3.5)

    daemons = {"agent", "apiserver", "keeper", "proxy", "scheduler", "store"}
    wait_for(lambda: (lags := loop_lags(machines, "n1")).keys() == daemons and lags["keeper"] > 2, 45, every=1, message="the keeper's stall is in the metrics")
    assert "the event loop was stalled" in machines.n1.sh("journalctl -o cat -u orca-keeper")


def test_the_holder_claims_the_floating_ip_again_after_a_split(machines):
    machines.n2.cut_network()
    try:
        wait_for(lambda: holders(machines) == ["n2", "n3"] and serves(machines), 20, every=0.2, message="n3 serves the other side")
    finally:
        machines.n2.heal_network()

    wait_for(lambda: holders(machines) == ["n2"] and hook_calls(machines)[-1] == "take n2", 15, every=0.2, message="the last hook points the IP at n2")
    mac = machines.n2.sh("cat /sys/class/net/eth0/address")
    wait_for(lambda: mac in machines.n1.sh(f"ip neigh show {machines.ip}"), 5, every=0.2, message="the client has learned n2's MAC address")


@pytest.mark.main("cluster/floating-ip")
def test_the_floating_ip_leaves_a_hung_proxy(machines):
    with stopped(machines.n2, "orca-proxy"):
        wait_for(lambda: holders(machines) == ["n3"] and serves(machines), 12, every=0.2, message="n3 serves, long before the watchdog ends the proxy")


def test_a_slow_nft_delays_only_the_rules(machines):
    since = machines.n2.sh("date +%s")
    with slow_nft(machines.n2, 3):
        machines.restart("shop")
        assert machines.n1.sh("orcactl nodes").count(" ready ") == 3

    log = machines.n2.sh(f"journalctl -o cat -u orca-agent --since @{since}")
    assert "timed out" not in log and "released floating IP" not in log, log


def test_missing_docker_chains_are_reported_before_an_instance_is_stopped(machines):
    n1, n3 = machines.n1, machines.n3
    deploy(machines, "mail", PUBLISHED)
    before = n3.containers()

    n3.sh("nft delete table ip nat")
    wait_for(lambda: "systemctl restart docker" in n1.sh("orcactl status", check=False), 15, every=0.2, message="status has the remedy")
    assert "firewall chains are missing" in n1.sh("orcactl doctor 2>&1", check=False)

    n1.sh("timeout 3 orcactl restart mail/web 2>&1", check=False)
    wait_for(lambda: "firewall chains" in json.dumps(inspect(machines, "mail/web")["rollout"]), 10, every=0.2, message="the rollout says why it waits")
    assert n3.containers() == before

    # While Docker is stalled, a new agent sends its first report without the state of the containers.
    with stopped(n3, "docker"):
        n3.sh("systemctl restart orca-agent")
        wait_for(lambda: not inspect(machines, "mail/web")["instances"][0]["ready"], 15, every=0.2, message="the new agent has reported")
        assert "firewall chains are missing" in n1.sh("orcactl status", check=False)

    wait_for(lambda: inspect(machines, "mail/web")["instances"][0]["ready"], 30, every=0.2, message="the new agent has found the container")
    assert "firewall chains" in json.dumps(inspect(machines, "mail/web")["rollout"])
    assert n3.containers() == before

    n3.sh("systemctl restart docker")
    wait_for(lambda: inspect(machines, "mail/web")["rollout"]["state"] == "complete", 60, every=0.5, message="the rollout continues")
    assert "firewall chains" not in n1.sh("orcactl status", check=False)


def test_connections_to_a_lost_instance_are_reset_once_it_is_replaced(machines):
    n1 = machines.n1
    deploy(machines, "app", CLIENT)
    n1.sh("orcactl node drain n1")
    deploy(machines, "app", CLIENT + CACHE)
    n1.sh("orcactl node undrain n1")
    cache = inspect(machines, "app/cache")
    lost = next(node for node in (machines.n2, machines.n3) if node.name == cache["instances"][0]["node"])

    # The client only listens, so nothing but a reset ends its connection.
    pid = next(pid for name, (_, _, pid) in n1.containers().items() if ".app.client." in name)
    rule = rf"chain to-(\S+) {{\s+dnat to {re.escape(cache['instances'][0]['address'])}\s"
    address = wait_for(lambda: re.search(rule, n1.sh("nft list ruleset 2>&1")), 10, every=0.2, message="the service has a virtual IP")[1]
    script = f"exec 3<>/dev/tcp/{address}/8080 && echo connected && cat <&3"
    with subprocess.Popen(n1.command(("timeout", "60", "nsenter", "-t", str(pid), "-n", "bash", "-c", script), False), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as client:
        assert client.stdout.readline() == "connected\n"
        lost.cut_network()
        try:
            assert "Connection reset by peer" in client.stdout.read()
            assert any(i["ready"] and i["node"] != lost.name for i in inspect(machines, "app/cache")["instances"])
        finally:
            lost.heal_network()
