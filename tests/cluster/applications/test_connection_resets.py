"""Idle connections to instances that ended without closing them: clients on n1, and instances on n3."""
import json
import os
import select
from collections.abc import Iterator
from typing import Any

import pytest
from container_probe import service
from machines import Machines
from orca import busybox_image, docker, wait_for
from servers.role_service import APPLETS, PORT, SERVER, Container, Session, address_in, container, process_of, timed, who_answers

pytestmark = pytest.mark.long
IMAGE = f"orca-test/resets:run-{os.getpid()}"
NODE_PORT = 31433
SERVICES = (service(IMAGE, "client", 'placement.node = "n1"')
            + service(IMAGE, "pinned", f'placement.node = "n3"\nport = {PORT}\nnode_port = {NODE_PORT}', SERVER)
            + service(IMAGE, "members", f"identity = true\nreplicas = 3\nport = {PORT}", SERVER))


@pytest.fixture(scope="module")
def m() -> Iterator[Machines]:
    busybox_image(IMAGE, *APPLETS)
    try:
        with Machines(keep_addresses=True) as machines:
            for node in machines.all:
                node.load(IMAGE)
            machines.join(machines.n2)
            machines.join(machines.n3)
            machines.n1.write("/root/infra/services/shop/service.toml", SERVICES)
            machines.n1.sh("orcactl -C /root/infra deploy 2>&1", timeout=180)
            yield machines
    finally:
        docker("rmi", "-f", IMAGE, check=False)


@pytest.fixture(autouse=True)
def healthy(m: Machines) -> None:
    wait_for(lambda: m.n1.sh("orcactl status", check=False).startswith("Healthy"), 90, every=0.5)


def on_n3(m: Machines, name: str) -> Any:
    return next(one for one in json.loads(m.n1.sh(f"orcactl ps {name} -o json"))["instances"] if one["node"] == "n3")


def look_up(m: Machines, name: str) -> str:
    return str(wait_for(lambda: address_in(m.n1.sh(f"orcactl exec client -- nslookup -type=a {name}.", check=False)), every=0.2))


def connect(client: Container, address: str, port: int = PORT) -> Session:
    wait_for(lambda: who_answers(client.socket(), address, port, timeout=0.5), 30, every=0.2, message=f"{address}:{port} answers")
    return Session(client.socket(), address, port)


def sessions_to_pinned(m: Machines) -> list[Session]:
    """Through the virtual IP, to the instance's own address, and through the node port."""
    client, proxy = container(m.n1, "client"), Container(process_of(m.n1))
    return [connect(client, look_up(m, "pinned")), connect(client, on_n3(m, "pinned")["address"]), connect(proxy, "127.0.0.1", NODE_PORT)]


def cut_off_n3(m: Machines) -> None:
    m.n3.cut_network()
    wait_for(lambda: "node n3 is unreachable" in m.n1.sh("orcactl status", check=False), 30, every=0.2)


def assert_ended_once_it_runs(m: Machines, sessions: list[Session]) -> None:
    *direct, proxied = sessions
    client, address = container(m.n1, "client"), look_up(m, "pinned")
    wait_for(lambda: who_answers(client.socket(), address, timeout=0.5), 90, every=0.2, message="the instance runs again")

    with timed("until all connections have ended"):
        for session in direct:
            session.wait_for_reset(10)
        with proxied.sock:
            assert select.select([proxied.sock], [], [], 10)[0], "the connection through the node port is still open"
            assert proxied.sock.recv(100) == b""


def test_connections_survive_a_partition(m: Machines) -> None:
    sessions = sessions_to_pinned(m)
    cut_off_n3(m)
    m.n3.heal_network()
    wait_for(lambda: on_n3(m, "pinned")["ready"], 60, every=0.2)

    assert not select.select([session.sock for session in sessions], [], [], 5)[0], "a probe has ended a live connection"
    for session in sessions:
        assert session.works()
        session.sock.close()


def test_a_container_restarts_during_a_partition(m: Machines) -> None:
    sessions = sessions_to_pinned(m)
    name, before = next((name, found[2]) for name, found in m.n3.containers().items() if ".shop.pinned." in name)
    cut_off_n3(m)
    try:
        m.n3.sh(f"docker kill {name}")
        wait_for(lambda: m.n3.sh(f"docker inspect -f '{{{{.State.Pid}}}}' {name}") not in ("0", str(before)), 60, every=0.2)
    finally:
        m.n3.heal_network()

    assert_ended_once_it_runs(m, sessions)


def test_a_node_reboots_after_a_power_cut(m: Machines) -> None:
    sessions = sessions_to_pinned(m)
    m.n3.cut_network()  # else the kernel, which the machines share, would close its connections in good order
    m.n3.cut_power()
    m.n3.power_on()
    m.n3.sh("systemctl start orca-worker.target")

    assert_ended_once_it_runs(m, sessions)


def test_a_dead_node_is_removed_while_other_replicas_serve(m: Machines) -> None:
    client, address, lost = container(m.n1, "client"), look_up(m, "members"), container(m.n3, "members").hostname
    wait_for(lambda: who_answers(client.socket(), address, timeout=0.5) == lost, 30, every=0.2, message="the member on n3 has clients")
    sessions = {session.server: session for session in (Session(client.socket(), address) for _ in range(3))}
    assert len(sessions) == 3

    cut_off_n3(m)
    m.n3.cut_power()
    m.n1.sh("orcactl node rm n3 2>&1")

    sessions.pop(lost).wait_for_reset(10)
    for session in sessions.values():
        assert session.works()
        session.sock.close()
