"""What is in flight at an instance when it leaves the routes because its node has fallen silent, or because a successor waits for its end."""
import resource
import select
import selectors
import signal
import socket
import threading
import time

import pytest
from proxy_util import HOST, Closed, Origin, Rules, Wire, tunnel, wait_for, with_gateway
from servers.ports import free_port


def route(*words):
    return f"route shop/api domain={HOST} " + " ".join(w.to if isinstance(w, Origin) else str(w) for w in words)


def publish(gateway, version, *words):
    gateway.push("delta" if version > 1 else "", f"version {version}", route(*words))
    gateway.wait_ack(version)


def sent(proxy, method, target="/", body=""):
    w = proxy.connect()
    w.send(f"{method} {target} HTTP/1.1\r\nHost: {HOST}\r\nContent-Length: {len(body)}\r\n\r\n{body}")
    return w


@pytest.fixture
def silent():
    """An instance that answers /warm at once, and other requests when `gate` is set."""
    def handler(wire, origin):
        while True:
            m = wire.request()
            if m.target != "/warm":
                origin.requests.append(m)
                if m.target == "/begun":
                    wire.send("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nla")
                origin.gate.wait(60)
            wire.send("te" if m.target == "/begun" else "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nlate")

    with Origin(handler, name="shop/api.1") as o:
        o.gate = threading.Event()
        yield o
        o.gate.set()


def test_repeatable_requests_leave_an_unreachable_instance(silent):
    with with_gateway() as (p, g), Origin(name="shop/api.2") as other:
        publish(g, 1, silent)
        assert all(p.get("/warm").status == 200 for _ in range(4))
        repeatable = [sent(p, "GET"), sent(p, "PUT", body="abc"), sent(p, "DELETE")]
        others = [sent(p, "POST", body="once"), sent(p, "GET", "/begun")]
        wait_for(lambda: len(silent.requests) == 5)
        others[1].fill()
        publish(g, 2, other, "unreachable=shop/api.1")
        assert [(m["origin"], m["size"]) for m in (w.answer().json() for w in repeatable)] == [("shop/api.2", 0), ("shop/api.2", 3), ("shop/api.2", 0)]
        silent.gate.set()
        assert [w.answer().body for w in others] == [b"late", b"late"]
        assert len(other.requests) == 3
        g.wait_ack(2, [])


def test_a_request_stays_until_there_is_another_instance(silent):
    with with_gateway() as (p, g), Origin(name="shop/api.2") as other:
        publish(g, 1, silent)
        w = sent(p, "GET")
        wait_for(lambda: silent.requests)
        publish(g, 2, "unreachable=shop/api.1")
        w.sock.settimeout(0.4)
        with pytest.raises(TimeoutError):
            w.fill()
        w.sock.settimeout(10)
        publish(g, 3, other, "unreachable=shop/api.1")
        assert w.answer().json()["origin"] == "shop/api.2"


def test_a_connect_that_hangs_goes_to_another_instance():
    # A listener whose backlog is full answers no SYN.
    with with_gateway() as (p, g), Origin(name="shop/api.2") as other, socket.create_server(("127.0.0.1", 0), backlog=0) as full, \
            socket.create_connection(full.getsockname()):
        publish(g, 1, f"to=shop/api.1@127.0.0.1@{full.getsockname()[1]}")
        w = sent(p, "POST", body="once")
        assert p.get(host="other.test").status == 404
        publish(g, 2, other, "unreachable=shop/api.1")
        assert w.answer().json()["origin"] == "shop/api.2"


def is_held(wire):
    wire.sock.settimeout(0.3)
    try:
        wire.fill()
    except TimeoutError:
        return True
    finally:
        wire.sock.settimeout(10)
    return False


def test_requests_wait_for_the_successor():
    with with_gateway() as (p, g), Origin(name="shop/api.2") as new:
        publish(g, 1, "replacing")
        held = [sent(p, "GET"), sent(p, "POST", body="x" * 50000)]
        assert all(is_held(w) for w in held)
        publish(g, 2, new)
        assert [w.answer().json()["size"] for w in held] == [0, 50000]


def test_waiting_ends_when_the_successor_fails_or_the_service_goes():
    with with_gateway() as (p, g):
        publish(g, 1, "replacing")
        w = sent(p, "GET")
        assert is_held(w)
        publish(g, 2)
        assert w.answer().status == 503 and p.get().status == 503
        publish(g, 3, "replacing")
        w = sent(p, "GET")
        assert is_held(w)
        g.push("delta", "version 4", "removed shop/api")
        assert w.answer().status == 503


def test_waiting_is_bounded_in_time():
    rules = Rules('restart_wait = "500ms"')
    with with_gateway() as (p, g):
        publish(g, 1, rules, "replacing")
        wait_for(lambda: b"no instance of shop/api is ready" in p.get().body, message="requests don't wait any more")
        publish(g, 2, rules)
        publish(g, 3, rules, "replacing")
        began = time.monotonic()
        assert p.get().status == 503 and time.monotonic() - began >= 0.49, "the next replacement has its own time"


def test_waiting_is_bounded_in_number_and_ends_with_the_proxy():
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with with_gateway(workers=1) as (p, g), selectors.DefaultSelector() as answered:
        publish(g, 1, "replacing")
        wires = [sent(p, "GET") for _ in range(1001)]
        for w in wires:
            answered.register(w.sock, selectors.EVENT_READ)
        assert len(answered.select(20)) == 1
        p.process.send_signal(signal.SIGINT)
        answers = [w.answer() for w in wires]
        assert {m.status for m in answers} == {503} and sum(b"request queue" in m.body for m in answers) == 1
        for w in wires:
            w.close()
        p.process.wait(20)


def streaming(wire, origin):
    m = wire.request()
    origin.requests.append(m)
    if m.target == "/ws":
        tunnel(wire, m)
    if m.target in ("/events", "/feed"):
        kind = "text/event-stream; charset=utf-8" if m.target == "/events" else "application/x-ndjson"
        wire.send(f"HTTP/1.1 200 OK\r\nContent-Type: {kind}\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n")
    origin.gate.wait(60)
    wire.send("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nlate")


def test_endless_streams_are_closed_for_a_successor():
    port = free_port()
    with with_gateway() as (p, g), Origin(streaming) as old:
        old.gate = threading.Event()
        tcp = f"tcp={port}:{old.port}"
        publish(g, 1, tcp, old)
        ws, events, post = p.connect(), sent(p, "GET", "/events"), sent(p, "POST")
        ws.send(f"GET /ws HTTP/1.1\r\nHost: {HOST}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
                "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
        assert ws.answer().status == 101
        raw = Wire(socket.create_connection(("127.0.0.1", port), 10))
        wait_for(lambda: len(old.requests) == 3 and old.connections == 4)
        publish(g, 2, tcp, "replacing", "stop_first")
        assert ws.rest() == b"" and raw.rest() == b"" and events.answer().body == b"x"
        assert g.acks()[-1] == (2, ["shop/api.1"]), "an ordinary request is waited for"
        old.gate.set()
        assert post.answer().body == b"late"
        g.wait_ack(2, [])


def test_connections_end_with_a_role():
    port = free_port()
    with with_gateway() as (p, g), Origin(streaming) as old, Origin(name="shop/api.2") as new:
        old.gate = threading.Event()
        tcp = f"tcp={port}:{old.port}"
        publish(g, 1, tcp, old, "by_role")
        events, post = sent(p, "GET", "/events"), sent(p, "POST")
        with socket.create_connection(("127.0.0.1", port), 10) as raw:
            wait_for(lambda: len(old.requests) == 2 and old.connections == 3)
            assert select.select([events.sock], [], [], 10)[0], "the stream has begun"
            publish(g, 2, tcp, new, "by_role")
            with pytest.raises(ConnectionResetError):
                raw.recv(1)
        assert events.answer().body == b"x"
        old.gate.set()
        assert post.answer().body == b"late"
        g.wait_ack(2, [])


@pytest.mark.long
def test_open_ended_answers_are_cut_and_long_polls_go_to_the_successor():
    with with_gateway() as (p, g), Origin(streaming) as old, Origin(name="shop/api.2") as new:
        old.gate = threading.Event()
        publish(g, 1, old)
        feed, poll = sent(p, "GET", "/feed"), sent(p, "GET", "/poll")
        wait_for(lambda: len(old.requests) == 2)
        began = time.monotonic()
        publish(g, 2, "replacing", "stop_first")
        g.wait_ack(2, [], timeout=30)
        assert time.monotonic() - began > 9.9
        with pytest.raises(Closed):
            feed.answer()
        publish(g, 3, new)
        assert poll.answer().json()["origin"] == "shop/api.2"
        old.gate.set()
