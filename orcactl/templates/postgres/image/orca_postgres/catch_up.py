"""Lets a replica read WAL from the archive when the primary no longer has it.

PostgreSQL runs restore_command before it streams and before a promotion, so an unreachable archive would delay every failover. The command
therefore reads the archive only while ENABLED exists, which is while a primary runs and this member cannot stream from it."""
import time

from .settings import PATRONI_PORT, RUN, Settings
from .tools import request, sql

ENABLED = RUN / "catch-up"
INTERVAL = 2  # seconds
PATIENCE = 10  # seconds without streaming; a switchover takes less
# PostgreSQL takes exit codes above 125 for a crash.
RESTORE_COMMAND = f'test -e {ENABLED} && PGBACKREST_ARCHIVE_ASYNC=n timeout 60 pgbackrest archive-get %f "%p" || exit 1'


def _is_stalled(settings: Settings) -> bool:
    status, member = request("127.0.0.1", PATRONI_PORT, "/primary")
    if status == 200 or not isinstance(member, dict) or member.get("replication_state") == "streaming":
        return False
    return any(request(peer, PATRONI_PORT, "/primary")[0] == 200 for peer in settings.peers)


def watch(settings: Settings) -> None:
    healthy_at = time.monotonic()
    while True:
        if not _is_stalled(settings):
            healthy_at = time.monotonic()
            ENABLED.unlink(missing_ok=True)
        elif time.monotonic() - healthy_at > PATIENCE:
            ENABLED.touch()
        time.sleep(INTERVAL)


def renew_lost_slots(settings: Settings) -> None:
    """On the primary. A slot that has exceeded max_slot_wal_keep_size never retains WAL again."""
    lost = sql("select slot_name from pg_replication_slots where wal_status = 'lost' and slot_type = 'physical' and not active").split()
    for slot in {peer.replace("-", "_") for peer in settings.peers}.intersection(lost):
        sql(f"select pg_drop_replication_slot('{slot}'), pg_create_physical_replication_slot('{slot}', true)")
