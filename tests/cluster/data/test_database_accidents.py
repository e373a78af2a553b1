"""A PostgreSQL with three members and writers on every node goes through 20 accidents. No acknowledged row is lost, two primaries never both
acknowledge commits, and every member returns by itself.

ORCA_ACCIDENT_SEED chooses their order and details; ORCA_ACCIDENTS=N ends each half after N of them, and ORCA_ACCIDENT=NAME,… runs only those.
A power cut ends every process of a machine at once, but the host's page cache outlives it: a missing fsync does not show here."""
import os
import random
import subprocess
import time

import pytest
from databases.cluster import cut_power, three_members
from machines import Machines
from orca import wait_for
from systemd_node import SystemdNode

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]
SEED = int(os.environ.get("ORCA_ACCIDENT_SEED", "1"))

# The WAL queue must hold all retained segments (8 or more): PostgreSQL queues them again after a crash, because Patroni clears their status.
QUEUE_SEGMENTS = 16


def member(databases, chance, primary):
    return chance.choice([one for one in databases.status()["members"] if (one["role"] == "primary") == primary])


def lose(databases, chance, victim, begin, end):
    """Mostly until the others have gone on; else the machine returns while they decide."""
    node = databases.nodes[victim["node"]]
    databases.away = {node.name}
    begin(node)
    if chance.random() < 0.7:
        databases.wait_for_writes(time.time())
    time.sleep(chance.uniform(0, 25))
    end(node)
    databases.wait_until_well()
    databases.away = set()
    return node.name


def in_container(databases, one, script):
    """On its node, with $pid as the container's first process."""
    databases.nodes[one["node"]].sh(f"pid=$(docker inspect -f '{{{{.State.Pid}}}}' $(docker ps -q --filter label=orca.service=db)); {script}")


def power_cut_of_the_primary(databases, chance):
    return lose(databases, chance, member(databases, chance, True), cut_power, SystemdNode.power_on)


def power_cut_of_a_replica(databases, chance):
    return lose(databases, chance, member(databases, chance, False), cut_power, SystemdNode.power_on)


def power_cut_of_all(databases, chance):
    for node in databases.nodes.values():
        cut_power(node)
    for node in chance.sample(list(databases.nodes.values()), 3):
        node.power_on()


def partition_of_the_primary(databases, chance):
    return lose(databases, chance, member(databases, chance, True), SystemdNode.cut_network, SystemdNode.heal_network)


def partition_of_a_replica(databases, chance):
    return lose(databases, chance, member(databases, chance, False), SystemdNode.cut_network, SystemdNode.heal_network)


def frozen_patroni(databases, chance):
    primary = member(databases, chance, True)
    in_container(databases, primary, "pkill -STOP --ns $pid --nslist pid -x patroni")
    wait_for(lambda: not databases.nodes[primary["node"]].sh("pgrep -r T -x patroni", check=False), 90, every=1, message="its container is ended")


def lose_etcd(databases, members):
    for one in members:
        in_container(databases, one, "pkill -STOP --ns $pid --nslist pid -x etcd")
    for one in members:
        in_container(databases, one, "rm -r /proc/$pid/root/var/lib/postgresql/etcd/*/member; pkill -KILL --ns $pid --nslist pid -x etcd")
    time.sleep(3)


def lost_etcd_of_one(databases, chance):
    lose_etcd(databases, [member(databases, chance, chance.random() < 0.5)])


def lost_etcd_of_most(databases, chance):
    lose_etcd(databases, chance.sample(databases.status()["members"], chance.choice([2, 3])))


def full_archive(databases, chance):
    """More WAL than may wait: it is dropped, and the archive is whole again only with a new backup."""
    backups = len(databases.status()["archive"]["backups"])
    databases.first.sh("cat /dev/zero >/mnt/archive/filling", check=False)
    for _ in range(QUEUE_SEGMENTS + 8):
        databases.sql("select txid_current(), pg_switch_wal()")
    wait_for(lambda: "archive" in databases.ctl("alerts list"), 240, every=2, message="an alert names the archive")
    assert "Not healthy" in databases.ctl("status", check=False)
    wait_for(lambda: int(databases.sql("select count(*) from pg_ls_archive_statusdir() where name like '%.ready'")) <= QUEUE_SEGMENTS, 120,
             every=2, message="no more WAL waits than the queue may have")
    databases.first.sh("rm /mnt/archive/filling")
    databases.wait_until_well(seconds=300)
    assert len(databases.status()["archive"]["backups"]) > backups
    databases.ctl("exec shop/db --role db -- orca-postgres prove")


def switchover(databases, chance):
    wanted = member(databases, chance, False)["name"]
    assert databases.ctl(f"db switchover shop/db --to {wanted}") == f"{wanted} is the primary"


def drain_of_the_primary(databases, chance):
    old = member(databases, chance, True)
    databases.ctl(f"node drain {old['node']}")
    wait_for(lambda: any(one["role"] == "primary" and one["name"] != old["name"] for one in databases.status()["members"]), 90, every=1,
             message="another member is the primary")
    databases.ctl(f"node undrain {old['node']}")
    return old["node"]


def rollout(databases, chance):
    databases.ctl("restart shop/db --wait 2>&1")


def replaced_member(databases, chance):
    databases.ctl(f"member replace shop/db {member(databases, chance, chance.random() < 0.5)['name'][-1]} --yes")
    time.sleep(5)


ACCIDENTS = [power_cut_of_the_primary] * 4 + [partition_of_the_primary] * 3 + [frozen_patroni, lost_etcd_of_most] * 2 + [
    power_cut_of_a_replica, power_cut_of_all, partition_of_a_replica, lost_etcd_of_one, full_archive, switchover, drain_of_the_primary, rollout, replaced_member]


@pytest.fixture
def archive(tmp_path):
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=400m,uid=999", "tmpfs", tmp_path], check=True)
    yield tmp_path
    subprocess.run(["umount", tmp_path], check=True)


def sequences():
    """Each half is a shard, because all accidents take more than 20 minutes."""
    if "ORCA_ACCIDENT" in os.environ:
        return {"named": [globals()[name] for name in os.environ["ORCA_ACCIDENT"].split(",")]}

    order = random.Random(SEED).sample(ACCIDENTS, len(ACCIDENTS))
    middle = len(order) // 2
    return {"first": order[:middle], "second": order[middle:]}


@pytest.mark.parametrize("sequence", sequences())
def test_no_accident_loses_an_acknowledged_row(archive, sequence):
    chance = random.Random(f"{SEED} {sequence}")
    chosen = sequences()[sequence][:int(os.environ.get("ORCA_ACCIDENTS", len(ACCIDENTS)))]
    with Machines(volumes=[f"{archive}:/mnt/archive"], keep_addresses=True) as machines:
        databases = three_members(machines, "--archive /mnt/archive", {'"4GiB"': f'"{QUEUE_SEGMENTS * 16}MiB"'})
        for number, accident in enumerate(chosen, 1):
            began = time.time()
            print(f"seed {SEED}, accident {number}: {accident.__name__}", flush=True)
            lost_node = accident(databases, chance)
            databases.wait_until_well()
            databases.wait_for_writes(time.time())
            databases.check_rows()
            begin, end = databases.longest_pause(began, lost_node)
            print(f"    over after {time.time() - began:.0f} s; a writer has waited {end - begin:.1f} s", flush=True)
