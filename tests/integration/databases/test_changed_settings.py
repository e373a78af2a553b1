"""A restore reports settings that have changed since the backup and no longer fit its data."""
import pathlib

import pytest
from backups import deploy, folder_of, local, settings
from databases.engines import Database
from orca import wait_for


def backed_up(c, engine):
    db = Database(c, engine)
    deploy(c, settings(local(c.dir / "disk")), db.service())
    db.create_orders(3)
    return db, db.back_up()


def test_redis_that_ignores_the_restored_keys_fails_the_restore(cluster):
    db, backup = backed_up(cluster, "redis")
    cluster.deploy("shop", db.service().replace('["--requirepass"', '["--appendonly", "yes", "--requirepass"'))

    done = cluster.ctl("backup", "restore", backup, "--yes", check=False, timeout=200)
    assert done.returncode == 1 and "appendonly no" in done.stderr, done.stdout + done.stderr

    cluster.deploy("shop", db.service())
    db.restore(backup)
    assert db.orders() == {0, 1, 2}


@pytest.mark.timeout(900)
@pytest.mark.parametrize("engine", ["postgres", pytest.param("mariadb", marks=pytest.mark.long)])
def test_a_server_that_initializes_a_new_database_does_not_pass(cluster, engine):
    db, backup = backed_up(cluster, engine)
    old, new = {"postgres": ("env = {", 'env = { PGDATA = "/var/lib/postgresql/data/pgdata",'), "mariadb": (":/var/lib/mysql", ":/srv")}[engine]
    cluster.deploy("shop", db.service().replace(old, new))

    verification = cluster.ctl("backup", "verify", backup, check=False, timeout=300)
    assert "initialized a new database" in verification.stderr or "was not tested" in verification.stdout, verification.stdout + verification.stderr
    done = cluster.ctl("backup", "restore", backup, "--yes", check=False, timeout=300)
    assert done.returncode == 1 and "initialized a new database" in done.stderr, done.stdout + done.stderr


def break_bgsave(db):
    """The server cannot rename its temporary file to a directory."""
    pathlib.Path(folder_of(db.cluster, f"{db.name}-data"), "dump.rdb").mkdir()


@pytest.mark.parametrize("engine", ["redis", pytest.param("valkey", marks=pytest.mark.long)])
def test_the_append_only_file_suffices_if_bgsave_fails(cluster, engine):
    db = Database(cluster, engine)
    service = db.service('command = ["--requirepass", "${secrets.PASSWORD}", "--appendonly", "yes"]\nstop_signal = "SIGKILL"')
    deploy(cluster, settings(local(cluster.dir / "disk")), service)
    db.create_orders(3)
    break_bgsave(db)

    db.back_up()
    assert "rdb_last_bgsave_status:err" in db.query("info persistence")
    backup = db.back_up()
    db.restore(backup)
    assert db.orders() == {0, 1, 2}

    cluster.deploy("shop", service.replace('"--appendonly", "yes"', '"--dbfilename", "other.rdb"'))
    done = cluster.ctl("backup", "restore", backup, "--yes", check=False, timeout=200)
    assert done.returncode == 1 and "appendonly yes" in done.stderr, done.stdout + done.stderr


@pytest.mark.long
def test_an_append_only_file_that_the_next_start_ignores_does_not_suffice(cluster):
    db = Database(cluster, "redis")
    deploy(cluster, settings(local(cluster.dir / "disk")), db.service())
    db.create_orders(3)
    db.query("config set appendonly yes")
    break_bgsave(db)

    done = cluster.ctl("backup", "create", db.id, check=False)
    assert done.returncode == 1 and "could not save" in done.stderr and "hook" not in done.stderr


@pytest.mark.long
@pytest.mark.timeout(900)  # On a new machine, this includes building the image.
@pytest.mark.parametrize("engine", ["postgres", "mariadb", "mongodb"])
def test_a_password_that_was_rotated_since_is_reported(cluster, engine):
    _, backup = backed_up(cluster, engine)
    assert "Warning" not in cluster.ctl("backup", "restore", backup, "--yes", timeout=200).stderr

    cluster.ctl("secrets", "set", "PASSWORD", "rotated-word", "-p", "shop")
    assert "rejects the current password" in cluster.ctl("backup", "restore", backup, "--yes", timeout=200).stderr


@pytest.mark.parametrize("option", ['"--dir", "/tmp"', pytest.param('"--dbfilename", "other.rdb"', marks=pytest.mark.long)], ids=["dir", "dbfilename"])
def test_redis_that_starts_empty_beside_the_restored_files_does_not_pass(cluster, option):
    db, backup = backed_up(cluster, "redis")
    cluster.deploy("shop", db.service().replace('["--requirepass"', f'[{option}, "--requirepass"'))

    for command in (("verify", backup), ("restore", backup, "--yes")):
        done = cluster.ctl("backup", *command, check=False, timeout=200)
        assert done.returncode == 1 and "/data/dump.rdb" in done.stderr, done.stdout + done.stderr


def test_a_stopped_redis_restores_after_a_switch_to_appendonly(cluster):
    db, _ = backed_up(cluster, "redis")
    db.query("config set appendonly yes")
    wait_for(lambda: {"aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0"} <= set(db.query("info persistence")), 30)
    cluster.deploy("shop", db.service().replace('["--requirepass"', '["--appendonly", "yes", "--requirepass"'))

    cluster.ctl("stop", db.id)
    wait_for(lambda: not cluster.containers(db.id), 60)
    backup = db.back_up()
    cluster.ctl("start", db.id)

    db.restore(backup)
    assert db.orders() == {0, 1, 2}
