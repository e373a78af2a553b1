"""Servers as people rent them: resolver options, ufw, firewalld, rules of newer Dockers, and networks that break. n1 has Debian 12, n2 Debian 13."""
import re
import time

import pytest
from agent_node import make_image
from machines import DEBS
from node_pair import CLIENT_IMAGE, NodePair
from orca import wait_for
from systemd_node import SystemdNode

pytestmark = pytest.mark.long
ROUNDS = 17  # seconds after which a check has found a fault, if there is one


@pytest.fixture(scope="module")
def pair():
    make_image()
    with SystemdNode("n1", keeps_address=True, system="debian12", firewall="ufw") as n1, SystemdNode("n2", keeps_address=True, system="debian13", firewall="ufw") as n2:
        for n, options in ((n1, "ndots:2 no-tld-query"), (n2, "ndots:0")):
            n.sh(f"echo 'options {options}' >>/etc/resolv.conf")
            n.load(CLIENT_IMAGE)
            n.copy("/bin/busybox", "/root/busybox")
        n1.install(DEBS)
        n2.install(DEBS, ("orca-common", "orcactl", "orca-worker"))
        n1.sh(f"orcactl init --name n1 --address {n1.address} && systemctl enable --now orca-master.target")
        wait_for(lambda: "ready" in n1.sh("orcactl nodes", check=False), 30, every=0.2, message="n1 is ready")
        pair = NodePair(n1, n2)
        pair.join(n2.address)
        pair.deploy()
        yield pair


def is_healthy(pair, message, timeout=60):
    wait_for(lambda: pair.works() and not any(pair.faults(n, flapping=False) for n in pair.all), timeout, every=0.5, message=message)
    wait_for(lambda: not any(pair.faults(n) for n in pair.all), 90, every=0.5, message=f"{message}: flapping checks recover")


def finds(pair, node, *texts):
    wait_for(lambda: all(text in pair.faults(node) for text in texts), 60, every=0.5, message=f"{node.name} finds {texts}")
    assert len(pair.faults(node).splitlines()) == 1, "and no other fault"


def drop(node, match):
    node.sh(f"nft 'table inet harm {{ chain in {{ type filter hook prerouting priority -350; {match} drop; }}; }}'")


def heal(pair, node):
    node.sh("nft delete table inet harm")
    is_healthy(pair, "the fault clears by itself")


def finds_nothing(pair, *disturbances):
    before = [pair.findings(n) for n in pair.all]
    for disturb in disturbances:
        disturb()
    time.sleep(ROUNDS)
    assert [pair.findings(n) for n in pair.all] == before


def opens_nothing_else(pair):
    n1, n2 = pair.all
    n2.sh("pgrep -f '^/root/busybox httpd' || /root/busybox httpd -p 9000 -h /root")
    assert n2.run("curl", "-sfI", "http://10.66.0.1:9000/busybox", check=False).returncode == 0
    for address in (n2.address, "10.66.0.1"):
        assert n1.run("curl", "-sfI", "-m", "1", f"http://{address}:9000/busybox", check=False).returncode != 0
    assert not pair.fetches(n1, f"{n2.address}:9000") and not pair.fetches(n2, "10.66.0.1:9000")


def reboot(pair, node):
    node.sh("sync")
    node.cut_power()
    node.power_on()
    is_healthy(pair, "after a reboot", 120)


def test_names_and_paths_work_behind_ufw_with_any_resolver_options(pair):
    is_healthy(pair, "with the documented ports")
    opens_nothing_else(pair)
    assert not pair.fetches(pair.n2, f"{pair.n2.address}:9000"), "ufw still guards the node from its containers"
    assert not any(pair.findings(n) for n in pair.all), "a node that joins is no fault"
    for n in pair.all:
        assert "checks are disabled" not in n.sh("journalctl -u orca-agent")


def test_ufw_can_be_reloaded_and_the_node_rebooted(pair):
    anew = "ufw disable && iptables -F && iptables -X && systemctl restart docker && ufw --force enable"
    for command in ("ufw reload", anew, "ufw allow out on eth0 && ufw default deny outgoing"):
        for n in pair.all:
            n.sh(command)
        is_healthy(pair, command)
    for n in pair.all:
        n.sh("ufw default allow outgoing && iptables-save >/root/rules && iptables-restore </root/rules")
    reboot(pair, pair.n2)
    for n in pair.all:
        assert "Status: active" in n.sh("ufw status")
        assert len(re.findall("-i orca", n.sh("iptables -S INPUT"))) == 3, "iptables lists orca's rules, each once"


def test_short_failures_and_restarts_are_no_faults(pair):
    def cut():
        pair.n2.cut_network()
        time.sleep(5)
        pair.n2.heal_network()
    finds_nothing(pair, cut, lambda: pair.n2.sh("systemctl restart orca-proxy"))
    before = pair.findings(pair.n1)
    pair.n2.sh("systemctl stop orca-agent")
    time.sleep(ROUNDS)
    pair.n2.sh("systemctl start orca-agent")
    assert pair.findings(pair.n1) == before, "the path works without the other agent"
    finds_nothing(pair, lambda: pair.n2.sh("sysctl -w net.ipv4.icmp_echo_ignore_all=1"))
    pair.n2.sh("sysctl -w net.ipv4.icmp_echo_ignore_all=0")


def test_a_closed_port_is_found(pair):
    drop(pair.n2, "udp dport 6885")
    finds(pair, pair.n1, "containers have no connectivity to node n2", f"open UDP port 6885 between {pair.n1.address} and {pair.n2.address}")
    finds(pair, pair.n2, "containers have no connectivity to node n1")
    heal(pair, pair.n2)


def test_lost_large_packets_are_found(pair):
    drop(pair.n2, "iifname eth0 udp dport 6885 ip length > 1400")
    finds(pair, pair.n1, "large packets between containers", "MTU")
    assert not pair.works()
    heal(pair, pair.n2)


def test_blocked_names_are_found(pair):
    rule = "INPUT ! -i lo -p udp --dport 53 -m conntrack --ctstate NEW -j DROP"
    pair.n2.sh(f"iptables -I {rule}")
    finds(pair, pair.n2, "cannot resolve names", "port 53 from 10.66.0.0/16")
    assert not pair.fetches(pair.n2, "on-n1:8080") and not pair.faults(pair.n1)
    pair.n2.sh(f"iptables -D {rule}")
    is_healthy(pair, "names work again")


def test_a_later_overlap_is_found(pair):
    route = f"10.80.0.0/16 via {pair.n2.gateway()}"
    pair.n2.sh(f"ip route add {route}")
    finds(pair, pair.n2, "after a reboot", "the route 10.80.0.0/16 on eth0", "[overlay] subnet")
    assert pair.works()
    pair.n2.sh(f"ip route del {route}")
    is_healthy(pair, "without the route")


def test_a_lost_address_is_found(pair):
    n2 = pair.n2
    gateway, other = n2.gateway(), n2.address.rsplit(".", 1)[0] + ".200"

    def change(old, new):
        n2.sh(f"ip address del {old}/24 dev eth0 && ip address add {new}/24 dev eth0 && ip route replace default via {gateway}")
    change(n2.address, other)
    finds(pair, n2, f"no longer has the node's address {n2.address}", "orcactl node address NEW")
    change(other, n2.address)
    is_healthy(pair, "with the address", 120)


def test_one_container_does_not_use_up_dns(pair):
    n2 = pair.n2
    pid = n2.sh(f"docker inspect -f '{{{{.State.Pid}}}}' {pair.container(n2)}")
    n2.write("/root/ask.py", """import socket, sys, time
query, s = b"\\0\\1\\1\\0\\0\\1" + bytes(6) + b"\\5on-n1\\0\\0\\1\\0\\1", socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.connect(("10.66.0.1", 53))
s.settimeout(5)
end = time.monotonic() + 6
while sys.argv[1] == "flood" and time.monotonic() < end:
    s.send(query)
for _ in range(300 if sys.argv[1] == "ask" else 0):
    s.send(query)
    s.recv(512)
    time.sleep(0.01)
""")
    network = n2.sh(f"docker inspect -f '{{{{.HostConfig.NetworkMode}}}}' {pair.container(n2)}")
    other = n2.sh(f"docker run -d --network {network} {CLIENT_IMAGE} /bin/sleep 600")
    other_pid = n2.sh(f"docker inspect -f '{{{{.State.Pid}}}}' {other}")
    n2.sh(f"for i in 1 2 3; do nsenter -t {other_pid} -n python3 /root/ask.py flood & done; nsenter -t {pid} -n python3 /root/ask.py ask && wait")
    n2.sh(f"docker rm -f {other}")


def test_rules_of_newer_dockers_are_passed(pair):
    """Debian 13 has neither version, so the test writes the drops that their sources do: of 28.2 for a network that an older version has created, and of
    the nftables backend of 29."""
    n2 = pair.n2
    rule = "PREROUTING -d 10.66.1.0/24 ! -i orca-0a420100 -j DROP"
    n2.sh(f"iptables -t raw -A {rule}")
    n2.run("nft", "-f", "-", data=b"""table ip docker-bridges {
      chain raw-PREROUTING { type filter hook prerouting priority raw; ip daddr 10.66.1.0/24 iifname != "orca-0a420100" drop; }
      chain filter-FORWARD { type filter hook forward priority filter; oifname "orca-0a420100" ct state new iifname != "orca-0a420100" drop; }
    }
    """)
    is_healthy(pair, "other nodes reach the containers")
    n2.sh(f"iptables -t raw -D {rule} && nft flush table ip docker-bridges")  # deleting Docker's chains is a fault


def test_firewalld_instead_of_ufw(pair):
    for n in pair.all:
        n.sh("ufw disable")
        n.enable_firewall("firewalld")
    wait_for(lambda: "run `systemctl restart docker`" in pair.faults(pair.n1), 60, every=0.5, message="Debian 12's firewalld has deleted Docker's chains")
    pair.n1.sh("systemctl restart docker")
    is_healthy(pair, "with the documented ports")
    opens_nothing_else(pair)
    finds_nothing(pair, *(lambda n=n: n.sh("firewall-cmd --reload") for n in pair.all))
    is_healthy(pair, "after a reload")
    reboot(pair, pair.n2)
    assert pair.n2.sh("firewall-cmd --state") == "running"
    opens_nothing_else(pair)
