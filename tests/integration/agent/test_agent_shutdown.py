"""The agent stops while it is handling a master's request. The `asan-services` shard runs this test to detect a use after free."""
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

from orca import APP, Cluster, wait_for
from servers.fake_engine import FakeEngine

WEB = f'[[service]]\nname = "web"\nimage = "{APP}"\n[service.deploy]\nmin_ready = "100ms"\n'


class SlowImageInspections(FakeEngine):
    def __init__(self):
        self.slow = False
        self.waiting, self.released = threading.Event(), threading.Event()
        super().__init__()

    def changed(self, method, path):
        if self.slow and path == f"/images/{APP}/json":
            self.waiting.set()
            self.released.wait(30)
        return super().changed(method, path)


def test_the_agent_stops_during_an_image_query():
    with SlowImageInspections() as engine, Cluster(docker_socket=engine.socket) as c, ThreadPoolExecutor(1) as pool:
        c.deploy("shop", WEB)
        container = c.instances("web")[0]["container_id"]

        engine.slow = True
        deploy = pool.submit(c.deploy, "shop", WEB)  # asks the agent whether the image was rebuilt
        assert engine.waiting.wait(30)
        c.kill("agent", signal.SIGTERM)
        wait_for(lambda: c.log("agent").count("reporting to this master") >= 2, 30, message="a new agent has connected")
        engine.released.set()

        deploy.result(100)
        assert [instance["container_id"] for instance in c.instances("web")] == [container]
