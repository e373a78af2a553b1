"""Several masters of a Cluster, each of which can be asked, killed and started by itself."""
import contextlib
import os
import signal

from orca import wait_for

THREE = ["etcd"] * 3 if os.environ.get("ORCA_TEST_STORE") == "etcd" else ["leader", "voter", "voter"]


class Master:
    """The daemons of one master, killed and started without its containers."""

    def __init__(self, cluster, node):
        self.cluster, self.node = cluster, node
        self.address, self.run = node.address, node.run

    def api(self, method, path, body=None, timeout=5, token=""):
        return self.cluster.api(method, path, body, token=token, timeout=timeout, address=self.address)

    def kill(self):
        os.killpg(self.node.supervisor.pid, signal.SIGKILL)
        self.node.supervisor.wait(5)
        self.node.supervisor = None
        for pid in (self.run / "run").glob("*.pid"):
            with contextlib.suppress(ValueError, ProcessLookupError):
                os.kill(int(pid.read_text()), signal.SIGKILL)

    def start(self):
        self.node.start()

    @contextlib.contextmanager
    def frozen(self, daemon):
        pid = int((self.run / f"run/{daemon}.pid").read_text())
        os.kill(pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(pid, signal.SIGCONT)


def stores(master):
    reply = master.api("GET", "/api/v1/cluster/masters")
    return [m["store"] for m in reply.json()["masters"] if m["connected"]] if reply.status == 200 else []


def three_masters(cluster):
    """Adds m2 and m3, and returns all three once they vote."""
    three = [Master(cluster, node) for node in (cluster, cluster.join("m2", "--master"), cluster.join("m3", "--master"))]
    wait_for(lambda: sorted(stores(three[0])) == THREE, 20, message="three voting stores")
    return three
