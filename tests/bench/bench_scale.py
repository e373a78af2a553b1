"""Masters with thousands of nodes: tests/bench/programs/hollow.c plays the agents. NODES of the environment, 5,000 without it."""
import http.client
import json
import os
import resource
import subprocess
import time

from figures import pss_bytes, run_seconds, table
from orca import APP, ROOT, Cluster, wait_for

NODES = int(os.environ.get("NODES", "5000"))
REPLICAS, SERVICES = 10000, 4000
EACH = 100  # a process looks at all of its connections at each event
IDLE_SECONDS = 30
MASTER = ("store", "apiserver", "scheduler")
SERVICE = f"""
[[service]]
name = "web"
image = "{APP}"
port = 8080
replicas = REPLICAS
[service.resources]
memory = "64Mi"
[service.deploy]
min_ready = "0s"
timeout = "10m"
"""


def join_all(cluster, lines):
    connection = http.client.HTTPConnection(cluster.address, cluster.ports["api"], timeout=60)
    headers = {"Authorization": f"Bearer {cluster.token()}", "Content-Type": "application/json"}
    for line in lines:
        name, address, key = line.split()
        # Only agents are played: the others' keys only have to be keys.
        keys = {"agent": key, "proxy": key[:-5] + "00001", "keeper": key[:-5] + "00002"}
        connection.request("POST", "/api/v1/cluster/join", json.dumps({"name": name, "address": address, "keys": keys}), headers)
        reply = connection.getresponse()
        body = reply.read()
        assert reply.status == 200, body


def used(cluster):
    return {d: run_seconds(cluster.pid(d)) for d in MASTER}


def agents(cluster: Cluster) -> int:
    lines = cluster.api("GET", "/metrics", timeout=60).text.splitlines()
    return sum(int(line.split()[-1]) for line in lines if line.startswith("orca_gateway_agents"))


def main():
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    results, rows, players = {}, [], []
    with Cluster() as c:
        key = (c.run / "keys/apiserver.pub").read_text().strip()
        try:
            began = time.monotonic()
            for first in range(0, NODES, EACH):
                player = subprocess.Popen([ROOT / "build/tests/bench/programs/hollow", str(first), str(min(EACH, NODES - first)), f"tcp://{c.address}:{c.ports['gateway']}", key],
                                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
                players.append(player)
                join_all(c, [player.stdout.readline() for _ in range(min(EACH, NODES - first))])
            joined = time.monotonic() - began
            for player in players:
                player.stdin.write("go\n")
                player.stdin.flush()

            def ready():
                return sum(n["state"] == "ready" for n in c.api("GET", "/api/v1/nodes", timeout=60).json()["nodes"])
            wait_for(lambda: ready() == NODES + 1, min(300, 20 + NODES / 20), every=2, message="all nodes are ready")
            connected = time.monotonic() - began - joined
            time.sleep(15)
            before = used(c)
            time.sleep(IDLE_SECONDS)
            idle = {d: (value - before[d]) / IDLE_SECONDS * 100 for d, value in used(c).items()}
            memory = {d: pss_bytes(c.pid(d)) / 1e6 for d in MASTER}
            c.ctl("node", "drain", "n1")  # which would make real containers
            before, began = used(c), time.monotonic()
            c.write("bench", SERVICE.replace("REPLICAS", str(REPLICAS)))
            c.ctl("deploy", "--no-wait", cwd=c.infra)
            wait_for(lambda: c.api("GET", "/api/v1/services/web?project=bench", timeout=60).json()["service"]["ready_replicas"] >= REPLICAS, 120, every=0.5, message="all instances run")
            took = time.monotonic() - began
            busy = {d: value - before[d] for d, value in used(c).items()}
            c.write("many", "".join(f'[[service]]\nname = "s{i}"\nimage = "{APP}"\nport = 8080\n' for i in range(SERVICES // 4)))
            began = time.monotonic()
            c.ctl("plan", cwd=c.infra, timeout=120)
            quarter = time.monotonic() - began
            c.write("many", "".join(f'[[service]]\nname = "s{i}"\nimage = "{APP}"\nport = 8080\n' for i in range(SERVICES)))
            began = time.monotonic()
            c.ctl("plan", cwd=c.infra, timeout=120)
            plan = time.monotonic() - began
            began = time.monotonic()
            c.ctl("deploy", "--no-wait", cwd=c.infra, timeout=120)
            stored = time.monotonic() - began
            wait_for(lambda: f"{SERVICES + 1} services, {SERVICES + REPLICAS} of {SERVICES + REPLICAS} instances" in c.ctl("status", timeout=60).stdout, 300, every=1, message="all services run")
            many = time.monotonic() - began
            began = time.monotonic()
            c.kill("apiserver")
            time.sleep(1)
            wait_for(lambda: agents(c) == NODES + 1, 120, every=1, message="all agents are back")
            back, lost = time.monotonic() - began, NODES - ready()  # n1 is drained
        finally:
            for player in players:
                player.kill()
                player.wait()
    for d in MASTER:
        rows.append([f"orca-{d}", f"{idle[d]:.1f}", f"{memory[d]:.0f}", f"{busy[d]:.2f}"])
    rows.append(["together", f"{sum(idle.values()):.1f}", f"{sum(memory.values()):.0f}", f"{sum(busy.values()):.1f}"])
    table(f"{NODES} nodes: joined in {joined:.0f} s, ready after {connected:.0f} s; {REPLICAS} instances ready in {took:.1f} s", ["one master", "idle, % of a core", "MB", "s of CPU to place"], rows)
    print(f"  {SERVICES} new services of one project: plan {plan:.2f} s (a quarter of them: {quarter:.2f} s), deploy stored after {stored:.1f} s, all ready after {many:.1f} s")
    print(f"  the apiserver is killed: all agents are back after {back:.0f} s; {lost} nodes count as unreachable")
    results[NODES] = {"back_s": back, "plan_s": plan, "stored_s": stored, "many_s": many, "join_s": joined, "connect_s": connected, "idle_percent": idle, "pss_mb": memory, "deploy_s": took, "deploy_cpu_s": busy}
    return results
