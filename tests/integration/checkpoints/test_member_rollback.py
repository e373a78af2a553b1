"""Snapshots and rollbacks of PostgreSQL members, with the real image and snapshot tool, but without a cluster."""
import datetime
import itertools
import json
import os
import subprocess
import sys
import time

import pytest
from docker_images.postgres_majors import member_image
from orca import BIN, ROOT, docker, wait_for

sys.path.insert(0, str(ROOT / "orcactl/templates/postgres/image"))

from orca_postgres import timelines  # noqa: E402
from orca_postgres.guards import EtcdState, Facts, etcd_is_abandoned, plan_empty_etcd, plan_rollback, was_left_behind  # noqa: E402
from orca_postgres.settings import Failure  # noqa: E402

VOLUME = "data+postgres"
ROWS = "select string_agg(name, ' ' order by name) from rows"


def test_only_the_member_with_the_most_wal_continues():
    def starters(*positions):
        members = [Facts(f"db-{n}", EtcdState(""), "none" if at is None else "standby", rolling_back=at is not None, wal_position=at or [])
                   for n, at in enumerate(positions, 1)]
        return [me.name for me in members if plan_rollback(me, {one.name: one for one in members if one is not me}).action == "start"]

    assert starters(None, [1, 5, 1], None) == ["db-2"]
    assert starters([1, 9, 1], [2, 7, 1], [2, 8, 1]) == ["db-3"]
    assert starters([2, 8, 0], [2, 8, 1], [2, 8, 1]) == ["db-2"]
    assert starters([2, 8, 1], [], [2, 7, 1]) == []
    assert starters([0, 0, 0], None, None) == []


def test_the_only_copy_needs_a_majority_of_empty_members():
    me = Facts("db-1", EtcdState("a"), "standby", rolling_back=True, wal_position=[1, 5, 1])
    majority = {"db-2": Facts("db-2", EtcdState("b")), "db-3": None}

    assert plan_empty_etcd(me, majority, True).founders == {"db-1": "a", "db-2": "b"}
    assert plan_rollback(me, majority, True).action == "start"
    for plan in (plan_empty_etcd, plan_rollback):
        assert plan(me, majority, False).action == "wait"
        assert plan(me, majority | {"db-2": None}, True).action == "wait"
        assert plan(me, majority | {"db-2": Facts("db-2", EtcdState("b"), "standby")}, True).action == "wait"


def restored(number, position, founders=("db-1", "db-2")):
    etcd = EtcdState(str(number), "token" if founders else "", {name: name[-1] for name in founders})
    return Facts(f"db-{number}", etcd, "standby", rolling_back=True, from_backup=True, wal_position=[1, position, 1])


def test_a_majority_of_restored_members_founds_etcd():
    me, other = restored(1, 5, ()), restored(2, 6, ())
    assert plan_empty_etcd(me, {"db-2": other, "db-3": None}, True).founders == {"db-1": "1", "db-2": "2"}
    assert plan_empty_etcd(me, {"db-2": other, "db-3": None}, False).action == "wait"
    assert plan_empty_etcd(me, {"db-2": Facts("db-2", EtcdState("2"), "standby"), "db-3": None}, True).action == "wait"


def test_only_the_founder_with_the_most_wal_completes_a_restore():
    first, second, late = restored(1, 5), restored(2, 6), restored(3, 7)
    for third in (None, late):
        assert plan_rollback(first, {"db-2": second, "db-3": third}).action == "wait"
        assert plan_rollback(second, {"db-1": first, "db-3": third}).action == "start"

    assert plan_rollback(late, {"db-1": first, "db-2": second}).action == "wait"
    assert plan_rollback(first, {"db-2": None, "db-3": late}).action == "wait"
    assert plan_rollback(first, {"db-2": None, "db-3": late}, is_accepted=True).action == "wait"


def test_backups_are_compared_by_wal_only_within_the_newest_etcd_cluster():
    def starters(*backups):
        members = [restored(number, 0, ("db-1", "db-2", "db-3")) for number in (1, 2, 3)]
        for member, backup in zip(members, backups):
            member.backup_token, member.ready_since, member.wal_position = backup
        return [me.name for me in members if plan_rollback(me, {one.name: one for one in members if one is not me}).action == "start"]

    assert starters(("old", 10, [3, 9, 1]), ("new", 21, [2, 5, 1]), ("new", 20, [2, 6, 1])) == ["db-3"]
    assert starters(("old", 10, [3, 9, 1]), ("new", 21, [0, 0, 0]), ("old", 11, [3, 8, 1])) == ["db-1"]
    assert starters(("old", 10, [3, 9, 1]), ("new", 21, []), ("new", 20, [2, 6, 1])) == []
    assert starters(("", 0, [1, 900, 1]), ("", 0, [1, 800, 1]), ("new", 5, [1, 10, 1])) == ["db-1"]
    assert starters(("", 0, [1, 1, 1]), ("old", 10, [3, 9, 1]), ("new", 20, [2, 6, 1])) == ["db-3"]
    assert starters(("", 0, [5, 1, 1]), ("old", 10, [3, 9, 1]), ("new", 20, [2, 6, 1])) == ["db-1"]
    assert starters(("", 0, [1, 5, 1]), ("", 0, [1, 7, 1]), ("", 0, [1, 6, 1])) == ["db-2"]

    # A member with an earlier image compares only WAL, so the others must do the same.
    assert starters((None, 0, [3, 9, 1]), ("new", 21, [2, 5, 1]), ("new", 20, [2, 6, 1])) == ["db-1"]


def test_accept_selects_a_restored_member_only_beside_a_replica_that_was_not_restored():
    def action(me, data, is_accepted):
        return plan_rollback(me, {"db-2": Facts("db-2", EtcdState("2"), data), "db-3": Facts("db-3", EtcdState("3"))}, is_accepted=is_accepted).action

    me = restored(1, 5)
    assert [action(me, "standby", True), action(me, "standby", False), action(me, "primary", True)] == ["start", "wait", "wait"]
    assert plan_rollback(me, {"db-2": restored(2, 6), "db-3": None}, is_accepted=True).action == "wait"

    me.from_backup = False
    assert action(me, "standby", True) == "wait"


def test_a_member_that_missed_a_restore_keeps_its_data():
    joined = EtcdState("3", "new", {"db-1": "1", "db-2": "2"})
    assert was_left_behind(Facts("db-3", joined, "primary"), "old")

    assert not was_left_behind(Facts("db-3", joined, "standby"), "new")
    assert not was_left_behind(Facts("db-3", joined, "standby"), "new\nfounded")
    assert was_left_behind(Facts("db-3", joined, "standby"), "old\nfounded")
    assert not was_left_behind(Facts("db-3", joined, "standby"), "")
    assert not was_left_behind(Facts("db-3", joined), "old")
    assert not was_left_behind(Facts("db-1", EtcdState("1", "new", joined.founders), "primary"), "old")
    assert was_left_behind(Facts("db-1", EtcdState("reverted", "new", joined.founders), "primary"), "old")


def test_a_member_leaves_an_etcd_that_the_majority_never_joined():
    founders = {"db-1": "a", "db-2": "b", "db-3": "c"}
    first, second = (Facts(name, EtcdState(founders[name], "majority", {"db-1": "a", "db-2": "b"})) for name in ("db-1", "db-2"))
    third = Facts("db-3", EtcdState("c", "all", founders))

    assert etcd_is_abandoned(third, {"db-1": first, "db-2": second})
    assert not etcd_is_abandoned(first, {"db-2": second, "db-3": third})


def test_a_restore_follows_the_branch_that_was_active_at_its_time():
    def backup(label, timeline, lsn, ended):
        return {"label": label, "archive": {"stop": f"{timeline:08X}"}, "lsn": {"stop": lsn}, "timestamp": {"stop": ended}}

    rollback = timelines.mark_as_rollback("1\t0/20\tno recovery target specified\n", datetime.datetime.fromtimestamp(500, datetime.timezone.utc))
    texts = {2: "1\t0/40\tfailover\n", 3: rollback, 4: rollback + "\n3\t0/28\tfailover\n"}
    histories = {timeline: timelines.parse_history(text) for timeline, text in texts.items()}
    backups = [backup("common", 1, "0/10", 100), backup("abandoned", 1, "0/30", 300), backup("failover", 2, "0/50", 400), backup("new", 4, "0/30", 600)]

    assert [timelines.choose(histories, backups, at) for at in (350, 450, 550, 650)] == [(2, "abandoned"), (2, "failover"), (4, "common"), (4, "new")]
    with pytest.raises(Failure):
        timelines.choose(histories, backups[1:], 550)


def tool(*words):
    subprocess.run([BIN / "orca-agent", "snapshot", *words], check=True, timeout=120)


class Members:
    def __init__(self, directory):
        self.image, self.network, self.directory = member_image(), f"orca-test-rollback-{os.getpid()}", directory
        self.numbers = itertools.count()
        self.archive = self.empty() / VOLUME
        self.containers, self.names, self.volumes = [], [], []

    def empty(self):
        path = self.directory / str(next(self.numbers))
        (path / VOLUME).mkdir(parents=True)
        os.chown(path / VOLUME, 999, 999)
        return path

    def run(self, volume, member, network, *variables):
        name = f"{self.network}-{next(self.numbers)}"
        self.containers.append(name)
        variables += (f"ORCA_MEMBER_NAME={member}", "POSTGRES_PASSWORD=password", "POSTGRES_MEMBER_KEY=key", "PGBACKREST_REPO1_PATH=/archive",
                      "PGBACKREST_REPO1_CIPHER_TYPE=aes-256-cbc", "PGBACKREST_REPO1_CIPHER_PASS=secret", "PGBACKREST_ARCHIVE_PUSH_QUEUE_MAX=4GiB")
        docker("run", "-d", "--init", "--name", name, *network, "-v", f"{self.archive}:/archive", "-v", f"{volume / VOLUME}:/var/lib/postgresql",
               *(f"--env={one}" for one in variables), self.image)
        return name

    def wait(self, name, passes, message):
        def check():
            if docker("inspect", "-f", "{{.State.Running}}", name) != "true":
                pytest.fail(f"{name} has exited")
            return passes(json.loads(docker("exec", name, "orca-postgres", "status", check=False)))
        wait_for(check, 240, every=3, message=message)

    def add_member(self, volume):
        member = f"db-{len(self.names) + 1}"
        self.volumes.append(volume)
        self.names.append(self.run(volume, member, ["--network", self.network, "--network-alias", member], "POSTGRES_MEMBERS=3", "PGBACKREST_STANZA=db"))

    def start(self, volumes):
        self.volumes, self.names = [], []
        for volume in volumes:
            self.add_member(volume)
        self.wait_until_well()

    def wait_until_well(self):
        self.wait(self.names[0], lambda status: all(one["ready"] and one["role"] != "replica" for one in status["members"]), "all members replicate")

    def primary(self):
        return next(name for name in self.names if self.sql("select pg_is_in_recovery()", name) == "f")

    def sql(self, statement, name=None):
        return docker("exec", name or self.primary(), "psql", "-XqAtc", statement)

    def command(self, *words):
        return subprocess.run(["docker", "exec", self.primary(), "orca-postgres", *words], check=True, timeout=300)

    def signal(self, name, signal, pid):
        docker("exec", name, "sh", "-c", f"kill -{signal} {pid}")

    def get(self, name, port, path):
        program = f"import json; from orca_postgres.tools import request; print(json.dumps(request('127.0.0.1', {port}, '{path}')))"
        return json.loads(docker("exec", name, "python3", "-c", program))

    def insert(self, row):
        self.sql(f"insert into rows values ('{row}')")

    def snapshot(self):
        primary, copy = self.primary(), self.empty()
        docker("pause", primary)
        time.sleep(0.1)  # file timestamps are coarse
        tool("finish", self.volumes[self.names.index(primary)], copy)
        docker("unpause", primary)
        tool("seal-for-rollback", "-", copy)
        return copy

    def roll_back(self, snapshots):
        """Returns the replaced volumes. The primary stops first, so it switches over."""
        primary, replaced, copies = self.primary(), self.volumes, [self.empty() for _ in snapshots]
        docker("stop", "-t", "50", primary)
        docker("stop", "-t", "50", *self.names)
        docker("rm", *self.names)
        for snapshot, copy in zip(snapshots, copies):
            if snapshot:
                tool("restore", snapshot, copy)
        self.start(copies)
        return replaced

    def expect(self, rows):
        wait_for(lambda: [self.sql(ROWS, name) for name in self.names] == [rows] * 3, 30, every=1, message=f"all members have {rows}")

    def rows_of_single_member(self, volume, *variables):
        name = self.run(volume, "db-1", ["--network", "none", "--add-host", "db-1:127.0.0.1"], "POSTGRES_MEMBERS=1", *variables)
        self.wait(name, lambda status: status["members"][0]["ready"], "the single member is ready")
        self.sql("create table accepts_writes ()", name)
        rows = self.sql(ROWS, name)
        docker("rm", "-f", name)
        return rows

    def restored_rows(self, moment):
        self.command("flush")
        return self.rows_of_single_member(self.empty(), "POSTGRES_RESTORE_STANZA=db", f"POSTGRES_RESTORE_TO={moment}")

    def moment(self):
        time.sleep(1)
        return self.sql("select date_trunc('second', clock_timestamp())")


@pytest.fixture
def members(tmp_path):
    m = Members(tmp_path)
    docker("network", "create", m.network)
    yield m
    for name in m.containers[-4:]:
        subprocess.run(["docker", "logs", "--tail", "30", name], check=False, timeout=30)
    docker("rm", "-f", *m.containers, check=False)
    docker("network", "rm", m.network)


@pytest.mark.long
@pytest.mark.timeout(900)
def test_a_new_primary_is_not_ready_until_it_accepts_writes(members):
    m = members
    m.start([m.empty() for _ in range(3)])
    successor = next(name for name in m.names if name != m.primary())
    startup_process = m.sql("select pid from pg_stat_activity where backend_type = 'startup'", successor)

    # The startup process performs the promotion, so stopping it keeps the new leader in recovery.
    m.signal(successor, "STOP", startup_process)
    m.command("switchover", f"db-{m.names.index(successor) + 1}")
    wait_for(lambda: m.get(successor, 8008, "/primary")[0] == 200, 120, every=0.5, message="the successor has the leader lock")
    assert m.sql("select pg_is_in_recovery()", successor) == "t"
    assert m.get(successor, 8009, "/ready") == [503, "the member has the leader lock, but PostgreSQL is not accepting writes yet"]

    m.signal(successor, "CONT", startup_process)
    wait_for(lambda: m.get(successor, 8009, "/ready")[0] == 200, 60, every=0.2, message="the successor is ready")
    m.sql("create table accepts_writes ()", successor)


@pytest.mark.long
@pytest.mark.timeout(900)
def test_a_primary_is_not_ready_during_crash_recovery(members):
    m, volume = members, members.empty()
    name = m.run(volume, "db-1", ["--network", "none", "--add-host", "db-1:127.0.0.1"], "POSTGRES_MEMBERS=1")
    m.wait(name, lambda status: status["members"][0]["ready"], "the member is ready")
    checkpointer = m.sql("select pid from pg_stat_activity where backend_type = 'checkpointer'", name)

    # PostgreSQL reads backup_label when crash recovery starts. A FIFO in its place blocks the recovery.
    pipe = "/var/lib/postgresql/data/backup_label"
    docker("exec", name, "mkfifo", pipe)
    m.signal(name, "KILL", checkpointer)

    expected = [503, "PostgreSQL is not accepting connections (state: starting)"]
    wait_for(lambda: m.get(name, 8009, "/ready") == expected, 60, every=0.5, message="the member is unready")
    assert m.get(name, 8008, "/primary")[0] == 200

    # Closing the FIFO gives PostgreSQL an empty backup_label, so recovery fails and Patroni restarts the server.
    docker("exec", name, "sh", "-c", f"exec 3<>{pipe}; rm {pipe}")
    wait_for(lambda: m.get(name, 8009, "/ready")[0] == 200, 120, every=0.5, message="the member is ready again")
    m.sql("create table accepts_writes ()", name)


@pytest.mark.long
@pytest.mark.timeout(1500)
def test_rollbacks_and_their_undo_keep_the_archive_usable(members):
    m = members
    m.start([m.empty() for _ in range(3)])
    m.wait(m.names[0], lambda status: status["archive"]["backups"], "the first backup exists")
    m.sql("create table rows (name text)")
    m.insert("a")
    snapshot = m.snapshot()
    assert m.rows_of_single_member(m.snapshot()) == "a"

    m.insert("b")
    m.command("switchover")
    m.wait_until_well()
    m.command("backup")
    abandoned = m.moment()
    m.insert("c")

    undo = m.roll_back([snapshot, None, None])
    m.insert("d")
    rolled_back = m.moment()
    m.expect("a d")
    assert m.restored_rows("latest") == "a d"

    m.roll_back(undo)
    m.insert("e")
    m.expect("a b c e")

    m.roll_back([None, None, snapshot])
    m.insert("f")
    m.expect("a f")
    m.command("backup")
    m.command("prove")
    assert [m.restored_rows(moment) for moment in (abandoned, rolled_back, "latest")] == ["a b", "a d", "a f"]


@pytest.mark.long
@pytest.mark.timeout(900)
def test_a_rollback_waits_for_the_archive_and_survives_a_crash(members):
    def start(volume):
        m.volumes = [volume]
        m.names = [m.run(volume, "db-1", ["--network", "none", "--add-host", "db-1:127.0.0.1"], "POSTGRES_MEMBERS=1", "PGBACKREST_STANZA=db")]

    m, copy = members, members.empty()
    start(m.empty())
    m.wait(m.names[0], lambda status: status["archive"]["backups"], "the first backup exists")
    m.sql("create table rows as select 'a' as name")
    tool("restore", m.snapshot(), copy)
    m.insert("b")
    m.command("backup")
    docker("rm", "-f", m.names[0])

    (m.archive / "backup").rename(m.archive / "away")
    start(copy)
    m.wait(m.names[0], lambda status: "archive can't be read" in status["members"][0]["problem"], "the member reports the archive")
    (m.archive / "away").rename(m.archive / "backup")
    wait_for((copy / VOLUME / "data/pg_wal/00000002.history").exists, 90, message="the new timeline has started")
    docker("rm", "-f", m.names[0])

    start(copy)
    m.wait_until_well()
    assert m.sql(ROWS) == m.restored_rows("latest") == "a"


@pytest.mark.long
@pytest.mark.timeout(900)
def test_a_rollback_continues_without_a_lost_replica(members):
    m, copy = members, members.empty()
    m.start([m.empty() for _ in range(3)])
    m.wait(m.names[0], lambda status: status["archive"]["backups"], "the first backup exists")
    m.sql("create table rows as select 'a' as name")
    tool("restore", m.snapshot(), copy)
    m.insert("b")
    after_the_last_write = m.moment()
    docker("stop", "-t", "50", *m.names)

    m.volumes, m.names = [], []
    m.add_member(copy)
    m.add_member(m.empty())
    m.wait(m.names[0], lambda status: all(one["ready"] for one in status["members"][:2]), "two members are ready")
    m.insert("c")

    m.add_member(m.empty())
    m.wait_until_well()
    m.expect("a c")
    assert not (copy / VOLUME / "only-copy").exists()
    assert m.restored_rows(after_the_last_write) == "a b"


@pytest.mark.long
@pytest.mark.timeout(900)
def test_a_former_primary_that_cannot_rewind_copies_the_database(members):
    m = members
    m.start([m.empty() for _ in range(3)])
    m.wait(m.names[0], lambda status: status["archive"]["backups"], "the first backup exists")
    m.sql("create table rows (name text)")
    m.insert("a")

    former = m.primary()
    m.names.remove(former)
    docker("kill", former)
    m.wait(m.names[0], lambda status: len(status["archive"]["backups"]) > 1, "the new primary has applied its settings and made a backup")
    m.sql("revoke execute on function pg_read_binary_file(text) from rewinder")
    m.insert("b")

    docker("start", former)
    m.names.append(former)
    m.wait_until_well()
    m.expect("a b")
    assert "Failed to rewind from healthy primary" in docker("logs", former)
