"""Compose files run as they are, on two machines with the packages: n1 has Debian 12 and Docker 20.10, n2 Debian 13. Both have `options ndots:2`."""
import concurrent.futures
import json
import os
import pathlib
import subprocess

import pytest
from compose_cases import CASES
from orca import ROOT, busybox_image, docker, wait_for
from systemd_node import SystemdNode

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
IMAGE = "orca-test/compose-cases:1"
BOX = "x-box: &box {image: 'busybox:1', stop_grace_period: 0s}\n"
CLUSTER = """[cluster]
name = "test"
[policy]
allow_caps = ["NET_RAW"]
allow_devices = ["/dev/zero"]
allow_host_paths = ["/srv/box"]
[[network]]
name = "common"
projects = ["external-network", "external-network-server"]
"""
WAYS = [(name, False) for name in CASES] + [(name, True) for name, case in CASES.items() if case.imported]


def project_of(name, imported):
    return f"{name}-imported" if imported else name


def deploy(node, name, imported):
    project = project_of(name, imported)
    node.sh(f"mkdir -p /root/{project} && cd /root/{project} && {{ {CASES[name].prepare or ':'}; }}")
    node.write(f"/root/{project}/compose.yaml", BOX + CASES[name].compose.replace("@NODE@", node.address))
    steps = "orcactl deploy -f compose.yaml"
    if imported:
        steps = (f"orcactl import compose compose.yaml && {{ [ ! -f infra/services/{project}/.env ] || orcactl secrets import -f infra/services/{project}/.env -p {project}; }} && "
                 f"orcactl -C infra deploy -p {project} {'--build .' if name == 'build' else ''}")
    return node.sh(f"cd /root/{project} && {{ {steps}; }} 2>&1; echo exit $?", timeout=400)


@pytest.fixture(scope="module")
def machines():
    busybox_image(IMAGE, *subprocess.run(["/bin/busybox", "--list"], capture_output=True, text=True, check=True).stdout.replace("busybox\n", "").split())
    with SystemdNode("n1", system="debian12", firewall="none") as n1, SystemdNode("n2") as n2:
        for node in (n1, n2):
            node.load(IMAGE)
            node.sh(f"echo options ndots:2 >>/etc/resolv.conf; printf 'FROM {IMAGE}\\nRUN mkdir -m 1777 /tmp\\n' | docker build -qt busybox:1 - && "
                    "printf 'FROM busybox:1\\nHEALTHCHECK --interval=1s CMD false\\n' | docker build -qt unwell:1 -")
            node.install(DEBS)
        docker("image", "rm", IMAGE)
        n1.sh(f"orcactl init --name n1 --address {n1.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in n1.sh("orcactl nodes", check=False), 60, every=0.2, message="the master is ready")
        n2.sh(f"orcactl join --name n2 --address {n2.address} {n1.sh('orcactl token create --join --yes').splitlines()[-1].split()[-1]} 2>&1")
        n1.write("/root/infra/cluster.toml", CLUSTER)
        n1.sh("orcactl -C /root/infra deploy 2>&1")
        yield n1, n2


@pytest.fixture(scope="module")
def deploys(machines):
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        return dict(zip(WAYS, pool.map(lambda way: deploy(machines[0], *way), WAYS)))


def fetch(node, url, host="none.test"):
    return node.sh(f"curl -s -m 5 -H 'Host: {host}' {url}", check=False)


@pytest.mark.parametrize("name, imported", WAYS)
def test_it_behaves_as_under_compose(machines, deploys, name, imported):
    assert deploys[name, imported].endswith("exit 0"), deploys[name, imported]
    for service, line in CASES[name].logs.items():
        wait_for(lambda: [one for one in machines[0].sh(f"orcactl logs {project_of(name, imported)}/{service} 2>&1").splitlines() if one.endswith(line)], 20, every=0.5,
                 message=f"{service} prints {line!r}, and not {machines[0].sh(f'orcactl logs {project_of(name, imported)}/{service} 2>&1')!r}")


def test_ports_are_open_on_every_address(machines, deploys):
    for node in machines:
        assert fetch(node, "http://localhost:18080/") == fetch(node, f"http://{node.address}:18080/") == "reached"


def test_port_80_takes_the_names_that_no_service_has(machines, deploys):
    assert fetch(machines[1], "http://localhost/") == fetch(machines[1], "http://localhost/stock/", "shop.test") == "reached"
    assert fetch(machines[1], "http://localhost/", "shop.test") != "reached"


def test_a_port_of_orca_is_refused_with_the_way_out(machines):
    machines[0].write("/root/torrent/compose.yaml", "services:\n  app:\n    image: busybox:1\n    ports: ['6881:6881']\n")
    said = machines[0].sh("cd /root/torrent; orcactl plan 2>&1", check=False)
    assert "compose.yaml:4" in said and "node.toml" in said


def test_nothing_has_started_twice_and_all_is_well(machines, deploys):
    assert machines[0].sh("orcactl logs one-shot/bare").count("once") == 1
    instances = json.loads(machines[0].sh("orcactl ps -o json"))["instances"]
    assert [one["id"] for one in instances if one["restarts"]] == []
    assert "Not healthy" not in (status := machines[0].sh("orcactl status")), status


def test_the_same_files_change_nothing(machines, deploys):
    for name in ("build", "coolify-template", "data-folder", "secret-overwritten", "unset-secret", "wait-for-job", "one-shot"):
        assert "Nothing to change" in (said := machines[0].sh(f"cd /root/{name}; orcactl deploy 2>&1")), said


def test_a_service_stays_with_its_path_of_the_host(machines, deploys):
    node = json.loads(machines[0].sh("orcactl inspect host-path/app -o json"))["instances"][0]["node"]
    machines[0].sh("orcactl restart host-path/app --wait 2>&1")
    assert json.loads(machines[0].sh("orcactl inspect host-path/app -o json"))["instances"][0]["node"] == node
    assert {one.name: one.sh("cat /srv/box/starts", check=False) for one in machines}[node] == "start\nstart"
