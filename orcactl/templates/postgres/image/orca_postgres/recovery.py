"""Restores the archive into a folder beside the database: as the first data of a new one, or as a proof."""
import contextlib
import os
import pathlib
import secrets
import shutil
import signal
import subprocess
import tempfile
import time
from typing import ContextManager, Iterator, Optional

from . import archive, timelines
from .settings import DATA, VOLUME, Failure, variable
from .tools import run, say, sql, sync_folder

ROOM_TO_SPARE = 1 << 30  # bytes, for the running database
RECOVERY_PARAMETERS = ("restore_command", "recovery_target_time", "recovery_target_name", "recovery_target_action", "recovery_target_timeline")


def _has_recovered(socket: str) -> bool:
    try:
        return sql("select pg_is_in_recovery()", socket) == "f"
    except Failure:
        return False  # it takes no connections yet


def _drop_invalid_lines(config: pathlib.Path) -> None:
    """The last line can be partial: pgBackRest copies a file up to its size when the backup began, and Patroni rewrites this one when a replica joins.

    Just after its bootstrap, Patroni 4.0 also writes synchronous_standby_names = 'ANY None (*)'. It sets that parameter again when it starts."""
    whole_lines = config.read_bytes().split(b"\n")[:-1]
    config.write_bytes(b"".join(line + b"\n" for line in whole_lines if not line.startswith(b"synchronous_standby_names")))


def _cause(log: str) -> str:
    lines = [line.strip() for line in log.splitlines()]
    if "contains errors" not in log:  # after a configuration error, the log has nothing else
        lines = [line for line in lines if ("FATAL" in line and "database system is" not in line) or "last completed" in line or " in file " in line]
    return " ".join(lines[-3:])


@contextlib.contextmanager
def private_server(folder: pathlib.Path, parameters: dict[str, str], keep_wal: bool, env: Optional[dict[str, str]] = None) -> Iterator[str]:
    """Yields the socket directory of a PostgreSQL that has completed its recovery, that nobody else reaches, and that archives nothing.

    keep_wal: the new timeline's history and WAL are queued for the archive."""
    _drop_invalid_lines(folder / "postgresql.conf")
    with tempfile.TemporaryDirectory() as socket, tempfile.TemporaryFile("w+") as log:
        pathlib.Path(socket, "hba").write_text("local all all trust\n")
        options = {"listen_addresses": "", "unix_socket_directories": socket, "hba_file": f"{socket}/hba", "ident_file": "/dev/null", "archive_mode": "off",
                   "synchronous_standby_names": "", "shared_buffers": "128MB", "max_logical_replication_workers": "0", "logging_collector": "off",
                   "hot_standby": "off"}  # a hot standby needs limits as high as the primary ever had
        options |= parameters
        if keep_wal:
            options |= {"archive_mode": "on", "archive_command": ""}
        server = subprocess.Popen(["postgres", "-D", str(folder), *(f"--{name}={value}" for name, value in options.items())], env=env, stdout=log, stderr=log)
        try:
            while not _has_recovered(socket):
                if server.poll() is not None:
                    log.seek(0)
                    raise Failure(f"recovery failed: {_cause(log.read())}")
                time.sleep(0.3)
            yield socket
        finally:
            server.send_signal(signal.SIGINT)
            server.wait()


def _recovered(folder: pathlib.Path, stanza: str, moment: str, *target: str, keep_wal: bool = False) -> ContextManager[str]:
    env = os.environ | {"PGBACKREST_STANZA": stanza, "PGBACKREST_PG1_PATH": str(folder), "PGBACKREST_ARCHIVE_ASYNC": "n"}
    if folder.exists():
        shutil.rmtree(folder)
    folder.mkdir(mode=0o700)

    action = ["--target-action=promote"] if target else []
    run("pgbackrest", "restore", *target, *action, *timelines.restore_options(stanza, moment), env=env, timeout=None)
    return private_server(folder, {}, keep_wal, env)


def restore_first_data() -> None:
    stanza, moment, folder = variable("POSTGRES_RESTORE_STANZA"), variable("POSTGRES_RESTORE_TO"), VOLUME / "restoring"
    say(f"restoring {stanza} to {moment}")
    target = [] if moment == "latest" else ["--type=time", f"--target={moment}"]
    with _recovered(folder, stanza, moment, *target, keep_wal=stanza == os.environ.get("PGBACKREST_STANZA")) as socket:
        say(f"the last restored commit is from {sql('select pg_last_xact_replay_timestamp()', socket) or 'the backup'}")
        sql("".join(f"alter system reset {name};" for name in RECOVERY_PARAMETERS), socket)
    folder.rename(DATA)
    sync_folder(VOLUME)


def prove() -> None:
    """Restores the newest backup with all WAL up to now, and reads every table."""
    folder, point, needed = VOLUME / "proof", f"proof-{secrets.token_hex(8)}", archive.data_size() + ROOM_TO_SPARE
    if shutil.disk_usage(VOLUME).free < needed:
        raise Failure(f"the restore test requires {needed >> 20} MiB of free disk space on the primary's node")
    sql(f"select pg_create_restore_point('{point}')")
    archive.flush()
    try:
        with _recovered(folder, variable("PGBACKREST_STANZA"), "latest", "--type=name", f"--target={point}") as socket:
            run("pg_dumpall", "-h", socket, "-U", "postgres", "--no-sync", "-f", "/dev/null", timeout=None)
    finally:
        shutil.rmtree(folder, ignore_errors=True)  # the next proof removes what stays, and reports its error
