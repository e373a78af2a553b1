"""Invitations, logins, recovery and removal in Chromium, with its virtual authenticator and codes from oathtool."""
import json
import re
import subprocess

import pytest

from accounts.person import PASSWORD, Person, invitation_of
from accounts.totp import TotpApp
from browser import Browser
from orca import BIN, wait_for
from web_page import axe_findings, go, url

RECORD_BODIES = "window.sent = {}; (fetch => { window.fetch = (url, init) => (sent[url] = init?.body, fetch(url, init)) })(fetch)"


def site(c, host="orca.localhost"):
    """Browsers allow passkeys over HTTP only for localhost and its subdomains."""
    return f"http://{host}:{c.ports['api']}/"


@pytest.fixture
def b(c, tmp_path):
    with Browser(tmp_path, flags=[f"--host-resolver-rules=MAP *.localhost {c.address}"]) as browser:
        browser.call("WebAuthn.enable")
        browser.call("WebAuthn.addVirtualAuthenticator",
                     options={"protocol": "ctap2", "transport": "internal", "hasResidentKey": True, "hasUserVerification": True, "isUserVerified": True})
        yield browser
        assert not [error for error in browser.errors if not re.search("status of 40[13]", error)]


def copied_text(b):
    return wait_for(lambda: b.run("(document.querySelector('dialog:modal') ?? document).querySelector('.command code')?.textContent"))


def save_recovery_codes(b):
    b.sees("shown only once", timeout=30)
    codes = b.run("document.querySelector('.code code').textContent").split()
    b.click("I have saved the codes")
    b.sees("Log out")
    return codes


def choose_password(b, password=PASSWORD):
    b.fill("#new-password", password)
    b.fill("#repeat-password", password)


def submit(b, **fields):
    for name, text in fields.items():
        b.fill("#" + name.replace("_", "-"), text)
    b.press("Enter")


@pytest.mark.main("cluster/users")
def test_a_colleague_joins_with_a_passkey_and_is_removed(c, b, tmp_path):
    b.open(c.ctl("web").stdout.strip().replace(url(c), site(c)))
    b.sees("Log out")
    go(b, "users")
    b.click("Invite user")
    b.fill("[name=name]", "anna")
    b.fill("[name=projects]", "shop")
    b.click("Create invitation")
    link = copied_text(b)

    b.open(link)
    b.sees("anna", "viewer role for shop")
    b.click("Create a passkey")
    assert len(save_recovery_codes(b)) == 10
    b.click("Log out")
    b.sees("Log in to orca")
    b.open(link)
    b.sees("has expired or was already used")

    env = {**c.env, "ORCA_HOME": str(tmp_path / "home"), "BROWSER": "true"}
    with subprocess.Popen(["timeout", "90", BIN / "orcactl", "login", "--web", url(c).rstrip("/")], env=env, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as cli:
        [code] = re.findall(r"\w{4}-\w{4}", cli.stderr.readline())
        b.open(cli.stderr.readline().strip().replace(url(c), site(c)))
        b.run(RECORD_BODIES)
        b.click("Log in with a passkey")
        submit(b, code=code.lower())
        b.sees("Login approved")
        assert "Approved by anna" in cli.communicate()[0] and cli.returncode == 0

    replay = c.api("POST", "/api/v1/session/passkey", b.run("sent['/api/v1/session/passkey']"), token=None, headers={"Orca-Page": "1"})
    assert replay.status == 401 and "already used" in replay.text

    def whoami():
        return subprocess.run([BIN / "orcactl", "whoami", "-o", "json"], env=env, text=True, capture_output=True, timeout=30)

    go(b, "account")
    b.sees(json.loads(whoami().stdout)["personal_token"])
    c.ctl("user", "rm", "anna", "--yes")
    b.sees("You were logged out", timeout=30)
    assert whoami().returncode == 4


def test_password_totp_and_recovery(c, b):
    b.open(f"{site(c)}#invite={Person(c, 'bob', 'admin', '--second-factor', 'required').invitation}")
    choose_password(b)
    app = TotpApp(copied_text(b))
    assert axe_findings(b) == []
    first = app.next_code()
    submit(b, code=first)
    codes = save_recovery_codes(b)

    b.click("Log out")
    submit(b, username="Bob", password="not the password")
    b.sees("username or password", timeout=30)
    assert axe_findings(b) == []
    submit(b, password=PASSWORD)
    submit(b, code=first)
    b.sees("already used", timeout=30)
    submit(b, code=app.next_code())
    b.click("Log out", timeout=30)

    b.click("Use a recovery code")
    b.sees("If you have no codes")
    submit(b, username="bob", recovery_code=codes[0])
    b.sees("Your account", "9 unused codes")
    b.click("Change password")
    choose_password(b, "a better password")
    b.click("Save password")
    b.sees("Password saved", timeout=30)
    b.click("Add passkey")
    b.fill("[name=name]", "<b>Laptop</b>")
    b.click("Create a passkey")
    b.sees("<b>Laptop</b>")
    assert axe_findings(b) == []

    carl = Person(c, "carl")
    assert carl.accept().status == 200
    go(b, "users")
    b.click("Reset carl")
    b.click("Reset user")
    carl.invitation = invitation_of(copied_text(b))
    assert not carl.is_logged_in() and carl.accept().status == 200
    b.click("Done")
    b.click("Remove carl")
    b.click("Remove user")
    b.sees("carl removed")
    assert not carl.is_logged_in()


@pytest.mark.long
def test_a_subdomain_cannot_use_the_passkey_or_the_session(c, b):
    b.open(f"{site(c)}#invite={Person(c, 'dora').invitation}")
    b.click("Create a passkey")
    code = save_recovery_codes(b)[0]

    # A browser lets a subdomain request the parent's passkeys.
    b.open(site(c, "app.orca.localhost"))
    b.sees("Log in with a passkey")
    b.run("(get => { navigator.credentials.get = ({publicKey}) => get({publicKey: {...publicKey, rpId: 'orca.localhost'}}) })(navigator.credentials.get.bind(navigator.credentials))")
    b.click("Log in with a passkey")
    b.sees("used on another origin")

    b.call("Page.setBypassCSP", enabled=True)
    b.open(site(c, "other.orca.localhost"))
    wait_for(lambda: b.run("location.hostname.startsWith('other') && !!document.body"))
    b.run(f"document.body.appendChild(Object.assign(document.createElement('form'), {{method: 'POST', action: '{site(c)}api/v1/account/recovery-codes'}})).submit()")
    b.sees("a token is required")
    assert c.api("POST", "/api/v1/session/recovery", {"name": "dora", "recovery_code": code}, token=None, headers={"Orca-Page": "1"}).status == 200
