"""A deploy drops a column and rewrites uploaded files, and `orcactl rollback --with-data` restores both."""
import concurrent.futures
import json
import os
import pathlib
import re

import pytest

from databases.engines import DIALECTS, PASSWORD, Database
from docker_images.postgres_majors import REPOSITORY, SERVICE, plain_images
from orca import APP, busybox_image, docker, wait_for

CLIENTS = {
    "postgres": 'PGPASSWORD=$PASSWORD psql -h db -U postgres -XqAt -F " " -v ON_ERROR_STOP=1',
    "mariadb": "MYSQL_PWD=$PASSWORD mariadb -h db -BN -u root app",
    "sqlite": 'sqlite3 -bail -separator " " -cmd ".timeout 20000" /uploads/app.db',
}
# Neither migration can run twice.
MIGRATIONS = {
    1: "sql \"create table users (id int, email text); insert into users values (1, 'anna');\" && echo original >/uploads/photo",
    2: "sql 'alter table users drop column email;' && echo rewritten >/uploads/photo",
}
STATE = "rows=$(sql 'select * from users;') && echo v$VERSION $(cat /uploads/photo) $rows"
OLD, NEW = "v1 original 1 anna", "v2 rewritten 1"


def toml(value):
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{key} = {toml(item)}" for key, item in value.items()) + " }"
    return json.dumps(value)


class Shop:
    """Every container of `web` appends what it sees to a file on the host, which no rollback changes."""

    def __init__(self, cluster, engine, form="toml"):
        self.cluster, self.engine, self.form = cluster, engine, form
        self.database = Database(cluster, engine, "db")
        # Each test rebuilds the SQLite image, and a new image under another test's tag would change its deploys.
        self.image = f"orca-test/checkpoint-app:{list(CLIENTS).index(engine)}{os.environ.get('PYTEST_XDIST_WORKER', '')}"
        docker("tag", self.database.image, self.image)
        self.witness = cluster.dir / "witness"
        self.witness.mkdir()
        with (cluster.infra / "cluster.toml").open("a") as settings:
            settings.write(f'\n[policy]\nallow_host_paths = ["{self.witness}"]\n')
        cluster.ctl("-C", str(cluster.infra), "deploy")

    def script(self, text):
        return f'sql() {{ echo "$1" | {CLIENTS[self.engine]}; }}; {text}'

    def deploy(self, version, crashes=False, more=""):
        serve = self.script("exit 1" if crashes else f"while :; do {STATE} >>/witness/log; sleep 0.5; done")
        migrate = self.script(f"until sql 'select 1;' 2>/dev/null; do sleep 0.5; done; {MIGRATIONS[version]}")
        keys = {"deploy": {"checkpoint": True, "min_ready": "0s"}, "readiness": {"exec": ["sh", "-c", self.script("sql 'select 1;'")], "interval": "1s"}}
        if self.form == "compose":
            return self.deploy_compose(version, serve, migrate, keys)

        keys |= {"name": "web", "image": self.image, "entrypoint": ["sh", "-c"], "command": [serve], "stop_signal": "SIGKILL",
                 "env": {"VERSION": str(version), "PASSWORD": "${secrets.PASSWORD}"}, "volumes": ["uploads:/uploads"],
                 "mounts": [f"{self.witness}:/witness:rw"], "release": {"command": [migrate]}}
        text = "[[service]]\n" + "".join(f"{key} = {toml(value)}\n" for key, value in keys.items())
        if self.engine != "sqlite":
            text += self.database.service()
        return self.cluster.deploy("shop", text + more, check=not crashes, timeout=200)

    def deploy_compose(self, version, serve, migrate, keys):
        app = {"image": self.image, "entrypoint": ["sh", "-c"], "stop_signal": "SIGKILL", "environment": {"VERSION": version, "PASSWORD": PASSWORD}}
        services = {"migrate": app | {"command": [migrate], "volumes": ["uploads:/uploads"]},
                    "web": app | {"command": [serve], "volumes": ["uploads:/uploads", f"{self.witness}:/witness"], "x-orca": keys,
                                  "depends_on": {"migrate": {"condition": "service_completed_successfully"}}}}
        if self.engine != "sqlite":
            services["db"] = {"image": self.database.image, "volumes": [f"db-data:{DIALECTS[self.engine].directory}"], "x-orca": {"deploy": {"min_ready": "0s"}},
                              "environment": {"POSTGRES_PASSWORD": PASSWORD, "MYSQL_ROOT_PASSWORD": PASSWORD, "MYSQL_DATABASE": "app"}}

        directory = self.cluster.dir / "shop"
        directory.mkdir(exist_ok=True)
        (directory / "compose.yaml").write_text(json.dumps({"services": services, "volumes": {"uploads": {}, "db-data": {}}}).replace("$", "$$"))
        return self.cluster.ctl("deploy", "-f", str(directory / "compose.yaml"), timeout=200)

    def run(self, text):
        return self.cluster.ctl("exec", "shop/web", "--", "sh", "-c", self.script(text)).stdout.strip()

    def take_observations(self):
        log = self.witness / "log"
        lines = set(wait_for(lambda: log.read_text().splitlines()))
        log.write_text("")
        return lines

    def roll_back(self, *args):
        return self.cluster.ctl("rollback", "shop/web", "--with-data", "--yes", *args, timeout=200).stdout

    def undo(self, output):
        return self.cluster.ctl(*re.search(r"`orcactl (rollback .*)`", output)[1].split(), "--yes", timeout=200).stdout

    def checkpoints(self):
        return self.cluster.api("GET", "/api/v1/checkpoints").json()["checkpoints"]


@pytest.mark.parametrize("engine, form", [
    pytest.param(engine, form, marks=pytest.mark.main("services/checkpoints") if (engine, form) == ("postgres", "toml") else pytest.mark.long)
    for engine in CLIENTS for form in ("toml", "compose")])
def test_rollback_restores_a_dropped_column_and_rewritten_files(cluster, engine, form):
    shop = Shop(cluster, engine, form)
    shop.deploy(1)
    assert shop.run(STATE) == OLD and not shop.checkpoints()

    deployed = shop.deploy(2).stdout
    [checkpoint] = shop.checkpoints()
    assert f"checkpoint {checkpoint['id']} has the data" in deployed and f"does not cover: bind mount {shop.witness}" in deployed
    shop.run("sql 'insert into users values (2);'")

    refused = cluster.ctl("rollback", "shop/web", "--with-data", check=False)
    assert refused.returncode == 2 and "--yes" in refused.stderr
    assert "will be lost" in refused.stdout and "shop/uploads" in refused.stdout and "shop/web: returns from revision 2 to 1" in refused.stdout
    assert shop.run(STATE) == NEW + " 2"

    shop.take_observations()
    output = shop.roll_back()
    assert shop.run(STATE) == OLD
    assert checkpoint["id"] in cluster.ctl("checkpoint", "list", "shop/web").stdout

    shop.undo(output)
    assert shop.run(STATE) == NEW + " 2"
    assert shop.take_observations() <= {OLD, NEW, NEW + " 2"}


@pytest.mark.long
def test_retries_of_a_failed_deploy_keep_the_undamaged_checkpoint(cluster):
    shop = Shop(cluster, "sqlite")
    shop.deploy(1)
    for _ in range(3):
        failed = shop.deploy(2, crashes=True)
        assert failed.returncode == 1 and "orcactl rollback shop/web --with-data" in failed.stdout, failed.stdout + failed.stderr

    assert shop.run(STATE) == "v1 rewritten 1"
    assert [checkpoint["kind"] for checkpoint in shop.checkpoints()] == ["retry", "deploy"]
    shop.roll_back()
    assert shop.run(STATE) == OLD

    cluster.ctl("checkpoint", "rm", "--yes", *(checkpoint["id"] for checkpoint in shop.checkpoints()))
    wait_for(lambda: len(docker("volume", "ls", "-q", "--filter", f"label=orca.cluster={cluster.id}").split()) == 1, 60, every=0.5)


def test_a_checkpoint_has_the_keys_that_redis_has_not_saved(cluster):
    def deploy(version, backup="", check=True):
        web = f'[[service]]\nname = "web"\nimage = "{APP}"\ndepends_on = ["db"]\nenv = {{ V = "{version}" }}\ndeploy = {{ checkpoint = true, min_ready = "0s" }}\n'
        cluster.write("shop", db.service() + backup + web)
        return cluster.ctl("-C", str(cluster.infra), "deploy", check=check, timeout=200)

    db = Database(cluster, "redis", "db")
    deploy(1)
    db.wait()
    db.query("set job queued")
    deploy(2)
    db.query("set job done")

    rollback = cluster.ctl("rollback", "shop/web", "--with-data", "--yes", timeout=200)
    assert "db: without `appendonly`" in rollback.stdout + rollback.stderr
    db.wait()
    assert db.query("get job") == ["queued"]

    db.query("acl setuser default -bgsave")
    refused = deploy(3, check=False).stdout
    assert "could not save its data" in refused and "NOPERM" in refused and "without a rehearsal" in refused
    deploy(3, 'backup = { engine = "none" }\n')


@pytest.mark.long
def test_a_reset_after_a_failed_deploy_keeps_the_undamaged_checkpoint(cluster):
    shop = Shop(cluster, "sqlite")
    shop.deploy(1)
    assert shop.deploy(2, crashes=True).returncode == 1

    cluster.ctl("volume", "reset", "shop/uploads", "--yes")
    assert shop.deploy(2, crashes=True).returncode == 1
    assert [checkpoint["kind"] for checkpoint in shop.checkpoints()] == ["retry", "deploy"]
    shop.roll_back()
    assert shop.run(STATE) == OLD


@pytest.mark.long
def test_the_default_checkpoint_is_from_after_a_revert(cluster):
    shop = Shop(cluster, "sqlite")
    shop.deploy(1)
    cluster.ctl("stop", "shop/web")
    cluster.ctl("volume", "reset", "shop/uploads", "--yes")
    assert shop.deploy(2, crashes=True).returncode == 1

    cluster.ctl("volume", "revert", "shop/uploads", "--yes")
    assert "reverted or restored after the checkpoint" in shop.roll_back("--dry-run")

    shop.deploy(2)
    assert [checkpoint["kind"] for checkpoint in shop.checkpoints()] == ["deploy", "deploy"]
    shop.roll_back()
    assert shop.run(STATE) == OLD


@pytest.mark.long
def test_the_migration_runs_again_in_the_next_deploy(cluster):
    shop = Shop(cluster, "sqlite", "compose")
    shop.deploy(1)
    for _ in range(2):
        shop.deploy(2)
        assert shop.run(STATE) == NEW
        shop.roll_back()
        assert shop.run(STATE) == OLD
    assert "Nothing to change" in shop.deploy(1).stdout


@pytest.mark.long
def test_workers_jobs_and_a_rotated_password_go_back_too(cluster):
    shop = Shop(cluster, "postgres")
    worker = '[[service]]\nname = "NAME"\ninherit = "web"\ncommand = ["sleep", "1000"]\nstop_signal = "SIGKILL"\ndeploy = { min_ready = "0s" }\n'
    children = worker.replace("NAME", "worker") + '[[job]]\nname = "report"\ninherit = "web"\ncommand = ["sh", "-c", "echo v$VERSION"]\nschedule = "0 0 1 6 *"\n'
    shop.deploy(1, more=children)
    shop.deploy(2, more=children + worker.replace("NAME", "added"))
    shop.run("sql \"alter user postgres password 'rotated-word';\"")
    cluster.ctl("secrets", "set", "PASSWORD", "rotated-word", "-p", "shop")

    def versions():
        return [cluster.ctl(*args).stdout.split()[-1] for args in (("exec", "shop/worker", "--", "sh", "-c", "echo v$VERSION"), ("job", "run", "shop/report"))]

    output = shop.roll_back()
    assert "secret PASSWORD returns" in output and "shop/added: stays stopped" in output
    assert shop.run(STATE) == OLD and versions() == ["v1", "v1"] and not cluster.running("shop/added")

    shop.undo(output)
    assert shop.run(STATE) == NEW and versions() == ["v2", "v2"] and cluster.running("shop/added")


@pytest.mark.long
def test_builds_and_a_synced_directory_wait_in_an_atomic_deploy(cluster, tmp_path):
    busybox_image("orca-test/checkpoint-base:1", "sh", "cat", "sleep")
    keys = {"volumes": ["data:/data", "./site:/site"], "stop_signal": "SIGKILL"}
    web = {"build": "web", "x-orca": {"deploy": {"checkpoint": True, "min_ready": "0s"}}, "depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
    (tmp_path / "compose.yaml").write_text(json.dumps({"name": "shop", "services": {"migrate": keys | {"build": "migrate"}, "web": keys | web}, "volumes": {"data": {}}}))

    for version in "12":
        base = f"FROM orca-test/checkpoint-base:1\nENV VERSION={version}\n"
        files = {"site/page": version, "web/Dockerfile": base + "CMD sleep 1000", "migrate/Dockerfile": base + "CMD echo $VERSION >>/data/runs"}
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(exist_ok=True)
            (tmp_path / name).write_text(text + "\n")
        output = cluster.ctl("deploy", "--atomic", "-f", str(tmp_path / "compose.yaml"), timeout=200).stdout

    def state():
        return cluster.ctl("exec", "shop/web", "--", "sh", "-c", "echo $VERSION; cat /site/page /data/runs").stdout.split()

    assert state() == ["2", "2", "1", "2"] and "has the data from before this deploy" in output
    copies = docker("volume", "ls", "--format", "{{.Mountpoint}}", "--filter", f"label=orca.cluster={cluster.id}").split()
    assert {page.read_text() for copy in copies for page in pathlib.Path(copy).glob("page")} == {"1\n", "2\n"}

    cluster.ctl("rollback", "shop/web", "--with-data", "--yes", timeout=200)
    assert state() == ["1", "1", "1"]


@pytest.mark.long
@pytest.mark.parametrize("daemon", ["apiserver", "scheduler", "agent", "store"])
def test_killing_a_daemon_in_any_phase_never_mixes_code_and_data(cluster, daemon):
    shop = Shop(cluster, "postgres")
    shop.deploy(1)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        deploying = pool.submit(shop.deploy, 2)
        assert wait_for(shop.checkpoints, 60)[0]["state"] == "copying"
        cluster.kill(daemon)
        if deploying.exception(250):
            cluster.wait_healthy()
            assert shop.run(STATE) in (OLD, NEW)
            shop.deploy(2)

    [target] = (checkpoint["id"] for checkpoint in shop.checkpoints())
    state = NEW
    shop.take_observations()
    for phase in ("copy", "stop", "start"):
        started = cluster.api("POST", f"/api/v1/services/web/data-rollback?checkpoint={target}")
        assert started.status == 202, started.text

        def operation(path="/api/v1/operations/" + started.json()["id"]):
            return cluster.api("GET", path).json()

        wait_for(lambda phase=phase: operation()["phase"] == phase, 60)
        cluster.kill(daemon)
        wait_for(lambda: operation().get("ended"), 200, every=0.2)

        result = operation()
        if result["data_rollback"]["undo"]:
            assert result["state"] == "succeeded", result
            state, target = OLD if state == NEW else NEW, result["data_rollback"]["undo"]
        else:
            wait_for(lambda: cluster.service("web")["status"] == "running", 90, every=0.2)
        assert shop.run(STATE) == state
        assert shop.take_observations() <= {OLD, NEW}


@pytest.mark.long
def test_a_major_upgrade_takes_no_checkpoint_and_cannot_be_crossed(cluster):
    text = (SERVICE % f"{REPOSITORY}:15").replace("min_ready", "checkpoint = true, min_ready") + 'readiness = { exec = ["pg_isready", "-h", "127.0.0.1"] }\n'
    with plain_images():
        cluster.deploy("shop", text)
        cluster.deploy("shop", text + 'env.TZ = "UTC"\n')
        cluster.ctl("-C", str(cluster.infra), "db", "upgrade", "shop/db", "--to", "17", "--yes", timeout=200)
        assert len(cluster.api("GET", "/api/v1/checkpoints").json()["checkpoints"]) == 1

        refused = cluster.ctl("rollback", "shop/db", "--with-data", "--yes", check=False)
        assert refused.returncode == 1 and "since the upgrade" in refused.stderr
        cluster.close()


@pytest.mark.long
def test_a_deploy_that_renames_the_service_can_be_rolled_back(cluster):
    image = "orca-test/checkpoint-rename:1"
    busybox_image(image, "sh", "cat", "sleep")

    def deploy(name, migration):
        keys = {"name": name, "image": image, "command": ["sleep", "9999"], "stop_signal": "SIGKILL", "volumes": ["data:/data"],
                "release": {"command": ["sh", "-c", migration]}, "deploy": {"checkpoint": True, "min_ready": "0s"}}
        cluster.deploy("shop", "[[service]]\n" + "".join(f"{key} = {toml(value)}\n" for key, value in keys.items()), "--prune", "--yes", timeout=200)

    deploy("web", "echo original >/data/file")
    deploy("site", "echo rewritten >/data/file")

    [checkpoint] = cluster.api("GET", "/api/v1/checkpoints").json()["checkpoints"]
    output = cluster.ctl("rollback", "shop/site", "--with-data", "--checkpoint", checkpoint["id"], "--yes", timeout=200).stdout
    assert "web has been deleted" in output and "shop/site: stays stopped" in output, output

    deploy("site", "true")
    assert cluster.ctl("exec", "shop/site", "--", "cat", "/data/file").stdout.strip() == "original"


@pytest.mark.long
def test_a_renamed_dependency_must_return_before_the_rollback(cluster):
    image = "orca-test/checkpoint-dependency:1"
    busybox_image(image, "sh", "cat", "sleep")

    def deploy(name):
        common = {"image": image, "command": ["sleep", "9999"], "stop_signal": "SIGKILL"}
        services = [{"name": name, "volumes": ["data:/data"], "deploy": {"min_ready": "0s"}},
                    {"name": "web", "env": {"DATABASE_URL": f"postgres://{name}/app"}, "deploy": {"checkpoint": True, "min_ready": "0s"}}]
        text = "".join("[[service]]\n" + "".join(f"{key} = {toml(value)}\n" for key, value in (keys | common).items()) for keys in services)
        cluster.deploy("shop", text, "--prune", "--yes", timeout=200)

    deploy("db")
    cluster.ctl("exec", "shop/db", "--", "sh", "-c", "echo original >/data/file")
    deploy("pg")
    cluster.ctl("exec", "shop/pg", "--", "sh", "-c", "echo rewritten >/data/file")

    [checkpoint] = cluster.api("GET", "/api/v1/checkpoints").json()["checkpoints"]
    assert checkpoint["volumes"] == ["data"] and not checkpoint["uncovered"]
    refused = cluster.ctl("rollback", "shop/web", "--with-data", "--yes", check=False)
    assert refused.returncode == 1 and "web needs db" in refused.stderr and checkpoint["id"] in refused.stderr

    deploy("db")
    cluster.ctl("rollback", "shop/web", "--with-data", "--checkpoint", checkpoint["id"], "--yes", timeout=200)
    assert cluster.ctl("exec", "shop/db", "--", "cat", "/data/file").stdout.strip() == "original"


@pytest.mark.long
def test_an_undo_keeps_a_resumed_service_running(cluster):
    shop = Shop(cluster, "postgres")
    shop.deploy(1)
    shop.deploy(2)
    cluster.ctl("pause", "shop/web")
    output = shop.roll_back()
    assert "stays stopped" in output and not cluster.running("shop/web")

    cluster.ctl("resume", "shop/web")
    output = shop.undo(output)
    assert "stays stopped" not in output and "started again" not in output
    assert shop.run(STATE) == NEW

    cluster.ctl("stop", "shop/web")
    assert "web was stopped after the checkpoint, and is started again" in shop.undo(output)


@pytest.mark.long
def test_a_possible_client_is_restarted_by_the_rollback_and_its_undo(cluster):
    shop = Shop(cluster, "postgres")
    others = (f'[[service]]\nname = "hidden"\nimage = "{APP}"\nport = 8080\ndeploy = {{ min_ready = "0s" }}\n'
              f'[[job]]\nname = "yearly"\nimage = "{APP}"\nschedule = "0 0 1 6 *"\n')
    shop.deploy(1, more=others)
    shop.deploy(2, more=others)
    [first] = cluster.running("shop/hidden")

    output = shop.roll_back()
    assert "shop/hidden: keeps revision 1" in output and "shop/yearly (job): keeps revision 1" in output
    [second] = cluster.running("shop/hidden")

    assert "stays stopped" not in shop.undo(output)
    [third] = cluster.running("shop/hidden")
    assert len({first["Id"], second["Id"], third["Id"]}) == 3 and shop.run(STATE) == NEW
