"""Rehearsals on machines whose volumes have their own disk, which the agent's user cannot reach."""
import pytest
from databases.cluster import FILE
from machines import DEBS
from orca import busybox_image, docker, wait_for
from systemd_node import SystemdNode

pytestmark = [pytest.mark.long, pytest.mark.timeout(1500)]

VOLUMES = "/var/lib/docker/volumes"
IMAGE = "orca-test/volume-disk:1"
WEB = f"""
[[service]]
name = "web"
image = "{IMAGE}"
command = ["sleep", "86400"]
stop_grace = "0s"
placement.node = "n1"
deploy = {{ checkpoint = true, min_ready = "0s" }}
"""
GROWS = 'release.command = ["sh", "-c", "while head -c 4000000 /dev/zero >>/data/rows; do sleep 0.1; done; exit 1"]\n'


@pytest.fixture(autouse=True)
def image():
    busybox_image(IMAGE, "sh", "sleep", "head")
    yield
    docker("rmi", IMAGE)


def mount_volume_disk(node):
    node.sh(f"mount --make-rshared / && mount -t tmpfs -o size=600m,mode=701 tmpfs {VOLUMES}")


def test_a_growing_migration_is_stopped_before_the_disk_is_full():
    with SystemdNode("n1") as node:
        mount_volume_disk(node)
        node.load(IMAGE)
        node.install(DEBS)
        node.sh(f"orcactl init --name n1 --address {node.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in node.sh("orcactl nodes", check=False), 60, every=0.5)

        service = WEB + 'volumes = ["data:/data"]\n'
        node.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n')
        node.write(FILE, service)
        node.sh("orcactl -C /root/infra deploy 2>&1", timeout=120)

        node.write(FILE, service + GROWS)
        node.sh(f"systemd-run sh -c 'while sleep 0.05; do stat -f -c %a {VOLUMES}; done >/root/free'")
        output = node.sh("orcactl -C /root/infra plan --rehearse -o json", check=False, timeout=180)
        assert "could_not_rehearse" in output and "disk is almost full" in output, output
        assert int(node.sh("sort -n /root/free | sed -n 1p")) > 0

        node.write(FILE, service + 'release.command = ["sleep", "1"]\n')
        node.sh("orcactl -C /root/infra plan --rehearse 2>&1", timeout=180)
