"""Instances go only to nodes on which their images run. The images are real ones of a real registry that name another architecture. The node `arm`
is this machine too, with a uname() that says aarch64."""
import json
import subprocess

import pytest
from docker_images.crafted_images import Image, publish
from orca import Cluster, docker, wait_for
from servers.registry import Registry

pytestmark = pytest.mark.long

UNAME = """#include <string.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <unistd.h>
int uname(struct utsname *to) { int rc = syscall(SYS_uname, to); strcpy(to->machine, "aarch64"); return rc; }
"""


def service(name, image, more=""):
    return f'[[service]]\nname = "{name}"\nimage = "{image}"\ndeploy = {{ min_ready = "0s" }}\n{more}\n'


@pytest.fixture(scope="module")
def registry():
    with Registry() as one:
        yield one


@pytest.fixture(scope="module")
def images(registry):
    made = {name: [Image(architecture=one) for one in name.split("-")] for name in ("amd64", "arm64", "riscv64", "amd64-riscv64", "amd64-arm64")}
    yield {name: publish(registry, f"app:{name}", *variants) for name, variants in made.items()}
    docker("rmi", "-f", *(image.id for variants in made.values() for image in variants), check=False)


def log_in(c, registry):
    c.api("POST", "/api/v1/registries", {"host": registry.name, "username": registry.user, "password": registry.password})


def join_arm(c):
    plain, c.env = c.env, c.env_with_library("uname", UNAME)
    try:
        return c.join("arm")
    finally:
        c.env = plain


@pytest.fixture(scope="module")
def mixed(registry):
    with Cluster() as c:
        log_in(c, registry)
        join_arm(c)
        yield c


def nodes(c, name):
    return sorted(i["node"] for i in c.instances(name))


def test_an_image_for_no_node_is_refused_by_name(cluster, registry, images):
    log_in(cluster, registry)
    done = cluster.deploy("shop", service("web", images["arm64"]), check=False)
    assert done.returncode == 1 and "the image architecture is arm64, but node n1 is amd64" in done.stdout + done.stderr
    assert "architecture" in cluster.ctl("status", check=False).stdout and "architecture" in cluster.ctl("explain", "web").stdout
    assert not cluster.containers()
    join_arm(cluster)
    cluster.deploy("shop", service("web", images["arm64"]))
    assert [i["node"] for i in cluster.instances("web") if i["ready"]] == ["arm"]


def test_a_node_of_another_architecture_joins_later(cluster, registry, images):
    log_in(cluster, registry)
    cluster.deploy("shop", service("web", images["amd64"]) + service("each", images["amd64"], 'replicas = "per-node"'))
    join_arm(cluster)
    cluster.ctl("scale", "web", "2")
    wait_for(lambda: [i["node"] for i in cluster.instances("web") if i["ready"]] == ["n1", "n1"])
    wait_for(lambda: nodes(cluster, "each") == ["n1"], 60)
    assert "instance.failed" not in cluster.ctl("events", "-o", "json").stdout


@pytest.mark.parametrize("architecture, node", [("amd64", "n1"), ("arm64", "arm")])
def test_every_kind_of_instance(mixed, images, architecture, node):
    image, project = images[architecture], architecture
    mixed.deploy(project, service("web", image, 'replicas = 2\nrelease = { command = ["/busybox", "true"] }') + service("db", image, 'volumes = ["data:/data"]')
                 + service("each", image, 'replicas = "per-node"') + f'[[job]]\nname = "once"\nimage = "{image}"\ncommand = ["/busybox", "true"]\n', "-p", project)
    mixed.ctl("run", "-p", project, image, "--", "/busybox", "true")
    assert [nodes(mixed, f"{name}?project={project}") for name in ("web", "db", "each")] == [[node, node], [node], [node]]
    wait_for(lambda: [r["state"] for r in mixed.api("GET", f"/api/v1/jobs/once?project={project}").json()["job"]["runs"]] == ["succeeded"])
    events = mixed.api("GET", f"/api/v1/events?project={project}").json()["events"]
    assert {e["node"] for e in events if e["kind"].startswith("instance.") and e["node"]} == {node}
    other = "arm" if node == "n1" else "n1"
    assert "does not support the architecture" in mixed.ctl("volume", "move", f"{project}/data", other, "--yes", check=False).stderr


def test_an_index(mixed, images):
    mixed.deploy("index", service("one", images["amd64-riscv64"], "replicas = 2"), "-p", "index")
    assert nodes(mixed, "one") == ["n1", "n1"]
    mixed.deploy("index", service("both", images["amd64-arm64"], "replicas = 2"), "-p", "index", "--no-wait")  # this Docker pulls amd64 for both
    wait_for(lambda: nodes(mixed, "both") == ["arm", "n1"])
    mixed.ctl("rm", "-y", "index/both")


def test_no_node_fits(mixed, images):
    sidecar = f'[[service.containers]]\nname = "side"\nimage = "{images["arm64"]}"'
    mixed.deploy("none", service("risc", images["riscv64"]) + service("pair", images["amd64"], sidecar), "-p", "none", "--no-wait")
    wait_for(lambda: "architecture: the image is for riscv64, the node is arm64" in mixed.ctl("explain", "risc").stdout)
    wait_for(lambda: "its images have none in common" in mixed.ctl("explain", "pair").stdout)
    assert "architecture" in mixed.ctl("status", "risc", check=False).stdout


def test_a_new_volume_waits_for_a_registry_that_does_not_answer(mixed, registry):
    mixed.deploy("late", service("late", f"{registry.name}/app:late", 'volumes = ["data:/data"]'), "-p", "late", "--no-wait")
    wait_for(lambda: "architectures are unknown" in mixed.ctl("explain", "late/late").stdout)
    image = Image(architecture="arm64")
    publish(registry, "app:late", image)
    wait_for(lambda: [i["node"] for i in mixed.instances("late") if i["ready"]] == ["arm"], 60)


def test_pushed_and_built_images(mixed):
    image = Image(architecture="arm64")
    (mixed.dir / "image.tar").write_bytes(image.archive("app:1"))
    said = json.loads(mixed.ctl("image", "push", "app:1", "-p", "own", "--archive", "image.tar", "-o", "json").stdout)
    assert said["image"]["node"] == "arm"
    mixed.deploy("own", service("pushed", "app:1", "replicas = 2"), "-p", "own")
    assert nodes(mixed, "pushed") == ["arm", "arm"]
    folder = mixed.dir / "built"
    folder.mkdir()
    (folder / "Dockerfile").write_text('FROM scratch\nCOPY busybox /\nSTOPSIGNAL SIGKILL\nCMD ["/busybox", "sleep", "1000"]\n')
    subprocess.run(["cp", "/bin/busybox", folder], check=True)
    mixed.ctl("node", "label", "n1", "kind=x86")
    mixed.deploy("own", '[[service]]\nname = "built"\nreplicas = 2\ndeploy = { min_ready = "0s" }\nplacement = { labels = { kind = "x86" } }\n[service.build]\n',
                 "own/built", "--build", str(folder))
    build = mixed.api("GET", "/api/v1/services/built/builds").json()["builds"][0]
    assert build["node"] == "n1" and nodes(mixed, "built") == ["n1", "n1"]
    mixed.ctl("rm", "-y", "own/built", "own/pushed")
    docker("rmi", "-f", image.id, build["image"].split("@")[0], check=False)
