"""Databases without hooks are backed up under continuous writes, and restored on another node. Verification notices damaged data."""
import dataclasses
import os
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


@pytest.mark.long
@pytest.mark.parametrize("engine", ["mariadb", "sqlite"])
def test_a_database_that_rewrites_its_files_during_the_backup_restores_intact(cluster, engine):
    db = Database(cluster, engine)
    random, numbers, options = {"mariadb": ("hex(random_bytes(120))", "seq_1_to_60000", 'command = ["--innodb-buffer-pool-size=16M"]\n'),
                                "sqlite": ("hex(randomblob(120))", "(select value as seq from generate_series(1, 60000))", "")}[engine]
    db.dialect = dataclasses.replace(db.dialect, write=f"update orders set note = {random} where id % 100 = NUMBER % 100; select 'ack NUMBER';")
    deploy(cluster, settings(local(cluster.dir / "disk")), db.service() + options)
    db.create_orders()
    db.query(f"insert into orders select seq, {random} from {numbers};")

    with db.writing() as acknowledged:
        wait_for(lambda: len(acknowledged) > 3, 120)
        made = [db.back_up() for _ in range(3)]

    statement, intact = INTEGRITY[engine]
    for backup in made:
        db.restore(backup)
        assert db.query(statement)[-1] == intact
        assert db.query("select count(*) from orders;") == ["60000"]


@pytest.mark.long
def test_verify_waits_for_the_automatic_verification_of_the_first_backup(cluster):
    db = Database(cluster, "redis")
    deploy(cluster, settings(local(cluster.dir / "disk"), more='schedule = "0 0 0 1 1 *"'), db.service() + 'backup.verify_hook = "sleep 5"\n')
    backup = db.back_up()
    automatic = wait_for(lambda: backups(cluster)[0]["verify"], 90, message="the automatic verification starts")
    assert not automatic["ended"]

    done = verify(db, backup)
    assert done.returncode == 0, done.stderr
    assert backups(cluster)[0]["verify"]["ended"]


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


OWN_DUMPS = {
    "own.sql": ("postgres", "pg_dump -U postgres"),
    "own.sql.gz": ("postgres", "pg_dump -U postgres | gzip"),
    "own.dump": ("postgres", "pg_dump -U postgres -F c"),
    "own.archive": ("mongodb", "mongodump -u root -p $MONGO_INITDB_ROOT_PASSWORD --archive"),
}


def with_own_dump(cluster, file, more=""):
    """Returns a database without a restore_hook, and a file with the percentage of the dump that its pre_hook keeps."""
    engine, program = OWN_DUMPS[file]
    db = Database(cluster, engine)
    script = f"{program} >/tmp/all && head -c $(($(wc -c </tmp/all) * $(cat /dump/percent) / 100)) /tmp/all >/dump/{file}"
    service = db.service(dump=True).replace(f'dump_volume = "{engine}-dump"', f'pre_hook = ["sh", "-c", "{script}"]{more}')
    deploy(cluster, settings(local(cluster.dir / "disk")), service)
    db.create_orders(3)

    percent = pathlib.Path(folder_of(cluster, f"{engine}-dump"), "percent")
    percent.write_text("100")
    return db, percent


@pytest.mark.parametrize("file", [pytest.param(file, marks=() if file == "own.sql" else pytest.mark.long) for file in OWN_DUMPS])
def test_a_dump_without_a_restore_hook_is_checked_for_truncation(cluster, file):
    db, percent = with_own_dump(cluster, file, f', exclude = ["{OWN_DUMPS[file][0]}-data"]')
    passed = verify(db, db.back_up()).stdout
    assert "the service was not tested" in passed and "verify_hook" not in passed and "truncation" not in passed

    for kept in ("80", "0"):
        percent.write_text(kept)
        failed = verify(db, db.back_up())
        assert failed.returncode == 1 and f"{file} is truncated" in failed.stderr, failed.stdout + failed.stderr


@pytest.mark.long
def test_a_dump_beside_the_data_files_is_reported_as_not_loaded(cluster):
    db, _ = with_own_dump(cluster, "own.sql")
    backup = db.back_up()
    assert "pre_hook was not loaded or tested" in verify(db, backup).stdout
    assert "pre_hook was not loaded" in cluster.ctl("backup", "restore", backup, "--yes", timeout=200).stderr


@pytest.mark.long
def test_old_files_of_an_application_are_not_checked_as_dumps(cluster):
    app = Database(cluster, "redis", "app")
    deploy(cluster, settings(local(cluster.dir / "disk")), app.service() + 'backup = { engine = "none", pre_hook = "touch -c /data/own.sql" }\n')
    upload = pathlib.Path(folder_of(cluster, "app-data"), "schema.sql")
    upload.write_text("-- PostgreSQL database dump\n")
    os.utime(upload, (0, upload.stat().st_mtime - 60))

    passed = verify(app, app.back_up())
    assert passed.returncode == 0 and "truncation" not in passed.stdout, passed.stdout + passed.stderr

    upload.rename(upload.with_name("own.sql"))
    failed = verify(app, app.back_up())
    assert failed.returncode == 1 and "own.sql is truncated" in failed.stderr, failed.stdout + failed.stderr


@pytest.mark.long
def test_a_failed_fallback_dump_matters_only_without_a_snapshot(cluster):
    db = Database(cluster, "mariadb", "wordpress-db")
    deploy(cluster, settings(local(cluster.dir / "disk")), db.service_with_template_hooks())
    db.create_orders()
    pathlib.Path(folder_of(cluster, "wordpress-dump"), "db.sql").symlink_to("missing/db.sql")

    assert_verified(db, db.back_up())
    assert "fallback dump failed" in cluster.api("GET", "/api/v1/events").text

    cluster.deploy("shop", db.service_with_template_hooks() + 'max_pause = "10ms"\n')
    with db.writing() as acknowledged:
        wait_for(lambda: len(acknowledged) > 10, 90)
        done = cluster.ctl("backup", "create", db.id, check=False, timeout=300)
    assert done.returncode == 1 and "without a new dump" in done.stderr and "max_pause" in done.stderr, done.stdout + done.stderr


def back_up_unlogged_rows(db):
    db.wait()
    db.query("create database crm;\n\\c crm\ncreate unlogged table sessions as select 1;")
    done = db.cluster.ctl("backup", "create", db.id, check=False, timeout=200)
    assert done.returncode == 1 and "crm.sessions is unlogged" in done.stderr and "dump_volume" in done.stderr, done.stdout + done.stderr


def test_a_snapshot_with_unlogged_rows_is_incomplete_but_restorable(cluster):
    db = Database(cluster, "postgres")
    deploy(cluster, settings(local(cluster.dir / "disk")), db.service())
    db.wait()
    db.query("create unlogged table unused (id serial primary key, note text);")
    db.back_up()

    db.create_orders(3)
    back_up_unlogged_rows(db)
    assert "crm.sessions is unlogged" in cluster.ctl("backup", "restore", db.id, "--yes", timeout=200).stderr
    assert db.orders() == {0, 1, 2}


@pytest.mark.long
def test_both_remedies_for_unlogged_tables_give_verified_backups(cluster):
    db = Database(cluster, "postgres")
    deploy(cluster, settings(local(cluster.dir / "disk")), db.service_with_template_hooks() + 'post_hook = "test -s /dump/db.dump"\n')
    back_up_unlogged_rows(db)
    summary = verify(db, "shop.postgres.1").stdout
    assert "ready in a sandbox" in summary and "crm.sessions" in summary and "dump_volume" in summary

    cluster.deploy("shop", db.service() + "backup.ignore_unlogged_tables = true\n")
    db.wait()
    assert_verified(db, db.back_up())

    cluster.deploy("shop", db.service(dump=True))
    backup = db.back_up()
    assert_verified(db, backup)
    db.restore(backup)
    assert db.query("\\c crm\ntable sessions;") == ["1"]
