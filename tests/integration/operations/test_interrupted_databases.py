"""Database operations complete or clean up after their client or the leading master is killed, in every phase."""
import contextlib
import itertools
import os
import shutil
import subprocess
import threading
import time

import pytest
from backups import container, wait_for_archived_backup
from docker_images.postgres_majors import REPOSITORY, SERVICE, member_image, plain_images
from interruptions import ON_WORKER, VICTIMS, in_phase, new_site
from orca import docker, wait_for

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]
READY = 'readiness = { exec = ["pg_isready", "-h", "127.0.0.1"], interval_secs = 1 }\n'
# Loading this table takes three seconds, so that the copy is interrupted halfway.
TABLES = """create role clerk; create table orders (id int);
create function slow(int) returns bool language sql as 'select pg_sleep(3 * (current_setting($$application_name$$) = $$orca-import$$)::int) is not null';
create table waits (id int check (slow(id))); insert into waits values (1)"""
FAILS = "create table fails (id int check (current_setting('server_version_num') < '16')); insert into fails values (1)"
numbers = itertools.count(1)


@pytest.fixture(scope="module")
def site():
    with plain_images(), new_site() as running:
        yield running


@pytest.fixture
def project(site):
    name = f"p{next(numbers)}"
    yield name
    site.c.api("DELETE", f"/api/v1/projects/{name}?purge=true")
    shutil.rmtree(site.c.infra / "services" / name)


def database(name, major):
    return (SERVICE % f"{REPOSITORY}:{major}").replace('"db"', f'"{name}"').replace('"data:', f'"{name}-data:') + READY + ON_WORKER


def sql(site, name, statement):
    """It connects over TCP, like the clients that a copy blocks."""
    return wait_for(lambda: psql(site, name, statement), 60, every=0.2, message=f"{name} accepts clients").stdout.strip()


def psql(site, name, statement):
    for one in site.c.running(name):
        done = subprocess.run(["docker", "exec", one["Id"], "psql", "-XqAt", "-h", "127.0.0.1", "-U", "postgres", "-c", statement], capture_output=True, text=True, check=False)
        return done if done.returncode == 0 else None
    return None


@contextlib.contextmanager
def writing(site, name, step=1):
    """Yields the rows whose insertion was acknowledged. The writer needs no master. With a negative step, the table need not exist yet."""
    acknowledged, done = set(), threading.Event()

    def write():
        for number in itertools.count(step, step):
            if psql(site, name, f"insert into orders values ({number})"):
                acknowledged.add(number)
            if done.wait(0.2):
                return
    writer = threading.Thread(target=write)
    writer.start()
    try:
        wait_for(lambda: acknowledged or step < 0, message="the first write")
        yield acknowledged
    finally:
        done.set()
        writer.join()


def orders(site, name):
    return set(map(int, sql(site, name, "select id from orders").split()))


@pytest.mark.parametrize("victim", VICTIMS)
@pytest.mark.parametrize("phase", ["check", "prepare", "inspect", "lock", "copy", "verify", "stop", "switch"])
def test_an_upgrade_completes(site, project, phase, victim):
    c, db = site.c, f"{project}/db"
    c.deploy(project, database("db", 15), db)
    sql(site, db, TABLES)
    upgrade = ["db", "upgrade", db, "--to", "17", "--yes"]
    with writing(site, db) as acknowledged:
        operation = site.interrupt(victim, "db-upgrade", upgrade, copying if phase == "copy" else in_phase(phase))

    assert operation["state"] == "succeeded", operation
    assert acknowledged <= orders(site, db)
    assert sql(site, db, "select count(*), left(version(), 13) from waits") == "1|PostgreSQL 17"
    assert site.services(project) == ["db"] and site.volumes(project) == ["db-data", "db-data-17"]

    outdated = c.ctl("-C", str(c.infra), "deploy", db, check=False)
    assert outdated.returncode == 1 and "without the data written since the upgrade" in outdated.stderr
    c.ctl("-C", str(c.infra), *upgrade)
    assert "Nothing to change" in c.ctl("-C", str(c.infra), "deploy", db).stdout


def copying(operation):
    return operation["phase"] == "copy" and operation["database"]["bytes"] > 0


@pytest.mark.parametrize("victim", VICTIMS)
def test_a_failed_upgrade_cleans_up(site, project, victim):
    db = f"{project}/db"
    site.c.deploy(project, database("db", 15), db)
    sql(site, db, f"create table orders (id int); {FAILS}")
    with writing(site, db) as acknowledged:
        operation = site.interrupt(victim, "db-upgrade", ["db", "upgrade", db, "--to", "17", "--yes"], in_phase("cleanup"))

    assert operation["state"] == "failed" and "violates check constraint" in operation["error"], operation
    assert acknowledged <= orders(site, db)
    assert site.services(project) == ["db"] and site.volumes(project) == ["db-data"]


def test_an_upgrade_stops_when_its_token_is_deleted(site, project):
    c, db = site.c, f"{project}/db"
    c.deploy(project, database("db", 15), db)
    sql(site, db, TABLES.replace("3 *", "600 *"))
    token = c.api("POST", "/api/v1/tokens", {"name": project, "role": "deployer", "projects": [project]}).json()["value"]
    started = [c.api("POST", f"/api/v1/services/db/database-upgrade?project={project}", {"to": 17}, token=token).json()["id"] for _ in range(2)]
    assert started[0] == started[1], "the second request attaches"
    wait_for(lambda: copying(site.operation(started[0])), 120, every=0.2)

    c.ctl("token", "rm", project, "--yes")
    assert f"token {project} was deleted" in site.ended(started[0])["error"]
    assert sql(site, db, "select left(version(), 13)") == "PostgreSQL 15"
    assert site.services(project) == ["db"] and site.volumes(project) == ["db-data"]


@pytest.fixture
def pair(site, project):
    """The source and the destination of an import."""
    old, new = f"{project}/old", f"{project}/new"
    site.c.deploy(project, database("old", 15) + database("new", 17), old, new)
    return old, new


def is_empty(site, name):
    return sql(site, name, "select to_regclass('orders') is null and to_regrole('clerk') is null") == "t"


@pytest.mark.parametrize("victim", VICTIMS)
@pytest.mark.parametrize("phase", ["check", "inspect", "reserve", "lock", "copy", "verify", "stop", "release", "cleanup"])
def test_an_import_completes_or_cleans_up(site, pair, phase, victim):
    old, new = pair
    sql(site, old, f"create role clerk; create table orders (id int); {FAILS}" if phase == "cleanup" else TABLES)
    reached = copying if phase == "copy" else in_phase(phase)

    # The second writer succeeds as soon as the destination lets it into the copied table.
    with writing(site, old) as acknowledged, writing(site, new, -1) as early:
        operation = site.interrupt(victim, "db-import", ["db", "import", new, "--from", old, "--yes"], reached)

    if phase == "cleanup":
        assert operation["state"] == "failed" and "nothing was imported" in operation["steps"][-1]["detail"], operation
        assert acknowledged <= orders(site, old) and not early and is_empty(site, new)
    else:
        assert operation["state"] == "succeeded", operation
        assert acknowledged | early <= orders(site, new) and sql(site, new, "select count(*) from waits") == "1"
        assert not site.c.running(old)
    sql(site, new, "create table writable ()")


def start_slow_import(site, old, new):
    """Returns the operation once the destination has the table orders, and is busy with the last table."""
    sql(site, old, TABLES.replace("3 *", "600 *"))
    project, name = new.split("/")
    started = site.c.api("POST", f"/api/v1/services/{name}/database-import?project={project}", {"from": old}).json()["id"]
    wait_for(lambda: locally(site, new, "select count(*) from pg_stat_activity where wait_event = 'PgSleep'").stdout == "1\n", 120, every=0.2)
    return started


def locally(site, name, statement):
    return site.c.ctl("db", "shell", name, "--", "-XqAt", "-c", statement, check=False)


def cancel(site, name):
    site.c.ctl("operations", "cancel", name)
    return site.ended(name)


def test_a_cancelled_import_empties_its_destination_and_can_be_repeated(site, pair):
    old, new = pair
    name = start_slow_import(site, old, new)
    for one in pair:
        assert not psql(site, one, "select 1")
        assert "read-only transaction" in locally(site, one, "insert into orders values (1)").stderr

    assert cancel(site, name)["state"] == "cancelled" and is_empty(site, new)
    assert locally(site, old, "drop table waits; insert into orders values (2)").returncode == 0
    site.c.ctl("db", "import", new, "--from", old, "--yes", timeout=300)
    assert locally(site, new, "insert into orders values (3)").returncode == 0 and orders(site, new) == {2, 3}


def dumps(site, name):
    return {line.split()[0] for line in docker("top", site.c.running(name)[0]["Id"], "-o", "pid,comm").splitlines() if "pg_dump" in line}


def test_a_copy_resumes_after_stalls_and_failovers(site, pair):
    """Each row takes a millisecond to load while the file /tmp/slow exists, so every interruption loses data in transit."""
    def advances():
        before = site.operation(name)["database"]["bytes"]
        wait_for(lambda: site.operation(name)["database"]["bytes"] > before, 90, every=0.2, message="the copy advances")
        assert dumps(site, old) == first, site.operation(name)

    old, new = pair
    target = site.c.running(new)[0]["Id"]
    docker("exec", target, "touch", "/tmp/slow")
    sql(site, old, """create function slow() returns bool language sql as $$select pg_stat_file('/tmp/slow', true) is null or pg_sleep(0.001) is not null$$;
        create table wide (id int, words text check (slow())); insert into wide select n, repeat(md5(n::text), 8) from generate_series(1, 400000) n""")
    digest = "select count(*), md5(string_agg(id || words, '' order by id)) from wide"
    expected = sql(site, old, digest)

    project, service = new.split("/")
    name = site.c.api("POST", f"/api/v1/services/{service}/database-import?project={project}", {"from": old}).json()["id"]
    wait_for(lambda: site.operation(name)["database"]["bytes"] > 1 << 20, 120, every=0.2, message="the table is being copied")
    first = dumps(site, old)

    for daemon in ("agent", "apiserver", "scheduler", "store", "agent"):
        leader = site.choose_survivor()
        with (site.worker if daemon == "agent" else leader).frozen(daemon):
            time.sleep(7)  # outlasts the heartbeats and the leader's lease
        advances()
    with site.without_leader():
        advances()
        docker("exec", target, "rm", "/tmp/slow")
        assert site.ended(name)["state"] == "succeeded"
    assert sql(site, new, digest) == expected


@pytest.mark.parametrize("end", ["cancel", "agent"])
def test_an_interrupted_dump_does_not_crash_the_source(site, pair, end):
    """A crash would empty the unlogged table. Its size keeps pg_dump running while the destination is busy."""
    old, new = pair
    sql(site, old, "create unlogged table wide as select repeat('x', 1000) from generate_series(1, 100000)")
    name = start_slow_import(site, old, new)
    first = dumps(site, old)
    assert len(first) == 2

    if end == "agent":
        site.restart_agent()
        wait_for(lambda: not first & dumps(site, old), 120, every=0.2, message="the first dump is terminated")
    assert cancel(site, name)["state"] == "cancelled"
    wait_for(lambda: not dumps(site, old), 30, every=0.2, message="no dump is left")
    assert sql(site, old, "select count(*) from wide") == "100000"


@pytest.mark.parametrize("end", ["cancel", "agent"])
def test_an_import_keeps_a_destination_whose_lock_was_lost(site, pair, end):
    old, new = pair
    name = start_slow_import(site, old, new)
    locally(site, new, "select pg_reload_conf()")
    sql(site, new, "insert into orders values (7)")

    if end == "cancel":
        operation = cancel(site, name)
    else:
        site.restart_agent()
        operation = site.ended(name)

    assert operation["state"] == "failed" and "give it a new volume" in operation["steps"][-1]["detail"], operation
    assert orders(site, new) == {7}
    sql(site, old, "insert into orders values (8)")


def test_an_import_keeps_the_earlier_objects_of_its_destination(site, pair):
    old, new = pair
    sql(site, new, "create function mine() returns int language sql as 'select 7'")
    assert cancel(site, start_slow_import(site, old, new))["state"] == "failed"
    assert sql(site, new, "select mine()") == "7"


@pytest.fixture(scope="module")
def archived(site, tmp_path_factory):
    """shop/db is a member with an archive and one table."""
    c, archive = site.c, tmp_path_factory.mktemp("archive")
    os.chown(archive, 999, 999)
    (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[policy]\nallow_host_paths = ["{archive}"]\n')
    c.ctl("-C", str(c.infra), "db", "create", "postgres", "db", "-p", "shop", "--replicas", "1", "--archive", str(archive))
    folder = c.infra / "services/shop"
    c.ctl("secrets", "import", "-f", str(folder / ".env"), "-p", "shop")
    (folder / "db-image/Dockerfile").write_text(f"FROM {member_image()}\n")
    c.deploy("shop", (folder / "service.toml").read_text().replace("identity = true\n", "identity = true\n" + ON_WORKER), timeout=300)

    wait_for_archived_backup(c)
    docker("exec", container(c)["Id"], "psql", "-c", "create table orders as select 7 as id")
    return site


@pytest.mark.parametrize("victim", VICTIMS)
@pytest.mark.parametrize("phase", ["archive", "start"])
def test_a_point_in_time_restore_completes(archived, phase, victim):
    c, name = archived.c, f"{phase}-{victim}"
    restore = ["db", "restore", "shop/db", "--to", "latest", "--name", name]

    def repeat(_):
        again = c.ctl("-C", str(c.infra), *restore, timeout=300)
        assert "is already restoring" in again.stderr and "volume rm" not in again.stderr
    operation = archived.interrupt(victim, "db-restore", restore, in_phase(phase), repeat if victim == "client" else None)

    assert operation["state"] == "succeeded", operation
    assert docker("exec", container(c, name)["Id"], "psql", "-XqAtc", "select id from orders") == "7"
    assert "Nothing to change" in c.ctl("-C", str(c.infra), "deploy", f"shop/{name}").stdout
    c.ctl("stop", f"shop/{name}")


def test_a_restore_uploads_mounted_files_that_were_never_deployed(archived):
    c = archived.c
    file = c.infra / "services/shop/service.toml"
    before = file.read_text()
    (c.infra / "note.txt").write_text("new")
    file.write_text(before.replace("[[service.mounts]]\n", '[[service.mounts]]\nsource = "./note.txt"\ntarget = "/note.txt"\n[[service.mounts]]\n', 1))
    try:
        c.ctl("-C", str(c.infra), "db", "restore", "shop/db", "--to", "latest", "--name", "mounted", timeout=300)
        assert docker("exec", container(c, "mounted")["Id"], "cat", "/note.txt") == "new"
        c.ctl("stop", "shop/mounted")
    finally:
        file.write_text(before)


def test_a_restore_that_has_cleaned_up_reverts_its_secrets(archived):
    c = archived.c
    key = c.ctl("git", "key").stdout.splitlines()[-1]
    before, after = (subprocess.run(["age", "--armor", "-r", key], input=f'NOTE = "{value}"', text=True, check=True, capture_output=True).stdout for value in "ab")
    assert c.api("POST", "/api/v1/secrets/encrypted?project=shop", {"file": before}).json()["changed"] == ["NOTE"]

    file = c.infra / "services/shop/secrets.enc.toml"
    file.write_text(after)
    try:
        failed = c.ctl("-C", str(c.infra), "db", "restore", "shop/db", "--to", "2020-01-01 00:00:00Z", "--name", "never", check=False, timeout=600)
    finally:
        file.unlink()
    assert failed.returncode == 1 and "secret shop/NOTE is restored to its previous value" in failed.stderr, failed.stderr


@pytest.mark.parametrize("victim", VICTIMS)
def test_a_cancelled_point_in_time_restore_cleans_up(archived, victim):
    name = f"early-{victim}"

    def cancel_then_clean_up(operation):
        if operation["database"]["deploy"] and operation["cancellable"]:
            archived.survivor.api("POST", f"/api/v1/operations/{operation['id']}/cancel")
        return operation["phase"] == "cleanup"
    operation = archived.interrupt(victim, "db-restore", ["db", "restore", "shop/db", "--to", "2020-01-01 00:00:00Z", "--name", name], cancel_then_clean_up)

    assert operation["state"] == "cancelled", operation
    assert name not in archived.services("shop") and f"{name}-data-17" not in archived.volumes("shop")
