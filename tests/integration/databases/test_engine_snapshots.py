"""Databases without hooks are backed up under continuous writes, and restored on another node. Verification notices damaged data."""
import pathlib

import pytest
from backups import backups, deploy, folder_of, local, settings
from databases.engines import DIALECTS, Database
from orca import docker, wait_for

pytestmark = pytest.mark.timeout(2400)

# The statement, and the last word of its output for intact data.
INTEGRITY = {
    "postgres": ("create extension amcheck; select bt_index_parent_check('by_note', true), count(*) from verify_heapam('orders');", "|0"),
    "mariadb": ("check table orders extended;", "OK"),
    "mysql": ("check table orders extended;", "OK"),
    "mongodb": ("print(db.orders.validate({full: true}).valid)", "true"),
    "redis": ("save", "OK"),
    "valkey": ("save", "OK"),
    "sqlite": ("pragma integrity_check;", "ok"),
}


def verify(db, backup):
    return db.cluster.ctl("backup", "verify", backup, check=False, timeout=600)


def assert_verified(db, backup):
    done = verify(db, backup)
    assert done.returncode == 0, done.stdout + done.stderr
    result, = (one["verify"] for one in backups(db.cluster) if one["id"] == backup)
    assert db.engine.replace("valkey", "redis") in result["checks"], result


@pytest.mark.parametrize("engine, count", [("mariadb", 1), *(pytest.param(engine, 10, marks=pytest.mark.long) for engine in DIALECTS)])
def test_backups_under_writes_restore_on_another_node(cluster, engine, count):
    c, db = cluster, Database(cluster, engine)
    n2 = c.join("n2")
    c.ctl("node", "drain", "n1", "--yes")
    deploy(c, settings(local(c.dir / "disk")), db.service())
    c.ctl("node", "undrain", "n1")
    db.create_orders()

    expected = {}
    with db.writing() as acknowledged:
        for _ in range(count):
            goal = len(acknowledged) + 20
            wait_for(lambda: len(acknowledged) >= goal, 60, message="the writer makes progress")
            before = set(acknowledged)
            expected[db.back_up()] = before
            assert len(acknowledged) > len(before)
    assert [backup["state"] for backup in backups(c)] == ["complete"] * count

    n2.cut_power()
    wait_for(lambda: n2.state() != "ready", 60)
    statement, intact = INTEGRITY[engine]
    for backup, rows in expected.items():
        db.restore(backup)
        assert db.container()["Config"]["Labels"]["orca.node"] == "n1"
        restored = db.orders()
        assert rows <= restored and restored == set(range(len(restored)))
        assert db.query(statement)[-1] == intact


def data_file(db):
    """Returns the file that contains the orders, and an offset within their data."""
    if db.engine == "postgres":
        return db.query("select pg_relation_filepath('orders');")[0], 0
    if db.engine == "mongodb":
        return db.query("print(db.orders.stats().wiredTiger.uri.split(':').pop() + '.wt')")[0], 4096
    return {"mariadb": ("app/orders.ibd", 3 * 16384), "mysql": ("app/orders.ibd", 4 * 16384), "sqlite": ("app.db", 4096),
            "redis": ("dump.rdb", 100), "valkey": ("appendonlydir/appendonly.aof.1.incr.aof", 100)}[db.engine]


@pytest.mark.long
@pytest.mark.parametrize("engine", DIALECTS)
def test_verification_fails_for_a_corrupt_data_file(cluster, engine):
    db = Database(cluster, engine)
    deploy(cluster, settings(local(cluster.dir / "disk")), db.service())
    db.create_orders(100)
    name, offset = data_file(db)
    path = pathlib.Path(folder_of(cluster, f"{engine}-data"), name)
    assert_verified(db, db.back_up())

    container = db.container()["Id"]
    cluster.ctl("stop", db.id)
    wait_for(lambda: not docker("ps", "-q", "--filter", f"id={container}"), 60)
    with path.open("r+b") as file:
        file.seek(offset)
        file.write(b"\xa5" * 8192)

    failed = verify(db, db.back_up())
    assert failed.returncode == 1, failed.stdout + failed.stderr


@pytest.mark.long
@pytest.mark.parametrize("engine", ["postgres", "mariadb"])
def test_verification_fails_for_a_truncated_dump(cluster, engine):
    program, client = {"postgres": ("pg_dump -U postgres", "psql -h 127.0.0.1 -U postgres"),
                       "mariadb": ("MYSQL_PWD=$MYSQL_ROOT_PASSWORD mariadb-dump app", "MYSQL_PWD=$MYSQL_ROOT_PASSWORD mariadb -h 127.0.0.1 app")}[engine]
    db = Database(cluster, engine)
    # The client accepts a dump that ends between two statements.
    load = f"until echo | {client}; do sleep 1; done; {client} </dump/own.sql"
    hook = f'pre_hook = ["sh", "-c", "{program} | head -n $(cat /dump/lines) >/dump/own.sql"], restore_hook = ["sh", "-c", "{load}"], exclude = ["{engine}-data"]'
    deploy(cluster, settings(local(cluster.dir / "disk")), db.service(dump=True).replace(f'dump_volume = "{engine}-dump"', hook))
    db.create_orders(3)
    lines = pathlib.Path(folder_of(cluster, f"{engine}-dump"), "lines")

    lines.write_text("100000")
    assert_verified(db, db.back_up())
    lines.write_text("15")
    failed = verify(db, db.back_up())
    assert failed.returncode == 1 and "own.sql is truncated" in failed.stderr


@pytest.mark.long
def test_verification_reports_unlogged_tables_only_for_a_snapshot(cluster):
    db = Database(cluster, "postgres")
    deploy(cluster, settings(local(cluster.dir / "disk")), db.service())
    db.wait()
    db.query("create database crm;\n\\c crm\ncreate unlogged table sessions as select 1; create unlogged table unused ();")
    done = verify(db, db.back_up())
    assert "crm.sessions" in done.stdout + done.stderr and "dump_volume" in done.stdout + done.stderr

    cluster.deploy("shop", db.service(dump=True))
    assert_verified(db, db.back_up())
