"""A client that writes numbered rows to a service over HTTPS all the time, and remembers which ones were acknowledged."""
import contextlib
import http.client
import itertools
import socket
import threading


def https_get(address, host, path, trust):
    """(status, text) from the proxy at this address, whose certificate for the host the ssl.SSLContext `trust` must accept."""
    with contextlib.closing(http.client.HTTPConnection(host)) as connection:
        connection.sock = trust.wrap_socket(socket.create_connection((address, 443), timeout=15), server_hostname=host)
        connection.request("GET", path)
        reply = connection.getresponse()
        return reply.status, reply.read().decode(errors="replace")


class Writer(threading.Thread):
    """with Writer(…) as w: …; then w.stored (numbers) and w.failed. Asks PATH?NUMBER of one address after the other; the answer must be `stored`."""

    def __init__(self, addresses, host, path, trust):
        super().__init__(daemon=True)
        self.addresses, self.host, self.path, self.trust = addresses, host, path, trust
        self.stored, self.failed, self.ending = [], [], threading.Event()

    def run(self):
        for number, address in enumerate(itertools.cycle(self.addresses)):
            if self.ending.wait(0.05):
                return
            try:
                answer = https_get(address, self.host, f"{self.path}?{number}", self.trust)
            except (OSError, http.client.HTTPException) as error:
                answer = repr(error)
            if answer == (200, "stored"):
                self.stored.append(number)
            else:
                self.failed.append((number, address, answer))

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.ending.set()
        self.join()
