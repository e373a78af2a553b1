"""Runs in a container on each node: adds rows by the name `db` and by each member's name, and notes those that were acknowledged.

The session by `db` has no time limits, like those of most applications: only a reset ends its wait."""
import itertools
import secrets
import threading
import time
from typing import Any

import psycopg2

INSERT = "insert into rows values (%s) returning substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)"


def write(host: str, pause: float, **limits: Any) -> None:
    names = (f"{run}-{number}" for run in [secrets.token_hex(6)] for number in itertools.count())
    with open("/acknowledged/rows", "a", buffering=1) as notes:
        while True:
            session = None
            try:
                session = psycopg2.connect(host=host, user="postgres", connect_timeout=2, keepalives=int(bool(limits)), **limits)
                session.autocommit = True
                while True:
                    name, began = next(names), time.time()
                    with session.cursor() as cursor:
                        cursor.execute(INSERT, [name])
                        notes.write(f"{name} {host} {int(cursor.fetchone()[0], 16)} {began} {time.time()}\n")
                    time.sleep(pause)
            except psycopg2.errors.ReadOnlySqlTransaction:
                time.sleep(1 if limits else pause)
            except psycopg2.Error:
                time.sleep(pause)
            if session:
                session.close()


for member in ("db-1", "db-2", "db-3"):
    threading.Thread(target=write, args=(member, 0.5), kwargs={"keepalives_idle": 60, "keepalives_interval": 5, "keepalives_count": 2}, daemon=True).start()
write("db", 0.1)
