"""Names, DNS servers, options and ports of containers on two machines with the packages: Debian 12 with Docker 20.10, Debian 13 with ufw."""
import os

import pytest
from container_probe import DNS_SERVER, SERVE, check_names, check_own_servers, named_services, service
from docker_images.package_image import package_image
from orca import docker, wait_for
from systemd_node import SystemdNode
from test_service_networks import DEBS, Cluster, on

IMAGE = f"orca-test/names:run-{os.getpid()}"
SETTINGS = '[cluster]\nname = "test"\n[policy]\nallow_host_paths = ["/srv/box", "/srv/closed/in"]\n'
pytestmark = pytest.mark.long


@pytest.fixture(scope="module", name="c")
def cluster():
    package_image(IMAGE, "knot")
    with SystemdNode("n1", system="debian12", keeps_address=True) as n1, SystemdNode("n2", keeps_address=True) as n2:
        for n in (n1, n2):
            n.load(IMAGE)
            n.sh("sysctl -qw net.ipv6.conf.lo.disable_ipv6=0")  # the engine around it gives it no IPv6
        docker("rmi", IMAGE)
        n1.install(DEBS)
        n2.install(DEBS, ("orca-common", "orcactl", "orca-worker"))
        n1.sh(f"orcactl init --name n1 --address {n1.address} && systemctl enable -q --now orca-master.target")
        wait_for(lambda: "ready" in n1.sh("orcactl nodes", check=False), 30, every=0.2, message="n1 is ready")
        n2.sh(f"orcactl join --name n2 --address {n2.address} {n1.sh('orcactl token create --join --yes').split()[-1]} 2>&1")
        n1.write("/root/infra/cluster.toml", SETTINGS)
        n1.write("/root/infra/services/shop/service.toml", named_services(IMAGE, on("n1"), on("n2")))
        n1.sh("orcactl -C /root/infra deploy --no-wait 2>&1")
        wait_for(lambda: len(n1.sh("docker ps -q").split() + n2.sh("docker ps -q").split()) == 6, 120, every=0.5, message="all run")
        yield Cluster(n1, n2)


def run_in(c, name, script):
    return c.container(f"shop/{name}").sh(script)


def test_names_and_own_servers(c):
    def run(name, script):
        return run_in(c, name, script)

    check_names(run, wait_for)
    assert f"{c.container('shop/self').address}\tmy_self" in run("self", "cat /etc/hosts"), "it can bind to its name"
    dns = f'dns = ["{c.container("shop/resolver").address}"]\ndns_opt = ["ndots:2"]\n'
    c.deploy(SETTINGS, shop=service(IMAGE, "own1", on("n1") + dns) + service(IMAGE, "own2", on("n2") + dns))
    check_own_servers(run, "own1")
    check_own_servers(run, "own2")


def test_options_folders_and_ports_under_the_units(c):
    c.n2.sh("mkdir -m 700 /srv/closed && ufw allow 18081/tcp")
    more = """init = true
tty = true
read_only = true
tmpfs = ["/www", "/tmp"]
ulimits = { nofile = 4096 }
extra_hosts = ["host.docker.internal:host-gateway"]
mounts = ["/srv/box/data:/box", "/srv/closed/in/data:/closed"]
node_ports = ["18081:8080", "80:8080"]
extra_ports = ["0.0.0.0:53:53/udp", "0.0.0.0:53:8080"]
"""
    said = c.deploy(SETTINGS, shop=service(IMAGE, "edge", on("n2") + more, f"echo begun; echo data >/box/file; ({DNS_SERVER}) & {SERVE}"))
    assert f"shop/edge  {c.n1.address}:18081" in said, said
    assert run_in(c, "edge", "cat /proc/1/comm; ulimit -n; wget -qO- http://host.docker.internal:18081/").split() == ["docker-init", "4096", "edge-1"]
    assert "begun" in c.n1.sh("orcactl logs shop/edge") and c.n2.sh("ls /srv/box/data; ls -d /srv/closed/in/data").split() == ["file", "/srv/closed/in/data"]
    for node, where in [(c.n1, f"{host}:{port}") for host in ("127.0.0.1", "[::1]", c.n1.address) for port in (80, 18081)] + [(c.n2, "127.0.0.1:53"), (c.n1, f"{c.n2.address}:53")]:
        assert node.sh(f"curl -gsS --max-time 5 http://{where}/").strip() == "edge-1", where
    assert "192.0.2.99" in run_in(c, "db", f"busybox nslookup -type=a printer.corp.test {c.n2.address} 2>&1")
    assert run_in(c, "client", "wget -qO- http://db:8080/").strip() == "queue.example.com", "the proxy still answers the containers of that node"
