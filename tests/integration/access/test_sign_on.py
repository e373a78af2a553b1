"""Single sign-on for the web page, with a provider of OpenID Connect that the test is itself."""
import base64
import hashlib
import http.client
import http.server
import json
import threading
import time
import urllib.parse
import urllib.request

import pytest
from orca import Cluster, wait_for

GROUPS = {"ann": ["ops"], "bob": ["dev", "other"], "eve": ["other"]}


class Provider(http.server.BaseHTTPRequestHandler):
    """/authorize?user=NAME is what the person does there: its answer leads back with a code."""
    codes: dict = {}
    scopes = ["openid", "groups"]
    change = staticmethod(lambda claims: claims)

    def answer(self, body, status=200, headers=()):
        data = json.dumps(body).encode()
        self.send_response(status)
        for name, value in (*headers, ("Content-Length", str(len(data)))):
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(data)

    def do_GET(self):
        issuer = f"http://127.0.0.1:{self.server.server_port}"
        url = urllib.parse.urlsplit(self.path)
        if url.path == "/.well-known/openid-configuration":
            self.answer({"issuer": issuer, "authorization_endpoint": f"{issuer}/authorize", "token_endpoint": f"{issuer}/token", "scopes_supported": self.scopes})
            return
        asked = dict(urllib.parse.parse_qsl(url.query))
        code = f"code-{len(self.codes)}"
        self.codes[code] = asked
        self.answer({}, 302, [("Location", f"{asked['redirect_uri']}?{urllib.parse.urlencode({'code': code, 'state': asked['state']})}")])

    def do_POST(self):
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        asked = self.codes.pop(form["code"], None)
        challenge = base64.urlsafe_b64encode(hashlib.sha256(form["code_verifier"].encode()).digest()).decode().rstrip("=")
        secret = base64.b64decode(self.headers["Authorization"].split()[1]).decode()
        if not asked or "client_id" in form or challenge != asked["code_challenge"] or secret != "orca:pass/wörd" or form["redirect_uri"] != asked["redirect_uri"]:
            self.answer({"error": "invalid_grant"}, 400)
            return
        claims = {"iss": f"http://127.0.0.1:{self.server.server_port}", "aud": "orca", "sub": asked["user"], "exp": time.time() + 60, "nonce": asked["nonce"],
                  "preferred_username": asked["user"], "groups": GROUPS[asked["user"]]}
        claims["exp"] = int(claims["exp"])
        part = base64.urlsafe_b64encode(json.dumps(self.change(claims)).encode()).decode().rstrip("=")
        self.answer({"id_token": f"e30.{part}.c2ln"})

    def log_message(self, *args):
        pass


@pytest.fixture(scope="module")
def cluster():
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Provider)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    with Cluster() as c:
        c.ctl("secrets", "set", "OIDC_SECRET", "pass/wörd", "--all-projects")
        (c.infra / "cluster.toml").write_text(f'''[cluster]
name = "test"
[oidc]
issuer = "http://127.0.0.1:{server.server_port}"
client_id = "orca"
client_secret = "${{secrets.OIDC_SECRET}}"
groups = {{ ops = "admin", dev = "deployer" }}
''')
        c.ctl("-C", str(c.infra), "deploy")
        wait_for(lambda: c.api("GET", "/api/v1/health").json().get("single_sign_on"))
        yield c
    server.shutdown()


def visit(url, cookie="", method="GET", **headers):
    at = urllib.parse.urlsplit(url)
    connection = http.client.HTTPConnection(at.hostname, at.port, timeout=30)
    connection.request(method, f"{at.path}?{at.query}", headers={name.replace("_", "-"): value for name, value in {"Cookie": cookie, **headers}.items() if value})
    reply = connection.getresponse()
    return reply.status, reply.headers, reply.read().decode()


def log_in(cluster, user, change=lambda claims: claims, cookie=None):
    Provider.change = staticmethod(change)
    status, headers, text = visit(f"http://{cluster.address}:{cluster.ports['api']}/api/v1/session/login")
    assert status == 302, text
    own = headers["Set-Cookie"].split(";")[0]
    _, headers, _ = visit(headers["Location"] + f"&user={user}")
    return visit(headers["Location"], own if cookie is None else cookie)


@pytest.mark.main("cluster/web")
def test_groups_decide_what_a_person_may(cluster):
    for user, role in (("ann", "admin"), ("bob", "deployer")):
        status, headers, text = log_in(cluster, user)
        assert (status, headers["Location"]) == (302, "/#signed-on"), text
        session, *rules = headers["Set-Cookie"].split("; ")
        assert "HttpOnly" in rules and "SameSite=Strict" in rules
        who = json.loads(visit(f"http://{cluster.address}:{cluster.ports['api']}/api/v1/session", session)[2])
        assert (who["role"], who["name"].split("-")[0], who["projects"]) == (role, user, [])
    names = [token["name"] for token in cluster.api("GET", "/api/v1/tokens").json()["tokens"]]
    assert sum(name.startswith("ann-") for name in names) == 1
    log_in(cluster, "ann")
    assert len(cluster.api("GET", "/api/v1/tokens").json()["tokens"]) == len(names), "one token for each person"
    cluster.ctl("token", "rm", who["name"], "--yes")
    assert visit(f"http://{cluster.address}:{cluster.ports['api']}/api/v1/session", session)[0] == 401


def test_a_personal_token_does_not_outlive_its_owners_role(cluster):
    headers = {"Cookie": log_in(cluster, "ann")[1]["Set-Cookie"].split(";")[0], "Orca-Page": "1"}
    login = cluster.api("POST", "/api/v1/session/cli", {"hash": hashlib.sha256(b"orca_personal").hexdigest(), "device": "laptop"}, token=None).json()
    assert cluster.api("POST", "/api/v1/account/tokens", {"ticket": login["ticket"], "code": login["code"]}, token=None, headers=headers).status == 200
    [token] = cluster.api("GET", "/api/v1/account", token="orca_personal").json()["tokens"]
    assert token["role"] == "admin" and token["expires"]

    log_in(cluster, "ann", lambda claims: {**claims, "groups": ["dev"]})
    assert cluster.api("GET", "/api/v1/account", token="orca_personal").status == 401
    cluster.ctl("token", "rm", token["owner"])
    assert token["name"] not in cluster.ctl("token", "list").stdout


def test_who_is_refused(cluster):
    status, _, text = log_in(cluster, "eve")
    assert status == 403 and "not a member of any group" in text
    assert log_in(cluster, "ann", cookie="")[0] == 401, "a login that began in another browser"
    assert log_in(cluster, "ann", cookie="orca-login=" + "0" * 64)[0] == 401
    for change in ({"aud": "another"}, {"nonce": "0" * 64}, {"exp": 1}, {"iss": "https://example.com"}):
        status, _, text = log_in(cluster, "ann", lambda claims, change=change: {**claims, **change})
        assert status == 401 and "the identity provider's response" in text, text


def session_url(cluster):
    return f"http://{cluster.address}:{cluster.ports['api']}/api/v1/session"


def cookie_of(reply):
    assert reply[0] in (200, 302), reply[2]
    return reply[1]["Set-Cookie"].split(";")[0]


def test_groups_are_asked_for_only_where_they_are_known(cluster, monkeypatch):
    for listed, asked in ((["openid", "groups"], "openid profile email groups"), (["openid", "email"], "openid profile email"), (None, "openid profile email")):
        monkeypatch.setattr(Provider, "scopes", listed)
        assert urllib.parse.parse_qs(visit(session_url(cluster) + "/login")[1]["Location"])["scope"] == [asked]


def test_no_other_host_can_set_the_cookie_of_a_login(cluster):
    Provider.change = staticmethod(lambda claims: claims)
    _, headers, _ = visit(session_url(cluster) + "/login", X_Forwarded_Proto="https")
    cookie, *rules = headers["Set-Cookie"].split("; ")
    assert cookie.startswith("__Host-orca-login=") and {"Path=/", "Secure"} <= set(rules)
    back = visit(headers["Location"] + "&user=ann")[1]["Location"]
    assert visit(back, cookie.removeprefix("__Host-"), X_Forwarded_Proto="https")[0] == 401
    assert visit(back, cookie, X_Forwarded_Proto="https")[0] == 302


def test_accounts_with_the_same_name_stay_apart(cluster):
    seen = {}
    twins = next((seen[short], sub) for sub in map(str, range(10**6)) if seen.setdefault(short := hashlib.sha256(sub.encode()).hexdigest()[:6], sub) != sub)
    cookies = [cookie_of(log_in(cluster, user, lambda claims, sub=sub: {**claims, "sub": sub, "preferred_username": "kim"})) for user, sub in zip(("bob", "ann"), twins)]
    first, second = (json.loads(visit(session_url(cluster), cookie)[2]) for cookie in cookies)
    assert (first["role"], second["role"]) == ("deployer", "admin") and first["name"] != second["name"]


def test_log_out_ends_the_login_and_no_other(cluster):
    url = session_url(cluster)
    for new in (lambda: visit(url, method="POST", Authorization=f"Bearer {cluster.token()}"), lambda: log_in(cluster, "ann")):
        other = cookie_of(new())
        time.sleep(0.002)  # a login is known by its millisecond
        cookie = cookie_of(new())
        time.sleep(0.002)
        renewed = cookie_of(visit(url, cookie, "POST", Orca_Page="1"))
        with urllib.request.urlopen(urllib.request.Request(url.replace("session", "events?follow=true"), headers={"Cookie": cookie}), timeout=20) as stream:
            assert visit(url, cookie, "DELETE", Orca_Page="1")[0] == 200
            later = cookie_of(new())
            assert [visit(url, one)[0] for one in (cookie, renewed, other, later)] == [401, 401, 200, 200]
            cluster.ctl("secrets", "set", "ANY", "makes-an-event", "--all-projects")
            assert b"ANY" not in stream.read(), "its streams end too"
        cluster.ctl("secrets", "rm", "ANY", "--all-projects", "--yes")
