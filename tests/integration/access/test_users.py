"""User accounts through the REST API and orcactl. web/test_accounts.py has the browser tests."""
import concurrent.futures
import contextlib
import copy
import http.client
import json
import re
import subprocess

import pytest

from accounts.person import PASSWORD, Person, invitation_of
from accounts.totp import TotpApp
from orca import BIN, Cluster, ProxyConnection, wait_for


@pytest.fixture(scope="module")
def c():
    with Cluster() as cluster:
        yield cluster


def joined(c, name, *options):
    person = Person(c, name, *options)
    response = person.accept()
    assert response.status == 200, response.text
    return person


def whoami(c, token, address=None):
    return c.api("GET", "/api/v1/session", token=token, address=address)


@contextlib.contextmanager
def expect_closed_stream(c, address, headers):
    with contextlib.closing(http.client.HTTPConnection(address, c.ports["api"], timeout=10)) as connection:
        connection.request("GET", "/api/v1/events?follow=true", headers={"Accept": "text/event-stream", **headers})
        stream = connection.getresponse()
        assert stream.status == 200 and "event-stream" in stream.getheader("Content-Type")
        yield
        stream.read()


def test_an_invitation_works_once_and_expires(c):
    anna = Person(c, "anna")
    assert anna.log_in().status == 401 and anna.log_in(password="").status == 401
    assert "at least 12" in anna.accept(password="short").text
    with concurrent.futures.ThreadPoolExecutor() as pool:
        responses = list(pool.map(lambda _: copy.copy(anna).accept(), range(3)))
    assert sorted(response.status for response in responses) == [200, 401, 401]
    assert anna.log_in().status == 200 and anna.is_logged_in()

    late = Person(c, "late", "viewer", "--expires", "1s")
    wait_for(lambda: "expired" in c.ctl("user", "list").stdout)
    assert late.accept().status == 401
    late.invitation = invitation_of(c.ctl("user", "reset", "late", "--yes").stdout)
    codes = late.accept().json()["recovery_codes"]

    anna.log_in(name=PASSWORD)
    visible = c.logs() + "".join(c.api("GET", f"/api/v1/{path}").text for path in ("audit", "events", "users", "tokens"))
    assert not [secret for secret in (PASSWORD, "argon2", anna.invitation, late.invitation, *codes) if secret in visible]


def test_cross_site_requests_are_rejected(c):
    bea = joined(c, "bea")
    for headers in ({}, {"Orca-Page": "1", "Sec-Fetch-Site": "same-site"}, {"Orca-Page": "1", "Sec-Fetch-Site": "cross-site"}):
        login = c.api("POST", "/api/v1/session/password", {"name": "bea", "password": PASSWORD}, token=None, headers=headers)
        assert login.status == 403 and "Set-Cookie" not in login.headers
        assert c.api("POST", "/api/v1/account/recovery-codes", token=None, headers={"Cookie": bea.cookie, **headers}).status == 401
    assert bea.log_in(password="x" * 20000).status == 413


def test_a_required_second_factor_cannot_be_skipped_or_guessed(c):
    assert "requires a second factor" in Person(c, "cleo", "viewer", "--second-factor", "required").accept().text

    carl, app = joined(c, "carl"), TotpApp()
    c.ctl("user", "update", "carl", "--second-factor", "required")
    assert carl.log_in().json() == {"status": "totp_setup_required"} and not carl.is_logged_in()
    enrollment = app.enrollment()
    assert carl.log_in(**enrollment).status == 200 and carl.is_logged_in()
    assert carl.request("DELETE", "account/totp").status == 409 and carl.request("DELETE", "account/password").status == 409
    recovery = carl.request("POST", "account/recovery-codes").json()["recovery_codes"][0]

    c.ctl("secrets", "rotate-key", "--yes")
    assert carl.log_in().json() == {"status": "code_required"}
    assert "already used" in carl.log_in(code=enrollment["code"]).text
    assert carl.log_in(**TotpApp().enrollment()).status == 403 and not carl.is_logged_in()
    assert carl.log_in(code=app.next_code()).status == 200 and carl.is_logged_in()

    assert [carl.log_in(code="wrong").status for _ in range(6)] == [403] * 5 + [429]
    assert [carl.request("POST", "session/recovery", {"name": "carl", "recovery_code": recovery.upper()}).status for _ in range(2)] == [200, 401]


def test_a_new_password_ends_other_sessions_and_a_reset_ends_everything(c):
    dora = joined(c, "dora")
    other, token = copy.copy(dora), dora.personal_token()
    assert c.api("PUT", "/api/v1/account/password", {"password": "stolen token's choice"}, token=token).status == 403
    assert dora.request("PUT", "account/password", {"password": "änother long pässword"}).status == 200
    assert dora.is_logged_in() and not other.is_logged_in() and whoami(c, token).status == 200
    assert other.log_in().status == 401 and other.log_in(password="änother long pässword").status == 200

    c.ctl("user", "reset", "dora", "--yes")
    assert not dora.is_logged_in() and whoami(c, token).status == 401 and dora.log_in(password="änother long pässword").status == 401


def test_a_stranger_cannot_lock_the_owner_out(c):
    device = Person(c, "emil").accept().json()["device"]

    def attempt(address, **fields):
        with contextlib.closing(ProxyConnection(c, timeout=60)) as connection:
            body = json.dumps({"name": "emil", "password": PASSWORD, **fields})
            connection.request("POST", "/api/v1/session/password", body, {"Orca-Page": "1", "X-Forwarded-For": address})
            return connection.getresponse().status

    with concurrent.futures.ThreadPoolExecutor(30) as pool:
        statuses = list(pool.map(lambda _: attempt("192.0.2.1", password="a wrong guess"), range(30)))
    assert set(statuses) == {401, 429} and statuses.count(401) <= 16
    assert 429 in (attempt("192.0.2.1", password="a wrong guess") for _ in range(16))
    assert attempt("192.0.2.1", device=device) == 200 and attempt("192.0.2.2") == 200


def test_personal_tokens_follow_their_owner(c):
    finn = joined(c, "finn", "admin", "-p", "shop")
    token, approval = finn.start_cli_login()
    assert finn.request("POST", "account/tokens", {**approval, "code": "0000-0000"}).status == 403
    assert finn.request("POST", "account/tokens", {**approval, "ticket": approval["ticket"].replace("laptop", "laptoq")}).status == 403
    assert [finn.request("POST", "account/tokens", approval).status for _ in range(2)] == [200, 409]
    assert c.api("POST", "/api/v1/account/tokens", finn.start_cli_login()[1], token=token).status == 403

    assert c.api("POST", "/api/v1/tokens", {"name": "finns-ci", "role": "viewer", "projects": ["shop"]}, token=token).status == 200
    assert "finns-ci" in c.ctl("audit", "--actor", "finn").stdout
    invitation = finn.request("POST", "users", {"name": "friend", "role": "admin", "projects": ["shop"]}).json()["invitation"]

    c.ctl("user", "update", "finn", "--role", "viewer", "-p", "blog")
    assert {"name": "finn", "role": "viewer", "projects": ["blog"]}.items() <= whoami(c, token).json().items()
    assert finn.accept(invitation=invitation).status == 401

    with expect_closed_stream(c, c.address, {"Cookie": finn.cookie}), expect_closed_stream(c, c.address, {"Authorization": f"Bearer {token}"}):
        assert "token rm finns-ci" in c.ctl("user", "rm", "finn", "--yes").stderr
    Person(c, "finn", "viewer", "-p", "blog")
    assert not finn.is_logged_in() and whoami(c, token).status == 401 and finn.log_in().status == 401


def test_a_second_cli_login_replaces_the_token_and_logout_revokes_it(c, tmp_path):
    hal, env = joined(c, "hal", "admin", "-p", "shop"), {**c.env, "ORCA_HOME": str(tmp_path), "BROWSER": "true"}
    for _ in range(2):
        with subprocess.Popen(["timeout", "60", BIN / "orcactl", "login", "--web", f"http://{c.address}:{c.ports['api']}"], env=env, text=True, stderr=subprocess.PIPE) as cli:
            approval = {"code": re.findall(r"\w{4}-\w{4}", cli.stderr.readline())[0], "ticket": cli.stderr.readline().strip().rpartition("/")[2]}
            assert hal.request("POST", "account/tokens", approval).status == 200
            assert cli.communicate()[1] == "" and cli.returncode == 0
        assert len(hal.request("GET", "account").json()["tokens"]) == 1

    subprocess.run([BIN / "orcactl", "logout"], env=env, stdin=subprocess.DEVNULL, check=True, timeout=30)
    assert hal.request("GET", "account").json()["tokens"] == [] and not list(tmp_path.glob("tokens/*"))


def test_admins_cannot_grant_more_than_they_have(c):
    gus = joined(c, "gus", "admin", "-p", "wiki")
    Person(c, "boss", "admin")
    Person(c, "both", "viewer", "-p", "wiki,shop")
    assert [user["name"] for user in gus.request("GET", "users").json()["users"]] == ["gus"]
    assert [gus.request("POST", f"users/{name}/reset", {}).status for name in ("boss", "both")] == [404, 404]
    assert gus.request("PUT", "users/gus", {"projects": []}).status == 403
    assert gus.request("PUT", "users/gus", {"role": "viewer"}).status == 409
    assert gus.request("POST", "users", {"name": "wide", "role": "viewer"}).status == 403

    leaked = c.ctl("token", "create", "--name", "leaked", "--role", "admin").stdout.strip()
    invitation = c.api("POST", "/api/v1/users", {"name": "intruder", "role": "admin"}, token=leaked).json()["invitation"]
    c.ctl("token", "rm", "leaked")
    assert gus.accept(invitation=invitation).status == 401

    temporary = c.ctl("token", "create", "--name", "temporary", "--role", "admin", "--expires", "1h").stdout.strip()
    assert c.api("POST", "/api/v1/users/boss/reset", {}, token=temporary).status == 403
    assert c.ctl("user", "invite", "nobody", "--role", "admin", "-p", "", check=False).returncode == 2
    assert "is a user" in c.ctl("token", "rm", "boss", check=False).stderr
    assert "reserved" in c.ctl("user", "invite", "restored", "--role", "admin", check=False).stderr


def test_an_adopted_token_acts_as_its_owner_and_the_last_admin_token_stays():
    with Cluster() as c:
        assert "belongs to the cluster" in c.ctl("user", "invite", "sam", "--role", "admin", "--me", check=False).stderr
        token, other = c.ctl("token", "create", "--name", "setup-abc", "--role", "admin").stdout.strip(), joined(c, "other", "admin")
        assert c.api("POST", "/api/v1/users", {"name": "sam", "role": "admin", "adopt_token": True}, token=token).status == 200
        assert whoami(c, token).json()["name"] == "sam"

        c.ctl("token", "rm", "admin")
        assert other.request("DELETE", "users/sam").status == 409 and other.request("PUT", "users/sam", {"role": "viewer"}).status == 409
        other.personal_token()
        assert other.request("POST", "users/sam/reset", {}).status == 200 and whoami(c, token).status == 401


@pytest.mark.long
def test_three_masters_accept_a_code_once_and_all_revoke_a_user():
    with Cluster() as c:
        masters = [c.address, *(c.join(name, "--master").address for name in ("n2", "n3"))]
        anna, app = Person(c, "anna"), TotpApp()
        assert anna.accept(**app.enrollment()).status == 200
        code = app.next_code()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            assert sorted(pool.map(lambda master: copy.copy(anna).log_in(master, code=code).status, masters)) == [200, 403, 403]

        token = anna.personal_token()
        with contextlib.ExitStack() as streams:
            for master in masters:
                streams.enter_context(expect_closed_stream(c, master, {"Cookie": anna.cookie}))
                streams.enter_context(expect_closed_stream(c, master, {"Authorization": f"Bearer {token}"}))
            c.ctl("user", "rm", "anna", "--yes")
        assert not any(anna.is_logged_in(master) or whoami(c, token, master).status != 401 for master in masters)
