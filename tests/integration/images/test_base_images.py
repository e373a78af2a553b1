"""A build can use the images of its own project, and no others."""
import json
import os
import shutil

import pytest
from orca import Cluster, busybox_image, docker, wait_for
from servers.git_host import Checkout, GitHost
from servers.private_docker import PrivateDocker

SHELL = "orca-test/base-shell:1"
IDLE = {"command": ["sleep", "9999"], "stop_signal": "SIGKILL", "x-orca": {"deploy": {"min_ready": "0s"}}}
BASE = f'FROM scratch\nLABEL test={os.getpid()}\nCOPY busybox /bin/\nRUN ["busybox", "--install", "/bin"]\nCOPY version /\n'


@pytest.fixture(scope="module")
def c():
    busybox_image(SHELL, "sh", "cat", "sleep")
    with Cluster() as cluster:
        yield cluster


def write_base(directory, version):
    (directory / "base").mkdir(parents=True, exist_ok=True)
    shutil.copy("/bin/busybox", directory / "base")
    (directory / "base/Dockerfile").write_text(BASE)
    (directory / "base/version").write_text(version)


def write_compose(directory, **services):
    (directory / "empty").mkdir(parents=True, exist_ok=True)
    (directory / "compose.yaml").write_text(json.dumps({"services": {name: {**IDLE, **keys} for name, keys in services.items()}}))


def inline(dockerfile, **keys):
    return {"build": {"context": "empty", "dockerfile_inline": dockerfile.replace("$", "$$"), **keys}}


def version_of(c, service):
    return c.ctl("exec", service, "--", "cat", "/version", check=False).stdout


def test_a_new_base_image_rebuilds_its_users(c, tmp_path):
    project = tmp_path / "layers"
    copy = inline(f"FROM {SHELL}\nCOPY --from=files /version /", additional_contexts={"files": "service:cron"})
    write_compose(project, copy=copy, cron=inline("ARG B=shop-base\nFROM $B\nENV A=1"), base={"build": "base", "image": "shop-base", "scale": 0})

    for version in ("1", "2"):
        write_base(project, version)
        assert "3 to build" in c.ctl("plan", cwd=project).stdout
        c.ctl("deploy", cwd=project, timeout=200)
        assert version_of(c, "layers/cron") == version_of(c, "layers/copy") == version

    assert "Nothing to do" in c.ctl("plan", cwd=project).stdout
    assert "Nothing to change" in c.ctl("deploy", cwd=project).stdout
    assert "Nothing to change" in c.ctl("deploy", "cron", cwd=project).stdout

    write_compose(project, a=inline("FROM layers-b"), b=inline("FROM layers-a"))
    assert "cycle" in c.ctl("deploy", cwd=project, check=False).stderr


def test_a_build_cannot_read_another_projects_image(c, tmp_path):
    owner = tmp_path / f"owner{os.getpid()}"
    repository = f"orca.internal/{owner.name}/web"
    write_base(owner, "private-text")
    write_compose(owner, web={"build": "base"})
    built = c.ctl("deploy", cwd=owner, timeout=200)
    tag = docker("images", "--format", "{{.Repository}}:{{.Tag}}", repository)
    docker("tag", tag, f"{repository}:7")  # as earlier releases tagged it

    start = f"FROM {SHELL}\n"
    for dockerfile in (f"FROM {repository}:1\nRUN cat /version", f"ARG A={tag}\nFROM $A\nRUN cat /version", f"{start}COPY --from={repository}:7 /version /",
                       f"{start}RUN --mount=from={tag},target=/m cat /m/version", f"FROM ${{TARGETOS:+{tag}}}\nRUN cat /version"):
        write_compose(tmp_path / "guest", web=inline(dockerfile))
        refused = c.ctl("deploy", cwd=tmp_path / "guest", check=False, timeout=200)
        assert refused.returncode == 1 and "does not belong to this project" in refused.stderr, refused.stderr
        assert "private-text" not in refused.stdout + refused.stderr
    assert tag not in built.stdout
    assert not docker("images", "-q", f"{repository}:1") and not docker("images", "-q", f"{repository}:7")

    write_compose(owner, web={"build": "base"}, old=inline(f"FROM {repository}:7"), named={"image": f"{repository}:1"})
    c.ctl("deploy", cwd=owner, timeout=200)
    assert version_of(c, f"{owner.name}/old") == version_of(c, f"{owner.name}/named") == "private-text"


@pytest.mark.long
def test_a_repository_builds_on_a_base_from_another_node(tmp_path):
    with PrivateDocker() as engine, Cluster() as c, GitHost() as host:
        c.join("n2", docker_socket=engine.socket)
        for node in ("n1", "n2"):
            c.ctl("node", "label", node, f"builder={node}")

        address = host.create("acme/shop")
        repo = Checkout(host, "acme/shop", tmp_path / "shop")
        write_base(tmp_path / "shop", "1")
        repo.push({"cron/Dockerfile": "FROM shop-base\nENV A=1\n"}, "begin")

        def service(name, node):
            return (f'[[service]]\nname = "{name}"\ncommand = ["sleep", "9999"]\nstop_signal = "SIGKILL"\nplacement.node = "n1"\n'
                    f'[service.build]\nrepo = "{address}"\ncontext = "{name}"\nwatch = ["{name}"]\nnode.builder = "{node}"\n')

        c.deploy("repo", service("cron", "n2") + 'images.shop-base = "base"\n' + service("base", "n1"), timeout=200)
        assert version_of(c, "repo/cron") == "1"

        repo.push({"base/version": "2"}, "next")
        c.ctl("build", "repo/base", timeout=200)
        wait_for(lambda: version_of(c, "repo/cron") == "2", 90, every=1)
        assert len(c.api("GET", "/api/v1/services/cron/builds").json()["builds"]) == 2
