"""The web page in headless Chromium, as people use it."""
import json
import os
import subprocess

import pytest

from browser import Browser
from orca import BIN, ROOT, Cluster, busybox_image, docker, wait_for

IMAGE = f"orca-test/web:{os.getpid()}"
HOSTILE = "<img src=x onerror=alert(1)>"
SERVICE = f"""
[[service]]
name = "box"
image = "{IMAGE}"
command = ["sh", "-c", "echo '{HOSTILE}'; exec sleep 1000"]
pull = "never"
stop_grace = "1s"
stop_signal = "KILL"
[service.env]
GREETING = "{HOSTILE}"
[service.deploy]
min_ready = "0s"

[[service]]
name = "absent"
image = "{IMAGE}-absent"
pull = "never"
"""


@pytest.fixture(scope="module")
def c():
    subprocess.run(["make", "-s", "web", f"B={os.path.relpath(BIN.parent, ROOT)}"], cwd=ROOT, check=True)
    busybox_image(IMAGE, "sh", "sleep")
    with Cluster() as cluster:
        cluster.deploy("shop", SERVICE, "--no-wait", check=False)
        yield cluster
    docker("rmi", "-f", IMAGE, check=False)


@pytest.fixture(scope="module")
def browser(c):
    with Browser(c.dir) as b:
        yield b


@pytest.fixture
def b(browser, c):
    """The page, logged out."""
    browser.open("about:blank")
    browser.call("Storage.clearDataForOrigin", origin=url(c), storageTypes="all")
    browser.errors.clear()
    browser.requests.clear()
    browser.open(url(c))
    browser.sees("Log in")
    yield browser
    assert not browser.errors
    assert all(r.startswith((url(c), "about:")) for r in browser.requests), browser.requests
    assert browser.run("document.querySelectorAll('img').length") == 0


def url(c):
    return f"http://{c.address}:{c.ports['api']}/"


def log_in(b, token):
    b.fill("#token", token)
    b.press("Enter")
    b.sees("Log out")


def test_an_admin_edits_a_service_and_reads_its_log(b, c):
    log_in(b, c.token())
    b.sees("shop/absent has failed", "shop/box")
    assert b.text().index("shop/absent\t") < b.text().index("shop/box\t")  # problems first
    b.click("shop/box")
    b.sees("Revisions", "1 of 1 ready")
    b.click("Edit")
    b.sees("[service]")
    b.run("(() => { const t = document.querySelector('textarea'); t.value = t.value.replace('stop_grace = ', 'stop_grase = '); t.dispatchEvent(new Event('input')) })()")
    b.click("Plan")
    b.sees("Line ", "stop_grase: ", "did you mean `stop_grace`")
    assert [error for error in b.errors if "/deploy?dry_run=true" in error] == b.errors  # Chromium reports every refusal
    b.errors.clear()
    b.run("(() => { const t = document.querySelector('textarea'); t.value = t.value.replace('grase', 'grace').replace('[service.env]', '[service.env]\\nCOLOR = \"red\"'); "
          "t.dispatchEvent(new Event('input')) })()")
    b.click("Plan")
    b.sees('+COLOR = "red"', f'GREETING = "{HOSTILE}"')
    assert len(c.service("box")["revisions"]) == 1
    b.click("Deploy")
    b.sees("Deployed", timeout=20)
    assert c.service("box")["spec"]["env"]["COLOR"] == "red"
    b.open(f"{url(c)}#/logs/shop/box")  # an address that one can send
    b.sees("Log of shop/box", HOSTILE, "live")


def test_a_shell(b, c):
    wait_for(lambda: c.instances("box")[0]["ready"], message="box")
    log_in(b, c.token())
    b.open(f"{url(c)}#/shell/shop/box")
    b.sees("connected")
    b.type("echo $((6*7))")
    b.press("Enter")
    b.sees("\n42")


def test_a_viewer_changes_nothing(b, c):
    viewer = json.loads(c.ctl("token", "create", "--name", "helpdesk", "--role", "viewer", "-o", "json").stdout)["value"]
    log_in(b, viewer)
    b.click("shop/box")
    b.sees("Revisions")
    assert b.run("[...document.querySelectorAll('main button')].map(e => e.innerText)") == []
    assert b.run("fetch('/api/v1/services/box/restart', {method: 'POST', headers: {'Orca-Page': '1'}}).then(r => r.status)") == 403
    assert b.run("fetch('/api/v1/services/box/restart', {method: 'POST'}).then(r => r.status)") == 401
    assert len(b.errors) == 2
    b.errors.clear()
    assert "orca=" not in b.run("document.cookie")
    b.click("Log out")
    b.sees("Log in")


@pytest.mark.long
def test_without_a_mouse_on_a_phone(b, c):
    b.resize(360, 740)
    try:
        log_in(b, c.token())
        b.sees("shop/box")
        assert b.run("document.documentElement.scrollWidth") <= 360
        for _ in range(40):
            b.press("Tab")
            if b.run("document.activeElement.innerText") == "shop/box":
                break
        b.press("Enter")
        b.sees("Instances")
        assert b.run("document.activeElement.innerText") == "shop/box"  # the heading, which screen readers then say
        assert b.run("document.documentElement.scrollWidth") <= 360
        b.run((ROOT / "orca-apiserver/web/node_modules/axe-core/axe.min.js").read_text())
        for page in ("services", "service/shop/box", "nodes", "deploy", "tokens", "logs/shop/box"):
            b.run(f"location.hash = '#/{page}'")
            b.sees("Log out")
            wait_for(lambda: b.run("document.querySelector('main h1').innerText !== '' && document.querySelector('main').innerText.length > 30"))
            found = b.run("axe.run().then(r => r.violations.filter(v => ['serious', 'critical'].includes(v.impact)).map(v => v.id + ': ' + v.nodes.map(n => n.html).join(' ').slice(0, 300)))")
            assert found == [], page
    finally:
        b.resize(1280, 900)
