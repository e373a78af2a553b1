"""A rename, job or sidecar never runs two database servers on one volume."""
import re

import pytest

from databases.engines import Database
from orca import docker

pytestmark = [pytest.mark.long, pytest.mark.timeout(300)]

SLOW_STOP = 'stop_signal = "SIGHUP"\nstop_grace = "5s"\n'  # PostgreSQL only reloads its configuration


def test_a_renamed_database_starts_after_the_old_one_has_exited(cluster):
    old, new = Database(cluster, "postgres", "db"), Database(cluster, "postgres", "pg")
    cluster.deploy("shop", old.service() + SLOW_STOP)
    old.create_orders(20)
    container = old.container()["Id"]

    renamed = new.service().replace("pg-data", "db-data")
    cluster.write("shop", renamed)
    for command in ["deploy"], ["plan"], ["plan", "--rehearse"]:
        refused = cluster.ctl("-C", str(cluster.infra), *command, check=False)
        assert refused.returncode and "shop/db already uses it" in refused.stderr and "--prune" in refused.stderr, refused

    cluster.deploy("shop", renamed, "--prune", "--yes")
    new.container()
    assert container not in str(docker("ps", "-q", "--no-trunc"))
    assert new.orders() == set(range(20))

    refused = cluster.ctl("undelete", "shop/db", check=False)
    assert refused.returncode and "shop/pg already uses it" in refused.stderr, refused


def test_jobs_and_sidecars_start_no_second_server(cluster):
    db = Database(cluster, "postgres", "db")
    on_data = f'image = "{db.image}"\nvolumes = ["db-data:{db.dialect.directory}"]\n'
    client = f'[[service.containers]]\nname = "client"\n{on_data}command = ["sh", "-c", "trap exit TERM; sleep 999 & wait"]\n'
    job = f'[[job]]\nname = "second"\nschedule = "0 0 29 2 *"\n{on_data}'
    cluster.deploy("shop", db.service())
    db.create_orders(20)
    cluster.deploy("shop", db.service() + client + job)

    refused = cluster.ctl("job", "run", "shop/second", check=False)
    assert refused.returncode and "same data directory" in refused.stdout + refused.stderr, refused

    impatient = db.service().replace("min_ready", 'timeout = "15s", min_ready')
    cluster.write("shop", f'{impatient}[[service.containers]]\nname = "server"\n{on_data}{job}')
    failed = cluster.ctl("-C", str(cluster.infra), "deploy", check=False, timeout=120)
    assert failed.returncode and "same data directory" in failed.stdout + failed.stderr, failed

    cluster.deploy("shop", db.service() + job)
    assert db.orders() == set(range(20))


def on_host_path(cluster, db, name):
    """Returns a bind mount of a directory below host/, and creates host/data and the symbolic link host/link."""
    host = cluster.dir / "host"
    if not host.exists():
        (host / "data").mkdir(parents=True)
        (host / "link").symlink_to("data")
        (cluster.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[policy]\nallow_host_paths = ["{host}"]\n')
    return f'mounts = [{{ source = "{host / name}", target = "{db.dialect.directory}", read_only = false, shared = true }}]\n'


def without_volume(db):
    return re.sub("volumes = .*\n", "", db.service())


def test_a_job_starts_no_second_server_on_another_node_or_through_a_link(cluster):
    db = Database(cluster, "postgres", "db")
    service = without_volume(db) + on_host_path(cluster, db, "data") + 'placement.node = "n1"\n'
    job = f'[[job]]\nschedule = "0 0 29 2 *"\nimage = "{db.image}"\ntimeout = "20s"\n'
    anywhere = job + 'name = "anywhere"\n' + on_host_path(cluster, db, "data")
    linked = job + 'name = "linked"\nplacement.node = "n1"\n' + on_host_path(cluster, db, "link")
    cluster.join("n2")
    cluster.deploy("shop", service + anywhere + linked)
    db.create_orders(20)

    def expect_refusal(name):
        refused = cluster.ctl("job", "run", f"shop/{name}", check=False)
        assert refused.returncode and "same data directory" in refused.stdout + refused.stderr, refused

    expect_refusal("anywhere")
    expect_refusal("linked")
    assert db.orders() == set(range(20))


def test_a_blue_green_database_on_a_bind_mount_is_replaced_stop_first(cluster):
    db = Database(cluster, "postgres", "db")
    service = without_volume(db).replace("min_ready", 'strategy = "blue-green", timeout = "30s", min_ready') + on_host_path(cluster, db, "link")
    assert "is stopped before its replacement starts" in cluster.deploy("shop", service).stderr
    db.create_orders(20)

    cluster.deploy("shop", service + 'stop_grace = "20s"\n')
    assert len(cluster.running("shop/db")) == 1 and db.orders() == set(range(20))
