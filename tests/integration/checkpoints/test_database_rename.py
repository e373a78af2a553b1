"""A rename, job or sidecar never runs two database servers on one volume."""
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
