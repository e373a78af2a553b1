"""The leader's snapshot on its way to a member that is too far behind for the log."""
import ctypes
import os
import pathlib
import re
import subprocess

import pytest
from orca import wait_for
from store_group import StoreGroup

pytestmark = [pytest.mark.raft, pytest.mark.long]

CLONE_NEWNET = 0x40000000
MIB = 1 << 20
LIMIT_LINK = "tc qdisc add dev lo root tbf rate 12mbit burst 128k latency 50ms"  # a chunk takes longer than the first timeout
RELEASE_LINK = "tc qdisc del dev lo root"


@pytest.fixture
def private_network():
    """Processes that the test starts share a loopback interface of their own."""
    if os.geteuid() != 0:
        pytest.skip("needs root, to create a network namespace")

    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net") as original:
        assert libc.unshare(CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())
        try:
            run("ip link set lo mtu 1500 up")
            yield
        finally:
            assert libc.setns(original.fileno(), CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())


def run(command):
    subprocess.run(command.split(), check=True, timeout=10)


def write_until_snapshot(writer, member):
    """Fills the log beyond 64 MiB. The snapshot has about 130 MiB."""
    writer.ctl("bench", "--total", "800", "--value-size", "100000", "--outstanding", "16", timeout=120)
    wait_for(lambda: "snapshot created" in member.log(), 60, message=f"a snapshot on {member.name}")


def bytes_read(member):
    return int(re.search(r"rchar: (\d+)", pathlib.Path(f"/proc/{member.process.pid}/io").read_text()).group(1))


def bytes_received(member):
    return (member.dir() / "snapshots/writing.tmp").stat().st_size


def wait_for_key(member, key):
    def is_there():
        assert member.process.poll() is None, f"{member.name} has exited"
        return key in member.ctl("range", key, "--serializable", check=False).stdout

    wait_for(is_there, 60, message=f"{key} on {member.name}")


def test_a_slow_link_is_not_filled_with_duplicate_chunks(private_network):
    with StoreGroup(1) as stores:
        leader = stores.leader()
        leader.ctl("put", "/before", "1")
        write_until_snapshot(leader, leader)

        run(LIMIT_LINK)
        start = bytes_read(leader)
        new = stores.add("m2")
        wait_for(lambda: bytes_received(new) >= 12 * MIB, 90, message="12 MiB have arrived")
        assert bytes_read(leader) - start <= bytes_received(new) + 8 * MIB

        run(RELEASE_LINK)
        wait_for_key(new, "/before")


def test_a_member_creates_snapshots_after_it_has_received_one():
    with StoreGroup(1) as stores:
        leader = stores.leader()
        write_until_snapshot(leader, leader)
        leader.ctl("put", "/after", "1")

        new = stores.add("m2")
        wait_for_key(new, "/after")
        write_until_snapshot(leader, new)


def test_a_member_catches_up_if_the_leader_creates_a_snapshot_during_the_transfer(private_network):
    with StoreGroup(1) as stores:
        leader = stores.leader()
        write_until_snapshot(leader, leader)

        run(LIMIT_LINK)
        new = stores.add("m2")
        wait_for(lambda: bytes_received(new), 60, message="the transfer has started")
        leader.ctl("bench", "--total", "110000", "--value-size", "16", "--outstanding", "256", timeout=120)
        wait_for(lambda: leader.log().count("snapshot created") > 1, 60, message="a second snapshot")
        leader.ctl("put", "/after", "1")

        run(RELEASE_LINK)
        wait_for_key(new, "/after")


def test_a_member_restarts_after_an_election_during_the_verification():
    with StoreGroup(3) as stores:
        wait_for(lambda: len(stores.voters()) == 3, 10, message="three voters")
        stores.leader().ctl("put", "/before", "1")
        write_until_snapshot(stores.leader(), stores[0])
        wait_for(lambda: all("snapshot created" in m.log() for m in stores.members), 60, message="a snapshot on each voter")
        leader = stores.leader()
        successor = next(m for m in stores.members if m is not leader)

        new = stores.add("m4")
        installing = new.dir() / "installing"
        wait_for(installing.exists, 60, every=0.002, message="the verification has started")
        leader.ctl("transfer", successor.name)
        wait_for(lambda: not installing.exists(), 60, every=0.002, message="the verification has ended")

        new.cut_power()
        new.start()
        wait_for_key(new, "/before")
