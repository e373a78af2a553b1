"""orca-proxy serves what nginx and Caddy serve, tried with real servers and clients."""
import concurrent.futures
import contextlib
import hashlib
import json
import os
import socket
import ssl
import subprocess
import time

import grpc
import pytest
from certificates import Authority
from proxy_util import HOST, Origin, Proxy, Rules, tunnel, wait_for, with_gateway
from servers.ports import free_port

pytestmark = pytest.mark.sanitized
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"


def route(to, *words):
    return f"route shop/api domain={HOST} " + " ".join(map(str, words)) + " " + (to.to if isinstance(to, Origin) else f"to=shop/api.1@127.0.0.1@{to}")


def curl(p, path, *args, data=None):
    return subprocess.run(["curl", "-sS", "--connect-to", f"::127.0.0.1:{p.port}", *args, f"http://{HOST}{path}"], input=data, capture_output=True, timeout=30, check=True).stdout


@contextlib.contextmanager
def running(port, *argv, **options):
    def listens():
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen(argv, **options) as process:
        try:
            wait_for(listens, timeout=30)
            yield
        finally:
            process.terminate()


def add_site(gateway, origin, certificate, key, *words):
    gateway.push("version 1", route(origin, *words), f"site {HOST} {certificate} {key}")
    gateway.wait_ack(1)
    wait_for(lambda: "sites 1" in gateway.lines)


# ---- instances that speak HTTPS

@pytest.fixture(scope="module")
def certificate(tmp_path_factory):
    """The path of a certificate for another name, without .pem or .key."""
    ca = Authority(tmp_path_factory.mktemp("ca"))
    ca.issue("instance.test")
    return ca.folder / "instance.test"


def test_nginx_that_speaks_only_https(tmp_path, certificate):
    port, big = free_port(), os.urandom(3_000_000)
    (tmp_path / "big").write_bytes(big)
    temporary = "".join(f"{kind}_temp_path {tmp_path};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (tmp_path / "nginx.conf").write_text(f"""daemon off; master_process off; pid {tmp_path}/pid; events {{}}
http {{ access_log off; {temporary} client_max_body_size 0;
  server {{ listen 127.0.0.1:{port} ssl; ssl_certificate {certificate}.pem; ssl_certificate_key {certificate}.key; root {tmp_path};
    location /who {{ return 200 "$ssl_server_name $connection $args"; }}
    location /up {{ dav_methods PUT; }} }} }}""")
    rules = Rules('protocol = "https"')
    with running(port, "/usr/sbin/nginx", "-e", "stderr", "-c", tmp_path / "nginx.conf"), Proxy([route(port, rules, "domain=other.test")], workers=1) as p:
        first, other, again = (p.get("/who", host=host).body.split() for host in (HOST, "other.test", f"{HOST}:80"))
        assert (first[0], other[0]) == (HOST.encode(), b"other.test") and again == first, "a connection is kept, for its own host"
        assert p.get("/big").body == big
        assert p.ask("PUT", "/up", body=big).status == 201 and (tmp_path / "up").read_bytes() == big
        assert curl(p, "/who?q=ö").endswith(b" q=%C3%B6")


def test_tunnels_and_answers_that_end_with_the_connection_over_https(certificate):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{certificate}.pem", f"{certificate}.key")

    def handler(wire, _):
        wire.sock = context.wrap_socket(wire.sock, server_side=True)
        m = wire.request()
        if m.get("Upgrade"):
            tunnel(wire, m)
        wire.send("HTTP/1.0 200 OK\r\n\r\nno close_notify follows")

    rules = Rules('protocol = "https"')
    with Origin(handler) as o, Proxy([route(o, rules)]) as p:
        assert p.get().body == b"no close_notify follows"
        w = p.connect()
        key = [("Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ=="), ("Sec-WebSocket-Version", "13")]
        assert p.get(headers=[("Connection", "Upgrade"), ("Upgrade", "websocket"), *key], wire=w).status == 101
        w.send("x" * 50000)
        assert w.exact(50000) == b"x" * 50000
        w.close()


def test_an_instance_without_tls_is_named_as_such():
    rules = Rules('protocol = "https"')
    with Origin(lambda wire, _: wire.send("HTTP/1.1 400 Bad Request\r\n\r\n") or wire.rest()) as o, Proxy([route(o, rules)]) as p:
        m = p.get()
        assert m.status == 502 and b"does not support TLS" in m.body


# ---- upgrades

def switching_to(protocol):
    def handler(wire, origin):
        origin.requests.append(wire.request())
        wire.send(f"HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: {protocol}\r\n\r\nhello")
        wire.send(wire.exact(4))
    return handler


@pytest.mark.parametrize("method, offered, chosen, size", [("POST", "tailscale-control-protocol", "tailscale-control-protocol", 0), ("POST", "tcp", "TCP", 100000),
                                                           ("GET", "SPDY/3.1, derp", "derp", 0)])
def test_any_upgrade_begins_a_tunnel(method, offered, chosen, size):
    with Origin(switching_to(chosen)) as o, Proxy([route(o)]) as p:
        w = p.connect()
        m = p.ask(method, "/ts2021", [("Connection", "upgrade"), ("Upgrade", offered)], b"x" * size, wire=w)
        assert (m.status, m.get("Upgrade"), o.requests[0].get("Upgrade"), len(o.requests[0].body)) == (101, chosen, offered, size)
        w.send("ping")
        assert w.rest() == b"helloping"
        w.close()


@pytest.mark.parametrize("offered, chosen", [("derp", "other"), ("derp", "h2c"), ("h2c", "h2c"), ("derp, H2C", "derp"), ("HTTP/2.0", "HTTP/2.0"), ("TLS/1.0", "TLS/1.0")])
def test_no_tunnel_that_was_not_offered_or_carries_http(offered, chosen):
    with Origin(switching_to(chosen)) as o, Proxy([route(o)]) as p:
        assert p.get(headers=[("Connection", "upgrade"), ("Upgrade", offered)]).status == 502


def test_what_follows_a_refused_upgrade_is_routed_as_a_request():
    with Origin() as o, Proxy([route(o, "path=/open")]) as p:
        w = p.connect()
        w.send(f"GET /open HTTP/1.1\r\nHost: {HOST}\r\nConnection: upgrade\r\nUpgrade: derp\r\n\r\nGET /closed HTTP/1.1\r\nHost: {HOST}\r\n\r\n")
        assert [w.answer().status, w.answer().status] == [200, 404] and len(o.requests) == 1


# ---- HTTP/2 and gRPC without TLS

def test_http2_with_prior_knowledge():
    with Origin() as o, Proxy([route(o)]) as p:
        got = subprocess.run(["nghttp", "-H", f":authority: {HOST}", "-H", ":path: /x?q=ö", "-d", "-", f"http://127.0.0.1:{p.port}/"], input=b"x" * 200000, capture_output=True, timeout=20, check=True)
        assert (json.loads(got.stdout)["start"], json.loads(got.stdout)["size"]) == ("POST /x?q=%C3%B6 HTTP/1.1", 200000)
        w = p.connect()
        for byte in PREFACE:
            w.send(bytes([byte]))
            time.sleep(0.002)
        assert w.exact(9)[3] == 4, "SETTINGS, also after a preface in pieces"
        w.close()
        w = p.connect()
        assert p.get(wire=w).status == 200
        w.send(PREFACE)
        assert w.answer().status == 400, "not after a request of HTTP/1"


def test_plain_http2_is_sent_to_https_like_http1(certificate):
    with Origin() as o, with_gateway() as (p, g):
        add_site(g, o, f"{certificate}.pem", f"{certificate}.key")
        assert curl(p, "/", "--http2-prior-knowledge", "-w", "%{http_code} %{http_version}") == b"308 2" and not o.requests


class Streams(grpc.GenericRpcHandler):
    def service(self, details):
        def late(request, _):
            time.sleep(float(request))
            yield b"event"

        def endless(request, context):
            while context.is_active():
                yield request
                time.sleep(0.2)

        return {"/t/Late": grpc.unary_stream_rpc_method_handler(late), "/t/Endless": grpc.unary_stream_rpc_method_handler(endless),
                "/t/Count": grpc.stream_unary_rpc_method_handler(lambda requests, _: b"%d" % sum(map(len, requests)))}[details.method]


@contextlib.contextmanager
def grpc_service(rules=""):
    """Yields a channel without TLS, and the gateway."""
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(4), handlers=[Streams()])
    port, file = server.add_insecure_port("127.0.0.1:0"), Rules(f'protocol = "grpc"\n{rules}')
    server.start()
    try:
        with with_gateway() as (p, g), grpc.insecure_channel(f"127.0.0.1:{p.port}", [("grpc.default_authority", HOST)]) as channel:
            g.push("version 1", route(port, file))
            g.wait_ack(1)
            yield channel, g
    finally:
        server.stop(0)


def test_a_grpc_stream_has_no_limit_of_size_by_default():
    with grpc_service() as (channel, _):
        assert channel.stream_unary("/t/Count")(iter([b"x" * 1000000] * 110), timeout=60) == b"110000000"


def test_written_limits_hold_for_grpc():
    with grpc_service('max_body = "1Mi"\ntimeout = "200ms"') as (channel, _):
        with pytest.raises(grpc.RpcError) as error:
            channel.stream_unary("/t/Count")(iter([b"x" * 1000000] * 3), timeout=20)
        assert error.value.code() == grpc.StatusCode.RESOURCE_EXHAUSTED
        with pytest.raises(grpc.RpcError) as error:
            list(channel.unary_stream("/t/Late")(b"1"))
        assert error.value.code() == grpc.StatusCode.DEADLINE_EXCEEDED


@pytest.mark.long
def test_a_grpc_stream_may_be_quiet_in_its_first_minute():
    with grpc_service() as (channel, _):
        assert list(channel.unary_stream("/t/Late")(b"62")) == [b"event"]


@pytest.mark.long
def test_a_grpc_stream_ends_as_unavailable_for_a_successor():
    with grpc_service() as (channel, g):
        events = channel.unary_stream("/t/Endless")(b"x", timeout=40)
        assert next(events) == b"x"
        g.push("delta", "version 2", f"route shop/api domain={HOST} replacing stop_first")
        with pytest.raises(grpc.RpcError) as error:
            list(events)
        assert error.value.code() == grpc.StatusCode.UNAVAILABLE
        g.wait_ack(2, [])


# ---- bodies

def test_max_body_of_zero_is_no_limit_and_a_refusal_names_the_key():
    with Origin() as o, Proxy([route(o, "max_body=0"), f"route shop/small domain=small.test {o.to}"]) as p:
        assert p.ask("POST", "/", body=b"x").status == 200
        w = p.connect()
        w.send("POST / HTTP/1.1\r\nHost: small.test\r\nAccept: application/json\r\nContent-Length: 200000000\r\n\r\n")
        m = w.answer()
        assert m.status == 413 and 'max_body = "100Mi"' in m.json()["message"]


@pytest.mark.parametrize("version", ["--http1.1", "--http2-prior-knowledge"])
def test_buffered_bodies_have_a_length(version):
    rules = Rules('buffer_requests = true\nmax_body = "4Mi"')
    with Origin() as o, Proxy([route(o, rules)]) as p:
        for size in (0, 5, 50000, 3_000_000):
            body = os.urandom(size)
            for how in (["-T", "-"], ["--data-binary", "@-"]):
                assert json.loads(curl(p, "/x", version, *how, data=body))["sha256"] == hashlib.sha256(body).hexdigest()
                m = o.requests.pop()
                assert (m.get("Content-Length"), m.get("Transfer-Encoding"), m.get("Expect")) == (str(size), None, None)
        assert b"max_body" in curl(p, "/x", version, "-T", "-", data=b"x" * 4_200_000) and not o.requests
        wait_for(lambda: not [fd for fd in os.scandir(f"/proc/{p.process.pid}/fd") if "body-" in os.path.realpath(fd)], message="no file stays open")


def test_a_buffered_body_reaches_no_instance_before_its_end_and_smuggles_nothing():
    rules = Rules("buffer_requests = true")
    head = f"POST / HTTP/1.1\r\nHost: {HOST}\r\nTransfer-Encoding: chunked\r\n\r\n"
    with Origin() as o, Proxy([route(o, rules)], workers=1) as p:
        w, bad = p.connect(), p.connect()
        w.send(head, "3\r\nabc\r\n")
        bad.send(head, "3\r\nabc\r\n")
        assert p.get(host="other.test").status == 404
        bad.send("zz\r\n")
        assert bad.answer().status == 400 and o.connections == 0
        w.send(f"2\r\nde\r\n0\r\nX-Trailer: 1\r\n\r\nGET /next HTTP/1.1\r\nHost: {HOST}\r\n\r\n")
        assert w.answer().status == w.answer().status == 200
        assert [(m.target, m.body) for m in o.requests] == [("/", b"abcde"), ("/next", b"")]


@pytest.mark.long
def test_django_sees_a_buffered_body(tmp_path):
    (tmp_path / "site_of_test.py").write_text("""from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="x")
urlpatterns = [path("x", lambda request: HttpResponse(str(len(request.body))))]
application = get_wsgi_application()
""")
    port, rules = free_port(), Rules("buffer_requests = true")
    with running(port, "gunicorn", "-b", f"127.0.0.1:{port}", "site_of_test", cwd=tmp_path), Proxy([route(port, rules)]) as p:
        assert curl(p, "/x", "-T", "-", data=b"hello") == b"5"


# ---- what instances are told

def told(p, target, headers=(), host=HOST):
    got = p.get(target, headers, host=host).json()
    return [got["start"].split()[1]] + [",".join(v for k, v in got["headers"] if k.lower().replace("_", "-") == name) for name in ("x-forwarded-prefix", "x-forwarded-port", "x-real-ip")]


def test_prefix_port_and_address_are_told():
    said = [("X-Forwarded-Prefix", "/outer/"), ("X-Forwarded-Port", "444"), ("X-Real-IP", "192.0.2.6"), ("X-Forwarded-For", "192.0.2.6, 192.0.2.7")]
    with Origin() as o:
        routes = [route(o, "strip", "path=/sub/*", "path=/img*", "path=/*")]
        with Proxy(routes) as p:
            assert told(p, "/sub/x", said + [("X_Forwarded_Prefix", "/a")]) == ["/x", "/sub", "80", "127.0.0.1"]
            assert told(p, "/sub", host=f"{HOST}:8080") == ["/", "/sub", "8080", "127.0.0.1"]
            assert [told(p, path, said)[:2] for path in ("/sub/", "/sub//x", "/imgs/a", "/", "/x")] == [["/", "/sub"], ["/x", "/sub"], ["/imgs/a", ""], ["/", ""], ["/x", ""]]
        with Proxy(["trusted 127.0.0.0/8", *routes]) as p:
            assert told(p, "/sub/x", said) == ["/x", "/outer/sub", "444", "192.0.2.7"]
            assert told(p, "/x", [("X-Forwarded-Proto", "https"), ("X-Real-IP", "192.0.2.6")]) == ["/x", "", "443", "192.0.2.6"]


def test_tls_1_2_has_only_ciphers_with_forward_secrecy(tmp_path):
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "key", "-out", "pem", "-subj", f"/CN={HOST}"], cwd=tmp_path, check=True, capture_output=True)
    with Origin() as o, with_gateway() as (p, g):
        add_site(g, o, tmp_path / "pem", tmp_path / "key")

        def takes(ciphers):
            return subprocess.run(["openssl", "s_client", "-tls1_2", "-cipher", ciphers, "-servername", HOST, "-connect", f"127.0.0.1:{p.https_port}"], input=b"",
                                  capture_output=True, timeout=20, check=False).returncode == 0

        assert all(map(takes, ("ECDHE-RSA-AES128-GCM-SHA256", "ECDHE-RSA-AES256-GCM-SHA384", "ECDHE-RSA-CHACHA20-POLY1305")))
        assert not takes("ALL:!ECDHE") and not takes("ALL:!AESGCM:!CHACHA20")
