"""docs/cluster/maintenance.md: versions of orca on three machines, with daemons that are killed meanwhile, with a version that does not work, and by [update]."""
import json
import pathlib
import threading
import time

import pytest
from machines import DEBS, NEWER, Machines, version_of
from orca import DAEMONS, wait_for
from servers.package_repo import PackageRepo, rebuild

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

KEPT = "/var/lib/orca/update/packages"


def revision(number: int | str) -> str:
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
    assert "Nothing to install" in said and "needs a higher version number" in said and "running the new version" not in said, said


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
    assert said.index("orca-keeper is crash-looping") < said.index("not begun"), said
    assert versions(cluster) == version
    assert containers(cluster) == before
    wait_for(lambda: answers(cluster), 20, every=0.2, message="all nodes answer")
    assert "the repository has no version 9.9-1" in cluster.n1.sh("orcactl update --to 9.9 2>&1", check=False)


def update(m: Machines, options: str = "") -> str:
    return str(m.n1.sh(f"orcactl update {options} 2>&1; echo exit $?", timeout=400))


def test_a_failed_download_restarts_nothing(cluster: Machines, tmp_path: pathlib.Path) -> None:
    rebuild(DEBS, tmp_path / "incomplete", revision(0))
    cluster.repo.publish(tmp_path / "incomplete")
    next(cluster.repo.folder.glob(f"www/pool/stable/orca-worker_{revision(0)}_*")).unlink()
    before = [n.pid("agent") for n in cluster.all]

    said = update(cluster, f"--to {revision(0)}")
    assert said.endswith("exit 1") and "nothing was installed" in said and "Failed to fetch" in said and "404" in said, said
    assert [n.pid("agent") for n in cluster.all] == before


def test_a_master_rolls_back_from_a_withdrawn_version(cluster: Machines, tmp_path: pathlib.Path) -> None:
    def without_scheduler(root: pathlib.Path) -> None:
        if (root / "usr/libexec/orca/orca-scheduler").exists():
            (root / "usr/libexec/orca/orca-scheduler").write_text("#!/bin/sh\nexit 1\n")

    assert update(cluster, f"--to {revision(2)}").endswith("exit 0")
    for n in cluster.all:
        wait_for(lambda n=n: n.sh("systemctl is-active orca-update", check=False) == "inactive", 20, every=0.2, message="the cleanup has finished")
        assert {name.split("_")[1] for name in n.sh(f"ls {KEPT}").split()} == {revision(2)}

    rebuild(DEBS, tmp_path / "broken", revision("2.1"), without_scheduler)
    cluster.repo.publish(tmp_path / "broken")
    for withdrawn in (2, 3):
        cluster.repo.withdraw(revision(withdrawn))

    cluster.n2.sh(f"mkdir /root/kept && mv {KEPT}/orca-common* {KEPT}/orcactl* /root/kept")
    said = update(cluster)
    assert f"version {revision(2)} of orca-common, orcactl, which" in said and KEPT in said, said

    cluster.n2.sh(f"mv /root/kept/* {KEPT}")
    cluster.n1.sh(f"rm {KEPT}/*")  # leaves only the orca-master that carries no packages
    said = update(cluster)
    assert "n1: a daemon failed to start: orca-scheduler" in said and "Rolled back" in said, said
    line = cluster.n1.sh("orcactl token create --join --yes").splitlines()[-1]
    assert "--connect-timeout" in line and f"orca-master_{revision(2)}_" in cluster.n2.sh(line.partition("|")[0])

    cluster.repo.withdraw(revision("2.1"))
    assert "To downgrade" in update(cluster, "--check") and update(cluster).endswith("select one version for all with --to\nexit 1")
    assert versions(cluster) == {revision(2), revision("2.1")}


def test_the_cluster_keeps_its_channel(cluster: Machines) -> None:
    cluster.repo.publish(NEWER, "beta")
    said = cluster.n1.sh(f"curl -fsS {cluster.repo.url}/install-beta.sh | sh -s orca-master")
    assert "release channel from stable to beta" in said, said
    assert json.loads(cluster.n1.sh("orcactl update --check -o json"))["channel"] == "beta"

    cluster.n1.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n[update]\nwindow = "0 0 0 1 1 *"\n')
    cluster.n1.sh("orcactl -C /root/infra deploy 2>&1")
    assert update(cluster, f"--to {revision(2)}").endswith("exit 0")
    assert {n.sh("grep Suites /etc/apt/sources.list.d/orca.sources") for n in cluster.all} == {"Suites: beta"}


def test_a_window_for_versions_of_orca(cluster, tmp_path):
    rebuild(DEBS, tmp_path / "newest", revision(4))
    cluster.repo.publish(tmp_path / "newest")
    cluster.n1.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n[update]\nchannel = "stable"\nwindow = "0 * * * * *"\n')
    cluster.n1.sh("orcactl -C /root/infra deploy 2>&1")
    wait_for(lambda: versions(cluster) == {revision(4)}, 300, every=1, message="all nodes have the newest version")
    assert "[update]" in {n["reboot"]["by"] for n in nodes(cluster).values()}
