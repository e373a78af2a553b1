"""Alerts go to webhooks and by e-mail: once, and once more when their cause has ended."""
import contextlib
import json
import os
import socketserver
import threading

import pytest
from servers.hooks import Hooks
from servers.model_server import ModelServer, call, text
from orca import Cluster, busybox_image, docker, wait_for

IMAGE = f"orca-test/alerts-{os.getpid()}:1"
SERVICE = f'''[[service]]
name = "db"
image = "{IMAGE}"
volumes = ["data:/data"]
stop_grace = "1s"
[service.backup]
pre_hook = "%s"
'''


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE, "true", "false", "sleep")
    yield
    docker("rmi", "-f", IMAGE, check=False)


@contextlib.contextmanager
def serving(server):
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    try:
        yield server
    finally:
        server.shutdown()
        thread.join()
        server.server_close()


class Mails(socketserver.ThreadingTCPServer):
    """As much of a mail server as a client needs that says its one mail."""

    def __init__(self, address):
        self.got = []
        super().__init__((address, 0), Mail)
        self.url = f"smtp://{address}:{self.server_address[1]}"


class Mail(socketserver.StreamRequestHandler):
    def handle(self):
        def say(line):
            self.wfile.write(line.encode() + b"\r\n")
        say("220 mail.test")
        for line in self.rfile:
            word = line.split()[0].upper()
            if word == b"DATA":
                say("354 go on")
                lines = []
                while (line := self.rfile.readline()) != b".\r\n":
                    lines.append(line)
                self.server.got.append(b"".join(lines).decode())
            say("221 bye" if word == b"QUIT" else "250 ok")
            if word == b"QUIT":
                return


@pytest.mark.main("cluster/alerts")
@pytest.mark.sanitized
def test_an_alert_is_told_once_and_so_is_its_end():
    with Cluster() as c, Hooks(c.address) as hooks, serving(Mails(c.address)) as mails, ModelServer(c.address) as model:
        refused = c.ctl("alerts", "test", check=False)
        assert refused.returncode == 1 and "[observability.alerts]" in refused.stderr
        c.ctl("secrets", "set", "HOOK", f"{hooks.url}/json", "--all-projects")
        (c.infra / "cluster.toml").write_text(f'''[cluster]
name = "test"
[observability.alerts]
webhook = ["${{secrets.HOOK}}", "slack+{hooks.url}/slack", "discord+{hooks.url}/discord", "ntfy+{hooks.url}/ntfy"]
email = "ops@example.com"
smtp = "{mails.url}"
[backup]
enabled = false
[[backup.targets]]
type = "local"
path = "{c.dir}/disk"
[ai]
endpoint = "{model.url}"
model = "small"
[ai.alerts]
enabled = true
''')
        model.answer(call("restart", service="shop/db"), text("The command false in pre_hook\nalways fails."))
        c.deploy("shop", SERVICE % "false")
        hooks.broken = {"/json", "/slack", "/discord", "/ntfy"}
        refused = c.ctl("alerts", "test", check=False)
        assert refused.returncode == 1 and "webhook 1: HTTP status 500" in refused.stderr and hooks.url not in refused.stderr
        hooks.broken = set()
        c.ctl("alerts", "test")
        assert json.loads(hooks.of("/json")[0])["state"] == "test" and len(mails.got) == 2
        assert hooks.of("/ntfy") == ["[test] this is a test of orca's alerts"]

        assert c.ctl("backup", "create", "shop/db", check=False).returncode == 1
        wait_for(lambda: hooks.of("/slack")[1:] and hooks.of("/json")[1:], 90, message="the alert")
        begun = json.loads(hooks.of("/json")[1])
        assert begun["id"] == "backup-failed.shop.db" and begun["state"] == "begun" and "pre_hook" in begun["text"]
        assert begun["diagnosis"] == "The command false in pre_hook\nalways fails." and begun["diagnosis"] in json.loads(hooks.of("/slack")[1])["text"]
        assert model.results() == ["tool restart is not available"]
        wait_for(lambda: len(mails.got) == 3)
        assert "Subject: [test] the last backup of shop/db failed" in mails.got[2] and "To: <ops@example.com>" in mails.got[2] and "always fails.\r\n" in mails.got[2]
        assert "backup-failed.shop.db: The command false" in c.ctl("alerts", "list").stdout
        c.deploy("shop", SERVICE % "true")
        c.ctl("backup", "create", "shop/db")
        ended = json.loads(wait_for(lambda: hooks.of("/json")[2:], 90, message="its end")[0])
        assert ended["id"] == begun["id"] and ended["state"] == "ended" and ended["text"].startswith("Resolved: ")
        wait_for(lambda: "No alerts" in c.ctl("alerts", "list").stdout)
        wait_for(lambda: hooks.of("/slack")[2:] and hooks.of("/discord")[2:], message="the other receivers")
        assert "Resolved: " in json.loads(hooks.of("/slack")[2])["text"] and json.loads(hooks.of("/discord")[2])["allowed_mentions"] == {"parse": []}
        assert len(hooks.of("/json")) == 3 and hooks.url not in c.logs()
