"""Repeated checkpoints of a busy PostgreSQL database of 1 GB: the longest wait of a client that updates random rows."""
import concurrent.futures
import json
import random
import subprocess
import threading
import time

from databases.engines import PASSWORD, Database
from databases.large_table import ROWS, create_large_table
from figures import median, table
from orca import Cluster

ROUNDS = 5


def deploy(c: Cluster, database: Database, version: int) -> None:
    web = (f'[[service]]\nname = "web"\nimage = "{database.image}"\nentrypoint = ["sleep"]\ncommand = ["{86400 + version}"]\nstop_signal = "SIGKILL"\n'
           'depends_on = ["db"]\ndeploy = { checkpoint = true, min_ready = "0s" }\n')
    c.deploy("shop", database.service() + web, timeout=600)


def longest_commit(database: Database, stop: threading.Event) -> float:
    """The client runs in its own container, so it is not paused. It commits about 100 times a second."""
    command = ["docker", "run", "--rm", "-i", f"--network=container:{database.container()['Id']}", f"--env=PGPASSWORD={PASSWORD}", "--entrypoint=psql",
               database.image, "-h", "127.0.0.1", "-U", "postgres", "-XqAt", "-v", "ON_ERROR_STOP=1"]
    waits = []
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        assert client.stdin and client.stdout
        while not stop.wait(0.01):
            began = time.monotonic()
            print(f"update t set n = n + 1 where id = {random.randint(1, ROWS)} returning n;", file=client.stdin, flush=True)
            assert client.stdout.readline(), "the client lost its connection"
            waits.append(time.monotonic() - began)
    return max(waits[1:])  # the first includes the client's start


def measure(c: Cluster, database: Database, version: int) -> tuple[float, float]:
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        longest = pool.submit(longest_commit, database, stop)
        try:
            time.sleep(3)
            began = time.monotonic()
            deploy(c, database, version)
            duration = time.monotonic() - began
        finally:
            stop.set()
        return longest.result(60), duration


def main() -> dict[str, float]:
    with Cluster() as c:
        database = Database(c, "postgres", "db")
        deploy(c, database, 0)
        create_large_table(database)

        waits, durations = zip(*(measure(c, database, version) for version in range(1, ROUNDS + 2)))
        assert c.api("GET", "/api/v1/checkpoints").json()["checkpoints"], "the deploys took no checkpoint"

    result = {"first_pause_s": waits[0], "pause_s": median(waits[1:]), "longest_pause_s": max(waits[1:]), "deploy_s": median(durations[1:])}
    table("Checkpoints of a busy 1 GB PostgreSQL: the client's longest wait (aim: 1 s)", ["first", "repeated, median", "repeated, longest", "whole deploy"],
          [[f"{seconds:.2f} s" for seconds in result.values()]])
    return result


if __name__ == "__main__":
    print(json.dumps(main()))
