"""What `join` checks, and a node's life afterwards: another address, a copy of its disk. The tests share three machines, in their order."""
import json
import types

import pytest
from machines import DEBS
from orca import APP, wait_for
from systemd_node import Network, SystemdNode

pytestmark = pytest.mark.long
SERVICE = f'[[service]]\nname = "db"\nimage = "{APP}"\nport = 8080\ndomain = "db.test"\nvolumes = ["data:/data"]\nplacement = {{ node = "n2" }}\n'


@pytest.fixture(scope="module")
def c():
    n1, n2, n3 = (SystemdNode(name, keeps_address=True) for name in ("n1", "n2", "n3"))
    with n1, n2, n3:
        n1.install(DEBS)
        n2.load()
        n1.sh(f"orcactl init --name n1 --address {n1.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in n1.sh("orcactl nodes", check=False), 60, every=0.2, message="the master is ready")
        yield types.SimpleNamespace(n1=n1, n2=n2, n3=n3)


def token(c):
    return json.loads(c.n1.sh("orcactl token create --join --yes -o json"))


def nodes(c):
    return {n["name"]: n for n in json.loads(c.n1.sh("orcactl nodes -o json", check=False) or "{}").get("nodes", [])}


def is_ready_at(c, name, address):
    node = nodes(c).get(name, {})
    return node.get("state") == "ready" and node["address"] == address


def refused(machine, command):
    done = machine.run("sh", "-c", command, check=False)
    assert done.returncode, done
    return done.stderr.decode()


def answers(c):
    """Through the proxy of the other node."""
    wait_for(lambda: c.n1.sh("curl -s -m 2 -o /dev/null -w '%{http_code}' -H 'Host: db.test' http://127.0.0.1/healthz", check=False) == "200", 60, every=0.5,
             message="n1 reaches the container on n2")


def renumber(machine):
    gateway, machine.address = machine.gateway(), Network.address()
    machine.sh(f"ip -4 address flush dev eth0 && ip address add {machine.address}/24 dev eth0 && ip route add default via {gateway}")


WALL = "nft 'add table ip wall; add chain ip wall in { type filter hook input priority 0; }; add rule ip wall in tcp dport 6881 drop'"


@pytest.mark.parametrize("where, damage, repair, options, words", [
    ("n1", WALL, "nft delete table ip wall", "", "TCP port 6881 on master n1"),
    ("n2", "systemctl stop docker.socket docker", "systemctl start docker", "", "cannot connect to Docker at /run/docker.sock"),
    ("n2", "ip address add 10.70.0.5/24 dev eth0", "ip address del 10.70.0.5/24 dev eth0", "", "10.64.0.0/11 overlaps the address 10.70.0.5/24 on eth0"),
    ("n2", "ip route add blackhole 10.0.0.0/8", "ip route del 10.0.0.0/8", "", "overlaps the route 10.0.0.0/8"),
    ("n2", "ip link add orcavx-earlier0 type vxlan id 7 dstport 6885 && ip address add 10.66.0.1/32 dev orcavx-earlier0", "ip link delete orcavx-earlier0", "",
     "ip link delete orcavx-earlier0"),
    ("n2", "true", "true", "--name n1", "node n1 already exists"),
    ("n2", "true", "true", "--address 192.0.2.1", "add --behind-nat"),
    ("n2", "true", "true", "--network 10.200.0.0/24", "no address in 10.200.0.0/24"),
    ("n2", "true", "true", "--master", "only valid for workers"),
], ids=["port", "docker", "address", "route", "device", "name", "foreign", "network", "role"])
def test_join_names_what_is_wrong_and_leaves_nothing(c, where, damage, repair, options, words):
    if not c.n2.sh("command -v orcactl", check=False):
        c.n2.install(DEBS, ("orca-common", "orcactl", "orca-worker"))
    word = token(c)["join"]
    getattr(c, where).sh(damage)
    try:
        assert words in refused(c.n2, f"orcactl join {word} {options}")
    finally:
        getattr(c, where).sh(repair)
    assert not c.n2.sh("find /etc/orca -type f") and list(nodes(c)) == ["n1"]


def test_a_used_token_installs_nothing_and_makes_no_keys(c):
    made = token(c)
    c.n2.sh(f"orcactl join {made['join']} 2>&1")
    assert "has already been used" in refused(c.n3, made["install"].replace("sudo ", ""))
    assert not c.n3.sh("ls /usr/bin/orcactl /etc/orca", check=False)
    assert "has already been used" in refused(c.n1, f"orcactl join {made['join']} --root /root/other --name other")
    assert not c.n1.sh("find /root/other -mindepth 1")


def test_a_worker_gets_another_address(c):
    n1, n2 = c.n1, c.n2
    n1.write("/root/infra/cluster.toml", f'[[node]]\naddress = "{n2.address}"\nprojects = ["shop"]\n')
    n1.write("/root/infra/services/shop/service.toml", SERVICE)
    n1.sh("orcactl node label n2 disk=fast && orcactl -C /root/infra deploy 2>&1")
    data = n2.sh("docker inspect -f '{{(index .Mounts 0).Source}}' $(docker ps -q --filter label=orca.service)")
    n2.write(f"{data}/words", "precious")
    before = n2.sh("cat /etc/orca/node.toml")
    renumber(n2)
    for options in ("", f"--address {n2.address}"):
        assert f"orcactl node address {n2.address}" in refused(n2, f"orcactl join {token(c)['join']} {options}")
    assert "n1 already has the address" in refused(n2, f"orcactl node address {n1.address} --behind-nat")
    assert "different labels, GPUs or projects" in refused(n2, f"orcactl node address {n2.address}"), "it would leave its projects"
    assert n2.sh("cat /etc/orca/node.toml") == before

    n1.write("/root/infra/cluster.toml", '[[node]]\nname = "n2"\nprojects = ["shop"]\n')
    n1.sh("orcactl -C /root/infra deploy 2>&1", check=False)  # whether the service is well meanwhile is not the matter
    n2.sh(f"orcactl node address {n2.address} 2>&1")
    wait_for(lambda: is_ready_at(c, "n2", n2.address), 60, every=0.2, message="n2 is ready at its new address")
    answers(c)
    assert nodes(c)["n2"]["labels"] == {"disk": "fast"} and "node.address_changed" in n1.sh("orcactl events -o json")
    assert n2.sh("cat $(docker inspect -f '{{(index .Mounts 0).Source}}' $(docker ps -q --filter label=orca.service))/words") == "precious"


def test_the_only_master_gets_another_address(c):
    n1, n2 = c.n1, c.n2
    renumber(n1)
    advice = f"orcactl node address {n1.address} --of n1"
    assert advice in n1.sh(f"orcactl node address {n1.address}")
    assert "master n7 is unknown to this node" in refused(n2, advice.replace("of n1", "of n7"))
    n2.sh(advice)
    wait_for(lambda: is_ready_at(c, "n1", n1.address) and is_ready_at(c, "n2", n2.address), 60, every=0.2, message="both are ready")
    answers(c)
    wait_for(lambda: n2.sh(f"curl -fsS --cacert /etc/orca/keys/ca.pem https://{n1.address}:6880/api/v1/health", check=False), 30, every=0.5,
             message="the API has followed")


def test_a_copy_of_a_worker_is_refused(c):
    n1, n2, copy = c.n1, c.n2, c.n3
    copy.install(DEBS, ("orca-common", "orcactl", "orca-worker"))
    copy.run("tar", "-C", "/", "-x", data=n2.run("tar", "-C", "/", "-c", "etc/orca").stdout)
    since = n1.sh("date +%s")
    copy.sh("systemctl start orca-worker.target")
    try:
        wait_for(lambda: f"a second server at {copy.address} that" in n1.sh("orcactl events --kind node.copied -o json"), 90, every=0.5, message="the event")
        for daemon in ("agent", "proxy"):
            assert "already connected with this node's key" in copy.sh(f"journalctl -u orca-{daemon}")
        assert "closing the older one" not in n1.sh(f"journalctl -u orca-apiserver --since @{since}")
        assert "already connected with this node's key" in refused(copy, f"orcactl node address {copy.address}")
        assert is_ready_at(c, "n2", n2.address)
    finally:
        copy.sh("dpkg --purge orca-worker orca-common orcactl")


def test_install_service_joins_a_leader(c):
    n1, n3 = c.n1, c.n3
    n3.sh("for deb in /root/debs/*.deb; do dpkg -x $deb /root/files; done && cp -a /root/files/usr/bin /root/files/usr/libexec /usr/local/")
    wait_for(lambda: not n3.sh("ss -Hltn 'sport = :80'"), 60, every=0.2, message="the earlier proxy has ended")
    command = f"/usr/local/bin/orcactl install-service --leader {n1.address}:6880"
    assert "requires a join token" in refused(n3, command)
    assert not n3.sh("ls /etc/systemd/system/orca-agent.service", check=False)
    done = n3.run("sh", "-c", command, data=token(c)["join"].encode(), check=False)
    assert done.returncode == 0, done
    assert is_ready_at(c, "n3", n3.address) and nodes(c)["n3"]["role"] == "worker"


def test_a_removed_node_joins_again_with_the_address_that_it_has_now(c):
    c.n1.sh("orcactl node rm n3")
    renumber(c.n3)
    c.n3.sh(f"/usr/local/bin/orcactl join {token(c)['join']} 2>&1")
    assert is_ready_at(c, "n3", c.n3.address) and f'address = "{c.n3.address}"' in c.n3.sh("cat /etc/orca/node.toml")
