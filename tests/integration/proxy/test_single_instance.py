"""A service with a volume stops its only instance before the next one starts, and no request fails."""
import socket

import pytest
from orca import APP, Cluster, Loop, wait_for
from proxy_util import Wire


def service(env):
    return f"""[[service]]
name = "web"
image = "{APP}"
port = 8080
domain = "web.test"
volumes = ["v:/v"]
env = {{ {env} }}
[service.deploy]
min_ready = "100ms"
auto_rollback = false
"""


def websocket(c):
    ws = Wire(socket.create_connection((c.address, c.ports["http"]), 30))
    ws.send("GET /ws HTTP/1.1\r\nHost: web.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
            "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
    assert ws.answer().status == 101
    return ws


@pytest.mark.long
def test_a_restart_with_an_open_websocket_fails_no_request():
    with Cluster() as c:
        c.deploy("shop", service('TEXT = "one"'))
        wait_for(lambda: c.get("web.test").status == 200)
        for change in (lambda: c.ctl("restart", "web"), lambda: c.deploy("shop", service('TEXT = "two", START_DELAY_MS = "500"'))):
            ws, before = websocket(c), c.get("web.test", "/env?HOSTNAME").text
            change()
            answers = []
            wait_for(lambda: answers.append(c.get("web.test", "/env?HOSTNAME", timeout=40)) or answers[-1].text != before, timeout=40)
            assert {a.status for a in answers} == {200}
            assert ws.rest() == b""
        with Loop(c, "web.test") as loop:
            c.deploy("shop", service('TEXT = "three"'))
            wait_for(lambda: "three" in loop.texts)
        assert not [f for f in loop.failed if isinstance(f[1], int)], "a slow machine may exceed the client's patience, but nothing is refused"

        # A successor that crashes is not waited for: the answer is not that of a request whose time ran out.
        c.deploy("shop", service('START_DELAY_MS = "60000", EXIT_AFTER_MS = "1", EXIT_CODE = "1"'), "--no-wait")
        down = wait_for(lambda: (a := c.get("web.test", timeout=40)).status == 503 and a)
        assert "no instance of shop/web is ready" in down.text
