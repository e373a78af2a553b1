"""Renaming a database service never runs two servers on its volume."""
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
