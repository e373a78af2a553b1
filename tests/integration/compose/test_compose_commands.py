"""Everyday commands on a deployed Compose project: init jobs, orphans, one-off services and the project's directory."""
import json
import subprocess
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from agent_node import IMAGE, make_image
from earlier_release import programs_of
from orca import BIN, Cluster, destroy_volumes, docker, wait_for
from servers.ports import free_port

IDLE = "exec busybox sleep 9999"
SERVE = "echo up >/index.html; exec httpd -f -p 8080 -h /"


@pytest.fixture(scope="module")
def image():
    make_image()


@pytest.fixture
def c(image):
    """One for each test, because every project takes one of Docker's few address pools."""
    with Cluster() as cluster:
        yield cluster


def box(script=IDLE, **keys):
    return {"image": IMAGE, "command": ["/bin/sh", "-c", script], "stop_grace_period": "0s", "x-orca": {"deploy": {"min_ready": "0s"}}, **keys}


def fetch(cluster, port):
    with urllib.request.urlopen(f"http://{cluster.address}:{port}/", timeout=5) as response:
        return response.read()


class Project:
    def __init__(self, cluster, directory, **services):
        self.cluster, self.directory, self.name = cluster, directory, directory.name
        directory.mkdir()
        self.write(**services)

    def write(self, **services):
        (self.directory / "compose.yaml").write_text(json.dumps({"services": services, "volumes": {"data": {}, "other": {}}}))

    def ctl(self, *args, below=".", check=True):
        done = self.cluster.ctl(*args, cwd=self.directory / below, check=check)
        return done.stdout + done.stderr

    def container(self, service):
        return max(self.cluster.containers(f"{self.name}/{service}"), key=lambda container: container["Created"])

    def sh(self, service, script):
        return self.ctl("exec", f"{self.name}/{service}", "--", "/bin/sh", "-c", script)

    def phases(self, service):
        return [(one["state"], one["restarts"]) for one in json.loads(self.ctl("inspect", f"{self.name}/{service}", "-o", "json"))["instances"]]

    def services(self):
        status = json.loads(self.ctl("status", "-o", "json"))
        return sorted(one["name"] for one in status["services"] + status["jobs"] if one["project"] == self.name)


def test_an_init_job_runs_again_before_its_dependents(c, tmp_path):
    init = box("busybox sleep 1; echo run >>/data/runs", volumes=["data:/data"]) | {"x-orca": {}}
    web = box(f"busybox cp /data/runs /at-start; {IDLE}", volumes=["data:/data"], depends_on={"init": {"condition": "service_completed_successfully"}})
    project = Project(c, tmp_path / "init", init=init, web=web)
    project.ctl("deploy")
    assert "Nothing to change" in project.ctl("deploy")

    project.ctl("volume", "reset", "init/data", "--yes")
    assert "queued to run" in project.ctl("deploy")
    assert project.sh("web", "busybox cat /at-start") == "run\n"
    assert "Nothing to change" in project.ctl("deploy")

    project.ctl("stop", "--all", "-p", "init", "--yes")
    project.ctl("deploy")
    assert project.sh("web", "busybox cat /at-start") == "run\nrun\n"


def test_a_deploy_of_named_services_warns_of_omitted_jobs(c, tmp_path):
    def job(script, **keys):
        return box(script, **keys) | {"x-orca": {}}

    def after(name):
        return {name: {"condition": "service_completed_successfully"}}

    def write(version, seed=True):
        project.write(migrate=job(f"echo {version} >/data/schema", volumes=["data:/data"]), seed=job("true", depends_on=after("migrate")),
                      other=job(f"echo {version}"), report=box(depends_on=after("other")),
                      web=box(volumes=["data:/data"], environment={"V": version}, depends_on=after("seed" if seed else "migrate")))

    def warnings(*args, **keys):
        return [line for line in project.ctl(*args, **keys).splitlines() if "omits it" in line]

    def warning(name, command):
        return f"warning: job named/{name} has to run before named/web, but this deploy omits it: to include it, run `orcactl deploy {command}`"

    project = Project(c, tmp_path / "named")
    write("1", seed=False)
    assert warnings("deploy", "web", check=False) == [warning("migrate", "web named/migrate")]
    write("1")
    project.ctl("deploy")
    assert not warnings("deploy", "web")

    write("2")
    assert warnings("plan", "web") == warnings("deploy", "web") == [warning("migrate", "web named/migrate")]
    assert project.sh("web", "busybox cat /data/schema") == "1\n"
    assert not warnings("deploy", "web", "named/migrate")
    assert project.sh("web", "busybox cat /data/schema") == "2\n"

    project.ctl("volume", "reset", "named/data", "--yes")
    assert warnings("plan", "web") == [warning(name, "web named/seed named/migrate") for name in ("seed", "migrate")]


@pytest.mark.long
def test_an_omitted_job_is_compared_with_its_build_context(c, tmp_path):
    project = Project(c, tmp_path / "built", migrate={"build": "migrations", "command": ["/bin/sh", "-c", "true"]},
                      web=box(depends_on={"migrate": {"condition": "service_completed_successfully"}}))
    context = project.directory / "migrations"
    context.mkdir()
    (context / "Dockerfile").write_text(f"FROM {IMAGE}\nCOPY . /migrations\n")
    project.ctl("deploy")
    assert "omits it" not in project.ctl("plan", "web")

    (context / "2.sql").write_text("select 1;")
    assert "job built/migrate has to run before built/web" in project.ctl("plan", "web")


@pytest.mark.long
def test_an_omitted_job_with_an_uploaded_directory_is_reported(c, tmp_path):
    project = Project(c, tmp_path / "uploaded", migrate=box("true", volumes=["./db:/migrations"]) | {"x-orca": {}},
                      web=box(depends_on={"migrate": {"condition": "service_completed_successfully"}}))
    (project.directory / "db").mkdir()
    (project.directory / "db/1.sql").write_text("select 1;")
    project.ctl("deploy")

    (project.directory / "db/2.sql").write_text("select 2;")
    assert "job uploaded/migrate has to run before uploaded/web" in project.ctl("plan", "web")


def test_a_fault_in_an_omitted_job_does_not_fail_the_deploy(c):
    def write(project, text):
        (c.infra / "services" / project).mkdir(parents=True, exist_ok=True)
        (c.infra / "services" / project / "service.toml").write_text(text)

    def write_job(value):
        write("data", f'[[job]]\nname = "migrate"\nimage = "{IMAGE}"\ncommand = ["/bin/sh", "-c", "true"]\nenv = {{ V = "{value}" }}\n')

    write("shop", f'[[service]]\nname = "web"\nimage = "{IMAGE}"\nreplicas = 0\ndepends_on = ["data/migrate"]\n')
    write_job("1")
    c.ctl("deploy")

    write_job("2")
    assert "to deploy it first, run `orcactl deploy data/migrate`" in c.ctl("deploy", "-p", "shop").stderr

    write_job("${env.ORCA_TEST_UNSET}")
    output = c.ctl("deploy", "web").stderr
    assert "job data/migrate may have to run before shop/web" in output and "ORCA_TEST_UNSET" in output


@pytest.mark.long
def test_a_restart_policy_does_not_repeat_an_interrupted_job(c, tmp_path):
    def newest():
        return json.loads(project.ctl("job", "history", "stopped/migrate", "-o", "json"))["job"]["runs"][0]

    def deploy_and_interrupt():
        with ThreadPoolExecutor(1) as pool:
            deploying = pool.submit(c.ctl, "deploy", cwd=project.directory, check=False, timeout=120)
            job = wait_for(lambda: c.running("stopped/migrate"), 60)[0]["Id"]
            wait_for(lambda: "migrating" in docker("logs", job), 30)
            docker("stop", "-t", "5", job)
            return deploying.result(timeout=120)

    def write(marker, **keys):
        script = f"[ -e {marker} ] && exit 0; echo >{marker}; trap 'exit 1' TERM; echo migrating; busybox sleep 600 & wait"
        project.write(migrate=box(script, volumes=["data:/data"], restart="on-failure") | {"x-orca": keys},
                      web=box(depends_on={"migrate": {"condition": "service_completed_successfully"}}))

    project = Project(c, tmp_path / "stopped")
    write("/data/first")
    done = deploy_and_interrupt()
    assert done.returncode == 1 and "check its effects" in done.stdout + done.stderr, done
    assert (newest()["state"], newest()["attempts"]) == ("failed", 1) and not c.containers("stopped/web")

    write("/data/second", reschedule=True)
    done = deploy_and_interrupt()
    assert done.returncode == 0 and "an earlier attempt was interrupted" in done.stdout + done.stderr, done


def test_a_migration_runs_for_an_empty_volume_but_not_after_a_revert(c, tmp_path):
    services = {"migrate": box("true", depends_on=["db"]) | {"x-orca": {}}, "web": box(depends_on={"migrate": {"condition": "service_completed_successfully"}})}
    project = Project(c, tmp_path / "schema", db=box(), **services)
    project.ctl("deploy")

    project.write(db=box(volumes=["data:/data"]), **services)
    assert "queued to run" in project.ctl("deploy")
    assert "Nothing to change" in project.ctl("deploy")

    project.ctl("volume", "reset", "schema/data", "--yes")
    project.ctl("volume", "revert", "schema/data", "--yes")
    assert "queued to run" not in project.ctl("deploy")


@pytest.mark.long
def test_a_migration_runs_for_an_empty_volume_despite_rollbacks_and_moves(c, tmp_path):
    def write(version):
        web = box(volumes=["data:/data"], depends_on={"migrate": {"condition": "service_completed_successfully"}})
        web["x-orca"]["deploy"]["checkpoint"] = True
        project.write(migrate=box(f"echo {version} >/data/schema", volumes=["data:/data"]) | {"x-orca": {}}, web=web)

    def schema_after_deploy():
        project.ctl("deploy")
        assert "Nothing to change" in project.ctl("deploy")
        [web] = c.running("schema/web")
        return docker("exec", web["Id"], "/bin/cat", "/data/schema", check=False).strip()

    project = Project(c, tmp_path / "schema")
    for version in (1, 2):
        write(version)
        project.ctl("deploy")
    project.ctl("rollback", "schema/web", "--with-data", "--yes")
    write(1)
    assert "Nothing to change" in project.ctl("deploy")

    project.ctl("volume", "reset", "schema/data", "--yes")
    assert schema_after_deploy() == "1"

    project.ctl("rollback", "schema/web", "--with-data", "--yes")  # to the empty volume
    assert schema_after_deploy() == "1"

    project.ctl("volume", "reset", "schema/data", "--yes")
    c.join("n2")
    project.ctl("volume", "move", "schema/data", "n2", "--yes")
    assert schema_after_deploy() == "1"


@pytest.mark.long
def test_a_chain_of_jobs_holds_its_service_and_runs_again_after_a_reset(c, tmp_path):
    def after(job):
        return {job: {"condition": "service_completed_successfully"}}

    def write(version, script, volumes=()):
        project.write(db=box(volumes=list(volumes)), migrate=box(script, depends_on=["db"]) | {"x-orca": {}},
                      seed=box("true", depends_on=after("migrate")) | {"x-orca": {}},
                      web=box(depends_on=after("seed"), environment={"VERSION": version}),
                      worker=box(depends_on=["web"], environment={"VERSION": version}))

    def runs(job):
        return len(json.loads(project.ctl("job", "history", f"chain/{job}", "-o", "json"))["job"]["runs"])

    project = Project(c, tmp_path / "chain")
    write("1", "true")
    project.ctl("deploy")

    write("2", "busybox sleep 3; exit 1")
    assert "job migrate failed" in project.ctl("deploy", check=False)
    for service in ("web", "worker"):
        assert ["VERSION=1" in container["Config"]["Env"] for container in c.containers(f"chain/{service}")] == [True]

    write("2", "busybox sleep 1")
    project.ctl("deploy")
    assert (runs("migrate"), runs("seed")) == (3, 1)

    write("2", "busybox sleep 1", ["data:/data"])
    project.ctl("deploy")
    assert "Nothing to change" in project.ctl("deploy")
    assert (runs("migrate"), runs("seed")) == (4, 1)

    project.ctl("volume", "reset", "chain/data", "--yes")
    project.ctl("deploy")
    assert (runs("migrate"), runs("seed")) == (5, 2)

    write("2", "busybox sleep 1", ["other:/data"])
    project.ctl("deploy", "--yes")
    assert "Nothing to change" in project.ctl("deploy")
    assert (runs("migrate"), runs("seed")) == (6, 3)


@pytest.mark.long
def test_dependents_do_not_start_after_a_failed_rerun(c, tmp_path):
    init = box("[ ! -e /state/ran ] && echo >/state/ran", volumes=["data:/data", "state:/state"]) | {"x-orca": {}}
    web = box(volumes=["data:/data"], depends_on={"init": {"condition": "service_completed_successfully"}})
    project = Project(c, tmp_path / "rerun")
    (project.directory / "compose.yaml").write_text(json.dumps({"services": {"init": init, "web": web}, "volumes": {"data": {}, "state": {}}}))
    project.ctl("deploy")

    project.ctl("stop", "--all", "-p", "rerun", "--yes")
    project.ctl("volume", "reset", "rerun/data", "--yes")
    done = c.ctl("deploy", cwd=project.directory, check=False, timeout=120)
    assert done.returncode == 1 and "job init failed" in done.stdout + done.stderr, done
    assert not c.running("rerun/web")

    project.ctl("volume", "reset", "rerun/state", "--yes")
    project.ctl("deploy")
    assert c.running("rerun/web")


def test_orphans_are_reported(c, tmp_path):
    project = Project(c, tmp_path / "orphans", web=box(), old=box())
    project.ctl("deploy")
    assert "--prune" not in project.ctl("deploy", "web")

    project.write(web=box())
    for verb in ("plan", "deploy"):
        assert "orphans/old is not in the Compose file and stays deployed: remove it with `orcactl deploy --prune`" in project.ctl(verb)
    assert "stays deployed" not in project.ctl("deploy", "--prune", "--yes")
    assert project.services() == ["web"]


def test_prune_keeps_services_whose_profile_is_off(c, tmp_path):
    project = Project(c, tmp_path / "profiles", web=box(), debug_tool=box(profiles=["debug"]))
    project.ctl("deploy", "--profile", "debug")

    assert "--prune" not in project.ctl("plan")
    project.ctl("deploy", "--prune", "--yes")
    assert project.services() == ["debug-tool", "web"]


def test_a_deploy_without_env_file_reports_changed_values(c, tmp_path):
    environment = {"HOST": "${DB_HOST:-localhost}", "MODE": None, "SAME": "${SAME:-1}", "URL": "${DATABASE_URL}", "LITERAL": "1"}
    web = box("echo ${WORD:-a}", scale=0, image="${IMAGE:-other:1}", mem_limit="${MEMORY:-64m}", environment=environment)
    project = Project(c, tmp_path / "defaults", web=web)
    (project.directory / ".env").write_text(f"DB_HOST=db\nMODE=live\nSAME=1\nDATABASE_URL=db://u:Real-1@db\nWORD=b\nIMAGE={IMAGE}\nMEMORY=99m\n")
    project.ctl("deploy")

    (project.directory / ".env").unlink()
    environment["LITERAL"] = "2"
    project.write(web=web)
    expected = ['changes env.HOST to "localhost", with DB_HOST not set', "removes env.MODE, with MODE not set", "changes command, with WORD not set",
                'changes image to "other:1", with IMAGE not set', "with MEMORY not set"]
    for verb in ("plan", "deploy"):
        output = project.ctl(verb)
        assert all(text in output for text in expected) and output.count("check .env") == len(expected), output
        assert "the cluster's value is kept" in output and "defaults to an empty string" not in output and "Real-1" not in output

    assert "check .env" not in project.ctl("deploy")


def test_the_deploy_after_a_volume_copy_changes_nothing(c, tmp_path):
    project = Project(c, tmp_path / "copied", db=box(volumes=["data:/data"]))
    docker("run", "--rm", "-v", "copied_data:/data", IMAGE, "/bin/sh", "-c", "echo rows >/data/table")
    try:
        project.ctl("deploy", "--volumes", "copy")
        assert "Nothing to change" in project.ctl("deploy")
        assert project.sh("db", "busybox cat /data/table") == "rows\n"
    finally:
        destroy_volumes("copied_data")


def test_a_failing_health_check_leaves_the_port_open(c, tmp_path):
    port = free_port()
    web = box(SERVE, ports=[f"{port}:8080"], healthcheck={"test": "[ ! -e /sick ]", "interval": "1s", "retries": 1})
    web["x-orca"]["domain"] = "sick.test"
    project = Project(c, tmp_path / "sick", web=web)
    project.ctl("deploy")

    project.sh("web", ": >/sick")
    wait_for(lambda: c.get("sick.test").status == 503)
    assert fetch(c, port) == b"up\n"


def test_a_failing_one_off_service_runs_once(c, tmp_path):
    project = Project(c, tmp_path / "once", load=box("echo imported; exit 3") | {"x-orca": {}})

    done = c.ctl("deploy", cwd=project.directory, check=False)
    assert done.returncode == 1 and "exit code 3" in done.stdout + done.stderr
    assert project.phases("load") == [("exited", 0)]
    assert project.ctl("logs", "once/load").count("imported") == 1


def test_a_one_off_service_that_was_stopped_starts_again(c, tmp_path):
    project = Project(c, tmp_path / "interrupted", worker=box("trap 'exit 1' TERM; busybox sleep 9999 & wait"))
    project.ctl("deploy")

    docker("stop", "-t", "10", project.container("worker")["Id"])
    wait_for(lambda: project.phases("worker") == [("running", 1)])


def test_a_worker_with_a_container_name_never_runs_twice(c, tmp_path):
    project = Project(c, tmp_path / "single", worker=box(container_name="the-worker"))
    project.ctl("deploy")
    old = project.container("worker")

    project.write(worker=box(container_name="the-worker", environment={"VERSION": "2"}))
    project.ctl("deploy")

    started = project.container("worker")["State"]["StartedAt"]
    events = ["docker", "events", "--since", old["Created"], "--until", started, "--filter", f"container={old['Id']}", "--format", "{{.Action}}"]
    assert "die" in subprocess.run(events, capture_output=True, text=True, check=True, timeout=20).stdout.split()


@pytest.fixture
def neighbors(c, tmp_path_factory):
    projects = [Project(c, tmp_path_factory.mktemp("neighbors") / name, web=box(f"echo from {name}; {IDLE}")) for name in ("left", "right")]
    for project in projects:
        (project.directory / "src/deep").mkdir(parents=True)
        project.ctl("deploy")
    return projects


def test_status_and_logs_default_to_the_project(neighbors):
    left, right = neighbors
    assert left.ctl("logs") == left.ctl("logs", "web") == right.ctl("logs", "left/web")
    assert "from left" in left.ctl("logs", below="src")

    assert "left/web" in left.ctl("status") and "right/web" not in left.ctl("status")
    assert "right/web" in left.ctl("status", "--all-projects")
    assert "right" in {one["project"] for one in json.loads(left.ctl("status", "-o", "json"))["services"]}


def test_the_file_is_found_in_a_parent_directory(neighbors):
    assert json.loads(neighbors[0].cluster.ctl("plan", "-o", "json", cwd=neighbors[0].directory / "src/deep").stdout)["unchanged"] == ["left/web"]


def test_the_file_is_read_from_stdin(c, neighbors):
    done = subprocess.run([c.programs / "orcactl", "plan", "-f", "compose.yaml", "-f", "-", "-o", "json"], input=json.dumps({"services": {"piped": box()}}),
                          capture_output=True, text=True, env=c.env, cwd=neighbors[0].directory, check=True, timeout=20)
    assert (json.loads(done.stdout)["deployed"], json.loads(done.stdout)["unchanged"]) == (["left/piped"], ["left/web"])

    done = subprocess.run([c.programs / "orcactl", "plan", "-f", "-", "-o", "json"], input=json.dumps({"services": {"piped": box()}}),
                          capture_output=True, text=True, env=c.env, cwd=neighbors[0].directory, check=True, timeout=20)
    assert (json.loads(done.stdout)["deployed"], json.loads(done.stdout)["unchanged"]) == (["left/piped"], [])


def test_destructive_commands_ignore_a_parent_directory(c, tmp_path):
    project = Project(c, tmp_path / "production", web=box(scale=0), old=box(scale=0))
    project.ctl("deploy")
    project.write(web=box(scale=0))
    (project.directory / "staging").mkdir()

    for options in (["-f"], ["--purge", "-f"]):
        assert "add -p PROJECT" in project.ctl("rm", "--all", *options, below="staging", check=False)
    for option in ("--prune", "--overwrite", "--delete-files", "--use-local=data"):
        assert "add `-f ..`" in project.ctl("deploy", option, "--yes", below="staging", check=False)
    assert project.services() == ["old", "web"]

    project.ctl("deploy", "--prune", "--yes", "-f", "..", below="staging")
    assert project.services() == ["web"]


def test_rm_all_removes_one_project(c, neighbors, tmp_path):
    project = Project(c, tmp_path / "down", web=box(), nightly=box() | {"x-orca": {"schedule": "0 0 3 * * *"}})
    project.ctl("deploy")
    assert c.ctl("rm", "--all", "--purge", "--yes", check=False).returncode == 2

    assert "down/web: removed" in project.ctl("rm", "--all", "--purge", "--yes")
    assert (project.services(), neighbors[0].services()) == ([], ["web"])


@pytest.mark.long
def test_a_project_of_the_previous_release_keeps_its_containers_and_port(image, tmp_path):
    port = free_port()
    with Cluster(programs=programs_of("2da409d9", tmp_path)) as cluster:
        project = Project(cluster, tmp_path / "earlier", web=box(SERVE, ports=[f"{port}:8080"]), worker=box(container_name="only"))
        project.ctl("deploy")
        before = [project.container(name)["Id"] for name in ("web", "worker")]

        cluster.programs = BIN
        output = project.ctl("deploy")
        assert "Nothing to change" in output and "the master runs an earlier release" in output

        cluster.stop()
        cluster.start()
        wait_for(lambda: "runs an earlier release" not in project.ctl("plan"), message="the node is updated")
        output = project.ctl("deploy")
        assert "earlier/web gets Compose's DNS names" in output
        assert "Nothing to change" in output and "earlier/worker is still restarted" in output
        assert [project.container(name)["Id"] for name in ("web", "worker")] == before
        assert fetch(cluster, port) == b"up\n"
