"""Restores of PostgreSQL members from volume backups, and the reverts that undo them. Each test continues with the previous one's data."""
import concurrent.futures
import json
import time

import pytest
from databases.backup_cluster import backup_cluster, backups
from databases.cluster import cut_power
from orca import wait_for

pytestmark = [pytest.mark.long, pytest.mark.timeout(1500)]


@pytest.fixture(scope="module")
def databases(tmp_path_factory):
    with backup_cluster(tmp_path_factory.mktemp("archive")) as databases:
        yield databases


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


def test_reverting_again_redoes_the_restore(databases):
    databases.ctl("stop shop/plain 2>&1")
    for number in (1, 2, 3):
        databases.ctl(f"volume revert shop/plain-data-17@{number} --yes 2>&1")
        assert "already reverted" in databases.ctl("volume revert shop/plain-data-17@1 --yes 2>&1; test $? = 1")
        if number < 3:
            assert f"member {number + 1} was not reverted" in databases.ctl("restart shop/plain 2>&1; test $? = 1")

    assert "warning" not in databases.ctl("start shop/plain 2>&1")
    databases.wait_until_well("plain")
    assert databases.sql("select id from orders", "plain") == "7"

    revert_all(databases)
    assert databases.sql("select id from orders", "plain") == "9"


def copies_of(databases, member):
    return json.loads(databases.ctl(f"volume inspect shop/plain-data-17@{member} -o json"))["copies"]


def test_a_redo_can_be_completed_after_a_start(databases):
    databases.ctl("stop shop/plain 2>&1")
    databases.ctl("volume revert shop/plain-data-17@1 --yes 2>&1")
    assert "member 2 was not reverted" in databases.ctl("start shop/plain 2>&1")
    wait_for(lambda: databases.ctl("db shell shop/plain -- -XqAt -c 'select id from orders'", check=False) == "9", 240, every=2,
             message="the other members serve their data")
    wait_for(lambda: "has diverged" in databases.ctl("db status shop/plain", check=False), 240, every=2, message="member 1 keeps its data")

    databases.ctl("stop shop/plain 2>&1")
    for member in (2, 3):
        restored = max(one["number"] for one in copies_of(databases, member))
        databases.ctl(f"volume revert shop/plain-data-17@{member} {restored} --yes 2>&1")
        if member == 2:
            assert "member 3 was not reverted" in databases.ctl("restart shop/plain 2>&1; test $? = 1")

    assert "warning" not in databases.ctl("start shop/plain 2>&1")
    databases.wait_until_well("plain")
    assert databases.sql("select id from orders", "plain") == "7"

    revert_all(databases)
    assert databases.sql("select id from orders", "plain") == "9"


def test_undoing_a_refused_restore_does_not_redo_the_earlier_one(databases):
    assert "orcactl stop shop/plain" in databases.ctl("backup restore shop/plain --yes 2>&1; test $? = 1")

    databases.ctl("stop shop/plain 2>&1")
    assert "nothing to undo" in databases.ctl("volume revert shop/plain-data-17@2 --yes 2>&1; test $? = 1")
    databases.ctl("start shop/plain 2>&1")
    databases.wait_until_well("plain")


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
    copy = next(one for one in copies_of(databases, member) if one["role"] == "current")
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


def is_restoring(databases):
    operations = json.loads(databases.ctl("operations list -o json"))["operations"]
    return any(one["kind"] == "restore-backups" and one["state"] == "running" for one in operations)


def test_members_are_not_reverted_during_a_restore(databases):
    databases.ctl("stop shop/plain 2>&1")

    with concurrent.futures.ThreadPoolExecutor() as pool:
        restore = pool.submit(databases.ctl, "backup restore shop/plain --yes 2>&1")
        wait_for(lambda: is_restoring(databases), 60, message="the restore has begun")
        assert "still being restored" in databases.ctl("volume revert shop/plain-data-17@2 --yes 2>&1; test $? = 1")
        restore.result()


def test_an_interrupted_undo_returns_every_member_to_the_data_from_before_the_restore(databases):
    databases.ctl("start shop/plain 2>&1")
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


def test_an_undo_with_a_reset_is_not_redone_by_default(databases):
    databases.ctl("stop shop/plain 2>&1")
    assert "already has the data" in databases.ctl("volume revert shop/plain-data-17@1 --yes 2>&1; test $? = 1")
    assert "no default copy" in databases.ctl("volume revert shop/plain-data-17@3 --yes 2>&1; test $? = 1")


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
