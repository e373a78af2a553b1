"""The one-line install from a package repository, on a server that already has Docker. test_release.py covers bare servers."""
import re

import pytest
from machines import DEBS
from servers.package_repo import PackageRepo
from systemd_node import SystemdNode
from test_release import follow, install, link_in


@pytest.mark.timeout(600)
def test_one_line_creates_a_cluster_that_can_be_discarded() -> None:
    with SystemdNode() as server, PackageRepo(server.gateway()) as repo:
        server.sh("rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*")  # the image has all dependencies, and the downloads are slow
        repo.publish(DEBS)
        follow(link_in(install(server, repo)), server)

        apiserver = server.pid("apiserver")
        follow(link_in(install(server, repo)), server)
        assert server.pid("apiserver") == apiserver

        purge, installer = re.findall("`(.*?)`", server.sh("! orcactl init --name other 2>&1"))
        server.sh(f"DEBIAN_FRONTEND=noninteractive {purge} -y")
        install(server, repo, installer.removeprefix("sh "))
        server.sh("orcactl init --name other && systemctl start orca-master.target && until orcactl nodes | grep -q '^other *ready'; do sleep 0.2; done", timeout=60)
