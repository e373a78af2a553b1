"""docs/reference/volumes.md: the target of a move gets the images while the services run, or the move fails without stopping them."""
import contextlib
import json
import re
import subprocess
import threading
import time
import urllib.parse
from collections.abc import Iterator

import pytest
from docker_images.crafted_images import Image
from orca import APP, BIN, Cluster, wait_for
from servers.fake_engine import FakeEngine
from servers.private_docker import PrivateDocker
from servers.registry import Registry

SERVICE = '[[service]]\nname = "web"\nimage = "{}"\nvolumes = ["data:/data"]\nstop_signal = "SIGKILL"\ndeploy = {{ min_ready = "0s" }}\n'
SIDECAR = '[[service.containers]]\nname = "side"\nimage = "{}"\nenv = {{ PORT = "9100" }}\n'
STEPS = ["preparing", "measuring", "copying while the services run", "stopping the services", "copying the rest"]
LIVE_PROGRAMS = 5  # on the target: measure, prefill, receive, flush, receive
FINAL_PROGRAMS = 3  # receive, compare, flush


class EmptyEngine(FakeEngine):
    """Has only the repositories that it was asked to pull. A pull waits for `may_pull`."""

    def __init__(self) -> None:
        super().__init__()
        self.pulls: list[str] = []
        self.may_pull = threading.Event()

    def changed(self, method: str, path: str) -> object:
        if pull := re.match(r"/images/create\?fromImage=([^&]+)", path):
            self.pulls.append(urllib.parse.unquote(pull[1]))
            self.may_pull.wait(90)

        image = re.fullmatch(r"/images/(.+)/json", path)
        if image and image[1].split("@")[0].removesuffix(":1") not in self.pulls and not image[1].startswith("orca-"):
            return 404, {"message": "No such image"}
        return super().changed(method, path)

    def programs_run(self) -> int:
        return sum(path.endswith("/exec") for _, path in self.asked)


@contextlib.contextmanager
def moving(c: Cluster, node: str) -> Iterator["subprocess.Popen[str]"]:
    with subprocess.Popen([str(BIN / "orcactl"), "volume", "move", "shop/data", node], env=c.env, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True) as move:
        try:
            yield move
        finally:
            move.kill()


def ready_on(c: Cluster) -> list[str]:
    return [instance["node"] for instance in c.instances("web") if instance["ready"]]


def containers(c: Cluster) -> list[str]:
    return [container["Id"] for container in c.running("shop/web")]


@pytest.mark.long
def test_a_move_is_refused_if_the_target_cannot_get_the_image() -> None:
    with EmptyEngine() as empty, Cluster() as c:
        c.deploy("shop", SERVICE.format(APP) + 'pull = "never"\n')
        c.join("n2", docker_socket=empty.socket)
        before = containers(c)

        refused = c.ctl("volume", "move", "shop/data", "n2", check=False)

        assert refused.returncode == 1 and "stopping the services" not in refused.stdout
        assert f'node n2 cannot get image {APP} for shop/web: the image is not on this node, and pull = "never": resolve that error' in refused.stderr
        assert containers(c) == before and ready_on(c) == ["n1"]

        c.ctl("stop", "shop/web")
        c.ctl("volume", "move", "shop/data", "n2")


@pytest.mark.long
def test_registry_images_are_pulled_before_the_stop_also_after_a_deploy() -> None:
    with Registry() as registry, EmptyEngine() as empty, Cluster() as c:
        first, second, side = (registry.push(f"shop/{name}:1", APP) for name in ("first", "second", "side"))
        login = {"host": registry.name, "username": registry.user, "password": registry.password}
        assert c.api("POST", "/api/v1/registries?project=shop", login).status < 300
        c.deploy("shop", SERVICE.format(first) + SIDECAR.format(side))
        c.join("n2", docker_socket=empty.socket)
        before = containers(c)

        with moving(c, "n2") as move:
            wait_for(lambda: len(empty.pulls) == 2, 30, message="n2 pulls both images")
            wait_for(lambda: empty.programs_run() >= LIVE_PROGRAMS, 30, message="the data is copied")

            c.deploy("shop", SERVICE.format(second) + SIDECAR.format(side), "--no-wait")
            wait_for(lambda: second.removesuffix(":1") in empty.pulls, 30, message="n2 pulls the new image")
            time.sleep(3)  # for a stop that comes too early
            assert containers(c) == before

            programs = empty.programs_run()
            empty.may_pull.set()
            output = move.communicate(timeout=60)[0]
            assert move.returncode == 0 and output.splitlines()[:len(STEPS)] == STEPS, output
            assert empty.programs_run() > programs + FINAL_PROGRAMS, "live rounds follow the pulls"

        wait_for(lambda: ready_on(c) == ["n2"], 30, message="the service runs on n2")


@pytest.mark.long
def test_a_pushed_image_is_copied_before_the_stop() -> None:
    with PrivateDocker() as engine, Cluster() as c:
        image = Image()
        (c.dir / "image.tar").write_bytes(image.archive("shop/pushed:1"))
        c.ctl("image", "push", "shop/pushed:1", "-p", "shop", "--archive", str(c.dir / "image.tar"))
        c.deploy("shop", SERVICE.format("shop/pushed:1"))

        c.join("n2")  # with two copies, replication leaves n3 without one
        wait_for(lambda: json.loads(c.ctl("image", "list", "-o", "json").stdout)["images"][0]["nodes"] == ["n1", "n2"], 30, every=0.3)
        c.join("n3", docker_socket=engine.socket)
        assert image.id not in engine.docker("images", "-aq", "--no-trunc")

        with moving(c, "n3") as move:
            assert move.stdout and "stopping the services\n" in move.stdout
            assert image.id in engine.docker("images", "-aq", "--no-trunc")
            assert move.wait(60) == 0

        wait_for(lambda: ready_on(c) == ["n3"], 30, message="the service runs on n3")
