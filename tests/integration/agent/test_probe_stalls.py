"""Only a check that has run can fail: stalls of Docker, the agent and the keeper change no verdict."""
import contextlib
import os
import signal
import time

import pytest
from orca import Cluster, busybox_image, docker, wait_for
from servers.private_docker import PrivateDocker

BOX = f"orca-test/probe-box:{os.getpid()}"
STRICT = "interval_secs = 1\ntimeout_secs = 2\nfailure_threshold = 1\n"
# The probe passes after half a second, hangs while /hang exists, and counts its runs.
PROBE = 'exec = ["/bin/sh", "-c", "echo >>/runs; while [ -e /hang ]; do sleep 1; done; sleep 0.5"]\n' + STRICT
SPEC = f"""[[service]]
name = "web"
image = "{BOX}"
stop_grace = "1s"
[service.deploy]
min_ready = "100ms"
[service.readiness]
{PROBE}
[service.liveness]
{PROBE}
"""


@pytest.fixture
def engine():
    busybox_image(BOX, "sh", "sleep")
    with PrivateDocker() as d:
        d.load(BOX)
        docker("rmi", BOX)
        yield d


@pytest.fixture
def node(engine):
    with Cluster(docker_socket=engine.socket) as cluster:
        cluster.deploy("shop", SPEC)
        yield cluster


@contextlib.contextmanager
def stopped(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def in_container(engine, script):
    return engine.docker("exec", engine.docker("ps", "-q"), "sh", "-c", script)


def wait_for_probes(engine):
    def runs():
        return int(in_container(engine, "busybox wc -l </runs"))
    before = runs()
    wait_for(lambda: runs() >= before + 4, 30, every=0.3, message="both probes have run again")


def test_stalls_fail_no_exec_probe_but_a_hung_command_does(engine, node):
    wait_for_probes(engine)
    for pid in (engine.process.pid, node.pid("agent"), node.pid("keeper")):
        with stopped(pid):
            time.sleep(5)
        wait_for_probes(engine)
        assert "liveness" not in node.log("agent") and "readiness" not in node.log("agent")
    assert node.instances("web")[0]["restarts"] == 0

    in_container(engine, "echo >/hang")
    wait_for(lambda: "liveness: exec /bin/sh: timed out" in node.log("agent"), 30, every=0.2)


def test_a_paused_container_fails_its_exec_probe(engine, node):
    wait_for_probes(engine)
    container = engine.docker("ps", "-q")

    with stopped(node.pid("keeper")):  # runc hangs forever if a container is paused while an exec starts
        in_container(engine, ":")  # gives a probe that was just requested time to reach Docker
        wait_for(lambda: engine.docker("inspect", "-f", "{{len .ExecIDs}}", container) == "0", 30, message="no probe is running")
        engine.docker("pause", container)
    wait_for(lambda: "liveness: exec" in node.log("agent"), 30, every=0.2)


@pytest.mark.long
def test_status_says_when_checks_have_not_run_for_long(engine, node):
    with stopped(engine.process.pid):
        wait_for(lambda: "last results may be outdated" in node.ctl("status", check=False).stdout, 90, every=1)

    wait_for(lambda: "last results may be outdated" not in node.ctl("status", check=False).stdout, 30, every=0.5)
    assert node.instances("web")[0]["restarts"] == 0
