"""Messages that two readers might read differently: each gets a refusal, and what hides in it never reaches an instance or another client."""
import socket
import threading
import time

import pytest
from proxy_util import HOST, Closed, Origin, Proxy, answering, wait_for

pytestmark = pytest.mark.sanitized
HIDDEN = "GET /hidden HTTP/1.1\r\nHost: shop.test\r\n\r\n"


@pytest.fixture(scope="module")
def shop():
    with Origin() as o, Proxy([f"route shop/api domain={HOST} {o.to}"], workers=1) as p:
        p.origin = o
        yield p


def head(*lines, start="POST / HTTP/1.1", host=True):
    return "\r\n".join([start, *([f"Host: {HOST}"] if host else []), *lines]) + "\r\n\r\n"


BAD = {
    "CL and TE": head("Content-Length: 4", "Transfer-Encoding: chunked") + "0\r\n\r\n" + HIDDEN,
    "TE and CL": head("Transfer-Encoding: chunked", "Content-Length: 4") + "0\r\n\r\n" + HIDDEN,
    "two CL that differ": head("Content-Length: 0", "Content-Length: 44") + HIDDEN,
    "two CL alike": head("Content-Length: 5", "Content-Length: 5") + "hello" + HIDDEN,
    "CL as a list": head("Content-Length: 5, 5") + "hello" + HIDDEN,
    "CL with a sign": head("Content-Length: +5") + "hello" + HIDDEN,
    "CL negative": head("Content-Length: -1") + HIDDEN,
    "CL in hex": head("Content-Length: 0x5") + "hello",
    "CL with a space": head("Content-Length: 5 5") + "hello",
    "CL empty": head("Content-Length:") + HIDDEN,
    "CL beyond 64 bits": head("Content-Length: 18446744073709551621") + "hello",
    "CL with an underscore": head("Content_Length: 44") + HIDDEN,
    "TE unknown": head("Transfer-Encoding: gzip") + HIDDEN,
    "TE chunked and more": head("Transfer-Encoding: chunked, identity") + "0\r\n\r\n" + HIDDEN,
    "TE gzip, chunked": head("Transfer-Encoding: gzip, chunked") + "0\r\n\r\n" + HIDDEN,
    "TE twice": head("Transfer-Encoding: chunked", "Transfer-Encoding: chunked") + "0\r\n\r\n" + HIDDEN,
    "TE misspelt": head("Transfer-Encoding: xchunked") + "0\r\n\r\n" + HIDDEN,
    "TE with a vertical tab": head("Transfer-Encoding: \x0bchunked") + "0\r\n\r\n" + HIDDEN,
    "TE quoted": head('Transfer-Encoding: "chunked"') + "0\r\n\r\n" + HIDDEN,
    "TE with space before the colon": head("Transfer-Encoding : chunked") + "0\r\n\r\n" + HIDDEN,
    "TE folded": head("Transfer-Encoding:", " chunked") + "0\r\n\r\n" + HIDDEN,
    "TE with an underscore": head("Transfer_Encoding: chunked") + "0\r\n\r\n" + HIDDEN,
    "TE in HTTP/1.0": head("Transfer-Encoding: chunked", start="POST / HTTP/1.0") + "0\r\n\r\n" + HIDDEN,
    "folded field": head("X-A: b", " c"),
    "folded with a tab": head("X-A: b", "\tc"),
    "space before the first field": "GET / HTTP/1.1\r\n Host: shop.test\r\n\r\n",
    "no Host": head(start="GET / HTTP/1.1", host=False),
    "two Hosts": head(f"Host: {HOST}", start="GET / HTTP/1.1"),
    "two Hosts that differ": head("Host: other.test", start="GET / HTTP/1.1"),
    "Host in a disguise": head("Host : other.test", start="GET / HTTP/1.1"),
    "NUL in a value": head("X-A: b\0c"),
    "bare CR in a value": head("X-A: b\rX-B: c"),
    "bare LF in a value": f"GET / HTTP/1.1\r\nHost: {HOST}\r\nX-A: b\nX-B: c\r\n\r\n",
    "bare LF everywhere": f"GET / HTTP/1.1\nHost: {HOST}\n\n",
    "DEL in a value": head("X-A: b\x7f"),
    "control character in a name": head("X\x01A: b"),
    "colon without a name": head(": b"),
    "line without a colon": head("nonsense"),
    "two spaces in the request line": head(start="GET  / HTTP/1.1"),
    "tab in the request line": head(start="GET\t/ HTTP/1.1"),
    "words after the version": head(start="GET / HTTP/1.1 x"),
    "bad version": head(start="GET / HTTP/1.12"),
    "HTTP/2.0": head(start="GET / HTTP/2.0"),
    "HTTP/0.9": "GET /\r\n\r\n",
    "lower-case method": head(start="get / HTTP/1.1"),
    "unknown method": head(start="HACK / HTTP/1.1"),
    "PRI after a blank line": "\r\nPRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
    "a control character after a byte above 127": head(start="GET /\xf6\x0b/ HTTP/1.1"),
    "a byte above 127 in the host": head(start="GET http://shop\xf6.test/ HTTP/1.1"),
    "TLS": "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03" + "x" * 40,
    "chunk size with a sign": head("Transfer-Encoding: chunked") + "+5\r\nhello\r\n0\r\n\r\n" + HIDDEN,
    "chunk size with 0x": head("Transfer-Encoding: chunked") + "0x5\r\nhello\r\n0\r\n\r\n" + HIDDEN,
    "chunk size with spaces": head("Transfer-Encoding: chunked") + "5 \r\nhello\r\n0\r\n\r\n" + HIDDEN,
    "chunk size too long": head("Transfer-Encoding: chunked") + "00000000000000005\r\nhello\r\n0\r\n\r\n" + HIDDEN,
    "chunk size empty": head("Transfer-Encoding: chunked") + "\r\nhello\r\n0\r\n\r\n" + HIDDEN,
    "chunk with bare LF": head("Transfer-Encoding: chunked") + "5\nhello\n0\n\n" + HIDDEN,
    "chunk longer than it says": head("Transfer-Encoding: chunked") + "5\r\nhello!\r\n0\r\n\r\n" + HIDDEN,
    "chunk extension with LF": head("Transfer-Encoding: chunked") + "5;a\nx\r\nhello\r\n0\r\n\r\n" + HIDDEN,
    "chunk extension without end": head("Transfer-Encoding: chunked") + "5;" + "a" * 400 + "\r\nhello\r\n0\r\n\r\n",
    "trailer without a colon": head("Transfer-Encoding: chunked") + "0\r\nnonsense\r\n\r\n" + HIDDEN,
    "expects something else": head("Expect: tea", "Content-Length: 2") + "ab",
}


@pytest.mark.parametrize("name", BAD)
def test_is_refused(shop, name):
    before = len(shop.origin.requests)
    w = shop.connect()
    w.send(BAD[name].encode("latin-1"))
    m = w.answer()
    assert m.status in (400, 417, 505), m
    assert m.get("Connection") == "close"
    assert w.is_closed(), "nothing that follows is believed"
    assert not any(r.target == "/hidden" for r in shop.origin.requests[before:])
    assert shop.get("/after").status == 200


def test_what_is_allowed_is_read_once(shop):
    """Odd, but with one reading only: it passes, written plainly."""
    w = shop.connect()
    w.send("\r\n\r\nPOST /odd HTTP/1.1\r\nHOST:shop.test\r\nX-A:   spaces  \t\r\nX-Empty:\r\ntRANSFER-eNCODING: ChUnKeD\r\n\r\n"
           "00005;ext=\"1\"\r\nhello\r\n0\r\n\r\n")
    m = w.answer().json()
    assert ["X-A", "spaces"] in m["headers"] and ["X-Empty", ""] in m["headers"] and ["Transfer-Encoding", "chunked"] in m["headers"]
    assert m["size"] == 5
    w.close()


ANSWERS = {
    "CL and TE": "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    "two CL": "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nContent-Length: 6\r\n\r\nhello",
    "folded": "HTTP/1.1 200 OK\r\nX: a\r\n b\r\nContent-Length: 0\r\n\r\n",
    "TE unknown": "HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip\r\n\r\n",
    "bare LF": "HTTP/1.1 200 OK\nContent-Length: 0\n\n",
    "no HTTP": "SSH-2.0-OpenSSH_9.2\r\n",
    "bad status": "HTTP/1.1 99 Low\r\nContent-Length: 0\r\n\r\n",
    "status of four digits": "HTTP/1.1 2000 OK\r\nContent-Length: 0\r\n\r\n",
    "HTTP/2": "HTTP/2.0 200 OK\r\nContent-Length: 0\r\n\r\n",
    "NUL": "HTTP/1.1 200 OK\r\nX: \0\r\nContent-Length: 0\r\n\r\n",
    "CR in a value": "HTTP/1.1 200 OK\r\nX: a\rSet-Cookie: b\r\nContent-Length: 0\r\n\r\n",
    "head too large": "HTTP/1.1 200 OK\r\nX: " + "a" * 70000 + "\r\n\r\n",
}


@pytest.mark.parametrize("name", ANSWERS)
def test_answers_that_are_refused(name):
    with Origin(answering(ANSWERS[name])) as o, Proxy([f"route shop/api domain={HOST} {o.to}"], workers=1) as p:
        m = p.get()
        assert m.status == 502 and b"shop/api.1" in m.body


def test_an_answer_with_more_behind_it_poisons_nobody():
    poison = "HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\npoison"
    with Origin(answering("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\ngood" + poison)) as o, Proxy([f"route shop/api domain={HOST} {o.to}"], workers=1) as p:
        w = p.connect()
        for _ in range(10):
            assert p.get(wire=w).body == b"good"
        assert o.connections == 10, "a connection with bytes left over is not used again"


def test_late_poison_on_an_idle_connection():
    there = threading.Event()

    def handler(wire, origin):
        while True:
            wire.request()
            wire.send("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\ngood")
            time.sleep(0.02)
            wire.send("HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\npoison")
            there.set()

    with Origin(handler) as o, Proxy([f"route shop/api domain={HOST} {o.to}"], workers=1) as p:
        for _ in range(5):
            there.clear()
            assert p.get().body == b"good"
            assert there.wait(5)


def test_a_body_for_head_or_304_poisons_nobody():
    with Origin(answering("HTTP/1.1 304 Not Modified\r\nContent-Length: 40\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")) as o, \
            Proxy([f"route shop/api domain={HOST} {o.to}"], workers=1) as p:
        for _ in range(4):
            assert p.get().status == 304


@pytest.mark.parametrize("cut", ["HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nonly this", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n",
                                 "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhelloXX"])
def test_a_cut_answer_is_seen_as_cut(cut):
    with Origin(answering(cut, close=True)) as o, Proxy([f"route shop/api domain={HOST} {o.to}"], workers=1) as p:
        w = p.connect()
        w.send(head(start="GET / HTTP/1.1"))
        with pytest.raises(Closed):
            w.answer()


def test_garbage_on_the_port(shop):
    import random
    r = random.Random(1)
    for i in range(200):
        w = shop.connect()
        try:
            w.send(bytes(r.randrange(256) for _ in range(r.randrange(1, 3000))))
            w.sock.shutdown(socket.SHUT_WR)
            w.rest()
        except OSError:
            pass
        w.close()
    assert shop.get("/after").status == 200


def test_slowloris_is_cut_and_others_are_served(shop):
    slow = [shop.connect(timeout=20) for _ in range(100)]
    begin = time.monotonic()
    for w in slow:
        w.send(f"GET / HTTP/1.1\r\nHost: {HOST}\r\n")
    while time.monotonic() - begin < 9:
        for w in slow:
            w.send("X-A: b\r\n")
        t = time.monotonic()
        assert shop.get("/quick").status == 200 and time.monotonic() - t < 1
        time.sleep(1)
    for w in slow:
        assert w.answer().status == 408 and w.is_closed(5)
    assert 9 < time.monotonic() - begin < 16


def test_many_idle_connections(shop):
    before = int(next(line for line in open(f"/proc/{shop.process.pid}/status") if line.startswith("VmRSS")).split()[1])
    idle = [shop.connect() for _ in range(1000)]
    for w in idle:
        w.send(head(start="GET / HTTP/1.1"))
    for w in idle:
        assert w.answer().status == 200
    wait_for(lambda: shop.get().status == 200)
    after = int(next(line for line in open(f"/proc/{shop.process.pid}/status") if line.startswith("VmRSS")).split()[1])
    if "san" not in str(shop.process.args[0]):
        assert after - before < 40000, f"{(after - before) / 1000} kB for each"
    for w in idle:
        w.close()
