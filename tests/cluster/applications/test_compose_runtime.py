"""What a Compose project's containers see on two machines with ufw: client addresses, names, host paths and published ports."""
import json
import re
import urllib.request

import pytest
from agent_node import IMAGE, make_image
from orca import wait_for
from systemd_node import SystemdNode
from test_service_networks import DEBS, SERVE, Cluster

pytestmark = pytest.mark.long

SETTINGS = """[cluster]
name = "test"
[policy]
allow_host_paths = ["/srv", "/root/private"]
[[network]]
name = "common"
projects = ["shop", "guest"]
"""


def box(node=None, **keys):
    own = {"deploy": {"min_ready": "0s"}, **({"placement": {"node": node}} if node else {})}
    return {"image": IMAGE, "command": ["/bin/sh", "-c", SERVE.replace("$", "$$")], "expose": [8080], "stop_grace_period": "0s", "x-orca": own, **keys}


def deploy(c, project, **services):
    c.n1.write(f"/root/{project}/compose.yaml", json.dumps({"services": services, "networks": {"common": {"external": True}}, "volumes": {"data": {}}}))
    return c.n1.sh(f"cd /root/{project} && orcactl deploy 2>&1", timeout=180)


def nodes_of(c, service):
    return [one["node"] for one in c.instances(service) if one["ready"]]


def client_seen(node, port, timeout=5):
    with urllib.request.urlopen(f"http://{node.address}:{port}/cgi-bin/client", timeout=timeout) as response:
        return re.search(r"\d+\.[\d.]+", response.read().decode())[0]


def reverse(container, address):
    output = container.sh(f"busybox nslookup {address} 2>&1")
    found = re.search(r"name = (\S+)|(NXDOMAIN)", output)
    assert found, output
    return found[1] or found[2]


def resolve(container, name):
    return re.findall(r"Address: (10\.[\d.]+)$", container.sh(f"busybox timeout 3 busybox nslookup -type=a {name}."), re.MULTILINE)


@pytest.fixture(scope="module")
def machines():
    make_image()
    with SystemdNode("n1", system="debian12", firewall="ufw") as n1, SystemdNode("n2", firewall="ufw") as n2:
        for node in (n1, n2):
            node.load(IMAGE)
            node.install(DEBS)
            node.sh("ufw allow 8081:8083/tcp")

        n1.sh(f"orcactl init --name n1 --address {n1.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in n1.sh("orcactl nodes", check=False), 60, every=0.2, message="n1 is ready")
        n2.sh(f"orcactl join --name n2 --address {n2.address} {n1.sh('orcactl token create --join --yes').split()[-1]} 2>&1")

        c = Cluster(n1, n2)
        c.deploy(SETTINGS)
        yield c


@pytest.fixture(scope="module")
def c(machines):
    deploy(machines, "shop", web=box("n1", ports=["8081:8080", "8090:8080"], networks=["default", "common"]),
           db=box("n2", ports=["8082:8080"], container_name="the_db"), pool=box("n2", scale=2))
    deploy(machines, "guest", app=box("n2", networks={"common": {"aliases": ["shop-pool-1"]}}))
    return machines


def test_a_host_port_answers_containers_on_every_node(machines):
    """Must run first: a service on several networks lifts Docker's isolation of bridges."""
    ports = {node: 15432 + n for n, node in enumerate(machines.all)}
    deploy(machines, "ports", **{node.name: box(node.name, ports=[{"published": port, "target": 8080, "mode": "host"}]) for node, port in ports.items()})
    deploy(machines, "other", n1=box("n1", ports=["8091:8080"]), n2=box("n2"))
    clients = {name: machines.container(name) for name in ("other/n1", "other/n2", "ports/n1", "ports/n2")}

    def fetch(client, address, port, timeout=3):
        return clients[client].sh(f"busybox timeout {timeout} busybox wget -qO- http://{address}:{port}/")

    failed = [(client, node.name) for client in clients for node, port in ports.items() if fetch(client, node.address, port) != f"{node.name}-1"]
    assert not failed, failed

    for node in machines.all:
        assert fetch(f"ports/{node.name}", node.address, 8091, 1) == "", "the firewall guards other ports"
        assert fetch(f"other/{node.name}", clients[f"ports/{node.name}"].address, 8080, 1) == "", "projects stay isolated"
        assert node.sh("iptables -S").count("0x10000bca") == 2

    n1 = machines.n1
    table = re.search(r"ip orca-\w+-ports", n1.sh("nft list tables"))[0]
    n1.sh(f"nft flush table {table}")
    wait_for(lambda: f"dport {ports[n1]}" in n1.sh(f"nft list table {table}"), 15, every=0.2, message="flushed rules are restored")


def test_published_ports_preserve_the_client_address(c):
    assert {client_seen(node, port) for node in c.all for port in (8081, 8082)} == {c.n1.gateway()}

    c.n2.sh("nft delete table ip $(nft list tables ip | grep -o 'orca-[^-]*$')")
    wait_for(lambda: "snat to ip saddr" in c.n2.sh("nft list ruleset"), message="the table is restored")
    assert client_seen(c.n1, 8082) == c.n1.gateway()


def test_a_saved_ruleset_can_be_loaded(c):
    """The nodes have nft 1.0 and 1.1. Docker's and ufw's tables belong to iptables, and are not saved."""
    for node, port in ((c.n1, 8081), (c.n2, 8082)):
        tables = [table for table in node.sh("nft list tables").splitlines() if " orca-" in table]
        node.write("/root/saved.nft", "".join(f"delete {table}\n{node.sh(f'nft list {table}')}\n" for table in tables))
        node.sh("nft -f /root/saved.nft")
        wait_for(lambda port=port: client_seen(c.n1, port) == c.n1.gateway(), message="the agent restores the translation")


def test_a_failed_client_ip_rule_is_reported_and_retried(c):
    """The insert fails because a wrapper of nft renames the rule's chain."""
    c.n2.write("/usr/local/sbin/nft", '#!/bin/sh\nsed s/client_ip/renamed/ | /usr/sbin/nft "$@"\n')
    try:
        c.n2.sh("chmod +x /usr/local/sbin/nft && systemctl restart orca-agent")
        wait_for(lambda: "instead of client IP" in c.n1.sh("orcactl status", check=False), 30, every=0.5)
        assert client_seen(c.n1, 8082) != c.n1.gateway()
        deploy(c, "degraded", web=box("n2"))
    finally:
        c.n2.sh("rm /usr/local/sbin/nft")

    wait_for(lambda: "instead of client IP" not in c.n1.sh("orcactl status", check=False), 60, every=1)
    assert client_seen(c.n1, 8082) == c.n1.gateway()


def test_the_host_firewall_still_guards_published_ports(c):
    with pytest.raises(OSError, match="timed out"):
        client_seen(c.n1, 8090, timeout=1)


def test_local_clients_reach_published_ports(c):
    for node in c.all:
        assert node.sh(f"curl -sSm 5 http://localhost:8081/ http://{node.address}:8081/").split() == ["web-1"] * 2
        for client in ("shop/web", "guest/app"):
            assert c.container(client).sh(f"busybox timeout 5 busybox wget -qO- http://{node.address}:8081/") == "web-1"


def test_scaling_keeps_the_port_and_the_client_address(c):
    deploy(c, "scaled", web=box(ports=["8083:8080"]))
    deploy(c, "scaled", web=box(ports=["8083:8080"], scale=2))
    assert {client_seen(node, 8083) for node in c.all * 4} == {c.n1.gateway()}


def test_containers_have_the_names_of_compose(c):
    web, db = c.container("shop/web"), c.container("shop/db")
    assert resolve(db, "shop-web-1") == resolve(db, "web.shop_default") == resolve(db, "web") != []
    assert resolve(web, "the_db.shop_default") == [db.address]
    assert sorted(resolve(web, "shop-pool-1") + resolve(web, "shop-pool-2")) == sorted(one["address"] for one in c.instances("shop/pool"))


def test_reverse_lookups_are_answered(c):
    web, db = c.container("shop/web"), c.container("shop/db")
    assert reverse(db, web.address) == "shop-web-1.shop_default"
    assert resolve(db, "shop-web-1.shop_default") == [web.address]
    assert reverse(web, db.address) == "the_db.shop_default"
    assert reverse(web, *resolve(web, "db")) == "db.shop"


def test_another_project_sees_only_what_is_shared(c):
    guest = c.container("guest/app")
    assert resolve(guest, "shop-web-1") == resolve(guest, "web.common") != []
    assert resolve(guest, "shop-pool-2") == resolve(guest, "web.shop_default") == []
    assert reverse(guest, c.container("shop/db").address) == "NXDOMAIN"


@pytest.mark.parametrize("index", [0, 1])
def test_a_service_runs_where_its_paths_exist(c, index):
    node, project = c.all[index], f"paths{index}"
    for path in (f"/srv/{project}/index.html", f"/srv/{project}.conf", f"/root/private/{project}.conf"):
        node.write(path, "content")
    c.all[1 - index].sh(f"mkdir -p /srv/{project}")
    services = {"files": box(volumes=[f"/srv/{project}:/files", "data:/data"], ports=[f"127.0.0.1:808{8 + index}:8080"], depends_on=["first"]),
                "first": box(volumes=["data:/data"]),
                "config": box(volumes=[f"/srv/{project}.conf:/app.conf:ro"], scale=2),
                "hidden": box(volumes=[f"/root/private/{project}.conf:/app.conf:ro"])}

    output = deploy(c, project, **services)
    assert {name for service in services for name in nodes_of(c, f"{project}/{service}")} == {node.name}
    assert f"is published on 127.0.0.1 of node {node.name}" in output and "host path" not in output

    c.n1.sh(f"orcactl restart {project}/config --wait 2>&1")
    assert set(nodes_of(c, f"{project}/config")) == {node.name}


def test_readers_run_beside_their_writer(c):
    services = {"reader": box(volumes=["/srv/out:/out:ro"], scale=2), "writer": box(volumes=["/srv/out:/out"], depends_on=["reader"])}

    output = deploy(c, "pipeline", **services)
    [node] = nodes_of(c, "pipeline/writer")
    assert nodes_of(c, "pipeline/reader") == [node] * 2
    assert f"pipeline/writer: host path /srv/out was created as an empty directory on node {node}" in output

    output = deploy(c, "pipeline", **services)
    assert "Nothing to change" in output and "host path" not in output


def test_a_reader_fails_over_to_a_node_that_has_its_path(c):
    """Must run last, because it drains n1. n2 lacks one path during the deploy, and misses the lookup of the others."""
    def reader(name):
        c.n1.write(f"/srv/{name}.conf", "content")
        return box(volumes=[f"/srv/{name}.conf:/app.conf:ro"])

    deploy(c, "copied", web=reader("copied"))
    c.n2.sh("systemctl stop orca-agent")
    deploy(c, "unchecked", web=reader("unchecked"), local=reader("local"))
    for name in ("copied", "unchecked"):
        c.n2.write(f"/srv/{name}.conf", "content")
    c.n2.sh("systemctl start orca-agent")

    c.n1.sh("orcactl node drain n1 2>&1")
    wait_for(lambda: nodes_of(c, "copied/web") == nodes_of(c, "unchecked/web") == ["n2"], 90, every=1, message="the readers move")
    assert nodes_of(c, "unchecked/local") == ["n1"]
