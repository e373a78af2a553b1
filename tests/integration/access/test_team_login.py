"""auth = "team", with a client that follows the login as a browser and the web UI do."""
import contextlib
import http.client
import http.cookies
import signal
import threading
import time
import tomllib
import urllib.parse

import pytest
from accounts.person import Person
from earlier_release import program_of
from masters import three_masters
from orca import APP, Answer, wait_for
from proxy_util import Proxy
from servers.git_host import Checkout, GitHost
from web_demo import service
from web_page import token_of
from websocket import Refused, WebSocket

HOST = "wiki.test"
DOMAIN = f'domain = "{HOST}"\n'
TEAM = 'proxy.auth = "team"\n'
PAGE = {"Accept": "text/html"}


class Visitor:
    """Has a web UI session, and one cookie jar for all hosts."""

    def __init__(self, cluster, token="", node=None):
        self.c, self.cookies = cluster, {}
        node = node or cluster
        self.proxy = node.address, tomllib.loads((node.run / "node.toml").read_text()).get("ports", cluster.ports)["http"]
        self.session = cluster.api("POST", "/api/v1/session", token=token).headers["Set-Cookie"].split(";")[0]

    def api(self, method, path, body=None, headers=None):
        return self.c.api(method, f"/api/v1{path}", body, token=None, headers={"Cookie": self.session, "Orca-Page": "1", **(headers or {})})

    def headers(self, host):
        return {"Host": host, "Cookie": "; ".join(f"{name}={value}" for name, value in self.cookies.items())}

    def get(self, path="/", host=HOST, headers=None, body=None):
        with contextlib.closing(http.client.HTTPConnection(*self.proxy, timeout=40)) as connection:
            connection.request("POST" if body else "GET", path, body, {**self.headers(host), **(headers or {})})
            reply = connection.getresponse()
            for line in reply.headers.get_all("Set-Cookie", []):
                self.cookies.update({name: cookie.value for name, cookie in http.cookies.SimpleCookie(line).items()})
            return Answer(reply.status, reply.headers, reply.read())

    def request_code(self, path="/", host=HOST, headers=None, **changes):
        redirect = self.get(path, host, PAGE)
        assert redirect.status == 302, redirect.text
        page = urllib.parse.urlsplit(urllib.parse.urlsplit(redirect.headers["Location"]).fragment)
        project, name = page.path.split("/")[2:]
        return self.api("POST", f"/services/{name}/team-login?project={project}", {**dict(urllib.parse.parse_qsl(page.query)), **changes}, headers)

    def log_in(self, path="/", host=HOST):
        back = self.get(self.request_code(path, host).json()["url"], host)
        assert (back.status, back.headers["Location"]) == (303, f"http://{host}{path}"), back.text
        return self

    def socket(self, path="/ws", **headers):
        return WebSocket(*self.proxy, path, "", {**self.headers(HOST), "Authorization": None, "Sec-WebSocket-Protocol": None, **headers}, timeout=45)


def echoes(socket):
    socket.send_raw(socket.frame(1, b"hello"))
    return socket.receive() == (1, b"hello")


def expect_closed(socket):
    with contextlib.closing(socket), pytest.raises(ConnectionError):
        socket.receive()


@pytest.mark.main("services/team-login")
@pytest.mark.sanitized
def test_only_the_team_gets_in_and_the_application_gets_no_credential(cluster):
    c = cluster
    wiki = service("wiki", f'domains = ["{HOST}", "*.alias.test"]\nroutes = ["/in/*"]\nstrip_prefix = true\n{TEAM}')
    done = c.deploy("shop", wiki + service("home", DOMAIN))
    assert f"shop/home: its routes on {HOST} are public" in done.stdout + done.stderr
    assert c.service("wiki")["spec"]["proxy"] == {"auth": "team"}

    ann, bob = (Visitor(c, token_of(c, "viewer", name, "-p", project)) for name, project in [("ann", "shop"), ("bob", "bank")])
    assert ann.get("/in/", headers={"Cookie": ann.session, "Authorization": f"Bearer {c.token()}"}).status == 401
    assert bob.request_code("/in/").status == 404
    assert ann.request_code("/in/", headers={"Sec-Fetch-Site": "same-site"}).status == 401
    for url in ["http://other.test/", f"http://{HOST}@other.test/", f"http://{HOST}:30000/", "http://xalias.test/"]:
        assert ann.request_code("/in/", url=url).status == 400

    callback = ann.request_code("/in/headers?a=%26").json()["url"]
    assert bob.get(callback).status == 403
    assert ann.get(callback).headers["Location"] == f"http://{HOST}/in/headers?a=%26"
    assert ann.get(callback).status == 403

    ticket = ann.cookies["orca-team"]
    ann.cookies.update({"theme": "dark", "orca": ann.session.split("=")[1]})
    private, public = (ann.get(path, headers={"X-Orca-User": "root", "Connection": "X-Orca-User"}) for path in ["/in/headers", "/headers"])
    assert "X-Orca-User: ann\r\n" in private.text and private.headers["Cache-Control"] == "private"
    assert all("Cookie: theme=dark\r\n" in seen.text and "root" not in seen.text for seen in (private, public))
    assert all("code=" not in c.ctl("logs", name, "--requests").stdout for name in ["shop/wiki", "shop/home"])

    assert c.api("GET", "/api/v1/session", token=None, headers={"Cookie": f"orca={ticket}; orca-team={ticket}"}).status == 401
    assert ann.get("/in/", "a.alias.test").status == 401
    assert Visitor(c).log_in("/in/", "a.alias.test").get("/in/", "a.alias.test").status == 200
    assert ann.get("/in/", body="a=b", headers={"Origin": f"http://{HOST}"}).status == 200
    with pytest.raises(Refused, match="403"):
        ann.socket("/in/ws", Origin=f"http://pr-1.{HOST}")

    socket = ann.socket("/in/ws")
    assert echoes(socket)
    assert ann.api("DELETE", "/session").status == 200
    expect_closed(socket)
    assert ann.get("/in/").status == 401


def test_removing_a_user_ends_their_visit(cluster):
    cluster.deploy("shop", service("wiki", DOMAIN + TEAM))
    person = Person(cluster, "ann", "viewer", "-p", "shop")
    assert person.accept().status == 200

    ann = Visitor(cluster)
    ann.session = person.cookie
    assert "X-Orca-User: ann\r\n" in ann.log_in().get("/headers").text

    socket = ann.socket()
    assert cluster.api("DELETE", "/api/v1/users/ann").status == 200
    expect_closed(socket)
    assert Person(cluster, "ann", "viewer", "-p", "shop").accept().status == 200
    assert ann.get().status == 401


@pytest.mark.long
def test_rollbacks_and_failed_rollouts_keep_the_login(cluster):
    c = cluster
    for text in ["one", "two"]:
        c.deploy("shop", service("wiki", f'{DOMAIN}env.TEXT = "{text}"'))
    ann = Visitor(c)
    anonymous = ann.socket()

    crashes = 'env = { EXIT_AFTER_MS = "1", EXIT_CODE = "1", START_DELAY_MS = "9000" }'
    assert c.deploy("shop", service("wiki", DOMAIN + TEAM + crashes), check=False).returncode == 1
    expect_closed(anonymous)
    assert ann.log_in().get().text == "two\n"

    c.ctl("rollback", "shop/wiki", "--to", "1")
    wait_for(lambda: ann.get().text == "one\n")
    assert c.get(HOST).status == 401

    done = c.deploy("shop", service("wiki", f'{DOMAIN}env.TEXT = "one"'))
    assert "removes the team login" in done.stdout + done.stderr
    assert c.get(HOST).status == 200


@pytest.mark.long
def test_a_rollback_neither_opens_a_protected_service_nor_locks_a_public_one(cluster):
    c = cluster

    def roll_back(revision):
        done = c.ctl("rollback", "shop/wiki", "--to", revision, "--wait")
        return done.stdout + done.stderr

    for text, login in [("one", ""), ("two", TEAM), ("three", "")]:
        c.deploy("shop", service("wiki", f'{DOMAIN}{login}env.TEXT = "{text}"'))
    assert "team login" not in roll_back("1") and c.get(HOST).text == "one\n"
    assert "requires the team login" in roll_back("2") and c.get(HOST).status == 401
    assert "the team login stays" in roll_back("3") and c.get(HOST).status == 401

    c.deploy("shop", service("wiki", f'{DOMAIN}env.TEXT = "three"'))
    assert c.get(HOST).status == 200
    broken = service("broken", 'env = { EXIT_AFTER_MS = "1", EXIT_CODE = "1", START_DELAY_MS = "9000" }')
    failed = c.deploy("shop", service("wiki", f'{DOMAIN}{TEAM}env.TEXT = "three"') + broken, "--atomic", check=False)
    assert failed.returncode == 1 and "the team login stays" in failed.stdout + failed.stderr and c.get(HOST).status == 401

    # A deploy makes the inherited login the revision's own.
    for text, login in [("three", TEAM), ("four", "")]:
        c.deploy("shop", service("wiki", f'{DOMAIN}{login}env.TEXT = "{text}"'))
    assert "requires the team login" in roll_back("3") and c.get(HOST).status == 401


@pytest.mark.long
def test_only_visitors_wake_a_service_and_forward_auth_still_applies(cluster):
    c = cluster
    wiki = service("wiki", f'{DOMAIN}{TEAM}proxy.forward_auth = "http://door:8080/"\nreplicas = "auto"\nscale = {{ min = 0, max = 1, wake = true, cooldown = "2s" }}')
    c.deploy("shop", wiki + service("door"))
    wait_for(lambda: c.get(HOST).status == 401 and not c.running("shop/wiki"), 60, every=0.2, message="sleep despite strangers")

    ann = Visitor(c).log_in()
    assert "X-Orca-User" in ann.get("/headers").text
    c.deploy("shop", wiki + service("door", 'env.STATUS = "418"'))
    assert (ann.get().status, c.get(HOST).status) == (418, 401)


@pytest.mark.long
def test_the_previews_of_a_compose_repository_are_protected_whatever_their_branch_says(cluster, tmp_path):
    def compose(more=""):
        own = f"domain: {HOST}, port: 8080, deploy: {{min_ready: 0s}}{more}"
        return {"compose.yaml": f"services:\n  wiki:\n    image: {APP}\n    pull_policy: never\n    x-orca: {{{own}}}\n"}

    c = cluster
    with GitHost() as host:
        url = host.create("acme/shop")
        checkout = Checkout(host, "acme/shop", tmp_path / "shop")
        checkout.push(compose())
        checkout.push(compose(", proxy: {auth: none}"), ref="open")
        c.ctl("repo", "connect", url)
        c.ctl("preview", "create", "before", "--from", "shop", "--branch", "open")
        wait_for(lambda: c.get(f"before.{HOST}").status == 200)

        checkout.push(compose(", preview: {auth: team}"))
        c.ctl("repo", "sync", "-p", "shop")
        c.ctl("preview", "create", "after", "--from", "shop", "--branch", "open")
        c.ctl("preview", "create", "copy", "--from", "shop")
        token = token_of(c, "viewer", "ann", "-p", "shop")
        for name in [f"{preview}.{HOST}" for preview in ("before", "after", "copy")]:
            assert c.get(name).status == 401
            assert Visitor(c, token).log_in("/", name).get("/", name).status == 200
        assert c.get(HOST).status == 200

        checkout.push(compose(", proxy: {auth: team}"))
        c.ctl("repo", "sync", "-p", "shop")
        c.ctl("preview", "create", "stale", "--from", "shop", "--branch", "open")
        assert [c.get(name).status for name in (HOST, f"before.{HOST}", f"stale.{HOST}")] == [401] * 3


@pytest.mark.long
def test_a_worker_needs_a_quorum_of_masters(cluster):
    c = cluster
    c.deploy("shop", service("wiki", DOMAIN + TEAM))
    masters = three_masters(c)
    worker = c.join("w1")
    ann, bob = (Visitor(c, token_of(c, "viewer", name), worker) for name in ["ann", "bob"])
    wait_for(lambda: ann.get().status == 401)
    kept, revoked = ann.log_in().socket(), bob.log_in().socket()

    def is_served_beyond_the_cache():
        end = time.monotonic() + 3
        while time.monotonic() < end:
            assert ann.get().status == 200
            time.sleep(0.1)
        return echoes(kept)

    for master in masters:
        with master.frozen("apiserver"):
            assert is_served_beyond_the_cache()

    masters[1].kill()
    assert is_served_beyond_the_cache()
    assert Visitor(c, node=worker).log_in().get().status == 200
    assert masters[2].api("DELETE", "/api/v1/tokens/bob").status == 200
    expect_closed(revoked)
    assert bob.get().status == 401

    masters[2].kill()
    wait_for(lambda: ann.get().status == 503, 30)
    expect_closed(kept)
    masters[2].start()
    wait_for(lambda: ann.get().status == 200, 60)


@pytest.mark.long
def test_a_proxy_restart_fails_no_request(cluster):
    c = cluster
    c.deploy("shop", service("wiki", DOMAIN + TEAM))
    ann = Visitor(c).log_in()
    socket, statuses, stop = ann.socket(), [], threading.Event()

    def browse():
        with contextlib.closing(http.client.HTTPConnection(*ann.proxy, timeout=20)) as connection:
            while not stop.wait(0.002):
                connection.request("GET", "/", headers=ann.headers(HOST))
                reply = connection.getresponse()
                reply.read()
                statuses.append(reply.status)

    thread = threading.Thread(target=browse)
    thread.start()
    try:
        for _ in range(3):
            old = c.pid("proxy")
            c.kill("proxy", signal.SIGTERM)
            wait_for(lambda: c.pid("proxy") != old)
            count = len(statuses)
            wait_for(lambda: statuses[count:].count(200) > 50)
    finally:
        stop.set()
        thread.join(30)
    assert set(statuses) <= {200, 307} and echoes(socket)
    socket.close()


@pytest.mark.long
@pytest.mark.timeout(900)
def test_an_earlier_proxy_refuses_the_route(cluster, monkeypatch):
    cluster.deploy("shop", service("wiki", DOMAIN + TEAM) + service("home", 'domain = "home.test"'))
    cluster.stop()

    monkeypatch.setattr("proxy_util.PROXY", program_of("2da409d9", "orca-proxy"))
    with Proxy(start=False) as proxy:
        (proxy.dir / "state/proxy/routes").write_bytes(next(cluster.run.glob("**/proxy/routes")).read_bytes())
        proxy.start()
        assert [proxy.get("/", host=host).status for host in ["home.test", HOST]] == [200, 503]


@pytest.mark.long
def test_the_access_log_has_no_code():
    with Proxy([f"route shop/wiki domain={HOST}"], options=["--access-log", "json"]) as proxy:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", proxy.port, timeout=20)) as connection:
            for headers, status in [({"Origin": "null"}, 403), ({}, 503)]:  # refused at once, and after waiting for a master
                connection.request("GET", "/.orca/team-login?code=c0dec0de", headers={"Host": HOST, **headers})
                reply = connection.getresponse()
                assert reply.status == status, reply.read()
                reply.read()

        log = proxy.dir / "stdout"
        wait_for(lambda: log.read_text().count("/.orca/team-login") == 2)
        assert "c0dec0de" not in log.read_text()
