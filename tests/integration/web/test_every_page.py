"""What holds for every page of routes.ts with its tabs, on a cluster that has something of everything, some of it broken."""
import json

import pytest
from orca import wait_for
from web_demo import FORMS, NAMES, damage, fill
from web_page import HOSTILE, addresses, axe_findings, go, log_in, tabs, token_of

pytestmark = pytest.mark.long

# Of buttons and links that change something.
VERBS = ("add", "back up", "build and", "commit", "console", "create", "delete", "deploy", "drain", "edit", "move", "silence", "new", "paste", "promote", "reboot", "redeploy", "remove",
         "renew", "restart", "restore", "resume", "revert", "revoke", "roll back", "run now", "scale", "set", "shell", "start", "stop", "undrain", "verify")
CONTROLS = "[...document.querySelectorAll('main button:not([aria-expanded]), main a.button, .tabs a')].map(e => (e.innerText.trim() || e.ariaLabel).toLowerCase())"


@pytest.fixture(scope="module")
def c(c):
    fill(c, services=8, nodes=2)
    damage(c)
    return c


def every_page(b):
    """Opens each, and yields its address."""
    pages = addresses(**NAMES) + FORMS + ["service/shop/db", "service/shop/api", "project/blog", "service/blog/large"]
    for address in pages:
        go(b, address)
        pages += [tab for tab in tabs(b) if tab not in pages]
        yield address


def forget_refusals(b):
    """Pages ask for things that this cluster lacks, such as a git repository."""
    b.errors[:] = [error for error in b.errors if not any(f"status of {status}" in error for status in (404, 409, 422))]


@pytest.mark.timeout(900)
@pytest.mark.parametrize("width, theme", [(1280, "light"), (360, "dark")])
def test_axe_finds_nothing_and_no_link_is_dead(b, c, width, theme):
    b.resize(width, 800)
    b.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": theme}])
    findings, linked = [f"login: {one}" for one in axe_findings(b)], {}
    log_in(b, c.token())
    for address in every_page(b):
        findings += [f"{address}: {one}" for one in axe_findings(b)]
        if b.run("document.documentElement.scrollWidth") > width:
            findings.append(f"{address}: is wider than the screen")
        for link in b.run("[...document.querySelectorAll('a[href^=\"#/\"]')].map(a => a.hash.slice(2))"):
            linked[link.split("?")[0].split("/")[0], link.split("?")[0].count("/")] = link
    for link in linked.values():
        go(b, link)
        if "This page does not exist" in b.text():
            findings.append(f"{link}: is linked, and does not exist")
    assert findings == []
    forget_refusals(b)


@pytest.mark.timeout(900)
@pytest.mark.parametrize("options", [(), ("--project", "shop")], ids=["all-projects", "one-project"])
def test_a_viewer_is_offered_no_change(b, c, options):
    log_in(b, token_of(c, "viewer", f"viewer-{len(options)}", *options))
    b.changes.clear()
    offered = []
    for address in every_page(b):
        offered += [f"{address}: {text}" for text in b.run(CONTROLS) if any(text == verb or text.startswith(verb + " ") for verb in VERBS)]
        # Whatever its text: no button asks for a change, or opens a form.
        for n in range(min(b.run("document.querySelectorAll('main button').length"), 15)):
            b.run(f"document.querySelectorAll('main button')[{n}]?.click(); new Promise(done => setTimeout(done, 20))")
            if b.run("!!document.querySelector('dialog:modal')"):
                offered += [f"{address}: {text}" for text in b.run("[...document.querySelectorAll('dialog [type=submit]')].map(e => e.innerText)")]
                b.press("Escape")
    assert offered == []
    assert [change for change in b.changes if not change.endswith("/api/v1/ask")] == []  # a question to the assistant changes nothing
    forget_refusals(b)


def test_markup_stays_text(b, c):
    """The fixture fails on an img element; this looks for one on every page, after the text was put wherever the API takes any."""
    spec = {"name": "odd", "project": "odd", "image": "orca-test/absent:1", "pull": "never", "command": [HOSTILE], "labels": {"note": HOSTILE}, "env": {"A": "b"}}
    assert c.api("POST", "/api/v1/deploy", {"services": [spec]}).status == 200
    assert c.api("POST", "/api/v1/deploy", {"services": [{**spec, "env": {"A": HOSTILE}}]}).status == 200
    c.get("shop.test", "/" + HOSTILE.replace(" ", "/"))
    log_in(b, c.token())
    go(b, "service/odd/odd/variables")
    b.sees(HOSTILE)
    go(b, "service/odd/odd/deployments")
    b.run("[...document.querySelectorAll('.deployment-title[aria-expanded=false]')].forEach(e => e.click())")
    b.sees(f"+A = {json.dumps(HOSTILE)}")
    go(b, "service/shop/web/logs?show=requests")
    b.sees("onerror=alert(1)")
    for address in [f"project/{HOSTILE}", f"service/{HOSTILE}/{HOSTILE}", f"job/shop/{HOSTILE}", f"events?project={HOSTILE}"]:
        go(b, address)
        b.sees(HOSTILE)
        assert b.run("document.images.length") == 0
    for address in every_page(b):
        assert b.run("document.querySelectorAll('img:not(.cm-widgetBuffer), [onerror]').length") == 0, address
    b.errors[:] = [error for error in b.errors if "status of 4" not in error]


def test_the_overview_says_what_is_wrong_and_unprotected(b, c):
    log_in(b, c.token())
    b.sees("need attention", "node n2 is unreachable", "shop/web was rolled back", "1 of 2 volumes is at risk", "shop/uploads\nno backup, no standby copy", "shop/data\nbackup ",
           "directory is on the same node", "Deploy of shop/web")
    go(b, "project/shop")
    assert b.run("Object.fromEntries([...document.querySelectorAll('.map-box')].map(e => [e.title.split(':')[0], e.offsetLeft]))").keys() >= {"Service web", "Volume data", "Job report"}
    left = b.run("['Domain shop.test', 'Service web', 'Service api', 'Service db', 'Volume data'].map(t => document.querySelector(`.map-box[title^=\"${t}\"]`).offsetLeft)")
    assert left == sorted(set(left))


def test_search_by_keyboard(b, c):
    log_in(b, c.token())
    for keys, text, heading in [("/", "cache", "shop/cache"), ("k", "api.shop.te", "shop/api"), ("/", "report", "shop/report"), ("k", "team-1", "team-1"), ("/", "tokens", "Tokens")]:
        b.press(keys, control=keys == "k")
        b.fill("[role=combobox]", text)
        wait_for(lambda: text in b.run("document.querySelector('[role=option]')?.innerText.toLowerCase() ?? ''"), message=text)
        assert axe_findings(b) == []
        b.press("Enter")
        wait_for(lambda: b.run("document.activeElement.matches('h1') && document.activeElement.innerText") == heading, message=heading)


def test_stale_data_is_said_to_be_stale_and_a_hidden_page_asks_nothing(b, c):
    log_in(b, c.token())
    go(b, "service/shop/db")
    color = "getComputedStyle(document.querySelector('.page-header .badge')).color"
    live = b.run(color)
    b.call("Network.setBlockedURLs", urls=["*/api/v1/*"])
    try:
        b.sees("Not live", "can't be reached", timeout=30)
        assert b.run(color) != live
    finally:
        b.call("Network.setBlockedURLs", urls=[])
    wait_for(lambda: "Not live" not in b.text(), 40)
    b.run("Object.defineProperty(document, 'hidden', {value: true}); document.dispatchEvent(new Event('visibilitychange'))")
    b.requests.clear()
    c.ctl("restart", "shop/cache")
    b.run("new Promise(done => setTimeout(done, 6000))")  # longer than a page waits between its requests
    assert b.requests == []
    b.errors.clear()
