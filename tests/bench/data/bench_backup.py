"""Repeated backups of a busy SQLite database in one file of 1 GB: the pause, and the duration beside plain restic on the live volume."""
import json
import os
import subprocess
import time

from backups import container, deploy, folder_of, local, restic, service, settings
from docker_images.package_image import package_image
from figures import median, require, table
from orca import Cluster, docker

IMAGE = f"orca-test/backup-bench:{os.getpid()}"
ROUNDS = 5
ROWS = 1 << 18  # of one page each
FILL = f"create table t(id integer primary key, v); insert into t select value, randomblob(4000) from generate_series(1, {ROWS}); pragma journal_mode = wal"
# The fewer rows change, the faster restic is, and the more the fixed costs of a backup weigh.
WORKLOADS = {"all rows": ROWS, "1% of the rows": ROWS // 100}


def writer(rows: int) -> str:
    """About 50 transactions a second, each of which reaches the database file."""
    update = f"update t set v = randomblob(4000) where id = (select abs(random()) % {rows} + 1); pragma wal_checkpoint;"
    script = f"until [ -e /data/db ]; do sleep 0.1; done; while echo '{update}'; do sleep 0.02; done | sqlite3 -bail /data/db >/dev/null"
    return f"command = {json.dumps(['sh', '-c', script])}"


def back_up(c: Cluster, identity: str) -> float:
    """Returns the seconds for which the container was paused, by Docker's own events."""
    with subprocess.Popen(["docker", "events", "--since", str(time.time()), "--format", "{{.TimeNano}}", "--filter", f"container={identity}",
                           "--filter", "event=pause", "--filter", "event=unpause"], stdout=subprocess.PIPE, text=True) as events:
        try:
            c.ctl("backup", "create", "shop/db", timeout=600)
        finally:
            events.terminate()
        times = events.communicate(timeout=30)[0].split()

    assert times, "the database was not paused, so it was not busy"
    return sum(int(end) - int(start) for start, end in zip(times[::2], times[1::2], strict=True)) / 1e9


def measure(c: Cluster, rows: int) -> dict[str, float]:
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=writer(rows)))
    data, identity = folder_of(c, "data"), container(c)["Id"]
    subprocess.run(["sqlite3", f"{data}/new", FILL], check=True, capture_output=True, timeout=600)
    os.rename(f"{data}/new", f"{data}/db")
    restic(c.dir / "plain", "bench", "init")

    own, plain, pauses = [], [], []
    for _ in range(1 + ROUNDS):
        began = time.time()
        pauses.append(back_up(c, identity))
        own.append(time.time() - began)

        began = time.time()
        restic(c.dir / "plain", "bench", "backup", data)
        plain.append(time.time() - began)

    return {"pause_s": median(pauses[1:]), "longest_pause_s": max(pauses[1:]), "backup_s": median(own[1:]), "restic_s": median(plain[1:])}


def main() -> dict[str, dict[str, float]]:
    require("restic", "sqlite3")
    package_image(IMAGE, "sqlite3")
    results = {}
    try:
        for name, rows in WORKLOADS.items():
            with Cluster() as c:
                results[name] = measure(c, rows)
    finally:
        docker("rmi", "-f", IMAGE, check=False)

    table("A repeated backup of a busy 1 GB database", ["updates in", "pause", "longest pause", "orca", "plain restic", "ratio"],
          [[name, *(f"{seconds:.2f} s" for seconds in r.values()), f"{r['backup_s'] / r['restic_s']:.2f}"] for name, r in results.items()])
    return results


if __name__ == "__main__":
    print(json.dumps(main()))
