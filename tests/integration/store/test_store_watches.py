"""Watches on a member that receives revisions together with their compaction."""
import contextlib
import subprocess

import pytest
from orca import BIN, wait_for
from store_group import StoreGroup

pytestmark = [pytest.mark.sanitized, pytest.mark.raft]


@contextlib.contextmanager
def watching(member, output):
    before = member.json("status")["watchers"]
    with output.open("w") as file:
        process = subprocess.Popen([BIN / "orca-storectl", "-c", member.toml, "watch", "/watched/", "--prefix"], stdout=file, stderr=file)

    try:
        wait_for(lambda: member.json("status")["watchers"] > before, 10, message="the watch has started")
        yield
    finally:
        process.kill()
        process.wait(10)


def truncate_logs(members):
    members[0].ctl("bench", "--total", "110000", "--value-size", "16", "--outstanding", "256", timeout=120)
    wait_for(lambda: all("snapshot created" in m.log() for m in members), 60, message="a Raft snapshot")


@pytest.mark.parametrize("by_snapshot", [pytest.param(False, id="log"), pytest.param(True, id="snapshot", marks=pytest.mark.long)])
def test_watches_continue_after_a_member_skips_compacted_revisions(tmp_path, by_snapshot):
    early, late = tmp_path / "early", tmp_path / "late"
    with StoreGroup(3) as stores:
        wait_for(lambda: len(stores.voters()) == 3, 10, message="three voters")
        *others, away = stores.members
        away.kill()

        others[0].ctl("put", "/watched/missed", "1")
        others[0].ctl("put", "/other", "1")
        others[0].ctl("compact", str(others[0].json("range", "/")["revision"]))
        if by_snapshot:
            truncate_logs(others)

        # The first watch starts before the member can catch up.
        for member in others:
            member.kill()
        away.start()
        with watching(away, early):
            for member in others:
                member.start()

            wait_for(lambda: "was compacted" in early.read_text() or "/watched/missed" in early.read_text(), 60, message="the watch fails or delivers")
            assert ("has replaced this member's state" in away.log()) == by_snapshot

            with watching(away, late):
                away.ctl("put", "/watched/new", "2")
                wait_for(lambda: "/watched/new" in late.read_text(), 30, message="the second watch delivers")
