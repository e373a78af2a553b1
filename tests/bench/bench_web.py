"""What open pages of the web page cost the apiserver: the requests of each kind of page, at the page's own pace (REFRESH_MS in orca-apiserver/web/src/main.ts)."""
import http.client
import selectors
import time

from figures import pss_bytes, run_seconds, table
from orca import APP, Cluster, wait_for

PAGES = 50
SECONDS = 20
REFRESH = 5
LINES_A_SECOND = 10
SERVICE = f"""
[[service]]
name = "web"
image = "{APP}"
port = 8080
replicas = 2
[service.deploy]
min_ready = "100ms"
[service.env]
LOG_LINES = "{LINES_A_SECOND * 600}"
LOG_LEN = "99"
LOG_KBPS = "{LINES_A_SECOND // 10}"
"""
LOG = "/api/v1/services/web/logs?follow=true&tail=200"
EVENTS = "/api/v1/events?follow=true"
OVERVIEW = ["/api/v1/status"]
OF_A_SERVICE = ["/api/v1/services/web?project=bench", "/api/v1/services/web/history?project=bench", "/api/v1/metrics/history?service=bench%2Fweb&project=bench&since=1h"]


class Page:
    """One browser's connections: an open stream, and one that asks again every few seconds."""

    def __init__(self, cluster, token, stream, again):
        self.headers = {"Authorization": f"Bearer {token}", "Accept": "text/event-stream"}
        self.where, self.again = (cluster.address, cluster.ports["api"]), again
        self.stream = http.client.HTTPConnection(*self.where, timeout=30)
        self.stream.request("GET", stream, headers=self.headers)
        self.reply = self.stream.getresponse()
        assert self.reply.status == 200, self.reply.read()
        self.requests = http.client.HTTPConnection(*self.where, timeout=30)

    def refresh(self):
        for path in self.again:
            self.requests.request("GET", path, headers={**self.headers, "Accept": "application/json"})
            reply = self.requests.getresponse()
            assert reply.status == 200, reply.read()
            reply.read()

    def close(self):
        self.stream.close()
        self.requests.close()


def cost(cluster, count, stream, again):
    """(share of a core in percent, the agent's, bytes that the streams got, MB of memory)"""
    api, agent = cluster.pid("apiserver"), cluster.pid("agent")
    token = cluster.ctl("token", "create", "--name", f"viewer-{time.monotonic_ns()}", "--role", "viewer").stdout.strip()
    pages = [Page(cluster, token, stream, again) for _ in range(count)]
    got = 0
    with selectors.DefaultSelector() as ready:
        for page in pages:
            page.stream.sock.setblocking(False)
            ready.register(page.stream.sock, selectors.EVENT_READ)
        end = time.monotonic() + 3  # what was written before is not counted
        began, before, refreshed = None, (0.0, 0.0), 0
        while (now := time.monotonic()) < end:
            for key, _ in ready.select(0.05):
                got += len(key.fileobj.recv(1 << 16))
            if began is None and now > end - 0.1:
                began, before, got, end = now, (run_seconds(api), run_seconds(agent)), 0, now + SECONDS
            while began and again and refreshed < (now - began) / REFRESH * count:  # spread over the interval, as browsers are
                pages[refreshed % count].refresh()
                refreshed += 1
        took = time.monotonic() - began
        used = [(run_seconds(pid) - then) / took * 100 for pid, then in zip((api, agent), before)]
    memory = pss_bytes(api) / 1e6
    for page in pages:
        page.close()
    return *used, got, memory


def main():
    results, rows = {}, []
    with Cluster() as c:
        c.deploy("bench", SERVICE)
        wait_for(lambda: len(c.running("bench/web")) == 2, 30)
        cases = {"nobody": (0, "", []), f"{PAGES} logs of 2 instances, {2 * LINES_A_SECOND} lines a second": (PAGES, LOG, []), "1 page of services": (1, EVENTS, OVERVIEW),
                 f"{PAGES} pages of services": (PAGES, EVENTS, OVERVIEW), f"{PAGES} pages of a service with graphs": (PAGES, EVENTS, OF_A_SERVICE)}
        for name, (count, stream, again) in cases.items():
            used, of_agent, got, memory = cost(c, count, stream, again)
            results[name] = {"core_percent": used, "agent_core_percent": of_agent, "stream_bytes": got, "pss_mb": memory}
            rows.append([name, f"{used:.2f}", f"{of_agent:.2f}", f"{got / 1e3 / SECONDS:.0f}", f"{memory:.1f}"])
    table(f"Open web pages, for {SECONDS} s each", ["", "% of a core", "agent's", "kB/s of streams", "MB"], rows)
    return results
