"""A rehearsal, a data rollback and its undo on a PostgreSQL with three members and an archive."""
import re

import pytest
from databases.cluster import FILE, Databases
from machines import Machines
from orca import wait_for

pytestmark = [pytest.mark.long, pytest.mark.timeout(1500)]

WEB = """
[[service]]
name = "web"
command = ["sleep", "infinity"]
stop_grace = "0s"
depends_on = ["db"]
deploy = { checkpoint = true, min_ready = "0s" }
release = { command = ["psql", "-h", "db", "-U", "postgres", "-c", "create table rows (name text)"] }
env = { PGPASSWORD = "${secrets.DB_PASSWORD}" }
build = { in_infra = true, context = "services/shop/db-image", args = { MAJOR = "17" } }
"""
ROWS = "select string_agg(name, ' ' order by name) from rows"


@pytest.fixture
def databases(tmp_path):
    tmp_path.chmod(0o777)
    with Machines(volumes=[f"{tmp_path}:/mnt/archive"]) as machines:
        machines.join(machines.n2)
        machines.join(machines.n3)
        yield Databases(machines.all)


def insert_and_expect(databases, row, rows):
    def on_members():
        return [databases.ctl(f'exec shop/db --member {member} -- psql -XqAtc "{ROWS}"') for member in (1, 2, 3)]

    databases.wait_until_well()
    databases.sql(f"insert into rows values ('{row}')")
    wait_for(lambda: on_members() == [rows] * 3, 30, every=1, message=f"all members have {rows}")


def last_checkpoint(output):
    return re.findall("--checkpoint ([0-9a-z]+)", output)[-1]


def expect_refusal_with_read_only_archive(databases, archive, checkpoint):
    """The periodic check needs minutes to detect this."""
    started = databases.sql("select pg_postmaster_start_time()")
    for directory in archive.glob("**/"):
        directory.chmod(0o555)

    refusal = databases.ctl(f"rollback shop/web --with-data --yes --checkpoint {checkpoint} 2>&1; echo exit code $?")
    assert "archiving of shop/db is failing" in refusal and refusal.endswith("exit code 1")
    assert databases.sql("select pg_postmaster_start_time()") == started


def test_members_are_rehearsed_and_rolled_back(databases, tmp_path):
    d = databases
    d.ctl("deploy 2>&1")
    d.create("db", "--replicas 3 --archive /mnt/archive")
    d.first.write(FILE, d.first.sh(f"cat {FILE}") + "\n" + WEB)
    d.ctl("deploy 2>&1")
    d.wait_until_well()
    d.ctl("db switchover shop/db")
    insert_and_expect(d, "a", "a")
    wait_for(lambda: d.status()["archive"]["backups"] and list(tmp_path.rglob("00000002.history")), 120, every=2)

    # The sandbox's member is promoted, so it would archive a third timeline.
    d.edit("create table rows (name text)", "insert into rows select 'b' from rows having 1 / count(*) = 1")
    d.ctl("plan --rehearse 2>&1")
    assert d.sql(ROWS) == "a" and not list(tmp_path.rglob("00000003*"))

    d.ctl("deploy 2>&1")
    d.ctl("db switchover shop/db")
    insert_and_expect(d, "c", "a b c")

    output = d.ctl("rollback shop/web --with-data --yes 2>&1")
    insert_and_expect(d, "d", "a d")
    assert d.ctl("exec shop/db --member 1 -- printenv POSTGRES_ROLLED_BACK") == "1"

    output = d.ctl(f"rollback shop/web --with-data --yes --checkpoint {last_checkpoint(output)} 2>&1")
    insert_and_expect(d, "e", "a b c e")

    d.ctl("db restore shop/db --to latest 2>&1")
    assert d.sql(ROWS, "db-restored") == "a b c e"

    d.ctl("stop shop/db-restored")
    expect_refusal_with_read_only_archive(d, tmp_path, last_checkpoint(output))
