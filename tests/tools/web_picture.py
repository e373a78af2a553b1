#!/usr/bin/env python3
"""Pictures of the web page. Without arguments: docs/cluster/web.png and docs/cluster/web-deploy.png, as `make picture` does.

With a FOLDER: every page of routes.ts with its tabs, as STATE-PAGE-WIDTH-THEME.png, on a cluster that is empty, then full, then broken. It prints what
axe-core finds, and pages that are wider than the screen."""
import argparse
import contextlib
import pathlib
import re
import signal
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests/lib"), str(ROOT / "tests/integration/web")]

from browser import Browser  # noqa: E402
from orca import Cluster, Loop  # noqa: E402
from web_demo import FORMS, NAMES, damage, fill  # noqa: E402
from web_page import addresses, axe_findings, go, log_in, tabs, url  # noqa: E402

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
TRAFFIC_SECONDS = 210  # the graphs have a value every 15 seconds
STATES = ["empty", "full", "broken"]
HEIGHT, HEIGHT_MAX = 860, 1700


def picture_of_review(b):
    go(b, "new/template/umami")
    b.fill("#domain", "stats.example.com")
    b.click("Review")
    b.sees("What will happen")
    b.resize(1180, 800)
    b.picture(ROOT / "docs/cluster/web-deploy.png")


def for_the_docs():
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster())
        (cluster.infra / "cluster.toml").write_text('[cluster]\nname = "production"\n')
        for version, pause in ((1, 0.02), (1, 0.05), (2, 0.03)):
            cluster.deploy("shop", SERVICE.format(name="web", replicas=3) + f'[service.env]\nVERSION = "{version}"\n' + SERVICE.format(name="api", replicas=2))
            stack.enter_context(Loop(cluster, "web.test", pause=pause))
            time.sleep(TRAFFIC_SECONDS / 3)
        browser = stack.enter_context(Browser(cluster.dir, 1280, 860))
        browser.open(url(cluster))
        log_in(browser, cluster.token())
        go(browser, "service/shop/web")
        time.sleep(2)  # the graphs are drawn once they have their width
        browser.picture(ROOT / "docs/cluster/web.png")
        picture_of_review(browser)


def take(b, name, options):
    for view in options.views.split(","):
        width, theme = view.split("-")
        b.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": theme}])
        b.resize(int(width), HEIGHT)
        time.sleep(0.3)  # for logs and graphs
        wide, high = b.run("[document.documentElement.scrollWidth, document.documentElement.scrollHeight]")
        for finding in (axe_findings(b) if options.axe else []) + ([f"is {wide} pixels wide"] if wide > int(width) else []):
            print(f"{name}-{view}: {finding}", flush=True)
        b.resize(int(width), min(high, HEIGHT_MAX))
        b.picture(options.folder / f"{name}-{view}.png")


def take_all(page, token, state, options):
    options.folder.mkdir(parents=True, exist_ok=True)
    with contextlib.ExitStack() as stack:
        b = stack.enter_context(Browser(stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))))
        b.open(page)
        b.sees("Log in")
        if re.search(options.only, "login"):
            take(b, f"{state}-login", options)
        log_in(b, token)
        pages = options.pages.split(",") if options.pages else [one for one in addresses(**NAMES) + FORMS if re.search(options.only, one)]
        for address in pages:
            go(b, address)
            take(b, f"{state}-{re.sub('[^a-z0-9]+', '_', address)}", options)
            pages += [] if options.pages else [tab for tab in tabs(b) if tab not in pages]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", nargs="?", type=pathlib.Path)
    parser.add_argument("--states", default=",".join(STATES))
    parser.add_argument("--views", default="1280-light,360-light,1280-dark,360-dark")
    parser.add_argument("--only", default="", metavar="REGEX", help="of the addresses in routes.ts")
    parser.add_argument("--pages", metavar="ADDRESS,…", help="these instead, without their tabs")
    parser.add_argument("--services", type=int, default=100)
    parser.add_argument("--nodes", type=int, default=20)
    parser.add_argument("--no-axe", dest="axe", action="store_false")
    parser.add_argument("--serve", choices=STATES, help="take no pictures: print the option --cluster for a cluster, and keep that until Ctrl-C")
    parser.add_argument("--cluster", nargs=2, metavar=("URL", "TOKEN-FILE"), help="take them of this cluster")
    options = parser.parse_args()
    if options.cluster and options.folder:
        return take_all(options.cluster[0], pathlib.Path(options.cluster[1]).read_text().strip(), "page", options)
    if not options.folder and not options.serve:
        return for_the_docs()
    wanted = [options.serve] if options.serve else options.states.split(",")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    with Cluster() as c:
        for state in STATES[:max(map(STATES.index, wanted)) + 1]:
            if state == "full":
                fill(c, options.services, options.nodes)
            elif state == "broken":
                damage(c)
            if state == options.serve:
                (c.dir / "token").write_text(c.token())
                print(f"--cluster {url(c)} {c.dir}/token", flush=True)
                signal.pause()
            elif state in wanted:
                take_all(url(c), c.token(), state, options)


main()
