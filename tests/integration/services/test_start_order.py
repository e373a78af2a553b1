"""What waits for what, services that end by themselves, and limits that reserve nothing: the meaning of a Compose file at run time."""
import json
import os
import signal
import subprocess

import pytest
from orca import Cluster, Loop, busybox_image, docker, wait_for
from servers.private_docker import PrivateDocker

IMAGE = f"orca-test/order-{os.getpid()}:1"
STATE = 'volumes = ["state:/state"]\n'
UNTIL_STOPPED = "trap 'exit 0' TERM; echo started; while :; do sleep 0.1; done"


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE, "sh", "sleep", "cat", "httpd", "mkdir", "test", "touch")
    yield
    docker("rmi", "-f", IMAGE, check=False)


@pytest.fixture(scope="module")
def shared(image):  # noqa: ARG001
    with Cluster() as c:
        yield c


def job(name, script, keys="", image=IMAGE):
    return f'[[job]]\nname = "{name}"\nimage = "{image}"\ncommand = ["/bin/sh", "-c", {json.dumps(script)}]\nstop_grace = "1s"\n{keys}\n'


def service(name, script, keys="", image=IMAGE, min_ready="0s"):
    return job(name, script, f'deploy = {{ min_ready = "{min_ready}" }}\n{keys}', image).replace("[[job]]", "[[service]]")


def serve(text, port=8080):
    return f"mkdir -p /www; echo {text} > /www/index.html; exec httpd -f -p {port} -h /www"


def deploy(cluster, project, text, *args, check=True):
    """Alone: the files of other tests may fail."""
    try:
        return cluster.deploy(project, text, *args, check=check)
    finally:
        (cluster.infra / "services" / project / "service.toml").unlink()
        (cluster.infra / "services" / project).rmdir()


def detail(cluster, project, name):
    return cluster.api("GET", f"/api/v1/services/{name}?project={project}").json()


def status(cluster, project):
    return cluster.api("GET", f"/api/v1/status?project={project}").json()


def run_states(cluster, project, name):
    return [run["state"] for run in cluster.api("GET", f"/api/v1/jobs/{name}?project={project}").json()["job"]["runs"]]


def test_a_job_and_a_one_shot_come_before_the_application(shared):
    text = (service("app", "cat /state/done; exec sleep 9999", STATE + 'depends_on = ["migrate", "seed"]')
            + job("migrate", "sleep 0.5; echo migrated > /state/done", STATE)
            + service("seed", "echo seeded", 'restart = "on-failure"\nresources = { cpu = 1000, cpu_request = 0, memory = "1000Gi", memory_request = 0 }',
                      min_ready="1m"))
    shared.write("first", text)
    assert "blocked" not in shared.ctl("-C", str(shared.infra), "plan").stdout
    deploy(shared, "first", text)
    wait_for(lambda: "migrated" in shared.ctl("logs", "first/app").stdout)
    now = status(shared, "first")
    assert {s["name"]: s["status"] for s in now["services"]} == {"app": "running", "seed": "completed"}
    assert now["well"], now["summary"]
    assert shared.ctl("logs", "first/seed").stdout.count("seeded") == 1
    assert "depends on first/migrate: succeeded" in shared.ctl("explain", "first/app").stdout
    assert "Nothing to change" in deploy(shared, "first", text).stdout


@pytest.mark.long
def test_a_failed_job_fails_the_deploy_and_is_run_again(shared):
    def files(version, script):
        keys = STATE + 'port = 8080\ndomain = "failing.test"\ndepends_on = ["migrate"]'
        return service("app", serve(version), keys) + job("migrate", script, STATE)

    deploy(shared, "failing", files("one", "true"))
    flaky = files("two", "sleep 1; test -e /state/tried && exit 0; touch /state/tried; echo no such table; exit 3")
    with Loop(shared, "failing.test") as loop:
        done = deploy(shared, "failing", flaky, check=False)
    assert done.returncode == 1 and done.stdout.count("no such table") == 1, done.stdout
    assert "job migrate failed: exit code 3" in done.stdout
    assert loop.texts == {"one"} and not loop.failed
    alone = deploy(shared, "failing", flaky, "failing/app", check=False)
    assert alone.returncode == 1 and "no such table" in alone.stdout, alone.stdout
    deploy(shared, "failing", flaky)
    assert shared.get("failing.test").text.strip() == "two"
    assert run_states(shared, "failing", "migrate") == ["succeeded", "failed", "succeeded"]
    only_job = deploy(shared, "failing", files("two", "echo broken; exit 4"), check=False)
    assert only_job.returncode == 1 and "broken" in only_job.stdout, only_job.stdout
    shared.ctl("restart", "failing/app")
    assert shared.get("failing.test").text.strip() == "two"


@pytest.mark.long
def test_started_is_not_healthy(shared):
    probe = STATE + 'readiness = { exec = ["/bin/test", "-e", "/state/back"], interval_secs = 600 }'
    deploy(shared, "started", service("front", "exec sleep 9999", probe)
           + service("back", "sleep 3; touch /state/back; exec sleep 9999", STATE + 'starts_after = ["front"]'))
    front, back = (shared.containers(f"started/{name}")[0] for name in ("front", "back"))
    assert front["State"]["StartedAt"] < back["Created"]


@pytest.mark.long
def test_an_application_may_crash_until_its_database_is_up(shared):
    keys = STATE + 'restart = "on-failure"\nwait_for_ports = "30s"\n'
    count_start = "for n in 1 2 3 4 5 6; do test -e /state/$n || break; done; touch /state/$n"
    deploy(shared, "early", service("db", "until test -e /state/5; do sleep 0.1; done; sleep 1; touch /state/up; exec sleep 9999", keys)
           + service("app", f"test -e /state/up && exec sleep 9999; {count_start}; exit 1", keys + 'starts_after = ["db"]', min_ready="3s"))
    assert detail(shared, "early", "app")["instances"][0]["restarts"] >= 5


@pytest.mark.long
def test_ports_are_waited_for(shared):
    exposing = IMAGE + "-exposing"
    subprocess.run(["docker", "build", "-q", "-t", exposing, "-"], input=f"FROM {IMAGE}\nEXPOSE 53/udp 8443 8080 9000\n", text=True, check=True, capture_output=True)
    try:
        deploy(shared, "ports", service("late", "sleep 2; touch /open; " + serve("x"), 'wait_for_ports = "1h"', exposing)
               + service("closed", "exec sleep 9999", 'port = 8443\nwait_for_ports = "1s"')
               + service("none", "exec sleep 9999", 'wait_for_ports = "1h"'))
        docker("exec", shared.running("ports/late")[0]["Id"], "/bin/test", "-e", "/open")
    finally:
        docker("rmi", "-f", exposing, check=False)


@pytest.mark.long
def test_a_server_that_has_ended_is_not_healthy(shared):
    keys = 'restart = "on-failure"\nport = 8080\n'
    done = deploy(shared, "ended", service("early", "true", keys), check=False)
    assert done.returncode == 1 and "nothing is serving its ports" in done.stdout, done.stdout
    text = service("late", "mkdir /www; httpd -p 8080 -h /www; until test -e /end; do sleep 0.1; done", keys)
    deploy(shared, "later", text)
    docker("exec", shared.running("later/late")[0]["Id"], "/bin/touch", "/end", check=False)
    wait_for(lambda: detail(shared, "later", "late")["instances"][0]["state"] == "exited")
    assert not status(shared, "later")["well"]
    deploy(shared, "later", text)
    assert shared.running("later/late") and status(shared, "later")["well"]


@pytest.mark.long
def test_what_was_stopped_from_outside_has_not_completed():
    def starts(name):
        return cluster.ctl("logs", f"shop/{name}").stdout.count("started")

    def all_run():
        return all(i["state"] == "running" for name in ("never", "failure") for i in detail(cluster, "shop", name)["instances"])

    with PrivateDocker(pool=171) as engine:
        engine.load(IMAGE)
        with Cluster(docker_socket=engine.socket) as cluster:
            deploy(cluster, "shop", service("never", UNTIL_STOPPED, 'restart = "never"') + service("failure", UNTIL_STOPPED, 'restart = "on-failure"')
                   + service("seed", "echo started", 'restart = "on-failure"', min_ready="1m") + job("long", UNTIL_STOPPED))
            wait_for(lambda: starts("long") == 1)
            engine.docker("stop", *engine.docker("ps", "-q").split())
            wait_for(lambda: starts("never") == starts("failure") == 2 and all_run() and len(engine.docker("ps", "-q").split()) == 3, 30)
            # As at a reboot: the agent goes first, and sees nothing of it.
            agent = cluster.kill("agent", signal.SIGSTOP)
            engine.restart()
            os.kill(agent, signal.SIGKILL)
            wait_for(lambda: len(engine.docker("ps", "-q").split()) == 3, 60)
            wait_for(lambda: starts("never") == starts("failure") == 3 and all_run(), 30)
            assert starts("seed") == 1 and detail(cluster, "shop", "seed")["service"]["status"] == "completed"
            assert "succeeded" not in run_states(cluster, "shop", "long")


@pytest.mark.long
def test_a_completed_one_stays_so_and_volumes_stay_together(cluster):
    cluster.join("n2")
    pair = 'resources = { memory = "64Mi" }\nvolumes = '
    deploy(cluster, "shop", service("seed", "echo seeded", 'restart = "never"', min_ready="1m")
           + service("left", "exec sleep 9999", pair + '["one:/one"]') + service("right", "exec sleep 9999", pair + '["two:/two"]\nplacement = { spread = "zone" }')
           + service("saver", "exec sleep 9999", pair + '["one:/one:ro", "two:/two:ro"]\ndepends_on = ["left", "right"]'))
    assert len({cluster.instances(name)[0]["node"] for name in ("left", "right", "saver")}) == 1
    [first] = cluster.instances("seed")
    docker("rm", cluster.containers("shop/seed")[0]["Id"])
    wait_for(lambda: not cluster.instances("seed")[0]["container_id"])
    cluster.ctl("node", "drain", first["node"], "--yes")
    wait_for(lambda: [(i["id"], i["state"], i["node"]) for i in cluster.instances("seed")] == [(first["id"], "completed", "")])
    assert cluster.service("seed")["service"]["status"] == "completed" and not cluster.containers("shop/seed")
    cluster.ctl("restart", "seed")
    wait_for(lambda: [i["state"] for i in cluster.instances("seed") if i["id"] != first["id"]] == ["completed"])
