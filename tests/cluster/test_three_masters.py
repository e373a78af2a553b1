"""Three machines with systemd, all of them masters: each loses power in turn while services are deployed; then all lose it, and return; then they get
another version of orca."""
import contextlib
import json
import subprocess
import time

import pytest
from load import Load
from orca import wait_for
from machines import DEBS, NEWER, Machines, version_of
from servers.package_repo import PackageRepo

pytestmark = pytest.mark.alone  # the update is CPU-bound, so other machines multiply its duration


@pytest.fixture(scope="module")
def masters():
    with Machines(keep_addresses=True) as m:
        m.add_masters()
        m.deploy("shop")
        yield m


def deploy_from(node, count):
    """Scales the service again and again, and returns the longest time that it took."""
    slowest = 0
    for i in range(count):
        began = time.monotonic()
        node.sh(f"orcactl scale shop/web {3 + i % 2} 2>&1", timeout=20)
        slowest = max(slowest, time.monotonic() - began)
    return slowest


def test_each_master_loses_power_in_turn(masters):
    for number, dead in enumerate(masters.all):
        node = masters.all[(number + 1) % 3]
        node.sh("orcactl scale shop/web 3")
        wait_for(lambda: len(masters.ready_on("shop")) == 3, 30, message="three instances")
        others = [n for n in masters.all if n is not dead]
        before = {name: facts for n in others for name, facts in n.containers().items() if facts[2]}
        dead.cut_power()
        slowest = deploy_from(node, 10)
        print(f"{dead.name} without power: the slowest change took {slowest:.2f} s")
        after = {name: facts for n in others for name, facts in n.containers().items()}
        assert before and all(after[name] == facts for name, facts in before.items() if name in after), "a container of another machine was restarted"
        dead.power_on()
        wait_for(lambda n=node: n.sh("orcactl master list").count("not connected") == 0, 60, every=0.2, message="the master is back")
        wait_for(lambda n=node: n.sh("orcactl nodes").count(" ready ") == 3, 60, every=0.2, message="its node takes instances again")


def test_all_masters_lose_power_and_return(masters):
    before = masters.n1.sh("orcactl inspect shop/web -o json | grep '\"revision\"' | head -n 1")
    for n in masters.all:
        n.cut_power()
    for n in masters.all:
        n.power_on()
    wait_for(lambda: masters.n2.sh("orcactl master list", check=False).count("voter") == 2, 60, every=0.2, message="a leader")
    assert masters.n2.sh("orcactl inspect shop/web -o json | grep '\"revision\"' | head -n 1") == before
    wait_for(lambda: len(masters.ready_on("shop")) >= 3, 60, every=0.2, message="all instances run again")


def versions(node):
    return {n["name"]: n["packages"] for n in json.loads(node.sh("orcactl nodes -o json"))["nodes"]}


def update(masters):
    """Returns the command's output. A timeout says where each node is stuck."""
    try:
        return masters.n1.sh("orcactl update 2>&1", timeout=120)
    except subprocess.TimeoutExpired as timeout:
        for n in masters.all:
            print(n.name, n.sh("journalctl -o short-precise --since -150s -u 'orca-*' | tail -n 150"))
        states = [n.sh("cat /var/lib/orca/update/status", check=False).split()[1:] for n in masters.all]
        raise AssertionError(f"the update timed out: {states}, after {timeout.stdout}") from None


def test_an_update_fails_no_request(masters):
    old, new = version_of(DEBS), version_of(NEWER)
    assert old != new
    before = {name: facts for n in masters.all for name, facts in n.containers().items()}
    with PackageRepo(masters.n1.gateway()) as repo, contextlib.ExitStack() as stack:
        repo.publish(NEWER)
        for n in masters.all:
            repo.add_to(n)
        assert set(versions(masters.n1).values()) == {old}
        loads = [stack.enter_context(Load(n, 4, "shop.test", pause_ms=20)) for n in masters.all]
        said = update(masters)
        stack.pop_all().close()
    assert sorted(said.splitlines()) == sorted([f"All nodes are running version {new}.", *(f"{n.name}: {what}" for n in masters.all for what in ("installing", "running the new version"))])
    assert versions(masters.n1) == {"n1": new, "n2": new, "n3": new}
    assert masters.n1.sh("orcactl nodes").split().count(new.removesuffix("-2")) == 3
    assert {name: facts for n in masters.all for name, facts in n.containers().items()} == before
    for load in loads:
        assert load.answered > 100 and not load.failed, load.text
