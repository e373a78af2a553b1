"""The leading master's API server fails while its scheduler keeps running."""
import json

import pytest
from machines import Machines
from orca import wait_for

pytestmark = [pytest.mark.long, pytest.mark.timeout(500)]


@pytest.fixture(scope="module")
def masters():
    with Machines() as m:
        m.add_masters()
        yield m


def leads(node):
    return node.sh("systemctl show --value -p StatusText orca-scheduler").strip() == "leads"


def leader_among(nodes):
    return wait_for(lambda: next(filter(leads, nodes), None), 60, every=0.5, message="a leading scheduler")


def status(node):
    return json.loads(node.sh("orcactl status -o json", check=False))


@pytest.mark.parametrize("failure, repair", [("stop", "start"), ("kill -s STOP", "restart")])
def test_another_master_takes_over(masters, failure, repair):
    leader = leader_among(masters.all)
    others = [node for node in masters.all if node is not leader]

    leader.sh(f"systemctl {failure} orca-apiserver")
    successor = leader_among(others)
    wait_for(lambda: not leads(leader), 10)
    if failure == "stop":  # the watchdog restarts a frozen one
        wait_for(lambda: f"Not healthy: the API server on master {leader.name}" in status(successor)["summary"], 30, every=0.5)

    leader.sh(f"systemctl {repair} orca-apiserver")
    wait_for(lambda: status(leader)["well"], 60, every=0.5)
    assert leads(successor)


def test_status_is_not_healthy_until_the_failover(masters):
    leader = leader_among(masters.all)
    others = [node for node in masters.all if node is not leader]
    for node in others:
        node.sh("systemctl stop orca-scheduler")

    leader.sh("systemctl stop orca-apiserver")
    expected = f"Not healthy: the API server on the leading master {leader.name} is unavailable"
    wait_for(lambda: expected in status(others[0])["summary"], 30, every=0.5)

    others[0].sh("systemctl start orca-scheduler")
    wait_for(lambda: leads(others[0]), 60, every=0.5)
    leader.sh("systemctl start orca-apiserver")
    wait_for(lambda: status(others[0])["well"], 60, every=0.5)
