"""A container that is paused outside orca makes the cluster unhealthy, even without a health check."""
import pytest
from orca import APP, Cluster, docker, wait_for

WEB = f"""[[service]]
name = "web"
image = "{APP}"
port = 8080
domain = "web.test"
replicas = 2
[service.deploy]
min_ready = "100ms"
"""
SIDECAR = f"""[[service.containers]]
name = "metrics"
image = "{APP}"
env = {{ PORT = "9100" }}
"""


def responding_hosts(cluster):
    """Empty if a request reaches the paused container."""
    try:
        responses = [cluster.get("web.test", "/env?HOSTNAME", timeout=2) for _ in range(8)]
    except TimeoutError:
        return set()

    assert {response.status for response in responses} == {200}
    return {response.text for response in responses}


@pytest.mark.long
def test_a_paused_container_is_reported_and_gets_no_requests():
    with Cluster() as c:
        c.deploy("shop", WEB)
        containers = [instance["container_id"] for instance in c.instances("web")]
        remedy = f"docker unpause {containers[0][:12]}"

        docker("pause", containers[0])
        try:
            wait_for(lambda: remedy in c.ctl("status", check=False).stdout, 20, every=0.2, message="status reports the remedy")
            assert not c.api("GET", "/api/v1/status").json()["well"]
            wait_for(lambda: len(responding_hosts(c)) == 1, 10, message="only the other instance gets requests")
        finally:
            docker("unpause", containers[0])

        wait_for(lambda: len(responding_hosts(c)) == 2, 20, every=0.2, message="both instances get requests")
        assert [(instance["container_id"], instance["restarts"]) for instance in c.instances("web")] == [(container, 0) for container in containers]


@pytest.mark.long
def test_a_paused_sidecar_is_reported_and_its_instance_still_gets_requests():
    with Cluster() as c:
        c.deploy("shop", WEB + SIDECAR)
        sidecar = next(one["Id"] for one in c.containers("shop/web") if "PORT=9100" in one["Config"]["Env"])

        docker("pause", sidecar)
        try:
            remedy = f"docker unpause {sidecar[:12]}"
            wait_for(lambda: remedy in c.ctl("status", check=False).stdout, 20, every=0.2, message="status reports the remedy")
            assert not c.api("GET", "/api/v1/status").json()["well"]
            wait_for(lambda: len(responding_hosts(c)) == 2, 10, message="both instances get requests")
        finally:
            docker("unpause", sidecar)

        wait_for(lambda: c.api("GET", "/api/v1/status").json()["well"], 20, every=0.2, message="the cluster is healthy again")
