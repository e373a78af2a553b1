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


@pytest.mark.main("cluster/web")
def test_an_admin_edits_a_service_and_reads_its_log(b, c):
    log_in(b, c.token())
    b.sees("shop/absent has failed")
    b.click_on(".pages a", "Services")
    b.sees("2 services")
    assert b.text().index("shop/absent\n") < b.text().index("shop/box\n")  # problems first
    b.click("shop/box")
    b.sees("Revision 1", "1 of 1 ready")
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
    b.sees("Logs for shop/box", HOSTILE, "live")


def test_a_shell(b, c):
    wait_for(lambda: c.instances("box")[0]["ready"], message="box")
    log_in(b, c.token())
    b.open(f"{url(c)}#/shell/shop/box")
    b.sees("connected")
    b.type("echo $((6*7))")
    b.press("Enter")
    b.sees("\n42")


@pytest.mark.long
def test_a_console(b, c):
    log_in(b, c.token())
    go(b, "service/shop/box/console")
    b.sees("Run a command in a new container")
    b.click("Start console")
    b.sees("connected")
    b.type("echo $((6*7)) in $HOSTNAME")
    b.press("Enter")
    b.sees("42 in box-run-")

    go(b, "services")
    wait_for(lambda: not c.api("GET", "/api/v1/tasks").json()["tasks"], message="leaving the page removes the container")


def test_a_viewer_changes_nothing(b, c):
    log_in(b, token_of(c, "viewer"))
    go(b, "service/shop/box")
    b.sees("Instances")
    assert b.run("[...document.querySelectorAll('main button')].map(e => e.innerText)") == []
    assert b.run("fetch('/api/v1/services/box/restart', {method: 'POST', headers: {'Orca-Page': '1'}}).then(r => r.status)") == 403
    assert b.run("fetch('/api/v1/services/box/restart', {method: 'POST'}).then(r => r.status)") == 401
    assert len(b.errors) == 2
    b.errors.clear()
    assert "orca=" not in b.run("document.cookie")
    b.click("Log out")
    b.sees("Log in")
    b.open("about:blank")
    b.text()
    b.errors[:] = [error for error in b.errors if "status of 401" not in error]  # of a refresh that was under way


def tab_to(b, name):
    for _ in range(60):
        b.press("Tab")
        if name in b.run("[document.activeElement.innerText.trim(), document.activeElement.ariaLabel]"):
            return b.press("Enter")
    raise AssertionError(f"the keyboard does not reach {name}")


@pytest.mark.long
def test_without_a_mouse_on_a_phone(b, c):
    b.resize(360, 740)
    log_in(b, c.token())
    tab_to(b, "Menu")
    b.sees("Log out")
    assert axe_findings(b) == []
    tab_to(b, "Services")
    b.sees("2 services")
    assert b.run("document.documentElement.scrollWidth") <= 360
    tab_to(b, "shop/box")
    b.sees("Instances")
    assert b.run("document.activeElement.innerText") == "shop/box"  # the heading, which screen readers then say
    assert b.run("document.documentElement.scrollWidth") <= 360
    tab_to(b, "Restart")
    b.sees("Restart shop/box?")
    assert axe_findings(b) == []
    b.press("Escape")
    wait_for(lambda: b.run("!document.querySelector('dialog') && document.activeElement.innerText") == "Restart", message="the focus is back")
    tab_to(b, "Logs")
    b.sees(HOSTILE)
    assert axe_findings(b) == []
    assert b.clicks == 0 and [change for change in b.changes if not change.endswith("/session")] == []


@pytest.mark.long
def test_a_chosen_theme_stays(b, c):
    log_in(b, c.token())
    background = "getComputedStyle(document.documentElement).backgroundColor"
    light = b.run(background)
    b.click("Dark")
    dark = b.run(background)
    b.open("about:blank")
    b.open(url(c))
    b.sees("Log out")
    assert b.run(background) == dark != light
    b.click("System")
    assert b.run(background) == light
