"""Rounds with many events, whose reads and writes the proxy batches. The proxy is stopped while its peers send, so it finds all their data at once."""
import contextlib
import os
import pathlib
import queue
import random
import signal
import threading

import pytest
from proxy_util import HOST, Closed, Origin, Proxy, wait_for

pytestmark = pytest.mark.sanitized
CLIENTS = 48
SIZES = [0, 1, 128, 8192, 16000, 16384, 16385, 50000]  # around the sizes of a first read


@contextlib.contextmanager
def stopped(proxy):
    os.kill(proxy.process.pid, signal.SIGSTOP)
    try:
        threads = pathlib.Path(f"/proc/{proxy.process.pid}/task")
        wait_for(lambda: all(stat.read_text().rsplit(")", 1)[1].split()[0] == "T" for stat in threads.glob("*/stat")), message="the proxy has stopped")
        yield
    finally:
        os.kill(proxy.process.pid, signal.SIGCONT)


@pytest.fixture
def rig():
    """(proxy, clients that have each had a response, a queue of (wire, request) that the test answers)"""
    asked = queue.Queue()
    together = threading.Barrier(CLIENTS)

    def handler(wire, _):
        while True:
            request = wire.request()
            if request.target == "/first":
                together.wait(20)  # so that the proxy keeps a connection for each client
                wire.send(response(b""))
            else:
                asked.put((wire, request))

    with Origin(handler) as origin, Proxy([f"route shop/api domain={HOST} {origin.to}"], workers=1) as proxy:
        clients = [proxy.connect() for _ in range(CLIENTS)]
        for client in clients:
            client.send(request_of("GET", "/first"))
        assert all(client.answer().status == 200 for client in clients)
        yield proxy, clients, asked


def request_of(method, target, body=b""):
    return f"{method} {target} HTTP/1.1\r\nHost: {HOST}\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


def response(body, chunked=False):
    if chunked and body:
        return b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n" % (len(body), body)
    return b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)


@pytest.mark.parametrize("seed", range(3))
def test_each_client_gets_its_own_bytes(rig, seed):
    proxy, clients, asked = rig
    rng = random.Random(seed)
    for _ in range(4):
        uploads, downloads = ({f"/{i}": rng.randbytes(rng.choice(SIZES)) for i in range(CLIENTS)} for _ in range(2))
        with stopped(proxy):
            for client, (target, body) in zip(clients, uploads.items()):
                client.send(request_of(rng.choice(["PUT", "POST"]), target, body))
        waiting = [asked.get(timeout=10) for _ in clients]
        assert {request.target: request.body for _, request in waiting} == uploads

        with stopped(proxy):
            for wire, request in waiting:
                wire.send(response(downloads[request.target], chunked=rng.random() < 0.3))
        assert [client.answer().body for client in clients] == list(downloads.values())


def test_pipelined_and_partial_requests(rig):
    proxy, clients, asked = rig
    with stopped(proxy):
        for i, client in enumerate(clients):
            client.send(request_of("GET", f"/{i}/a") + request_of("GET", f"/{i}/b") + request_of("GET", f"/{i}/c")[:20])

    for step in "abc":
        waiting = [asked.get(timeout=10) for _ in clients]
        with stopped(proxy):
            for wire, request in waiting:
                wire.send(response(request.target.encode()))
            for i, client in enumerate(clients if step == "b" else []):
                client.send(request_of("GET", f"/{i}/c")[20:])
        assert [client.answer().body for client in clients] == [f"/{i}/{step}".encode() for i in range(CLIENTS)]


def test_peers_that_fail_in_the_same_round_affect_nobody_else(rig):
    proxy, clients, asked = rig
    with stopped(proxy):
        for i, client in enumerate(clients):
            client.send(request_of("GET", f"/{i}"))
    wires = {int(request.target[1:]): wire for wire, request in (asked.get(timeout=10) for _ in clients)}

    with stopped(proxy):
        for i, client in enumerate(clients):
            if i % 4 == 0:
                client.reset()
            if i % 4 == 1:
                wires[i].send(b"not HTTP\r\n\r\n")
            elif i % 4 == 2:
                wires[i].send(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n")
            else:
                wires[i].send(response(b"%d" % i))

    assert [clients[i].answer().status for i in range(1, CLIENTS, 4)] == [502] * (CLIENTS // 4)
    assert [clients[i].answer().body for i in range(3, CLIENTS, 4)] == [b"%d" % i for i in range(3, CLIENTS, 4)]
    for i in range(2, CLIENTS, 4):
        chunks = clients[i].chunks(clients[i].head())
        assert next(chunks) == b"x"  # a stream is not held back
        wires[i].send(b"not a chunk\r\n")
        with pytest.raises(Closed):
            next(chunks)
