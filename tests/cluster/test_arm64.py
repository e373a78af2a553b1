"""Packages for arm64: built on this machine, their daemons run a cluster under qemu."""
import os
import shutil
import subprocess
from collections.abc import Iterator

import pytest
from docker_images.crafted_images import Image
from orca import ROOT, Cluster, docker

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]


@pytest.fixture
def programs(tmp_path):
    """A folder with a program for each of the packages', which runs it in the emulator."""
    subprocess.run([ROOT / "deploy/local/deps", "emulation"], check=True)
    subprocess.run(["make", "-s", f"-j{os.cpu_count()}", "deb", "ARCH=arm64"], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    folder = tmp_path / "bin"
    folder.mkdir()
    for deb in (ROOT / "build/deb-arm64").glob("*.deb"):
        assert subprocess.run(["dpkg-deb", "-f", deb, "Architecture"], check=True, capture_output=True, text=True).stdout.strip() in ("arm64", "all")
        subprocess.run(["dpkg-deb", "-x", deb, tmp_path / "root"], check=True)
    for program in [*(tmp_path / "root/usr/libexec/orca").iterdir(), *(tmp_path / "root/usr/bin").iterdir()]:
        (folder / program.name).write_text(f'#!/bin/sh\nexec {shutil.which("qemu-aarch64-static")} -L {ROOT}/build/arm64/sysroot {program} "$@"\n')
        (folder / program.name).chmod(0o755)
    return folder


@pytest.fixture
def image() -> Iterator[str]:
    """The agent accepts only images for arm64, but Docker runs them without the emulator. So this one contains a native program."""
    tag = f"orca-test/app-arm64:{os.getpid()}"
    Image({"app": (ROOT / "build/tests/image/app").read_bytes()}, architecture="arm64").load(tag)
    yield tag
    docker("rmi", tag, check=False)


def test_a_cluster_of_arm64(programs, image):
    with Cluster(programs=programs) as c:
        assert c.api("GET", "/api/v1/nodes").json()["nodes"][0]["arch"] == "aarch64"
        c.deploy("shop", f'[[service]]\nname = "web"\nimage = "{image}"\ncommand = ["/app"]\nport = 8080\ndomain = "shop.test"\nreplicas = 2\n')
        assert c.get("shop.test").status == 200
