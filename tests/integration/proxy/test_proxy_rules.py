"""The rules of [service.proxy], each as a user writes it."""
import base64
import select
import subprocess
import threading
import time
import zlib

import pytest
from orca import APP, BIN, wait_for
from proxy_util import HOST, Origin, Proxy, Rules, answering

HASH = "$2y$05$tgVMnjUHCAeXm8mCMN8LHequwRgRDpTEPlWyVQHhJaskY0itSYFsy"  # bcrypt of "open sesame"


def ask(p, target="/", headers=(), host=HOST, method="GET"):
    return p.ask(method, target, headers, host=host)


def login(name, password):
    return [("Authorization", "Basic " + base64.b64encode(f"{name}:{password}".encode()).decode())]


@pytest.mark.main("services/proxy")
def test_rules_of_many_services():
    """One proxy with a service for each rule, told apart by host."""
    rules = {
        "headers": 'headers = { X-Team = "web", Server = "", X-From = "proxy" }\nsecurity_headers = true',
        "moved": 'redirects = [{ from = "/old/*", to = "https://new.test/*", status = 301 }, { from = "/one", to = "/two?x=1" }, { from = "/all/*", to = "/*" }]\n'
                 'rewrites = [{ from = "/v1/*", to = "/api/v1/*" }]',
        "down": 'maintenance = true\nmaintenance_page = "<h1>Back at noon</h1>"',
        "pages": 'error_pages = { 404 = "<h1>Lost?</h1>", 503 = "<h1>Soon</h1>" }',
        "limited": 'rate_limit = "5/m"\nrate_burst = 3',
        "near": 'allow = ["10.0.0.0/8"]',
        "small": 'max_header = 1024\nmax_body = "10"',
        "login": f'basic_auth = "ann:{HASH}"',
    }
    files = {name: Rules(text) for name, text in rules.items()}
    with Origin() as a, Origin(answering("HTTP/1.1 404 No\r\nContent-Length: 4\r\nX-From: instance\r\n\r\nnone")) as lost:
        table = [f"route shop/{name} domain={name}.test {text} {lost.to if name == 'pages' else a.to}" for name, text in files.items()]
        with Proxy(table + ["trusted 127.0.0.1"], workers=1) as p:
            m = ask(p, host="headers.test")
            assert m.status == 200 and m.get("X-Team") == "web" and m.get("X-From") == "proxy" and m.get("Server") is None
            assert m.get("X-Content-Type-Options") == "nosniff" and m.get("Strict-Transport-Security") is None

            m = ask(p, "/old/a%20b?c=d", host="moved.test")
            assert m.status == 301 and m.get("Location") == "https://new.test/a%20b?c=d"
            assert ask(p, "/one?y", host="moved.test").get("Location") == "/two?x=1"
            assert ask(p, "/all//evil.test/", host="moved.test").get("Location") == "/evil.test/", "never to another host"
            assert ask(p, "/v1/x?y", host="moved.test").json()["start"] == "GET /api/v1/x?y HTTP/1.1"

            browser = [("Accept", "text/html")]
            m = ask(p, headers=browser, host="down.test")
            assert m.status == 503 and m.body == b"<h1>Back at noon</h1>" and m.get("Retry-After") == "60"
            assert b"under maintenance" in ask(p, host="down.test").body
            m = ask(p, headers=browser, host="pages.test")
            assert m.status == 404 and m.body == b"<h1>Lost?</h1>"
            assert ask(p, host="pages.test").body == b"none", "programs get the instance's own answer"

            wire = p.connect()
            assert [p.get(host="limited.test", wire=wire).status for _ in range(4)] == [200] * 3 + [429]
            m = ask(p, host="limited.test")
            assert m.status == 429 and 1 <= int(m.get("Retry-After")) <= 12
            assert ask(p, headers=[("X-Forwarded-For", "192.0.2.7")], host="limited.test").status == 200, "another client, by a trusted proxy"
            assert ask(p, host="near.test").status == 403
            assert ask(p, headers=[("X-Forwarded-For", "192.0.2.7, 10.1.2.3")], host="near.test").status == 200
            assert ask(p, headers=[("X-Forwarded-For", "10.1.2.3, 192.0.2.7")], host="near.test").status == 403, "a client can write the first ones itself"

            assert ask(p, headers=[("X-Long", "x" * 1000)], host="small.test").status == 431
            assert p.ask("POST", "/", body=b"x" * 11, host="small.test").status == 413

            m = ask(p, host="login.test")
            assert m.status == 401 and m.get("WWW-Authenticate").startswith("Basic ")
            assert ask(p, headers=login("ann", "wrong"), host="login.test").status == 401
            assert ask(p, headers=login("bob", "open sesame"), host="login.test").status == 401
            began = time.monotonic()
            assert ask(p, headers=login("ann", "open sesame"), host="login.test").status == 200
            first = time.monotonic() - began
            began = time.monotonic()
            wire = p.connect()
            for _ in range(50):
                assert p.get(headers=login("ann", "open sesame"), host="login.test", wire=wire).status == 200
            assert time.monotonic() - began < 25 * first, "a password that was right is not checked by bcrypt again"


def test_too_many_passwords_of_one_client():
    slow = Rules(f'basic_auth = "ann:{HASH.replace("$05$", "$12$")}"')
    quick = Rules(f'basic_auth = "ann:{HASH}"')
    with Origin() as a, Proxy([f"route shop/slow domain={HOST} {slow} {a.to}", f"route shop/quick domain=quick.test {quick} {a.to}", "trusted 127.0.0.1"],
                              workers=1) as p:
        wires = [p.connect() for _ in range(160)]
        for n, wire in enumerate(wires):
            wire.send(f"GET / HTTP/1.1\r\nHost: {HOST}\r\nAuthorization: {login('ann', n)[0][1]}\r\n\r\n".encode())
        began = time.monotonic()
        assert ask(p, headers=[*login("ann", "open sesame"), ("X-Forwarded-For", "192.0.2.7")], host="quick.test").status == 200
        assert time.monotonic() - began < 5, "another service has its turn"
        assert any(b" 503 " in sock.recv(100) for sock in select.select([wire.sock for wire in wires], [], [], 5)[0])
        for wire in wires:
            wire.close()
        wait_for(lambda: ask(p, headers=login("ann", "wrong")).status == 401, 5, message="those who have left are skipped")
        assert time.monotonic() - began < 8


def test_a_client_stays_with_its_instance():
    with Origin(name="shop/api.1") as a, Origin(name="shop/api.2") as b, Origin(name="shop/api.3") as c:
        rules = Rules("sticky = true")
        table = f"route shop/api domain={HOST} {rules} {a.to} {b.to} {c.to}"
        with Proxy([table], workers=2) as p:
            m = p.get()
            cookie, mine = m.get("Set-Cookie").split(";")[0], m.json()["origin"]
            assert "HttpOnly" in m.get("Set-Cookie")
            for _ in range(10):
                m = p.get(headers=[("Cookie", f"a=b; {cookie}; c=d")])
                assert m.json()["origin"] == mine and m.get("Set-Cookie") is None
            {"shop/api.1": a, "shop/api.2": b, "shop/api.3": c}[mine].close()
            m = p.get(headers=[("Cookie", cookie)])
            assert m.status == 200 and m.json()["origin"] != mine and m.get("Set-Cookie")


def test_a_failing_service_gets_a_pause():
    broken = threading.Event()
    broken.set()

    def maybe(wire, origin):
        while True:
            origin.requests.append(wire.request())
            wire.send(f"HTTP/1.1 {500 if broken.is_set() else 200} X\r\nContent-Length: 0\r\n\r\n")

    rules = Rules('breaker = { errors_percent = 50, open = "1s" }')
    with Origin(maybe) as a, Proxy([f"route shop/api domain={HOST} {rules} {a.to}"], workers=1) as p:
        wire = p.connect()
        got = [p.get(wire=wire).status for _ in range(25)]
        assert got == [500] * 20 + [503] * 5 and len(a.requests) == 20
        broken.clear()
        time.sleep(1.1)
        assert [p.get(wire=wire).status for _ in range(3)] == [200] * 3


SERVICE = f"""
[[service]]
name = "web"
image = "{APP}"
port = 8080
domain = "web.test"
deploy = {{ min_ready = "0s" }}
[service.proxy]
"""


def test_secrets_and_files_of_rules(cluster):
    """What a rule names elsewhere reaches the proxy: a secret, and a page of the infra directory."""
    c = cluster
    c.write("shop", SERVICE + 'basic_auth = "${secrets.STAGING}"')
    assert "secret shop/STAGING is missing" in c.ctl("-C", str(c.infra), "plan").stderr
    subprocess.run([str(BIN / "orcactl"), "secrets", "set", "STAGING", "--project", "shop"], input=f"ann:{HASH}\n", text=True, env=c.env, check=True, timeout=60,
                   capture_output=True)
    (c.infra / "services/shop").mkdir(parents=True, exist_ok=True)
    (c.infra / "services/shop/down.html").write_text("<script>`${late}`</script>")
    c.deploy("shop", SERVICE + 'basic_auth = "${secrets.STAGING}"\nmaintenance = false\nmaintenance_page = "./services/shop/down.html"')
    assert c.get("web.test").status == 401
    wait_for(lambda: c.get("web.test", headers=dict(login("ann", "open sesame"))).status == 200)
    before = [i["Id"] for i in c.containers("shop/web")]
    c.deploy("shop", SERVICE + 'maintenance = true\nmaintenance_page = "./services/shop/down.html"')
    m = wait_for(lambda: (lambda m: m if m.status == 503 else None)(c.get("web.test", headers={"Accept": "text/html"})))
    assert m.status == 503 and m.text == "<script>`${late}`</script>"
    assert [i["Id"] for i in c.containers("shop/web")] == before, "rules change without new containers"
    # A service without a domain decides on requests, by its name.
    c.deploy("shop", SERVICE + 'forward_auth = "http://door:8080/"' + SERVICE.replace('"web"', '"door"').replace('domain = "web.test"\n', "").replace("[service.proxy]\n", ""))
    wait_for(lambda: c.get("web.test").status == 200)
    c.deploy("shop", SERVICE + 'forward_auth = "http://nobody:8080/"')
    wait_for(lambda: c.get("web.test").status == 503)


def test_compression():
    text = ("<p>" + "hello " * 3000 + "</p>").encode()

    def pages(wire, origin):
        while True:
            m = wire.request()
            kind = "image/png" if m.target == "/image" else "text/html; charset=utf-8"
            if m.target == "/chunks":
                wire.send(f"HTTP/1.1 200 OK\r\nContent-Type: {kind}\r\nTransfer-Encoding: chunked\r\n\r\n")
                for i in range(0, len(text), 1000):
                    wire.send(f"{len(text[i:i + 1000]):x}\r\n".encode(), text[i:i + 1000], b"\r\n")
                wire.send("0\r\n\r\n")
            else:
                wire.send(f'HTTP/1.1 200 OK\r\nContent-Type: {kind}\r\nETag: "7"\r\nContent-Length: {len(text)}\r\n\r\n'.encode(), text)

    unpack = {"gzip": lambda b: zlib.decompress(b, 31), "zstd": lambda b: subprocess.run(["zstd", "-dc"], input=b, capture_output=True, check=True).stdout,
              "br": lambda b: b}
    rules = Rules("compress = true")
    with Origin(pages) as a, Proxy([f"route shop/api domain={HOST} {rules} {a.to}"], workers=1) as p:
        wire = p.connect()
        for accept, coding in (("gzip, deflate", "gzip"), ("gzip, br, zstd;q=0", "br"), ("gzip, br;q=0.9, zstd", "zstd")):
            for path in ("/", "/chunks"):
                m = p.get(path, [("Accept-Encoding", accept)], wire=wire)
                assert m.get("Content-Encoding") == coding and m.get("Vary") == "Accept-Encoding" and len(m.body) < len(text) / 10
                assert coding == "br" or unpack[coding](m.body) == text
                assert path != "/" or m.get("ETag") == 'W/"7"'
        for path, accept in (("/image", "gzip"), ("/", "identity"), ("/", "gzip;q=0")):
            m = p.get(path, [("Accept-Encoding", accept)], wire=wire)
            assert m.get("Content-Encoding") is None and m.body == text


def test_another_service_decides():
    def auth(wire, origin):
        m = wire.request()
        origin.requests.append(m)
        if m.get("Cookie") == "s=1":
            wire.send("HTTP/1.1 204 No Content\r\nX-User: ann\r\nX-Other: 1\r\n\r\n")
        else:
            wire.send("HTTP/1.1 302 Found\r\nLocation: https://login.test/\r\nTransfer-Encoding: chunked\r\n\r\n4\r\ngo!\n\r\n0\r\n\r\n")

    with Origin(auth) as door, Origin() as a:
        rules = Rules(f'forward_auth = "http://127.0.0.1:{door.port}/verify?x"\nforward_auth_headers = ["X-User"]')
        with Proxy([f"route shop/api domain={HOST} {rules} {a.to}"], workers=1) as p:
            m = p.ask("POST", "/a?b", [("Cookie", "s=1"), ("X-User", "root"), ("x_user", "root")], b"body")
            seen = m.json()
            assert m.status == 200 and seen["size"] == 4 and [v for k, v in seen["headers"] if k == "X-User"] == ["ann"]
            assert not {"X-Other", "x_user"} & set(dict(seen["headers"]))
            asked = door.requests[0]
            assert asked.start == "GET /verify?x HTTP/1.1" and asked.get("X-Forwarded-Method") == "POST" and asked.get("X-Forwarded-Uri") == "/a?b"
            m = p.get("/")
            assert m.status == 302 and m.get("Location") == "https://login.test/" and m.body == b"go!\n" and len(a.requests) == 1
            door.close()
            assert p.get("/").status == 503 and len(a.requests) == 1


def test_a_load_balancer_says_whose_connection_it_is():
    v2 = b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c" + bytes([192, 0, 2, 9, 127, 0, 0, 1, 1, 2, 0, 80])
    with Origin() as a:
        table = [f"route shop/api domain={HOST} {a.to}"]
        for trusted in (True, False):
            with Proxy(table + ["trusted 127.0.0.0/8"] * trusted, workers=1) as p:
                for header, address in ((b"PROXY TCP4 192.0.2.7 127.0.0.1 1000 80\r\n", "192.0.2.7"), (v2, "192.0.2.9"), (b"", "127.0.0.1")):
                    wire = p.connect()
                    wire.send(header[:5])
                    time.sleep(0.02)
                    wire.send(header[5:], f"GET / HTTP/1.1\r\nHost: {HOST}\r\n\r\n")
                    m = wire.answer()
                    assert m.status == (200 if trusted or not header else 400)
                    if m.status == 200:
                        assert dict(m.json()["headers"])["X-Forwarded-For"] == address
