"""Docker timestamps a log line when it reads it, which on a busy node is well after the container has exited."""
import datetime
import os
import re

from orca import busybox_image, docker, docker_get, wait_for
from servers.fake_engine import FakeEngine


class BusyEngine(FakeEngine):
    """Reports every exit a second before the container's log lines, and only once it has happened."""

    def changed(self, method, path):
        if not re.fullmatch(r"/containers/[0-9a-f]{64}/json", path) or not docker_get(path):
            return super().changed(method, path)

        docker("wait", path.split("/")[2], check=False)
        container = docker_get(path)
        earlier = datetime.datetime.fromisoformat(container["State"]["FinishedAt"]) - datetime.timedelta(seconds=1)
        container["State"]["FinishedAt"] = earlier.strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        return 200, container

    @staticmethod
    def copy(source, to):
        try:
            while data := source.recv(65536):
                to.sendall(re.sub(rb'(?<="timeNano":)\d+', lambda time: b"%d" % (int(time[0]) - 10**9), data))
        except OSError:
            pass  # one side has hung up


def test_a_fast_job_keeps_its_output(cluster, request):
    image = f"orca-test/late-lines-{os.getpid()}:1"
    busybox_image(image, "echo")
    request.addfinalizer(lambda: docker("rmi", "-f", image, check=False))

    with BusyEngine() as engine:
        cluster.join("n2", docker_socket=engine.socket)
        cluster.deploy("shop", f'[[job]]\nname = "once"\nimage = "{image}"\ncommand = ["echo", "farewell"]\nplacement = {{ node = "n2" }}\n')
        wait_for(lambda: "farewell" in cluster.ctl("job", "history", "shop/once").stdout, 20, every=0.3)
