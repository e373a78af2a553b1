"""docs/services/members.md on three machines: names while a member is down, reboots in a row, a power cut, and the replacement of a member."""
import json
import os
import re
import subprocess

import pytest
from machines import Machines
from orca import busybox_image, docker, wait_for
from volume_users import MEMBER_PROGRAMS, by_member, members

IMAGE = f"orca-test/member-machines-{os.getpid()}:1"
CLIENT = f'[[service]]\nname = "client"\nimage = "{IMAGE}"\nstop_grace = "0s"\ndeploy = {{ min_ready = "0s" }}\nplacement = {{ node = "n1" }}\n'
pytestmark = pytest.mark.long


class Cluster:
    """Two members, on the workers n2 and n3, and their client on the master."""

    def __init__(self, machines):
        self.m, self.n1 = machines, machines.n1

    def ctl(self, line, **how):
        return self.n1.sh(f"orcactl {line} 2>&1", **how)

    def deploy(self, text, settings=""):
        self.n1.write("/root/infra/cluster.toml", f'[cluster]\nname = "test"\n{settings}')
        self.n1.write("/root/infra/services/shop/service.toml", text)
        self.ctl("-C /root/infra deploy", timeout=180)

    def now(self):
        return by_member(json.loads(self.ctl("inspect shop/db -o json"))["instances"])

    def ready(self, *numbers):
        wait_for(lambda: sorted(n for n, i in self.now().items() if i["ready"]) == list(numbers), 120, every=0.3, message=f"members {numbers} are ready")
        return self.now()

    def on(self, node):
        return next(n for n, i in self.now().items() if i["node"] == node.name)

    @staticmethod
    def inside(node, service, script):
        container = node.sh(f"docker ps -q --filter label=orca.service={service}")
        done = subprocess.run(node.command(("docker", "exec", container, "sh", "-c", script), False), capture_output=True, text=True, timeout=60, check=False)
        return (done.stdout + done.stderr).strip()

    def resolve(self, name):
        return re.findall(r"Address: (\S+)", self.inside(self.n1, "client", f"nslookup -type=a {name}.").partition("Name:")[2])

    def get(self, host):
        return self.inside(self.n1, "client", f"timeout 3 wget -qO- {host}:8080/name")

    def answers(self, host, text):
        wait_for(lambda: text in self.get(host), 60, every=0.2, message=f"{host} says: {text}")


@pytest.fixture(scope="module", name="c")
def cluster():
    busybox_image(IMAGE, *MEMBER_PROGRAMS)
    with Machines(keep_addresses=True) as m:
        for node in m.all:
            node.load(IMAGE)
        docker("rmi", "-f", IMAGE)
        m.join(m.n2)
        m.join(m.n3)
        c = Cluster(m)
        c.ctl("node drain n1")
        c.deploy(members(IMAGE, 2, ready="test ! -e /data/sick && wget -qO- db-1.shop:8080/name db-2.shop:8080/name || test -e /data/alone"),
                 "[overlay]\nservice_addresses = false\n")
        c.ctl("node undrain n1")
        for node in (m.n2, m.n3):
            c.inside(node, "db", "touch /data/alone")
        c.deploy(members(IMAGE, 2) + CLIENT, "[overlay]\nservice_addresses = false\n")
        yield c


def test_a_name_keeps_its_address_whatever_its_member_does(c):
    n2 = c.m.n2
    member = c.on(n2)
    name, other = f"db-{member}", 3 - member
    [address] = c.resolve(name)
    assert c.resolve(f"{name}.shop") == [address] and address != c.now()[member]["address"]
    assert sorted(c.resolve("db")) == sorted(i["address"] for i in c.now().values()), "the service itself has no address here"
    assert c.inside(n2, "db", f"wget -qO- {name}:8080/name {address}:8080/name").split() == [name, name]
    c.inside(n2, "db", "touch /data/sick")
    c.ready(other)
    assert c.get(name) == name
    c.inside(n2, "db", "rm /data/sick")
    c.ready(1, 2)
    c.ctl("node drain n2")
    c.answers(name, "Connection refused")
    assert c.resolve(name) == [address]
    c.ctl("node undrain n2")
    c.answers(address, name)
    c.deploy(members(IMAGE, 2) + CLIENT, "[overlay]\nservice_addresses = true\n")
    wait_for(lambda: len(c.resolve("db")) == 1, 30, every=0.2, message="the service has an address")
    c.ready(1, 2)
    c.n1.sh("systemctl stop orca-store orca-apiserver orca-scheduler && systemctl restart orca-proxy orca-agent")
    try:
        assert c.resolve(name) == [address] and c.get(name) == name
    finally:
        c.n1.sh("systemctl start orca-store orca-apiserver orca-scheduler")
    wait_for(lambda: c.ctl("nodes", check=False).count(" ready ") == 3, 60, every=0.3, message="the master is back")


def test_the_second_reboot_waits_for_the_first_member(c):
    n2, n3 = c.m.n2, c.m.n3
    c.ready(1, 2)
    first, second = c.on(n2), c.on(n3)
    c.inside(n2, "db", "rm /data/stopped")
    c.n1.sh("orcactl node reboot n2 n3 >/root/said 2>&1 &")
    wait_for(n2.is_off, 120, every=0.2, message="n2 goes down")
    assert c.now()[first]["state"] == "pending"
    c.n1.sh("orcactl node reboot n3 >/root/also 2>&1 &")
    wait_for(lambda: f"member {second} of shop/db is waiting for member {first} to become ready" in c.n1.sh("cat /root/also"), 60, every=0.3, message="n3 waits")
    assert c.get(f"db-{second}") == f"db-{second}"
    n2.power_on()
    wait_for(n3.is_off, 180, every=0.2, message="n3 goes down")
    assert c.now()[first]["ready"] and c.inside(n2, "db", "cat /data/stopped") == str(first)
    n3.power_on()
    wait_for(lambda: "n3: rebooted and schedulable again" in c.n1.sh("cat /root/said"), 180, every=0.3, message="n3 is back")
    c.ready(1, 2)


def test_a_member_waits_for_its_node_until_it_is_replaced(c):
    n3 = c.m.n3
    c.ready(1, 2)
    member = c.on(n3)
    name = f"db-{member}"
    [address] = c.resolve(name)
    c.inside(n3, "db", "echo old >/data/name")
    n3.cut_power()
    c.answers(name, "Connection refused")
    wait_for(lambda: f"`orcactl member replace shop/db {member}`" in c.ctl("status"), 60, every=0.3, message="status has the remedy")
    assert c.resolve(name) == [address] and c.now()[member]["state"] == "lost"
    assert c.ctl(f"member replace shop/db {member} -y") == f"recreating member {member} of shop/db on n1"
    assert c.ready(1, 2)[member]["node"] == "n1"
    c.answers(address, name)
    n3.power_on()
    wait_for(lambda: len(json.loads(c.ctl("inspect shop/db -o json"))["instances"]) == 2, 120, every=0.3, message="the old instance is gone")
    assert not n3.sh("docker ps -q --filter label=orca.service=db") and c.get(name) == name
    assert re.search(rf"shop/data@{member} +n3 +old", c.ctl("volume list"))
