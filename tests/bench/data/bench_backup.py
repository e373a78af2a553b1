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
FILL = f"create table t(id integer primary key, v); insert into t select value, randomblob(4000) from generate_series(1, {ROWS})"
UPDATE = f"update t set v = randomblob(4000) where id = (select abs(random()) % {ROWS} + 1);"
WRITER = f"until [ -e /data/db ]; do sleep 0.1; done; while echo '{UPDATE}'; do sleep 0.02; done | sqlite3 -bail /data/db"


def paused_seconds(identity: str, since: float) -> float:
    """By Docker's own events."""
    times = docker("events", "--since", str(since), "--until", str(time.time()), "--format", "{{.TimeNano}}", "--filter", f"container={identity}",
                   "--filter", "event=pause", "--filter", "event=unpause").split()
    assert times, "the database was not paused, so it was not busy"
    return sum(int(end) - int(start) for start, end in zip(times[::2], times[1::2], strict=True)) / 1e9


def measure(c: Cluster) -> dict[str, float]:
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=f"command = {json.dumps(['sh', '-c', WRITER])}"))
    data, identity = folder_of(c, "data"), container(c)["Id"]
    subprocess.run(["sqlite3", f"{data}/new", FILL], check=True, timeout=600)
    os.rename(f"{data}/new", f"{data}/db")
    restic(c.dir / "plain", "bench", "init")

    own, plain, pauses = [], [], []
    for _ in range(2 + ROUNDS):
        began = time.time()
        c.ctl("backup", "create", "shop/db", timeout=600)
        own.append(time.time() - began)
        pauses.append(paused_seconds(identity, began))

        began = time.time()
        restic(c.dir / "plain", "bench", "backup", data)
        plain.append(time.time() - began)

    return {"pause_s": median(pauses[2:]), "longest_pause_s": max(pauses[1:]), "backup_s": median(own[2:]), "restic_s": median(plain[2:])}


def main() -> dict[str, float]:
    require("restic", "sqlite3")
    package_image(IMAGE, "sqlite3")
    try:
        with Cluster() as c:
            result = measure(c)
    finally:
        docker("rmi", "-f", IMAGE, check=False)

    row = [*(f"{seconds:.2f} s" for seconds in result.values()), f"{result['backup_s'] / result['restic_s']:.2f}"]
    table("A repeated backup of a busy 1 GB database", ["pause", "longest pause", "orca", "plain restic", "ratio"], [row])
    return result


if __name__ == "__main__":
    print(json.dumps(main()))
