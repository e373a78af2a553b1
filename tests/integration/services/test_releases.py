"""Releases: a command runs before a new revision starts, and its failure changes nothing."""
import os
import shutil

import pytest
from orca import APP, Loop, docker, wait_for

IMAGE = f"orca-test/release-{os.getpid()}:1"


@pytest.fixture(scope="module", autouse=True)
def image(tmp_path_factory):
    """The application, with a shell for the release command."""
    folder = tmp_path_factory.mktemp("image")
    shutil.copy("/bin/busybox", folder)
    (folder / "Dockerfile").write_text(f"FROM {APP}\nCOPY busybox /bin/sh\n")
    docker("build", "-q", "-t", IMAGE, str(folder))
    yield IMAGE
    docker("rmi", "-f", IMAGE, check=False)


def spec(text, script):
    return f"""
[[service]]
name = "web"
image = "{IMAGE}"
port = 8080
domain = "web.test"
[service.env]
TEXT = "{text}"
[service.release]
entrypoint = ["/bin/sh", "-c"]
command = ["{script}"]
[service.deploy]
min_ready = "200ms"
"""


@pytest.mark.main("services/releases")
def test_a_release_command_runs_before_the_new_revision(cluster):
    lines = "".join(f"step {n}; echo " for n in range(1, 31))
    done = cluster.deploy("shop", spec("one", f"echo migrates to $TEXT; echo {lines}end"))
    assert "shop/web  running the release command\nmigrates to one\nstep 1\n" in done.stdout and "step 30\nend\n" in done.stdout, done.stdout
    assert cluster.get("web.test").text == "one\n"
    assert len(cluster.containers("shop/web")) == 1
    assert "release command" not in cluster.deploy("shop", spec("one", f"echo migrates to $TEXT; echo {lines}end")).stdout, "once for each revision"
    before = [c["Id"] for c in cluster.containers("shop/web")]

    cluster.write("shop", spec("two", "echo no such table; exit 3"))
    assert "its release command runs first" in cluster.ctl("-C", str(cluster.infra), "plan").stdout
    failed = cluster.deploy("shop", spec("two", "echo no such table; exit 3"), check=False)
    assert failed.returncode == 1
    assert "the release command failed: exit code 3" in failed.stdout and failed.stdout.count("no such table") == 1, failed.stdout
    wait_for(lambda: [c["Id"] for c in cluster.containers("shop/web")] == before, message="the same instance, and only that")
    assert cluster.get("web.test").text == "one\n"
    assert "no such table" in cluster.ctl("logs", "web", "--release").stdout
    assert "release.failed" in cluster.ctl("events").stdout

    waits = cluster.deploy("shop", spec("three", "true").replace("[service.release]", 'KEY = "${secrets.key}"\n[service.release]'), check=False)
    assert "key is missing" in waits.stdout + waits.stderr, "it returns, and says why it waits"
    cluster.ctl("secrets", "set", "key", "1", "-p", "shop")
    wait_for(lambda: cluster.get("web.test").text == "three\n")


def canary(text, weight=20):
    return spec(text, "true").replace("[service.deploy]", f'[service.deploy]\nstrategy = "canary"\ncanary_weight = {weight}').replace('port = 8080', "port = 8080\nreplicas = 3")


def share(cluster, text, requests=1000):
    return sum(cluster.get("web.test").text == text for _ in range(requests)) * 100 / requests


@pytest.mark.long
def test_a_canary_gets_its_share_until_it_is_promoted(cluster):
    cluster.deploy("shop", canary("one"))
    refused = cluster.ctl("promote", "web", check=False)
    assert refused.returncode == 1 and "has no canary" in refused.stderr
    cluster.deploy("shop", canary("two"))
    assert "canary" in cluster.ctl("status").stdout
    assert 18 <= share(cluster, "two\n") <= 22
    assert len(cluster.containers("shop/web")) == 4

    cluster.ctl("rollback", "web")  # withdraws it
    wait_for(lambda: len(cluster.containers("shop/web")) == 3)
    assert share(cluster, "one\n", 50) == 100

    cluster.deploy("shop", canary("three"))
    with Loop(cluster, "web.test") as loop:
        cluster.ctl("promote", "web")
        wait_for(lambda: "running" in cluster.ctl("status").stdout and len(cluster.containers("shop/web")) == 3)
    assert loop.failed == []
    assert share(cluster, "three\n", 50) == 100


def test_a_release_without_a_command_is_refused(cluster):
    refused = cluster.deploy("shop", spec("one", "x").replace('command = ["x"]', "command = []"), check=False)
    assert refused.returncode == 1, refused.stderr
    assert "service.toml" in refused.stderr and "must specify a command" in refused.stderr
