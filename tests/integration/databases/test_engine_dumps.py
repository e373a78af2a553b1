"""An engine's dump contains the whole server, and a restore returns exactly to it. The hooks of earlier templates mean the same."""
import dataclasses
import os
import pathlib
import subprocess

import pytest
from backups import backups, folder_of, local, settings, states
from databases.engines import PASSWORD, Database
from earlier_release import packages_of
from orca import BIN, Cluster, destroy_volumes, wait_for

pytestmark = pytest.mark.timeout(900)

MYSQL = {
    "init": ("init.sql", "create database seeded; create user seeded; create table app.seeded (id int);"),
    "fill": """drop database if exists seeded; drop user if exists seeded; drop table if exists seeded;
        create database `c rm`; create table `c rm`.customers (name varchar(20), photo blob); insert into `c rm`.customers values ('ada', 0x00ff0d0a);
        create user clerk identified by 'word'; grant all on app.* to clerk; grant select on `c rm`.* to clerk;
        create definer = clerk function twice(n int) returns int deterministic return 2 * n; create procedure tidy() select 1;
        create definer = clerk view doubled as select twice(id) as id from orders; create view largest as select max(id) from doubled;
        create event nightly on schedule every 1 day do call tidy(); create trigger noted before insert on orders for each row set new.note = 'new';""",
    "change": "drop database `c rm`; delete from orders; drop event nightly; create table later (id int); create database later; create user later;",
    "state": """show databases; show tables; select name, hex(photo) from `c rm`.customers; select * from largest; show grants for clerk;
        select distinct user from mysql.user order by 1; select routine_name from information_schema.routines where routine_schema = 'app' order by 1;
        select event_name, status from information_schema.events; select trigger_name from information_schema.triggers where trigger_schema = 'app';""",
    "tables": "show tables;",
    "databases": "show databases;",
}
STATEMENTS = {
    "mysql": MYSQL,
    "mariadb": MYSQL,
    "postgres": {
        "init": ("init.sql", "create role seeded; create database seeded owner seeded is_template true; create table seeded ();"),
        "fill": r"""update pg_database set datistemplate = false where datname = 'seeded'; drop database if exists seeded;
            drop role if exists seeded; drop table if exists seeded; create role clerk login password 'word'; grant pg_read_all_data to clerk;
            alter table orders owner to clerk; alter system set work_mem = '7MB'; select pg_reload_conf(); create database "c rm" owner clerk;
            \c "c rm"
            create table customers as select 'DROP ROLE ada;' as name; create function twice(int) returns int return 2 * $1;""",
        "change": 'drop database "c rm"; delete from orders; create table later (); create database later; create role later; alter system reset all;',
        "state": r"""select datname, datistemplate, datdba::regrole from pg_database order by 1; select rolname, rolpassword from pg_authid order by 1;
            select tablename, tableowner from pg_tables where schemaname = 'public'; show work_mem; select pg_has_role('clerk', 'pg_read_all_data', 'member');
            \c "c rm"
            select name, twice(2) from customers;""",
        "tables": "select tablename from pg_tables where schemaname = 'public';",
        "databases": "select datname from pg_database;",
    },
    "mongodb": {
        "init": ("init.js", "db.getSiblingDB('seeded').seeded.insertOne({}); db.getSiblingDB('admin').createUser({user: 'seeded', pwd: 'word', roles: []})\n"),
        "fill": """db.getSiblingDB('seeded').dropDatabase(); if (db.getSiblingDB('admin').getUser('seeded')) db.getSiblingDB('admin').dropUser('seeded');
            db.getSiblingDB('crm').customers.insertOne({name: 'ada'}); db.createView('every', 'orders', []);
            db.createRole({role: 'reader', privileges: [], roles: ['read']}); db.createUser({user: 'clerk', pwd: 'word', roles: ['reader']})""",
        "change": """db.getSiblingDB('crm').dropDatabase(); db.orders.deleteMany({}); db.later.insertOne({}); db.getSiblingDB('later').later.insertOne({});
            db.createUser({user: 'later', pwd: 'word', roles: []})""",
        "state": """print(db.getMongo().getDBNames().filter(name => name != 'config'), db.getCollectionNames().sort(), db.orders.getIndexes(),
            db.getSiblingDB('crm').customers.findOne(), db.getSiblingDB('admin').system.users.distinct('user'), db.getRole('reader').roles)""",
        "tables": "print(db.getCollectionNames().join(' '))",
        "databases": "print(db.getMongo().getDBNames().join(' '))",
    },
}


def long(*values):
    return pytest.param(*values, marks=pytest.mark.long)


def deploy(c, services):
    (c.infra / "cluster.toml").write_text(settings(local(c.dir / "disk")))
    c.deploy("shop", services, timeout=300)


def with_init_script(db, service):
    name, script = STATEMENTS[db.engine]["init"]
    (db.cluster.infra / name).write_text(script)
    return service.replace("volumes =", f'mounts = ["./{name}:/docker-entrypoint-initdb.d/{name}"]\nvolumes =')


def stop(db):
    db.cluster.ctl("stop", db.id)
    wait_for(lambda: not db.cluster.containers(db.id), 60, message="the container is removed")


def lose_volumes(db):
    c = db.cluster
    names = [mount["Name"] for mount in db.container()["Mounts"] if mount["Destination"] in (db.dialect.directory, "/dump")]
    stop(db)
    destroy_volumes(*names)
    wait_for(lambda: [volume["state"] for volume in c.api("GET", "/api/v1/volumes").json()["volumes"] if not volume["old"]].count("lost") == 2, 90, every=0.5)
    c.ctl("start", db.id, check=False)


def wait_until_ready(db):
    wait_for(lambda: any(instance["ready"] for instance in db.cluster.instances(db.name)), 90, every=0.2, message="the readiness probe passes")


@pytest.mark.parametrize("engine, place", [("postgres", "in_place"), ("mariadb", "in_place"), long("mysql", "in_place"), long("mongodb", "in_place"),
                                           *(long(engine, "lost_volumes") for engine in STATEMENTS)])
@pytest.mark.main("services/database-backups")
def test_template_hooks_restore_exactly_the_whole_server(cluster, engine, place):
    db, statements = Database(cluster, engine), STATEMENTS[engine]
    deploy(cluster, with_init_script(db, db.service_with_template_hooks()))
    db.create_orders(3)
    assert "seeded" in db.query(statements["databases"])
    db.query(statements["fill"])
    state = db.query(statements["state"])

    backup = db.back_up()
    db.query(statements["change"])
    if place == "lost_volumes":
        lose_volumes(db)
    db.restore(backup)

    wait_until_ready(db)
    assert db.query(statements["state"]) == state
    assert db.orders() == {0, 1, 2}
    assert backups(cluster)[0]["volumes"] == (["mongodb-data", "mongodb-dump"] if engine == "mongodb" else [f"{engine}-dump"])


@pytest.mark.long
def test_mariadb_passes_its_health_check_after_a_restore_on_a_new_volume(cluster):
    db = Database(cluster, "mariadb")
    deploy(cluster, db.service_with_template_hooks())
    db.create_orders(3)
    backup = db.back_up()

    lose_volumes(db)
    db.restore(backup)
    assert db.orders() == {0, 1, 2}
    probe = cluster.ctl("exec", db.id, "--", "healthcheck.sh", "--connect", "--innodb_initialized", check=False)
    assert probe.returncode == 0, probe.stdout + probe.stderr


@pytest.mark.long
@pytest.mark.parametrize("engine, name", [("mariadb", "mariadb"), ("mariadb", "wordpress-db"), ("mysql", "mysql"), ("mongodb", "mongodb")])
def test_a_restore_in_place_removes_newer_tables(cluster, engine, name):
    db = Database(cluster, engine, name)
    deploy(cluster, db.service_with_template_hooks())
    db.create_orders(3)
    backup = db.back_up()

    db.query("db.later.insertOne({})" if engine == "mongodb" else "create table later (id int);")
    db.restore(backup)
    assert db.query(STATEMENTS[engine]["tables"]) == ["orders"]


@pytest.mark.long
@pytest.mark.parametrize("engine, name", [("mariadb", "wordpress-db"), ("mongodb", "mongodb")])
def test_without_a_snapshot_the_dump_of_the_template_is_restored(cluster, engine, name):
    db = Database(cluster, engine, name)
    deploy(cluster, db.service_with_template_hooks() + 'max_pause = "10ms"\n')
    db.create_orders()
    with db.writing() as acknowledged:
        wait_for(lambda: len(acknowledged) > 10, 90)
        assert "inconsistent" in cluster.ctl("backup", "create", db.id, check=False, timeout=300).stderr

    lose_volumes(db)
    db.restore(f"shop.{name}.1")
    assert db.orders() >= set(range(10))
    assert "was reset to restore" in cluster.api("GET", "/api/v1/events").text, "the torn data files were not restored"


@pytest.mark.long
def test_a_dump_replaces_corrupt_data_and_a_truncated_one_changes_nothing(cluster):
    db = Database(cluster, "postgres")
    credentials = 'env = { POSTGRES_USER = "Shop.Owner", POSTGRES_PASSWORD_FILE = "/run/secrets/PASSWORD", POSTGRES_INITDB_ARGS = "--auth=scram-sha-256" }'
    deploy(cluster, db.service(credentials + '\nsecret_files = ["PASSWORD"]\nsecret_files_mode = "0444"', dump=True))
    db.create_orders(3)
    good = db.back_up()
    db.query("delete from orders where id = 0;")

    # The backup of a stopped service contains the dump that is in the volume.
    stop(db)
    data, dump = pathlib.Path(folder_of(cluster, "postgres-data")), pathlib.Path(folder_of(cluster, "postgres-dump"), "orca-dump/all.sql")
    os.truncate(dump, dump.read_bytes().index(b"COPY public.orders"))
    assert "no new dump was made" in cluster.ctl("backup", "create", db.id, check=False).stderr
    cluster.ctl("start", db.id)
    refused = cluster.ctl("backup", "restore", "shop.postgres.2", "--yes", check=False, timeout=300)
    assert refused.returncode == 1 and "truncated or damaged" in refused.stderr and "hook" not in refused.stderr
    assert db.orders() == {1, 2}

    stop(db)
    (data / "global/pg_control").write_bytes(b"garbage")
    cluster.ctl("start", db.id, check=False)
    db.restore(good)
    assert db.orders() == {0, 1, 2}


@pytest.mark.long
def test_a_restore_follows_the_method_of_the_backup(cluster):
    db = Database(cluster, "postgres")
    with_dump = db.service(dump=True)
    with_snapshot = with_dump.replace('dump_volume = "postgres-dump"', 'engine = "postgres"')
    deploy(cluster, with_dump)
    db.create_orders(3)
    dump = db.back_up()
    db.query("delete from orders where id = 0;")
    deploy(cluster, with_snapshot)
    db.wait()
    snapshot = db.back_up()

    db.restore(dump)
    assert db.orders() == {0, 1, 2}
    deploy(cluster, with_dump)
    db.restore(snapshot)
    assert db.orders() == {1, 2}

    deploy(cluster, db.service())
    assert "mount its dump volume" in cluster.ctl("backup", "restore", dump, "--yes", check=False).stderr


@pytest.mark.long
@pytest.mark.parametrize("hooks", [False, True])
def test_the_data_may_be_in_an_image_volume_below_the_named_one(cluster, hooks):
    db = Database(cluster, "postgres")
    service = db.service_with_template_hooks() if hooks else db.service(dump=True)
    deploy(cluster, service.replace("/var/lib/postgresql/data", "/var/lib/postgresql"))
    db.create_orders(3)
    wait_for(lambda: "postgres.var.lib" in cluster.ctl("volume", "list").stdout, 60, every=0.5)

    backup = db.back_up()
    db.query("delete from orders;")
    db.restore(backup)
    assert db.orders() == {0, 1, 2}


def sql_tables(storage):
    """The dump reads the large table between the two that the writer changes."""
    return {"create": f"""create table orders (id int primary key) engine {storage}; create table receipts like orders;
                create table padding as select repeat('x', 300) as text from information_schema.collations a, information_schema.collations b limit 50000;""",
            "write": "insert into orders values (NUMBER); insert into receipts values (NUMBER); select 'ack NUMBER';",
            "read": "select (select count(*) from orders) - (select count(*) from receipts);"}


# mongodump reads four collections at a time, the largest first.
COLLECTIONS = {"create": """for (const name of 'abcd') db[name].insertMany(Array.from({length: 2000}, () => ({text: 'x'.repeat(4000)})));
                   db.orders.insertMany(Array.from({length: 3000}, () => ({})))""",
               "write": "db.orders.insertOne({}); db.receipts.insertOne({}); print('ack', NUMBER)",
               "read": "print(db.orders.countDocuments() - 3000 - db.receipts.countDocuments())"}


@pytest.mark.parametrize("engine, storage, hooks", [("mariadb", "MyISAM", True), long("mariadb", "Aria", False),
                                                    long("mysql", "MyISAM", False), long("mongodb", None, True), long("mongodb", None, False)])
def test_tables_without_transactions_are_consistent_under_writes(cluster, engine, storage, hooks):
    db = Database(cluster, engine)
    db.dialect = dataclasses.replace(db.dialect, **(sql_tables(storage) if storage else COLLECTIONS))
    deploy(cluster, db.service_with_template_hooks() if hooks else db.service(dump=True))
    db.create_orders()
    with db.writing() as acknowledged:
        wait_for(lambda: len(acknowledged) > 10, 90)
        backup = db.back_up()

    db.query(db.dialect.write.replace("NUMBER", "-1").split(";")[1])
    db.restore(backup)
    assert db.query(db.dialect.read) in (["0"], ["1"]), "every receipt has an order, and only the last order may lack its receipt"


@pytest.mark.parametrize("engine", ["mariadb", long("mysql")])
def test_a_dump_with_rounded_floats_or_without_invalid_views_is_incomplete(cluster, engine):
    db = Database(cluster, engine)
    deploy(cluster, db.service(dump=True))
    db.wait()
    db.query("""create table sizes (`a b` float, price float(9, 2)); create view valid as select count(*) from sizes;
        insert into sizes values (0.1, 1234567.89), (0, 0), (null, 1), (-19.99, 2), (1.23456e30, 3), (8, 4);""")
    db.back_up()

    db.query("insert into sizes values (1234567.89, 0); create table gone (id int); create view `st ale` as select id from gone; drop table gone;")
    done = cluster.ctl("backup", "create", db.id, check=False, timeout=200)
    assert done.returncode == 1 and "was saved" in done.stderr and "app.sizes.a b" in done.stderr and "app.st ale" in done.stderr, done.stderr

    db.query("delete from sizes;")
    assert "rounds FLOAT" in cluster.ctl("backup", "restore", db.id, "--yes", timeout=400).stderr
    assert db.query("select * from valid;") == ["7"]


def test_errors_of_the_engine_name_the_dump_and_the_password(cluster):
    db = Database(cluster, "mariadb")
    deploy(cluster, db.service(dump=True))
    db.wait()
    db.query("alter user root@localhost identified by 'changed';")

    backup = cluster.ctl("backup", "create", db.id, check=False, timeout=120).stderr
    assert "dumping the database" in backup and "hook" not in backup
    shell = cluster.ctl("db", "shell", db.id, "--", "-e", "select 1", check=False).stderr
    assert "using password: YES" in shell and "update its secret" in shell
    assert "42" in cluster.ctl("db", "shell", db.id, "--", "-pchanged", "-e", "select 6 * 7").stdout


@pytest.fixture(scope="module")
def released_programs(tmp_path_factory):
    root, programs = tmp_path_factory.mktemp("release"), tmp_path_factory.mktemp("bin")
    for package in packages_of("2da409d9").glob("*.deb"):
        subprocess.run(["dpkg", "-x", package, root], check=True, timeout=120)
    for path in root.rglob("orca*"):
        if path.is_file() and not path.is_symlink() and os.access(path, os.X_OK):
            path.rename(programs / path.name)
    return programs


def upgrade(c):
    c.stop()
    c.programs = BIN
    c.start()


@pytest.mark.long
@pytest.mark.timeout(2400)
@pytest.mark.parametrize("engine, name", [*((engine, engine) for engine in STATEMENTS), ("postgres", "gitea-db"), ("mariadb", "wordpress-db"), ("mysql", "ghost-db")])
def test_backups_of_the_earlier_release_are_partial_and_still_restore(released_programs, engine, name):
    statements = STATEMENTS[engine]
    has_root = name not in ("wordpress-db", "ghost-db")
    with Cluster(programs=released_programs) as c:
        db = Database(c, engine, name)
        deploy(c, db.service_with_template_hooks())
        db.create_orders(3)
        if has_root:
            db.query(statements["fill"])
        db.back_up()
        container = db.container()["Id"]

        upgrade(c)
        partial, = wait_for(lambda: [backup["id"] for backup in backups(c) if "partial" in backup["incomplete"]], 60, message="the backup is marked")
        assert db.container()["Id"] == container

        change = statements["change"] if has_root else "delete from orders; create table later (id int);"
        db.query(change)
        db.restore(db.id)
        assert db.orders() == {0, 1, 2} and "later" not in db.query(statements["tables"])
        assert not has_root or "later" in db.query(statements["databases"])

        lose_volumes(db)
        assert "restores the partial backup" in c.api("GET", "/api/v1/status").text
        db.restore(partial)
        wait_until_ready(db)
        assert db.orders() == {0, 1, 2}

        db.query(db.dialect.write.replace("NUMBER", "3"))
        complete = db.back_up()
        db.query(db.dialect.write.replace("NUMBER", "4"))
        db.restore(complete)
        assert db.orders() == {0, 1, 2, 3}
        assert PASSWORD not in c.logs()


@pytest.mark.long
@pytest.mark.timeout(2400)
def test_a_complete_backup_follows_the_upgrade(released_programs):
    with Cluster(programs=released_programs) as c:
        db = Database(c, "postgres")
        (c.infra / "cluster.toml").write_text(settings(local(c.dir / "disk"), more='verify = "never"\nschedule = "0 0 0 1 1 *"'))
        c.deploy("shop", db.service_with_template_hooks())
        db.back_up()

        upgrade(c)
        wait_for(lambda: states(c) == {"shop.postgres.1": "incomplete", "shop.postgres.2": "complete"}, 90, every=0.5)
        assert os.listdir(folder_of(c, "postgres-dump")) == ["orca-dump"]


@pytest.mark.long
@pytest.mark.timeout(2400)
@pytest.mark.parametrize("engine, name", [("mysql", "mysql"), ("mariadb", "wordpress-db")])
def test_views_that_a_partial_dump_cannot_restore_are_reported_and_kept(released_programs, engine, name):
    function = "create function twice(n int) returns int deterministic return 2 * n;"
    with Cluster(programs=released_programs) as c:
        db = Database(c, engine, name)
        deploy(c, db.service_with_template_hooks())
        db.create_orders(3)
        db.query(function + """create view doubled as select twice(id) as id from orders; create view largest as select max(id) from doubled;
            create view plain as select count(*) from orders;""")
        backup = db.back_up()
        db.query("drop function twice; delete from orders;")

        upgrade(c)
        warning = c.ctl("backup", "restore", backup, "--yes", timeout=400).stderr
        assert "views were not restored: `doubled` `largest` (" in warning and "/dump/skipped-views.sql" in warning
        assert db.query("select * from plain;") == ["3"]
        assert db.query(function + "\nsource /dump/skipped-views.sql\nselect * from largest;") == ["4"]


@pytest.mark.long
@pytest.mark.timeout(2400)
def test_redis_does_not_silently_ignore_a_backup_of_the_earlier_release(released_programs):
    with Cluster(programs=released_programs) as c:
        db = Database(c, "redis")
        deploy(c, db.service())
        db.wait()
        db.query("save")
        empty = db.back_up()
        db.create_orders(3)
        db.query("save")
        backup = db.back_up()

        upgrade(c)
        deploy(c, db.service().replace('["--requirepass"', '["--appendonly", "yes", "--requirepass"'))
        done = c.ctl("backup", "restore", backup, "--yes", check=False, timeout=200)
        assert done.returncode == 1 and "appendonly no" in done.stderr, done.stdout + done.stderr
        db.restore(empty)
