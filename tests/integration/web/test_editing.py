"""Edits in the web UI preserve other people's changes, built images and secrets."""
import pytest
from orca import APP, wait_for
from web_page import editor_text, go, log_in, write_in_editor

pytestmark = pytest.mark.long


def deploy(c, name, **keys):
    response = c.api("POST", "/api/v1/deploy", {"services": [{"project": "shop", "name": name, "image": APP, "replicas": 0, **keys}]})
    assert response.status == 200, response.text


def expect_env(c, name, env):
    wait_for(lambda: c.service(name)["spec"]["env"] == env, message=f"the variables {env}")


def expect_status(b, status):
    assert b.errors and all(f"status of {status}" in error for error in b.errors), b.errors
    b.errors.clear()


def test_a_form_applies_its_change_to_the_latest_spec(b, c):
    deploy(c, "form")
    log_in(b, c.token())
    go(b, "service/shop/form/variables")
    b.click("Add a variable")
    b.fill("[name=name]", "A")
    b.fill("[name=value]", "1")
    b.click("Review")
    b.sees('+A = "1"')

    deploy(c, "form", env={"B": "2"})
    b.click("Deploy")
    b.sees("The plan has changed", 'B = "2"')
    b.click("Deploy")
    expect_env(c, "form", {"A": "1", "B": "2"})
    expect_status(b, 412)


def test_the_editor_reports_only_changes_by_others(b, c):
    deploy(c, "edited", env={"A": "first"})
    log_in(b, c.token())
    go(b, "deploy/shop/edited")
    b.sees('"first"')
    text = editor_text(b)
    for value in ("second", "third"):
        write_in_editor(b, text.replace("first", value))
        b.click("Plan")
        b.sees(f'+A = "{value}"')
        b.click("Deploy")
        expect_env(c, "edited", {"A": value})

    deploy(c, "edited", env={"B": "2"})
    b.click("Plan")
    b.sees("Nothing was deployed", "most recently by")
    b.click("Review overwriting it")
    b.sees('-B = "2"')

    deploy(c, "edited", env={"B": "3"})
    b.click("Deploy")
    b.click("Discard my edits and reload")
    b.sees('B = "3"')
    expect_env(c, "edited", {"B": "3"})
    expect_status(b, 412)
