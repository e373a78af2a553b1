"""Three machines with systemd, made from the packages: join, deploy, names, isolation, a power cut, return, updates and reboots, masters down."""
import concurrent.futures
import contextlib
import json
import socket
import time

import pytest
from machines import DEBS, NEWER, SPEC, Machines, version_of
from orca import wait_for
from servers.package_repo import PackageRepo, dummy
from systemd_node import Network, host_docker


@pytest.fixture(scope="module")
def machines():
    with Machines(keep_addresses=True) as m:
        yield m


def test_machines_join_and_run_services(machines):
    assert machines.join(machines.n2) < 20
    machines.add_by_ssh(machines.n3)
    assert machines.n1.sh("orcactl nodes").count(" ready ") == 3
    machines.deploy("shop")
    for n in machines.all:
        assert len(n.containers()) == 1, n.name


def test_every_proxy_reaches_every_instance(machines):
    for n in machines.all:
        seen = {n.sh(f"curl -s -m 3 -H 'Host: shop.test' 'http://{n.address}/env?HOSTNAME'", check=False) for _ in range(12)}
        assert len(seen) == 3, (n.name, seen)


def join_all(machines):
    """Long tests run without the first one."""
    if len(machines.n1.sh("orcactl nodes").splitlines()) < 4:
        machines.join(machines.n2)
        machines.join(machines.n3)
        machines.deploy("shop")


def connects(address):
    with contextlib.suppress(OSError), socket.create_connection((address, 80), 0.2):
        return True
    return False


@pytest.fixture(scope="module")
def shared_address(machines):
    """An address that n3 has, and n2 after it."""
    join_all(machines)
    address = machines.n1.address.rpartition(".")[0] + ".77"
    machines.n1.write("/root/infra/cluster.toml", f'[cluster]\nname = "test"\n[[address]]\nip = "{address}"\nnodes = ["n3", "n2"]\n')
    for n in (machines.n2, machines.n3):
        n.write("/etc/orca/address-hook", '#!/bin/sh\necho "$*" >>/run/orca/moved\n')
        n.sh("chmod 755 /etc/orca/address-hook")
    machines.n1.sh("orcactl -C /root/infra deploy 2>&1")
    wait_for(lambda: connects(address), 10, message="the address answers")
    return address


def test_a_dead_machines_instance_runs_elsewhere_and_not_twice(machines, shared_address):
    n3 = machines.n3
    assert shared_address in n3.sh("ip -4 -o addr") and shared_address not in machines.n2.sh("ip -4 -o addr")

    # `docker kill` returns only after the host has flushed its disk to unmount the machine, which can take longer than the failover.
    with concurrent.futures.ThreadPoolExecutor() as pool:
        began = time.monotonic()
        cut = pool.submit(n3.cut_power)
        wait_for(lambda: not connects(shared_address), 10, message="n3 is down")
        wait_for(lambda: connects(shared_address), 10, message="n2 has taken the address")
        failover = time.monotonic() - began
        cut.result()

    print(f"the address answered after {failover:.1f} s; docker kill returned after {time.monotonic() - began:.1f} s")
    assert failover < 3
    assert machines.n2.sh("cat /run/orca/moved") == f"take {shared_address} n2"
    wait_for(lambda: len(machines.ready_on("shop")) == 3 and "n3" not in machines.ready_on("shop"), 20, every=0.1, message="three instances without n3")
    print(f"replaced after {time.monotonic() - began:.1f} s")
    assert all(machines.n2.sh(f"curl -s -m 3 -o /dev/null -w '%{{http_code}}' -H 'Host: shop.test' http://{machines.n2.address}/") == "200" for _ in range(10))
    n3.power_on()
    wait_for(lambda: machines.n1.sh("orcactl nodes").count(" ready ") == 3, 60, every=0.2, message="n3 is back")
    wait_for(lambda: not n3.containers(), 20, every=0.2, message="what has moved is removed from n3")
    wait_for(lambda: shared_address in n3.sh("ip -4 -o addr") and shared_address not in machines.n2.sh("ip -4 -o addr"), 5, message="n3 has its address again")
    assert len(machines.n1.containers()) + len(machines.n2.containers()) == 3


@pytest.mark.long
def test_an_address_leaves_a_node_without_a_proxy(machines, shared_address):
    n2, n3 = machines.n2, machines.n3
    n3.sh("systemctl stop orca-proxy")
    wait_for(lambda: shared_address in n2.sh("ip -4 -o addr") and shared_address not in n3.sh("ip -4 -o addr"), 6, message="n2 has taken the address")
    assert connects(shared_address)
    n3.sh("systemctl start orca-proxy")
    wait_for(lambda: shared_address in n3.sh("ip -4 -o addr") and shared_address not in n2.sh("ip -4 -o addr"), 6, message="n3 has its address again")


@pytest.mark.long
def test_drills(machines, shared_address):
    said = machines.n1.sh("orcactl drill address")
    assert f"{shared_address} moved from n3 to n2 and back" in said and int(said.split()[-2]) < 1000, said
    assert "of 1 instance left n2" in machines.n1.sh("orcactl drill node n2")


@pytest.mark.long
def test_the_hook_releases_an_address_that_is_removed(machines, shared_address):
    n3 = machines.n3
    wait_for(lambda: shared_address in n3.sh("ip -4 -o addr"), 20, message="n3 has the address")
    n3.write("/etc/orca/address-hook", '#!/bin/sh\nsleep 1\necho "$*" >/run/orca/slow\n')
    machines.n1.write("/root/infra/cluster.toml", 'address = []\n[cluster]\nname = "test"\n')
    machines.n1.sh("orcactl -C /root/infra deploy 2>&1")
    wait_for(lambda: n3.sh("cat /run/orca/slow", check=False) == f"release {shared_address} n3", 10, message="the hook has run to its end")


@pytest.mark.long
@pytest.mark.timeout(900)
def test_twenty_power_cuts(machines):
    join_all(machines)
    took = []
    for _ in range(20):
        dead = machines.restart("shop")
        began = time.monotonic()
        dead.cut_power()
        wait_for(lambda d=dead: len(machines.ready_on("shop")) == 3 and d.name not in machines.ready_on("shop"), 20, every=0.05, message="three instances elsewhere")
        took.append(time.monotonic() - began)
        dead.power_on()
        wait_for(lambda: machines.n1.sh("orcactl nodes").count(" ready ") == 3, 60, every=0.2, message="all nodes are back")
        wait_for(lambda: sum(len(n.containers()) for n in machines.all) == 3, 20, every=0.2, message="nothing runs twice")
    took.sort()
    print(f"replaced after {took[10]:.1f} s, at most {took[-1]:.1f} s")


def test_a_machine_is_drained_and_reboots(machines):
    n1, n2 = machines.n1, machines.n2
    n1.sh("orcactl node reboot n2 >/root/said 2>&1 & echo $!")
    wait_for(n2.is_off, 120, every=0.2, message="the machine goes down")
    assert len(machines.ready_on("shop")) == 3 and "n2" not in machines.ready_on("shop")
    n2.power_on()
    wait_for(lambda: "rebooted" in n1.sh("cat /root/said"), 120, every=0.2, message="the node is back")
    assert n1.sh("cat /root/said").splitlines() == ["n2: draining", "n2: rebooting", "n2: rebooted and schedulable again"]


@pytest.mark.long
def test_a_window_updates_packages_and_reboots_who_needs_it(machines, tmp_path):
    join_all(machines)
    n1, n3 = machines.n1, machines.n3
    for version in (1, 2):
        (tmp_path / str(version)).mkdir()
        dummy(tmp_path / str(version), version)
    with PackageRepo(n1.gateway()) as repo:
        repo.publish(NEWER)
        repo.publish(tmp_path / "2")
        for n in machines.all:
            n.copy(tmp_path / "1/other-tool_1_all.deb", "/root/")
            n.sh("dpkg -i /root/other-tool_1_all.deb")
            n.write("/etc/apt/preferences.d/other-tool", "Package: other-tool\nPin: version *\nPin-Priority: 500\n")  # as if it came from Debian
            repo.add_to(n, "orca-master" if n is n1 else "orca-worker")
        n3.sh("touch /run/reboot-required")
        now = time.gmtime(time.time() - 120)  # before the reboot of the test above, which must not count
        window = f'[maintenance]\nwindow = "0 {now.tm_min} {now.tm_hour} * * *"\nlength = "2h"\npackages = true\n'
        n1.write("/root/infra/cluster.toml", f'[cluster]\nname = "test"\n{window}')
        n1.sh("orcactl -C /root/infra deploy 2>&1")
        wait_for(n3.is_off, 150, every=0.2, message="n3 reboots")
        assert n3.name not in machines.ready_on("shop")
        n3.power_on()

        def works():
            return {n["name"]: (n["state"], n["reboot"]["work"], n["reboot"]["state"]) for n in json.loads(n1.sh("orcactl nodes -o json", check=False) or "{}")["nodes"]}
        wait_for(lambda: set(works().values()) == {("ready", "packages", "done")}, 120, every=0.5, message="all nodes are done")
    for n in machines.all:
        assert n.sh("dpkg-query -W -f '${Version}' orca-common other-tool") == version_of(DEBS) + "2", "orca's own packages change only by `orcactl update`"


def test_services_go_on_without_a_master(machines):
    machines.n1.sh("systemctl stop orca-store orca-apiserver orca-scheduler")
    try:
        for n in machines.all:
            assert n.sh(f"curl -s -m 3 -o /dev/null -w '%{{http_code}}' -H 'Host: shop.test' http://{n.address}/") == "200"
        container, (_, started, pid) = next(iter(machines.n3.containers().items()))
        machines.n3.sh(f"kill -9 {pid}")
        wait_for(lambda: machines.n3.containers().get(container, ("", started, 0))[1] != started, 10, message="the crashed container runs again")
    finally:
        machines.n1.sh("systemctl start orca-master.target")


def test_a_singleton_never_runs_twice(machines):
    """on_partition = "stop": the node that is cut off ends it before another one starts it."""
    machines.n1.write("/root/infra/services/bank/service.toml", SPEC.replace("NAME", "bank").replace("replicas = 3", 'on_partition = "stop"'))
    machines.n1.sh("orcactl node drain n1 n3 && orcactl -C /root/infra deploy 2>&1", timeout=90)
    assert machines.ready_on("bank") == ["n2"]
    machines.n1.sh("orcactl node undrain n1 n3")
    n2 = machines.n2
    old = n2.sh("docker ps -q --filter label=orca.project=bank")
    host_docker("network", "disconnect", Network.name, n2.container)
    try:
        wait_for(lambda: machines.ready_on("bank") in (["n1"], ["n3"]), 60, every=0.2, message="another node runs it")
        ended = n2.sh(f"docker inspect -f '{{{{.State.Running}}}} {{{{.State.FinishedAt}}}}' {old}").split()
        node = machines.n1 if machines.ready_on("bank") == ["n1"] else machines.n3
        started = node.sh("docker inspect -f '{{.State.StartedAt}}' $(docker ps -q --filter label=orca.project=bank)")
        assert ended[0] == "false" and ended[1] < started
    finally:
        host_docker("network", "connect", "--ip", n2.address, Network.name, n2.container)
