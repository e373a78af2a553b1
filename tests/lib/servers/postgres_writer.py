"""Clients that add rows to a PostgreSQL wherever it runs, and remember those that it has acknowledged."""
import itertools
import subprocess
import threading
from typing import NamedTuple, Optional

PSQL = "/usr/lib/postgresql/15/bin/psql"
# A restore makes the database anew, so this tells rows that were written before it from later ones.
DATABASE = "(select system_identifier from pg_control_system()) || '/' || (select oid from pg_database where datname = current_database())"


class Row(NamedTuple):
    number: int
    database: str
    address: str


def query(address: str, sql: str) -> Optional[str]:
    """None: the database did not answer, or refused."""
    try:
        done = subprocess.run([PSQL, f"host={address} user=postgres connect_timeout=2 sslmode=disable", "-XqAt", "-v", "ON_ERROR_STOP=1", "-c", sql],
                              capture_output=True, text=True, timeout=10, check=False)
    except subprocess.TimeoutExpired:
        return None
    return done.stdout.strip() if done.returncode == 0 else None


class Writer:
    """One client for each address, so that a second database would take rows too."""

    def __init__(self, addresses: list[str]) -> None:
        self.rows: list[Row] = []
        self._numbers = itertools.count(1)
        self._ending = threading.Event()
        self._threads = [threading.Thread(target=self._write, args=(address,)) for address in addresses]

    def _write(self, address: str) -> None:
        while True:
            number = next(self._numbers)
            database = query(address, f"insert into orders values ({number}) returning {DATABASE}")
            if database:
                self.rows.append(Row(number, database, address))
            if self._ending.wait(0.1 if database else 0.5):
                return

    def __enter__(self) -> "Writer":
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ending.set()
        for thread in self._threads:
            thread.join()
