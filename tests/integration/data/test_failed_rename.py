"""docs/reference/deploys.md: a service that was deleted so that its successor could start comes back after a failed deploy."""
import json

import pytest
from orca import APP, docker, wait_for
from servers.ports import free_port
from servers.registry import Registry

pytestmark = pytest.mark.long


def answer(c):
    return c.get("m.test").text.split()[0]


def names(c):
    return [one["name"] for one in c.api("GET", "/api/v1/status").json()["services"]]


def test_a_compose_service_comes_back_with_its_volume_domain_and_secret(cluster, tmp_path):
    c = cluster
    directory = tmp_path / "shop"
    directory.mkdir()

    def deploy(name, image, token, *flags):
        settings = {"domain": "m.test", "deploy": {"min_ready": "0s"}}
        service = {"image": image, "expose": [8080], "volumes": ["data:/data"], "environment": {"TEXT": "${API_TOKEN}"}, "x-orca": settings}
        (directory / "compose.yaml").write_text(json.dumps({"services": {name: service}, "volumes": {"data": {}}}))
        (directory / ".env").write_text(f"API_TOKEN={token}\n")
        return c.ctl("deploy", "--prune", "-y", *flags, cwd=directory, check=False)

    def expect_old():
        assert names(c) == ["old"] and answer(c) == "first"
        assert c.get("m.test", "/file?/data/kept").text == "kept"

    assert deploy("old", APP, "first").returncode == 0
    (tmp_path / "kept").write_text("kept")
    docker("cp", str(tmp_path / "kept"), c.running("shop/old")[0]["Id"] + ":/data/kept")

    with Registry() as registry:
        missing = f"{registry.name}/shop/new:9"
        failed = deploy("new", missing, "second", "--atomic")
        assert failed.returncode == 1 and "not rolled back" not in failed.stdout, failed.stdout
        expect_old()

        failed = deploy("new", missing, "second")
        assert failed.returncode == 1 and "deploy the previous files with `orcactl deploy --prune`" in failed.stdout, failed.stdout

        assert deploy("old", APP, "first").returncode == 0
        expect_old()

        assert deploy("new", missing, "first").returncode == 1
        c.ctl("rm", "--purge", "-y", "shop/new")
        c.ctl("undelete", "shop/old")
        wait_for(lambda: answer(c) == "first", 60)
        expect_old()


def test_a_restored_service_waits_for_its_successor_to_stop(cluster):
    c = cluster
    port = free_port()

    def service(name, more):
        return f'[[service]]\nname = "{name}"\nimage = "{APP}"\nport = 8080\ndeploy = {{ min_ready = "0s" }}\n{more}\n'

    def writer(name, more=""):
        return service(name, f'domain = "m.test"\nvolumes = ["data:/data"]\nstop_grace = "4s"\nenv = {{ TEXT = "{name}", IGNORE_TERM = "1" }}\n{more}')

    def is_running(name):
        running = [one["Config"]["Labels"].get("orca.service") for one in c.containers() if one["State"]["Running"]]
        assert not {"old", "new"} <= set(running)
        return name in running

    for more in ("", f'host_ports = ["{port}:8080"]'):
        c.deploy("shop", writer("old", more))
        late_failure = service("bad", 'depends_on = ["new"]\nenv = { EXIT_AFTER_MS = "1", START_DELAY_MS = "60000" }')
        c.deploy("shop", writer("new", more) + late_failure, "--atomic", "--prune", "-y", "--no-wait")

        wait_for(lambda: is_running("new"), 60)
        wait_for(lambda: is_running("old"), 90)
        wait_for(lambda: c.api("GET", "/api/v1/deploys").json()["deploys"][0]["result"] == "failed", 60)
        assert names(c) == ["old"] and answer(c) == "old"
