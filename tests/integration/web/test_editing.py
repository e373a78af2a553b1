"""Edits in the web UI preserve other people's changes, built images and secrets."""
import json

import pytest
from orca import APP, wait_for
from web_page import editor_shows, editor_text, go, log_in, write_in_editor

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
    editor_shows(b, '"first"')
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
    b.click("Review and overwrite")
    b.sees('-B = "2"')

    deploy(c, "edited", env={"B": "3"})
    b.click("Deploy")
    b.click("Discard my edits and reload")
    editor_shows(b, 'B = "3"')
    expect_env(c, "edited", {"B": "3"})
    expect_status(b, 412)


ENV_FILE = """APP_NAME=Shop
STRIPE_KEY=hidden-1
SIGNING_KEY="hidden-2
second line"
MAIL_FROM_NAME="${APP_NAME}"
TPL='hi ${user}'
MAIL_PASSWORD=
A= # fill in later
HEADER="Bearer ${STRIPE_KEY}"
"""
ENV_VALUES = {"STRIPE_KEY": "hidden-1", "SIGNING_KEY": "hidden-2\nsecond line", "MAIL_FROM_NAME": "Shop", "TPL": "hi ${user}", "HEADER": "Bearer hidden-1"}


def paste_and_review(b, text):
    b.click("Paste .env")
    b.fill("[name=variables]", text)
    b.click("Continue")
    b.click("Review")


def expect_env_file(c, name, **more):
    for variable, value in {**ENV_VALUES, **more}.items():
        wait_for(lambda variable=variable, value=value: c.get(f"{name}.test", f"/env?{variable}").text.strip() == value, 60, message=variable)
    env = c.service(name)["spec"]["env"]
    assert env["A"] == env["MAIL_PASSWORD"] == ""
    assert "hidden" not in json.dumps(env)


def test_pasting_keeps_secrets_and_spares_shared_ones(b, c):
    for secret in ("STRIPE_KEY", "SHARED"):
        assert c.api("PUT", f"/api/v1/secrets/{secret}?project=shop", {"value": "old"}).status == 200
    deploy(c, "neighbour", env={"LICENSE": "${secrets.SHARED}"})
    deploy(c, "pasted", replicas=1, pull="never", port=8080, domain="pasted.test", env={"STRIPE_KEY": "${secrets.STRIPE_KEY}", "LICENSE": "${secrets.SHARED}"})

    log_in(b, c.token())
    go(b, "service/shop/pasted/variables")
    paste_and_review(b, ENV_FILE + "LICENSE=hidden-3\nPREVIOUS=${secrets.SHARED}")
    b.click("Deploy")
    expect_env_file(c, "pasted", LICENSE="hidden-3", PREVIOUS="old")
    assert c.service("pasted")["spec"]["env"]["STRIPE_KEY"] == "${secrets.STRIPE_KEY}"

    wait_for(lambda: not b.run("!!document.querySelector('dialog')"), 60, message="the end of the deploy")
    paste_and_review(b, "STRIPE_KEY=rotated")
    b.click("Deploy")
    expect_env_file(c, "pasted", STRIPE_KEY="rotated")


def test_a_deployer_pastes_a_secret(b, c):
    deploy(c, "limited", env={"A": "1"})
    log_in(b, c.api("POST", "/api/v1/tokens", {"name": "bob", "role": "deployer"}).json()["value"])
    go(b, "service/shop/limited/variables")
    paste_and_review(b, "API_TOKEN=hidden")
    b.click("Deploy")
    wait_for(lambda: c.service("limited")["spec"]["env"].get("API_TOKEN") == "${secrets.LIMITED_API_TOKEN}")
    assert "LIMITED_API_TOKEN" in c.api("GET", "/api/v1/secrets").text


def test_a_new_application_reads_the_same_file(b, c):
    log_in(b, c.token())
    go(b, "new/image")
    for field, value in {"image": APP, "name": "created", "port": "8080", "domain": "created.test"}.items():
        b.fill(f"#{field}", value)
    b.click("Add a variable")
    paste = f"data => (data.setData('text/plain', {json.dumps(ENV_FILE)}), new ClipboardEvent('paste', {{clipboardData: data}}))"
    wait_for(lambda: b.run(f"document.querySelector('[name=variable]')?.dispatchEvent(({paste})(new DataTransfer())) !== undefined"))
    wait_for(lambda: b.run("!!document.querySelector('[name=value-HEADER]')"))
    b.click("Review")
    b.click("Deploy")
    expect_env_file(c, "created")


def test_an_edit_survives_a_deploy_of_the_unchanged_file(b, c):
    text = f'[[service]]\nname = "kept"\nimage = "{APP}"\nreplicas = 0\nenv.A = "1"\n'
    c.deploy("files", text, "-p", "files")
    log_in(b, c.token())
    go(b, "service/files/kept/variables")
    b.click("Add a variable")
    b.fill("[name=name]", "B")
    b.fill("[name=value]", "2")
    b.click("Review")
    b.sees('+B = "2"', "This changes the cluster, not your files")
    b.click("Deploy")
    expect_env(c, "kept", {"A": "1", "B": "2"})

    assert "keeps env.B" in c.deploy("files", text, "-p", "files").stderr
    assert c.service("kept")["spec"]["env"] == {"A": "1", "B": "2"}


def test_the_editor_shows_the_documented_key_names(b, c):
    probe = {"tcp": True, "interval_secs": 2, "timeout_secs": 1, "initial_delay_secs": 0}
    service = {"project": "shop", "name": "spelled", "image": APP, "replicas": 0, "port": 8080, "extra_ports": ["2222:22"], "liveness": probe, "env": {"timeout_secs": "5"}}
    assert c.api("POST", "/api/v1/deploy", {"services": [service]}).status == 200

    log_in(b, c.token())
    go(b, "deploy/shop/spelled")
    for line in ("host_ports = ", 'interval = "2s"', 'timeout = "1s"', 'timeout_secs = "5"'):
        editor_shows(b, line)

    b.click("Plan")
    b.sees("No changes.")


def test_a_missing_secret_links_to_its_form(b, c):
    service = {"project": "shop", "name": "needy", "image": APP, "env": {"A": "${secrets.ABSENT}"}}
    assert c.api("POST", "/api/v1/deploy", {"services": [service]}).status == 200

    log_in(b, c.token())
    go(b, "service/shop/needy")
    b.sees("Set secret ABSENT", timeout=30)

    go(b, b.run("document.querySelector('.notice a[target]').hash.slice(2)"))
    b.fill("[name=value]", "present")
    b.click("Create secret")
    b.sees("ABSENT\tshop")


def test_a_form_error_uses_the_label_of_its_field(b, c):
    log_in(b, c.token())
    go(b, "new/git")
    b.fill("#repo", "https://ann:password@git.example.test/acme/shop.git")
    b.click("Review")

    b.sees("Repository: must not contain credentials", "Use SSH URL")
    assert "build.repo" not in b.text() and "orcactl git key" not in b.text()
    expect_status(b, 4)
