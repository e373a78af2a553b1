#!/usr/bin/env -S sh -c 'exec "$(dirname "$0")/../python" -B "$0" "$@"'
"""Writes docs/cluster/tui.svg: `orcactl tui` on a cluster with several services, one of which has failed. `make picture` runs it."""
import contextlib
import html
import pathlib
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/lib"))

from orca import Cluster, Loop  # noqa: E402
from terminal import Terminal  # noqa: E402

SERVICE = """
[[service]]
name = "{name}"
image = "{image}"
port = 8080
replicas = {replicas}
pull = "never"
{more}
[service.resources]
memory = "64Mi"
[service.deploy]
min_ready = "0s"
"""
IMAGE = "orca-example/hello:1"  # `make up` builds it
SHOP = [("web", IMAGE, 3, 'domain = "shop.test"'), ("api", IMAGE, 2, 'domain = "api.test"'), ("search", "registry.example.com/shop/search:2.1", 1, "")]
BLOG = [("site", IMAGE, 2, 'domain = "blog.test"'), ("comments", IMAGE, 1, "")]
ROWS, COLUMNS = 14, 118
WIDTH, HEIGHT = 7.2, 17  # of a character, in pixels
COLORS = {"default": "#d5dbe3", "red": "#f09a90", "green": "#8fdc9a", "brown": "#e6c07a"}


def services(project):
    return "".join(SERVICE.format(name=name, image=image, replicas=replicas, more=more) for name, image, replicas, more in project)


def runs(line):
    """Characters of a line that look the same: the first column, their text, their style."""
    start = 0
    for column in range(1, COLUMNS + 1):
        a, b = line[start], line[column] if column < COLUMNS else None
        if not b or (a.fg, a.bold, a.reverse) != (b.fg, b.bold, b.reverse):
            yield start, "".join(line[c].data for c in range(start, column)), a
            start = column


def picture(screen):
    width, height = COLUMNS * WIDTH + 36, ROWS * HEIGHT + 44
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width:.0f} {height}" font-family="ui-monospace,Menlo,Consolas,monospace" font-size="12">'
           '<rect width="100%" height="100%" rx="8" fill="#11161d"/>']
    for row in range(ROWS):
        y = 34 + row * HEIGHT
        for column, text, style in runs(screen.buffer[row]):
            x, length = 18 + column * WIDTH, len(text) * WIDTH
            if style.reverse:
                out.append(f'<rect x="{x:.1f}" y="{y - 12}" width="{length:.1f}" height="{HEIGHT}" fill="#34465c"/>')
            if text.strip():
                bold = ' font-weight="bold"' if style.bold else ""
                out.append(f'<text x="{x:.1f}" y="{y}" fill="{COLORS.get(style.fg, COLORS["default"])}"{bold} textLength="{length:.1f}" xml:space="preserve">'
                           f'{html.escape(text)}</text>')
    return "\n".join(out) + "\n</svg>\n"


def watch(terminal, seconds):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        terminal.read()


def main():
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster())
        cluster.env.pop("NO_COLOR", None)
        cluster.write("blog", services(BLOG))
        cluster.deploy("shop", services(SHOP), "--no-wait")
        terminal = stack.enter_context(Terminal(cluster, "tui", rows=ROWS, columns=COLUMNS))
        terminal.sees("3/3", "2/2", "failed", timeout=60)
        for host, pause in (("shop.test", 0.01), ("api.test", 0.03), ("blog.test", 0.1)):  # one after the other, for different graphs
            stack.enter_context(Loop(cluster, host, pause=pause))
            watch(terminal, 13)
        (ROOT / "docs/cluster/tui.svg").write_text(picture(terminal.screen))


main()
