"""docs/services/processes.md: services and jobs with `inherit` share their parent's image and environment."""
import pytest
from orca import busybox_image, docker, wait_for

IMAGE = "orca-test/processes:1"
WORKER = ["/bin/busybox", "sh", "-c", 'test "$TEXT" != bad-worker && exec /bin/busybox sleep 10000']


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE)


def application(text, **web):
    env = {"TEXT": text, "MODE": "web"}
    return {"services": [{"project": "shop", "name": "web", "image": IMAGE, "port": 8080, "domain": "shop.test", "env": env,
                          "command": ["/bin/busybox", "httpd", "-f", "-p", "8080"], "stop_grace": "0s",
                          "deploy": {"min_ready": "100ms"}, **web},
                         {"project": "shop", "name": "worker", "inherit": "web", "entrypoint": WORKER, "env": {"MODE": "worker"},
                          "stop_grace": "0s", "deploy": {"min_ready": "1s"}}],
            "jobs": [{"project": "shop", "name": "nightly", "inherit": "web", "schedule": "@yearly",
                      "entrypoint": ["/bin/busybox", "sh", "-c", "echo text=$TEXT"]}]}


def deploy(cluster, body):
    """Returns the ended deploy record."""
    response = cluster.api("POST", "/api/v1/deploy", body)
    assert response.status == 200, response.text

    def ended():
        record = cluster.api("GET", f"/api/v1/deploys/{response.json()['deploy']}").json()
        return record["result"] and record

    return wait_for(ended, 90, message="the deploy's result")


def variable(cluster, service, name):
    return {pair.partition("=")[2] for one in cluster.running(f"shop/{service}") for pair in one["Config"]["Env"] if pair.startswith(f"{name}=")}


def all_run(cluster, text):
    wait_for(lambda: variable(cluster, "web", "TEXT") == variable(cluster, "worker", "TEXT") == {text}, 60, message=f"{text} everywhere")
    assert f"text={text}" in cluster.ctl("job", "run", "shop/nightly", timeout=60).stdout


def containers(cluster, service):
    return {one["Id"] for one in cluster.running(f"shop/{service}")}


@pytest.mark.main("services/processes")
def test_processes_are_deployed_and_rolled_back_together(cluster):
    assert deploy(cluster, application("first"))["result"] == "succeeded"
    assert variable(cluster, "worker", "MODE") == {"worker"}
    assert variable(cluster, "worker", "ORCA_PUBLIC_URL") == variable(cluster, "web", "ORCA_PUBLIC_URL")
    assert variable(cluster, "web", "ORCA_PUBLIC_URL").pop().startswith("http://shop.test")
    assert cluster.api("GET", "/api/v1/services/worker?project=shop").json()["spec"]["env"] == {"MODE": "worker"}

    record = deploy(cluster, {"services": application("second")["services"][:1]})
    assert record["result"] == "succeeded" and len(record["services"]) == 3, record
    all_run(cluster, "second")

    refused = cluster.ctl("rollback", "shop/worker", check=False)
    assert refused.returncode and "orcactl rollback shop/web" in refused.stderr
    cluster.ctl("rollback", "shop/web", "--wait", timeout=60)
    all_run(cluster, "first")


@pytest.mark.long
def test_a_failed_worker_rolls_back_the_parent(cluster):
    deploy(cluster, application("first"))
    assert deploy(cluster, application("bad-worker"))["result"] == "failed"
    all_run(cluster, "first")

    assert deploy(cluster, application("third"))["result"] == "succeeded"
    all_run(cluster, "third")


@pytest.mark.long
def test_a_failed_release_command_leaves_the_workers_alone(cluster):
    release = {"entrypoint": ["/bin/busybox"], "command": ["sh", "-c", 'test "$TEXT" != bad-release']}
    deploy(cluster, application("first", release=release))
    before = containers(cluster, "worker")

    assert deploy(cluster, application("bad-release", release=release))["result"] == "failed"
    all_run(cluster, "first")
    assert containers(cluster, "worker") == before

    assert deploy(cluster, application("bad-release", release=release))["result"] == "failed"
    assert containers(cluster, "worker") == before


@pytest.mark.long
def test_workers_wait_for_the_promotion_of_a_canary(cluster):
    canary = {"strategy": "canary", "min_ready": "100ms"}
    deploy(cluster, application("first", deploy=canary))
    assert deploy(cluster, application("second", deploy=canary))["result"] == "succeeded"
    assert variable(cluster, "worker", "TEXT") == {"first"}
    assert "text=first" in cluster.ctl("job", "run", "shop/nightly", timeout=60).stdout

    cluster.ctl("promote", "shop/web", timeout=60)
    all_run(cluster, "second")


@pytest.mark.long
def test_a_migration_job_runs_before_its_parent(cluster):
    for text in "first", "second":
        body = application(text, depends_on=["migrate"])
        body["jobs"].append({"project": "shop", "name": "migrate", "inherit": "web", "entrypoint": ["/bin/busybox", "true"]})
        assert deploy(cluster, body)["result"] == "succeeded"
        all_run(cluster, text)

    assert deploy(cluster, {"services": [{**body["services"][0], "env": {"TEXT": "third"}}]})["result"] == "succeeded"
    assert cluster.api("POST", "/api/v1/deploy", {"services": body["services"][1:]}).json()["deployed"] == []


@pytest.mark.long
def test_a_parent_must_exist_and_stay(cluster):
    body = application("first")
    response = cluster.api("POST", "/api/v1/deploy", {"services": body["services"][1:]})
    assert response.status == 422 and "service web does not exist in project shop" in response.text

    deploy(cluster, body)
    response = cluster.api("POST", "/api/v1/deploy?prune", {"services": body["services"][1:]})
    assert response.status == 422 and "inherit" in response.text
    assert "inherit from it (service worker" in cluster.ctl("rm", "--purge", "--yes", "shop/web", check=False).stderr


@pytest.mark.long
def test_starting_a_stopped_worker_does_not_roll_back_the_parent(cluster):
    deploy(cluster, application("first"))
    cluster.ctl("stop", "shop/worker")
    assert deploy(cluster, {"services": application("bad-worker")["services"][:1]})["result"] == "succeeded"
    assert not containers(cluster, "worker")

    cluster.ctl("start", "shop/worker", check=False, timeout=60)
    wait_for(lambda: cluster.api("GET", "/api/v1/services/worker?project=shop").json()["service"]["status"] == "rolled_back", 60)
    assert cluster.api("GET", "/api/v1/services/web?project=shop").json()["service"]["wanted_revision"] == 2


@pytest.mark.long
def test_returning_to_a_later_version_restores_the_settings_of_each_process(cluster):
    def version(text):
        body = application(text, depends_on=["migrate"])
        body["services"][1].update(env={"MODE": text}, depends_on=["migrate"])
        body["jobs"].append({"project": "shop", "name": "migrate", "inherit": "web", "entrypoint": ["/bin/busybox", "true"]})
        return body

    deploy(cluster, version("first"))
    deploy(cluster, version("second"))
    cluster.ctl("rollback", "shop/web", "--wait", timeout=60)
    assert variable(cluster, "worker", "MODE") == {"first"}
    cluster.ctl("redeploy", "shop/worker", "--wait", timeout=60)

    cluster.ctl("rollback", "shop/web", "--to", "2", "--wait", timeout=60)
    all_run(cluster, "second")
    assert variable(cluster, "worker", "MODE") == {"second"}


@pytest.mark.long
def test_a_rollback_restores_a_secret_that_only_a_worker_uses(cluster):
    for text in "first", "second":
        body = {**application(text), "secrets": {"shop": {"TOKEN": f"token-of-{text}"}}}
        body["services"][1]["env"]["TOKEN"] = "${secrets.TOKEN}"
        assert deploy(cluster, body)["result"] == "succeeded"

    result = cluster.ctl("rollback", "shop/web", "--wait", timeout=60)
    assert "secret TOKEN is restored" in result.stdout + result.stderr
    cluster.ctl("restart", "shop/worker", "--wait", timeout=60)
    assert variable(cluster, "worker", "TOKEN") == {"token-of-first"}


@pytest.mark.long
def test_all_processes_return_to_a_secret_value_if_one_fails(cluster):
    for text, result in ("first", "succeeded"), ("bad-worker", "failed"):
        assert deploy(cluster, {**application("${secrets.TEXT}"), "secrets": {"shop": {"TEXT": text}}})["result"] == result

    wait_for(lambda: variable(cluster, "web", "TEXT") == variable(cluster, "worker", "TEXT") == {"first"}, 60)


@pytest.mark.long
@pytest.mark.parametrize("command", [["/bin/busybox", "echo", "all  words"], ["/bin/busybox echo 'all  words'"], ['echo "$0"', "all  words"]])
def test_a_command_keeps_its_arguments_behind_the_entrypoint_of_nixpacks(cluster, tmp_path, command):
    (tmp_path / "Dockerfile").write_text(f'FROM {IMAGE}\nCOPY bash /bin/\nENTRYPOINT ["/bin/bash", "-l", "-c"]\n')
    (tmp_path / "bash").write_text('#!/bin/busybox sh\nexec /bin/busybox sh "$@"\n')
    (tmp_path / "bash").chmod(0o755)
    docker("build", "-qt", "orca-test/nixpacks-entrypoint:1", str(tmp_path))

    deploy(cluster, {"jobs": [{"project": "shop", "name": "once", "image": "orca-test/nixpacks-entrypoint:1", "schedule": "@yearly", "command": command}]})
    assert "all  words" in cluster.ctl("job", "run", "shop/once", timeout=60).stdout
