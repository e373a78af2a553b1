"""Validates POSTGRES_PARAMETERS. Patroni only logs an invalid setting, and starts PostgreSQL without it."""
import os
import pathlib
import re
import tempfile

from .settings import DATA, Failure, Settings, variable
from .tools import attempt

# Patroni ignores values outside these limits, and any value of a managed parameter.
MINIMUMS = {"max_connections": "25", "max_wal_senders": "3", "wal_keep_size": "16MB", "max_locks_per_transaction": "32", "max_replication_slots": "4",
            "max_worker_processes": "2"}
CHOICES = {"port": ["5432"], "listen_addresses": ["*", "0.0.0.0"], "hot_standby": ["on"], "wal_level": ["replica", "logical"]}
MANAGED_PREFIXES = ("archive_cleanup_command", "cluster_name", "config_file", "data_directory", "include", "primary_", "recovery_end_command",
                    "recovery_min_apply_delay", "recovery_target", "restore_command")
LIBRARY_LISTS = ("shared_preload_libraries", "session_preload_libraries", "local_preload_libraries")
LIST_ITEM = r'\s*(?:"((?:[^"]|"")*)"\s*|([^\s",][^,]*))'


def _invalid(cause: str) -> Failure:
    return Failure(f"POSTGRES_PARAMETERS is invalid: {cause}")


def effective_value(name: str, parameters: dict[str, str]) -> str:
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


def _libraries(name: str, value: str) -> list[str]:
    if value and not re.fullmatch(f"{LIST_ITEM}(?:,{LIST_ITEM})*", value):  # PostgreSQL would load none of them
        raise _invalid(f"set {name} to a comma-separated list of libraries")
    return [quoted.replace('""', '"') or plain.rstrip() for quoted, plain in re.findall(LIST_ITEM, value)]


def _library_files(library: str, search_path: str, libdir: str) -> list[pathlib.Path]:
    """Returns the files that PostgreSQL tries to load."""
    paths = [library] if "/" in library else [f"{directory}/{library}" for directory in search_path.split(":")]
    return [DATA / (re.sub(r"^\$libdir(?=/)", libdir, path) + suffix) for path in paths for suffix in ("", ".so")]


def _check_libraries(name: str, parameters: dict[str, str]) -> None:
    """`postgres -C` loads no libraries. A missing one fails every start or connection, which Patroni retries forever."""
    libdir = f"/usr/lib/postgresql/{variable('PG_MAJOR')}/lib"
    search_path = "$libdir/plugins" if name == "local_preload_libraries" else effective_value("dynamic_library_path", parameters)
    for library in _libraries(name, effective_value(name, parameters)):
        if not any(map(os.path.isfile, _library_files(library, search_path, libdir))):
            raise _invalid(f'library "{library}" in {name} was not found: correct the name, or install it in the image')


def check(settings: Settings) -> None:
    parameters = settings.parameters
    effective_value("port", parameters)  # PostgreSQL validates all of them

    for name in map(str.lower, parameters):
        if name.startswith(MANAGED_PREFIXES) or (settings.peers and name == "synchronous_standby_names"):
            raise _invalid(f"remove {name}, which Patroni manages")
        if name in MINIMUMS and int(effective_value(name, parameters)) < int(effective_value(name, MINIMUMS)):
            raise _invalid(f"set {name} to at least {MINIMUMS[name]}")
        if name in CHOICES and effective_value(name, parameters) not in CHOICES[name]:
            raise _invalid(f"set {name} to {' or '.join(CHOICES[name])}")
        if name in LIBRARY_LISTS:
            _check_libraries(name, parameters)
