"""The network that connects the containers of all nodes: two machines with systemd, each with the installed agent, which tests/tools/agent-drive.c directs."""
import os
import pathlib
import re
import time

import pytest
from agent_node import make_image
from driven_node import CLUSTER, IMAGE, DrivenNode
from orca import ROOT, wait_for

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
TABLE = f"ip orca-{CLUSTER[:8]}"
DEVICE = f"orcavx-{CLUSTER[:8]}"
PORT = 8080
PROJECTS = {"shop": 1, "blog": 2}


def service(name):
    return f"""[[service]]
name = "{name}"
image = "{IMAGE}"
command = ["/bin/busybox", "httpd", "-f", "-p", "{PORT}", "-h", "/bin"]
port = {PORT}
stop_grace = "0s"
"""


@pytest.fixture(scope="module")
def machines():
    make_image()
    options = {"keeps_address": True, "firewall": "none"}  # the tests use many ports of the nodes
    with DrivenNode("n1", **options) as n1, DrivenNode("n2", **options) as n2:
        for n in (n1, n2):
            n.begin(DEBS)
            n.copy("/bin/busybox", "/root/busybox")
            for project in PROJECTS:
                n.spec(project, service("web") + service("old"))
        yield n1, n2


def overlay(machines, subnet="10.64.0.0/11"):
    n1, n2 = machines
    return ["overlay", subnet, "node", "n1", 1, n1.address, "node", "n2", 2, n2.address, *(word for name, index in PROJECTS.items() for word in ("network", name, index))]


def answers(node, instance, address, port=PORT):
    """Whether an HTTP server answers an instance's container."""
    request = f"echo 'GET /none HTTP/1.0\n\n' | /bin/busybox timeout 1 /bin/busybox nc {address} {port}"
    return node.inside(instance, "/bin/sh", "-c", request).stdout.startswith(b"HTTP/")


def network_of(node, instance):
    return node.sh(f"docker inspect -f '{{{{.HostConfig.NetworkMode}}}}' {node.container_of(instance)}")


def test_an_overlap_changes_nothing_and_is_reported(machines):
    n2 = machines[1]
    n2.sh(f"ip route add 10.70.0.0/16 via {n2.gateway()}")
    n2.send(*overlay(machines))
    error = n2.wait(lambda kind, v: kind == "node" and v["overlay_error"], "the overlap is reported")
    assert "the route 10.70.0.0/16 on eth0" in error and '"10.0.0.0/11"' in error, error
    n2.send("assign", "blog", "old", 2, 1, 1, "run")
    assert not n2.running("blog/old.2").startswith("10."), "it is on a network of Docker's own addresses"
    assert not n2.sh(f"ip link show {DEVICE} 2>/dev/null; nft list table {TABLE} 2>/dev/null", check=False)
    # Without the route the node becomes a part by itself.
    mark = n2.mark()
    n2.sh("ip route del 10.70.0.0/16")
    n2.wait(lambda kind, v: kind == "node" and v["overlay_error"] == "", "the error is gone", since=mark)
    n2.send("unassign", "blog", "old", 2)


def test_a_project_moves_with_its_rollouts(machines):
    n1 = machines[0]
    n1.send("assign", "shop", "old", 1, 1, 1, "run")
    before = n1.running("shop/old.1")
    n1.send(*overlay(machines))
    n1.send("assign", "shop", "web", 1, 1, 1, "run")
    web = n1.running("shop/web.1")
    assert web == "10.65.1.254" and not before.startswith("10.")
    assert n1.running("shop/old.1") == before, "it was not replaced"
    # The new one has an address on both networks and is found by name; what it sends elsewhere leaves by the new one.
    found = n1.inside("shop/old.1", "/bin/busybox", "nslookup", "web", "127.0.0.11").stdout.decode()
    address = re.search(r"Name:\s*web\s+Address: (\S+)", found)[1]
    assert address.rsplit(".", 1)[0] == before.rsplit(".", 1)[0], found
    assert answers(n1, "shop/old.1", address) and answers(n1, "shop/web.1", before)
    assert "default via 10.65.1.1" in n1.inside("shop/web.1", "/bin/busybox", "ip", "route").stdout.decode()
    # With the last container of before its network goes.
    old_network = network_of(n1, "shop/old.1")
    mark = n1.mark()
    n1.send("assign", "shop", "old", 1, 1, 2, "run")
    assert n1.running("shop/old.1", since=mark, epoch=2).startswith("10.65.1.")
    wait_for(lambda: old_network not in n1.sh("docker network ls --format '{{.Name}}'").split(), 90, every=0.5, message="the earlier network is removed")
    assert answers(n1, "shop/old.1", web)
    n1.send("unassign", "shop", "old", 1)


@pytest.fixture(scope="module")
def network(machines):
    """Each project has an instance on each node."""
    for number, n in enumerate(machines, 1):
        n.send(*overlay(machines))
        for project in PROJECTS:
            n.send("assign", project, "web", number, 1, 1, "run")
    for number, n in enumerate(machines, 1):
        for project, index in PROJECTS.items():
            assert n.running(f"{project}/web.{number}").startswith(f"10.{64 + number}.{index}.")
    return machines


def reached(network):
    """Who reaches whom: {(from, to)}, as "PROJECT NODE"."""
    found = set()
    for a, source in enumerate(network, 1):
        for b, target in enumerate(network, 1):
            for project in PROJECTS:
                for other in PROJECTS:
                    address = target.running(f"{other}/web.{b}")
                    if (project, a) != (other, b) and answers(source, f"{project}/web.{a}", address):
                        found.add((f"{project} {source.name}", f"{other} {target.name}"))
    return found


WITHIN_PROJECTS = {(f"{p} {a}", f"{p} {b}") for p in PROJECTS for a, b in (("n1", "n2"), ("n2", "n1"))}


def test_containers_reach_their_own_network_only(network):
    assert reached(network) == WITHIN_PROJECTS
    # A node's proxy and probes reach everything.
    assert network[0].sh(f"curl -s -o /dev/null -w '%{{http_code}}' http://{network[1].running('blog/web.2')}:{PORT}/none") == "404"


def test_containers_reach_no_daemon(network):
    n1, n2 = network
    for port in ("0.0.0.0:6880", f"{n1.address}:6881", "0.0.0.0:6882", "0.0.0.0:6884", "0.0.0.0:9000", "10.65.0.1:53"):
        n1.run("/root/busybox", "httpd", "-p", port, "-h", "/root")
    for node, instance in ((n1, "shop/web.1"), (n2, "shop/web.2")):
        assert answers(node, instance, n1.address, 9000), "the node's other ports are open"
        for port in (6880, 6881, 6882, 6884):
            assert not answers(node, instance, n1.address, port), f"{instance} reaches port {port}"
    assert not answers(n1, "shop/web.1", "10.65.1.1", 6882), "nor at the address of its bridge"
    assert answers(n1, "shop/web.1", "10.65.0.1", 53)
    assert not answers(n1, "shop/web.1", "10.65.0.1", 9000)
    assert not answers(n2, "shop/web.2", "10.65.0.1", 53), "only its own node's"


def counted(node):
    """Packets by the comments of the rules in the table "watch"."""
    return {name: int(packets) for packets, name in re.findall(r'packets (\d+) bytes \d+ comment "(\w+)"', node.sh("nft list table ip watch"))}


def test_forged_packets_are_dropped(network):
    """A container may use any source address inside its own name space, and send UDP packets to the port of VXLAN."""
    n1, n2 = network
    n2.write("/root/watch.nft", """table ip watch {
      chain seen {
        type filter hook prerouting priority -400
        udp dport 6885 udp length < 40 counter comment "forged"
        udp dport 6886 udp length < 40 counter comment "plain"
        ip saddr 10.65.2.99 counter comment "spoofed"
      }
    }
    """)
    n2.sh("nft -f /root/watch.nft")
    commands = [f"/bin/busybox timeout 1 /bin/busybox nslookup -port={port} x {n2.address}" for port in (6885, 6886)]
    commands += ["/bin/busybox ip addr add 10.65.2.99/32 dev eth0", "/bin/busybox ip route replace default via 10.65.1.1 src 10.65.2.99",
                 f"/bin/busybox timeout 1 /bin/busybox nc {n2.running('blog/web.2')} {PORT}"]
    n1.sh(f"docker run --rm --cap-add NET_ADMIN --network {network_of(n1, 'shop/web.1')} {IMAGE} /bin/sh -c '{'; '.join(commands)}; true'")
    found = counted(n2)
    n2.sh("nft delete table ip watch")
    assert found.pop("plain") > 0
    assert found == {"forged": 0, "spoofed": 0}


def test_a_service_with_egress_reaches_only_what_it_names(network):
    n1, n2 = network
    n1.sh(f"echo '{n2.address} partner.test' >>/etc/hosts")
    for port in (9101, 9102, 9103):
        n2.run("/root/busybox", "httpd", "-p", str(port), "-h", "/root")
    n1.run("/root/busybox", "httpd", "-p", "9104", "-h", "/root")
    text = service("limited") + f'[service.egress]\nallow = ["{n2.address}:9101", "partner.test:9102"]\n'
    n1.spec("shop", text, 5)
    n1.send("assign", "shop", "limited", 1, 5, 1, "run")
    n1.running("shop/limited.1")
    wait_for(lambda: answers(n1, "shop/limited.1", n2.address, 9102), 5, message="the name is looked up")
    assert answers(n1, "shop/limited.1", n2.address, 9101)
    assert not answers(n1, "shop/limited.1", n2.address, 9103) and answers(n1, "shop/web.1", n2.address, 9103), "only this service is limited"
    assert not answers(n1, "shop/limited.1", n1.address, 9104), "not its own node's ports"
    assert answers(n1, "shop/limited.1", n2.running("shop/web.2")) and answers(n1, "shop/limited.1", n1.running("shop/web.1")), "its own network stays"
    assert answers(n2, "shop/web.2", n1.running("shop/limited.1")), "who reaches it does not change"
    n1.sh(f"nft delete table {TABLE}-out")
    wait_for(lambda: n1.sh(f"nft list chain {TABLE}-out limited", check=False), 1, message="the rules are repaired")
    assert answers(n1, "shop/limited.1", n2.address, 9101) and not answers(n1, "shop/limited.1", n2.address, 9103)
    n1.send("unassign", "shop", "limited", 1)
    wait_for(lambda: not n1.sh(f"nft list table {TABLE}-out", check=False), 10, message="the table goes with the last such service")


@pytest.mark.long
def test_encrypted_between_nodes(network, request):
    """By the kernel's WireGuard, or by wireguard-go; the nodes' keys change without a restart."""
    n1, n2 = network
    target = n2.running("shop/web.2")
    for n in network:  # only this test needs them
        n.apt_install("wireguard-go", "wireguard-tools")

    def key_of(node, but=""):
        return node.wait(lambda kind, v: kind == "node" and v["wireguard_key"] not in ("", but) and v["wireguard_key"], "a key")

    def set_keys(**keys):
        """Enables WireGuard with these public keys, or disables it if there are none."""
        for n in network:
            n.send(*overlay(network), *(word for name, key in keys.items() for word in ("key", name, key)))

    def turn_off():
        set_keys()
        wait_for(lambda: whole(n1, 2) and answers(n1, "shop/web.1", target), 5, message="without encryption again")

    request.addfinalizer(turn_off)  # Later tests share these nodes, so a failure must not leave encryption on.
    before, other = key_of(n1), key_of(n2)
    n2.sh("nft 'table ip watch { chain seen { type filter hook prerouting priority -400; iifname eth0 udp dport 6885 counter comment \"plain\"; "
          "iifname eth0 udp dport 6886 counter comment \"tunnel\"; }; }'")
    set_keys(n1=before, n2=other)
    try:
        wait_for(lambda: n2.sh(f"wg show orcawg-{CLUSTER[:8]} peers", check=False) == before, 15, message="n2 has the device")
    except AssertionError as error:
        error.add_note(n2.sh("exec 2>&1; wg show; ls -l /dev/net/tun; journalctl -o short-precise -n 80 -u orca-agent -u 'orca-wireguard.*'", check=False))
        raise

    wait_for(lambda: answers(n1, "shop/web.1", target), 15, message="containers reach each other through the tunnel")
    earlier = counted(n2)
    assert reached(network) == WITHIN_PROJECTS
    vni = int(re.search(r"vxlan id (\d+)", n1.sh("ip -d link show type vxlan"))[1])
    header = "".join(f"\\x{byte:02x}" for byte in (8 << 56 | vni << 8).to_bytes(8, "big"))
    refusal = n1.sh(f"""bash -c 'printf "{header}" >/dev/udp/{n2.address}/6885' 2>&1""", check=False)
    assert "Operation not permitted" in refusal, "VXLAN packets leave only through the tunnel"
    now = counted(n2)
    assert now["tunnel"] > earlier["tunnel"] and now["plain"] == earlier["plain"]
    n1.sh("touch -d '40 days ago' /var/lib/orca/agent/wireguard.key")
    after = key_of(n1, but=before)
    set_keys(n1=after, n2=other)
    wait_for(lambda: n2.sh(f"wg show orcawg-{CLUSTER[:8]} peers") == after, 5, message="n2 knows the new key")
    wait_for(lambda: answers(n1, "shop/web.1", target), 15, message="the tunnel works with the new key")
    n2.sh("nft delete table ip watch")
    turn_off()


def whole(node, other):
    """Whether the table, the device, and all that leads to the other node are there."""
    return node.sh(f"nft list chain {TABLE} forward | grep -q same_network && nft list chain ip filter DOCKER-USER | grep -q {DEVICE} && ip route show 10.{64 + other}.0.0/16 | "
                   f"grep -q via && ip -4 addr show dev {DEVICE} | grep -q inet && bridge fdb show dev {DEVICE} | grep -q dst && echo yes", check=False) == "yes"


@pytest.mark.parametrize("harm", [f"nft delete table {TABLE}", f"nft flush chain {TABLE} forward", f"ip link del {DEVICE}", f"ip link set {DEVICE} down", "ip route del 10.66.0.0/16",
                                  f"ip addr flush dev {DEVICE}"])
def test_what_is_broken_is_repaired_within_a_second(network, harm):
    n1 = network[0]
    wait_for(lambda: whole(n1, 2), 5)
    n1.sh(harm)
    began = time.monotonic()
    wait_for(lambda: whole(n1, 2), 5, message=harm)
    assert time.monotonic() - began < 1
    assert answers(n1, "shop/web.1", network[1].running("shop/web.2"))


def test_flushed_dns_limits_are_restored(network):
    n1 = network[0]
    n1.sh(f"nft flush table {TABLE}-dns")
    wait_for(lambda: "limit rate" in n1.sh(f"nft list chain {TABLE}-dns input"), 5, message="the rule is back")


def test_a_deleted_bridge_is_brought_back(network):
    n1, n2 = network
    n1.sh("ip link del orca-0a410100")
    began = time.monotonic()
    wait_for(lambda: answers(n2, "shop/web.2", n1.running("shop/web.1")), 5, message="the container is reached again")
    assert time.monotonic() - began < 1.5, "an answer itself takes some time"


def test_flushed_rules_and_a_restarted_docker(network):
    n1 = network[0]
    since = n1.sh("date +%s.%6N && nft flush ruleset")
    wait_for(lambda: n1.sh(f"nft list chain {TABLE} forward | grep same_network", check=False), 1, message="the table is back")
    wait_for(lambda: "firewall=restored" in n1.sh(f"journalctl -o cat -u orca-agent --since @{since}"), 5, message="on the kernel's event, without a comparison first")
    assert reached(network) == WITHIN_PROJECTS
    mark = n1.mark()
    n1.sh("systemctl restart docker")
    for project in PROJECTS:
        n1.running(f"{project}/web.1", since=mark)
    wait_for(lambda: whole(n1, 2), 1)
    assert reached(network) == WITHIN_PROJECTS


def test_another_range(network):
    """What runs keeps its address, reaches the outside and no daemon, and moves with its next rollout."""
    n1, n2 = network
    n1.run("/root/busybox", "httpd", "-p", "0.0.0.0:6883", "-h", "/root")
    n2.run("/root/busybox", "httpd", "-p", "0.0.0.0:9001", "-h", "/root")
    marks = [n.mark() for n in network]
    for n in network:
        n.send(*overlay(network, "10.96.0.0/11"))
    wait_for(lambda: "10.96.0.0/11" in n1.sh("ip route") and "10.96.0.0/11" in n2.sh("ip route"), 5, message="the new range")
    assert answers(n1, "blog/web.1", n2.address, 9001)
    assert not answers(n1, "blog/web.1", n1.address, 6883)
    for number, n in enumerate(network, 1):
        n.send("assign", "shop", "web", number, 1, 2, "run")
    there = n2.running("shop/web.2", since=marks[1], epoch=2)
    assert there.startswith("10.98.1.") and n1.running("shop/web.1", since=marks[0], epoch=2).startswith("10.97.1.")
    assert answers(n1, "shop/web.1", there)
    for number, n in enumerate(network, 1):
        mark = n.mark()
        n.send(*overlay(network))
        n.send("assign", "shop", "web", number, 1, 3, "run")
        n.running("shop/web.%d" % number, since=mark, epoch=3)


@pytest.mark.long
def test_a_node_that_boots_without_a_master(network):
    n1, n2 = network
    n1.sh("systemctl enable orca-worker.target && systemctl disable orca-keeper orca-proxy", check=False)
    n1.reboot()
    wait_for(lambda: n1.containers(), 60, every=0.2, message="the agent starts the containers that it knows")
    wait_for(lambda: whole(n1, 2), 1)
    lines = n1.sh("journalctl -b -o cat -u orca-agent").splitlines()
    at = {text: next(n for n, line in enumerate(lines) if text in line) for text in ("private network set up", "instance.started")}
    assert at["private network set up"] < at["instance.started"], "rules come before containers"
    assert wait_for(lambda: answers(n2, "shop/web.2", "10.65.1.254") or answers(n2, "shop/web.2", "10.65.1.253"), 10)
    assert not answers(n2, "blog/web.2", "10.65.1.254") and not answers(n2, "blog/web.2", "10.65.1.253")
