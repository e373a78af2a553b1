"""HTTP/2 from clients to orca-proxy: real clients, bodies both ways, drains, and frames that no client should send."""
import concurrent.futures
import contextlib
import json
import pathlib
import queue
import select
import socket
import ssl
import struct
import subprocess
import tempfile
import time

import grpc
import pytest
from certificates import Authority
from proxy_util import HOST, Origin, Rules, tunnel, wait_for, with_gateway

pytestmark = pytest.mark.sanitized
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST, SETTINGS, PING, GOAWAY, WINDOW, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9


@contextlib.contextmanager
def served(handler=None, options="", only=False, site_ca=False):
    with tempfile.TemporaryDirectory() as folder, Origin(*([handler] if handler else [])) as origin, with_gateway(workers=1) as (proxy, gateway):
        ca = Authority(pathlib.Path(folder) / "ca")
        ca.issue(HOST)
        gateway.push("version 5", f"route shop/api domain={HOST} {options} {'' if only else origin.to}", f"site {HOST} {ca.folder}/{HOST}.pem {ca.folder}/{HOST}.key" + f" {ca.path}" * site_ca)
        gateway.wait_ack(5)
        deadline = time.monotonic() + 10
        while not any(line.startswith("sites 1") for line in gateway.lines):
            assert time.monotonic() < deadline
            time.sleep(0.01)
        proxy.ca = ca
        yield proxy, origin


def curl(p, path, *args):
    return subprocess.run(["curl", "-sS", "--http2", "--cacert", p.ca.path, "--resolve", f"{HOST}:{p.https_port}:127.0.0.1", *args,
                           f"https://{HOST}:{p.https_port}{path}"], capture_output=True, timeout=20, check=False)


class Raw:
    """An HTTP/2 connection whose frames the test writes itself."""

    def __init__(self, p, settings=b"", receive_buffer=0):
        context = ssl.create_default_context(cafile=str(p.ca.path))
        context.set_alpn_protocols(["h2"])
        s = socket.socket()
        if receive_buffer:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        s.settimeout(10)
        s.connect(("127.0.0.1", p.https_port))
        self.s = context.wrap_socket(s, server_hostname=HOST)
        assert self.s.selected_alpn_protocol() == "h2"
        self.data = b""
        self.s.sendall(PREFACE)
        self.send(SETTINGS, 0, 0, settings)

    def send(self, kind, flags, stream, payload=b""):
        self.s.sendall(self.frame(kind, flags, stream, payload))

    @staticmethod
    def frame(kind, flags, stream, payload=b""):
        return struct.pack(">I", len(payload))[1:] + bytes([kind, flags]) + struct.pack(">I", stream) + payload

    @staticmethod
    def head(path="/", method=b"\x82"):
        """HPACK of a GET without indexing."""
        authority, path = HOST.encode(), path.encode()
        return method + b"\x87" + b"\x01" + bytes([len(authority)]) + authority + b"\x04" + bytes([len(path)]) + path

    def frames(self, until, timeout=5):
        """All frames up to the first of that kind, or the end of the connection."""
        self.s.settimeout(timeout)
        got = []
        while True:
            while len(self.data) < 9 or len(self.data) < 9 + int.from_bytes(self.data[:3], "big"):
                try:
                    more = self.s.recv(65536)
                except (ConnectionError, ssl.SSLError):
                    more = b""
                if not more:
                    return got
                self.data += more
            size = int.from_bytes(self.data[:3], "big")
            got.append((self.data[3], self.data[4], int.from_bytes(self.data[5:9], "big") & 0x7fffffff, self.data[9:9 + size]))
            self.data = self.data[9 + size:]
            if got[-1][0] == until:
                return got


def test_clients():
    with served() as (p, origin):
        done = curl(p, "/a%20b?c=d", "-w", "%{http_version}", "-H", "Cookie: a=b", "-H", "X-Own: 1")
        assert done.returncode == 0 and done.stdout.endswith(b"2"), done.stderr
        seen = json.loads(done.stdout[:-1])
        headers = {k.lower(): v for k, v in seen["headers"]}
        assert seen["start"] == "GET /a%20b?c=d HTTP/1.1" and headers["host"] == f"{HOST}:{p.https_port}" and headers["x-forwarded-proto"] == "https"
        assert headers["cookie"] == "a=b" and headers["x-own"] == "1"
        # Bodies larger than every window, with and without a length.
        big = p.dir / "big"
        big.write_bytes(bytes(range(256)) * 12000)
        for extra in ((), ("-H", "Transfer-Encoding: chunked")):
            sent = json.loads(curl(p, "/", "--data-binary", f"@{big}", *extra).stdout)
            assert sent["size"] == 256 * 12000
        assert curl(p, "/", "-I", "-w", "%{http_code}").stdout.endswith(b"200")
        many = subprocess.run(["h2load", "-n", "2000", "-c", "4", "-m", "50", "--connect-to", f"127.0.0.1:{p.https_port}", f"https://{HOST}/"],
                              capture_output=True, text=True, timeout=30, check=True).stdout
        assert "2000 succeeded, 0 failed" in many, many


def test_client_certificates():
    rules = Rules('client_ca = "-----BEGIN CERTIFICATE-----"\nrequest_ids = true')
    with served(options=str(rules), site_ca=True) as (p, _):
        p.ca.issue("ann")
        mine = ("--cert", f"{p.ca.folder}/ann.pem", "--key", f"{p.ca.folder}/ann.key")
        assert curl(p, "/").returncode != 0, "no handshake without one"
        for version in ("--http1.1", "--http2"):
            done = curl(p, "/", *mine, version, "-i")
            assert b" 200" in done.stdout.split(b"\r\n")[0], done
            headers = {k.lower(): v for k, v in json.loads(done.stdout.split(b"\r\n\r\n")[1])["headers"]}
            assert headers["traceparent"] == f"00-{headers['x-request-id']}-{headers['traceparent'][36:]}" and headers["x-request-id"].encode() in done.stdout.split(b"\r\n\r\n")[0]
        assert p.get().status == 308, "plain HTTP leads to HTTPS"


def test_large_answers_and_early_ones():
    def large(wire, origin):
        while True:
            m = wire.head()
            if m.target == "/early":  # answered before its body has come
                wire.send("HTTP/1.1 403 No\r\nContent-Length: 2\r\nConnection: close\r\n\r\nno")
                return
            wire.body(m)
            wire.send("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
            for _ in range(300):
                wire.send(b"2710\r\n" + b"x" * 10000 + b"\r\n")
            wire.send("0\r\nX-Sum: 7\r\n\r\n")

    with served(large) as (p, _):
        done = curl(p, "/", "-w", "%{size_download}", "-o", "/dev/null")
        assert done.stdout == b"3000000", done
        big = p.dir / "big"
        big.write_bytes(b"y" * 3000000)
        assert curl(p, "/early", "--data-binary", f"@{big}", "-w", "%{http_code}").stdout == b"no403"
        raw = Raw(p)
        raw.send(HEADERS, 5, 1, raw.head())
        raw.send(WINDOW, 0, 0, struct.pack(">I", 1 << 24))
        raw.send(WINDOW, 0, 1, struct.pack(">I", 1 << 24))
        got = 0
        while got < 3000000:
            got += len(raw.frames(DATA)[-1][3])
        last = raw.frames(HEADERS)[-1]
        assert last[1] & 1, "trailers end the stream"


def literal(name, value):
    """HPACK of a field without indexing."""
    return b"\0" + bytes([len(name)]) + name + bytes([len(value)]) + value


def shake_hands(wire, origin):
    tunnel(wire, wire.head())


def test_a_websocket_is_a_stream():
    with served(shake_hands) as (p, _):
        raw = Raw(p)
        raw.send(HEADERS, 4, 1, raw.head(method=b"\x02\x07CONNECT") + literal(b":protocol", b"websocket") + literal(b"sec-websocket-version", b"13"))
        assert raw.frames(HEADERS)[-1][3][0] == 0x88, ":status 200"
        for text in (b"one", b"two"):
            raw.send(DATA, 0, 1, text)
            assert raw.frames(DATA)[-1][3] == text
        raw.send(DATA, 1, 1)
        assert raw.frames(DATA)[-1][1] & 1, "the end of one direction ends the other"


def test_floods_end_the_connection_and_no_other():
    def flood(p, make, count=20000):
        raw = Raw(p)
        with contextlib.suppress(ConnectionError, ssl.SSLError, TimeoutError):
            for i in range(0, count, 100):
                raw.s.sendall(b"".join(make(raw, i + k) for k in range(100)))
        raw.frames(None)  # returns when the proxy has closed

    with served() as (p, _):
        flood(p, lambda raw, i: raw.frame(PING, 0, 0, b"12345678"))
        flood(p, lambda raw, i: raw.frame(SETTINGS, 0, 0))
        flood(p, lambda raw, i: raw.frame(HEADERS, 5, 2 * i + 1, raw.head()) + raw.frame(RST, 0, 2 * i + 1, b"\0\0\0\x08"))
        flood(p, lambda raw, i: raw.frame(HEADERS, 4, 1, raw.head(method=b"\x83")) if i == 0 else raw.frame(DATA, 0, 1))
        flood(p, lambda raw, i: raw.frame(HEADERS, 1, 1, raw.head()) if i == 0 else raw.frame(CONTINUATION, 0, 1, b""))
        assert curl(p, "/", "-w", "%{http_code}", "-o", "/dev/null").stdout == b"200"
        memory = int(pathlib.Path(f"/proc/{p.process.pid}/statm").read_text().split()[1]) * 4096
        assert memory < 64 << 20, memory


def test_requests_that_are_given_up_before_their_turn(monkeypatch):
    def silent(wire, origin):
        origin.requests.append(wire.request())
        time.sleep(3)

    monkeypatch.setenv("MALLOC_PERTURB_", "165")  # glibc overwrites what is freed
    with served(silent) as (p, origin):
        raw, streams = Raw(p), range(1, 251, 2)
        # Rounds pass before those ahead of them have begun.
        raw.s.sendall(b"".join(raw.frame(HEADERS, 5, n, raw.head()) for n in streams) + b"".join(raw.frame(RST, 0, n, struct.pack(">I", 8)) for n in streams[-20:]))
        wait_for(lambda: len(origin.requests) == len(streams) - 20)
        time.sleep(0.2)
        raw.send(PING, 0, 0, b"12345678")
        assert PING in (frame[0] for frame in raw.frames(PING))
        raw.s.close()


@pytest.mark.long
def test_a_head_that_never_ends():
    with served() as (p, _):
        raw = Raw(p)
        raw.send(HEADERS, 1, 1, raw.head())
        assert raw.frames(RST, timeout=15)[-1][:3] == (RST, 0, 1)


def test_clients_that_take_no_answers_leave_room_for_others():
    with served() as (p, _), contextlib.ExitStack() as opened:
        for _ in range(70):  # more answers than the proxy keeps
            raw = Raw(p, b"\0\4" + bytes(4))
            opened.enter_context(raw.s)
            with contextlib.suppress(ConnectionError, ssl.SSLError):  # the proxy may close it at any time
                raw.s.sendall(b"".join(raw.frame(HEADERS, 5, 2 * i + 1, raw.head()) for i in range(120)))
            raw.frames(HEADERS)
        wait_for(lambda: curl(p, "/", "-w", "%{http_code}", "-o", "/dev/null").stdout == b"200", 3, message="an answer")


def test_handshakes_hold_up_no_request():
    with served() as (p, _), contextlib.ExitStack() as opened:
        to, out = ssl.MemoryBIO(), ssl.MemoryBIO()
        with contextlib.suppress(ssl.SSLWantReadError):
            ssl.create_default_context(cafile=p.ca.path).wrap_bio(to, out, server_hostname=HOST).do_handshake()
        hello, wire = out.read(), p.connect()
        many = [opened.enter_context(socket.create_connection(("127.0.0.1", p.https_port), 10)) for _ in range(200)]
        for s in many:
            s.sendall(hello)
        assert p.get(wire=wire).status == 308
        assert len(select.select(many, [], [], 0)[0]) < len(many), "it was answered before the last handshake was computed"


def test_a_restart_asks_clients_to_reconnect():
    with served() as (p, _):
        raw = Raw(p)
        raw.send(HEADERS, 5, 1, raw.head())
        assert raw.frames(DATA)[-1][0] == DATA
        old = p.process
        old.terminate()
        old.wait(5)
        p.start()
        assert raw.frames(GOAWAY)[-1][0] == GOAWAY
        raw.send(HEADERS, 5, 3, raw.head())
        assert raw.frames(DATA)[-1][0] == DATA, "a request that was on its way is answered"
        wait_for(lambda: p.stderr().count('msg="ready"') == 2, message="the next proxy")


class Calls(grpc.GenericRpcHandler):
    """One method of each kind, on bytes."""

    def service(self, details):
        def unary(request, context):
            if request == b"fail":
                context.set_trailing_metadata([("detail", "7")])
                context.abort(grpc.StatusCode.NOT_FOUND, "no such thing")
            return b"<" + request + b">"

        def both(requests, context):
            for r in requests:
                yield r * 2

        if details.method == "/shop.Stock/Get":
            return grpc.unary_unary_rpc_method_handler(unary)
        return grpc.stream_stream_rpc_method_handler(both) if details.method == "/shop.Stock/Watch" else None


def test_grpc_through_the_proxy():
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(8), handlers=[Calls()])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    try:
        rules = Rules('protocol = "grpc"')
        with served(options=f"{rules} to=shop/api.9@127.0.0.1@{port}", only=True) as (p, _):
            channel = grpc.secure_channel(f"127.0.0.1:{p.https_port}", grpc.ssl_channel_credentials(p.ca.path.read_bytes()),
                                          [("grpc.ssl_target_name_override", HOST)])
            get, watch = channel.unary_unary("/shop.Stock/Get"), channel.stream_stream("/shop.Stock/Watch")
            assert get(b"x", timeout=10) == b"<x>" and get(b"y" * 1000000, timeout=10) == b"<" + b"y" * 1000000 + b">"
            for request, code, text in ((b"fail", grpc.StatusCode.NOT_FOUND, "no such thing"),):
                try:
                    get(request, timeout=10)
                    raise AssertionError("no error")
                except grpc.RpcError as error:
                    assert error.code() == code and error.details() == text and ("detail", "7") in error.trailing_metadata()
            # Each answer comes before the next request is written.
            questions = queue.Queue()
            answers = watch(iter(questions.get, None), timeout=10)
            for i in range(20):
                questions.put(b"%d" % i)
                assert next(answers) == b"%d" % i * 2
            questions.put(None)
            assert list(answers) == []
            with concurrent.futures.ThreadPoolExecutor(32) as pool:
                assert list(pool.map(lambda i: get(b"%d" % i, timeout=10), range(500))) == [b"<%d>" % i for i in range(500)]
            server.stop(0).wait()
            try:
                get(b"x", timeout=10)
                raise AssertionError("no error")
            except grpc.RpcError as error:
                assert error.code() == grpc.StatusCode.UNAVAILABLE and "shop/api.9" in error.details()
            channel.close()
    finally:
        server.stop(0)


def with_length_and_trailers(fields, body):
    """An HTTP/2 instance whose responses have these fields, this body and a trailer."""
    def handler(wire, origin):
        wire.exact(len(PREFACE))
        wire.send(Raw.frame(SETTINGS, 0, 0))
        while True:
            size, kind, flags, stream = struct.unpack(">3sBBI", wire.exact(9))
            payload = wire.exact(int.from_bytes(size, "big"))
            if kind not in (HEADERS, DATA) or not flags & 1:
                continue
            head = b"\x88" + b"".join(literal(*field) for field in fields)
            if kind == HEADERS and b"HEAD" in payload:
                wire.send(Raw.frame(HEADERS, 5, stream, head))
            else:
                wire.send(Raw.frame(HEADERS, 4, stream, head) + Raw.frame(DATA, 0, stream, body) + Raw.frame(HEADERS, 5, stream, literal(b"grpc-status", b"0")))
    return handler


def test_a_grpc_response_with_a_length_keeps_its_status():
    fields = [(b"content-length", b"8"), (b"content-type", b"application/grpc")]
    rules = Rules('protocol = "grpc"')
    with served(with_length_and_trailers(fields, b"\0\0\0\0\3abc"), options=rules) as (p, _):
        credentials = grpc.ssl_channel_credentials(p.ca.path.read_bytes())
        with grpc.secure_channel(f"127.0.0.1:{p.https_port}", credentials, [("grpc.ssl_target_name_override", HOST)]) as channel:
            assert channel.unary_unary("/shop.Stock/Get")(b"x", timeout=10) == b"abc"


@pytest.mark.parametrize("announced", [True, False])
def test_a_response_loses_its_length_only_for_announced_trailers(announced):
    fields = [(b"content-length", b"3")] + [(b"trailer", b"grpc-status")] * announced
    rules = Rules('protocol = "h2c"')
    with served(with_length_and_trailers(fields, b"abc"), options=rules) as (p, _):
        done = curl(p, "/", "--http1.1", "-i", "--raw")
        head, body = done.stdout.split(b"\r\n\r\n", 1)
        assert body == (b"3\r\nabc\r\n0\r\ngrpc-status: 0\r\n\r\n" if announced else b"abc")
        assert (b"Content-Length: 3" in head) != announced
        assert b"content-length: 3" in curl(p, "/", "-I").stdout


def test_a_response_with_trailers_is_cut_off_if_it_is_shorter_than_its_length():
    fields = [(b"content-length", b"4"), (b"trailer", b"grpc-status")]
    rules = Rules('protocol = "h2c"')
    with served(with_length_and_trailers(fields, b"abc"), options=rules) as (p, _):
        assert curl(p, "/", "--http1.1", "--fail").returncode in (18, 22), "an incomplete body, or an error page"


def test_frames_for_closed_streams_are_refused():
    with served() as (p, _):
        raw = Raw(p)
        for byte in raw.frame(HEADERS, 5, 3, raw.head()):
            raw.s.sendall(bytes([byte]))
        assert raw.frames(DATA)[-1][0] == DATA
        raw.send(DATA, 1, 3, b"late")
        assert raw.frames(RST)[-1][-1] == struct.pack(">I", 5), "STREAM_CLOSED"
        raw.send(HEADERS, 5, 7, raw.head())
        assert raw.frames(DATA)[-1][0] == DATA, "the connection goes on"
        raw.send(HEADERS, 5, 5, raw.head())
        assert raw.frames(GOAWAY)[-1][-1][4:8] == struct.pack(">I", 1), "PROTOCOL_ERROR: numbers only grow"
