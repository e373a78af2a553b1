"""The web page in headless Chromium, as people use it."""
import os

import pytest
from orca import busybox_image, docker, wait_for
from web_page import HOSTILE, axe_findings, editor_text, go, log_in, token_of, url, write_in_editor

IMAGE = f"orca-test/web:{os.getpid()}"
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
def c(c):
    busybox_image(IMAGE, "sh", "sleep")
    c.deploy("shop", SERVICE, "--no-wait", check=False)
    yield c
    docker("rmi", "-f", IMAGE, check=False)


def test_an_admin_edits_a_service_and_reads_its_log(b, c):
    log_in(b, c.token())
    b.sees("shop/absent has failed", "shop/box")
    assert b.text().index("shop/absent\t") < b.text().index("shop/box\t")  # problems first
    b.click("shop/box")
    b.sees("Revisions", "1 of 1 ready")
    b.click("Edit")
    text = editor_text(b)
    write_in_editor(b, text.replace("stop_grace = ", "stop_grase = "))
    b.click("Plan")
    b.sees("Line ", "stop_grase: ", "did you mean `stop_grace`")
    assert [error for error in b.errors if "/deploy?dry_run=true" in error] == b.errors  # Chromium reports every refusal
    b.errors.clear()
    write_in_editor(b, text.replace("[service.env]", '[service.env]\nCOLOR = "red"'))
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
    log_in(b, token_of(c, "viewer"))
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
        for page in ("services", "service/shop/box", "nodes", "deploy", "tokens", "logs/shop/box"):
            go(b, page)
            assert axe_findings(b) == [], page
    finally:
        b.resize(1280, 900)
