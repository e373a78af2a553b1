"""A restore reports settings that have changed since the backup and no longer fit its data."""
import pytest
from backups import deploy, local, settings
from databases.engines import Database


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


@pytest.mark.long
@pytest.mark.parametrize("engine", ["postgres", "mariadb", "mongodb"])
def test_a_password_that_was_rotated_since_is_reported(cluster, engine):
    _, backup = backed_up(cluster, engine)
    assert "Warning" not in cluster.ctl("backup", "restore", backup, "--yes", timeout=200).stderr

    cluster.ctl("secrets", "set", "PASSWORD", "rotated-word", "-p", "shop")
    assert "rejects the current password" in cluster.ctl("backup", "restore", backup, "--yes", timeout=200).stderr
