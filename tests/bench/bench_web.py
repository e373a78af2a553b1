"""The web page in Chromium: the size of its first view, the time until a long list is usable, and what open pages cost the apiserver. For that, the
requests of one idle page are recorded for a minute, and repeated for many pages."""
import http.client
import selectors
import time
import urllib.parse

from bench_api import Half
from browser import Browser
from figures import median, pss_bytes, require, run_seconds, table
from orca import APP, Cluster, wait_for
from web_page import build_page, go, log_in, url

PAGES = 50
SECONDS = 20
RECORDED = 60
SERVICES = 1000
ROUNDS = 5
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
IDLE = {"overview": "overview", "list of services": "services", "service with graphs": "service/bench/web"}
# To compare with: the requests of a page that asks for all that it shows every five seconds.
POLLED = {"list of services": ["/api/v1/status"],
          "service with graphs": [f"/api/v1/services/web{part}?project=bench" for part in ("", "/history", "/explain")] + ["/api/v1/metrics/history?service=bench%2Fweb&project=bench&since=1h"]}
# From the beginning of the navigation until rows are painted, and from a key in the filter until its result is.
USABLE = """new MutationObserver((_, observer) => {
  if (!document.querySelector('main tbody tr')) return;
  observer.disconnect();
  requestAnimationFrame(() => setTimeout(() => { window.usable = performance.now() }));
}).observe(document, {childList: true, subtree: true})"""
FILTER = """new Promise(done => {
  const field = document.querySelector('main input'), began = performance.now();
  field.value = 's99';
  field.dispatchEvent(new Event('input'));
  requestAnimationFrame(() => setTimeout(() => done([performance.now() - began, document.querySelectorAll('main tbody tr').length])));
})"""


class Page:
    """One browser's connections: an open stream, and one for its other requests."""

    def __init__(self, cluster, token, stream):
        self.headers = {"Authorization": f"Bearer {token}", "Accept": "text/event-stream"}
        self.where = (cluster.address, cluster.ports["api"])
        self.stream = http.client.HTTPConnection(*self.where, timeout=30)
        self.stream.request("GET", stream, headers=self.headers)
        self.reply = self.stream.getresponse()
        assert self.reply.status == 200, self.reply.read()
        self.requests = http.client.HTTPConnection(*self.where, timeout=30)

    def ask(self, path):
        self.requests.request("GET", path, headers={**self.headers, "Accept": "application/json"})
        reply = self.requests.getresponse()
        assert reply.status == 200, reply.read()
        reply.read()

    def close(self):
        self.stream.close()
        self.requests.close()


def cost(cluster, count, stream, again):
    """`again`: the requests of a page in RECORDED seconds. Returns (share of a core in percent, the agent's, bytes that the streams got, MB of memory)"""
    api, agent = cluster.pid("apiserver"), cluster.pid("agent")
    token = cluster.ctl("token", "create", "--name", f"viewer-{time.monotonic_ns()}", "--role", "viewer").stdout.strip()
    pages = [Page(cluster, token, stream) for _ in range(count)]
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
            while began and refreshed < (now - began) / RECORDED * len(again) * count:  # spread over the time, as browsers are
                pages[refreshed % count].ask(again[refreshed % len(again)])
                refreshed += 1
        took = time.monotonic() - began
        used = [(run_seconds(pid) - then) / took * 100 for pid, then in zip((api, agent), before)]
    memory = pss_bytes(api) / 1e6
    for page in pages:
        page.close()
    return *used, got, memory


def idle_requests(b, address):
    go(b, address)
    time.sleep(1)
    b.text()  # takes the browser's events
    b.requests.clear()
    time.sleep(RECORDED + 1)
    b.text()
    return [f"{parts.path}?{parts.query}" for parts in map(urllib.parse.urlsplit, b.requests)]


def long_list():
    """With an empty cache of the browser."""
    with Half() as c, Browser(c.dir) as b:
        specs = [{"name": f"s{n}", "project": f"p{n % 20}", "image": "registry.test/app:1", "port": 8080, "domains": [f"s{n}.test"]} for n in range(SERVICES)]
        assert c.api("POST", "/api/v1/deploy", {"services": specs}, timeout=60).status == 200
        b.open(url(c))
        log_in(b, c.token())
        b.call("Network.setCacheDisabled", cacheDisabled=True)
        b.call("Page.addScriptToEvaluateOnNewDocument", source=USABLE)
        shown, filtered = [], []
        for _ in range(ROUNDS):
            b.open("about:blank")
            b.open(url(c) + "#/services")
            shown.append(wait_for(lambda: b.run("window.usable"), 30, 0.2))
            took, rows = b.run(FILTER)
            assert rows == 11, rows
            filtered.append(took)
    return median(shown), median(filtered)


def first_view(b, c):
    """The bytes of the files that the overview loads, as they are sent."""
    b.open("about:blank")
    b.open(url(c))
    b.sees("Recent changes")
    return b.run("performance.getEntries().filter(e => e.encodedBodySize && !e.name.includes('/api/')).reduce((sum, e) => sum + e.encodedBodySize, 0)")


def main():
    require("chromium")
    build_page()
    shown, filtered = long_list()
    results, rows = {"list_usable_ms": shown, "list_filter_ms": filtered}, []
    with Cluster() as c:
        c.deploy("bench", SERVICE)
        wait_for(lambda: len(c.running("bench/web")) == 2, 30)
        with Browser(c.dir) as b:
            b.open(url(c))
            log_in(b, c.token())
            results["first_view_bytes"] = first_view(b, c)
            recorded = {name: idle_requests(b, address) for name, address in IDLE.items()}
        cases = {"nobody": (0, "", []), f"{PAGES} logs of 2 instances, {2 * LINES_A_SECOND} lines a second": (PAGES, LOG, []),
                 **{f"{PAGES} pages: {name}": (PAGES, EVENTS, paths) for name, paths in recorded.items()},
                 **{f"{PAGES} pages: {name}, all polled every 5 s": (PAGES, EVENTS, paths * (RECORDED // 5)) for name, paths in POLLED.items()}}
        for name, (count, stream, again) in cases.items():
            used, of_agent, got, memory = cost(c, count, stream, again)
            results[name] = {"requests_a_minute": len(again), "core_percent": used, "agent_core_percent": of_agent, "stream_bytes": got, "pss_mb": memory}
            rows.append([name, str(len(again)), f"{used:.2f}", f"{of_agent:.2f}", f"{got / 1e3 / SECONDS:.0f}", f"{memory:.1f}"])
    table("The web page", ["", ""], [["first view, compressed", f"{results['first_view_bytes'] / 1e3:.1f} kB"], [f"list of {SERVICES} services usable after", f"{shown:.0f} ms"],
                                     ["its filter answers after", f"{filtered:.0f} ms"]])
    table(f"Open web pages, for {SECONDS} s each", ["", "requests a minute", "% of a core", "agent's", "kB/s of streams", "MB"], rows)
    return results
