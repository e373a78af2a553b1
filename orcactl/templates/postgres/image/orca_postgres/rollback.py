"""Completes a data rollback or the restore of backups, after orca has replaced the volumes of all members.

The member with the most WAL replays only its own WAL, and starts a timeline whose number the archive has never seen. The others then copy its data.
Every step can be repeated after a crash."""
import datetime
import pathlib
import re
import shutil
import subprocess
import tempfile

from . import archive, conflicts, recovery, timelines
from .settings import DATA, VOLUME, Failure
from .tools import run, sql, sync_folder, write

SUPPORTED = VOLUME / "supports-rollback"  # orca takes no checkpoint without this file
REQUEST = VOLUME / "etcd"  # orca puts a file in place of this directory
PENDING = VOLUME / "rollback-pending"
ONLY_COPY = VOLUME / "only-copy"  # the snapshot has no other member's data
FROM_BACKUP = VOLUME / "from-backup"  # orca has restored this member's backup
WAL = DATA / "pg_wal"
ARCHIVE_STATUS = WAL / "archive_status"
DUPLICATE_ERROR = f"[{conflicts.EXIT_CODE:03}]"  # pgBackRest has a different file with this name


def accept_request() -> None:
    if not SUPPORTED.exists():
        SUPPORTED.touch()
    if REQUEST.is_file():
        REQUEST.rename(PENDING)
        sync_folder(VOLUME)
    if not PENDING.exists():  # a sandbox or preview starts on the snapshot
        _remove_markers()


def _remove_markers() -> None:
    ONLY_COPY.unlink(missing_ok=True)
    FROM_BACKUP.unlink(missing_ok=True)
    sync_folder(VOLUME)


def wal_position() -> list[int]:
    """Returns the timeline and LSN of the last WAL record, and 1 unless the data is a base backup that never started. Zeros: there is no WAL."""
    segments = sorted(path for path in WAL.glob("*") if re.fullmatch("[0-9A-F]{24}", path.name))
    for at in reversed(range(len(segments))):  # recycled segments have no valid records
        timeline = segments[at].name[:8]
        if int(timeline, 16) > 1 and not (WAL / f"{timeline}.history").exists():  # its promotion was interrupted
            continue

        files = [str(path) for path in segments[at:at + 2] if path.name.startswith(timeline)]  # the last record may continue in the next one
        dump = subprocess.run(["pg_waldump", *files], capture_output=True, text=True, errors="replace", timeout=600, check=False)
        if dump.returncode not in (0, 1):  # 1: the end of the WAL
            raise Failure(f"pg_waldump exited with code {dump.returncode}")

        records = re.findall(r"(?m)^rmgr: .*? lsn: ([0-9A-F]+/[0-9A-F]+),", dump.stdout)
        if records:
            return [int(timeline, 16), timelines.parse_lsn(records[-1]), int(not (DATA / "backup_label").exists())]
    return [0, 0, 0]


def _promote(timeline: int, newest: int) -> None:
    """PostgreSQL takes the first number for which restore_command finds no history file. The archive itself would also supply the abandoned WAL."""
    write(DATA / "recovery.signal", "")
    (DATA / "standby.signal").unlink(missing_ok=True)

    with tempfile.TemporaryDirectory() as taken:
        for number in range(timeline + 1, newest + 1):
            pathlib.Path(taken, f"{number:08X}.history").touch()

        options = {"restore_command": f'cp {taken}/%f "%p"', "recovery_target_timeline": str(timeline)}
        with recovery.private_server(DATA, options, keep_wal=archive.is_wanted()) as socket:
            sql("select txid_current(); select pg_switch_wal()", socket)


def _archive_new_timeline(newest: int) -> None:
    """The history file goes last. Without the timeline's first segment, a restore would read the abandoned segment in its place."""
    for ready in sorted(ARCHIVE_STATUS.glob("*.ready"), key=lambda path: (".history" in path.name, path.name)):
        file, is_new = WAL / ready.stem, int(ready.name[:8], 16) > newest
        if is_new and file.suffix == ".history":
            write(file, timelines.mark_as_rollback(file.read_text(), datetime.datetime.now(datetime.timezone.utc)))

        try:
            if file.suffix != ".partial" and file.exists():  # no restore reads a partial segment, and two rollbacks can produce the same name
                run("pgbackrest", "archive-push", "--no-archive-async", "--archive-push-queue-max=1PiB", str(file), timeout=600)
        except Failure as error:
            if is_new or DUPLICATE_ERROR not in str(error):
                raise
        ready.rename(ready.with_suffix(".done"))
    sync_folder(ARCHIVE_STATUS)


def _finish() -> None:
    PENDING.unlink()
    _remove_markers()


def start_new_timeline(newest: int) -> None:
    """newest: the highest timeline in the archive."""
    _promote(wal_position()[0], newest)
    if archive.is_wanted():
        _archive_new_timeline(newest)
    _finish()


def discard_data() -> None:
    """The snapshot or backup still has this data."""
    if DATA.exists():
        shutil.rmtree(DATA)
    _finish()
