"""What is in flight at an instance when it leaves the routes because its node has fallen silent."""
import socket
import threading

import pytest
from proxy_util import HOST, Origin, wait_for, with_gateway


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
