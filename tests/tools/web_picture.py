#!/usr/bin/env python3
"""Writes docs/cluster/web.png and docs/cluster/web-deploy.png: the web page on a cluster with two services. `make picture` runs it."""
import contextlib
import pathlib
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/lib"))

from browser import Browser  # noqa: E402
from orca import Cluster, Loop  # noqa: E402

SERVICE = """
[[service]]
name = "{name}"
image = "orca-example/hello:1"
port = 8080
replicas = {replicas}
domain = "{name}.test"
pull = "never"
[service.deploy]
min_ready = "0s"
"""
TRAFFIC_SECONDS = 90  # the graphs have a value every 15 seconds


def main():
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster())
        cluster.deploy("shop", SERVICE.format(name="web", replicas=3) + SERVICE.format(name="api", replicas=2))
        for pause in (0.02, 0.05):
            stack.enter_context(Loop(cluster, "web.test", pause=pause))
            time.sleep(TRAFFIC_SECONDS / 2)
        page = f"http://{cluster.address}:{cluster.ports['api']}/"
        browser = stack.enter_context(Browser(cluster.dir, 1180, 760))
        browser.open(page)
        browser.fill("#token", cluster.token())
        browser.press("Enter")
        browser.click("shop/web")
        browser.sees("Revisions")
        browser.run("document.querySelector('.graphs canvas') ? true : new Promise(done => setTimeout(done, 1000))")
        time.sleep(1)  # the graphs are drawn once they have their width
        browser.picture(ROOT / "docs/cluster/web.png")
        browser.click("Edit")
        browser.sees("[service]")
        browser.run("(() => { const t = document.querySelector('textarea'); t.value = t.value.replace('replicas = 3', 'replicas = 4'); t.dispatchEvent(new Event('input')) })()")
        browser.click("Plan")
        browser.sees("as written")
        browser.picture(ROOT / "docs/cluster/web-deploy.png")


main()
