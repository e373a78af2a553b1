"""`make docs-site`: search in a real browser, working links, and the length of the guides."""
import functools
import http.server
import re
import subprocess
import threading

import pytest
from browser import Browser
from orca import ROOT, wait_for

# Topics from the tables of contents of other manuals, and the page that each must find.
TOPICS = {
    # Coolify
    "persistent storage": "services/volumes",
    "rolling updates": "services/releases",
    "health checks": "services/health",
    "wildcard certificates": "services/https",
    "basic auth": "services/proxy",
    "load balancing": "services/proxy",
    "cloudflare tunnel": "cluster/cloudflare",
    "notifications": "cluster/alerts",
    "automated cleanup": "cluster/disks",
    "github app": "reference/unsupported",
    # Kamal
    "environment variables": "services/secrets",
    "docker registry": "services/registries",
    "cron": "services/jobs",
    "logging": "services/logs",
    "rollback": "services/deploys",
    "audit": "cluster/access",
    "running commands": "services/exec",
    "container options": "services/containers",
    "asset bridging": "reference/unsupported",
    "lock": "reference/unsupported",
    # Nomad
    "affinity": "services/placement",
    "constraint": "services/placement",
    "artifact": "services/assets",
    "autoscaling": "services/scaling",
    "service discovery": "services/networking",
    "sidecar": "services/sidecars",
    "stateful workloads": "services/members",
    "csi plugin": "reference/unsupported",
    "consul": "reference/unsupported",
    "preemption": "reference/unsupported",
}
RESULTS = "[...document.querySelectorAll('.md-search-result__item > a:first-child')].map(link => link.pathname)"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    build = tmp_path_factory.mktemp("site")
    subprocess.run(["make", "-s", "docs-site", f"B={build}"], cwd=ROOT, check=True, timeout=240)
    return build / "docs-site"


@pytest.fixture
def url(site):
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=site)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/"
        server.shutdown()


def search(browser, term):
    def enter(text):
        browser.run(f"""(input => {{
            input.focus();
            input.value = {text!r};
            input.dispatchEvent(new KeyboardEvent('keyup'));
        }})(document.querySelector('.md-search__input'))""")

    enter("zzzzzz")
    wait_for(lambda: not browser.run(RESULTS), 30, message="the previous results are cleared")

    enter(term)
    return wait_for(lambda: browser.run(RESULTS), 30, message=f"results for {term}")


def test_search_finds_each_topic_among_the_first_three_pages(url, tmp_path):
    with Browser(tmp_path) as browser:
        browser.open(url)
        wait_for(lambda: browser.run("document.querySelector('.md-search-result__meta')?.textContent.includes('Type to start')"), 120, message="the search index")
        found = {term: search(browser, term)[:3] for term in TOPICS}

    assert {term: found[term] for term, page in TOPICS.items() if f"/{page}.html" not in found[term]} == {}


def test_links_and_anchors_exist_in_the_site(site):
    pages = {page: page.read_text() for page in site.rglob("*.html") if page.name != "404.html"}
    assert len(pages) == len(list((ROOT / "docs").rglob("*.md")))

    for page, html in pages.items():
        article = html.split("<article")[1]
        assert "```" not in article and "|---" not in article, f"{page.name}: a code block or table was not rendered"

        for path, anchor in re.findall(r'(?:href|src)="([^":#]*)(?:#([^"]*))?"', article):
            target = (page.parent / path).resolve() if path else page
            assert target.exists(), f"{page.name}: {path}"
            assert not anchor or f'id="{anchor}"' in pages[target], f"{page.name}: {path}#{anchor}"


def test_the_guides_stay_short():
    guides = [page for part in ("start", "services", "cluster") for page in (ROOT / "docs" / part).glob("*.md")]
    assert sum(len(page.read_text().split()) for page in guides) <= 45000
