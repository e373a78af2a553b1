"""A deploy is rehearsed on a copy of production's data, and reaches production only if that passes."""
import json
import os
import pathlib
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor, wait

import pytest
from backups import PROGRAMS, container, in_background, read, write
from databases.engines import PASSWORD, Database
from orca import BIN, busybox_image, docker, wait_for
from servers.git_host import Checkout, GitHost, git
from servers.registry import Registry

IMAGE = f"orca-test/rehearsal-{os.getpid()}:1"
FAILS_ON_ROWS = 'if grep row /data/words; then echo damaged >/data/words; echo "cannot migrate with $KEY"; exit 3; fi'
DOCKERFILE = 'FROM scratch\nCOPY busybox /bin/\nRUN ["/bin/busybox", "--install", "/bin"]\nCOPY migrate /\n'
MIGRATES = "echo migrated >>/data/words"


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE, *PROGRAMS, "httpd", "nc", "wget")
    yield
    docker("rmi", "-f", IMAGE, check=False)


def app(release="test 1", deploy="", more="", source=f'image = "{IMAGE}"', start="echo serving"):
    return f"""[[service]]
name = "app"
{source}
port = 8080
volumes = ["data:/data"]
stop_signal = "SIGKILL"
command = {json.dumps(["sh", "-c", f"{start}; exec httpd -f -p 8080 -h /data"])}
release.command = {json.dumps(["sh", "-c", release])}
{more}
[service.deploy]
min_ready = "0s"
{deploy}
"""


def in_production(c, text):
    c.deploy("shop", text)
    write(c, "row", name="app")
    return container(c, "app")["Id"]


def rehearsals(c):
    found = [one for one in c.api("GET", "/api/v1/operations").json()["operations"] if one["kind"] == "rehearsal"]
    return sorted(found, key=lambda one: one["created"])


def plan(c, text):
    c.write("shop", text)
    done = c.ctl("-C", str(c.infra), "plan", "--rehearse", "-o", "json", check=False, timeout=200)
    operation = json.loads(done.stdout)["operation"]
    assert done.returncode == (operation["rehearsal"]["result"] != "passed"), done.stderr
    return operation


def wait_until_clean(c, volumes=1):
    def is_clean():
        names = docker("volume", "ls", "-q", "--filter", f"label=orca.cluster={c.id}", "--filter", "label=orca.volume").split()
        return len(names) == volumes and not [one for one in c.containers() if "orca-sandbox--" in one["Name"]]
    wait_for(is_clean, 90, every=0.5, message="the sandbox and its volumes are removed")


def variant(tag, script):
    """An image whose /migrate is the script."""
    subprocess.run(["docker", "build", "-qt", tag, "-"], input=f"FROM {IMAGE}\nRUN echo '{script}' >/migrate\n", text=True, check=True, timeout=120)
    return tag


@pytest.mark.main("services/rehearsals")
def test_only_a_deploy_that_works_on_the_data_reaches_production(cluster):
    c = cluster
    c.ctl("secrets", "set", "KEY", "swordfish-42", "-p", "shop")
    secret = 'env.KEY = "${secrets.KEY}"'
    before = in_production(c, app(more=secret))

    failed = c.deploy("shop", app(FAILS_ON_ROWS, more=secret), "--rehearse", check=False)
    assert failed.returncode == 1 and "the rehearsal failed: the release command of app failed" in failed.stderr, failed
    assert "| cannot migrate with" in failed.stdout and "swordfish" not in failed.stdout + failed.stderr
    assert (container(c, "app")["Id"], read(c, name="app"), len(c.service("app")["revisions"])) == (before, "row", 1)

    passed = c.deploy("shop", app(MIGRATES, 'smoke_test = ["wget", "-qO-", "http://127.0.0.1:8080/words"]'), "--rehearse").stdout
    assert "the smoke test passed\n  | row\n  | migrated" in passed and "| serving" in passed, passed
    assert "the release command took" in passed and "The data was a snapshot from" in passed
    assert read(c, name="app") == "row\nmigrated"

    assert "Nothing to rehearse" in c.ctl("-C", str(c.infra), "deploy", "--rehearse").stdout
    wait_until_clean(c)


@pytest.mark.long
def test_crashes_and_smoke_tests_fail_it(cluster):
    c = cluster
    before = in_production(c, app())

    for text, result, cause in ((app(start="grep row /data/words && exit 4"), "failed", "app crashes"),
                                (app(deploy='smoke_test = ["grep", "other", "/data/words"]'), "failed", "the smoke test of app failed"),
                                (app(source='image = "orca-test/missing:1"\npull = "never"'), "could_not_rehearse", "image"),
                                (app(more='env.DATABASE_URL = "postgres://db.invalid/shop"'), "could_not_rehearse", "outside the project")):
        operation = plan(c, text)
        assert operation["rehearsal"]["result"] == result and cause in operation["error"], operation

    assert container(c, "app")["Id"] == before
    wait_until_clean(c)


@pytest.mark.long
def test_the_snapshot_waits_for_a_migration_in_production(cluster):
    in_production(cluster, app())
    cluster.deploy("shop", app(f"sleep 8; {MIGRATES}"), "--no-wait")

    assert plan(cluster, app("! grep migrated /data/words"))["rehearsal"]["result"] == "failed"


@pytest.mark.long
def test_the_deploy_runs_the_rehearsed_image_and_nothing_else(cluster):
    c = cluster
    in_production(c, app())
    tag = variant(IMAGE + "-moving", MIGRATES)
    spec = c.service("app")["spec"] | {"image": tag, "release": {"command": ["sh", "/migrate"]}}
    operation = c.api("POST", "/api/v1/rehearsals", {"services": [spec]}).json()["id"]
    path = f"/api/v1/deploy?rehearsal={operation}&wait=true"

    assert c.api("POST", path, {"services": [spec]}).status == 422
    c.ctl("operations", "follow", operation, timeout=120)
    assert c.api("POST", path, {"services": [spec | {"env": {"OTHER": "1"}}]}).status == 409

    variant(tag, "echo damaged >/data/words")
    assert c.api("POST", path, {"services": [spec]}, timeout=90).status == 200
    assert read(c, name="app") == "row\nmigrated"
    docker("rmi", "-f", tag)


@pytest.mark.long
def test_a_compose_job_gets_new_files_and_secrets_only_in_the_sandbox(cluster, tmp_path):
    def deploy(script, password, *flags):
        shared = {"image": IMAGE, "stop_signal": "SIGKILL", "environment": {"PASSWORD": password}}
        services = {"migrate": shared | {"command": ["sh", "/migrate"], "volumes": ["data:/data", "./migrate:/migrate:ro"]},
                    "app": shared | {"command": ["sleep", "9999"], "volumes": ["data:/data"],
                                     "depends_on": {"migrate": {"condition": "service_completed_successfully"}},
                                     "x-orca": {"deploy": {"min_ready": "0s", "smoke_test": ["grep", "migrated", "/data/words"]}}}}
        (tmp_path / "migrate").write_text(script)
        (tmp_path / "compose.yaml").write_text(json.dumps({"services": services, "volumes": {"data": {}}}))
        return c.ctl("deploy", "-f", str(tmp_path / "compose.yaml"), "-p", "shop", *flags, check=False, timeout=200)

    c = cluster
    assert deploy("echo row >/data/words", "first-password").returncode == 0
    secrets = c.api("GET", "/api/v1/secrets").text

    failed = deploy(f"KEY=$PASSWORD; {FAILS_ON_ROWS}", "second-password", "--rehearse")
    assert failed.returncode == 1 and "job migrate failed" in failed.stderr and "second-password" not in failed.stdout + failed.stderr, failed
    assert c.api("GET", "/api/v1/secrets").text == secrets and read(c, name="app") == "row"

    passed = deploy(f"test $PASSWORD = second-password && {MIGRATES}", "second-password", "--rehearse")
    assert passed.returncode == 0 and "the job took" in passed.stdout, passed
    assert read(c, name="app") == "row\nmigrated"

    only_job = deploy("echo damaged >/data/words", "second-password", "--rehearse")
    assert "the smoke test of app failed" in only_job.stderr and read(c, name="app") == "row\nmigrated", only_job


@pytest.mark.long
@pytest.mark.parametrize("before", ["service_healthy", "service_started"])
def test_a_compose_server_without_a_port_fails_it_by_exiting(cluster, tmp_path, before):
    def deploy(version, command, *flags):
        condition = before if version == 1 else "service_healthy"
        tag = f"{IMAGE}-store-{before}-{version}"
        subprocess.run(["docker", "build", "-qt", tag, "-"], input=f"FROM {IMAGE}\nCMD {json.dumps(command)}\n", text=True, check=True, timeout=120)
        tags.append(tag)

        shared = {"stop_signal": "SIGKILL", "x-orca": {"deploy": {"min_ready": "0s"}}}
        services = {"store": shared | {"image": tag, "healthcheck": {"test": ["CMD", "sh", "-c", ":"], "interval": "1s"}},
                    "app": shared | {"image": IMAGE, "command": ["sleep", "9999"], "depends_on": {"store": {"condition": condition}}}}
        (tmp_path / "compose.yaml").write_text(json.dumps({"services": services}))
        return cluster.ctl("deploy", "-f", str(tmp_path / "compose.yaml"), "-p", "shop", *flags, check=False, timeout=200)

    tags = []
    try:
        assert deploy(1, ["sleep", "9999"]).returncode == 0
        running = container(cluster, "store")["Id"]

        exits = deploy(2, ["sh", "-c", "echo cannot upgrade"], "--rehearse")
        assert exits.returncode == 1 and "the rehearsal failed" in exits.stderr, exits
        assert container(cluster, "store")["Id"] == running

        stays = deploy(3, ["sleep", "9998"], "--rehearse")
        assert stays.returncode == 0, stays
    finally:
        docker("rmi", "-f", *tags, check=False)


@pytest.mark.long
def test_it_survives_killed_daemons_and_a_cancellation_cleans_up(cluster):
    def start(release):
        c.write("shop", app(release))
        client = in_background(c, "-C", str(c.infra), "deploy", "--rehearse")
        wait_for(lambda: [one for one in rehearsals(c) if "release command" in one["progress"]["detail"]], 90, every=0.2)
        return client

    c = cluster
    in_production(c, app())
    client = start("sleep 9999")
    for path in ("status", "volumes", "events", "jobs"):
        assert "orca-sandbox--" not in c.api("GET", f"/api/v1/{path}").text
    c.ctl("operations", "cancel", rehearsals(c)[0]["id"])
    assert "Nothing was deployed" in client.communicate(timeout=60)[0] and client.returncode == 1
    wait_until_clean(c)

    client = start(f"sleep 3; {MIGRATES}")
    for daemon in ("apiserver", "agent", "scheduler"):
        c.kill(daemon)
    said = client.communicate(timeout=200)[0]
    assert client.returncode == 0 and read(c, name="app") == "row\nmigrated", said
    wait_until_clean(c)


@pytest.mark.long
def test_an_interrupted_client_cancels_its_rehearsal(cluster):
    c = cluster
    in_production(c, app())
    c.write("shop", app("sleep 9999"))

    for verb, number in (("deploy", signal.SIGINT), ("plan", signal.SIGTERM)):
        client = in_background(c, "-C", str(c.infra), verb, "--rehearse")
        wait_for(lambda: [one for one in rehearsals(c) if one["state"] == "running"], 60, every=0.2)
        client.send_signal(number)

        assert "The rehearsal was cancelled.\nNothing was deployed." in client.communicate(timeout=60)[0] and client.returncode < 0
        wait_for(lambda: rehearsals(c)[-1]["state"] == "cancelled", 60)

    wait_until_clean(c)
    assert len(c.service("app")["revisions"]) == 1


@pytest.mark.long
def test_a_push_to_the_infra_repository_sets_no_secret_before_it_has_passed(cluster, tmp_path):
    def push(release):
        (tmp_path / "recipients").write_text(c.ctl("git", "key").stdout)
        file = subprocess.run(["age", "-a", "-R", tmp_path / "recipients"], input='KEY = "new-value"\n', text=True, check=True, capture_output=True).stdout
        commit = checkout.push({"cluster.toml": settings, "services/shop/service.toml": app(release, "rehearse = true\ncheckpoint = true", secret),
                                "services/shop/secrets.enc.toml": file})
        if not rehearsals(c):
            (c.infra / "cluster.toml").write_text(settings)
            c.ctl("-C", str(c.infra), "deploy")
        else:
            c.ctl("git", "deploy", timeout=200)
        return wait_for(lambda: (s := c.api("GET", "/api/v1/git").json())["commit"] == commit and s["result"] != "deploying" and s, 120, every=0.3)

    c, secret = cluster, 'env.KEY = "${secrets.KEY}"'
    c.ctl("secrets", "set", "KEY", "old-value", "-p", "shop")
    in_production(c, app(more=secret))
    with GitHost() as host:
        settings = f'[cluster]\nname = "test"\n[git]\nrepo = "{host.create("acme/infra")}"\n'
        checkout = Checkout(host, "acme/infra", tmp_path / "infra")

        assert "the rehearsal failed" in push(FAILS_ON_ROWS)["message"]
        assert c.api("GET", "/api/v1/secrets/KEY?project=shop").json()["version"] == 1 and read(c, name="app") == "row"

        assert push(f"test $KEY = new-value && {MIGRATES}")["result"] == "deployed"
        assert read(c, name="app") == "row\nmigrated" and len(rehearsals(c)) == 2

        assert "rolled back" not in c.ctl("git", "status").stdout
        c.ctl("rollback", "shop/app", "--with-data", "--yes", timeout=120)
        status = c.ctl("git", "status").stdout
        assert "rolled back" in status and "shop/app runs an earlier revision" in status and "deployed" not in status, status


@pytest.mark.long
@pytest.mark.parametrize("linked", [True, False])
def test_a_push_to_an_application_is_built_and_then_rehearsed(cluster, tmp_path, linked):
    def push(script):
        checkout.push({"migrate": script})
        return c.ctl(*(["repo", "sync", "-p", "shop"] if linked else ["build", "shop/app", "--wait"]), check=False, timeout=200)

    c = cluster
    with GitHost() as host:
        url = host.create("acme/shop")
        checkout = Checkout(host, "acme/shop", tmp_path / "shop")
        shutil.copy("/bin/busybox", pathlib.Path(tmp_path, "shop"))
        text = app("sh /migrate", "rehearse = true", source='build.context = "."' if linked else f'build.repo = "{url}"')
        text += '[[service]]\nname = "worker"\ninherit = "app"\ncommand = ["sleep", "9999"]\nstop_signal = "SIGKILL"\ndeploy.min_ready = "0s"\n'
        checkout.push({"Dockerfile": DOCKERFILE, "migrate": "echo row >/data/words", "service.toml": text})
        if linked:
            c.ctl("repo", "connect", url, timeout=200)
        else:
            c.deploy("shop", text, timeout=200)

        failed = push(FAILS_ON_ROWS)
        assert failed.returncode == 1 and "the rehearsal failed" in failed.stdout + failed.stderr, failed
        assert read(c, name="app") == "row"

        passed = push(MIGRATES)
        assert passed.returncode == 0 and read(c, name="app") == "row\nmigrated", passed
        assert [one["service"] for one in rehearsals(c)[1]["rehearsal"]["services"]] == ["shop/app", "shop/worker"]


@pytest.mark.long
@pytest.mark.parametrize("source", ["infra", "application", "build"])
def test_a_commit_that_is_withdrawn_during_its_rehearsal_is_not_deployed(cluster, tmp_path, source):
    def push(script):
        text = app(script, "rehearse = true")
        checkout.push({"infra": {"cluster.toml": settings, "services/shop/service.toml": text}, "application": {"service.toml": text},
                       "build": {"Dockerfile": DOCKERFILE, "migrate": script}}[source])

    c = cluster
    sync = {"infra": ["git", "deploy"], "application": ["repo", "sync", "-p", "shop"], "build": ["build", "shop/app", "--wait"]}[source]
    with GitHost() as host:
        url = host.create("acme/shop")
        settings = f'[cluster]\nname = "test"\n[git]\nrepo = "{url}"\n'
        checkout = Checkout(host, "acme/shop", tmp_path / "shop")
        shutil.copy("/bin/busybox", tmp_path / "shop")
        push("test 1")
        if source == "infra":
            (c.infra / "cluster.toml").write_text(settings)
            c.deploy("shop", app(deploy="rehearse = true"))
            wait_for(lambda: c.api("GET", "/api/v1/git").json()["result"] == "deployed", 60)
        elif source == "application":
            c.ctl("repo", "connect", url, timeout=120)
        else:
            c.deploy("shop", app("sh /migrate", "rehearse = true", source=f'build.repo = "{url}"'), timeout=120)
        write(c, "row", name="app")

        earlier = len(rehearsals(c))
        push("sleep 3; echo damaged >/data/words")
        client = in_background(c, *sync)
        wait_for(lambda: len(rehearsals(c)) > earlier, 90, every=0.2)
        push("test 1" if source == "build" else MIGRATES)

        said = client.communicate(timeout=200)[0]
        assert "not a valid service name" not in said
        if source == "build":
            assert client.returncode == 1 and rehearsals(c)[earlier]["state"] == "cancelled" and read(c, name="app") == "row", said
            return

        wait_for(lambda: source != "infra" or c.api("GET", "/api/v1/git").json()["result"] == "deployed", 120)
        assert client.returncode == 0 and read(c, name="app") == "row\nmigrated" and len(rehearsals(c)) == earlier + 2, said

        c.ctl("rollback", "shop/app", "--wait", timeout=120)
        expected = "revision or stays stopped until" if source == "infra" else "revision until"
        assert expected in c.ctl(*(["git", "status"] if source == "infra" else ["repo", "status", "-p", "shop"]), check=False).stdout


@pytest.mark.long
@pytest.mark.timeout(400)
@pytest.mark.parametrize("source", ["infra", "application"])
def test_a_push_does_not_undo_a_data_rollback_during_its_rehearsal(cluster, tmp_path, source):
    def push(files):
        commit = checkout.push(files)
        c.ctl("webhooks", "test", c.api("GET", "/api/v1/webhooks").json()["webhooks"][0]["id"])
        return commit

    def outcome(commit):
        def finished():
            state = c.api("GET", "/api/v1/git" if infra else "/api/v1/projects/shop/repository").json()
            result = state.get("result" if infra else "state")
            return state.get("commit") == commit and result in ("deployed", "failed") and f"{result}: {state.get('message')}"
        return wait_for(finished, 120, every=0.3)

    def waiting_migration():
        return next((one["Id"] for one in c.containers() if "orca-sandbox--" in one["Name"] and one["State"]["Running"]), None)

    c, infra = cluster, source == "infra"
    file = "services/shop/service.toml" if infra else "service.toml"
    with GitHost() as host:
        url = host.create("acme/shop")
        settings = f'[cluster]\nname = "test"\n[git]\nrepo = "{url}"\n'
        checkout = Checkout(host, "acme/shop", tmp_path / "shop")
        first = checkout.push({file: app(), **({"cluster.toml": settings} if infra else {})})
        if infra:
            (c.infra / "cluster.toml").write_text(settings)
            c.deploy("shop", app())
            c.ctl("webhooks", "add", "--repo", "acme/shop", "--infra")
        else:
            c.ctl("repo", "connect", url, timeout=120)
        assert outcome(first).startswith("deployed")
        write(c, "row", name="app")
        assert outcome(push({file: app(MIGRATES, "checkpoint = true")})).startswith("deployed")

        # Only a rehearsal on the data from before the rollback waits.
        script = f"while grep -q migrated /data/words && test ! -e /data/go; do sleep 1; done; sleep 1; {MIGRATES}"
        pending = push({file: app(script, "rehearse = true")})
        migration = wait_for(waiting_migration, 90, every=0.3)
        c.ctl("pause", "shop/app")
        c.ctl("rollback", "shop/app", "--with-data", "--yes", timeout=120)
        docker("exec", migration, "sh", "-c", ": >/data/go")

        assert outcome(pending).startswith("failed: this deploy could undo a rollback in project shop")
        if infra:
            assert "could undo a rollback" in outcome(push({"README": "unrelated"}))
        c.ctl("resume", "shop/app")
        wait_for(lambda: c.running("shop/app"), 60)
        assert read(c, name="app") == "row"

        c.ctl(*(["git", "deploy"] if infra else ["repo", "sync", "-p", "shop"]), timeout=200)
        assert read(c, name="app") == "row\nmigrated"


@pytest.mark.long
def test_a_built_image_is_deployed_only_if_its_branch_confirms_it(cluster, tmp_path):
    def build(script, meanwhile):
        earlier = len(rehearsals(c))
        checkout.push({"migrate": script})
        client = in_background(c, "build", "shop/app", "--wait")
        wait_for(lambda: len(rehearsals(c)) > earlier, 90, every=0.2)
        meanwhile()
        return client.communicate(timeout=200)[0]

    c = cluster
    with GitHost() as host:
        source = f'build = {{ repo = "{host.create("acme/shop")}", watch = ["migrate"] }}'
        checkout = Checkout(host, "acme/shop", tmp_path / "shop")
        shutil.copy("/bin/busybox", tmp_path / "shop")
        checkout.push({"Dockerfile": DOCKERFILE, "migrate": "test 1"})
        in_production(c, app("sh /migrate", "rehearse = true", source=source))

        said = build(MIGRATES, lambda: checkout.push({"README": "not watched"}))
        assert read(c, name="app") == "row\nmigrated" and c.api("GET", "/api/v1/events?since=0&kind=build.skipped").json()["events"], said

        said = build("echo damaged >/data/words", lambda: git("update-ref", "-d", "refs/heads/main", cwd=checkout.bare))
        assert "the branch could not be checked" in said and read(c, name="app") == "row\nmigrated", said


@pytest.mark.long
def test_the_first_build_of_a_service_with_data_is_rehearsed(cluster, tmp_path):
    c = cluster
    in_production(c, app())
    with GitHost() as host:
        text = app("sh /migrate", "rehearse = true", source=f'build.repo = "{host.create("acme/shop")}"')
        checkout = Checkout(host, "acme/shop", tmp_path / "shop")
        shutil.copy("/bin/busybox", tmp_path / "shop")
        checkout.push({"Dockerfile": DOCKERFILE, "migrate": FAILS_ON_ROWS})

        for _ in range(2):
            failed = c.deploy("shop", text, check=False, timeout=120)
            assert failed.returncode == 1 and "did not pass its rehearsal" in failed.stdout + failed.stderr, failed
            assert read(c, name="app") == "row"

        checkout.push({"migrate": MIGRATES})
        c.ctl("build", "shop/app", "--wait", timeout=120)
        assert read(c, name="app") == "row\nmigrated"


@pytest.mark.long
def test_a_single_crash_fails_it(cluster):
    in_production(cluster, app())
    operation = plan(cluster, app(start="test -e /data/tried || { echo >/data/tried; exit 4; }"))
    assert operation["rehearsal"]["result"] == "failed" and "app exited and was restarted" in operation["error"], operation


@pytest.mark.long
def test_a_crash_of_a_one_shot_service_or_sidecar_fails_it(cluster):
    def container_table(header, script):
        return f'{header}\nname = "migrate"\nimage = "{IMAGE}"\ncommand = {json.dumps(["sh", "-c", script])}\n'

    crashes_once = "test -e /tried || { echo >/tried; exit 4; }"
    one_shot = '[[service]]\nrestart = "on-failure"'
    in_production(cluster, app())

    assert plan(cluster, app() + container_table(one_shot, "exit 0"))["rehearsal"]["result"] == "passed"
    assert "only on a later attempt" in plan(cluster, app() + container_table(one_shot, crashes_once))["error"]
    assert "sidecar migrate" in plan(cluster, app() + container_table("[[service.containers]]", f"{crashes_once}; sleep 999"))["error"]


@pytest.mark.long
@pytest.mark.parametrize("probe", ['readiness = { path = "/words" }', ""])
def test_a_container_that_is_deleted_while_its_agent_is_down_cannot_pass(cluster, probe):
    def migrating():
        names = docker("ps", "--format", "{{.Names}}", "--filter", f"label=orca.cluster={c.id}", "--filter", "label=orca.service=app").split()
        return [name for name in names if "orca-sandbox--" in name and "migrating" in docker("logs", name, check=False)]

    c = cluster
    in_production(c, app())
    skips_when_repeated = "test -e /data/half || { echo >/data/half; sleep 1; echo migrating; sleep 600; }"

    with ThreadPoolExecutor(1) as pool:
        planning = pool.submit(plan, c, app(start=skips_when_repeated, more=probe))
        name = wait_for(migrating, 120, every=0.2)[0]
        c.kill("agent", signal.SIGSTOP)
        try:
            docker("rm", "-f", name)
            wait([planning], timeout=8)  # longer than a service must stay ready
        finally:
            c.kill("agent")
        operation = planning.result(timeout=200)

    assert operation["rehearsal"]["result"] == "could_not_rehearse", operation
    wait_until_clean(c)


@pytest.mark.long
def test_an_automatic_update_skips_an_image_that_fails(cluster):
    def publish(version, script):
        tag = variant(f"{IMAGE}-{version}", script)
        published = registry.push(f"shop/app:{version}", tag)
        docker("rmi", tag)
        return published

    c = cluster
    with Registry() as registry:
        subprocess.run([BIN / "orcactl", "registry", "login", registry.name, "-u", registry.user], input=registry.password, text=True, env=c.env, check=True)
        first = publish("1.0.0", "test 1")
        in_production(c, app("sh /migrate", "rehearse = true", 'update = { match = "1.x", interval = "5s" }', f'image = "{first}"'))

        publish("1.1.0", FAILS_ON_ROWS)
        wait_for(lambda: c.api("GET", "/api/v1/events?since=0&kind=rehearsal.failed").json()["events"], 120, every=0.5)
        assert c.service("app")["spec"]["image"] == first and read(c, name="app") == "row"

        publish("1.2.0", MIGRATES)
        wait_for(lambda: [one["state"] for one in c.api("GET", "/api/v1/deploys").json()["deploys"]] == ["ended"] * 2, 60, every=0.5)
        assert read(c, name="app") == "row\nmigrated"
        assert [one["rehearsal"]["result"] for one in rehearsals(c)] == ["failed", "passed"]


@pytest.mark.long
def test_a_change_is_not_blamed_while_its_dependency_is_unreachable(cluster):
    def is_migrating():
        return any("release command" in step["detail"] for one in rehearsals(c) for step in one["steps"])

    c, n2 = cluster, cluster.join("n2")
    store = app(more='placement.node = "n2"').replace('"app"', '"store"').replace("data:/data", "store:/data")
    more = 'depends_on = ["store"]\nplacement.node = "n1"'
    c.deploy("shop", store + app(more=more))

    with ThreadPoolExecutor(1) as pool:
        planning = pool.submit(plan, c, store + app("sleep 8; exit 3", more=more))
        wait_for(lambda: planning.done() or is_migrating(), 120, every=0.3)
        with n2.frozen("agent"):
            error = planning.result(timeout=200)["error"]

    assert error.startswith("could not rehearse: shop/store became unreachable in the sandbox on n2")


@pytest.mark.long
def test_the_migration_of_a_stopped_service_is_rehearsed(cluster, tmp_path):
    def push(release, deploy="rehearse = true"):
        commit = checkout.push({"service.toml": app(release, deploy)})
        c.ctl("webhooks", "test", c.api("GET", "/api/v1/webhooks").json()["webhooks"][0]["id"])

        def result():
            link = c.api("GET", "/api/v1/projects/shop/repository").json()
            return link.get("commit") == commit and link["state"] in ("deployed", "failed") and link["state"]
        return wait_for(result, 120, every=0.3)

    c = cluster
    with GitHost() as host:
        url = host.create("acme/shop")
        checkout = Checkout(host, "acme/shop", tmp_path / "shop")
        checkout.push({"service.toml": app()})
        c.ctl("repo", "connect", url, timeout=120)
        write(c, "row", name="app")
        c.ctl("stop", "shop/app")

        assert push("exit 3", deploy="") == "deployed"
        c.ctl("start", "shop/app")
        wait_for(lambda: c.api("GET", "/api/v1/projects/shop/repository").json()["state"] == "rolled_back", 60, every=0.3)
        c.ctl("stop", "shop/app")

        assert push(FAILS_ON_ROWS) == "failed"
        assert push(MIGRATES) == "deployed" and not c.running("shop/app")
        assert [one["rehearsal"]["result"] for one in rehearsals(c)] == ["failed", "passed"]

        c.ctl("start", "shop/app")
        wait_for(lambda: c.ctl("exec", "shop/app", "--", "cat", "/data/words", check=False).stdout == "row\nmigrated\n", 60, every=0.5)


@pytest.mark.long
def test_a_deploy_that_disconnects_a_client_does_not_pass(cluster):
    c = cluster
    store = f'[[service]]\nname = "store"\nimage = "{IMAGE}"\nport = 80\nstop_signal = "SIGKILL"\ncommand = ["httpd", "-f", "-h", "/etc"]\n'
    client = app(deploy='smoke_test = ["sh", "-c", "wget -qO- $(cat /data/words)"]')
    c.deploy("shop", client + store + store.replace("store", "unused"))
    write(c, "http://store/hosts", name="app")

    assert "would no longer share a network" in plan(c, client + store + 'network = "back"')["error"]

    with_volume = store + 'volumes = ["files:/files"]\n'
    c.deploy("shop", client + with_volume)
    assert "the smoke test passed" in c.deploy("shop", client + with_volume, "--rehearse", "--prune", "--yes").stdout

    failed = c.deploy("shop", client, "--rehearse", "--prune", "--yes", check=False, timeout=200)
    assert failed.returncode == 1 and "the smoke test of app" in failed.stderr, failed
    assert container(c, "store")["State"]["Running"]


@pytest.mark.long
def test_a_rehearsal_has_the_keys_that_redis_has_not_saved(cluster):
    def project(key):
        return db.service() + app(f"printf 'AUTH {PASSWORD}\\r\\nINCR {key}\\r\\nQUIT\\r\\n' | nc db 6379 | grep ^:", more='depends_on = ["db"]')

    db = Database(cluster, "redis", "db")
    cluster.deploy("shop", project("visits"))
    db.query("set name anna")

    assert plan(cluster, project("orders"))["rehearsal"]["result"] == "passed"
    assert plan(cluster, project("name"))["rehearsal"]["result"] == "failed"
