"""Nodes whose addresses a router translates. A third machine is the router; it sends no packet back to where it came from."""
import time

import pytest
from agent_node import make_image
from machines import DEBS
from node_pair import CLIENT_IMAGE, NodePair
from orca import wait_for
from systemd_node import SystemdNode

pytestmark = pytest.mark.long
PUBLIC = {"n1": "198.51.100.1", "n2": "198.51.100.2"}
POLICY = "[policy]\nallow_host_network = true\n"
ROUNDS = 17  # seconds after which a check has found a fault, if there is one


def translate(router, one_to_one, masqueraded=()):
    inward = "".join(f"ip saddr != {n.address} ip daddr {PUBLIC[n.name]} dnat to {n.address}\n" for n in one_to_one)
    outward = "".join(f"ip saddr {n.address} snat to {PUBLIC[n.name]}\n" for n in one_to_one)
    outward += "".join(f"ip saddr {n.address} meta l4proto {{ tcp, udp }} snat to {PUBLIC[n.name]}:20000-29999 random\n" for n in masqueraded)
    router.run("nft", "-f", "-", data=f"""flush ruleset
table ip router {{
  chain inward {{ type nat hook prerouting priority dstnat; {inward} }}
  chain untranslated {{ type filter hook forward priority filter; ct status dnat accept; drop; }}
  chain outward {{ type nat hook postrouting priority srcnat; {outward} }}
}}
""".encode())


def move_behind_nat(node):
    node.sh(f"ip address del {PUBLIC[node.name]}/32 dev lo && sed -i '/^behind_nat/d; s/^\\[node\\]$/&\\nbehind_nat = true/' /etc/orca/node.toml")


@pytest.fixture(scope="module")
def machines():
    make_image()
    with SystemdNode("router", firewall="none") as router, SystemdNode("n1", firewall="none") as n1, SystemdNode("n2", firewall="none") as n2:
        router.sh("systemctl stop docker.socket docker && sysctl -w net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0")
        translate(router, (n1, n2))
        for n in (n1, n2):
            n.load(CLIENT_IMAGE)
            n.install(DEBS, ("orca-common", "orcactl", "orca-worker", *(["orca-master"] if n is n1 else [])))
            n.sh(f"ip route add 198.51.100.0/30 via {router.address} && ip address add {PUBLIC[n.name]}/32 dev lo")
        n1.sh(f"orcactl init --name n1 --address {PUBLIC['n1']}")
        move_behind_nat(n1)
        n1.sh("systemctl start orca-master.target")
        wait_for(lambda: "ready" in n1.sh("orcactl nodes", check=False), 30, every=0.2, message="n1 is ready")
        pair = NodePair(n1, n2)
        pair.join(PUBLIC["n2"])
        move_behind_nat(n2)
        n2.sh("systemctl restart orca-worker.target")
        pair.deploy()
        yield router, pair


def stays_healthy(pair):
    wait_for(lambda: pair.works() and not any(pair.faults(n) for n in pair.all), 90, every=0.5, message="containers reach each other")
    before = [pair.findings(n) for n in pair.all]
    time.sleep(ROUNDS)
    assert [pair.findings(n) for n in pair.all] == before and pair.works()


def test_vxlan_and_gossip_with_one_to_one_nat(machines):
    pair = machines[1]
    stays_healthy(pair)
    pair.n2.sh("systemctl kill -s STOP orca-agent")
    wait_for(lambda: "an agent is not responding" in pair.n1.sh("journalctl -u orca-agent"), 20, every=0.2, message="gossip had its answers, and misses them")
    pair.n2.sh("systemctl kill -s CONT orca-agent")


def test_published_ports_and_the_network_of_the_host(machines):
    n1, n2 = machines[1].all
    for name, port, more in (("published", 8080, "host_port = 9080"), ("host", 9081, 'network = "host"\ndomain = "host.test"')):
        n1.write(f"/root/infra/services/{name}/service.toml", f"""[[service]]
name = "web"
image = "{CLIENT_IMAGE}"
command = ["/bin/busybox", "httpd", "-f", "-p", "{port}", "-h", "/bin"]
port = {port}
{more}
[service.placement]
node = "n2"
""")
    machines[1].deploy(POLICY)
    n1.sh(f"curl -sfI -m 5 http://{PUBLIC['n2']}:9080/busybox")
    for n in (n1, n2):
        wait_for(lambda: n.sh("curl -sfI -m 5 -H 'Host: host.test' http://127.0.0.1/busybox", check=False), 20, every=0.2, message=f"{n.name}'s proxy reaches it")


def test_wireguard_with_one_to_one_nat(machines):
    pair = machines[1]
    for n in pair.all:
        n.apt_install("wireguard-go", "wireguard-tools")
    pair.n2.enable_firewall("ufw")
    pair.n2.sh(f"ufw allow from {PUBLIC['n1']} to any port 6884:6886 proto udp")
    before = [pair.findings(n) for n in pair.all]
    pair.deploy(POLICY + '[overlay]\nencrypt = "wireguard"\n')
    wait_for(lambda: f"{PUBLIC['n2']}:6886" in pair.n1.sh("wg show all endpoints"), 30, every=0.2, message="the tunnel")
    stays_healthy(pair)
    key = pair.n2.sh("wg show all public-key")
    pair.n2.sh("touch -d '40 days ago' /var/lib/orca/agent/wireguard.key")
    wait_for(lambda: pair.n2.sh("wg show all public-key") != key, 30, every=0.2, message="a new key")
    stays_healthy(pair)
    assert [pair.findings(n) for n in pair.all] == before, "neither turning it on nor a new key is a fault"


def test_wireguard_to_a_worker_without_inbound_ports(machines):
    router, pair = machines
    router.apt_install("conntrack")
    translate(router, [pair.n1], masqueraded=[pair.n2])
    router.sh("conntrack -F")
    wait_for(lambda: f"{PUBLIC['n2']}:2" in pair.n1.sh("wg show all endpoints"), 60, every=0.5, message="n1 learns the router's port")
    stays_healthy(pair)
    pair.n1.sh("systemctl restart orca-agent")  # sets the endpoints anew
    stays_healthy(pair)
    assert not pair.findings(pair.n1)
