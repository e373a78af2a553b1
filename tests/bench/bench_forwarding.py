"""Forwarding: what the agent spends while a service writes 10 MB/s and its lines go to Loki, OTLP and syslog, beside rsyslog."""
import contextlib
import http.server
import pathlib
import socketserver
import subprocess
import tempfile
import threading
import time

from figures import cpu_seconds, require, table
from orca import APP, Cluster, docker, wait_for

KBPS = 10_000
SECONDS = 15
MARK = b" x"  # once in each line
SERVICE = """
[[service]]
name = "writer"
image = "{image}"
port = 8080
stop_grace = "0s"
[service.env]
LOG_LINES = "{lines}"
LOG_LEN = "{chars}"
LOG_KBPS = "{kbps}"
"""
RSYSLOG = """
module(load="imfile" mode="inotify")
global(workDirectory="{folder}")
input(type="imfile" file="{log}" tag="writer" ruleset="forward")
ruleset(name="forward") {{ action(type="omfwd" target="{host}" port="{port}" protocol="tcp" TCP_Framing="octet-counted") }}
"""


class Receiver:
    """Counts lines."""

    def __init__(self, address, kind):
        count = self
        self.lines = 0

        class Web(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self):
                count.lines += self.rfile.read(int(self.headers["Content-Length"])).count(MARK)
                self.send_response(204)
                self.end_headers()

            def log_message(self, *_):
                pass

        class Syslog(socketserver.BaseRequestHandler):
            def handle(self):
                last = b""
                while data := self.request.recv(1 << 20):
                    count.lines += (last + data).count(MARK)
                    last = data[-1:]

        server = socketserver.ThreadingTCPServer if kind == "syslog" else http.server.ThreadingHTTPServer
        self.server = type("Server", (server,), {"allow_reuse_address": True, "daemon_threads": True, "block_on_close": False})((address, 0), Syslog if kind == "syslog" else Web)
        self.url = f"{'tcp' if kind == 'syslog' else 'http'}://{address}:{self.server.server_address[1]}"
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()


def memory(pid):
    with open(f"/proc/{pid}/status") as f:
        fields = dict(line.split(":", 1) for line in f)
    return tuple(int(fields[name].split()[0]) / 1024 for name in ("VmRSS", "RssAnon"))


def watch(pid, receiver, lines, length):
    """What the process spends until the receiver has all lines."""
    most = (0.0, 0.0)
    wait_for(lambda: receiver.lines > 0)
    began, cpu, before = time.monotonic(), cpu_seconds(pid), receiver.lines
    while receiver.lines < lines and time.monotonic() < began + 8 * SECONDS:
        most = max(most, memory(pid))
        time.sleep(0.1)
    took, spent, megabytes = time.monotonic() - began, cpu_seconds(pid) - cpu, (receiver.lines - before) * length / 1e6
    receiver.server.shutdown()
    return {"mb_per_s": megabytes / took, "cpu_ms_per_mb": spent * 1e3 / megabytes, "rss_mb": most[0], "anon_mb": most[1], "missing": lines - receiver.lines}


def rsyslog(length):
    """Docker's json-file as it is: rsyslog neither takes it apart nor adds labels here."""
    lines = KBPS * 1000 * SECONDS // length
    receiver = Receiver("127.0.0.1", "syslog")
    container = docker("run", "-d", "--log-driver", "json-file", "-e", f"LOG_LINES={lines}", "-e", f"LOG_LEN={length - 1}", "-e", f"LOG_KBPS={KBPS}", APP)
    with contextlib.ExitStack() as last:
        last.callback(docker, "rm", "-f", container)
        folder = last.enter_context(tempfile.TemporaryDirectory())
        config = pathlib.Path(folder) / "rsyslog.conf"
        host, port = receiver.server.server_address
        config.write_text(RSYSLOG.format(folder=folder, log=docker("inspect", "-f", "{{.LogPath}}", container), host=host, port=port))
        process = last.enter_context(subprocess.Popen(["rsyslogd", "-n", "-f", config, "-i", f"{folder}/pid"]))
        last.callback(process.terminate)
        return watch(process.pid, receiver, lines, length)


def measure(kind, length):
    lines = KBPS * 1000 * SECONDS // length
    with Cluster(start=False) as c:
        receiver = Receiver(c.address, kind)
        (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "bench"\n[logs]\nretention = "0s"\nmax_size = "100Mi"\nforward = [{{ type = "{kind}", url = "{receiver.url}" }}]\n')
        c.start()
        c.deploy("bench", SERVICE.format(image=APP, lines=lines, chars=length - 1, kbps=KBPS), "--no-wait")
        result = watch(c.pid("agent"), receiver, lines, length)
        assert "rotated away" not in c.log("agent")
        return result


def main():
    require("rsyslogd")
    results = {}
    for length in (100, 1000):
        results.update({f"{kind}_{length}": measure(kind, length) for kind in ("loki", "otlp", "syslog")}, **{f"rsyslog_{length}": rsyslog(length)})
    table(f"Forwarding {KBPS / 1000:.0f} MB/s of logs", ["", "MB/s", "CPU ms/MB", "memory, MB", "lines missing"],
          [[name.replace("_", ", lines of ") + " bytes", f"{r['mb_per_s']:.1f}", f"{r['cpu_ms_per_mb']:.1f}", f"{r['rss_mb']:.1f} ({r['anon_mb']:.1f} own)", r["missing"]]
           for name, r in results.items()])
    return results
