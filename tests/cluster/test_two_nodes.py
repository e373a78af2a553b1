"""Two machines, made from the packages: the second joins, and containers of a project reach each other on both, but none of another project.

The master has Debian 12."""
import json
import os
import pathlib
import socket

import pytest
from servers.dns import A, Dns
from orca import APP, ROOT, wait_for
from systemd_node import SystemdNode

pytestmark = pytest.mark.main("cluster/network")
DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
SERVICE = f"""[[service]]
name = "web"
image = "{APP}"
port = 8080
domain = "PROJECT.test"
replicas = 2
env.IPV6 = "1"
[service.deploy]
min_ready = "100ms"
"""


@pytest.fixture(scope="module")
def machines():
    with SystemdNode("n1", system="debian12") as n1, SystemdNode("n2") as n2:
        for n in (n1, n2):
            n.load()
        n1.install(DEBS)
        assert "failed to restart" not in n2.install(DEBS, ("orca-common", "orcactl", "orca-worker"))
        n1.sh(f"orcactl init --name n1 --address {n1.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in n1.sh("orcactl nodes", check=False), 30, every=0.2, message="n1 is ready")
        line = n1.sh("orcactl token create --join --yes").splitlines()[-1].split()[-1]
        n2.sh(f"orcactl join --name n2 --address {n2.address} {line} 2>&1")
        n1.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n[overlay]\nipv6 = true\n')
        for number, n in enumerate((n1, n2), 1):  # the engine around them gives them no IPv6
            n.sh(f"sysctl -qw net.ipv6.conf.all.disable_ipv6=0 && ip -6 addr add fd00:99::{number}/64 dev eth0 nodad")
        yield n1, n2


def address_of(container):
    return next(n["IPAddress"] for n in container["NetworkSettings"]["Networks"].values())


def test_projects_span_both_nodes_and_stay_apart(machines):
    n1, n2 = machines
    for project in ("shop", "blog"):
        n1.write(f"/root/infra/services/{project}/service.toml", SERVICE.replace("PROJECT", project))
    n1.sh("orcactl -C /root/infra deploy 2>&1", timeout=90)
    found = {}
    for n in machines:
        ids = n.sh("docker ps -q --filter label=orca.cluster").split()
        for c in json.loads(n.sh(f"docker inspect {' '.join(ids)}")):
            found[c["Config"]["Labels"]["orca.project"], n.name] = c
    assert set(found) == {(project, node) for project in ("shop", "blog") for node in ("n1", "n2")}
    assert all(address_of(c).startswith("10.65." if node == "n1" else "10.66.") for (_, node), c in found.items())
    for (project, node), c in found.items():
        source = n1 if node == "n1" else n2
        for (other, there), target in found.items():
            if (other, there) != (project, node):
                # From the container's own name space, since the image has nothing but the service.
                command = f"nsenter -t {c['State']['Pid']} -n curl -s -o /dev/null -m 1 http://{address_of(target)}:8080/healthz"
                assert (source.run("sh", "-c", command, check=False).returncode == 0) == (project == other), f"{project} on {node} to {other} on {there}"
    for project in ("shop", "blog"):
        for n in machines:
            n.sh(f"for i in 1 2 3 4 5 6; do curl -sf -o /dev/null -m 2 -H 'Host: {project}.test' http://{n.address}/ || exit 1; done")


def test_projects_have_ipv6_too(machines):
    """Between containers of both nodes, to a machine outside, by name; but not to another project, and not with [service.egress]."""
    n1, n2 = machines
    shop, blog = Container(n1, "shop"), Container(n1, "blog")
    found = shop.resolve("tasks.web", "ahostsv6")
    assert [address.split(":")[-2] for address in found] == ["a41", "a42"], found
    for address in found:
        assert shop.status(f"[{address}]") == "200"
        assert blog.status(f"[{address}]") == "000"
    assert shop.sh("curl -s -o /dev/null -m 3 -w '%{http_code}' 'http://[fd00:99::2]/'") == "404", "n2's proxy answers"
    n1.write("/root/infra/services/shut/service.toml", SERVICE.replace("PROJECT", "shut").replace("[service.deploy]", "[service.egress]\nallow = []\n[service.deploy]"))
    n1.sh("orcactl -C /root/infra deploy 2>&1", timeout=90)
    shut = Container(n1, "shut")
    assert not shut.sh("ip -6 addr") and not shut.resolve("tasks.web", "ahostsv6") and len(shut.resolve("tasks.web")) == 2


DB = f"""
[[service]]
name = "db"
image = "{APP}"
port = 8080
aliases = ["database"]
[service.placement]
node = "n2"
"""


class Container:
    """Its network and its resolver, for programs of the machine: the image has nothing but the service."""

    def __init__(self, node, project):
        self.node = node
        self.pid = node.sh(f"docker inspect -f '{{{{.State.Pid}}}}' $(docker ps -q --filter label=orca.project={project} --filter label=orca.service=web)")

    def sh(self, script):
        self.node.sh(f"cat /proc/{self.pid}/root/etc/resolv.conf >/root/resolv.conf")
        script = f"mount --bind /root/resolv.conf /etc/resolv.conf && {script}"
        return self.node.run("nsenter", "-t", self.pid, "-n", "unshare", "-m", "sh", "-c", script, check=False).stdout.decode().strip()

    def resolve(self, name, kind="ahostsv4"):
        return sorted({line.split()[0] for line in self.sh(f"getent {kind} {name}").splitlines()})

    def status(self, name):
        return self.sh(f"curl -s -o /dev/null -m 3 -w '%{{http_code}}' http://{name}:8080/healthz")


def test_services_find_each_other_by_name(machines):
    n1 = machines[0]
    n1.write("/root/infra/services/shop/service.toml", SERVICE.replace("PROJECT", "shop") + DB)
    n1.sh("orcactl -C /root/infra deploy 2>&1", timeout=90)
    shop, blog = Container(n1, "shop"), Container(n1, "blog")
    gateway = n1.sh("ip route show default").split()[2]
    with Dns(gateway, 53) as outside:
        outside.records["example.test", A] = [socket.inet_aton("192.0.2.7")]
        n1.write("/etc/resolv.conf", f"nameserver {gateway}\n")
        for name in ("db", "database", "db.shop", "1.db"):
            found = shop.resolve(name)
            assert len(found) == 1 and found[0].startswith("10.66." if name == "1.db" else "10.64.128."), f"{name}: {found}"
            assert shop.status(name) == "200", name
        assert [a[:6] for a in shop.resolve("tasks.web")] == ["10.65.", "10.66."]
        assert not blog.resolve("db") and not blog.resolve("db.shop")
        assert blog.resolve("example.test") == ["192.0.2.7"]
        n1.sh("systemctl stop orca-apiserver orca-scheduler orca-store")
        try:
            n1.sh("systemctl restart orca-proxy")
            assert shop.status("db") == "200", "the names are in the proxy's file"
            assert blog.resolve("example.test") == ["192.0.2.7"]
        finally:
            n1.sh("systemctl start orca-master.target")


def test_an_update_without_a_package_repository_is_no_reason_to_wait(machines):
    def answer():
        """None while the API or the agent is not back after the test before, which is exit code 3."""
        done = machines[0].run("orcactl", "update", "--check", check=False)
        return done if done.returncode != 3 else None

    done = wait_for(answer, 30, every=0.3, message="the API and the agent are back")
    assert done.returncode == 1 and b"no package repository" in done.stderr and b"Try again" not in done.stderr, done
