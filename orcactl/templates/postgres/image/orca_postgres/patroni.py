"""Patroni's configuration, and its REST API."""
import base64
import json
import subprocess
import sys
import threading
from typing import Any, Iterable

from .etcd import LOCAL_PORT
from .settings import DATA, PATRONI_PORT, RUN, SOCKETS, Failure, Settings, derived, variable
from .tools import request, sql, write

READY_LAG = 16 << 20  # bytes of WAL
REWIND_FUNCTIONS = ("pg_ls_dir(text, boolean, boolean)", "pg_stat_file(text, boolean)", "pg_read_binary_file(text)",
                    "pg_read_binary_file(text, bigint, bigint, boolean)")


def shared_configuration(settings: Settings) -> dict[str, Any]:
    """What Patroni keeps in etcd."""
    return {
        "ttl": 20, "loop_wait": 2, "retry_timeout": 9,  # Patroni's shortest lease; loop_wait + 2 * retry_timeout must fit into it
        "primary_start_timeout": 0,  # a replica takes over sooner than a crashed primary recovers
        "synchronous_mode": "quorum" if settings.peers else False, "synchronous_mode_strict": bool(settings.peers),
        "failsafe_mode": True,  # without etcd, the primary goes on while it reaches all members
        "member_slots_ttl": 7 * 86400,  # max_slot_wal_keep_size bounds what an absent member costs
        "postgresql": {"use_pg_rewind": True, "parameters": {"max_slot_wal_keep_size": "4GB", "wal_log_hints": "on"} | settings.parameters},
    }


def _password(user: str) -> str:
    return derived(f"password of {user}").hex()


def _pass_log_on(lines: Iterable[bytes]) -> None:
    """Without the line that Patroni repeats every two seconds."""
    last = b""
    for line in lines:
        state = line.partition(b" INFO: no action. ")[2]
        if not state or state != last:
            sys.stdout.buffer.write(line)
            sys.stdout.buffer.flush()
        last = state or last


def start(settings: Settings, archive_parameters: dict[str, str], restore_command: str) -> "subprocess.Popen[bytes]":
    users = {"superuser": {"username": "postgres", "password": variable("POSTGRES_PASSWORD")},
             "replication": {"username": "replicator", "password": _password("replicator")},
             "rewind": {"username": "rewinder", "password": _password("rewinder")}}
    write(RUN / "patroni.yml", json.dumps({
        "scope": settings.service, "name": settings.name, "watchdog": {"mode": "off"},
        "etcd3": {"hosts": f"127.0.0.1:{LOCAL_PORT}", "use_proxies": True},
        "restapi": {"listen": f"0.0.0.0:{PATRONI_PORT}", "connect_address": f"{settings.name}:{PATRONI_PORT}",
                    "authentication": {"username": "member", "password": _password("patroni")}},
        "bootstrap": {"dcs": shared_configuration(settings), "initdb": [{"encoding": "UTF8"}, "data-checksums"]},
        "postgresql": {
            "listen": "*:5432", "connect_address": f"{settings.name}:5432", "data_dir": str(DATA), "pgpass": str(RUN / "pgpass"),
            "authentication": users, "use_unix_socket": True, "use_unix_socket_repl": True, "basebackup": {"checkpoint": "fast"},
            "remove_data_directory_on_rewind_failure": True,  # Patroni never retries a rewind; it copies the healthy primary instead
            "recovery_conf": {"restore_command": restore_command} if restore_command else {},
            "pg_hba": ["local all all trust", "local replication all trust", "host replication replicator all scram-sha-256",
                       "host all all all scram-sha-256"],
            "parameters": {"unix_socket_directories": str(SOCKETS), "wal_receiver_timeout": "10s", "wal_sender_timeout": "10s",
                           "wal_retrieve_retry_interval": "500ms"} | archive_parameters | settings.parameters,
        },
    }))
    process = subprocess.Popen(["patroni", str(RUN / "patroni.yml")], stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    threading.Thread(target=_pass_log_on, args=(process.stdout,), daemon=True).start()
    return process


def call(path: str, body: Any = None, method: str = "", timeout: float = 2) -> tuple[int, Any]:
    login = base64.b64encode(f"member:{_password('patroni')}".encode()).decode()
    return request("127.0.0.1", PATRONI_PORT, path, body, method=method, timeout=timeout, headers={"Authorization": f"Basic {login}"})


def is_primary() -> bool:
    return call("/primary")[0] == 200


def why_leader_is_not_ready(state: str, role: str) -> str:
    """/primary succeeds whenever Patroni has the leader lock, even if PostgreSQL is down or still in recovery."""
    if state not in ("running", "unknown"):  # unknown: Patroni's query failed, but the last known state is running
        return f"PostgreSQL is not accepting connections (state: {state})"
    return "" if role == "primary" else "the member has the leader lock, but PostgreSQL is not accepting writes yet"


def why_not_ready() -> str:
    status, member = call("/primary")
    if status == 200 and isinstance(member, dict):
        return why_leader_is_not_ready(member["state"], member["role"])

    status, member = call(f"/replica?lag={READY_LAG}")
    if not isinstance(member, dict):
        return "Patroni is not responding"
    if member.get("replication_state") != "streaming":
        return f"PostgreSQL is {member.get('state')} and is not receiving WAL from a primary"
    return "" if status == 200 else "catching up with the primary"


def switch_over(leader: str, candidate: str, timeout: float) -> None:
    sql("checkpoint", timeout=timeout)  # while clients are served; the one at the shutdown is short then
    status, answer = call("/switchover", {"leader": leader} | ({"candidate": candidate} if candidate else {}), timeout=timeout)
    if status != 200:
        raise Failure(f"the Patroni switchover failed: {answer}")


def apply_settings(settings: Settings) -> bool:
    """On the primary. A database that was restored or loaded from a dump has other members' passwords, or lacks their users.
    False: its promotion has not ended yet."""
    if sql("select pg_is_in_recovery()") == "t":
        return False
    for user, right in (("replicator", "replication"), ("rewinder", "")):
        verb = "alter" if sql(f"select 1 from pg_roles where rolname = '{user}'") else "create"
        sql(f"{verb} role {user} login {right} password '{_password(user)}'")
    sql(f"grant execute on function {', '.join(REWIND_FUNCTIONS)} to rewinder")
    status, answer = call("/config", shared_configuration(settings), "PUT", 10)
    if status != 200:
        raise Failure(f"failed to update the Patroni configuration: {answer}")
    return True
