"""A migration that a power cut interrupts never counts as successful because its second attempt skips the work."""
import json

import pytest
from machines import DEBS
from orca import busybox_image, docker, wait_for
from systemd_node import SystemdNode

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

IMAGE = "orca-test/interrupted-migrations:1"
DEPLOY = "orcactl deploy -f /root/shop/compose.yaml -p shop"
SKIPS_WHEN_REPEATED = "test -e /data/half || { echo >/data/half; sleep 600; exit 1; }"
MARKERS = "find /var/lib/docker/volumes -name half"


def write_project(node, job="true", startup="true"):
    shared = {"image": IMAGE, "stop_signal": "SIGKILL", "volumes": ["data:/data"]}
    app = {"command": ["sh", "-c", f"{startup}; echo >/ready; exec sleep 9999"], "restart": "always",
           "healthcheck": {"test": "test -e /ready", "interval": "1s", "start_period": "10m"},
           "depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
    services = {"migrate": shared | {"command": ["sh", "-c", job]}, "app": shared | app}
    node.write("/root/shop/compose.yaml", json.dumps({"services": services, "volumes": {"data": {}}}))


@pytest.fixture(scope="module")
def node():
    busybox_image(IMAGE, "sh", "sleep")
    with SystemdNode("n1", keeps_address=True) as node:
        node.load(IMAGE)
        docker("rmi", IMAGE)
        node.install(DEBS)
        node.sh(f"orcactl init --name n1 --address {node.address} && systemctl enable --now orca-master.target")
        wait_for(lambda: "ready" in node.sh("orcactl nodes", check=False), 60, every=0.5)

        write_project(node)
        node.sh(f"{DEPLOY} 2>&1", timeout=180)
        yield node


def interrupt(node, command):
    wait_for(lambda: not node.sh(MARKERS, check=False), 90, every=1, message="earlier sandboxes are removed")
    node.sh(f"systemd-run -E HOME=/root {command}")
    wait_for(lambda: node.sh(MARKERS, check=False), 120, every=1, message="the migration runs")

    node.cut_power()
    node.power_on()
    wait_for(lambda: "ready" in node.sh("orcactl nodes", check=False), 90, every=1)


@pytest.mark.parametrize("place, cause", [("job", "job migrate could not be run"), ("startup", "app exited and was restarted")])
def test_an_interrupted_rehearsal_does_not_pass(node, place, cause):
    def newest():
        return max(json.loads(node.sh("orcactl operations list -o json"))["operations"], key=lambda operation: operation["created"])

    write_project(node, **{place: SKIPS_WHEN_REPEATED})
    interrupt(node, f"{DEPLOY} --rehearse")

    wait_for(lambda: newest()["state"] != "running", 240, every=1)
    operation = newest()
    assert operation["rehearsal"]["result"] != "passed" and cause in operation["error"], operation
    assert "check its effects" not in operation["error"]


def test_an_interrupted_compose_job_fails_until_the_next_deploy(node):
    write_project(node, job=SKIPS_WHEN_REPEATED)
    interrupt(node, DEPLOY)

    def newest():
        return json.loads(node.sh("orcactl job history shop/migrate -o json"))["job"]["runs"][0]

    wait_for(lambda: newest()["state"] not in ("pending", "running"), 120, every=1)
    assert (newest()["state"], newest()["attempts"]) == ("failed", 1)

    node.sh(f"{DEPLOY} 2>&1", timeout=180)
    assert newest()["state"] == "succeeded"
