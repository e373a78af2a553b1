"""`orca-storectl snapshot save` on a member whose map is behind its log, or behind the leader."""
import shutil
import signal

import pytest
from orca import wait_for
from store_group import StoreGroup

pytestmark = [pytest.mark.sanitized, pytest.mark.raft]


@pytest.fixture
def stores():
    with StoreGroup(3) as group:
        wait_for(lambda: len(group.voters()) == 3, 10, message="three voters")
        yield group


def write(member, total):
    member.ctl("bench", "--total", str(total), "--outstanding", "256", "--value-size", "16", timeout=180)
    member.ctl("put", "/last", "acknowledged")
    return state(member)


def state(member):
    found = member.json("range", "", "--prefix", "--limit", "1000")
    return found["count"], found["kvs"], member.json("range", "/last")["kvs"]


def restore(member, file):
    member.kill(signal.SIGTERM)
    shutil.move(member.dir(), file.with_name("old"))
    member.ctl("snapshot", "restore", str(file))
    member.start()


@pytest.mark.parametrize("writes", [5000, pytest.param(110000, id="after-a-raft-snapshot", marks=pytest.mark.long)])
def test_the_survivor_of_a_power_cut_saves_its_whole_log(stores, tmp_path, writes):
    survivor = stores[2]
    expected = write(stores[0], writes)
    wait_for(lambda: survivor.json("range", "/last", "--serializable")["kvs"], 30, message="the last write is replicated")
    if writes > 100000:
        wait_for(lambda: "snapshot created" in survivor.log(), 30, message="a Raft snapshot")
    before = survivor.json("status")

    for member in stores.members:
        member.cut_power()
    survivor.start()

    after = survivor.json("status")
    assert after["revision"] < before["revision"]
    assert after["last_index"] >= before["applied_index"] and after["last_term"] >= 1
    assert f"last entry term {after['last_term']}, index {after['last_index']}\n" in survivor.ctl("status").stdout

    saved = survivor.ctl("snapshot", "save", "--timeout", "4", str(tmp_path / "state"))
    assert survivor.json("status")["revision"] == after["revision"], "uncommitted entries must not reach the member's own map"
    assert not (survivor.dir() / "replay").exists()

    restore(survivor, tmp_path / "state")
    assert state(survivor) == expected
    assert "warning: no quorum" in saved.stderr


def test_a_returning_member_saves_the_writes_that_it_missed(stores, tmp_path):
    returning = stores[2]
    returning.cut_power()
    expected = write(stores[0], 20000)

    returning.start()
    saved = returning.ctl("snapshot", "save", "--require-quorum", "--timeout", "60", str(tmp_path / "state"), timeout=180)
    assert saved.stderr == ""

    for lost in stores.members[:2]:
        lost.kill()
    restore(returning, tmp_path / "state")
    assert state(returning) == expected


def test_a_backup_needs_quorum(stores, tmp_path):
    for lost in stores.members[:2]:
        lost.kill()

    refused = stores[2].ctl("snapshot", "save", "--require-quorum", "--timeout", "4", str(tmp_path / "state"), check=False)
    assert refused.returncode == 1 and "cannot reach a quorum" in refused.stderr
    assert not (tmp_path / "state").exists()
