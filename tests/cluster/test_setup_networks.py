"""orcactl setup from outside, on servers whose public addresses a router translates. The tests share three servers, in their order."""
import json
import shutil
import subprocess
import types

import pytest
from machines import DEBS
from nat_router import PRIVATE, NatRouter
from orca import APP, wait_for
from systemd_node import Network, SystemdNode, image
from workstation import Workstation

pytestmark = pytest.mark.long
SERVICE = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\nnode_port = 30080\nplacement = {{ node = "NODE" }}\n'


@pytest.fixture(scope="module")
def cloud(tmp_path_factory):
    s1, s2, s3 = (SystemdNode(name, keeps_address=True) for name in ("s1", "s2", "s3"))
    with s1, s2, s3, NatRouter(image(), Network.name, Network.address()) as router:
        for s in (s1, s2, s3):
            s.load()
            s.sh("chmod 666 /dev/net/tun")  # as udev does
            s.sh("dpkg --purge git git-lfs age openssh-client restic wireguard-tools")  # whatever the image has
            s.sh("ufw allow 30080/tcp")
            s.admit_servers(f"{PRIVATE}.0/24")
            router.hide(s, Network.address())
        own = Workstation(tmp_path_factory.mktemp("own"), [s1, s2, s3], router.inner)
        yield types.SimpleNamespace(all=[s1, s2, s3], own=own, inner=router.inner, infra=own.folder / "infra")


def run_setup(c, servers, options=""):
    targets = " ".join(f"root@{s.address}" for s in servers)
    return c.own.sh(f"orcactl setup {targets} --domain example.test --email ops@example.test --packages {DEBS} {options}", check=False, timeout=550)


def write_infra(c, node):
    """Without a domain, so that no certificate is ordered."""
    shutil.rmtree(c.infra, ignore_errors=True)
    (c.infra / "services/shop").mkdir(parents=True)
    (c.infra / "cluster.toml").write_text('[cluster]\nname = "test"\n')
    (c.infra / "services/shop/service.toml").write_text(SERVICE.replace("NODE", node))


def ready_nodes(c):
    said = c.own.sh("orcactl nodes -o json", check=False).stdout
    return {n["name"]: n["address"] for n in json.loads(said or "{}").get("nodes", []) if n["state"] == "ready"}


def serves(c, server):
    url = f"http://{server.address}:30080/healthz"
    try:
        wait_for(lambda: subprocess.run(["curl", "-fs", "-m", "2", url], capture_output=True, check=False).returncode == 0, 60, every=0.5, message=f"{server.name} serves")
    except AssertionError:
        for s in c.all:
            print(s.name, s.sh("ip -br address; ip route; wg show; journalctl -u orca-agent -u orca-proxy -u orca-wireguard -n 15 -o cat", check=False), sep="\n")
        raise


def purge(c):
    for s in c.all:
        s.sh("systemctl stop orca-master.target orca-worker.target orca-agent; docker ps -aq | xargs -r docker rm -f", check=False)
        s.sh("[ ! -e /etc/orca ] || dpkg --purge orca-master orca-worker orca-common; rm -rf /root/.orca")
        wait_for(lambda s=s: not s.sh("ss -Hltn 'sport = :80'"), 60, every=0.2, message="the proxy has ended")
    shutil.rmtree(c.own.home, ignore_errors=True)


def test_all_servers_are_checked_before_one_is_changed(cloud):
    s1, s2, s3 = cloud.all
    s1.sh("systemd-run --unit other systemd-socket-activate -l 80 true")
    s2.sh("systemctl stop docker.socket docker")
    refused = run_setup(cloud, cloud.all)
    s1.sh("systemctl stop other")
    s2.sh("systemctl start docker")
    assert refused.returncode == 1 and f"root@{s1.address}: TCP port 80 is in use by systemd-socket" in refused.stderr, refused
    assert f"root@{s2.address}: Docker is installed but not responding" in refused.stderr

    s3.sh("hostname s2")
    refused = run_setup(cloud, cloud.all)
    s3.sh("hostname s3")
    assert refused.returncode == 1 and f"root@{s3.address}: the node name s2 is also used" in refused.stderr, refused

    s1.sh("nft 'add table ip wall; add chain ip wall in { type filter hook input priority 0; }; add rule ip wall in tcp dport 6881 drop'")
    refused = run_setup(cloud, cloud.all)
    s1.sh("nft delete table ip wall")
    assert refused.returncode == 1 and f"cannot connect to {PRIVATE}.11:6881" in refused.stderr, refused

    (cloud.infra / "services/shop").mkdir(parents=True)
    (cloud.infra / "cluster.toml").write_text("[overlay]\nencrypt = true\n")
    refused = run_setup(cloud, cloud.all)
    shutil.rmtree(cloud.infra)
    assert refused.returncode and "cluster.toml:2:11: overlay.encrypt: expected a string" in refused.stderr, refused

    refused = run_setup(cloud, cloud.all, "--network 10.200.0.0/24")
    assert refused.returncode == 1 and f"has no address in 10.200.0.0/24; it has {PRIVATE}.11" in refused.stderr, refused
    assert not any(s.sh("ls /usr/bin/orcactl", check=False) for s in cloud.all)


def test_nodes_use_their_private_network_and_people_the_public_addresses(cloud):
    write_infra(cloud, "s2")
    done = run_setup(cloud, cloud.all)
    assert done.returncode == 0 and "WireGuard" not in done.stdout, done
    assert ready_nodes(cloud) == {s.name: cloud.inner[s.address] for s in cloud.all}
    assert json.loads((cloud.own.home / "config.json").read_text())["contexts"]["example-test"]["url"] == f"https://{cloud.all[0].address}:6880"
    serves(cloud, cloud.all[0])


def test_every_server_has_the_programs_that_it_needs(cloud):
    for s in cloud.all:
        s.sh("for program in git git-lfs age ssh restic wg; do command -v $program || exit; done")


def test_login_at_a_public_address(cloud):
    s2 = cloud.all[1]
    ca = s2.sh("openssl x509 -in /etc/orca/keys/ca.pem -noout -fingerprint -sha256").split("=")[1]
    cloud.own.sh(f"ORCA_HOME=other orcactl login {s2.address} --ca-hash {ca} <home/tokens/example-test && ORCA_HOME=other orcactl nodes")


def test_orcactl_goes_on_to_the_public_address_of_another_master(cloud):
    s1 = cloud.all[0]
    wait_for(lambda: cloud.own.sh("orcactl master list").stdout.count("voter") == 2, 60, every=0.5, message="three voting stores")
    s1.sh("systemctl stop orca-master.target orca-proxy orca-apiserver orca-store")
    wait_for(lambda: "s2" in ready_nodes(cloud), 60, every=0.5, message="another master answers")
    s1.sh("systemctl start orca-master.target")
    wait_for(lambda: len(ready_nodes(cloud)) == 3, 60, every=0.5, message="all are ready")


def test_one_of_three_masters_gets_another_address(cloud):
    s1, _, s3 = cloud.all
    old, new = cloud.inner[s3.address], f"{PRIVATE}.33"
    s3.sh(f"ip -4 address flush dev eth0 && ip address add {new}/24 dev eth0")
    try:
        assert "--of" not in s3.sh(f"orcactl node address {new}")
        wait_for(lambda: ready_nodes(cloud).get("s3") == new, 60, every=0.5, message="s3 is ready at its new address")
        wait_for(lambda: "not connected" not in cloud.own.sh("orcactl master list").stdout, 60, every=0.5, message="its store is connected")
        cloud.all[1].sh("systemctl stop orca-store")
        wait_for(lambda: cloud.own.sh("orcactl node label s3 moved=yes", check=False).returncode == 0, 60, every=0.5, message="s1 and s3 are a majority")
    finally:
        s3.sh(f"ip -4 address flush dev eth0 && ip address add {old}/24 dev eth0 && ip route add default via {PRIVATE}.1")


def test_a_purge_leaves_nothing_in_the_kernel(cloud):
    assert all("orcavx-" in s.sh("ip link") and "orca-" in s.sh("nft list tables") for s in cloud.all)
    purge(cloud)
    for s in cloud.all:
        assert "orca" not in s.sh("ip link; ip route; nft list ruleset"), s.name


def test_over_public_addresses_traffic_is_encrypted(cloud):
    s1, s2, s3 = cloud.all
    write_infra(cloud, "s2")
    done = run_setup(cloud, [s1, s2], "--network public")
    assert done.returncode == 0 and "encrypted with WireGuard" in done.stdout, done
    added = cloud.own.sh(f"orcactl node add root@{s3.address}")
    assert f"behind NAT: other nodes reach it at {s3.address}" in added.stderr
    assert ready_nodes(cloud) == {s.name: s.address for s in cloud.all}
    for s in cloud.all:
        assert "behind_nat = true" in s.sh("cat /etc/orca/node.toml")
        serves(cloud, s)
        assert "not connected to the private network" not in s.sh(f"journalctl _PID={s.pid('agent')}"), "containers wait while wireguard-go starts"
    assert any(int(line.split()[-1]) for line in s1.sh("wg show all transfer").splitlines())
    purge(cloud)
    for s in cloud.all:
        assert "orca" not in s.sh("ip link; nft list ruleset"), s.name


def test_a_chosen_network_and_a_range_that_is_taken(cloud):
    s1, s2, s3 = cloud.all
    purge(cloud)
    for number, s in enumerate(cloud.all, 1):
        s.sh(f"ip address add 10.70.0.{number}/24 dev eth0")
        s.admit_servers("10.70.0.0/24")
    write_infra(cloud, "s2")
    (cloud.infra / "cluster.toml").write_text('[overlay]\nsubnet = "10.64.0.0/11"\n')
    refused = run_setup(cloud, [s1, s2], "--network 10.70.0.0/24")
    assert refused.returncode == 1 and "overlaps the address 10.70.0.1/24 on eth0" in refused.stderr, refused

    (cloud.infra / "cluster.toml").unlink()
    (cloud.infra / "services/shop/service.toml").write_text("not TOML")  # ends it before the example is deployed, which would order a certificate
    stopped = run_setup(cloud, [s1, s2], "--network 10.70.0.0/24")
    assert stopped.returncode == 1 and "service.toml" in stopped.stderr and "using 10.224.0.0/11 as the container subnet" in stopped.stdout, stopped
    written = (cloud.infra / "cluster.toml").read_text()
    assert 'listen = ["10.70.0.1:6880"]' in written and '[overlay]\nsubnet = "10.224.0.0/11"\n' in written
    write_infra(cloud, "s3")
    (cloud.infra / "cluster.toml").write_text(written[written.index("[api]"):])
    cloud.own.sh(f"orcactl node add root@{s3.address} --network 10.70.0.0/24 && orcactl -C infra deploy")
    assert ready_nodes(cloud) == {"s1": "10.70.0.1", "s2": "10.70.0.2", "s3": "10.70.0.3"}
    serves(cloud, s1)
