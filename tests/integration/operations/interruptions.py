"""Kills the client or the leading master in a chosen phase of an operation."""
import contextlib
import os
import re
import signal
import subprocess

from backups import in_background
from masters import THREE, stores, three_masters
from orca import BIN, Cluster, wait_for

VICTIMS = ("client", "master")
ON_WORKER = 'placement = { node = "w1" }\n'


class Site:
    """Three masters, and a worker for the services."""

    def __init__(self, cluster):
        self.c = cluster
        self.masters = dict(zip(("n1", "m2", "m3"), three_masters(cluster)))
        self.survivor = self.masters["n1"]
        self.worker = cluster.join("w1")

    def leader(self):
        key = subprocess.run([BIN / "orca-storectl", "-c", self.survivor.run / "node.toml", "range", "/leader/scheduler"], capture_output=True, timeout=20, check=False)
        found = re.search(rb"n1|m2|m3", key.stdout)
        return found and self.masters[found[0].decode()]

    def operations(self, kind):
        return [one for one in self.survivor.api("GET", "/api/v1/operations").json()["operations"] if one["kind"] == kind]

    def operation(self, name):
        return self.survivor.api("GET", f"/api/v1/operations/{name}").json()

    def ended(self, name, timeout=300):
        return wait_for(lambda: (found := self.operation(name))["ended"] and found, timeout, every=0.2, message=f"{name} ends")

    def choose_survivor(self):
        """Returns the leading master. Operations are read from another one."""
        leader = wait_for(self.leader, 60, every=0.2, message="a leading master")
        self.survivor = next(master for master in self.masters.values() if master is not leader)
        return leader

    @contextlib.contextmanager
    def without_leader(self, leader=None):
        leader = leader or self.choose_survivor()
        leader.kill()
        try:
            yield
        finally:
            self.revive(leader)

    def interrupt(self, victim, kind, words, reached, meanwhile=None):
        """Runs orcactl, kills the victim as soon as reached(operation) holds, and returns the operation once it has ended.

        The client is killed in both cases, so that only the cluster can finish the work. A killed master stays down until then."""
        leader = self.choose_survivor()
        earlier = {one["id"] for one in self.operations(kind)}

        with in_background(self.c, "-C", str(self.c.infra), *words) as client:
            def started():
                exited = client.poll() is not None
                new = [one["id"] for one in self.operations(kind) if one["id"] not in earlier]
                assert new or not exited, client.stdout.read()
                return new
            try:
                name, = wait_for(started, 300, every=0.005, message=f"{kind} starts")
                seen = wait_for(lambda: ((found := self.operation(name))["ended"] or reached(found)) and found, 300, every=0.005)
            finally:
                client.kill()
        assert not seen["ended"], seen

        with self.without_leader(leader) if victim == "master" else contextlib.nullcontext():
            if meanwhile:
                meanwhile(name)
            return self.ended(name)

    def restart_agent(self):
        """Kills the worker's agent, which its supervisor starts again."""
        os.kill(int((self.worker.run / "run/agent.pid").read_text()), signal.SIGKILL)

    def revive(self, master):
        master.start()
        wait_for(lambda: sorted(stores(master)) == THREE, 60, every=0.2, message="three voting stores")
        wait_for(lambda: all(node["state"] == "ready" for node in self.c.api("GET", "/api/v1/nodes").json()["nodes"]), 60, every=0.2, message="all nodes are ready")

    def services(self, project):
        return sorted(one["name"] for one in self.c.api("GET", f"/api/v1/status?project={project}").json()["services"])

    def volumes(self, project):
        return sorted(set(re.findall(rf"^{project}/([\w-]+)", self.c.ctl("volume", "list").stdout, re.M)))


@contextlib.contextmanager
def new_site():
    with Cluster() as cluster:
        yield Site(cluster)


def in_phase(phase):
    """A phase can be shorter than the interval between two polls, so a step that has just ended counts too."""
    return lambda operation: operation["phase"] == phase or any(step["kind"] == phase and step["state"] == "succeeded" for step in operation["steps"])
