"""Decides whether archiving can continue when the archive has a different file with a WAL segment's name.

After a failover, the new primary can push a segment that it received as a replica, and that the old primary also archived."""
import pathlib
import re
import subprocess
import tempfile
from typing import Optional

from . import timelines
from .tools import run

EXIT_CODE = 45  # pgBackRest's ArchiveDuplicateError
SWITCH_RECORD = re.compile(r"(?m)^rmgr: XLOG +len \(rec/tot\): +\d+/ *\d+, tx: +\d+, lsn: ([0-9A-F]+/[0-9A-F]+), prev \S+ desc: SWITCH")


def _is_abandoned(segment: pathlib.Path) -> bool:
    newest = max(segment.parent.glob("*.history"), default=None)
    if not newest:
        return False

    return timelines.is_abandoned(segment.name, segment.stat().st_size, int(newest.stem, 16), timelines.parse_history(newest.read_text()))


def _wal_before_switch(segment: pathlib.Path) -> Optional[bytes]:
    """Returns the bytes before the segment's switch record, or None if it has no valid one."""
    # The exit code is not checked, because pg_waldump also exits with 1 at the normal end of the WAL.
    dump = subprocess.run(["pg_waldump", "--rmgr=XLOG", str(segment)], capture_output=True, text=True, errors="replace", timeout=60, check=False)
    switch = SWITCH_RECORD.search(dump.stdout)
    if not switch:
        return None

    content = segment.read_bytes()
    return content[:timelines.parse_lsn(switch[1]) % len(content)]


def _differs_only_in_padding(segment: pathlib.Path) -> bool:
    """If replication stops during the zeros after a switch record, the replica's file keeps older bytes there."""
    local = _wal_before_switch(segment)
    if local is None:
        return False

    with tempfile.TemporaryDirectory() as directory:
        archived = pathlib.Path(directory, segment.name)
        run("pgbackrest", "archive-get", "--no-archive-async", segment.name, str(archived))
        return _wal_before_switch(archived) == local


def why_harmless(segment: pathlib.Path) -> str:
    """Returns why the conflict can be ignored, or "" if a recovery may need WAL that only the local file has."""
    if _is_abandoned(segment):
        return "the current timeline does not need this segment"
    if _differs_only_in_padding(segment):
        return "the archived file has the same WAL records"
    return ""
