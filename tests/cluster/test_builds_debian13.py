"""Builds with the packages on Debian 13, whose Docker knows heredocs, and whose units have their own umask and sandbox."""
import os
import pathlib
import shutil

import pytest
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
        yield n


def build(n, steps):
    n.write("/root/work/Dockerfile", BASE + steps)
    return n.sh("orcactl -C /root/infra deploy --build /root/work 2>&1", check=False, timeout=300)


def in_image(n, project, command):
    image = n.sh(f"docker images --format '{{{{.Tag}}}}' orca.internal/{project}/web | sort -n | tail -1")
    return n.sh(f"docker run --rm --network none --entrypoint sh orca.internal/{project}/web:{image} -c '{command}'")


def test_heredocs_and_platforms(n):
    said = build(n, "FROM base AS unused\nCOPY missing /\nFROM --platform=$BUILDPLATFORM base\nARG TARGETOS\n"
                    "RUN <<EOF\necho $TARGETOS >/run.txt\nEOF\nCOPY --link <<EOF /copy.txt\ncopied\nEOF\n")
    assert "has succeeded" in said and "warning" not in said, said
    assert in_image(n, "shop", "cat /run.txt /copy.txt") == "linux\ncopied"
    assert "exit code: 17" in build(n, "RUN <<EOF\nexit 17\nEOF\n")


def test_a_step_is_limited(n):
    assert "[build] memory allows 64 MiB" in build(n, "RUN head -c 300000000 /dev/zero | tail >/dev/null\n")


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


def test_a_step_is_limited_with_the_cgroup_driver_of_systemd(n):
    """Last, since it changes the machine's Docker."""
    n.write("/etc/docker/daemon.json", '{"exec-opts": ["native.cgroupdriver=systemd"]}')
    n.sh("systemctl restart docker")
    wait_for(lambda: "has succeeded" in build(n, ""), 60, every=1, message="the agent has found Docker again")
    said = build(n, "RUN cat /proc/self/cgroup && sleep 1 && head -c 300000000 /dev/zero | tail >/dev/null\n")
    assert "[build] memory allows 64 MiB" in said and "warning" not in said, said
    assert n.sh("docker info -f '{{.CgroupDriver}}'") == "systemd"
