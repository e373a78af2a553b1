"""Rehearsals and data rollbacks on machines whose volumes have their own disk, which the agent's user cannot reach."""
import re

import pytest
from databases.cluster import FILE, Databases, cut_power
from machines import DEBS, Machines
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
WEB_WITH_DATA = WEB + 'volumes = ["data:/data"]\n'
GROWS = 'release.command = ["sh", "-c", "while head -c 4000000 /dev/zero >>/data/rows; do sleep 0.1; done; exit 1"]\n'


@pytest.fixture(autouse=True)
def image():
    busybox_image(IMAGE, "sh", "sleep", "head")
    yield
    docker("rmi", IMAGE)


def mount_volume_disk(node):
    node.sh(f"mount --make-rshared / && mount -t tmpfs -o size=600m,mode=701 tmpfs {VOLUMES}")


def deploy_on_single_node(node):
    node.load(IMAGE)
    node.install(DEBS)
    node.sh(f"orcactl init --name n1 --address {node.address} && systemctl start orca-master.target")
    wait_for(lambda: "ready" in node.sh("orcactl nodes", check=False), 60, every=0.5)

    node.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n')
    node.write(FILE, WEB_WITH_DATA)
    node.sh("orcactl -C /root/infra deploy 2>&1", timeout=120)


def rehearse_growing_migration(node):
    node.write(FILE, WEB_WITH_DATA + GROWS)
    node.sh(f"systemd-run sh -c 'while sleep 0.05; do stat -f -c %a {VOLUMES}; done >/root/free'")
    output = node.sh("orcactl -C /root/infra plan --rehearse -o json", check=False, timeout=180)
    assert "could_not_rehearse" in output and "disk is almost full" in output, output
    assert int(node.sh("sort -n /root/free | sed -n 1p")) > 0


def test_a_growing_migration_is_stopped_before_the_disk_is_full():
    with SystemdNode("n1") as node:
        mount_volume_disk(node)
        deploy_on_single_node(node)
        rehearse_growing_migration(node)

        node.write(FILE, WEB_WITH_DATA + 'release.command = ["sleep", "1"]\n')
        node.sh("orcactl -C /root/infra plan --rehearse 2>&1", timeout=180)


def test_volumes_are_watched_only_behind_a_symlink_to_another_disk():
    with SystemdNode("n1") as node:
        deploy_on_single_node(node)
        node.write(FILE, WEB_WITH_DATA + 'release.command = ["sleep", "35"]\n')
        node.sh("orcactl -C /root/infra plan --rehearse 2>&1", timeout=180)
        starts = node.sh("docker events --since 1 --until $(date +%s) --filter event=start")
        assert starts.count("disk-watch") in (1, 2), starts  # the sandbox may have no instance between the release and the service

        wait_for(lambda: "snapshot" not in node.sh("docker volume ls -q"), 90, every=1, message="the sandbox's volume is deleted")
        node.sh("mkdir /disk && mount -t tmpfs -o size=600m tmpfs /disk")
        node.sh(f"cp -a {VOLUMES} /disk/ && mv {VOLUMES} {VOLUMES}.old && ln -s /disk/volumes {VOLUMES}")
        rehearse_growing_migration(node)


def test_a_replica_needs_space_and_its_loss_leaves_the_undo():
    with Machines() as machines, SystemdNode("n4") as spare:
        for node in (machines.n2, machines.n3):
            mount_volume_disk(node)
            machines.join(node)

        machines.n1.load(IMAGE)
        d = Databases(machines.all)
        d.create("db", "--replicas 3")
        d.first.write(FILE, d.first.sh(f"cat {FILE}") + "\n" + WEB + 'depends_on = ["db"]\n')
        d.ctl("deploy 2>&1")
        d.wait_until_well()
        d.edit("86400", "86401")
        d.ctl("deploy 2>&1")
        d.sql("create table later as select 'kept'")

        member = next(one for one in d.status()["members"] if one["role"] != "primary" and one["node"] != "n1")
        replica = d.nodes[member["node"]]
        replica.sh(f"fallocate -l $(($(stat -f -c '%a * %S' {VOLUMES}) - 70000000)) {VOLUMES}/filler")
        output = d.ctl("rollback shop/web --with-data --yes 2>&1", check=False)
        assert "not enough disk space to copy the database" in output and replica.name in output and "unchanged" in output, output

        replica.sh(f"rm {VOLUMES}/filler")
        output = d.ctl("rollback shop/web --with-data --yes 2>&1")
        undo = f"rollback shop/web --with-data --yes --checkpoint {re.findall('--checkpoint ([0-9a-z]+)', output)[-1]} 2>&1"

        cut_power(replica)
        machines.join(spare)
        wait_for(lambda: "unreachable" in d.ctl("nodes"), 90, every=1)
        d.ctl(f"node rm {replica.name} --force --yes 2>&1")
        advice = re.findall("`orcactl (member replace .*?)`", d.ctl(undo, check=False))[0]
        d.ctl(f"{advice} --yes 2>&1")
        d.ctl(undo)
        assert d.sql("table later") == "kept"
