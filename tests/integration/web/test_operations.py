"""The pages of the cluster and of access."""
import hashlib
import hmac
import json
import subprocess

import pytest
from orca import Worker, wait_for
from servers.model_server import ModelServer, call, text
from test_api_tls import machine_address
from web_demo import service
from web_page import HOSTILE, axe_findings, go, log_in, token_of


@pytest.fixture(scope="module")
def c(c):
    c.deploy("shop", service("web", 'domain = "shop.test"\nreplicas = 0'))
    return c


def shown_once(b):
    b.sees("shown only once")
    return b.run("[...document.querySelectorAll('dialog .command code')].pop().innerText")


def choose(b, name, value):
    b.run(f"(e => {{ e.value = {json.dumps(value)}; e.dispatchEvent(new Event('change')) }})(document.querySelector('dialog [name={name}]'))")


def listed(c, what):
    return c.api("GET", f"/api/v1/{what}").json()[what]


def test_a_token_is_made_and_revoked(b, c):
    log_in(b, c.token())
    go(b, "tokens")
    b.click("New token")
    b.fill("[name=name]", "ci")
    choose(b, "role", "deployer")
    b.fill("[name=projects]", "shop")
    b.click("Create token")
    token = shown_once(b)
    assert c.api("GET", "/api/v1/session", token=token).json() == {"name": "ci", "role": "deployer", "projects": ["shop"]}
    b.click("Done")
    b.click("Revoke ci")
    b.sees("Revoke token ci?")
    assert token not in b.text() and c.api("GET", "/api/v1/session", token=token).status == 200
    b.click("Revoke token")
    b.sees("ci revoked")
    assert c.api("GET", "/api/v1/session", token=token).status == 401
    go(b, "audit")
    b.sees("token ci\nDELETE /tokens/")


@pytest.mark.long
def test_a_webhook_is_added_edited_delivered_to_and_deleted(b, c):
    def deliver(branch):
        body = {"repo": "acme/shop", "ref": f"refs/heads/{branch}", "sha": "7fd1a60b01f9"}
        signature = hmac.new(secret.encode(), json.dumps(body).encode(), hashlib.sha256).hexdigest()
        return c.api("POST", "/api/v1/webhooks/generic", body, token=None, headers={"X-Hub-Signature-256": f"sha256={signature}"})

    log_in(b, c.token())
    go(b, "webhooks")
    b.click("Add a webhook")
    b.fill("[name=service]", "shop/wep")
    b.fill("[name=repo]", "https://github.com/acme/shop.git")
    b.click("Create webhook")
    b.sees("service not found: shop/wep")
    assert len(b.errors) == 1 and axe_findings(b) == []
    b.errors.clear()
    b.fill("[name=service]", "shop/web")
    b.click("Create webhook")
    secret = shown_once(b)
    b.sees(f"{c.address}:{c.ports['api']}/api/v1/webhooks/github")
    b.click("Done")
    b.click("Edit")
    b.fill("[name=branch]", "release")
    b.click("Save")
    b.sees("Webhook for acme/shop saved")
    assert [deliver(branch).json()["deliveries"][0]["result"] for branch in (HOSTILE, "release")] == ["ignored", "deployed"]
    b.click("acme/shop")
    b.sees("push from generic", "7fd1a60", "pulls the image again", f"the branch is {HOSTILE}, not release")
    assert axe_findings(b) == []
    b.click("Delete")
    b.sees("Delete webhook for acme/shop?", "no longer deploy shop/web")
    b.click("Delete webhook")
    b.sees("No webhooks")
    assert deliver("release").status == 401


@pytest.mark.long
def test_secrets_registries_and_previews(b, c):
    log_in(b, c.token())
    go(b, "secrets")
    for scope in ("cluster", "project"):
        b.click("New secret")
        b.fill("[name=name]", "KEY")
        choose(b, "scope", scope)
        if scope == "project":
            b.fill("[name=project]", "shop")
        b.fill("[name=value]", "not shown")
        b.click("Create secret")
        b.sees("KEY\tshop" if scope == "project" else "KEY\tthe cluster")
    b.click_on("tr:first-child [aria-label='Delete KEY']")
    b.sees("Delete secret KEY for the cluster?")
    b.fill("#typed-name", "KEY")
    b.click("Delete secret")
    wait_for(lambda: [(s["name"], s["project"]) for s in listed(c, "secrets")] == [("KEY", "shop")])

    go(b, "registries")
    b.click("Add a registry")
    for name, value in {"host": "registry.example.com", "project": "shop", "username": HOSTILE, "password": "not shown"}.items():
        b.fill(f"[name={name}]", value)
    b.click("Save credentials")
    b.sees(f"registry.example.com\tshop\t{HOSTILE}")
    b.click("Delete credentials for registry.example.com")
    b.click("Delete credentials")
    b.sees("No registry credentials")

    go(b, "previews")
    b.click("New preview")
    b.fill("[name=from]", "shop")
    b.fill("[name=name]", "trial")
    b.click("Create preview")
    b.sees("trial.shop.test", timeout=60)
    assert b.run("document.querySelector('main a[target]').href").startswith("http://trial.shop.test")
    b.click("Remove trial")
    b.sees("deletes the preview's services, secrets and volumes")
    b.fill("#typed-name", "trial")
    b.click("Remove preview")
    b.sees("No previews", timeout=60)


@pytest.mark.long
def test_a_server_is_added_drained_and_removed(b, c, monkeypatch):
    log_in(b, c.token())
    go(b, "nodes")
    b.click("Add a server")
    b.click("Generate join command")
    *command, word = shown_once(b).split()
    assert command == ["sudo", "orcactl", "join"]
    b.sees("Waiting for the server")
    monkeypatch.setattr(c, "join_word", lambda: word)
    n2 = Worker(c, "n2")
    b.sees(f"n2 has joined from {n2.address}. ready")
    b.click("Open")
    b.sees("No service has an instance or data on this node")
    b.click("Drain")
    b.sees("Drain n2?")
    b.click("Drain")
    wait_for(lambda: n2.state() == "draining")
    b.click("Remove")
    b.fill("#typed-name", "n2")
    b.click("Remove node")
    b.sees("n2 removed")
    assert [node["name"] for node in listed(c, "nodes")] == ["n1"]
    go(b, "doctor")
    b.sees("and master n1")
    b.errors[:] = [error for error in b.errors if "whatif?node_down=n2" not in error]  # a request of its page may have been in flight


@pytest.mark.long
def test_the_api_is_opened_and_the_line_that_installs_trusts_it(b, c):
    """The page is told of a master with an address of the machine, and with packages."""
    host, port = machine_address()
    log_in(b, c.token())
    b.run(f"""{{ const real = fetch; window.fetch = async (url, init) => {{
        if (url !== '/api/v1/cluster/join') return real(url, init);
        const place = await (await real(url, init)).json();
        return Response.json({{ ...place, address: '{host}', port: {port}, local: false, packages: true, open: place.listen.length > 0 }});
    }} }}""")
    go(b, "nodes")
    b.click("Add a server")
    b.sees(f'+listen = ["{host}:{port}"]')
    b.click("Enable remote access")
    b.click("Generate join command")
    fetch, _, word = shown_once(b).partition(" | sudo sh -s ")
    health = fetch.replace("/cluster/install", "/health")  # the script is only there with the packages
    wait_for(lambda: '"status":"ok"' in subprocess.run(["sh", "-c", health], capture_output=True, text=True, timeout=20, check=False).stdout, message=health)
    assert word.endswith(f".{c.api('GET', '/api/v1/cluster/keys').json()['ca_sha256']}@{host}:{port}")
    assert c.api("GET", "/api/v1/cluster/join-requirements", token=word.split(".")[0]).status == 200


@pytest.mark.long
def test_the_assistants_answer_stays_text(b, c):
    log_in(b, token_of(c, "viewer"))
    go(b, "assistant")
    b.sees("is not configured", "[ai]")
    with ModelServer() as model:
        assert c.api("POST", "/api/v1/deploy", {"cluster": {"ai": {"endpoint": model.url, "model": "small"}}}).status == 200
        model.answer(call("explain", service="shop/web"), text("It is stopped. ", HOSTILE, " [a link](https://example.com)"), 400)
        b.call("Page.reload")
        b.fill("[name=question]", "Why is web away?")
        b.press("Enter")
        b.sees("Calling explain service=shop/web", f"It is stopped. {HOSTILE} [a link](https://example.com)")
        assert b.run("document.querySelectorAll('main a:not(.tabs a)').length") == 0
        b.fill("[name=question]", "And now?")
        b.click("Ask")
        wait_for(lambda: "400" in b.run("document.querySelector('main [role=alert]')?.innerText ?? ''"))


def test_a_drill_is_started_followed_and_cancelled(b, c):
    c.deploy("drill", service("stays", 'volumes = ["data:/data"]'))
    log_in(b, c.token())
    go(b, "node/n1")
    b.click("Run drill")
    b.click("Start drill")
    b.sees("draining: ")
    assert axe_findings(b) == []

    name, = [one["id"] for one in listed(c, "operations") if one["kind"] == "drill-node"]
    go(b, "operations")
    b.click(f"Cancel {name}")
    b.click("Cancel operation")
    b.sees("cancelled")
    assert [node["state"] for node in listed(c, "nodes") if node["name"] == "n1"] == ["ready"]
