"""A single PostgreSQL in an image like Docker's gets another major version by `orcactl db upgrade`, and by no deploy."""
import os
import subprocess
import threading

import pytest
from docker_images.debian_image import debian_13_image
from orca import APP, BIN, Cluster, docker, wait_for

REPOSITORY = f"orca-test/{os.getpid()}/postgres"
SERVICE = """[[service]]
name = "db" # stays
image = "%s"
volumes = ["data:/var/lib/postgresql/data"]
deploy = { min_ready = "0s" }
stop_signal = "SIGINT"
"""
DOCKERFILE = """FROM %s
RUN cd /etc/apt/sources.list.d && cp older.list.off older.list && apt-get update && apt-get install -y --no-install-recommends postgresql-15 postgresql-17
ARG MAJOR
ENV PATH=/usr/lib/postgresql/$MAJOR/bin:$PATH PGDATA=/var/lib/postgresql/data
RUN install -d -m 700 -o postgres $PGDATA
CMD [ -s $PGDATA/PG_VERSION ] || { runuser -u postgres -- initdb -A trust && echo host all all all trust >>$PGDATA/pg_hba.conf; }; \\
    exec setpriv --reuid postgres --regid postgres --init-groups postgres -h '*'
"""


def test_another_major_version_on_the_same_volume_is_refused():
    service = SERVICE + 'stop_grace = "0s"\n'
    names = [f"{REPOSITORY}:{tag}" for tag in ("16.3", "16.4", "17")]
    for name in names:
        docker("tag", APP, name)
    try:
        with Cluster() as c:
            c.deploy("shop", service % names[0])
            c.deploy("shop", service % names[1])
            refused = c.deploy("shop", service % names[2], check=False)
            assert refused.returncode == 1 and "service.toml:3" in refused.stderr and "`orcactl db upgrade shop/db --to 17`" in refused.stderr
            c.deploy("shop", service.replace('"data:', '"data-17:') % names[2])
            assert "without what was written since" in c.deploy("shop", service % names[1], check=False).stderr
            c.ctl("stop", "shop/db")
            c.deploy("shop", service % names[1])
    finally:
        docker("image", "rm", *names)


@pytest.fixture(scope="module")
def images():
    for major in (15, 17):
        subprocess.run(["docker", "build", "-qt", f"{REPOSITORY}:{major}", "--build-arg", f"MAJOR={major}", "-"], input=DOCKERFILE % debian_13_image(), text=True, check=True)
    yield
    docker("image", "rm", "--no-prune", f"{REPOSITORY}:15", f"{REPOSITORY}:17")


@pytest.fixture
def shop(images):
    with Cluster() as c:
        c.deploy("shop", SERVICE % f"{REPOSITORY}:15" + 'readiness = { exec = ["pg_isready", "-h", "127.0.0.1"], interval_secs = 1 }\n')
        sql(c, "create table orders (id int)")
        yield c


def sql(c, statement):
    return c.ctl("db", "shell", "shop/db", "--", "-XqAt", "-c", statement).stdout.strip()


def by_network(c, statement):
    return c.ctl("exec", "shop/db", "--", "psql", "-h", "127.0.0.1", "-U", "postgres", "-c", statement, check=False)


@pytest.mark.long
@pytest.mark.timeout(900)
def test_an_upgrade_keeps_every_acknowledged_row(shop):
    acknowledged, done = [], threading.Event()

    def write():
        number = 0
        while not done.wait(0.02):
            number += 1
            if by_network(shop, f"insert into orders values ({number})").returncode == 0:
                acknowledged.append(number)
    writer = threading.Thread(target=write)
    writer.start()
    try:
        shop.ctl("-C", str(shop.infra), "db", "upgrade", "shop/db", "--to", "17", "--yes", timeout=300)
    finally:
        done.set()
        writer.join()
    assert acknowledged and set(acknowledged) <= set(map(int, sql(shop, "select id from orders").split()))
    assert sql(shop, "show server_version").startswith("17")
    assert (shop.infra / "services/shop/service.toml").read_text().startswith(SERVICE.replace('"data:', '"data-17:') % f"{REPOSITORY}:17")
    assert "shop/data " in shop.ctl("volume", "list").stdout and "db-upgrade" not in shop.ctl("status", check=False).stdout


@pytest.mark.long
@pytest.mark.timeout(900)
def test_after_a_failed_or_killed_upgrade_the_old_database_serves(shop):
    upgrade = ["-C", str(shop.infra), "db", "upgrade", "shop/db", "--to", "17", "--yes"]
    sql(shop, "create function slow(int) returns bool language sql as 'select pg_sleep(current_setting($$server_version_num$$)::int / 160000 * 60) is not null'")
    sql(shop, "create table waits (id int check (slow(id))); insert into waits values (1)")
    with subprocess.Popen([BIN / "orcactl", *upgrade], env=shop.env) as running:
        wait_for(lambda: "rejects connection" in by_network(shop, "select 1").stderr, 120, every=0.2, message="clients are locked out")
        running.kill()
    wait_for(lambda: by_network(shop, "select 1").returncode == 0, 30, every=0.2, message="clients are served again")
    assert "orcactl rm --purge shop/db-upgrade" in shop.ctl(*upgrade, check=False).stderr

    shop.ctl("rm", "--purge", "shop/db-upgrade", "--yes")
    assert "orcactl volume rm shop/data-17" in shop.ctl(*upgrade, check=False).stderr
    wait_for(lambda: shop.ctl("volume", "rm", "shop/data-17", "--yes", check=False).returncode == 0, 60, every=0.5, message="the new volume is removed")
    sql(shop, "drop table waits; create table fails (id int check (current_setting('server_version_num') < '16')); insert into fails values (1)")
    failed = shop.ctl(*upgrade, check=False, timeout=300)
    assert failed.returncode == 1 and "violates check constraint" in failed.stderr and "unchanged and in use" in failed.stderr
    assert by_network(shop, "insert into orders values (1)").returncode == 0
