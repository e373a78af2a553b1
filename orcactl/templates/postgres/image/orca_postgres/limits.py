"""Applies the settings that must be at least as high on a replica as on its primary.

Patroni starts every member as a replica, with at least the values in pg_control, and a promotion keeps them. Only a restart of the running primary
lowers them. That restart directly follows a promotion, which has interrupted the clients anyway."""
import json
import re
import time

from . import archive, parameters, patroni
from .settings import DATA, Failure, Settings
from .tools import attempt, run, say, sql

DEFAULTS = {"max_connections": 100, "max_locks_per_transaction": 64, "max_prepared_transactions": 0, "max_wal_senders": 10, "max_worker_processes": 8}
RESTART_WINDOW = 30  # seconds after a promotion
RESTART_TIMEOUT = 60  # seconds; without it, Patroni applies primary_start_timeout and fails over at once


def _exceeding(values: dict[str, int], bounds: dict[str, int]) -> list[str]:
    return [name for name, bound in bounds.items() if values.get(name, 0) > bound]


def _recorded() -> dict[str, int]:
    """Returns the primary's values from pg_control. Empty: the member has no data."""
    found = re.findall(r"(?m)^(max_\w+) setting: +(\d+)$", attempt("pg_controldata", str(DATA)).stdout)
    return {name.replace("xact", "transaction"): int(value) for name, value in found}


def _wanted(settings: Settings) -> dict[str, int]:
    names = DEFAULTS.keys() & map(str.lower, settings.parameters)
    return DEFAULTS | {name: int(parameters.effective_value(name, settings.parameters)) for name in names}


def too_high(settings: Settings) -> list[str]:
    return _exceeding(_recorded(), _wanted(settings))


def _patroni_has_loaded(settings: Settings) -> bool:
    try:
        return bool(json.loads((DATA / "patroni.dynamic.json").read_text()) == patroni.shared_configuration(settings))
    except (FileNotFoundError, ValueError):
        return False


def _restart(role: str) -> bool:
    """Returns False if the refusal is temporary."""
    status, response = patroni.call("/restart", {"role": role, "timeout": RESTART_TIMEOUT}, timeout=2 * RESTART_TIMEOUT)
    if status == 200:
        return True
    if "already in progress" in str(response):
        return False

    # For up to loop_wait after a promotion, Patroni's internal role is "promoted", which no request can match.
    if role == "primary" and "conditions are not satisfied" in str(response) and patroni.is_primary():
        return False
    raise Failure(f"Patroni did not restart PostgreSQL: {response}")


def lower(settings: Settings, deadline: float) -> None:
    """On the primary, after patroni.apply_settings(). No restart starts after the deadline."""
    if int(sql("select count(*) from pg_prepared_xacts")) > _wanted(settings)["max_prepared_transactions"]:
        raise Failure("more transactions are prepared than max_prepared_transactions allows")
    if archive.is_wanted():  # a shutdown refuses clients while it waits for an unreachable archive
        run("pgbackrest", "repo-ls", timeout=10)

    while time.monotonic() < deadline:
        if _patroni_has_loaded(settings) and _restart("primary"):
            return
        time.sleep(0.2)
    raise Failure(f"the restart could not start within {RESTART_WINDOW} s of the promotion")


def follow_primary() -> None:
    """On a replica with paused WAL replay. If the cause is a primary with higher values, only a restart resumes the replay."""
    running = sql("".join(f"show {name};" for name in DEFAULTS)).split()
    names = _exceeding(_recorded(), dict(zip(DEFAULTS, map(int, running))))
    if not names:
        return

    say(f"restarting PostgreSQL, because the primary has a higher {', '.join(names)}")
    _restart("replica")
