"""A changed compose.yaml of ten services, by orcactl and by Docker Compose: time until done, and failed requests to the published ports."""
import http.client
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))

from figures import median, table  # noqa: E402
from orca import APP, Cluster, wait_for  # noqa: E402
from servers.ports import free_port  # noqa: E402

SERVICES = 10


def find_compose():
    for command in ([os.environ.get("ORCA_COMPOSE", "")], ["docker", "compose"], ["docker-compose"]):
        if shutil.which(command[0]) and subprocess.run([*command, "version"], capture_output=True, check=False).returncode == 0:
            return command
    return None


def write(path, ports, text):
    path.write_text("services:\n" + "".join(
        f'  web{n}:\n    image: {APP}\n    restart: unless-stopped\n    environment: {{TEXT: {text}}}\n    ports: ["{port}:8080"]\n' for n, port in enumerate(ports)))


def get(address, port):
    """The text of the answer; None when the request has failed."""
    connection = http.client.HTTPConnection(address, port, timeout=5)
    try:
        connection.request("GET", "/")
        answer = connection.getresponse()
        return answer.read().decode().strip() if answer.status == 200 else None
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


def change(path, address, ports, text, apply):
    """One client for each port asks 50 times a second, until the command has ended and every port gives the new text."""
    answers, ending = [], threading.Event()
    changed_at = {}

    def load(port):
        while not ending.wait(0.02):
            answers.append(answer := get(address, port))
            if answer == text:
                changed_at.setdefault(port, time.monotonic())

    write(path, ports, text)
    clients = [threading.Thread(target=load, args=(port,)) for port in ports]
    for client in clients:
        client.start()
    try:
        began = time.monotonic()
        apply()
        done = time.monotonic() - began
        wait_for(lambda: len(changed_at) == len(ports), 60, message="the new text on every port")
    finally:
        ending.set()
        for client in clients:
            client.join()
    return {"done_s": done, "serving_s": max(changed_at.values()) - began, "requests": len(answers), "failed": answers.count(None)}


def measure(path, address, apply, rounds):
    ports = [free_port() for _ in range(SERVICES)]
    change(path, address, ports, "first", apply)
    runs = [change(path, address, ports, f"text{n}", apply) for n in range(rounds)]
    return {**{key: median([run[key] for run in runs]) for key in ("done_s", "serving_s")},
            **{key: sum(run[key] for run in runs) for key in ("requests", "failed")}}


def main(rounds=5):
    results, compose = {}, find_compose()
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder, "compose.yaml")
        with Cluster() as cluster:
            results["orca"] = measure(path, cluster.address, lambda: cluster.ctl("deploy", "-f", str(path), "-p", "bench", timeout=300), rounds)
        if compose:
            command = [*compose, "-f", str(path), "-p", f"orca-bench-{os.getpid()}"]
            try:
                results["compose"] = measure(path, "127.0.0.1", lambda: subprocess.run([*command, "up", "-d"], capture_output=True, check=True, timeout=300), rounds)
            finally:
                subprocess.run([*command, "down"], capture_output=True, check=False, timeout=300)
    table(f"a changed compose.yaml of {SERVICES} services", ["", "until done (s)", "until all serve it (s)", "requests", "failed"],
          [[name, f"{r['done_s']:.1f}", f"{r['serving_s']:.1f}", str(r["requests"]), str(r["failed"])] for name, r in results.items()])
    if not compose:
        print("  Docker Compose is skipped: there is no `docker compose`, no docker-compose on the PATH, and no ORCA_COMPOSE")
    return {**results, "aim_failed": 0, "rounds": rounds}


if __name__ == "__main__":
    print(json.dumps(main(*map(int, sys.argv[1:])), indent=2))
