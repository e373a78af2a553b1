"""Logs at Loki, OTLP and syslog: each line once, over restarts of the agent and of the receivers."""
import http.server
import json
import os
import pathlib
import re
import signal
import socketserver
import ssl
import threading
import time

import pytest
from certificates import Authority
from orca import Cluster, busybox_image, docker, wait_for

LINES = 4000
SERVICE = f"""[[service]]
name = "writer"
image = "orca-forward/busybox:1"
command = ["/bin/busybox", "sh", "-c", "i=0; while [ $i -lt {LINES} ]; do echo \\"line $i\\"; i=$((i+1)); [ $((i%20)) = 0 ] && usleep 10000; done; sleep 1000"]
stop_grace = "0s"
[service.deploy]
min_ready = "0s"
"""


class Receiver:
    """Keeps the lines that it has answered for. stop() and start() are a restart."""

    def __init__(self, address, port, kind, certificate=None):
        self.certificate = certificate
        self.place, self.kind, self.lines, self.labels, self.server = (address, port), kind, [], set(), None
        self.start()

    def start(self):
        keep = self

        class Web(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self):
                body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                known = not keep.certificate or self.headers["Authorization"] == "Bearer s3cret"
                if known:
                    keep.take_loki(body) if keep.kind == "loki" else keep.take_otlp(body)
                self.send_response(204 if known else 401)
                self.send_header("Content-Length", "0")
                self.end_headers()

            def log_message(self, *_):
                pass

        class Syslog(socketserver.StreamRequestHandler):
            def handle(self):
                while True:
                    length = b""
                    while not length.endswith(b" "):
                        byte = self.rfile.read(1)
                        if not byte:
                            return
                        length += byte
                    keep.take_syslog(self.rfile.read(int(length)).decode())

        server = socketserver.ThreadingTCPServer if self.kind == "syslog" else http.server.ThreadingHTTPServer
        self.server = type("Server", (server,), {"allow_reuse_address": True, "daemon_threads": True, "block_on_close": False})(self.place, Syslog if self.kind == "syslog" else Web)
        if self.certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(f"{self.certificate}.pem", f"{self.certificate}.key")
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self):
        self.server.shutdown()
        self.server.server_close()

    def take_loki(self, body):
        for stream in body["streams"]:
            self.labels.add(tuple(stream["stream"][key] for key in ("project", "service", "instance", "node")))
            self.lines += [text for _, text in stream["values"]]

    def take_otlp(self, body):
        for resource in body["resourceLogs"]:
            labels = {a["key"]: a["value"]["stringValue"] for a in resource["resource"]["attributes"]}
            self.labels.add(tuple(labels[key] for key in ("service.namespace", "service.name", "service.instance.id", "host.name")))
            self.lines += [r["body"]["stringValue"] for scope in resource["scopeLogs"] for r in scope["logRecords"]]

    def take_syslog(self, message):
        found = re.fullmatch(r'<14>1 \S+Z (\S+) (\S+) \d+ - \[orca@32473 project="(\S+)" instance="(\S+)"\] (.*)', message)
        self.labels.add((found[3], found[2], found[4], found[1]))
        self.lines.append(found[5])


@pytest.fixture
def busybox():
    busybox_image("orca-forward/busybox:1")
    yield
    docker("rmi", "orca-forward/busybox:1", check=False)


@pytest.mark.main("services/logs")
def test_each_line_arrives_once_over_restarts(busybox, tmp_path):
    with Cluster(start=False) as c:
        authority = Authority(tmp_path)
        authority.issue(c.address)
        c.env["SSL_CERT_FILE"] = str(authority.path)
        c.start()
        receivers = [Receiver(c.address, 3100, "loki"), Receiver(c.address, 4318, "otlp", tmp_path / c.address), Receiver(c.address, 1514, "syslog")]
        (c.infra / "cluster.toml").write_text(f"""[cluster]
name = "test"
[logs]
max_size = "64Ki"
max_files = 9
forward = [
  {{ type = "loki", url = "http://{c.address}:3100" }},
  {{ type = "otlp", url = "https://{c.address}:4318/", password = "${{secrets.COLLECTOR}}" }},
  {{ type = "syslog", url = "tcp://{c.address}:1514" }},
]
""")
        assert "orcactl secrets set COLLECTOR --cluster" in c.deploy("shop", SERVICE).stderr
        c.ctl("secrets", "set", "COLLECTOR", "s3cret", "--all-projects")
        assert "cluster.toml" in c.ctl("secrets", "list").stdout
        wait_for(lambda: all(len(r.lines) > 50 for r in receivers), message="the first lines have arrived")
        assert "/local-logs/" in " ".join(os.readlink(fd) for fd in pathlib.Path(f"/proc/{c.pid('agent')}/fd").iterdir()), "Docker's files are read"
        for r in receivers[:2]:  # syslog has no answers: what its server has not read when it ends is lost
            r.stop()
        time.sleep(0.5)
        c.kill("agent", signal.SIGTERM)
        time.sleep(0.5)
        for r in receivers[:2]:
            r.start()
        wait_for(lambda: all(f"line {LINES - 1}" in r.lines for r in receivers), 30, message="the last line has arrived")
        for r in receivers:
            assert r.lines == [f"line {n}" for n in range(LINES)], r.kind
            assert r.labels == {("shop", "writer", "shop/writer.1", "n1")}
            r.stop()
        assert c.ctl("logs", "shop/writer", "--grep", "^line 17[0-9]$").stdout.splitlines() == [f"line {n}" for n in range(170, 180)]


@pytest.mark.long
def test_grep_over_several_services(busybox):
    with Cluster() as c:
        text = '[[service]]\nname = "%s"\nimage = "orca-forward/busybox:1"\ncommand = ["/bin/busybox", "sh", "-c", "echo %s one; echo %s two; sleep 1000"]\nstop_grace = "0s"\n'
        c.deploy("shop", "".join(text % (n, n, n) + '[service.deploy]\nmin_ready = "0s"\n' for n in ("web", "db")))
        wait_for(lambda: c.ctl("logs", "-p", "shop", "--grep", "(web|db) two$").stdout.splitlines() in (["web two", "db two"], ["db two", "web two"]))
        refused = c.ctl("logs", "shop/web", "--grep", "(", check=False)
        assert refused.returncode == 2 and "--grep (" in refused.stderr


@pytest.mark.long
def test_long_lines_stay_whole(busybox):
    """Docker cuts them at 16 KiB: one word lies across such a cut, and one line ends exactly at one."""
    lines = [json.dumps({"text": "x" * 39_018, "end": "NEEDLE"}), "short", "y" * 16_381 + "ACROSS", "z" * 32_768, "\x01" * 131_072]
    unfinished = "u" * 16_384
    with Cluster() as c:
        receivers = [Receiver(c.address, 3100, "loki"), Receiver(c.address, 4318, "otlp"), Receiver(c.address, 1514, "syslog")]
        (c.infra / "lines").write_text("\n".join([*lines, "w" * 131_080, unfinished]))
        (c.infra / "cluster.toml").write_text(f"""[cluster]
name = "test"
[logs]
forward = [{{ type = "loki", url = "http://{c.address}:3100" }}, {{ type = "otlp", url = "http://{c.address}:4318" }}, {{ type = "syslog", url = "tcp://{c.address}:1514" }}]
""")
        c.deploy("shop", re.sub("command = .*", 'command = ["/bin/busybox", "sh", "-c", "cat /lines; sleep 1000"]\nmounts = ["./lines:/lines"]', SERVICE))
        for r in receivers:
            wait_for(lambda: unfinished in r.lines, 60, message=f"the last line at {r.kind}")
            assert [len(line) for line in r.lines] == [*map(len, lines), 131_072, 8, 16_384] and r.lines[:5] == lines
            r.stop()
        assert c.ctl("logs", "writer").stdout.split("\n")[:6] == [*lines, "w" * 131_080]
        for word, line in ("NEEDLE", lines[0]), ("ACROSS", lines[2]), ("^short$", "short"), ("^u", unfinished):
            assert c.ctl("logs", "writer", "--grep", word).stdout == line + "\n", word


@pytest.mark.long
def test_lines_of_a_terminal(busybox, cluster):
    c, receiver = cluster, Receiver(cluster.address, 3100, "loki")
    try:
        (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[logs]\nforward = [{{ type = "loki", url = "http://{c.address}:3100" }}]\n')
        c.deploy("shop", SERVICE.replace(f"-lt {LINES}", "-lt 3").replace("stop_grace", 'tty = true\nrestart = "never"\nstop_grace'))
        wait_for(lambda: len(receiver.lines) == 3, message="the lines have arrived")
        assert receiver.lines == ["line 0", "line 1", "line 2"]
        # The last lines of a container that has ended come from Docker's API, not from its files.
        docker("kill", c.running("shop/writer")[0]["Id"])
        wait_for(lambda: "line 2" in c.ctl("explain", "shop/writer", check=False).stdout, message="its last lines")
    finally:
        receiver.stop()
