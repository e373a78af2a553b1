"""Builds with the packages on Debian 13, whose Docker knows heredocs, and whose units have their own umask and sandbox."""
import os
import pathlib
import shutil

import pytest
from nixpacks import nixpacks_program
from orca import ROOT, wait_for
from servers.git_host import Checkout, GitHost
from systemd_node import SystemdNode

pytestmark = pytest.mark.long
DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
SERVICE = '[[service]]\nname = "web"\nstop_grace = "0s"\ndeploy = { min_ready = "0s" }\n[service.build]\n'
BASE = 'FROM scratch AS base\nCOPY busybox /bin/\nRUN ["/bin/busybox", "--install", "-s", "/bin"]\nENTRYPOINT ["sleep", "1000"]\n'


@pytest.fixture(scope="module", name="n")
def machine():
    with SystemdNode(system="debian13") as n:
        n.install(DEBS)
        n.sh(f"orcactl init --name n1 --address {n.address} && systemctl start orca-master.target && mkdir /root/work")
        wait_for(lambda: "ready" in n.sh("orcactl nodes", check=False), 60, every=0.2, message="the node is ready")
        n.copy("/bin/busybox", "/root/work/busybox")
        n.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n[build]\nmemory = "64Mi"\n')
        n.write("/root/infra/services/shop/service.toml", SERVICE)
        n.sh("orcactl -C /root/infra deploy --no-wait 2>&1")  # a deploy of one service leaves cluster.toml out
        yield n


def build(n, steps):
    n.write("/root/work/Dockerfile", BASE + steps)
    return n.sh("orcactl -C /root/infra deploy shop/web --build /root/work 2>&1", check=False, timeout=300)


def in_image(n, project, command):
    image = n.sh(f"docker images --format '{{{{.Tag}}}}' orca.internal/{project}/web | sort -n | tail -1")
    return n.sh(f"docker run --rm --network none --entrypoint sh orca.internal/{project}/web:{image} -c '{command}'")


def test_heredocs_and_platforms(n):
    said = build(n, "FROM base AS unused\nCOPY missing /\nFROM --platform=$BUILDPLATFORM base\nARG TARGETOS\n"
                    "RUN <<EOF\necho $TARGETOS >/run.txt\nEOF\nCOPY --link <<EOF /copy.txt\ncopied\nEOF\n")
    assert " succeeded" in said and "warning" not in said, said
    assert in_image(n, "shop", "cat /run.txt /copy.txt") == "linux\ncopied"
    assert "exit code: 17" in build(n, "RUN <<EOF\nexit 17\nEOF\n")


def test_a_step_is_limited(n):
    assert "[build] memory (currently 64 MiB)" in build(n, "RUN head -c 300000000 /dev/zero | tail >/dev/null\n")


def test_a_user_reads_files_from_git_its_submodules_and_lfs(n, tmp_path):
    with GitHost(n.gateway()) as host:
        url = host.create("acme/site")
        host.create("acme/theme")
        repo, theme = Checkout(host, "acme/site", tmp_path / "site"), Checkout(host, "acme/theme", tmp_path / "theme")
        shutil.copy("/bin/busybox", repo.path)
        repo.use_lfs("*.png")
        repo.add_submodule("theme", "../theme.git", theme.push({"style.css": "style\n"}))
        repo.push({"Dockerfile": BASE + "COPY . /s\nUSER 1000\n", "public/index.html": "page\n", "logo.png": "logo\n"})
        n.write("/root/infra/services/site/service.toml", f'{SERVICE}repo = "{url}"\n')
        n.sh("! command -v git-lfs || dpkg --remove git-lfs; orcactl -C /root/infra deploy site/web --no-wait 2>&1")
        wait_for(lambda: "logo.png is in Git LFS: git-lfs is not installed" in n.sh("orcactl build site/web --list"), 60, every=0.5)
        n.apt_install("git-lfs")
        n.sh("orcactl build site/web 2>&1", timeout=300)
    assert in_image(n, "site", "cd /s && cat public/index.html theme/style.css logo.png") == "page\nstyle\nlogo"


NIXPACKS_TOML = """providers = []
buildImage = "base:2"
variables = { MODE = "prod", TEXT = 'a "b" $c' }
phases.build.cmds = ["echo $MODE >built.txt"]
start.cmd = "sleep 1000"
"""


@pytest.mark.timeout(1800)  # cargo may have to build it
def test_nixpacks_gives_the_sources_and_variables_to_the_image(n):
    # No image of nixpacks can be pulled. Its Dockerfiles need only a /bin/bash here.
    n.write("/root/base/bin/bash", '#!/bin/sh\nexec sh "$@"\n')
    n.sh("cd /root/base && chmod 755 bin/bash && cp /root/work/busybox bin && chroot . /bin/busybox --install -s /bin && tar -c . | docker import - base:2")
    n.write("/root/infra/services/made/service.toml", SERVICE)
    n.write("/root/made/.env", "secret")
    n.write("/root/made/.dockerignore", ".*")
    deploy = "orcactl -C /root/infra deploy made/web --build /root/made 2>&1"
    only_on_the_node = f"PATH=/usr/bin {deploy}"
    assert "install the orca-nixpacks package on node n1" in n.sh(deploy, check=False)
    n.copy(nixpacks_program(), "/usr/local/bin/nixpacks")
    assert "failed: there is no Dockerfile in the build context, and nixpacks does not know how" in n.sh(only_on_the_node, check=False)
    n.write("/root/made/nixpacks.toml", NIXPACKS_TOML)
    for number, command in enumerate((only_on_the_node, deploy)):
        n.write("/root/made/index.txt", f"version {number}\n")
        n.sh(command, timeout=300)
        found = in_image(n, "made", 'cd /app && cat index.txt built.txt && echo "$MODE $TEXT" && ls -A').splitlines()
        assert found == [f"version {number}", "prod", 'prod a "b" $c', ".nixpacks", "built.txt", "index.txt", "nixpacks.toml"]
    wait_for(lambda: not n.sh("docker ps -aq --filter name=build-; ls /var/lib/orca/agent/build"), 30, every=0.5, message="the builds have left nothing")


def test_a_step_is_limited_with_the_cgroup_driver_of_systemd(n):
    """Last, since it changes the machine's Docker."""
    n.write("/etc/docker/daemon.json", '{"exec-opts": ["native.cgroupdriver=systemd"]}')
    n.write("/etc/default/docker", "DOCKER_OPTS=")  # this driver takes no folder as the parent of its groups
    n.sh("systemctl restart docker")
    wait_for(lambda: " succeeded" in build(n, ""), 60, every=1, message="the agent has found Docker again")
    said = build(n, "RUN cat /proc/self/cgroup && sleep 1 && head -c 300000000 /dev/zero | tail >/dev/null\n")
    assert "[build] memory (currently 64 MiB)" in said and "warning" not in said, said
    assert n.sh("docker info -f '{{.CgroupDriver}}'") == "systemd"
