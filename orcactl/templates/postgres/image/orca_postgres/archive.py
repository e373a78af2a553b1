"""The archive of backups and WAL, which pgBackRest keeps by the service's PGBACKREST_ variables."""
import fcntl
import hashlib
import json
import os
import pathlib
import secrets
import subprocess
import sys
import time
from typing import Any, Optional

from . import conflicts
from .guards import Peers
from .settings import DATA, RUN, VOLUME, Failure
from .tools import run, say, sql, write

GAP = VOLUME / "archive-gap"  # exists from when WAL was dropped until the next backup
MARKER = VOLUME / "archive-marker"
FULL_BACKUP_EVERY = 7 * 86400  # seconds
LISTING_LASTS = 1800  # seconds
WAL_WAITS_AT_MOST = 60  # seconds
PLACE = ("STANZA", "REPO1_TYPE", "REPO1_PATH", "REPO1_S3_ENDPOINT", "REPO1_S3_BUCKET")


def is_wanted() -> bool:
    return bool(os.environ.get("PGBACKREST_STANZA"))


def parameters() -> dict[str, str]:
    command = "orca-postgres pgbackrest-push %p"  # pgBackRest wants its name in it
    return {"archive_mode": "on", "archive_command": command, "archive_timeout": "60s"} if is_wanted() else {"archive_mode": "off"}


def push(path: str) -> int:
    """PostgreSQL's archive_command. Beyond archive-push-queue-max, pgBackRest drops WAL and reports success."""
    done = subprocess.run(["pgbackrest", "archive-push", path], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    sys.stderr.write(done.stdout)
    if "dropped WAL file" in done.stdout:
        write(GAP, path)

    # PostgreSQL retries a rejected segment forever, so a harmless conflict counts as success.
    segment = pathlib.Path(path)
    if done.returncode == conflicts.EXIT_CODE and (reason := conflicts.why_harmless(segment)):
        say(f"ignoring the archive conflict for {segment.name}: {reason}")
        return 0

    return done.returncode


def _folder() -> Optional[pathlib.Path]:
    is_folder = is_wanted() and os.environ.get("PGBACKREST_REPO1_TYPE", "posix") == "posix"
    return pathlib.Path(os.environ.get("PGBACKREST_REPO1_PATH", "/var/lib/pgbackrest")) if is_folder else None


def mark_folder(name: str) -> str:
    """Leaves a file by which the other members tell that they have the same folder. Returns its content."""
    folder = _folder()
    if not folder:
        return ""
    if not MARKER.exists():
        write(MARKER, secrets.token_hex(16))
    marker, file = MARKER.read_text(), folder / f".member-{name}"
    try:
        if not file.exists() or file.read_text() != marker:
            write(file, marker)
    except OSError as error:
        raise Failure(f"cannot write to the archive directory: {error.strerror}. It must be owned by user {os.getuid()} on the node") from None
    return marker


def check_folder_is_shared(peers: Peers) -> None:
    folder = _folder()
    for name, peer in peers.items():
        file = folder / f".member-{name}" if folder else None
        if file and peer and peer.marker and (not file.exists() or file.read_text() != peer.marker):
            raise Failure(f"the archive directory is not shared with {name}: use a directory that all nodes mount, or an S3 bucket")


def _place() -> str:
    identity = sql("select system_identifier from pg_control_system()")
    return "archive " + hashlib.sha256(repr([identity, *(os.environ.get(f"PGBACKREST_{key}") for key in PLACE)]).encode()).hexdigest()


def was_created() -> bool:
    """The database itself remembers it, so that an archive that is missing is not taken for a new one."""
    return sql("select shobj_description('replicator'::regrole, 'pg_authid')") == _place()


def create() -> None:
    run("pgbackrest", "stanza-create")
    sql(f"comment on role replicator is '{_place()}'")


def backups() -> list[Any]:
    """Oldest first."""
    stanza = json.loads(run("pgbackrest", "info", "--output=json", timeout=30))[0]
    code, message = stanza["status"]["code"], stanza["repo"][0]["status"]["message"]
    if code in (1, 3):
        raise Failure("the archive is missing: mount its disk, or create a new archive with `orca-postgres new-archive` on the primary")
    if code not in (0, 2):  # 2: no backup yet
        raise Failure(f"the archive can't be read: {' '.join(message.split())[:400]}")
    return list(stanza["backup"])


class Listing:
    """The archive's backups. Each listing costs about six requests, which a bucket's provider bills, so a healthy bucket is listed rarely."""

    def __init__(self) -> None:
        self._backups: list[Any] = []
        self._valid_until = 0.0

    def forget(self) -> None:
        self._valid_until = 0.0

    def get(self) -> list[Any]:
        if _folder() or time.monotonic() >= self._valid_until:
            self._backups = backups()
            self._valid_until = time.monotonic() + LISTING_LASTS
        return self._backups


def why_backup_is_due(existing: list[Any]) -> str:
    if not existing:
        return "the archive has no backup yet"
    if GAP.exists():
        return "WAL was dropped while the archive was unavailable, and no backup has completed since"
    if existing[-1]["archive"]["stop"][:8] != sql("select pg_walfile_name(pg_current_wal_lsn())")[:8]:
        return "no backup has completed since this member became the primary"  # the former one may not have archived its last WAL
    return ""


def check_wal_leaves() -> None:
    waiting = sql(f"select count(*) from pg_ls_archive_statusdir() where name like '%.ready' and modification < now() - interval '{WAL_WAITS_AT_MOST} s'")
    if waiting != "0":
        raise Failure(f"{waiting} WAL files are waiting to be archived: check `orcactl logs` for pgBackRest errors")


def flush() -> None:
    """Returns when the archive has everything up to now. A recovery to a time ends at the first commit after it, so this makes one."""
    sql("select txid_current()")
    run("pgbackrest", "check", timeout=90)


def record_shutdown_time() -> None:
    """A data rollback may end this timeline, and a recovery cannot reach a time after its last commit."""
    try:
        sql("select txid_current()", timeout=3)
    except Failure as error:
        say(f"cannot record the shutdown time in the WAL: {error}")


def back_up() -> Any:
    with (RUN / "backup.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        gap = GAP.read_text() if GAP.exists() else None
        has_full = any(one["type"] == "full" and one["timestamp"]["stop"] > time.time() - FULL_BACKUP_EVERY for one in backups())
        run("pgbackrest", "backup", f"--type={'incr' if has_full else 'full'}", timeout=None)
        if gap is not None and GAP.read_text() == gap:
            GAP.unlink()
        return backups()[-1]


def data_size() -> int:
    return int(run("du", "-sb", str(DATA / "base"), timeout=600).split()[0])
