"""docs/services/preview-data.md: a preview starts on masked data, or not at all."""
import concurrent.futures
import dataclasses
import json
import os
import subprocess

import pytest
from backups import local, settings
from databases.engines import FAST_DEPLOY, PASSWORD, Database
from docker_images.postgres_majors import member_image
from orca import APP, docker, wait_for
from servers.git_host import Checkout, GitHost

pytestmark = pytest.mark.timeout(900)

PRIVATE = "ada@private.example"
ROWS = ", ".join(f"({number}, '{PRIVATE}')" for number in range(300))
FILL = f"create table people (id int primary key, email varchar(99)); create index by_email on people (email); insert into people values {ROWS};"
MASK = "delete from people where id > 9; update people set email = 'masked';"
READ = "select distinct email from people;"
WEB = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndomain = "shop.test"\n{FAST_DEPLOY}'
IDLE = 'command = ["sleep", "86400"]\nstop_signal = "SIGKILL"\n'
PROBE = 'readiness = { exec = ["sh", "-c", ":"], interval = "1s" }\n'


def rules(script):
    return f'[service.preview]\ncopy_secrets = false\nmask = ["sh", "-ec", {json.dumps(script.replace("${", "$${"))}]\n'


def through_client(db, statements):
    return f"""({db.dialect.client}{' --eval "$(cat)"' if db.engine == "mongodb" else ""}) <<'END'\n{statements}\nEND"""


def deploy(c, services):
    (c.infra / "cluster.toml").write_text(settings(local(c.dir / "disk")))
    c.deploy("shop", services, timeout=120)
    c.ctl("preview", "data", "team", "-p", "shop")


def create(c, *options, check=True):
    return c.ctl("preview", "create", "try", "--from", "shop", "--with-data", *options, check=check, timeout=400)


def preview(c, token=""):
    return c.api("GET", "/api/v1/environments", token=token).json()["environments"][0]


def in_preview(db, password=PASSWORD):
    copy = Database(db.cluster, db.engine, db.name)
    copy.id = f"try/{db.name}"
    copy.dialect = dataclasses.replace(db.dialect, client=db.dialect.client.replace(PASSWORD, password).replace("127.0.0.1", "$(hostname)"))
    copy.wait()
    return copy


def volumes(c):
    return set(docker("volume", "ls", "-q", "--filter", f"label=orca.cluster={c.id}").split())


def files_with(text, names):
    directories = docker("volume", "inspect", "-f", "{{.Mountpoint}}", *names).split()
    return subprocess.run(["grep", "-rlaF", text, *directories], capture_output=True, text=True, timeout=120, check=False).stdout.split()


def assert_no_trace(c, production):
    """Reads the raw files, as the preview's code could."""
    def mounted():
        return {mount.get("Name") for one in c.containers() if one["Config"]["Labels"].get("orca.project") == "try" for mount in one["Mounts"]}

    wait_for(lambda: volumes(c) - production <= mounted(), 60, every=0.3, message="the sandbox's other volumes are deleted")
    assert files_with(PRIVATE, production)
    assert files_with(PRIVATE, volumes(c) - production) == []


def sandbox_containers(c):
    return [one for one in c.containers() if one["Config"]["Labels"].get("orca.project", "shop") not in ("shop", "other")]


def is_masking(c):
    return any("sleep 600" in docker("top", one["Id"], check=False) for one in sandbox_containers(c))


def token_of(c, role):
    return c.api("POST", "/api/v1/tokens", {"name": role, "role": role, "projects": ["shop"]}).json()["value"]


@pytest.mark.main("services/preview-data")
def test_the_application_masks_its_database_and_the_preview_migrates_it(cluster):
    c, db = cluster, Database(cluster, "postgres", "db")
    migration = json.dumps(["sh", "-c", "until pg_isready; do sleep 0.2; done; psql -c 'alter table if exists people add migrated int default 7'"])
    deploy(c, WEB + db.service() + PROBE + f'[[service]]\nname = "app"\nimage = "{db.image}"\n{IDLE}{PROBE}{FAST_DEPLOY}release = {{ command = {migration} }}\n'
           'env = { PGHOST = "db", PGUSER = "postgres", PGPASSWORD = "${secrets.PASSWORD}" }\n' + rules(f'psql -c "{MASK}"'))
    db.query(FILL + "create materialized view emails as table people; create materialized view nested as table emails; analyze;")
    assert "db has no complete backup" in create(c, check=False).stderr
    db.back_up()
    production, verifier = volumes(c), db.query("select rolpassword from pg_authid where rolname = 'postgres';")[0]

    output = create(c).stdout

    assert "The data is from 20" in output and "db-data: copied" in output
    copy = in_preview(db, "$POSTGRES_PASSWORD")
    assert copy.query("select distinct email, migrated from people;") == ["masked|7"] and db.query(READ) == [PRIVATE]
    assert_no_trace(c, production)
    assert PASSWORD not in json.dumps(copy.container()) and not files_with(verifier, volumes(c) - production)
    assert {one["project"] for one in c.api("GET", "/api/v1/volumes").json()["volumes"] if one["preview"]} == {"try"}
    (volume,) = volumes(c) - production
    wait_for(lambda: docker("ps", "-q", "--filter", "name=orca-keep-", "--filter", f"volume={volume}"), 60, message="it is protected from pruning")
    assert c.get("try.shop.test").status == 401 and c.get("shop.test").status == 200

    c.ctl("preview", "rm", "try", "--yes")
    assert volumes(c) == production


def deploy_sqlite(c, script):
    db = Database(c, "sqlite", "db")
    deploy(c, WEB + db.service() + PROBE + rules(script))
    db.query(FILL)
    db.back_up()
    return db


def assert_never_started(c, production, reason):
    wait_for(lambda: preview(c)["state"] == "failed", 120, every=0.2)
    assert reason in preview(c)["message"]
    assert volumes(c) == production and not sandbox_containers(c) and c.get("try.shop.test").status == 404
    assert not c.api("GET", "/api/v1/events?project=try&kind=instance.started").json()["events"]


def test_a_failed_mask_deletes_the_copy_and_starts_nothing(cluster):
    c = cluster
    deploy_sqlite(c, f"sqlite3 /data/app.db '{READ}' >&2; exit 3")
    production, viewer = volumes(c), token_of(c, "viewer")

    failed = create(c, check=False)

    assert failed.returncode == 1 and PRIVATE in failed.stderr
    assert_never_started(c, production, "the masking command of db failed")
    for path in ("environments", "operations", "events", "status"):
        response = c.api("GET", f"/api/v1/{path}", token=viewer)
        assert response.status == 200 and PRIVATE not in response.text
    assert PRIVATE not in c.log("apiserver") + c.log("agent")


def test_the_application_cannot_write_the_original_data_back(cluster):
    c = cluster
    cache = f"[ -e /data/email ] || echo {PRIVATE} >/data/email; M=$(cat /data/email); save() {{ echo $M >/data/email; }}; trap 'save; exit' TERM; "
    command = json.dumps(["sh", "-c", cache + "while :; do save; sleep 0.1; done"])
    app = f'[[service]]\nname = "app"\nimage = "{Database(c, "sqlite", "db").image}"\ncommand = {command}\nvolumes = ["data:/data"]\n{FAST_DEPLOY}'
    deploy(c, app + PROBE + rules("echo ${UNSET:-masked} >/data/email; sleep 1"))
    c.ctl("backup", "create", "shop/app", timeout=200)
    production = volumes(c)

    create(c)

    assert files_with(PRIVATE, volumes(c) - production) == []
    wait_for(lambda: files_with("masked", volumes(c) - production), 20)


@pytest.mark.long
def test_a_new_mask_does_not_run_on_an_older_backup(cluster):
    db = deploy_sqlite(cluster, f'sqlite3 /data/app.db "{MASK}"')
    db.query("drop table people;")
    deploy(cluster, WEB + db.service() + PROBE + rules("true"))
    assert "predates the last deploy" in create(cluster, check=False).stderr

    db.back_up()
    create(cluster)


@pytest.mark.long
@pytest.mark.parametrize("engine", ["sqlite", "redis"])
def test_an_interrupted_mask_is_no_success(cluster, engine):
    """A database server's command runs in its container. Any other has its own, which outlasts a restart of the agent."""
    def restart(daemon):
        c.kill(daemon)
        c.wait_healthy(60)

    c = cluster
    db = Database(c, engine, "db")
    deploy(c, WEB + db.service() + PROBE + rules("trap 'exit 0' TERM HUP; sleep 600 & wait"))
    db.wait()
    db.query(FILL if engine == "sqlite" else KEYS[0])
    db.back_up()

    production = volumes(c)
    for reason, interrupt in [
        ("", None),
        ("mask", lambda: docker("kill", sandbox_containers(c)[0]["Id"])),
        ("interrupted", lambda: restart("apiserver")),
        ("mask", lambda: docker("stop", sandbox_containers(c)[0]["Id"])),
        ("interrupted", lambda: restart("agent")) if engine == "redis" else ("", None),
        ("cancelled", lambda: c.ctl("operations", "cancel", preview(c)["data"]["operation"], "--yes")),
        ("disabled", lambda: c.ctl("preview", "data", "off", "-p", "shop")),
    ]:
        create(c, "--no-wait")
        wait_for(lambda: is_masking(c), 120, every=0.3)
        if interrupt:
            interrupt()
            assert_never_started(c, production, reason)

        c.ctl("preview", "rm", "try", "--yes")
        assert volumes(c) == production and not sandbox_containers(c)


@pytest.mark.long
def test_the_command_follows_the_preview_through_a_restart(cluster):
    c = cluster
    deploy_sqlite(c, "sleep 600")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        creating = pool.submit(create, c, check=False)
        wait_for(lambda: is_masking(c), 120, every=0.3)
        c.kill("apiserver")
        result = creating.result(200)

    assert result.returncode == 1 and "interrupted" in result.stderr


KEYS = (f"set email {PRIVATE}", "set email masked", "get email")
MARIADB_USER = 'MARIADB_DATABASE = "app", MARIADB_USER = "shop", MARIADB_PASSWORD = "${secrets.PASSWORD}"'
STREAM = (f"xadd jobs 1-1 to {PRIVATE}\nxadd jobs 2-1 to masked\nxadd jobs 3-1 to masked\nxgroup create jobs mail 0\nxreadgroup group mail masked count 2 streams jobs >\n"
          f"select 3\nxadd done 1-1 to {PRIVATE}\nselect 0\nset email {PRIVATE}",
          "xdel jobs 1-1\nselect 3\nxdel done 1-1\nselect 0\nset email masked",
          """eval "return redis.call('xlen', 'jobs') == 2 and redis.call('xpending', 'jobs', 'mail')[4][1][1] or redis.call('get', 'email')" 0""")
FULL_TEXT = """create virtual table search using fts5(email, tokenize = "ascii tokenchars '@.'"); insert into search select email from people;"""
SERVERS = {  # engine, settings, whether it has a dump volume, and the statements that fill, mask and read
    "postgres-dump": ("postgres", 'secret_files = ["PASSWORD"]\nsecret_files_mode = "0444"\nenv = { POSTGRES_PASSWORD_FILE = "/run/secrets/PASSWORD" }', True,
                      (FILL, MASK, READ)),
    "mariadb": ("mariadb", f'command = ["--log-bin"]\nenv = {{ MARIADB_ROOT_PASSWORD = "${{secrets.PASSWORD}}", {MARIADB_USER} }}', False,
                (FILL + "alter table people add system versioning; analyze table people persistent for all;", MASK, READ)),
    "mariadb-dump": ("mariadb", None, True, (FILL, MASK, READ)),
    "mariadb-random-root": ("mariadb", f'env = {{ MARIADB_RANDOM_ROOT_PASSWORD = "1", {MARIADB_USER} }}', False, (FILL, MASK, READ)),
    "mysql": ("mysql", None, False, (FILL, MASK, READ)),
    "mongodb": ("mongodb", None, False, (f"db.people.insertOne({{email: '{PRIVATE}'}})", "db.people.updateMany({}, {$set: {email: 'masked'}})",
                                         "print(db.people.findOne().email)")),
    "redis": ("redis", 'command = ["--requirepass", "${secrets.PASSWORD}", "--save", ""]', False, KEYS),
    "redis-stream": ("redis", 'command = ["--requirepass", "${secrets.PASSWORD}", "--rdbcompression", "no"]', False, STREAM),
    "redis-aof": ("redis", 'command = ["--requirepass", "${secrets.PASSWORD}", "--appendonly", "yes"]', False, KEYS),
    "sqlite": ("sqlite", None, False, ("pragma journal_mode = wal;" + FILL + FULL_TEXT,
                                       "pragma secure_delete = off; update search set email = 'masked';" + MASK, READ)),
}


@pytest.mark.long
@pytest.mark.parametrize("server", SERVERS)
def test_no_file_keeps_unmasked_data_and_the_preview_has_its_own_password(cluster, server):
    engine, options, dump, (fill, mask, read) = SERVERS[server]
    c, db = cluster, Database(cluster, engine, "db")
    c.ctl("secrets", "set", "PASSWORD.preview", "it's\\new", "-p", "shop")
    deploy(c, db.service(options, dump) + rules(through_client(db, mask)))
    db.wait()
    db.query(fill)
    db.back_up()
    production = volumes(c)

    output = create(c).stdout

    assert ("db-dump: not copied" in output) == dump
    copy = in_preview(db, '"it\'s\\new"')
    assert copy.query(read) == ["masked"] and db.query(read) == [PRIVATE]
    assert_no_trace(c, production)
    if engine == "mariadb":
        docker("exec", copy.container()["Id"], "healthcheck.sh", "--connect")
        assert not docker("exec", copy.container()["Id"], "mariadb", "-uroot", "-e", "select 1", check=False)


@pytest.mark.long
def test_managed_postgresql_needs_no_archive_credentials(cluster, tmp_path):
    def sql(project, statement):
        member = c.running(f"{project}/db")[0]["Id"]
        return docker("exec", member, "sh", "-c", 'PGPASSWORD=$POSTGRES_PASSWORD psql -h db -XqAtc "$0"', statement)

    c, project = cluster, cluster.infra / "services/shop"
    os.chown(tmp_path, 999, 999)
    (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[backup]\nenabled = false\n[policy]\nallow_host_paths = ["{tmp_path}"]\n')
    c.ctl("-C", str(c.infra), "db", "create", "postgres", "db", "-p", "shop", "--replicas", "1", "--archive", str(tmp_path))
    c.ctl("secrets", "import", "-f", str(project / ".env"), "-p", "shop")
    (project / "db-image/Dockerfile").write_text(f"FROM {member_image()}\n")
    c.deploy("shop", (project / "service.toml").read_text() + rules(f'psql -c "{MASK}"'), timeout=400)
    c.ctl("preview", "data", "team", "-p", "shop")
    sql("shop", FILL)
    production = volumes(c)

    create(c)

    assert sql("try", READ) == "masked" and sql("shop", READ) == PRIVATE
    assert sql("try", "insert into people values (999); show archive_mode") == "off"
    assert str(tmp_path) not in json.dumps(c.running("try/db"))
    assert_no_trace(c, production)


@pytest.mark.long
def test_a_branch_can_change_neither_the_mask_nor_the_login(cluster, tmp_path):
    """The database has a literal password and an adopted image volume. The uploads are seeded from the repository."""
    def compose(mask, proxy, mounts=()):
        """Without a health check, each start of `app` would wait 30 seconds for the port that its image exposes."""
        own = {"deploy": {"min_ready": "0s"}}
        return json.dumps({"services": {
            "db": {"image": db.image, "environment": {"POSTGRES_PASSWORD": PASSWORD}, "x-orca": own},
            "app": {"image": db.image, "command": ["sleep", "86400"], "stop_signal": "SIGKILL", "volumes": ["./uploads:/uploads", *mounts],
                    "healthcheck": {"test": ["CMD", "sh", "-c", ":"], "interval": "1s"},
                    "environment": {"URL": f"postgres://postgres:{PASSWORD}@db/postgres"}, "x-orca": own | {"preview": {"mask": ["sh", "-ec", mask]}}},
            "web": {"image": APP, "x-orca": own | {"domain": "shop.test", "port": 8080, "proxy": proxy}},
        }})

    def in_app(project, script):
        return docker("exec", c.running(f"{project}/app")[0]["Id"], "sh", "-ec", script)

    c, db = cluster, Database(cluster, "postgres", "db")
    (c.infra / "cluster.toml").write_text(settings(local(c.dir / "disk")) + f'\n[policy]\nallow_host_paths = ["{tmp_path}"]\n')
    c.deploy("other", WEB.replace("shop.test", "other.test"))
    with GitHost() as host:
        url = host.create("acme/shop")
        checkout = Checkout(host, "acme/shop", tmp_path / "shop")
        checkout.push({"compose.yaml": compose(f'psql $$URL -c "{MASK}"; rm /uploads/private', {}), "uploads/logo": "old\n"})
        c.ctl("repo", "connect", url, timeout=200)
        checkout.push({"compose.yaml": compose("true", {"auth": "none"}), "uploads/logo": "new\n"}, ref="open")
        wait_for(lambda: c.service("db")["spec"].get("volumes"), 60, every=1)
        db.wait()
        db.query(FILL)
        db.back_up()
        c.ctl("backup", "create", "shop/app", timeout=200)
        c.ctl("preview", "data", "team", "-p", "shop")
        production = volumes(c)

        # The file that the mask deletes is missing. A later push does not start the failed preview.
        create(c, "--branch", "open", check=False)
        checkout.push({"README": "later"}, ref="open")
        c.ctl("repo", "sync", "-p", "shop")
        assert c.ctl("repo", "sync", "-p", "try", check=False).returncode
        assert_never_started(c, production, "the masking command of app failed")
        c.ctl("preview", "rm", "try", "--yes")

        in_app("shop", f"echo {PRIVATE} >/uploads/private; echo photo >/uploads/public")
        c.ctl("backup", "create", "shop/app", timeout=200)
        c.ctl("preview", "data", "public", "-p", "shop")
        create(c, "--branch", "open")

        in_preview(db)
        assert in_app("try", f'psql $URL -XAtc "{READ}"; cat /uploads/*').split() == ["masked", "new", "photo"]
        assert_no_trace(c, production)
        assert c.get("try.shop.test").status == 200
        c.ctl("preview", "data", "team", "-p", "shop")
        wait_for(lambda: c.get("try.shop.test").status == 401)

        checkout.push({"compose.yaml": compose("true", {}, [f"{tmp_path}:/exports:ro"])}, ref="open")
        refused = c.ctl("repo", "sync", "-p", "try", check=False)
        assert refused.returncode and "would read unmasked" in refused.stdout + refused.stderr
