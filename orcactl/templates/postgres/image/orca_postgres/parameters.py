"""Validates POSTGRES_PARAMETERS. Patroni only logs an invalid setting, and starts PostgreSQL without it."""
import pathlib
import re
import tempfile

from .settings import Failure
from .tools import run

# Patroni replaces other values with its defaults. Numbers are in each parameter's base unit.
MINIMUMS = {"max_connections": 25, "max_wal_senders": 3, "wal_keep_size": 16, "max_locks_per_transaction": 32, "max_replication_slots": 4,
            "max_worker_processes": 2}
CHOICES = {"port": ["5432"], "listen_addresses": ["*"], "hot_standby": ["on"], "wal_level": ["replica", "logical"]}


def _effective_value(name: str, parameters: dict[str, str]) -> str:
    """Returns one value in PostgreSQL's canonical form. Fails if PostgreSQL rejects any of the parameters."""
    with tempfile.TemporaryDirectory() as directory:
        quoted = {key: value.replace("\\", "\\\\").replace("'", "''") for key, value in parameters.items()}
        pathlib.Path(directory, "postgresql.conf").write_text("".join(f"{key} = '{value}'\n" for key, value in quoted.items()))
        pathlib.Path(directory, "postgresql.auto.conf").touch()

        try:
            return run("postgres", "-C", name, "-D", directory, "--log_line_prefix=")
        except Failure as error:
            cause = re.sub(r'^postgres: |LOG: |HINT: | in file "\S+" line \d+| FATAL: configuration file .*', "", str(error))
            raise Failure(f"POSTGRES_PARAMETERS is invalid: {cause}") from None


def check(parameters: dict[str, str]) -> None:
    _effective_value("port", parameters)

    for name in map(str.lower, parameters):
        if name in MINIMUMS and int(_effective_value(name, parameters)) < MINIMUMS[name]:
            raise Failure(f"POSTGRES_PARAMETERS is invalid: set {name} to at least {MINIMUMS[name]}")
        if name in CHOICES and _effective_value(name, parameters) not in CHOICES[name]:
            raise Failure(f"POSTGRES_PARAMETERS is invalid: set {name} to {' or '.join(CHOICES[name])}")
