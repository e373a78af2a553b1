"""Docker leaks a published port if it loses power during a container's start. The error names a remedy that works."""
import json
import os
import pathlib
import time

import pytest
from orca import APP, ROOT, wait_for
from systemd_node import SystemdNode

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
PORT = 9080
SERVICE = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\nhost_port = {PORT}\nstop_signal = "SIGKILL"\ndeploy = {{ min_ready = "0s" }}\n'


def cut_power_during_start(node):
    """Docker publishes the port before it calls containerd, so a stopped containerd holds the start at that step."""
    container = node.sh(f"docker ps -q -f publish={PORT}")
    node.sh(f"systemctl stop orca-agent && docker stop {container}")

    node.sh(f"kill -STOP $(systemctl show -p MainPID --value containerd) && systemd-run docker start {container}")
    wait_for(lambda: node.sh(f"ss -Hltn sport {PORT}"), 30, every=0.2, message="Docker publishes the port")
    time.sleep(2)  # Docker's API does not show when it has stored the port

    node.cut_power()
    node.power_on()


@pytest.mark.parametrize("system", ["debian12", "debian13"])
def test_status_names_the_remedy_for_a_leaked_port(system):
    def responds():
        return node.sh(f"curl -s -m 3 -o /dev/null -w '%{{http_code}}' http://{node.address}:{PORT}/", check=False) == "200"

    def reasons():
        return " ".join(json.loads(node.sh("orcactl status -o json", check=False))["reasons"])

    with SystemdNode(keeps_address=True, system=system) as node:
        node.install(DEBS)
        node.load()
        node.sh(f"orcactl init --name n1 --address {node.address} && systemctl enable --now orca-master.target")
        wait_for(lambda: "ready" in node.sh("orcactl nodes", check=False), 60, every=0.2, message="the master is ready")

        node.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n')
        node.write("/root/infra/services/shop/service.toml", SERVICE)
        node.sh("orcactl -C /root/infra deploy")
        wait_for(responds, 30, every=0.2)

        cut_power_during_start(node)
        advice = f"({node.address}:{PORT}): stop the container that uses it; if `docker ps` on the node shows none, run `systemctl restart docker`"
        wait_for(lambda: advice in reasons(), 90, every=0.5, message="status names the remedy")
        assert not node.sh(f"docker ps -q -f publish={PORT}")

        node.sh("systemctl restart docker")
        wait_for(responds, 120, every=0.5, message="the service responds again")
