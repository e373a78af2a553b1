"""docs/services/members.md on three machines: clients on two of them keep silent while roles move, daemons restart and nodes fail. Times are printed."""
import json
import os
import time

import pytest
from container_probe import service
from machines import Machines
from orca import busybox_image, docker, wait_for
from servers.role_service import APPLETS, Container, Session, address_in, container, database, process_of, timed, who_answers

pytestmark = pytest.mark.long
IMAGE = f"orca-test/roles:run-{os.getpid()}"
NODE_PORT = 31432


class Shop:
    """A member of db on each machine, and a client on n1 and n2."""

    def __init__(self, m):
        self.m = m
        clients = "".join(service(IMAGE, f"client-{n.name}", f'placement.node = "{n.name}"') for n in (m.n1, m.n2))
        m.n1.write("/root/infra/services/shop/service.toml", database(IMAGE, f"identity = true\nreplicas = 3\nnode_port = {NODE_PORT}\n") + clients)
        m.n1.sh("orcactl -C /root/infra deploy 2>&1", timeout=180)
        self.members = {n.name: container(n, "db") for n in m.all}
        self.clients = {n.name: container(n, f"client-{n.name}") for n in (m.n1, m.n2)}
        self.proxy = Container(process_of(m.n1))
        self.db, self.read = (self.look_up(name) for name in ("db", "db-read"))

    def look_up(self, name):
        return wait_for(lambda: address_in(self.m.n1.sh(f"orcactl exec client-n1 -- nslookup -type=a {name}.", check=False)), every=0.2)

    def holders(self, role):
        return [one["node"] for one in json.loads(self.m.n1.sh("orcactl ps db -o json"))["instances"] if role in one["roles"]]

    def wait_for(self, node, address=None):
        for client in self.clients.values():
            wait_for(lambda client=client: who_answers(client.socket(), address or self.db, timeout=0.3) == self.members[node].hostname, 60,
                     message=f"the role leads {client.hostname} to {node}")

    def demote_all(self):
        for member in self.members.values():
            member.set("primary", False)

        wait_for(lambda: not self.holders("db"), 60, every=0.1, message="no member has the role")
        for client in self.clients.values():
            wait_for(lambda client=client: who_answers(client.socket(), self.db) == "", 60, message=f"connections from {client.hostname} are refused")
        wait_for(lambda: who_answers(self.proxy.socket(), "127.0.0.1", NODE_PORT) == "", 60, message="the node port has no endpoint")

    def promote(self, node):
        # Demote first: otherwise a node with an outdated route can still send a new connection to the old primary.
        self.demote_all()

        self.members[node].set("primary")
        wait_for(lambda: self.holders("db") == [node], 60, every=0.1)
        self.wait_for(node)
        wait_for(lambda: who_answers(self.proxy.socket(), "127.0.0.1", NODE_PORT) == self.members[node].hostname)

    def sessions(self):
        return [Session(client.socket(), self.db) for client in self.clients.values()] + [Session(self.proxy.socket(), "127.0.0.1", NODE_PORT)]


@pytest.fixture(scope="module")
def shop():
    busybox_image(IMAGE, *APPLETS)
    try:
        with Machines(keep_addresses=True) as m:
            for n in m.all:
                n.load(IMAGE)
            m.join(m.n2)
            m.join(m.n3)
            yield Shop(m)
    finally:
        docker("rmi", "-f", IMAGE, check=False)


@pytest.mark.parametrize("bridges_use_netfilter", [0, 1])
def test_a_role_moves(shop, bridges_use_netfilter):
    for n in shop.m.all:
        n.sh(f"echo {bridges_use_netfilter} >/proc/sys/net/bridge/bridge-nf-call-iptables")
    shop.promote("n1")
    for old, new in (("n1", "n2"), ("n2", "n3"), ("n3", "n1")):
        sessions = shop.sessions()
        replication = Session(shop.members[new].socket(), shop.look_up(shop.members[old].hostname))
        with timed(f"{old} has lost the role, until all clients have a reset"):
            shop.members[old].set("primary", False)
            for session in sessions:
                session.wait_for_reset()
        assert [who_answers(client.socket(), shop.db) for client in shop.clients.values()] == ["", ""]
        wait_for(lambda old=old: shop.members[old].sessions() == 1, message="the instance's side ends too")
        with timed(f"{new} has the role, until its name leads there"):
            shop.members[new].set("primary")
            shop.wait_for(new)
        assert replication.works()
        replication.sock.close()
        wait_for(lambda new=new: who_answers(shop.members[new].socket(), shop.db, timeout=0.3), message="its own node, which may have no client, has the route")
        own = Session(shop.members[new].socket(), shop.db)
        assert own.server == shop.members[new].hostname
        own.sock.close()


def test_restarts_of_daemons_end_nothing(shop):
    m = shop.m
    shop.promote("n2")
    for name in ("n1", "n3"):
        shop.members[name].set("replica")
    wait_for(lambda: sorted(shop.holders("db-read")) == ["n1", "n3"], every=0.1)
    for name in ("n1", "n3"):
        shop.wait_for(name, shop.read)
    sessions = [Session(client.socket(), address) for client in shop.clients.values() for address in (shop.db, shop.read, shop.read)]
    losses = m.n1.sh("orcactl events --tail 10000").count("no longer has the role")
    restarts = [(m.all, daemon) for daemon in ("keeper", "agent", "proxy")] + [([m.n1], "apiserver"), ([m.n1], "store")]
    for nodes, daemon in restarts:
        for how in ("restart", "kill --kill-whom=main -s KILL"):
            for n in nodes:
                before = n.pid(daemon)
                n.sh(f"systemctl {how} orca-{daemon}")
                wait_for(lambda n=n, before=before, daemon=daemon: n.pid(daemon) not in (0, before), 60, every=0.1)
            until = time.monotonic() + 2
            while time.monotonic() < until:
                assert all(session.works() for session in sessions), f"{how} of {daemon}"
                assert {who_answers(client.socket(), shop.db) for client in shop.clients.values()} == {shop.members["n2"].hostname}, f"{how} of {daemon}"
                time.sleep(0.05)
    m.n3.sh("systemctl stop orca-agent")
    try:
        wait_for(lambda: "node n3 is unreachable" in m.n1.sh("orcactl status", check=False), every=0.1, message="a slow restart is noticed")
    finally:
        m.n3.sh("systemctl start orca-agent")
    wait_for(lambda: m.n1.sh("orcactl status", check=False).startswith("Healthy"), 60, every=0.2)
    assert all(session.works() for session in sessions)
    assert m.n1.sh("orcactl events --tail 10000").count("no longer has the role") == losses
    for session in sessions:
        session.sock.close()
    for member in shop.members.values():
        member.set("replica", False)


def test_without_a_master_a_node_takes_the_role_from_its_own_instance(shop):
    shop.promote("n2")
    session = Session(shop.clients["n2"].socket(), shop.db)
    shop.m.n1.sh("systemctl stop orca-apiserver")
    try:
        time.sleep(5)  # until the agents rely on themselves
        assert session.works()
        shop.members["n2"].set("primary", False)
        session.wait_for_reset()
        assert who_answers(shop.clients["n2"].socket(), shop.db) == ""
    finally:
        shop.m.n1.sh("systemctl start orca-apiserver")
    wait_for(lambda: "db" in shop.m.n1.sh("orcactl ps db", check=False), 60, every=0.2)


@pytest.mark.parametrize("daemon", ["keeper", "agent"])
def test_a_role_that_nobody_confirms_yields(shop, daemon):
    shop.promote("n3")
    sessions = shop.sessions()
    shop.m.n3.sh(f"systemctl stop orca-{daemon}")
    try:
        shop.members["n3"].set("primary", False)
        shop.members["n2"].set("primary")
        for session in sessions:
            session.wait_for_reset()
        wait_for(lambda: shop.holders("db") == ["n2"], every=0.1)
    finally:
        shop.m.n3.sh(f"systemctl start orca-{daemon}")
    stays_with(shop, "n2", lambda: shop.m.n1.sh("orcactl status", check=False).startswith("Healthy"))


def stays_with(shop, node, until):
    """Each connection goes to that node's member, until the condition holds."""
    def check():
        for _ in range(20):
            assert {who_answers(client.socket(), shop.db) for client in shop.clients.values()} == {shop.members[node].hostname}
        return until()
    wait_for(check, 120)


def test_a_short_stall_of_the_holders_node_resets_no_connection(shop):
    def suspicions():
        return shop.m.n1.sh("orcactl events --tail 10000").count("the node was unreachable, so the role")

    shop.promote("n3")
    sessions, before = shop.sessions(), suspicions()
    shop.m.n3.sh("daemons=$(systemctl show -p MainPID --value orca-agent orca-proxy); kill -STOP $daemons; sleep 2.5; kill -CONT $daemons")
    wait_for(lambda: suspicions() > before and shop.holders("db") == ["n3"], 30, every=0.2, message="the role was probed again")
    assert all(session.works() for session in sessions)
    for session in sessions:
        session.sock.close()


def test_a_stall_beyond_the_nodes_lease_refuses_no_connection(shop):
    def losses():
        return shop.m.n1.sh("orcactl events --tail 10000").count("none of its daemons is connected")

    shop.promote("n3")
    sessions, before = shop.sessions(), losses()
    daemons = " ".join(str(shop.m.n3.pid(daemon)) for daemon in ("agent", "proxy", "keeper"))
    shop.m.n3.sh(f"kill -STOP {daemons}")
    try:
        until = time.monotonic() + 6
        stays_with(shop, "n3", lambda: time.monotonic() > until and losses() > before)
    finally:
        shop.m.n3.sh(f"kill -CONT {daemons}")

    stays_with(shop, "n3", lambda: shop.holders("db") == ["n3"])
    assert all(session.works() for session in sessions)
    for session in sessions:
        session.sock.close()


def test_a_partition(shop):
    m = shop.m
    shop.promote("n3")
    sessions = shop.sessions()
    m.n3.cut_network()
    try:
        with timed("a partition, until all clients have a reset"):
            sessions[0].sock.sendall(b"a query that is never answered\n")
            for session in sessions:
                session.wait_for_reset()
        with timed("until the name leads to the new holder"):
            shop.members["n2"].set("primary")
            shop.wait_for("n2")
        # Its agent still believes in the role, and nothing tells it otherwise.
        m.n3.sh("systemctl stop orca-keeper")
        shop.members["n3"].set("primary", False)
    finally:
        m.n3.heal_network()
    try:
        stays_with(shop, "n2", lambda: "the node was unreachable, so the role" in m.n1.sh("orcactl events --tail 10000"))
    finally:
        m.n3.sh("systemctl start orca-keeper")
    assert shop.holders("db") == ["n2"]


def test_a_power_cut(shop):
    m = shop.m
    wait_for(lambda: m.n1.sh("orcactl status", check=False).startswith("Healthy"), 90, every=0.5)
    shop.promote("n3")
    sessions = shop.sessions()
    with timed("a power cut, until all clients have a reset"):
        m.n3.cut_network()  # else the kernel, which the machines share, would close its connections in good order
        # The container's files survive the reboot, so it would claim the role again. Its agent does not learn of the change.
        m.n3.sh("systemctl stop orca-keeper")
        shop.members["n3"].set("primary", False)
        m.n3.cut_power()
        for session in sessions:
            session.wait_for_reset()
    assert [who_answers(client.socket(), shop.db) for client in shop.clients.values()] == ["", ""]
    with timed("until the name leads to the new holder"):
        shop.members["n1"].set("primary")
        shop.wait_for("n1")
    assert shop.holders("db") == ["n1"]
    m.n3.power_on()
    m.n3.sh("systemctl start orca-worker.target")
    stays_with(shop, "n1", lambda: m.n1.sh("orcactl status", check=False).startswith("Healthy"))
