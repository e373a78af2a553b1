"""A single PostgreSQL in an image like Docker's gets another major version by `orcactl db upgrade`, and by no deploy."""
import json
import subprocess
import threading

import pytest
from backups import local, settings
from docker_images.engine_images import ENTRYPOINTS
from docker_images.postgres_majors import REPOSITORY, SERVICE, plain_images
from orca import APP, BIN, Cluster, docker, wait_for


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
            assert "without the data written since" in c.deploy("shop", service % names[1], check=False).stderr
            c.ctl("stop", "shop/db")
            c.deploy("shop", service % names[1])
    finally:
        docker("image", "rm", *names)


@pytest.fixture(scope="module")
def images():
    with plain_images():
        yield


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
    operation = shop.api("GET", "/api/v1/operations").json()["operations"][0]["id"]
    assert "Not healthy: shop/db is unavailable while its data is copied" in shop.ctl("status", check=False).stdout
    shop.ctl("operations", "cancel", operation)
    assert "cancelled" in shop.ctl("operations", "follow", operation, check=False).stderr
    assert by_network(shop, "select 1").returncode == 0

    sql(shop, "drop table waits; create table fails (id int check (current_setting('server_version_num') < '16')); insert into fails values (1)")
    failed = shop.ctl(*upgrade, check=False, timeout=300)
    assert failed.returncode == 1 and "violates check constraint" in failed.stderr and "unchanged and in use" in failed.stderr
    assert by_network(shop, "insert into orders values (1)").returncode == 0
    assert "data-17" not in shop.ctl("volume", "list").stdout and ":15" in (shop.infra / "services/shop/service.toml").read_text()
    assert [service["name"] for service in shop.api("GET", "/api/v1/status").json()["services"]] == ["db"]
    assert "failed: see `orcactl operations follow db-upgrade-" in shop.ctl("status", check=False).stdout


@pytest.mark.long
@pytest.mark.timeout(900)
def test_an_upgrade_returns_to_the_old_version_if_the_new_one_never_becomes_ready(images, cluster):
    probe = 'readiness = { exec = ["sh", "-c", "pg_isready -h 127.0.0.1 && grep -q 15 $PGDATA/PG_VERSION"], interval_secs = 1 }\n'
    cluster.deploy("shop", (SERVICE % f"{REPOSITORY}:15").replace('min_ready = "0s"', 'min_ready = "0s", timeout = "30s"') + probe)
    sql(cluster, "create table orders as select 7 as id")

    failed = run_upgrade(cluster, check=False)
    assert failed.returncode == 1 and "shop/db did not become ready" in failed.stderr and "unchanged and in use" in failed.stderr, failed.stderr
    wait_for(lambda: by_network(cluster, "select 1").returncode == 0, 60, every=0.5, message="the old database serves")
    wait_for(lambda: any(one["ready"] for one in cluster.instances("db")), 60, every=0.2, message="it is ready, as `db shell` requires")
    assert sql(cluster, "select id, left(version(), 13) from orders") == "7|PostgreSQL 15"
    assert "data-17" not in cluster.ctl("volume", "list").stdout
    cluster.ctl("-C", str(cluster.infra), "deploy")


@pytest.mark.long
@pytest.mark.timeout(900)
def test_a_failed_import_leaves_an_empty_destination_and_can_be_repeated(official_images, cluster):
    cluster.deploy("shop", official_service("17-plain") + official_service("15-plain", "old").replace('"word"', '"other"'))
    old = ["db", "shell", "shop/old", "--", "-c"]
    cluster.ctl(*old, "create role clerk; create table fails (id int check (current_setting('server_version_num') < '16')); insert into fails values (1)")

    failed = cluster.ctl("db", "import", "shop/db", "--from", "shop/old", "--yes", check=False, timeout=300)
    assert failed.returncode == 1 and "violates check constraint" in failed.stderr and "nothing was imported" in failed.stderr, failed.stderr
    assert sql(cluster, "select to_regclass('fails') is null, to_regrole('clerk') is null") == "t|t"
    cluster.ctl("exec", "shop/db", "--", "sh", "-c", "PGPASSWORD=word psql -h $(hostname) -U postgres -c 'select 1'")
    cluster.ctl("exec", "shop/old", "--", "psql", "-h", "127.0.0.1", "-U", "postgres", "-c", "drop table fails")

    cluster.ctl("db", "import", "shop/db", "--from", "shop/old", "--yes", timeout=300)
    assert sql(cluster, "select to_regrole('clerk')") == "clerk"


@pytest.fixture(scope="module")
def official_images(images, tmp_path_factory):
    """They start like the official image. Those with a second version in their tag contain an init script, as PostGIS does."""
    context = tmp_path_factory.mktemp("context")
    (context / "start").write_text((ENTRYPOINTS / "common.sh").read_text() + (ENTRYPOINTS / "postgres.sh").read_text())
    (context / "start").chmod(0o755)
    (context / "init.sql").write_text("create database template_gis is_template true; create extension pg_buffercache;")
    tags = ("15-plain", "17-plain", "15-3.5", "17-3.6")
    for tag in tags:
        script = "" if "plain" in tag else "COPY init.sql /docker-entrypoint-initdb.d/"
        (context / "Dockerfile").write_text(f'FROM {REPOSITORY}:{tag[:2]}\nCOPY start /\n{script}\nENTRYPOINT ["/start"]\nCMD ["-h", "0.0.0.0"]\n')
        docker("build", "-qt", f"{REPOSITORY}:{tag}", str(context))
    yield
    docker("image", "rm", *(f"{REPOSITORY}:{tag}" for tag in tags))


def official_service(tag, name="db", variables=""):
    return ((SERVICE % f"{REPOSITORY}:{tag}").replace('"db"', f'"{name}"').replace('"data:', f'"{name}-data:')
            + f'readiness = {{ exec = ["pg_isready", "-h", "127.0.0.1"], interval_secs = 1 }}\n[service.env]\nPOSTGRES_PASSWORD = "word"\n{variables}\n')


def run_upgrade(c, *options, check=True):
    return c.ctl("-C", str(c.infra), "db", "upgrade", "shop/db", "--to", "17", "--yes", *options, check=check, timeout=300)


@pytest.mark.long
@pytest.mark.timeout(900)
def test_md5_passwords_work_after_an_upgrade_and_members_refuse_them(official_images, cluster):
    cluster.deploy("shop", official_service("15-plain") + official_service("17-plain", "members", 'POSTGRES_MEMBERS = "1"'))
    sql(cluster, "set password_encryption = md5; create role app login password 'old'")
    run_upgrade(cluster)

    def logs_in(password):
        command = f"PGPASSWORD={password} psql -h $(hostname) -U app -c 'select 1' postgres"
        return cluster.ctl("exec", "shop/db", "--", "sh", "-c", command, check=False).returncode == 0
    assert logs_in("old") and not logs_in("wrong")

    refused = cluster.ctl("db", "import", "shop/members", "--from", "shop/db", "--yes", check=False)
    assert refused.returncode == 1 and "MD5 passwords, which members reject: app" in refused.stderr
    assert logs_in("old")


@pytest.mark.long
@pytest.mark.timeout(900)
def test_an_image_with_init_scripts_is_upgraded(official_images, cluster):
    cluster.deploy("shop", official_service("15-3.5"))
    sql(cluster, "create table orders as select 7 as id")
    assert "specify the new image with --image" in run_upgrade(cluster, check=False).stderr
    assert "--to is 17" in run_upgrade(cluster, "--image", f"{REPOSITORY}:15-plain", check=False).stderr

    run_upgrade(cluster, "--image", f"{REPOSITORY}:17-3.6")
    assert sql(cluster, "select id, left(version(), 13) from orders, pg_database where datname = 'template_gis'") == "7|PostgreSQL 17"
    assert ":17-3.6" in (cluster.infra / "services/shop/service.toml").read_text()


@pytest.mark.long
@pytest.mark.timeout(900)
def test_timescaledb_is_refused_before_anything_is_created(official_images, cluster):
    command = "cd /usr/lib/postgresql/15/lib && cp auto_explain.so timescaledb.so && exec /start -c shared_preload_libraries=timescaledb"
    cluster.deploy("shop", official_service("15-plain").replace("readiness", f'command = ["sh", "-c", "{command}"]\nreadiness'))
    assert "runs TimescaleDB" in run_upgrade(cluster, check=False).stderr
    assert "data-17" not in cluster.ctl("volume", "list").stdout


@pytest.mark.long
@pytest.mark.timeout(900)
def test_an_import_keeps_roles_that_another_superuser_has_granted(official_images, cluster):
    cluster.deploy("shop", official_service("17-plain") + official_service("17-plain", "old", 'POSTGRES_USER = "app"'))
    cluster.ctl("db", "shell", "shop/old", "--", "-c", "create role reader; grant pg_read_all_data to reader")
    cluster.ctl("db", "import", "shop/db", "--from", "shop/old", "--yes", timeout=300)
    assert sql(cluster, "select pg_has_role('reader', 'pg_read_all_data', 'member')") == "t"


@pytest.mark.long
@pytest.mark.timeout(900)
def test_a_dump_from_before_an_upgrade_restores(official_images, cluster):
    (cluster.infra / "cluster.toml").write_text(settings(local(cluster.dir / "disk")))
    cluster.deploy("shop", official_service("15-plain").replace("volumes = [", 'backup.dump_volume = "dump"\nvolumes = ["dump:/dump", '))
    sql(cluster, "create table orders as select 7 as id; create role boss superuser; create role reader; set role boss; grant pg_monitor to reader")
    cluster.ctl("backup", "create", "shop/db", timeout=300)
    run_upgrade(cluster)

    sql(cluster, "drop table orders")
    cluster.ctl("backup", "restore", "shop.db.1", "--yes", timeout=300)
    wait_for(lambda: by_network(cluster, "select 1").returncode == 0 and any(one["ready"] for one in cluster.instances("db")), 60, every=0.2)
    assert sql(cluster, "select id, pg_has_role('reader', 'pg_monitor', 'member') from orders") == "7|t"


def test_an_upgrade_does_not_discard_web_ui_edits(cluster):
    cluster.deploy("shop", SERVICE % APP + "replicas = 0\n")
    spec = cluster.service("db")["spec"] | {"env": {"MODE": "ui"}}
    cluster.ctl("deploys", cluster.api("POST", "/api/v1/deploy?edit=true", {"services": [spec]}).json()["deploy"], "--wait")

    refused = cluster.ctl("-C", str(cluster.infra), "db", "upgrade", "shop/db", "--to", "17", "--yes", check=False)
    assert refused.returncode == 1 and "but it lacks env.MODE" in refused.stderr


@pytest.mark.long
@pytest.mark.timeout(900)
def test_an_image_from_the_infra_directory_is_built_for_the_upgrade(images, cluster):
    """The service is declared like a member. tests/cluster/data/test_database_recovery.py upgrades real ones."""
    context = cluster.infra / "services/shop/db-image"
    context.mkdir(parents=True)
    (context / "Dockerfile").write_text(f"ARG MAJOR\nFROM {REPOSITORY}:$MAJOR\nRUN ln -s /bin/true /usr/local/bin/orca-postgres\n")
    cluster.deploy("shop", SERVICE.replace('image = "%s"', "identity = true").replace("postgresql/data", "postgresql")
                   + 'readiness = { exec = ["pg_isready", "-h", "127.0.0.1"], interval_secs = 1 }\nenv = { POSTGRES_MEMBERS = "1" }\n'
                   + '[service.build]\nin_infra = true\ncontext = "services/shop/db-image"\nargs = { MAJOR = "15" }\n', timeout=300)
    sql(cluster, "create table orders as select 7 as id")

    result = json.loads(run_upgrade(cluster, "-o", "json").stdout)
    assert result["ok"] and result["deployed"] == ["shop/db"] and result["services"][0]["service"] == "shop/db"
    assert sql(cluster, "select id, left(version(), 13) from orders") == "7|PostgreSQL 17"
    assert "Nothing to change" in cluster.ctl("-C", str(cluster.infra), "deploy").stdout


@pytest.mark.long
@pytest.mark.timeout(600)
@pytest.mark.parametrize("shell", ["sh", "bash"])
def test_a_terminated_command_does_not_crash_postgresql(images, shell):
    """As PID 1, the server inherits orphans."""
    def sleepers():
        return docker("top", container, "-o", "pid,args").count("sleep 987")

    script = "while :; do (sleep 987 | cat); touch /continued; done"
    with Cluster() as c:
        c.deploy("shop", SERVICE % f"{REPOSITORY}:15" + 'readiness = { exec = ["pg_isready", "-h", "127.0.0.1"], interval_secs = 1 }\n'
                 f'[[service.checks]]\nname = "slow"\nexec = ["{shell}", "-c", "{script.replace("987", "654")}"]\ninterval_secs = 1\ntimeout_secs = 1\n')
        container = c.containers("shop/db")[0]["Id"]
        sql(c, "create unlogged table cache as select 1")

        with subprocess.Popen([BIN / "orcactl", "exec", "shop/db", "--", shell, "-c", script], env=c.env, stdin=subprocess.DEVNULL) as client:
            wait_for(sleepers, 30, every=0.2, message="the command runs")
            client.kill()
        wait_for(lambda: not sleepers(), 30, every=0.2, message="the command is terminated")
        wait_for(lambda: "slow" in c.ctl("status", check=False).stdout, 60, every=0.5, message="the check has timed out")

        assert sql(c, "select count(*) from cache") == "1"
        assert "continued" not in docker("exec", container, "ls", "/")
        assert "terminated by signal" not in c.ctl("logs", "shop/db").stdout
