"""Which checksum conflicts in the archive a PostgreSQL member ignores. test_member_image.py causes conflicts with the real pgBackRest."""
import subprocess
import sys

import pytest
from orca import ROOT

sys.path.insert(0, str(ROOT / "orcactl/templates/postgres/image"))

from orca_postgres import archive  # noqa: E402

# Timeline 1 ends inside a segment, and timeline 2 at a segment boundary. Timeline 3 is not an ancestor of timeline 4.
HISTORIES = {"00000002.history": "1\t0/60000A0\tfailover\n", "00000004.history": "1\t0/60000A0\tfailover\n\n2\t1/3000000\tfailover\n"}


def push(monkeypatch, folder, name, exit_code):
    with (folder / name).open("wb") as segment:
        segment.truncate(16 << 20)

    monkeypatch.setattr(archive.subprocess, "run", lambda argv, **_: subprocess.CompletedProcess(argv, exit_code, ""))  # pg_waldump finds no switch record
    return archive.push(str(folder / name))


@pytest.fixture
def wal(tmp_path):
    for name, text in HISTORIES.items():
        (tmp_path / name).write_text(text)
    return tmp_path


@pytest.mark.parametrize("name", ["000000010000000000000006", "000000010000000000000006.partial", "000000010000000000000007",
                                  "000000020000000100000003", "000000030000000100000003"])
def test_a_conflict_in_an_abandoned_segment_is_ignored(monkeypatch, wal, name):
    assert push(monkeypatch, wal, name, 45) == 0


@pytest.mark.parametrize("name", ["000000010000000000000005", "0000000200000000000000FF", "000000020000000100000002", "000000040000000100000003"])
def test_a_conflict_in_a_needed_segment_fails(monkeypatch, wal, name):
    assert push(monkeypatch, wal, name, 45) == 45


def test_a_conflict_on_the_first_timeline_fails(monkeypatch, tmp_path):
    assert push(monkeypatch, tmp_path, "000000010000000000000006", 45) == 45


def test_another_error_for_an_abandoned_segment_fails(monkeypatch, wal):
    assert push(monkeypatch, wal, "000000010000000000000006", 104) == 104
