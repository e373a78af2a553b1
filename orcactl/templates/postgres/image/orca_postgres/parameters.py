"""Validates POSTGRES_PARAMETERS. Patroni only logs an invalid setting, and starts PostgreSQL without it."""
import pathlib
import re
import tempfile

from .settings import Failure, Settings
from .tools import attempt

# Patroni ignores values outside these limits, and any value of a managed parameter.
MINIMUMS = {"max_connections": "25", "max_wal_senders": "3", "wal_keep_size": "16MB", "max_locks_per_transaction": "32", "max_replication_slots": "4",
            "max_worker_processes": "2"}
CHOICES = {"port": ["5432"], "listen_addresses": ["*", "0.0.0.0"], "hot_standby": ["on"], "wal_level": ["replica", "logical"]}
MANAGED_PREFIXES = ("archive_cleanup_command", "cluster_name", "config_file", "data_directory", "include", "primary_", "recovery_end_command",
                    "recovery_min_apply_delay", "recovery_target", "restore_command")


def _invalid(cause: str) -> Failure:
    return Failure(f"POSTGRES_PARAMETERS is invalid: {cause}")


def _effective_value(name: str, parameters: dict[str, str]) -> str:
    """Returns one value in PostgreSQL's canonical form. Fails if PostgreSQL rejects any of the parameters."""
    quoted = {key: value.replace("\\", "\\\\").replace("'", "''") for key, value in parameters.items()}
    with tempfile.TemporaryDirectory() as directory:
        pathlib.Path(directory, "postgresql.conf").write_text("".join(f"{key} = '{value}'\n" for key, value in quoted.items()))
        pathlib.Path(directory, "postgresql.auto.conf").touch()
        postgres = attempt("postgres", "-C", name, "-D", directory, "--log_line_prefix=", "--log_min_messages=warning", "--log_destination=stderr")

    if postgres.returncode:
        log = " ".join(postgres.stderr.split())
        raise _invalid(re.sub(r'LOG: | HINT(?=:)| in file "\S+" line \d+| FATAL: configuration file .*', "", log))
    return postgres.stdout.strip()


def check(settings: Settings) -> None:
    parameters = settings.parameters
    _effective_value("port", parameters)  # PostgreSQL validates all of them

    for name in map(str.lower, parameters):
        if name.startswith(MANAGED_PREFIXES) or (settings.peers and name == "synchronous_standby_names"):
            raise _invalid(f"remove {name}, which Patroni manages")
        if name in MINIMUMS and int(_effective_value(name, parameters)) < int(_effective_value(name, MINIMUMS)):
            raise _invalid(f"set {name} to at least {MINIMUMS[name]}")
        if name in CHOICES and _effective_value(name, parameters) not in CHOICES[name]:
            raise _invalid(f"set {name} to {' or '.join(CHOICES[name])}")
