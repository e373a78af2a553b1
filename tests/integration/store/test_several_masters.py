"""Two apiservers on one store: agents and proxies speak with both, report to one, and move on to the other when that one dies."""
import json
import os
import shutil
import signal
import subprocess
import time

import pytest
from orca import APP, BIN, Cluster, Loop, busybox_image, docker, wait_for

WEB = f"""[[service]]
name = "web"
image = "{APP}"
port = 8080
domain = "web.test"
replicas = 2
[service.env]
LOG_LINES = "3"
[service.deploy]
min_ready = "100ms"
"""
BOX = f"orca-test/masters:run-{os.getpid()}"


class Master:
    """An apiserver of a worker's machine, on the store of the cluster's first master."""

    def __init__(self, cluster, worker):
        self.cluster, self.address = cluster, worker.address
        self.run, self.process = worker.run / "master", None
        shutil.copytree(cluster.run / "keys", self.run / "keys")
        for role in ("agent", "proxy", "keeper"):  # its node's
            shutil.copy(worker.run / "keys" / f"{role}.pub", self.run / "keys" / f"{role}.pub")
        text = (cluster.run / "node.toml").read_text()
        node, rest = text.split("[cluster]")
        node = node.replace(str(cluster.run), str(self.run)).replace(cluster.address, self.address).replace('"n1"', f'"{worker.name}"')
        (self.run / "node.toml").write_text(f"{node}[cluster]{rest}")
        home = shutil.copytree(cluster.env["ORCA_HOME"], self.run / "home")
        context = home / "config.json"
        context.write_text(context.read_text().replace(cluster.address, self.address))
        self.env = {**cluster.env, "ORCA_HOME": str(home)}
        self.start()

    def start(self):
        with open(self.run / "log", "ab") as log:
            self.process = subprocess.Popen([BIN / "orca-apiserver", "-c", self.run / "node.toml"], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            env=self.cluster.daemon_env())
        wait_for(lambda: self.ctl("nodes").returncode == 0, message="the second apiserver answers")

    def ctl(self, *args, timeout=60):
        """orcactl, with this master's API."""
        return subprocess.run([BIN / "orcactl", *args], capture_output=True, text=True, env=self.env, timeout=timeout, check=False)

    def links(self):
        """NODE/MASTER of the conversations that the store knows."""
        listed = subprocess.run([BIN / "orca-storectl", "-c", self.cluster.run / "node.toml", "range", "/node-links/", "--prefix"], capture_output=True, text=True, check=True)
        return sorted({word.removeprefix("/node-links/") for word in listed.stdout.split() if word.startswith("/node-links/")})

    def stop(self):
        if self.process:
            self.process.terminate()
            self.process.wait(10)
            self.process = None


@pytest.fixture(scope="module", autouse=True)
def box():
    busybox_image(BOX, "sh")
    yield
    docker("image", "rm", BOX, check=False)


@pytest.fixture
def masters():
    with Cluster() as cluster:
        worker = cluster.join("n2")
        second = Master(cluster, worker)
        try:
            wait_for(lambda: second.links() == ["n1/n1", "n1/n2", "n2/n1", "n2/n2"], message="both masters speak with both nodes")
            yield cluster, second
        except BaseException:
            print((second.run / "log").read_text()[-8000:])
            print("\n".join(f"--- n2's {d}\n" + (worker.run / "log" / f"{d}.log").read_text()[-3000:] for d in ("agent", "proxy")))
            raise
        finally:
            second.stop()


def kill_for_good(cluster, daemon):
    """SIGKILL, and nobody starts it again: its supervisor is stopped first."""
    os.killpg(cluster.supervisor.pid, 0)
    keeper = int(subprocess.run(["ps", "-o", "ppid=", "-p", str(cluster.pid(daemon))], capture_output=True, text=True, check=True).stdout)
    os.kill(keeper, signal.SIGSTOP)
    cluster.kill(daemon)
    return keeper


def test_the_second_master_goes_on_when_the_first_is_killed(masters):
    cluster, second = masters
    cluster.deploy("shop", f'{WEB}[[service]]\nname = "box"\nimage = "{BOX}"\npull = "never"\nreplicas = 2\n')
    before = {c["Id"]: c["State"]["StartedAt"] for c in cluster.running("shop/web")}
    assert len(before) == 2
    wait_for(lambda: all(n["used"]["memory"] for n in json.loads(second.ctl("nodes", "-o", "json").stdout)["nodes"]), 30, message="the second master has figures of both nodes")
    keeper = kill_for_good(cluster, "apiserver")
    try:
        with Loop(cluster, "web.test") as loop:
            assert json.loads(second.ctl("nodes", "-o", "json").stdout)
            for number in (1, 2):
                assert " end\n" in second.ctl("logs", f"web.{number}").stdout
                assert second.ctl("exec", f"box.{number}", "--", "sh", "-c", "echo hello").stdout == "hello\n"
            time.sleep(3)  # longer than node_ttl
            assert {c["Id"]: c["State"]["StartedAt"] for c in cluster.running("shop/web")} == before
            os.kill(int((cluster.workers[0].run / "run/agent.pid").read_text()), signal.SIGKILL)  # the next one knows the second master from its file
            wait_for(lambda: second.ctl("exec", "box.2", "--", "sh", "-c", "exit 3").returncode == 3, message="the restarted agent has found the second master")
            cluster.write("shop", WEB.replace("replicas = 2", "replicas = 3", 1))
            began = time.monotonic()
            with subprocess.Popen([BIN / "orcactl", "-C", cluster.infra, "deploy"], env=second.env, stdout=subprocess.PIPE, text=True) as deploy:
                wait_for(lambda: len(cluster.containers("shop/web")) == 3, message="the deploy has arrived")
                print(f"arrived after {time.monotonic() - began:.2f} s")
                said = deploy.communicate(timeout=30)[0]
            assert deploy.returncode == 0, said
            assert len(cluster.running("shop/web")) == 3
        assert loop.ok and not loop.failed
    finally:
        os.kill(keeper, signal.SIGCONT)
    cluster.wait_healthy()
    wait_for(lambda: len(second.links()) == 4, message="the first master is back")
    assert set(before) <= {c["Id"] for c in cluster.running("shop/web")}


def test_a_master_that_dies_or_returns_moves_nothing(masters):
    cluster, second = masters
    cluster.deploy("shop", WEB)
    before = {c["Id"] for c in cluster.running("shop/web")}
    second.process.kill()
    second.process.wait(5)
    wait_for(lambda: second.links() == ["n1/n1", "n2/n1"], message="its records are gone with its lease")
    second.start()
    wait_for(lambda: len(second.links()) == 4, message="it speaks with both nodes again")
    time.sleep(2)  # longer than node_ttl
    assert {c["Id"] for c in cluster.running("shop/web")} == before
    assert "node.unreachable" not in cluster.ctl("events").stdout
