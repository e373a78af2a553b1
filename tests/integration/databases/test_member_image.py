"""The PostgreSQL member image with the real Patroni and pgBackRest: full volumes, absent replicas, and the recovery from its archive."""
import json
import os
import re
import shutil
import subprocess

import pytest
from backups import inside, local, settings, wait_for_archived_backup
from docker_images.postgres_majors import member_image
from orca import BIN, ROOT, busybox_image, docker, wait_for

pytestmark = [pytest.mark.long, pytest.mark.timeout(1500)]

NO_LIBRARY = 'library "%s" in %s_preload_libraries was not found: correct the name, or install it in the image'


@pytest.fixture(scope="module")
def image():
    return member_image()


@pytest.fixture
def archive(tmp_path):
    os.chown(tmp_path, 999, 999)
    return tmp_path


def create(c, image, *options):
    """Returns the text of service.toml."""
    project = c.infra / "services/shop"
    c.ctl("-C", str(c.infra), "db", "create", "postgres", "db", "-p", "shop", "--replicas", "1", *options)
    c.ctl("secrets", "import", "-f", str(project / ".env"), "-p", "shop")
    (project / "db-image/Dockerfile").write_text(f"FROM {image}\n")
    return (project / "service.toml").read_text()


def sql(c, statement):
    return inside(c, "psql", "-XqAtc", statement)


def test_a_new_value_of_built_installs_the_packages_again(tmp_path):
    """The Dockerfile up to its apt step, on a small base, with steps that only record that they ran."""
    def installation(built):
        docker("build", "-q", "-t", name, "--build-arg", f"BUILT={built}", str(tmp_path))
        return docker("run", "--rm", name, "/bin/busybox", "cat", "/ran")

    base, name = f"orca-test/built-base:{os.getpid()}", f"orca-test/built:{os.getpid()}"
    text = (ROOT / "orcactl/templates/postgres/image/Dockerfile").read_text().replace("\\\n", "").partition("\nCOPY")[0]
    text = re.sub(r"(?m)^RUN .*", "RUN /bin/busybox cat /proc/sys/kernel/random/uuid >/ran", text)
    (tmp_path / "Dockerfile").write_text(re.sub(r"(?m)^FROM .*", f"FROM {base}", text))
    busybox_image(base, "sh")
    try:
        assert installation("2026-01") == installation("2026-01") != installation("2026-02")
    finally:
        docker("rmi", "-f", name, base)


def test_a_nearly_full_volume_is_reported_while_writes_still_work(cluster, image):
    c = cluster
    small = 'tmpfs = ["/var/lib/postgresql:size=400m,uid=999"]'
    c.deploy("shop", create(c, image).replace('volumes = ["db-data-17:/var/lib/postgresql"]', small), timeout=300)
    assert "FREE" in c.ctl("db", "status", "shop/db").stdout
    free = json.loads(c.ctl("db", "status", "shop/db", "-o", "json").stdout)["members"][0]["free_bytes"]

    inside(c, "fallocate", "-l", str(free - (40 << 20)), "/var/lib/postgresql/filler")
    status = c.ctl("db", "status", "shop/db", check=False)
    assert status.returncode == 1 and "db-1: its volume is nearly full" in status.stdout, status.stdout
    wait_for(lambda: "check disk is failing" in c.ctl("status", check=False).stdout, 150, every=2)
    sql(c, "create table still_works ()")

    inside(c, "rm", "/var/lib/postgresql/filler")
    c.ctl("db", "status", "shop/db")


def test_an_invalid_parameter_fails_the_deploy(cluster, image):
    c = cluster
    service = create(c, image)
    c.deploy("shop", service.replace("shared_buffers = 256MB", "# tuning\nwork_mem = 8MB # for reports"), timeout=300)
    assert sql(c, "show work_mem") == "8MB"

    failed = c.deploy("shop", service.replace("shared_buffers = 256MB", "work_mem = 16mb"), timeout=300, check=False)
    assert failed.returncode == 1 and 'invalid value for parameter "work_mem"' in failed.stdout + failed.stderr, failed
    wait_for(lambda: c.ctl("db", "status", "shop/db", check=False).returncode == 0, 120, every=2, message="the previous revision is ready")
    assert sql(c, "show work_mem") == "8MB"


@pytest.mark.parametrize("line, cause", [("work_men = 8MB", 'unrecognized configuration parameter "work_men"'),
                                         ("Max_Connections = 20", "set max_connections to at least 25"),
                                         ("wal_keep_size = 8192kB", "set wal_keep_size to at least 16MB"),
                                         ("log_min_messages = panic\nwork_mem = ERROR", 'invalid value for parameter "work_mem": "ERROR"'),
                                         ("recovery_min_apply_delay = 1h", "remove recovery_min_apply_delay, which Patroni manages"),
                                         ("shared_preload_libraries = auto_explain, pg_stat_statments", NO_LIBRARY % ("pg_stat_statments", "shared")),
                                         ('Session_Preload_Libraries = "auto_explain,plpgsql"', NO_LIBRARY % ("auto_explain,plpgsql", "session")),
                                         ("local_preload_libraries = auto_explain", NO_LIBRARY % ("auto_explain", "local")),
                                         ("shared_preload_libraries = auto_explain,", "set shared_preload_libraries to a comma-separated list of libraries"),
                                         ("wal_level = minimal", "set wal_level to replica or logical")])
def test_a_member_does_not_start_with_a_parameter_that_patroni_would_ignore(image, line, cause):
    variables = ["ORCA_MEMBER_NAME=db-1", "POSTGRES_MEMBERS=1", f"POSTGRES_PARAMETERS={line}"]
    member = subprocess.run(["docker", "run", "--rm", "--network", "none", *(f"--env={one}" for one in variables), image],
                            capture_output=True, text=True, timeout=120, check=False)
    assert (member.returncode, member.stderr) == (1, f"orca-postgres: POSTGRES_PARAMETERS is invalid: {cause}\n")


def test_every_form_of_a_library_name_is_accepted(cluster, image):
    libraries = 'pg_stat_statements , "auto_explain",$libdir/hstore, citext.so, /usr/lib/postgresql/17/lib/ltree'
    lines = f"shared_preload_libraries = '{libraries}'\nsession_preload_libraries = ''\ndynamic_library_path = /opt:$libdir"
    cluster.deploy("shop", create(cluster, image).replace("shared_buffers = 256MB", lines), timeout=300)
    assert sql(cluster, "show shared_preload_libraries") == libraries


def test_a_deploy_lowers_the_limits_of_one_member(cluster, image, archive):
    def eventually(statement):
        return wait_for(lambda: inside(c, "sh", "-c", 'psql -XqAtc "$0" || true', statement), 60, every=1)

    def deploy(*values, extra=""):
        """Returns the values in effect."""
        lines = "".join(f"{name} = {value}\n" for name, value in zip(names, values))
        c.deploy("shop", service.replace("shared_buffers = 256MB", lines + extra), timeout=300)
        return eventually("".join(f"show {name};" for name in names)).split()

    c = cluster
    names = ["Max_Connections", "max_locks_per_transaction", "max_wal_senders", "max_worker_processes", "max_prepared_transactions"]
    (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[backup]\nenabled = false\n[policy]\nallow_host_paths = ["{archive}"]\n')
    service = create(c, image, "--archive", str(archive))
    high = deploy(150, 128, 12, 10, 5)

    sql(c, "begin; create table orders (); prepare transaction 'open'")
    assert deploy(60) == high
    assert "more transactions are prepared" in c.ctl("logs", "shop/db").stdout
    sql(c, "commit prepared 'open'")

    assert deploy(50, 32, 5, 4) == ["50", "32", "5", "4", "0"]
    c.ctl("backup", "create", "shop/db", timeout=300)
    assert "verify_command succeeded" in c.ctl("backup", "verify", "shop.db.1", timeout=300).stdout

    c.ctl("rollback", "shop/db", "--with-data", "--yes", timeout=300)
    assert eventually("select count(*), current_setting('max_connections') from orders") == "0|60"

    assert deploy(30, extra="superuser_reserved_connections = 40")[0] == "60"  # PostgreSQL does not start with these
    eventually("insert into orders default values returning 1")
    wait_for(lambda: "cannot lower max_connections" in c.ctl("status", check=False).stdout, 60, every=1)


def test_a_deploy_reports_a_limit_that_it_cannot_lower(cluster, image, archive):
    c = cluster
    (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[backup]\nenabled = false\n[policy]\nallow_host_paths = ["{archive}"]\n')
    service = create(c, image, "--archive", str(archive))
    service = service.replace("deploy = {", 'deploy = { min_ready = "15s",')  # a busy machine delays the check
    assert "check limits" not in c.deploy("shop", service, timeout=300).stdout

    archive.chmod(0)
    output = c.deploy("shop", service.replace("shared_buffers = 256MB", "max_connections = 50"), timeout=300).stdout
    assert re.search("warning: check limits is failing .* cannot lower max_connections: .* run `orcactl restart`", output), output
    assert sql(c, "create table orders (); show max_connections") == "100"

    archive.chmod(0o700)
    assert "check limits" not in c.ctl("restart", "shop/db", "--wait", timeout=300).stdout
    assert sql(c, "show max_connections") == "50"


def test_a_deploy_and_a_restart_lower_the_limits_of_three_members(image):
    def query(name, statement):
        return docker("exec", name, "psql", "-XqAtc", statement, check=False)

    def is_primary(name):
        return query(name, "select pg_is_in_recovery()") == "f"

    def start(name, lines):
        variables = ["POSTGRES_MEMBERS=3", "POSTGRES_PASSWORD=password", "POSTGRES_MEMBER_KEY=key", f"POSTGRES_PARAMETERS={lines}"]
        docker("run", "-d", "--init", "--name", name, "--network", network, "--network-alias", f"db-{name[-1]}", "-v", f"{name}:/var/lib/postgresql",
               f"--env=ORCA_MEMBER_NAME=db-{name[-1]}", *(f"--env={one}" for one in variables), image)

    def are_ready():
        return all(one["ready"] for one in json.loads(docker("exec", names[0], "orca-postgres", "status", check=False))["members"])

    def roll_out(lines):
        """In orca's order: the primary is last."""
        for name in sorted(names, key=is_primary):
            docker("stop", "-t", "60", name)
            docker("rm", name)
            start(name, lines)
            wait_for(are_ready, 150, every=2)

    def assert_replicates(table):
        query(next(filter(is_primary, names)), f"create table {table} as select 7")
        wait_for(lambda: all(query(name, f"table {table}") == "7" for name in names), 60, every=1, message="all members replay WAL")

    network = f"orca-test-limits-{os.getpid()}"
    names = [f"{network}-{number}" for number in (1, 2, 3)]
    docker("network", "create", network)
    try:
        for name in names:
            start(name, "max_connections = 150")
        wait_for(are_ready, 300, every=3)

        for step in ("deployed", "restarted"):  # the raised limit pauses WAL replay when the primary restarts
            roll_out("max_connections = 50\nmax_locks_per_transaction = 128")
            assert_replicates(step)
        assert [query(name, "show max_connections; show max_locks_per_transaction; table deployed").split() for name in names] == [["50", "128", "7"]] * 3

        roll_out("max_connections = 40\nmax_locks_per_transaction = 128")
        docker("exec", next(filter(is_primary, names)), "orca-postgres", "switchover")  # to a replica that still has the higher limit
        wait_for(lambda: are_ready() and [query(name, "show max_connections") for name in filter(is_primary, names)] == ["40"], 150, every=2)
        assert_replicates("switched")
    finally:
        for name in names:
            subprocess.run(["docker", "logs", "--tail", "200", name], check=False, timeout=30)
        docker("rm", "-f", *names, check=False)
        docker("volume", "rm", *names, check=False)
        docker("network", "rm", network)


@pytest.mark.parametrize("has_check", [True, False])
def test_db_restore_adds_no_check_to_an_earlier_image(cluster, has_check):
    """Only the written file matters, so the image need not build."""
    c = cluster
    text = create(c, "scratch", "--archive", str(c.dir / "archive"))
    c.write("shop", text if has_check else re.sub(r'\[\[service.checks]]\nname = "(disk|limits)"[^[]*', "", text))
    (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[policy]\nallow_host_paths = ["{c.dir}"]\n')

    c.ctl("-C", str(c.infra), "db", "restore", "shop/db", "--to", "latest", check=False)
    restored = (c.infra / "services/shop/service.toml").read_text().split("restored to latest")[1]
    assert ('"/disk"' in restored) == ('"/limits"' in restored) == has_check


def test_the_preview_of_a_restored_database_starts_empty_and_archives_nothing(cluster, image, archive):
    c = cluster
    (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[backup]\nenabled = false\n[policy]\nallow_host_paths = ["{archive}"]\n')
    text = create(c, image, "--archive", str(archive))
    c.deploy("shop", text, timeout=300)
    sql(c, "create table orders ()")
    c.deploy("shop", text.replace("[service.env]", '[service.env]\nPOSTGRES_RESTORE_STANZA = "db-17"\nPOSTGRES_RESTORE_TO = "latest"'), timeout=300)

    c.ctl("env", "create", "try", "--from", "shop", timeout=200)
    preview = docker("ps", "-q", "--filter", f"label=orca.cluster={c.id}", "--filter", "label=orca.project=try")
    assert docker("exec", preview, "psql", "-XqAtc", "select current_setting('archive_mode'), to_regclass('orders') is null") == "off|t"
    assert str(archive) not in docker("inspect", preview)


def lose_cluster(c, key):
    inside(c, "orca-postgres", "flush")
    c.stop()
    c.remove_docker()
    shutil.rmtree(c.run)
    shutil.rmtree(c.dir / "home")
    subprocess.run([BIN / "orcactl", "restore-cluster", c.dir / "disk", "--root", c.run, "--yes"], input=key, text=True, env=c.env, timeout=200, check=True)
    c.start()


def test_a_recovery_never_starts_an_empty_database_and_can_be_repeated(cluster, image, archive):
    c = cluster
    (c.infra / "cluster.toml").write_text(settings(local(c.dir / "disk")) + f'[policy]\nallow_host_paths = ["{archive}"]\n')
    text = create(c, image, "--archive", str(archive))
    c.deploy("shop", text, timeout=300)
    wait_for_archived_backup(c)
    key = c.ctl("backup", "key", timeout=400).stdout.split()[0]
    sql(c, "create table orders as select 1 as id")

    lose_cluster(c, key)
    (archive / "backup").rename(archive / "away")
    failed = c.ctl("backup", "restore", "--all", "--yes", check=False, timeout=300)
    assert f"restored from the archive {archive} (stanza db-17)" in failed.stdout, failed.stdout
    assert failed.returncode == 1 and "database shop/db: crash-looping" in failed.stderr, failed.stdout + failed.stderr
    status = c.ctl("status", check=False).stdout
    assert str(archive) in status and "volume reset" not in status, status

    (archive / "away").rename(archive / "backup")
    c.ctl("operations", "retry", c.api("GET", "/api/v1/operations").json()["operations"][0]["id"], timeout=400)
    assert "Nothing to change" in c.deploy("shop", text).stdout
    sql(c, "insert into orders values (2)")

    c.ctl("backup", "create", "_/cluster", timeout=400)
    lose_cluster(c, key)
    c.ctl("backup", "restore", "--all", "--yes", timeout=400)
    assert sql(c, "select sum(id) from orders") == "3"


def test_a_backup_restores_if_patroni_rewrote_the_configuration_during_it(cluster, image, archive):
    c = cluster
    (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[backup]\nenabled = false\n[policy]\nallow_host_paths = ["{archive}"]\n')
    c.deploy("shop", create(c, image, "--archive", str(archive)), timeout=300)
    wait_for_archived_backup(c)

    config = sql(c, "show config_file")
    inside(c, "sed", "-i", "1i synchronous_standby_names = 'ANY None (*)'", config)
    inside(c, "truncate", "--size=-10", config)
    c.ctl("backup", "create", "shop/db", timeout=300)
    assert "verify_command succeeded" in c.ctl("backup", "verify", "shop.db.1", timeout=300).stdout


@pytest.fixture
def members(image, archive, request):
    """Three containers, without orca. The primary keeps little WAL for the others, unless the test passes its own parameters."""
    parameters = getattr(request, "param", "max_slot_wal_keep_size = 32MB\nwal_keep_size = 16MB")
    network = f"orca-test-members-{os.getpid()}"
    names = [f"{network}-{number}" for number in (1, 2, 3)]
    variables = ["POSTGRES_MEMBERS=3", "POSTGRES_PASSWORD=password", "POSTGRES_MEMBER_KEY=key", "PGBACKREST_STANZA=db", "PGBACKREST_REPO1_PATH=/archive",
                 f"POSTGRES_PARAMETERS={parameters}"]
    docker("network", "create", network)
    try:
        for number, name in enumerate(names, 1):
            docker("run", "-d", "--init", "--name", name, "--network", network, "--network-alias", f"db-{number}", "-v", f"{archive}:/archive",
                   "-v", "/var/lib/postgresql", f"--env=ORCA_MEMBER_NAME=db-{number}", *(f"--env={one}" for one in variables), image)
        yield names
    finally:
        for name in names:
            subprocess.run(["docker", "logs", "--tail", "20", name], check=False, timeout=30)
        docker("rm", "-fv", *names, check=False)
        docker("network", "rm", network)


def wait_for_members(members, seconds):
    def are_ready():
        status = json.loads(docker("exec", members[0], "orca-postgres", "status", check=False))
        return all(one["ready"] for one in status["members"]) and status["archive"]["backups"]

    wait_for(are_ready, seconds, every=3, message="all members are ready, and the archive has a backup")


def test_a_replica_catches_up_from_the_archive(members):
    def query(statement, member=members[0]):
        return docker("exec", member, "psql", "-XqAtc", statement)

    wait_for_members(members, 300)
    docker("stop", members[2])
    needed = query("create table orders (id int); select pg_walfile_name(pg_current_wal_lsn())")
    for number in range(10):
        query(f"insert into orders values ({number})")
        query("select pg_switch_wal()")
    docker("exec", members[0], "orca-postgres", "flush")
    wait_for(lambda: query(f"checkpoint; select count(*) from pg_ls_waldir() where name = '{needed}'") == "0", 60, every=2)

    docker("start", members[2])
    wait_for_members(members, 150)
    assert query("select count(*) from orders", members[2]) == "10"
    assert query("select active, wal_status from pg_replication_slots where slot_name = 'db_3'") == "t|reserved"
    wait_for(lambda: "catch-up" not in docker("exec", members[2], "ls", "/tmp/orca-postgres"), every=1, message="a failover does not read the archive")


# The long archive_timeout ensures that the primary crashes in the middle of a segment.
@pytest.mark.parametrize("members", ["wal_keep_size = 256MB\narchive_timeout = 1h"], ids=["retained"], indirect=True)
def test_a_segment_from_before_a_failover_does_not_block_archiving(members):
    def query(member, statement, check=True):
        return docker("exec", member, "psql", "-XqAtc", statement, check=check)

    def primary():
        return next((member for member in members if query(member, "select pg_is_in_recovery()", check=False) == "f"), None)

    def has_backup_of_current_timeline(member):
        backups = json.loads(docker("exec", member, "pgbackrest", "info", "--output=json"))[0]["backup"]
        return backups[-1]["archive"]["stop"][:8] == query(member, "select pg_walfile_name(pg_current_wal_lsn())")[:8]

    # The crashed primary archives its version of the last segment when it returns. The replica keeps a different version.
    wait_for_members(members, 300)
    crashed = primary()
    query(crashed, "create table orders as select 7")
    docker("kill", crashed)
    successor = wait_for(primary, 120, every=2)
    docker("start", crashed)
    wait_for_members(members, 200)

    replica = next(member for member in members if member not in (crashed, successor))
    docker("exec", successor, "orca-postgres", "switchover", f"db-{replica[-1]}")
    wait_for(lambda: primary() == replica and has_backup_of_current_timeline(replica), 200, every=3)

    # Patroni deletes the archive status files after a crash, so PostgreSQL archives each segment again before recycling it.
    docker("exec", replica, "sh", "-c", "rm $PGDATA/pg_wal/archive_status/*.done")
    for _ in range(20):
        query(replica, "select txid_current(), pg_switch_wal()")

    old_segments = "checkpoint; select count(*) from pg_ls_waldir() where name like '00000001%'"
    wait_for(lambda: query(replica, old_segments) == "0", 120, every=3, message="the first timeline's segments are recycled")
    logs = subprocess.run(["docker", "logs", replica], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=30, check=True).stdout
    assert re.search("ignoring the archive conflict for 00000001.*: the current timeline does not need", logs)
    docker("exec", replica, "orca-postgres", "prove")


@pytest.mark.parametrize("members", ["archive_timeout = 1h"], ids=["one-segment"], indirect=True)
def test_only_the_padding_of_a_needed_segment_may_differ_from_the_archive(members):
    def push_changed_copy(offset):
        script = (f"cp $PGDATA/pg_wal/{segment} /tmp && printf XXXX | dd of=/tmp/{segment} bs=1 seek={offset} conv=notrunc status=none && "
                  f"orca-postgres pgbackrest-push /tmp/{segment}")
        command = ["docker", "exec", "--env=PGBACKREST_ARCHIVE_ASYNC=n", members[0], "sh", "-c", script]
        return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)

    wait_for_members(members, 300)
    switch = docker("exec", members[0], "psql", "-XqAtc", "create table orders as select 7; select * from pg_walfile_name_offset(pg_switch_wal())")
    segment, end_of_switch = switch.split("|")
    docker("exec", members[0], "orca-postgres", "flush")

    padded = push_changed_copy(end_of_switch)
    assert padded.returncode == 0 and "the archived file has the same WAL records" in padded.stderr, padded.stderr

    # Offset 20 changes unused bytes of the WAL page header, so pg_waldump still finds the switch record. The other offset corrupts a record.
    for offset in (20, int(end_of_switch) // 2):
        damaged = push_changed_copy(offset)
        assert damaged.returncode == 45, f"offset {offset}: {damaged.stderr}"


def test_three_members_keep_their_lock_while_an_import_is_undone(members):
    script = "".join((ROOT / "common/spec/engines" / name).read_text() for name in ("common.sh", "postgres.sh", "postgres_copy.sh")) + '"$@"'
    dump = "ALTER ROLE replicator PASSWORD 'other';\nCREATE ROLE clerk;\n\\connect postgres\ncreate table orders as select 7 as id;\n"

    def run(*words, text=""):
        command = ["docker", "exec", "-i", members[0], "sh", "-c", script, "sh", *words]
        return subprocess.run(command, input=text, stdout=subprocess.PIPE, text=True, timeout=120, check=True).stdout.strip()

    def is_well():
        status = json.loads(docker("exec", members[0], "orca-postgres", "status", check=False))
        quorum = docker("exec", members[0], "psql", "-XqAtc", "select count(*) from pg_stat_replication where sync_state = 'quorum'", check=False)
        return all(one["ready"] for one in status["members"]) and quorum == "2"

    wait_for(is_well, 300, every=3)
    last_role = str(json.loads(run("reserve_server"))["last_role"])
    with pytest.raises(subprocess.CalledProcessError):  # the dump lacks its last statement
        run("import_dump", text=dump)
    assert docker("exec", members[0], "psql", "-XqAtc", "select id from orders") == "7"
    assert run("empty_reserved_server", last_role) == "emptied"

    assert json.loads(run("reserve_server"))["empty"]
    run("import_dump", text=dump + "set orca.dump = 'complete';\n")
    run("release_server")
    assert run("empty_reserved_server", last_role) == "kept"

    docker("restart", members[2])
    wait_for(is_well, 150, every=3, message="the replica logs in again")
    assert docker("exec", members[2], "psql", "-XqAtc", "select id from orders") == "7"


def test_members_are_imported_and_a_failed_import_is_undone(cluster, image):
    c = cluster
    text = create(c, image)
    c.deploy("shop", text + text.replace('name = "db"', 'name = "new"').replace("db-data-17", "new-data-17").replace('"db-read"', '"new-read"'), timeout=300)
    sql(c, "create role clerk; create table orders as select 7 as id; create table fails (id int check (current_setting('application_name') <> 'orca-import'))")
    sql(c, "insert into fails values (1)")

    failed = c.ctl("db", "import", "shop/new", "--from", "shop/db", "--yes", check=False, timeout=300)
    assert failed.returncode == 1 and "nothing was imported" in failed.stderr, failed.stderr
    inside(c, "sh", "-c", "PGPASSWORD=$POSTGRES_PASSWORD psql -h 127.0.0.1 -c 'drop table fails'")

    c.ctl("db", "import", "shop/new", "--from", "shop/db", "--yes", timeout=300)
    assert inside(c, "psql", "-XqAtc", "select id, to_regrole('clerk') from orders", name="new") == "7|clerk"
    c.ctl("db", "status", "shop/new")
