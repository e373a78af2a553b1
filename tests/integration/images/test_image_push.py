"""`orcactl image push`: an image goes to a project without a registry. tests/cluster/test_docker_versions.py has it between different engines."""
import gzip
import json
import os
import subprocess

import pytest
from docker_images.crafted_images import Image, digest
from orca import APP, BIN, Cluster, docker, wait_for


@pytest.fixture(scope="module")
def c():
    with Cluster() as cluster:
        cluster.pushed = set()
        yield cluster
    docker("rmi", "-f", *cluster.pushed, check=False)


@pytest.fixture(scope="module")
def tokens(c):
    return {project: c.api("POST", "/api/v1/tokens", {"name": project, "role": "deployer", "projects": [project]}).json()["value"]
            for project in ("owner", "other")}


def ctl_as(c, token, *args):
    env = {**c.env, "ORCA_URL": f"http://{c.address}:{c.ports['api']}", "ORCA_TOKEN": token or c.token()}
    return subprocess.run([BIN / "orcactl", "-C", c.infra, *args], env=env, capture_output=True, text=True, timeout=120, check=False)


def try_push(c, image, name, *args, token=None, compression=""):
    (c.dir / "image.tar").write_bytes(image.archive(name, compression))
    c.pushed.add(image.id)
    return ctl_as(c, token, "image", "push", name, "--archive", c.dir / "image.tar", "-o", "json", *args)


def push(*args, **options):
    done = try_push(*args, **options)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def service(image, more=""):
    return f'[[service]]\nname = "web"\nimage = "{image}"\ndeploy = {{ min_ready = "0s" }}\n{more}\n'


def runs(c, project):
    return [one["Image"] for one in c.running(f"{project}/web")]


def names(c, project):
    return sorted(one["name"] for one in json.loads(c.ctl("image", "list", "-p", project, "-o", "json").stdout)["images"])


@pytest.mark.long
def test_an_image_of_docker_is_pushed_and_replaced(c):
    tag, base = f"orca-test/pushed-{os.getpid()}", {"base": os.urandom(300_000)}
    first, second = Image(base, {"version": b"1"}), Image(base, {"version": b"2"})
    for image, sent in ((first, 3), (second, 1)):
        image.load(f"{tag}:latest")
        c.pushed.add(image.id)
        try:
            said = json.loads(c.ctl("image", "push", tag, "-p", "shop", "-o", "json").stdout)
        finally:
            docker("rmi", tag)  # the node shares this Docker
        assert said["layers_sent"] == sent
        c.deploy("shop", service(tag), "shop/web")
        wait_for(lambda i=image: runs(c, "shop") == [i.id])
    assert said["bytes_sent"] < 1000
    c.deploy("shop", service(tag), "shop/web")
    assert c.service("web?project=shop")["service"]["revision"] == 2, "nothing has changed"
    assert "shop/web runs" in c.ctl("image", "rm", tag, "-p", "shop", check=False).stderr


@pytest.mark.long
def test_jobs_sidecars_redeploy_and_rollback(c):
    first, second = Image({"version": b"1"}), Image({"version": b"2"})
    job = '[[job]]\nname = "once"\nimage = "docker.io/library/app:dev"\ncommand = ["/busybox", "cat", "/version"]\n'
    push(c, first, "app:dev", "-p", "all")
    c.deploy("all", service("app:dev", 'pull = "never"\n[[service.containers]]\nname = "side"\nimage = "app:dev"') + job, "-p", "all")
    wait_for(lambda: runs(c, "all") == [first.id] * 2)
    wait_for(lambda: c.ctl("logs", "all/once").stdout.strip().endswith("1"))
    push(c, second, "app:dev", "-p", "all")
    assert "2" in c.ctl("run", "-p", "all", "app:dev", "--", "/busybox", "cat", "/version").stdout
    c.ctl("restart", "all/web")
    wait_for(lambda: c.service("web?project=all")["rollout"]["state"] == "complete" and len(runs(c, "all")) == 2)
    assert runs(c, "all") == [first.id] * 2, "a revision keeps its image"
    c.ctl("redeploy", "all/web")
    wait_for(lambda: runs(c, "all") == [second.id] * 2)
    c.ctl("rollback", "all/web")
    wait_for(lambda: runs(c, "all") == [first.id] * 2)


@pytest.mark.parametrize("compression", ["gzip", "zstd"])
def test_compressed_and_repeated_layers(c, compression):
    twice = {"twice": os.urandom(1000) + bytes(6_000_000)}
    image = Image(twice, {"between": b""}, twice)
    assert push(c, image, "app:1", "-p", compression, compression=compression)["layers_sent"] == 3
    assert json.loads(docker("image", "inspect", image.id))[0]["RootFS"]["Layers"] == [digest(layer) for layer in image.layers]


@pytest.mark.long
def test_a_layer_larger_than_a_request(c):
    image = Image({"large": os.urandom(270 << 20)})
    assert push(c, image, "large:1", "-p", "large", compression="gzip")["bytes_sent"] > 270 << 20


def test_projects_are_apart(c, tokens):
    private = Image({"private": os.urandom(100)})
    push(c, private, "private:1", token=tokens["owner"])
    other, body = tokens["other"], {"name": "mine:1", "config": private.config.decode()}
    assert "project not found" in try_push(c, Image(), "private:1", "-p", "owner", token=other).stderr
    assert "project not found" in ctl_as(c, other, "image", "rm", "private:1", "-p", "owner").stderr
    assert c.api("GET", "/api/v1/images", token=other).json() == {"images": []}
    # Knowing the digests gives neither the layers nor the news that they are there.
    assert c.api("POST", "/api/v1/images/check?project=other", body, token=other).json()["missing"] == [digest(layer) for layer in private.layers]
    for number, layer in enumerate(private.layers):
        refused = c.api("POST", f"/api/v1/images/layers/{digest(layer)[7:]}?project=other&node=n1&upload={number}&last=true", gzip.compress(b"x"), token=other)
        assert refused.status == 400 and "does not match digest" in refused.text
    assert "was not sent" in c.api("POST", "/api/v1/images?project=other&node=n1", body, token=other).text
    for name in (private.id, docker("image", "inspect", "-f", "{{index .RepoTags 0}}", private.id)):
        c.write("other", service(name))
        assert "does not belong to this project" in ctl_as(c, other, "deploy", "other/web").stderr
    c.write("other", service("private:1", 'pull = "never"'))
    ctl_as(c, other, "deploy", "other/web", "--no-wait")
    wait_for(lambda: any("the image is not on this node" in i["reason"] for i in c.instances("web?project=other")))


@pytest.mark.main("services/ci")
def test_a_public_name_is_replaced_for_its_project_alone(c, tokens):
    public, own = docker("image", "inspect", "-f", "{{.Id}}", APP), Image()
    push(c, own, APP, token=tokens["owner"])
    c.write("owner", service(APP))
    c.deploy("public", service(APP), "owner/web", "public/web")
    assert (runs(c, "owner"), runs(c, "public")) == ([own.id], [public])


@pytest.mark.long
def test_old_tags_go_and_cleaning_keeps_the_others(c):
    images = [Image() for _ in range(7)]
    for number, image in enumerate(images):
        push(c, image, f"app:{number}", "-p", "tags", compression="gzip")
        if number == 0:
            c.deploy("tags", service("app:0", "replicas = 0"), "tags/web")
    assert names(c, "tags") == [f"app:{number}" for number in (0, 2, 3, 4, 5, 6)]
    c.ctl("image", "rm", "app:2", "-p", "tags")
    (c.infra / "cluster.toml").write_text('[cluster]\nname = "test"\n[gc]\nkeep_images = 0\ngrace = "0s"\n')
    for folder in (c.infra / "services").iterdir():
        if folder.name != "tags":
            (folder / "service.toml").unlink()
            folder.rmdir()
    c.ctl("-C", str(c.infra), "deploy")
    unused = c.ctl("cleanup", "--dry-run", "-o", "json").stdout  # other tests' images are in this Docker too
    assert [number for number, image in enumerate(images) if docker("image", "inspect", "-f", "{{index .RepoTags 0}}", image.id) in unused] == [1, 2]


def test_what_is_refused(c):
    assert "build it with `--platform linux/amd64`" in try_push(c, Image(architecture="arm64"), "app:1", "-p", "bad").stderr
    assert "project with -p PROJECT" in try_push(c, Image(), "app:1").stderr
    for name in ("orca.internal/shop/web:1", "070d347b2f12"):
        assert "must be NAME or NAME:TAG" in try_push(c, Image(), name, "-p", "bad").stderr
    assert "`docker` failed" in c.ctl("image", "push", "orca-test/none:1", "-p", "bad", check=False).stderr
    whole = Image().archive("app:1")
    for content, message in ((b"text" * 500, "not a tar file"), (whole[:100_000], "is truncated"), (b"", "manifest.json is missing")):
        (c.dir / "bad.tar").write_bytes(content)
        assert message in c.ctl("image", "push", "app:1", "-p", "bad", "--archive", "bad.tar", check=False).stderr
    assert names(c, "bad") == []
