"""Clients that use the applications continuously, and a monitor that runs `orcactl status`."""
import concurrent.futures
import contextlib
import hashlib
import http.client
import json
import secrets
import threading
import time
from typing import Any, Callable, Sequence

from year.ledger import STREAMS, Ledger, Request, Status, Stream, Write
from year.server import Server

INTERVAL = 1.0
STATUS_INTERVAL = 3.0
TIMEOUT = 40  # the proxy holds a request for up to 30 seconds


def fetch(server: Server, host: str, path: str, body: str | None = None) -> Any:
    """Returns the JSON response of an application. Raises OSError for any failure."""
    try:
        with contextlib.closing(http.client.HTTPConnection(str(server.address), timeout=TIMEOUT)) as connection:
            connection.request("PUT" if body else "GET", path, body, {"Host": host})
            response = connection.getresponse()
            text = response.read().decode(errors="replace")
        if response.status != 200:
            raise OSError(f"{response.status} {' '.join(text.split())[:160]}")
        return json.loads(text)
    except (http.client.HTTPException, ValueError) as error:
        raise OSError(repr(error)) from error


class Clients:
    """Each stream sends one request per second to a server in `dns`, without waiting for earlier responses and without retrying."""

    def __init__(self, ledger: Ledger, dns: Sequence[Server], status: Callable[[], Status]) -> None:
        self.ledger, self.dns, self.status = ledger, dns, status
        self.pool = concurrent.futures.ThreadPoolExecutor(len(STREAMS) * TIMEOUT)
        self.pending: list[concurrent.futures.Future[None]] = []
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=target, daemon=True) for target in (self._send_all, self._monitor)]

    def __enter__(self) -> "Clients":
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        self.pool.shutdown()

    def drain(self) -> None:
        """Waits until the requests sent so far are in the ledger."""
        if not all(thread.is_alive() for thread in self.threads):
            raise RuntimeError("the clients or the status monitor have crashed")

        for future in list(self.pending):
            future.result(2 * TIMEOUT)

    def _send_all(self) -> None:
        turn = 0
        while not self.stopping.wait(INTERVAL):
            turn += 1
            servers = list(self.dns)
            if not servers:
                continue

            sent = [self.pool.submit(self._send, stream, servers[turn % len(servers)]) for stream in STREAMS]
            self.pending = [future for future in self.pending if not future.done() or future.exception()] + sent

    def _send(self, stream: Stream, server: Server) -> None:
        sent, failure = time.time(), ""
        try:
            if stream.size:
                self._write(stream, server)
            else:
                fetch(server, stream.host, "/")
        except OSError as error:
            failure = str(error) or repr(error)
        self.ledger.requests.append(Request(stream.name, server.name, sent, time.time(), failure))

    def _write(self, stream: Stream, server: Server) -> None:
        name, content = secrets.token_hex(8), secrets.token_hex(stream.size // 2)
        write = Write(hashlib.md5(content.encode()).hexdigest(), time.time())
        self.ledger.writes[stream.name][name] = write

        response = fetch(server, stream.host, f"/{stream.name}/{name}", content)
        if response != "stored":
            raise OSError(f"unexpected response {response!r}")
        self.ledger.writes[stream.name][name] = write._replace(acknowledged=time.time())

    def _monitor(self) -> None:
        while not self.stopping.wait(STATUS_INTERVAL):
            self.ledger.statuses.append(self.status())
