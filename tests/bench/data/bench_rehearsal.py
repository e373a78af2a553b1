"""A rehearsal with 1 GB in PostgreSQL, beside `orcactl backup restore` of that database followed by the same migration."""
import json
import time
from typing import Any

from backups import local, settings
from databases.engines import Database
from databases.large_table import create_large_table
from figures import require, table
from orca import Cluster
from rounds import interleave, medians, ratio, target, text

ROUNDS = 3
MIGRATION = "create index by_note on t (md5(note)); drop index by_note;"


def web(database: Database) -> str:
    release = ["psql", "-h", "db", "-U", "postgres", "-c", MIGRATION]
    return (f'[[service]]\nname = "web"\nimage = "{database.image}"\nentrypoint = ["env"]\ncommand = ["sleep", "86400"]\nstop_signal = "SIGKILL"\n'
            f'depends_on = ["db"]\nenv.PGPASSWORD = "${{secrets.PASSWORD}}"\nrelease.command = {json.dumps(release)}\n')


def time_each(contestants: dict[str, Any]) -> dict[str, dict[str, float]]:
    results = {}
    for name, run in contestants.items():
        began = time.monotonic()
        run()
        results[name] = {"seconds": time.monotonic() - began}
    return results


def main() -> dict[str, Any]:
    def restore() -> None:
        database.restore(backup)
        database.query(MIGRATION)

    def rehearse() -> None:
        assert "The data was a snapshot" in c.ctl("-C", str(c.infra), "plan", "--rehearse", timeout=600).stdout

    require("restic")
    with Cluster() as c:
        database = Database(c, "postgres", "db")
        (c.infra / "cluster.toml").write_text(settings(local(c.dir / "disk")))
        c.deploy("shop", database.service(), timeout=600)
        create_large_table(database)

        backup = database.back_up()
        c.write("shop", database.service() + web(database))
        samples = interleave({"rehearsal": rehearse, "restore": restore}, ROUNDS, time_each)

    result = {f"{name}_s": medians(runs)["seconds"] for name, runs in samples.items()}
    relative = ratio(samples, "rehearsal", "restore", "seconds")
    table("A rehearsal with 1 GB in PostgreSQL", ["rehearsal", "restore and migration", "ratio"], [[*(f"{value:.1f} s" for value in result.values()), text(relative)]])
    return result | {"targets": [target("A rehearsal, relative to a restore and the migration", relative, 1.5)]}


if __name__ == "__main__":
    print(json.dumps(main()))
