"""A crash of a service that is restarted is listed with its last output, but only for its project."""
import os

import orca
import pytest

IMAGE = f"orca-test/crash:run-{os.getpid()}"
SERVICE = f"""
[[service]]
name = "web"
image = "{IMAGE}"
pull = "never"
command = ["sh", "-c", "until [ -e /crash ]; do sleep 0.1; done; rm /crash; echo boom; exit 3"]
stop_grace = "1s"
deploy.min_ready = "0s"
"""


@pytest.fixture
def image():
    orca.busybox_image(IMAGE, "sh", "sleep", "rm")
    yield
    orca.docker("image", "rm", IMAGE, check=False)


@pytest.mark.long
def test_a_crash_is_listed_with_its_output(image, cluster):
    def crashes(token=""):
        return cluster.api("GET", "/api/v1/crashes", token=token).json()["crashes"]

    cluster.deploy("shop", SERVICE)
    assert crashes() == []

    orca.docker("exec", "-d", cluster.running("shop/web")[0]["Id"], "sh", "-c", ": >/crash")
    orca.wait_for(lambda: crashes() and crashes()[0]["lines"], message="the crash has its output")
    orca.wait_for(lambda: [(one["restarts"], one["ready"]) for one in cluster.instances("web")] == [(1, True)])
    (crash,) = crashes()
    assert (crash["service"], crash["exit_code"]) == ("shop/web", 3) and "boom" in str(crash["lines"])

    assert crashes(cluster.ctl("token", "create", "--name", "other", "--role", "viewer", "--project", "other").stdout.strip()) == []
