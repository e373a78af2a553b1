"""docs/cluster/maintenance.md: versions of orca on three machines, with daemons that are killed meanwhile, with a version that does not work, and by [update]."""
import json
import threading
import time

import pytest
from machines import DEBS, NEWER, Machines, version_of
from orca import DAEMONS, wait_for
from servers.package_repo import PackageRepo, rebuild

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]


def revision(number: int) -> str:
    """This tree's version with a package revision. DEBS has revision 1, and NEWER has 2."""
    return f"{version_of(DEBS).removesuffix('-1')}-{number}"


@pytest.fixture(scope="module")
def cluster():
    with Machines() as m, PackageRepo(m.n1.gateway()) as repo:
        m.join(m.n2)
        m.join(m.n3)
        m.deploy("shop")
        repo.publish(DEBS)
        repo.publish(NEWER)
        for n in m.all:
            repo.add_to(n, "orca-master" if n is m.n1 else "orca-worker")
        m.repo = repo
        yield m


def nodes(m):
    """KeyError, which wait_for() expects, while the only master is restarted."""
    return {n["name"]: n for n in json.loads(m.n1.sh("orcactl nodes -o json", check=False) or "{}")["nodes"]}


def versions(m):
    return {n["packages"] for n in nodes(m).values()}


def containers(m):
    return {name: facts for n in m.all for name, facts in n.containers().items()}


def answers(m):
    return all(n.sh(f"curl -s -m 3 -o /dev/null -w '%{{http_code}}' -H 'Host: shop.test' http://{n.address}/", check=False) == "200" for n in m.all)


class Killer(threading.Thread):
    """Kills a daemon of each node once, when the node has begun to install."""

    def __init__(self, m, daemon):
        super().__init__(daemon=True)
        self.m, self.name, self.killed, self.over = m, daemon, [], False

    def run(self):
        left = [n for n in self.m.all if n is self.m.n1 or self.name in ("agent", "keeper", "proxy")]
        while left and not self.over:
            for n in left:
                if n.sh("systemctl is-active orca-update", check=False) == "activating":
                    time.sleep(len(self.killed) % 3)  # before, during and after dpkg's work
                    n.sh(f"systemctl kill -s KILL orca-{self.name}", check=False)
                    self.killed.append(n.name)
                    left.remove(n)
                    break
            time.sleep(0.2)


@pytest.mark.parametrize("daemon", DAEMONS)
def test_a_daemon_is_killed_in_mid_update(cluster, daemon):
    before, version = containers(cluster), revision(1) if versions(cluster) == {revision(2)} else revision(2)
    killer = Killer(cluster, daemon)
    killer.start()
    cluster.n1.sh(f"orcactl update --to {version} 2>&1", timeout=300)
    killer.over = True
    killer.join()
    assert killer.killed
    assert versions(cluster) == {version}
    assert containers(cluster) == before
    wait_for(lambda: answers(cluster), 20, every=0.2, message="all nodes answer")


def test_an_update_to_the_installed_version_says_that_it_installs_nothing(cluster):
    (version,) = versions(cluster)
    said = cluster.n1.sh(f"orcactl update --to {version} 2>&1", timeout=300)
    assert "Nothing to install" in said and "needs a higher version number" in said, said


def test_a_version_that_does_not_work_is_taken_back(cluster, tmp_path):
    def without_keeper(root):
        if (root / "usr/libexec/orca/orca-keeper").exists():
            (root / "usr/libexec/orca/orca-keeper").write_text("#!/bin/sh\nexit 1\n")

    before, version = containers(cluster), versions(cluster)
    rebuild(DEBS, tmp_path / "broken", revision(3), without_keeper)
    cluster.repo.publish(tmp_path / "broken")
    said = cluster.n1.sh(f"orcactl update --to {revision(3)} 2>&1; echo exit $?", timeout=400)
    assert said.endswith("exit 1") and "a daemon failed to start" in said and "Rolled back to the previous version" in said, said
    assert said.count("not begun because the update of") == 2, said
    assert versions(cluster) == version
    assert containers(cluster) == before
    wait_for(lambda: answers(cluster), 20, every=0.2, message="all nodes answer")
    assert "the repository has no version 9.9-1" in cluster.n1.sh("orcactl update --to 9.9 2>&1", check=False)


def test_a_window_for_versions_of_orca(cluster, tmp_path):
    rebuild(DEBS, tmp_path / "newest", revision(4))
    cluster.repo.publish(tmp_path / "newest")
    cluster.n1.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n[update]\nwindow = "0 * * * * *"\n')
    cluster.n1.sh("orcactl -C /root/infra deploy 2>&1")
    wait_for(lambda: versions(cluster) == {revision(4)}, 300, every=1, message="all nodes have the newest version")
    assert "[update]" in {n["reboot"]["by"] for n in nodes(cluster).values()}
