"""Real clients of a service with a domain, over HTTPS through the proxy: curl, a browser, and a WebSocket client."""
import os
import re
import signal
import socket
import ssl
import subprocess

import pytest
from certificates import Authority
from orca import APP, Cluster, wait_for
from websocket import WebSocket

HOST = "shop.test"


@pytest.fixture(scope="module", name="c")
def cluster_with_https():
    with Cluster() as c:
        c.ca = Authority(c.dir / "ca")
        c.deploy("shop", f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndomain = "{HOST}"\nenv = {{ TEXT = "hello" }}\n[service.deploy]\nmin_ready = "0s"\n')
        chain, key = c.ca.issue(HOST)
        assert c.api("PUT", f"/api/v1/certificates/{HOST}", {"chain": chain, "key": key}).status == 200
        wait_for(lambda: c.get(HOST).status == 308, message="HTTPS")
        yield c


def curl(c, path, *args):
    port = c.ports["https"]
    return subprocess.run(["curl", "-sS", "--max-time", "20", "--cacert", c.ca.path, "--connect-to", f"{HOST}:{port}:{c.address}:{port}", *args, f"https://{HOST}:{port}{path}"],
                          capture_output=True, text=True, check=False)


def test_curl(c):
    assert curl(c, "/").stdout == "hello\n"
    assert len(curl(c, "/bytes?3000000").stdout) == 3000000
    assert curl(c, "/", "--tls-max", "1.2").stdout == "hello\n"
    assert "X-Forwarded-Proto: https" in curl(c, "/headers").stdout
    stranger = curl(c, "/", "--cacert", "/etc/ssl/certs/ca-certificates.crt") if os.path.exists("/etc/ssl/certs/ca-certificates.crt") else None
    assert stranger is None or stranger.returncode == 60
    # From plain HTTP, as somebody who types the name.
    http = c.ports["http"]
    moved = subprocess.run(["curl", "-sSL", "--max-time", "20", "--cacert", c.ca.path, "--connect-to", f"{HOST}::{c.address}:", f"http://{HOST}:{http}/"], capture_output=True, text=True, check=False)
    assert moved.stdout == "hello\n", moved.stderr


def test_a_browser_loads_a_page_and_opens_a_websocket(c):
    home = c.dir / "browser"
    store = home / ".pki/nssdb"
    store.mkdir(parents=True)
    subprocess.run(["certutil", "-d", f"sql:{store}", "-N", "--empty-password"], check=True)

    def title():
        done = subprocess.run(["chromium", "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run", f"--user-data-dir={home}/profile",
                               f"--host-resolver-rules=MAP {HOST} {c.address}", "--dump-dom", f"https://{HOST}:{c.ports['https']}/page"],
                              env={**os.environ, "HOME": str(home)}, capture_output=True, text=True, timeout=60, check=False)
        found = re.search("<title>(.*?)</title>", done.stdout)
        return found.group(1) if found else done.stdout[:500] + done.stderr[-500:]

    assert title() != "hello, fetched over h2, echoed"  # nobody vouches for the certificate yet
    subprocess.run(["certutil", "-d", f"sql:{store}", "-A", "-t", "C,,", "-n", "test", "-i", c.ca.path], check=True)
    wait_for(lambda: title() == "hello, fetched over h2, echoed", 30, message="the page")  # a load ends early when an interface of the machine changes


def test_clients_resume_sessions(c):
    """At any worker, after another certificate, and after a restart: no key is used for longer than a day."""
    context = ssl.create_default_context(cafile=c.ca.path)

    def visit(session=None):
        with socket.create_connection((c.address, c.ports["https"]), 5) as raw, context.wrap_socket(raw, server_hostname=HOST, session=session) as s:
            s.sendall(f"GET / HTTP/1.1\r\nHost: {HOST}\r\nConnection: close\r\n\r\n".encode())
            while s.recv(4096):
                pass
            return s.session, s.session_reused

    session, reused = visit()
    assert not reused
    assert all(visit(session)[1] for _ in range(8))
    chain, key = c.ca.issue(HOST)
    assert c.api("PUT", f"/api/v1/certificates/{HOST}", {"chain": chain, "key": key}).status == 200
    assert visit(session)[1]
    for signo in (signal.SIGTERM, signal.SIGKILL):
        pid = c.kill("proxy", signo)
        wait_for(lambda pid=pid: c.pid("proxy") != pid and visit()[0], message="another proxy")
        assert visit(session)[1], signo


def test_a_websocket_to_a_container(c):
    class Secure(WebSocket):
        @staticmethod
        def connect(address, port, timeout):
            return ssl.create_default_context(cafile=c.ca.path).wrap_socket(socket.create_connection((address, port), timeout), server_hostname=HOST)

    ws = Secure(c.address, c.ports["https"], "/ws", "", {"Host": HOST, "Sec-WebSocket-Protocol": None, "Authorization": None})
    for size in (0, 1, 125, 126, 4000, 65000):
        payload = os.urandom(size)
        ws.send_raw(ws.frame(2, payload))
        assert ws.receive() == (2, payload)
    ws.send_raw(ws.frame(9, b"ping"))
    assert ws.receive() == (10, b"ping")
    ws.send_raw(ws.frame(8))
    assert ws.receive()[0] == 8
    ws.close()
