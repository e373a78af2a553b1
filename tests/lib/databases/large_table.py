"""A PostgreSQL table of 1 GB, for benchmarks."""
from databases.engines import Database

ROWS = 1 << 19  # four to a page
FILL = f"create table t (id int primary key, n int, note text); insert into t select id, 0, repeat('x', 1900) from generate_series(1, {ROWS}) id;"
DIRTY_BUFFERS = f"update t set n = 1 where id = any (array(select generate_series(1, {ROWS}, 24)));"  # so the table's file changes in every round


def create_large_table(database: Database) -> None:
    database.wait()
    for statement in (FILL, "vacuum t;", "checkpoint;"):
        database.query(statement)
    assert int(database.query("select pg_table_size('t');")[0]) >= 1 << 30
