"""Clients that misuse TLS: slow, idle and oversized ones. Others are served all the while; `make bench` measures by how much later."""
import contextlib
import multiprocessing
import os
import re
import resource
import socket
import ssl
import subprocess
import time

import pytest
from certificates import Authority
from proxy_util import ROOT, wait_for, with_gateway
from servers.ports import free_port

NAME = "localhost"  # wrk asks for the name that it connects to
IDLE = 10000
FORK = multiprocessing.get_context("fork")  # the floods are closures, and must start at once
pytestmark = pytest.mark.long


@pytest.fixture(scope="module", name="p")
def proxy_with_https(tmp_path_factory):
    ca = Authority(tmp_path_factory.mktemp("ca"))
    ca.issue(NAME)
    port = free_port()
    app = subprocess.Popen([ROOT / "build/tests/image/app"], env={"PORT": str(port), "TEXT": "x"}, stdout=subprocess.DEVNULL)
    try:
        with with_gateway() as (p, gateway):
            gateway.push(f"route shop/api domain={NAME} to=shop/api.1@127.0.0.1@{port}", f"site {NAME} {ca.folder}/{NAME}.pem {ca.folder}/{NAME}.key")
            wait_for(lambda: "sites 1" in gateway.lines, message="the certificate")
            p.context, p.ca = ssl.create_default_context(cafile=ca.path), ca.path
            p.context.set_ecdh_curve("prime256v1")  # openssl.cnf may prefer P-384, which costs each side 7 ms per handshake in OpenSSL 3.0
            yield p
    finally:
        app.kill()
        app.wait()


def load(p):
    """Each request of two kept connections has to succeed."""
    out = subprocess.run(["wrk", "-t1", "-c2", "-d1s", f"https://{NAME}:{p.https_port}/"], capture_output=True, text=True, check=True).stdout
    assert "Non-2xx" not in out and "Socket errors" not in out, out


def visit(p):
    """A new connection; the descriptor of the open socket, without the client's TLS state."""
    raw = socket.create_connection(("127.0.0.1", p.https_port), 10)
    with p.context.wrap_socket(raw, server_hostname=NAME) as s:
        s.sendall(f"GET / HTTP/1.1\r\nHost: {NAME}\r\n\r\n".encode())
        assert s.recv(4096).startswith(b"HTTP/1.1 200 ")
        return os.dup(s.fileno()) if p.keep else None


def hello(extra=0):
    """A ClientHello without its record's head; extra: bytes of an unknown extension."""
    to, out = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = ssl.create_default_context().wrap_bio(to, out, server_hostname=NAME)
    with contextlib.suppress(ssl.SSLWantReadError):
        client.do_handshake()
    message = out.read()[5:]
    if not extra:
        return message
    at = 4 + 2 + 32
    at += 1 + message[at]
    at += 2 + int.from_bytes(message[at:at + 2], "big")
    at += 1 + message[at]
    extensions = message[at + 2:] + b"\xfa\xfa" + extra.to_bytes(2, "big") + b"x" * extra
    body = message[4:at] + len(extensions).to_bytes(2, "big") + extensions
    return message[:1] + len(body).to_bytes(3, "big") + body


def records(message, size):
    return b"".join(b"\x16\x03\x01" + len(piece).to_bytes(2, "big") + piece for piece in (message[i:i + size] for i in range(0, len(message), size)))


@contextlib.contextmanager
def flood(p, data, piece, pause, sockets):
    """Keeps that many connections, each of which sends data piece by piece and never more than its hello. Who is closed begins anew. It is a process
    of its own, which leaves the cores to the proxy and its other clients."""
    over = FORK.Event()

    def attack():
        os.setpriority(os.PRIO_PROCESS, 0, 19)
        opened = {}
        while not over.is_set():
            while len(opened) < sockets:
                with contextlib.suppress(OSError):
                    s = socket.create_connection(("127.0.0.1", p.https_port), 5)
                    s.setblocking(False)
                    opened[s] = 0
            for s, at in list(opened.items()):
                try:
                    opened[s] = at + s.send(data[at:at + piece])
                    if opened[s] >= len(data) and not s.recv(65536):
                        raise OSError
                except BlockingIOError:
                    pass
                except OSError:
                    s.close()
                    del opened[s]
            over.wait(pause)
        for s in opened:
            s.close()

    process = FORK.Process(target=attack)
    process.start()
    try:
        yield
        assert process.is_alive()
    finally:
        over.set()
        process.join()


def serves(p, what):
    p.keep = False
    with what:
        time.sleep(0.5)
        load(p)
        for _ in range(20):  # new ones, too
            visit(p)
    assert p.process.poll() is None


def test_slow_handshakes(p):
    serves(p, flood(p, records(hello(), 16384), 20, 0.1, 600))


def test_hellos_in_pieces_of_one_byte(p):
    serves(p, flood(p, records(hello(), 1), 600, 0.02, 100))


def test_oversized_hellos(p):
    serves(p, flood(p, records(hello(60000), 16384), 65536, 0.02, 100))


def test_many_idle_connections(p):
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < IDLE + 1000:
        pytest.skip(f"only {hard} files may be open")
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    p.keep = True
    kept = [visit(p) for _ in range(IDLE)]
    try:
        load(p)
        memory = int(re.search(r"VmRSS:\s+(\d+)", open(f"/proc/{p.process.pid}/status").read()).group(1))
        assert memory < 400 * 1024
    finally:
        for fd in kept:
            os.close(fd)
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


@contextlib.contextmanager
def streams(p, frames):
    """One HTTP/2 connection after the other, each of which sends these frames and closes; a process of its own, like flood()."""
    over = FORK.Event()
    start = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes(3) + b"\4" + bytes(5)
    context = ssl.create_default_context(cafile=p.ca)
    context.set_alpn_protocols(["h2"])

    def attack():
        os.setpriority(os.PRIO_PROCESS, 0, 19)
        while not over.is_set():
            with contextlib.suppress(OSError), context.wrap_socket(socket.create_connection(("127.0.0.1", p.https_port), 5), server_hostname=NAME) as s:
                s.sendall(start + frames)
            over.wait(0.01)

    process = FORK.Process(target=attack)
    process.start()
    try:
        yield
        assert process.is_alive()
    finally:
        over.set()
        process.join()


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


def get(stream, method=b"\x82"):
    return frame(1, 5 if method == b"\x82" else 4, stream, method + b"\x87\x84\x01" + bytes([len(NAME)]) + NAME.encode())


FLOODS = {
    "pings": frame(6, 0, 0, bytes(8)) * 5000,
    "settings": frame(4, 0, 0) * 5000,
    "requests that are given up": b"".join(get(2 * i + 1) + frame(3, 0, 2 * i + 1, bytes(4)) for i in range(2000)),
    "empty frames": get(1, b"\x83") + frame(0, 0, 1) * 5000,
    "answers that nobody takes": frame(4, 0, 0, b"\0\4" + bytes(4)) + b"".join(get(2 * i + 1) for i in range(100))}


@pytest.mark.parametrize("what", FLOODS)
def test_floods_of_http2(p, what):
    serves(p, streams(p, FLOODS[what]))
