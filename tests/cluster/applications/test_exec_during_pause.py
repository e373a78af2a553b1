"""On Debian 12, pausing a container while a `docker exec` starts prevents Docker from resuming it: see blocked_execs.h."""
import os

import pytest
from machines import DEBS
from orca import busybox_image, docker, wait_for
from systemd_node import SystemdNode

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]

IMAGE = f"orca-test/exec-during-pause-{os.getpid()}:1"

# The service writes continuously, because a checkpoint pauses it only if its files change.
SERVICE = f"""[[service]]
name = "db"
image = "{IMAGE}"
command = ["sh", "-c", "while :; do echo >>/data/a; usleep 5000; done"]
volumes = ["data:/data"]
stop_signal = "SIGKILL"
deploy = {{ checkpoint = true, min_ready = "0s" }}
"""

# This runc wrapper forces the race: it delays an exec until the service's container is paused, and then runs it with --ignore-paused.
RUNC = """#!/bin/bash
case " $* " in
*" exec "*" $(cat /run/container) ")
    touch /run/exec-started
    until [ -e /run/paused ]; do sleep 0.05; done
    exec /usr/sbin/runc "${@:1:$#-1}" --ignore-paused "${@: -1}"
    ;;
*" pause "*)
    /usr/sbin/runc "$@" && touch /run/paused && sleep 1
    ;;
*)
    exec /usr/sbin/runc "$@"
    ;;
esac
"""


def test_the_agent_cancels_an_exec_that_blocks_the_end_of_a_pause():
    def deploy(version):
        node.write("/root/infra/services/shop/service.toml", f'{SERVICE}env = {{ VERSION = "{version}" }}\n')
        node.sh("orcactl -C /root/infra deploy 2>&1", timeout=90)

    with SystemdNode(system="debian12") as node:
        busybox_image(IMAGE, "sh", "usleep")
        try:
            node.load(IMAGE)
        finally:
            docker("rmi", IMAGE)

        node.install(DEBS)
        node.sh(f"orcactl init --name n1 --address {node.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in node.sh("orcactl nodes", check=False), 60, every=0.2, message="the master is ready")

        node.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n')
        deploy(1)

        node.write("/usr/local/sbin/runc", RUNC)
        node.sh("chmod +x /usr/local/sbin/runc")
        node.sh("docker ps -q --no-trunc -f label=orca.service=db > /run/container")
        node.sh("systemd-run docker exec $(cat /run/container) /missing")
        wait_for(lambda: node.sh("find /run -maxdepth 1 -name exec-started"), 30, message="the exec has started")

        deploy(2)

        assert "canceled an exec" in node.sh("journalctl -o cat -u orca-agent")
        assert not node.sh("docker ps -q -f status=paused")
