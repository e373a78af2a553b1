"""Restores to a point in time, upgrades, and the way from a single PostgreSQL to three members."""
import json
import time

import pytest
from certificates import Authority
from databases.backup_cluster import backup_cluster, backups
from databases.cluster import FILE
from orca import wait_for
from servers.s3_server import S3Server

pytestmark = [pytest.mark.long, pytest.mark.timeout(1500)]


@pytest.fixture(scope="module")
def databases(tmp_path_factory):
    with backup_cluster(tmp_path_factory.mktemp("archive")) as databases:
        yield databases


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
