"""Restores to a point in time, upgrades, and the way from a single PostgreSQL to three members."""
import concurrent.futures
import json
import time

import pytest
from certificates import Authority
from databases.cluster import CLUSTER, FILE, Databases, cut_power
from machines import Machines
from orca import wait_for
from servers.s3_server import S3Server

pytestmark = [pytest.mark.long, pytest.mark.timeout(1500)]


@pytest.fixture(scope="module")
def databases(tmp_path_factory):
    archive = tmp_path_factory.mktemp("archive")
    archive.chmod(0o777)
    with Machines(volumes=[f"{archive}:/mnt/archive"]) as machines:
        machines.join(machines.n2)
        assert "3 members need 3 nodes" in machines.n1.sh("orcactl -C /root/infra db create postgres db --replicas 3 2>&1", check=False)
        machines.join(machines.n3)
        databases = Databases(machines.all)
        databases.first.write("/root/infra/cluster.toml", CLUSTER + '[backup]\n[[backup.targets]]\ntype = "local"\npath = "/mnt/archive/restic"\n')
        databases.ctl("deploy 2>&1")  # the policy
        yield databases


def backups(databases, name):
    return [one for one in json.loads(databases.ctl("backup list -o json"))["backups"] if one["service"] == name]


def drop_and_recover(databases, name):
    wait_for(lambda: databases.status(name)["archive"]["backups"], 120, every=2, message="the first backup is made unasked")
    databases.sql("create table orders as select generate_series(1, 1000) as id", name)
    databases.sql("insert into orders values (1001)", name)
    time.sleep(1)
    moment = databases.sql("select date_trunc('second', clock_timestamp())", name)
    time.sleep(1)
    databases.sql("drop table orders", name)
    databases.sql("create table later ()", name)

    databases.ctl(f"db restore shop/{name} --to '{moment}' 2>&1")
    assert databases.sql("select count(*), to_regclass('later') is null from orders", f"{name}-restored") == "1001|t"
    assert databases.sql("select to_regclass('orders') is null, to_regclass('later') is null", name) == "t|f"
    assert "Nothing to change" in databases.ctl(f"deploy shop/{name}-restored 2>&1")


def test_a_dropped_table_comes_back_from_a_shared_folder(databases):
    databases.create("db", "--replicas 3 --archive /mnt/archive")
    databases.ctl("deploy 2>&1")
    drop_and_recover(databases, "db")


def test_its_backups_are_listed_and_proven(databases):
    databases.ctl("backup create shop/db 2>&1")
    newest = max(backups(databases, "db"), key=lambda one: one["ended"] or "")
    assert newest["state"] == "complete" and newest["size"] > 1 << 20
    databases.ctl(f"backup verify {newest['id']} 2>&1")


def test_a_missing_archive_is_not_taken_for_a_new_one(databases):
    databases.first.sh("cd /mnt/archive && mkdir away && mv archive backup away")
    wait_for(lambda: "archive is missing" in databases.ctl("status", check=False), 120, every=2, message="status names the archive")
    assert databases.first.sh("ls /mnt/archive") == "away"
    databases.first.sh("cd /mnt/archive && mv away/* . && rmdir away")
    databases.wait_until_well()


def test_a_dropped_table_comes_back_from_s3(databases, tmp_path):
    gateway = databases.first.gateway()
    authority = Authority(tmp_path)
    (tmp_path / "s3/archive").mkdir(parents=True)
    authority.issue(gateway)
    with S3Server(gateway, tmp_path / "s3", "access", "a-secret-of-the-test", (tmp_path / f"{gateway}.pem", tmp_path / f"{gateway}.key")) as s3:
        databases.create("single", f"--archive {s3.endpoint}/archive")
        databases.first.write("/root/infra/services/shop/ca.pem", authority.pem)
        databases.edit('PGBACKREST_REPO1_TYPE = "s3"', 'PGBACKREST_REPO1_TYPE = "s3"\nPGBACKREST_REPO1_STORAGE_CA_FILE = "/ca.pem"')
        databases.edit('"single-data-17:/var/lib/postgresql"]', '"single-data-17:/var/lib/postgresql"]\nmounts = ["services/shop/ca.pem:/ca.pem"]')
        databases.ctl("secrets set SINGLE_S3_ACCESS_KEY access -p shop")
        databases.ctl("secrets set SINGLE_S3_SECRET_KEY a-secret-of-the-test -p shop")
        databases.ctl("deploy shop/single 2>&1")
        drop_and_recover(databases, "single")

    databases.sql("create table unarchived ()", "single")  # an idle database contacts its bucket only twice an hour
    wait_for(lambda: "shop/single" in databases.ctl("alerts list"), 300, every=2, message="a dead target raises an alert")
    databases.ctl("stop shop/single shop/single-restored shop/db-restored")


def test_a_folder_of_one_node_is_refused_for_three_members(databases):
    for node in databases.nodes.values():
        node.sh("install -d -o 999 /srv/own")
    databases.create("apart", "--replicas 3 --archive /srv/own")
    said = databases.ctl("deploy shop/apart 2>&1; echo exit $?")
    assert said.endswith("exit 1") and "use a directory that all nodes mount" in said, said
    databases.ctl("stop shop/apart")


def test_an_upgrade_fills_a_new_volume_and_keeps_the_old_one(databases):
    for node in databases.nodes.values():
        node.sh("printf 'FROM debian:13\\nRUN cd /etc/apt/sources.list.d && cp older.list.off older.list\\n' | docker build -qt debian:13 -")
    databases.create("old", "--replicas 3 --major 15 --archive /mnt/archive")
    databases.ctl("deploy shop/old 2>&1")
    databases.sql("create role clerk login password 'of-the-clerk'; create table orders as select generate_series(1, 100000) as id", "old")
    databases.sql("create database stock owner clerk", "old")

    databases.edit('MAJOR = "15"', 'MAJOR = "17"')
    said = databases.ctl("deploy shop/old 2>&1; echo exit $?")
    assert said.endswith("exit 1") and "`orcactl db upgrade shop/old --to 17`" in said, said

    databases.ctl("db upgrade shop/old --to 17 --yes 2>&1")
    databases.wait_until_well("old")
    assert databases.sql("select left(version(), 13), count(*) from orders", "old") == "PostgreSQL 17|100000"
    assert databases.ctl("exec shop/old -e PGPASSWORD=of-the-clerk -- psql -XAt -h old -U clerk stock -c 'select 1'") == "1"
    assert "old-data-17:" in databases.first.sh(f"cat {FILE}") and "Nothing to change" in databases.ctl("deploy shop/old 2>&1")
    assert all(f"shop/old-data-15@{number}" in databases.ctl("volume list") for number in (1, 2, 3))
    assert "without the data written since the upgrade" in databases.ctl("rollback shop/old 2>&1", check=False)
    databases.ctl("stop shop/old")


def test_one_member_becomes_three(databases):
    databases.create("grown", "--replicas 1")
    databases.ctl("deploy shop/grown 2>&1")
    databases.sql("create table orders as select 7 as id", "grown")
    databases.create("three", "--replicas 3")
    databases.ctl("deploy shop/three 2>&1")
    databases.ctl("db import shop/three --from shop/grown --yes 2>&1")
    databases.ctl("db switchover shop/three")
    assert databases.sql("select id from orders", "three") == "7"
    assert json.loads(databases.ctl("inspect shop/grown -o json"))["instances"] == []


def test_members_without_an_archive_are_restored_together(databases):
    databases.create("plain", "--replicas 3")
    databases.ctl("deploy shop/plain 2>&1")
    databases.wait_until_well("plain")
    databases.sql("create table orders as select 7 as id", "plain")
    databases.sql("create table ticks (id serial)", "plain")

    # Members are backed up in turn, so with these writes a replica's backup is ahead of the primary's.
    with concurrent.futures.ThreadPoolExecutor() as pool:
        backup = pool.submit(databases.ctl, "backup create shop/plain")
        while not backup.done():
            databases.sql("insert into ticks default values", "plain")
            time.sleep(2)
        backup.result()
    databases.sql("drop table orders", "plain")
    assert "orcactl stop shop/plain" in databases.ctl("backup restore shop/plain --yes 2>&1; test $? = 1")

    for command in ("stop", "backup restore --yes", "start"):
        databases.ctl(f"{command} shop/plain 2>&1")
    databases.wait_until_well("plain")
    assert databases.sql("select id from orders", "plain") == "7"

    databases.sql("insert into ticks values (-1)", "plain")
    ticks = databases.sql("select count(*), sum(id) from ticks", "plain")
    for member in ("plain-1", "plain-2", "plain-3"):
        query = f"exec shop/plain -- sh -c 'PGPASSWORD=$POSTGRES_PASSWORD psql -XAt -h {member} -U postgres -c \"select count(*), sum(id) from ticks\"'"
        wait_for(lambda query=query: databases.ctl(query) == ticks, 30, every=1, message=f"{member} has the primary's rows")


def revert_all(databases):
    databases.ctl("stop shop/plain 2>&1")
    for number in (1, 2, 3):
        databases.ctl(f"volume revert shop/plain-data-17@{number} --yes 2>&1")
    databases.ctl("start shop/plain 2>&1")
    databases.wait_until_well("plain")


def test_restored_members_are_reverted_only_together(databases):
    assert "orcactl stop shop/plain" in databases.ctl("volume revert shop/plain-data-17@1 --yes 2>&1; test $? = 1")

    revert_all(databases)
    assert databases.sql("select to_regclass('orders') is null", "plain") == "t"
    databases.sql("create table orders as select 9 as id", "plain")


def test_a_partial_restore_is_reported_and_its_repetition_can_be_undone(databases):
    first = next(one["id"] for one in backups(databases, "plain") if one["member"] == 1 and one["newest"])
    databases.ctl("pause shop/plain 2>&1")
    databases.ctl(f"backup restore {first} --yes 2>&1")
    databases.ctl("pause shop/plain 2>&1")  # rewrites the service's record, as a deploy would
    for command in ("resume", "restart"):
        assert "member 2 was not restored" in databases.ctl(f"{command} shop/plain 2>&1; test $? = 1")
    databases.ctl("volume reset shop/plain-data-17@2 --yes 2>&1")

    databases.ctl("backup restore shop/plain --yes 2>&1")
    assert "warning" not in databases.ctl("start shop/plain 2>&1")
    databases.wait_until_well("plain")
    assert databases.sql("select id from orders", "plain") == "7"

    revert_all(databases)
    assert databases.sql("select id from orders", "plain") == "9"


def test_undoing_a_partial_restore_does_not_activate_older_copies_of_the_other_members(databases):
    def assert_refused(number):
        for copy in ("", "2"):  # the web UI always specifies a copy
            assert f"did not change member {number}" in databases.ctl(f"volume revert shop/plain-data-17@{number} {copy} --yes 2>&1; test $? = 1")

    second = next(one["id"] for one in backups(databases, "plain") if one["member"] == 2 and one["newest"])
    databases.sql("update orders set id = 10", "plain")
    databases.ctl("stop shop/plain 2>&1")
    databases.ctl(f"backup restore {second} --yes 2>&1")

    assert_refused(1)
    databases.ctl("volume revert shop/plain-data-17@2 --yes 2>&1")
    assert_refused(3)

    assert "warning" not in databases.ctl("start shop/plain 2>&1")
    databases.wait_until_well("plain")
    assert databases.sql("select id from orders", "plain") == "10"


def has_replica_data(databases, member):
    copies = json.loads(databases.ctl(f"volume inspect shop/plain-data-17@{member} -o json"))["copies"]
    copy = next(one for one in copies if one["role"] == "current")
    return bool(databases.nodes[copy["node"]].sh("find $(docker volume inspect -f '{{.Mountpoint}}' %s) -name standby.signal" % copy["docker_name"]))


def test_a_skipped_replica_rejoins_when_a_stalled_restore_is_undone(databases):
    databases.sql("update orders set id = 10", "plain")
    databases.ctl("stop shop/plain 2>&1")
    wait_for(lambda: not json.loads(databases.ctl("inspect shop/plain -o json"))["instances"], 120, every=1, message="all members have stopped")
    skipped = next(member for member in (1, 2, 3) if has_replica_data(databases, member))
    restored = [one for one in backups(databases, "plain") if one["member"] != skipped and one["newest"]]

    for backup in restored:
        databases.ctl(f"backup restore {backup['id']} --yes 2>&1")
    assert f"member {skipped} was not restored" in databases.ctl("start shop/plain 2>&1")
    wait_for(lambda: "etcd has lost its data" in databases.ctl("db status shop/plain 2>&1", check=False), 240, every=2, message="the members wait")

    databases.ctl("stop shop/plain 2>&1")
    for backup in restored:
        databases.ctl(f"volume revert shop/plain-data-17@{backup['member']} --yes 2>&1")
    assert "warning" not in databases.ctl("start shop/plain 2>&1")
    databases.wait_until_well("plain")
    assert databases.sql("select id from orders", "plain") == "10"


def test_an_interrupted_undo_returns_every_member_to_the_data_from_before_the_restore(databases):
    for command in ("stop", "backup restore --yes", "start"):
        databases.ctl(f"{command} shop/plain 2>&1")
    databases.wait_until_well("plain")
    databases.ctl("volume reset shop/plain-data-17@2 --yes 2>&1")  # its newest old copy now has the restored data
    databases.wait_until_well("plain")

    databases.ctl("stop shop/plain 2>&1")
    databases.ctl("volume revert shop/plain-data-17@1 --yes 2>&1")
    assert "member 2 was not reverted" in databases.ctl("restart shop/plain 2>&1; test $? = 1")
    assert "already reverted" in databases.ctl("volume revert shop/plain-data-17@1 --yes 2>&1; test $? = 1")

    databases.ctl("volume reset shop/plain-data-17@3 --yes 2>&1")  # as for a member without an old copy
    assert "no default copy" in databases.ctl("volume revert shop/plain-data-17@3 --yes 2>&1; test $? = 1")
    databases.ctl("volume revert shop/plain-data-17@2 --yes 2>&1")
    assert "warning" not in databases.ctl("start shop/plain 2>&1")
    databases.wait_until_well("plain")
    assert databases.sql("select id from orders", "plain") == "10"


def test_a_failed_restore_has_nothing_to_undo(databases):
    databases.ctl("stop shop/plain 2>&1")
    databases.first.sh("mv /mnt/archive/restic /mnt/archive/restic-away")
    try:
        databases.ctl("backup restore shop/plain --yes 2>&1; test $? != 0")
    finally:
        databases.first.sh("rm -rf /mnt/archive/restic && mv /mnt/archive/restic-away /mnt/archive/restic")

    assert "nothing to undo" in databases.ctl("volume revert shop/plain-data-17@1 --yes 2>&1; test $? = 1")
    assert "warning" not in databases.ctl("start shop/plain 2>&1")
    databases.wait_until_well("plain")
    assert databases.sql("select id from orders", "plain") == "10"


def drop_and_restore(databases):
    databases.sql("drop table orders", "plain")
    databases.ctl("stop shop/plain 2>&1")
    return databases.ctl("backup restore shop/plain --yes 2>&1")


def test_an_emptied_member_copies_the_restored_data(databases):
    assert "orcactl volume reset" in drop_and_restore(databases)
    databases.ctl("volume reset shop/plain-data-17@1 --yes 2>&1")

    assert "warning" not in databases.ctl("start shop/plain 2>&1")
    databases.wait_until_well("plain")
    assert databases.sql("select id from orders", "plain") == "7"


def test_two_restored_members_start_without_the_third_which_keeps_its_data(databases):
    drop_and_restore(databases)
    databases.ctl("volume revert shop/plain-data-17@3 --yes 2>&1")
    assert "member 3 was not restored" in databases.ctl("deploy shop/plain 2>&1; test $? != 0")

    cut_power(databases.nodes["n3"])
    databases.away.add("n3")
    databases.ctl("start shop/plain 2>&1")
    wait_for(lambda: databases.ctl("db shell shop/plain -- -XqAt -c 'select id from orders'", check=False) == "7", 240, every=2,
             message="the restored table is readable")
    databases.sql("insert into orders values (8)", "plain")

    databases.nodes["n3"].power_on()
    databases.away.clear()
    wait_for(lambda: "has diverged" in databases.ctl("db status shop/plain", check=False), 240, every=2, message="member 3 waits")

    databases.ctl("volume reset shop/plain-data-17@3 --yes 2>&1")
    databases.wait_until_well("plain")
    assert databases.sql("select sum(id) from orders", "plain") == "15"


def test_an_abandoned_backup_loses_to_newer_backups_with_a_lower_timeline(databases):
    def back_up():
        known = {one["id"] for one in backups(databases, "branched")}
        databases.ctl("backup create shop/branched")
        return {one["member"]: one["id"] for one in backups(databases, "branched") if one["id"] not in known}

    def restore(ids):
        databases.ctl("stop shop/branched 2>&1")
        for _, backup in sorted(ids.items()):  # the abandoned backup is restored last, and must not look newest
            databases.ctl(f"backup restore {backup} --yes 2>&1")
        databases.ctl("start shop/branched 2>&1")
        databases.wait_until_well("branched")

    def timeline():
        return max(one["timeline"] for one in databases.status("branched")["members"])

    databases.ctl("stop shop/plain 2>&1")
    databases.create("branched", "--replicas 3")
    databases.ctl("deploy shop/branched 2>&1")
    databases.wait_until_well("branched")
    empty = back_up()

    for _ in range(3):
        databases.ctl("db switchover shop/branched 2>&1")
        databases.wait_until_well("branched")
    abandoned, abandoned_timeline = back_up(), timeline()

    restore(empty)
    databases.sql("create table orders as select 7 as id", "branched")
    assert timeline() < abandoned_timeline

    restore(back_up() | {3: abandoned[3]})
    assert databases.sql("select id from orders", "branched") == "7"
