"""The one-line install from a package repository, on a server that already has Docker. test_release.py covers bare servers."""
import re

import pytest
from machines import DEBS, NEWER, version_of
from servers.package_repo import PackageRepo
from systemd_node import SystemdNode
from test_release import follow, install, link_in


@pytest.mark.timeout(600)
def test_one_line_creates_a_cluster_that_keeps_its_version_and_can_be_discarded() -> None:
    with SystemdNode() as server, PackageRepo(server.gateway()) as repo:
        server.sh("rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*")  # the image has all dependencies, and the downloads are slow
        repo.publish(DEBS)
        follow(link_in(install(server, repo)), server)

        repo.publish(NEWER)
        apiserver = server.pid("apiserver")
        follow(link_in(install(server, repo)), server)
        assert server.pid("apiserver") == apiserver
        assert "Inst orca" not in server.sh("apt-get update -q && apt-get -s upgrade --with-new-pkgs")

        server.sh("sed -i 's/^Package: .*/Package: orca-* orcactl/' /etc/apt/preferences.d/orca && dpkg-reconfigure orca-common")  # the released pin
        assert "Inst orca" not in server.sh("apt-get -s upgrade --with-new-pkgs")

        server.sh("systemctl disable --now orca-master.target && apt-get remove -y orca-master orca-worker orcactl orca-common")
        printed = install(server, repo)
        assert f"Version {version_of(DEBS)} is installed again" in printed
        server.sh(printed.rpartition("run: ")[2])
        follow(link_in(install(server, repo)), server)

        refused = server.sh(f"curl -fsS {repo.url}/install.sh | runuser -u nobody -- sh -s orca-worker 2>&1", check=False)
        assert refused.endswith("| sudo sh -s -- orca-worker")

        purge, installer = re.findall("`(.*?)`", server.sh("! orcactl init --name other 2>&1"))
        server.sh(f"DEBIAN_FRONTEND=noninteractive {purge} -y")
        install(server, repo, installer.removeprefix("sh "))
        server.sh("orcactl init --name other && systemctl start orca-master.target && until orcactl nodes | grep -q '^other *ready'; do sleep 0.2; done", timeout=60)


@pytest.mark.long
@pytest.mark.timeout(900)
def test_a_first_installation_on_a_full_disk_reports_the_disk() -> None:
    with SystemdNode() as server, PackageRepo(server.gateway()) as repo:
        server.sh("rm -f /etc/apt/sources.list.d/* && mkdir -p /var/lib/orca && mount -t tmpfs -o size=4k,mode=755 full /var/lib/orca")
        server.sh("head -c 4096 /dev/zero >/var/lib/orca/ballast")
        repo.publish(DEBS)
        repo.add_to(server)

        printed = install(server, repo, status=1)
        assert "only 0 MiB of disk space is left" in printed and "Running containers" not in printed
