"""What many viewers of one service's log cost the agent. Two instances write 10 lines per second each."""
import contextlib
import http.client
import selectors
import time

from figures import run_seconds
from orca import APP, Cluster
from rounds import spread, target

VIEWERS = 50
ROUNDS, SECONDS = 7, 2
SERVICE = f"""
[[service]]
name = "web"
image = "{APP}"
port = 8080
replicas = 2
[service.deploy]
min_ready = "100ms"
[service.env]
LOG_LINES = "100000"
LOG_LEN = "99"
LOG_KBPS = "1"
"""


def follow(cluster):
    connection = http.client.HTTPConnection(cluster.address, cluster.ports["api"], timeout=30)
    connection.request("GET", "/api/v1/services/web/logs?follow=true&tail=200", headers={"Authorization": f"Bearer {cluster.token()}"})
    assert connection.getresponse().status == 200
    return connection


def agent_percent(cluster):
    """The agent's CPU usage in percent of a core."""
    agent, percent = cluster.pid("agent"), []
    with contextlib.ExitStack() as stack:
        ready = stack.enter_context(selectors.DefaultSelector())
        for _ in range(VIEWERS):
            ready.register(stack.enter_context(contextlib.closing(follow(cluster))).sock, selectors.EVENT_READ)

        for _ in range(ROUNDS + 1):
            got = dict.fromkeys(ready.get_map(), 0)
            before, began = run_seconds(agent), time.monotonic()
            while time.monotonic() < began + SECONDS:
                for key, _ in ready.select(0.05):
                    got[key.fd] += len(key.fileobj.recv(1 << 16))
            percent.append((run_seconds(agent) - before) / (time.monotonic() - began) * 100)
            assert min(got.values()) > 1000 * SECONDS, "a viewer got less than half of the lines"
    return spread(percent[1:])  # the first round includes the history


def main():
    with Cluster() as cluster:
        cluster.deploy("bench", SERVICE)
        return {"targets": [target(f"{VIEWERS} viewers of one log, % of a core in the agent", agent_percent(cluster), 3)]}
