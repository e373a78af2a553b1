"""Three stores: they replicate, elect a leader after a kill, and lose nothing that was acknowledged."""
import shutil
import signal

import pytest
from orca import wait_for
from store_group import StoreGroup

pytestmark = pytest.mark.sanitized


@pytest.mark.raft
def test_three_stores_replicate_and_survive_the_loss_of_one():
    with StoreGroup(3) as stores:
        wait_for(lambda: len(stores.voters()) == 3, 10, message="three voters")
        for i, member in enumerate(stores.members):
            member.ctl("put", f"/from/{member.name}", str(i))  # a follower passes it on
        for member in stores.members:
            wait_for(lambda m=member: len(m.json("range", "/from/", "--prefix", "--serializable")["kvs"]) == 3, 5, message=f"all on {member.name}")
        leader = stores.leader()
        leader.kill()
        others = stores.alive()
        others[0].ctl("put", "/after", "the kill")
        assert others[1].json("range", "/after")["kvs"][0]["value"] == "the kill"
        leader.start()
        wait_for(lambda: leader.json("range", "/after", "--serializable")["kvs"], 10, message="the killed one has caught up")


@pytest.mark.raft
@pytest.mark.long
def test_a_member_that_is_too_far_behind_gets_a_snapshot():
    with StoreGroup(3) as stores:
        wait_for(lambda: len(stores.voters()) == 3, 10, message="three voters")
        away = next(m for m in stores.members if m is not stores.leader())
        away.ctl("put", "/before", "1")
        away.kill()
        stores.leader().ctl("bench", "--total", "800", "--value-size", "100000", "--outstanding", "16", timeout=120)
        wait_for(lambda: "snapshot created" in stores.leader().log(), 20, message="a snapshot")
        away.start()
        wait_for(lambda: "has replaced this member's state" in away.log(), 30, message="the snapshot has arrived")
        new = stores.add("m4")  # all of its state comes in the snapshot
        stores.leader().ctl("put", "/after", "2")
        for member in (away, new):
            wait_for(lambda m=member: m.json("range", "/after", "--serializable")["kvs"], 20, message=f"{member.name} has caught up")
            assert member.json("range", "/before", "--serializable")["kvs"][0]["value"] == "1"
        for member in (away, new):
            member.kill()
            member.start()
            wait_for(lambda m=member: m.ctl("range", "/after", "--serializable", check=False).returncode == 0, 20, message=f"{member.name} runs again")
            assert member.json("range", "/after", "--serializable")["kvs"]


@pytest.mark.raft
def test_members_change_one_at_a_time():
    with StoreGroup(2) as stores:
        first, second = stores.members
        assert [m["role"] for m in first.json("members")] == ["leader", "learner"]  # two voters would both be needed for every write
        second.kill()
        first.ctl("put", "/alone", "1")
        second.start()
        third = stores.add("m3")
        wait_for(lambda: len(stores.voters()) == 3, 10, message="three voters")
        # A majority that cannot be reached is not left behind.
        third.kill()
        wait_for(lambda: not next(m for m in stores.leader().json("members") if m["name"] == "m3")["connected"], 10, message="m3 is seen as gone")
        refused = first.ctl("members", "remove", "m2", check=False)
        assert refused.returncode == 1 and "would lose quorum" in refused.stderr, refused.stderr
        first.ctl("members", "remove", "m3")
        assert sorted(m["name"] for m in first.json("members")) == ["m1", "m2"]
        # The leadership moves before a planned stop, and with a transfer.
        leader = stores.leader()
        other = next(m for m in (first, second) if m is not leader)
        leader.ctl("transfer", other.name)
        wait_for(lambda: stores.leader() is other, 5, message="the other one leads")
        first.ctl("put", "/moved", "2")


@pytest.mark.raft
def test_one_copy_continues_when_most_are_lost(tmp_path):
    with StoreGroup(3) as stores:
        wait_for(lambda: len(stores.voters()) == 3, 10, message="three voters")
        stores.leader().ctl("put", "/precious", "state")
        last = stores.members[2]
        wait_for(lambda: last.json("range", "/precious", "--serializable")["kvs"], 5, message="all on the last one")
        for lost in stores.members[:2]:
            lost.kill()
        # It can be read and copied, not changed.
        refused = last.ctl("put", "/late", "1", "--timeout", "2", check=False)
        assert refused.returncode == 1, refused.stdout
        assert last.json("range", "/precious", "--serializable")["kvs"][0]["value"] == "state"
        last.ctl("snapshot", "save", str(tmp_path / "state"))
        last.kill(signal.SIGTERM)
        shutil.move(last.dir(), tmp_path / "old")
        last.ctl("snapshot", "restore", str(tmp_path / "state"))
        last.start()
        last.ctl("put", "/after", "recovered")
        assert last.json("range", "/precious")["kvs"][0]["value"] == "state"
        stores.members = [last, *stores.members[:2]]
        stores.add("m4")
        wait_for(lambda: len(last.json("members")) == 2, 5, message="a new member")
