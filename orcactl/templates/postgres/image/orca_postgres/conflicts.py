"""Decides whether archiving can continue when the archive has a different file with a WAL segment's name.

After a failover, the new primary can push a segment that it received as a replica, and that the old primary also archived."""
import pathlib
import re
import tempfile
from typing import Optional

from . import timelines
from .tools import attempt, run

EXIT_CODE = 45  # pgBackRest's ArchiveDuplicateError


def _is_abandoned(segment: pathlib.Path) -> bool:
    newest = max(segment.parent.glob("*.history"), default=None)
    if not newest:
        return False

    return timelines.is_abandoned(segment.name, segment.stat().st_size, int(newest.stem, 16), timelines.parse_history(newest.read_text()))


def _wal_before_switch(segment: pathlib.Path) -> Optional[bytes]:
    """Returns None unless the segment ends with a valid switch record."""
    dump = attempt("pg_waldump", "--rmgr=XLOG", str(segment))  # it also exits with 1 at the normal end of the WAL
    switch = re.search(r"(?m)^rmgr: XLOG .*? lsn: ([0-9A-F]+/[0-9A-F]+), prev \S+ desc: SWITCH", dump.stdout)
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
    """Returns "" if a recovery may need WAL that only the local file has."""
    if _is_abandoned(segment):
        return "the current timeline does not need this segment"
    if _differs_only_in_padding(segment):
        return "the local file has the same records"
    return ""
