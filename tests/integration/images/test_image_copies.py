"""Built and pushed images outlive their node and their cluster. Each worker has a Docker Engine of its own."""
import contextlib
import hashlib
import json
import os
import shutil
import subprocess

import pytest
from backups import local, settings
from docker_images.crafted_images import Image
from orca import APP, BIN, Cluster, busybox_image, docker, docker_get, wait_for
from servers.fake_engine import FakeEngine
from servers.git_host import Checkout, GitHost
from servers.private_docker import PrivateDocker
from servers.registry import Registry

COMMON = 'stop_signal = "SIGKILL"\ndeploy = { min_ready = "0s" }\n'
PUSHED = f'[[service]]\nname = "pushed"\nimage = "shop/pushed:1"\n{COMMON}'
BUILT = f'[[service]]\nname = "built"\n{COMMON}build = {{ in_infra = true, context = "app" }}\n'
DOCKERFILE = 'FROM scratch\nCOPY busybox /busybox\nCMD ["/busybox", "sleep", "100000"]\n'


class Site:
    def __init__(self, engines, cluster):
        self.stack, self.c, self.engines = engines, cluster, {}
        (cluster.infra / "app").mkdir()
        shutil.copy("/bin/busybox", cluster.infra / "app")
        (cluster.infra / "app/Dockerfile").write_text(DOCKERFILE)

    def join(self, name):
        self.engines[name] = self.stack.enter_context(PrivateDocker())
        return self.c.join(name, docker_socket=self.engines[name].socket)

    def push(self, *layers):
        image = Image(*layers)
        (self.c.dir / "image.tar").write_bytes(image.archive("shop/pushed:1"))
        self.c.ctl("image", "push", "shop/pushed:1", "-p", "shop", "--archive", str(self.c.dir / "image.tar"))
        return image.id

    def holders(self, image):
        on_master = {"n1"} if docker_get(f"/images/{image}/json") else set()
        return on_master | {name for name, engine in self.engines.items() if image in engine.docker("images", "-aq", "--no-trunc")}

    def listed(self):
        return json.loads(self.c.ctl("image", "list", "-o", "json").stdout)["images"][0]

    def wait_until_ready_on(self, name, nodes):
        wait_for(lambda: any(one["ready"] and one["node"] in nodes for one in self.c.instances(name)), 90, every=0.3, message=f"{name} is ready on {nodes}")

    def wait_for_status(self, text):
        wait_for(lambda: text in self.c.api("GET", "/api/v1/status").text, 60, every=0.3, message=f"status reports {text!r}")

    def reserve_master(self):
        node = f'[[node]]\nname = "n1"\naddress = "{self.c.address}"\nprojects = ["other"]\n'
        (self.c.infra / "cluster.toml").write_text(settings(local(self.c.dir / "disk")) + node)
        self.c.ctl("-C", str(self.c.infra), "deploy")


@pytest.fixture
def site():
    with contextlib.ExitStack() as engines, Cluster() as cluster:
        yield Site(engines, cluster)


def test_images_get_a_second_copy_and_survive_their_node(site):
    c = site.c
    n2 = site.join("n2")
    site.reserve_master()
    previous = site.push()
    c.deploy("shop", PUSHED + BUILT)
    current = site.push()
    c.deploy("shop", PUSHED + BUILT)
    built = c.api("GET", "/api/v1/services/built/builds").json()["builds"][0]["image"].split("@")[1]

    assert "until its image is built or pushed again" in c.ctl("whatif", "node-down", "n2", "-o", "json", check=False).stdout
    site.wait_for_status("exists only on n2")
    assert "the image of shop/built exists only on" in c.ctl("doctor", check=False).stdout

    site.join("n3")
    wait_for(lambda: "exists only on" not in c.ctl("status").stdout, 60, every=0.3)
    assert [site.holders(image) for image in (previous, current, built)] == [{"n2", "n3"}] * 3
    assert site.listed()["nodes"] == ["n2", "n3"]
    assert "its image" not in c.ctl("whatif", "node-down", "n2", "-o", "json", check=False).stdout

    with (c.infra / "cluster.toml").open("a") as file:
        file.write('[gc]\nkeep_images = 0\ngrace = "0s"\n')
    c.deploy("shop", PUSHED + BUILT)
    c.ctl("cleanup", "--node", "n3", "--yes")
    n2.cut_power()
    site.wait_until_ready_on("built", ["n3"])
    site.wait_until_ready_on("pushed", ["n3"])
    assert site.listed()["nodes"] == ["n3"] and "n3" in site.holders(previous)


def test_images_come_back_from_the_backup_of_the_cluster(site):
    c = site.c
    n2 = site.join("n2")
    site.reserve_master()
    shared = {"large": os.urandom(8 << 20)}
    previous = site.push(shared)
    c.deploy("shop", PUSHED + BUILT)
    key = c.ctl("backup", "key").stdout.split()[0]
    site.push(shared, {"version": b"2"})
    c.deploy("shop", PUSHED + BUILT)
    assert not site.listed()["in_backup"]
    c.ctl("backup", "create", "_/cluster")
    assert site.listed()["in_backup"], c.ctl("backup", "list").stdout + c.ctl("events").stdout
    assert len([part for part in (c.run / "state/agent/image-cache").iterdir() if part.stat().st_size > 8 << 20]) == 1

    n2.cut_power()
    c.stop()
    shutil.rmtree(c.run)
    shutil.rmtree(c.dir / "home")
    subprocess.run([BIN / "orcactl", "restore-cluster", c.dir / "disk", "--root", c.run, "--yes"], input=key, text=True, env=c.env,
                   timeout=60, check=True)
    c.start()
    c.ctl("node", "rm", "n2", "--force", "--yes")
    site.join("n3")
    engine = site.engines["n3"]

    said = c.ctl("backup", "restore", "--all", "--yes", timeout=120).stdout
    assert "The image of shop/built is available" in said and "all services are ready" in said, said
    assert len(engine.docker("ps", "-q", "--filter", "label=orca.project=shop").split()) == 2
    c.ctl("rollback", "shop/pushed", "--wait")
    assert engine.docker("ps", "-q", "--filter", f"ancestor={previous}")
    assert "n1" not in site.holders(previous)


def test_a_single_server_backs_up_its_image_and_gets_it_back(site):
    c = site.c
    (c.infra / "cluster.toml").write_text(settings(local(c.dir / "disk")))
    image = site.push()
    site.stack.callback(docker, "rmi", image, check=False)
    c.deploy("shop", PUSHED)
    c.ctl("backup", "key")
    c.ctl("backup", "verify", "_.cluster.1")

    c.ctl("stop", "shop/pushed")
    wait_for(lambda: not c.containers("shop/pushed"))
    docker("rmi", image)
    c.deploy("shop", PUSHED)
    assert [one["Image"] for one in c.running("shop/pushed")] == [image]


def test_a_backup_repairs_a_damaged_cache_and_survives_an_unusable_one(site):
    c = site.c
    (c.infra / "cluster.toml").write_text(settings(local(c.dir / "disk")))
    site.stack.callback(docker, "rmi", site.push(), check=False)
    c.deploy("shop", PUSHED)
    c.ctl("backup", "key")

    cache = c.run / "state/agent/image-cache"
    part = max(cache.iterdir(), key=lambda path: path.stat().st_size)
    part.write_bytes(bytes(part.stat().st_size))
    c.ctl("backup", "create", "_/cluster")
    assert hashlib.sha256(part.read_bytes()).hexdigest() == part.name

    shutil.rmtree(cache)
    cache.write_text("not a directory")
    done = c.ctl("backup", "create", "_/cluster", check=False)
    assert "images are missing" in done.stdout + done.stderr
    assert [one["state"] for one in c.api("GET", "/api/v1/backups").json()["backups"] if one["id"] == "_.cluster.3"] == ["incomplete"]


@pytest.mark.long
def test_a_lost_image_is_reported_and_a_deploy_rebuilds_it(site):
    c = site.c
    n2 = site.join("n2")
    site.reserve_master()
    site.push()
    c.deploy("shop", PUSHED + BUILT)
    n2.cut_power()
    wait_for(lambda: n2.state() == "unreachable", 60, every=0.3)

    incomplete = c.ctl("backup", "key", check=False)
    assert incomplete.returncode == 1 and "images are missing" in incomplete.stderr, incomplete.stdout + incomplete.stderr
    site.wait_for_status("no reachable node has the image of shop/built: run `orcactl deploy shop/built`")
    site.wait_for_status("`orcactl image push shop/pushed:1 -p shop`")
    assert "none: push it again" in c.ctl("image", "list").stdout
    assert "last backup lacks an image" in c.ctl("doctor", check=False).stdout

    c.ctl("node", "rm", "n2", "--yes")
    site.join("n3")
    current = site.push()
    c.deploy("shop", PUSHED + BUILT)
    site.wait_until_ready_on("built", ["n3"])
    assert "complete" in c.ctl("backup", "create", "_/cluster").stdout
    assert site.holders(current) == {"n3"}


@pytest.mark.long
def test_a_lost_image_of_a_repository_is_rebuilt(site, tmp_path):
    c = site.c
    n2 = site.join("n2")
    site.reserve_master()
    with GitHost() as host:
        url = host.create("acme/shop")
        repository = Checkout(host, "acme/shop", tmp_path / "shop")
        shutil.copy("/bin/busybox", tmp_path / "shop")
        repository.push({"Dockerfile": DOCKERFILE})
        c.deploy("shop", f'[[service]]\nname = "built"\n{COMMON}build = {{ repo = "{url}" }}\n')

        n2.cut_power()
        site.join("n3")
        site.wait_until_ready_on("built", ["n3"])
        assert [one["by"] for one in c.api("GET", "/api/v1/services/built/builds").json()["builds"]] == ["recovery", "deploy"]


def test_a_manually_loaded_image_is_copied_and_backed_up(site):
    c = site.c
    n2 = site.join("n2")
    site.reserve_master()
    image, name = Image(), f"{site.stack.enter_context(Registry()).name}/manual:1"
    (c.dir / "image.tar").write_bytes(image.archive(name))
    site.engines["n2"].docker("load", "-i", c.dir / "image.tar")
    c.deploy("shop", f'[[service]]\nname = "manual"\nimage = "{name}"\n{COMMON}')
    site.wait_for_status("the image of shop/manual exists only on n2")

    c.ctl("backup", "key")
    n2.cut_power()
    site.join("n3")
    site.wait_until_ready_on("manual", ["n3"])
    assert "n3" in site.holders(image.id)

    c.deploy("shop", f'[[service]]\nname = "manual"\nimage = "{name}"\nenv = {{ CHANGED = "1" }}\n{COMMON}', timeout=120)
    assert "the image of revision 1 is kept" in c.api("GET", "/api/v1/events").text


class ContainerdEngine(FakeEngine):
    def changed(self, method, path):
        response = super().changed(method, path)
        if path == "/info":
            response[1]["DriverStatus"] = [["driver-type", "io.containerd.snapshotter.v1"]]
        if path.startswith("/distribution/") and "/pulled@" in path:
            return 200, {"Platforms": [{"os": "linux", "architecture": "amd64"}]}
        return response


@pytest.mark.long
def test_the_registry_tells_manual_from_pulled_images_in_the_containerd_store(site):
    c = site.c
    registry = site.stack.enter_context(Registry()).name
    c.join("n2", docker_socket=site.stack.enter_context(ContainerdEngine(containerd=True)).socket)
    site.reserve_master()
    images = {"first": f"{registry}/pulled:1", "second": f"{registry}/manual:1"}
    for image in images.values():
        busybox_image(image)
        site.stack.callback(docker, "rmi", "-f", image, check=False)
    c.deploy("shop", "".join(f'[[service]]\nname = "{name}"\nimage = "{image}"\n{COMMON}' for name, image in images.items()))
    c.ctl("backup", "key", check=False)

    def saved():
        c.ctl("backup", "create", "_/cluster", check=False)
        return [f"sha256:{path.stem}" for path in (c.run / "state/agent/image-cache").glob("*.parts")]
    assert wait_for(saved, 60, every=2) == [docker_get(f"/images/{images['second']}/json")["Id"]]


@pytest.mark.long
def test_a_copy_that_the_classic_store_has_converted_is_no_source(site):
    c = site.c
    site.join("n2")
    site.reserve_master()
    image = site.push()
    n3 = site.join("n3")
    site.engines["n3"].load()
    links = n3.run / "state/agent/images"
    links.mkdir(exist_ok=True)
    (links / image).symlink_to(docker_get(f"/images/{APP}/json")["Id"])

    c.deploy("shop", PUSHED + 'placement = { node = "n2" }\n')
    wait_for(lambda: "classic image store cannot supply" in " ".join(c.ctl("doctor", check=False).stdout.split()), 30, every=1)


@pytest.mark.long
def test_the_cache_of_a_former_leader_keeps_only_needed_images(site):
    c = site.c
    (c.infra / "cluster.toml").write_text(settings(local(c.dir / "disk")))
    site.stack.callback(docker, "rmi", site.push(), check=False)
    c.deploy("shop", PUSHED)
    c.ctl("backup", "key")

    leaders = c.run / "state/agent/image-cache"
    cache = shutil.copytree(leaders, c.join("n2", "--master").run / "state/agent/image-cache")
    unused = cache / ("0" * 64)
    unused.write_text("a layer of an old image")
    wait_for(lambda: not unused.exists(), 90, every=0.5)
    assert sorted(os.listdir(cache)) == sorted(os.listdir(leaders))
