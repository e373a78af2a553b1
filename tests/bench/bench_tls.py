"""What HTTPS costs: orca-proxy beside nginx and haproxy, one core for the proxy, the other for its clients and the origin, rounds interleaved. CPU is the
process's own time; ratios are to nginx in the same round.

All use the same cipher and write no access log. orca adds seven forwarding fields and keeps its request log in memory; nginx and haproxy add only
X-Forwarded-For, and "haproxy+" adds the same fields as orca. The clients' core is the bottleneck, so a proxy also pays for each time that it falls
asleep: that varies from second to second, which is why the rounds are many and short, and their order rotates."""
import argparse
import collections
import contextlib
import json
import pathlib
import re
import subprocess
import sys
import time

from bench_proxy import BUILD, CONNECTIONS, HAPROXY, NGINX, Bench, children, free_port
from figures import median, pss_bytes, require, run_seconds, sleeps, table

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from certificates import Authority  # noqa: E402

NAME = "localhost"  # wrk finds it, and asks for it by SNI
HANDSHAKES = 1000
IDLE = 4000
CERTIFICATES = 1000
CIPHER = "TLS_AES_128_GCM_SHA256"  # what orca chooses
SAME_FIELDS = """  http-request set-header X-Forwarded-Proto https
  http-request set-header X-Forwarded-Host %[req.hdr(host)]
  http-request set-header X-Forwarded-Port %[dst_port]
  http-request set-header X-Real-IP %[src]
  http-request set-header Forwarded 'for=%[src];host="%[req.hdr(host)]";proto=https'
  http-request add-header Via "1.1 haproxy"
"""
NODE = """[node]
name = "bench"
address = "127.0.0.1"
role = "worker"
state_dir = "{dir}/state"
run_dir = "{dir}/run"
key_dir = "{dir}/keys"
[cluster]
id = "0123456789abcdef"
masters = [{{ name = "m", address = "127.0.0.1", key = "{key}", store_key = "{key}" }}]
[ports]
http = {http}
https = {https}
gateway = {gateway}
"""


class Tls(Bench):
    def __init__(self, build):
        super().__init__(build)
        self.ca = Authority(self.dir / "ca")
        self.ca.issue(NAME)
        self.chain, self.key = self.dir / f"ca/{NAME}.pem", self.dir / f"ca/{NAME}.key"
        self.gateway = None

    def orca(self, origin, name="orca"):
        d = self.dir / name
        for folder in ("state/proxy", "run", "keys"):
            (d / folder).mkdir(parents=True)
        tool = self.build / "tests/make-routes"
        key = subprocess.run([tool, "keys", d / "keys", "apiserver", "proxy"], capture_output=True, text=True, check=True).stdout.splitlines()[0].split()[1]
        https, gateway = free_port(), free_port()
        (d / "node.toml").write_text(NODE.format(dir=d, key=key, http=free_port(), https=https, gateway=gateway))
        self.gateway = subprocess.Popen(["taskset", "-c", self.load_core, tool, "serve", f"tcp://127.0.0.1:{gateway}", d / "keys"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.processes.append(self.gateway)
        self.gateway.stdin.write(f"route bench/origin domain={NAME} to=bench/origin.1@127.0.0.1@{origin}\nsite {NAME} {self.chain} {self.key}\n.\n")
        self.gateway.stdin.flush()
        return https, self.start(self.proxy_core, [self.build / "bin/orca-proxy", "-c", d / "node.toml", "--workers", 1], https)

    def peers(self, origin, only):
        found = {}
        if not only or "orca" in only:
            found["orca"] = self.orca(origin)
        both = self.dir / "both.pem"
        both.write_text(self.chain.read_text() + self.key.read_text())
        if not only or "nginx" in only:
            require("nginx")
            port, config = free_port(), self.dir / "nginx.conf"
            text = NGINX.format(port=port, origin=origin, dir=self.dir).replace(f"listen 127.0.0.1:{port};", f"listen 127.0.0.1:{port} ssl;\n    ssl_certificate {both}; ssl_certificate_key {both};"
                                                                                f" ssl_protocols TLSv1.2 TLSv1.3; ssl_conf_command Ciphersuites {CIPHER}; keepalive_timeout 600s;")
            config.write_text(text.replace("worker_connections 4096", "worker_connections 16384").replace("worker_processes 1;", "worker_processes 1;\nworker_rlimit_nofile 20000;"))
            found["nginx"] = port, self.start(self.proxy_core, ["nginx", "-c", config, "-e", self.dir / "error.log"], port)
        for name, fields in ("haproxy", ""), ("haproxy+", SAME_FIELDS):
            if only and name not in only:
                continue
            require("haproxy")
            port, config = free_port(), self.dir / f"{name}.cfg"
            text = HAPROXY.format(port=port, origin=origin).replace(f"bind 127.0.0.1:{port}", f"bind 127.0.0.1:{port} ssl crt {both} ciphersuites {CIPHER}")
            config.write_text(text.replace("maxconn 4096", "maxconn 9000").replace("timeout client 60s", "timeout client 600s") + fields)
            found[name] = port, self.start(self.proxy_core, ["haproxy", "-db", "-f", config], port)
        return found

    def cost(self, process, command):
        """Seconds on a core that the command costs the server, and its output."""
        pids = [process.pid, *children(process.pid)]
        before = sum(map(run_seconds, pids))
        out = subprocess.run(["taskset", "-c", self.load_core, *map(str, command)], capture_output=True, text=True, check=True).stdout
        return sum(map(run_seconds, pids)) - before, out

    def clients(self, what, port, count):
        return [self.build / "tests/bench/programs/tls-clients", what, port, NAME, count]

    def round(self, port, process, seconds):
        shake, _ = self.cost(process, self.clients("shake", port, HANDSHAKES))
        pids = [process.pid, *children(process.pid)]
        slept = sum(map(sleeps, pids))
        kept, out = self.cost(process, ["wrk", "-t1", f"-c{CONNECTIONS}", f"-d{seconds}s", f"https://{NAME}:{port}/"])
        requests = int(re.search(r"(\d+) requests in", out).group(1))
        if "Non-2xx" in out or "Socket errors" in out or not requests:
            raise RuntimeError(out)
        kept -= shake / HANDSHAKES * CONNECTIONS
        return {"handshake_us": shake / HANDSHAKES * 1e6, "request_us": kept / requests * 1e6, "sleeps": (sum(map(sleeps, pids)) - slept) / requests}

    def idle(self, port, process):
        """Bytes of an idle connection that had one request."""
        pids = [process.pid, *children(process.pid)]
        before = sum(map(pss_bytes, pids))
        with subprocess.Popen(["taskset", "-c", self.load_core, *map(str, self.clients("idle", port, IDLE))], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as clients:
            if clients.stdout.readline() != b"ready\n":
                raise RuntimeError("idle connections failed")
            return (sum(map(pss_bytes, pids)) - before) / IDLE

    def change(self, process):
        """One of many certificates changes: (CPU ms of the proxy, ms until it says that all workers use it)."""
        def told(version):
            while self.gateway.stdout.readline() != f"sites {version}\n":
                pass

        lines = [f"site {i}.test {self.chain} {self.key}" for i in range(CERTIFICATES)]
        self.gateway.stdin.write("\n".join([*lines, "delta", "."]) + "\n")
        self.gateway.stdin.flush()
        told(2)
        cpu, wall = [], []
        chain, key = (self.dir / "ca/new.test.pem", self.dir / "ca/new.test.key")
        for i in range(10):
            self.ca.issue("new.test")
            time.sleep(0.1)
            before, began = run_seconds(process.pid), time.monotonic()
            self.gateway.stdin.write(f"site {i}.test {chain} {key}\ndelta\n.\n")
            self.gateway.stdin.flush()
            told(3 + i)
            wall.append((time.monotonic() - began) * 1e3)
            cpu.append((run_seconds(process.pid) - before) * 1e3)
        return median(cpu), median(wall)


def main(build=BUILD, rounds=12, seconds=2, only=None):
    bench = Tls(pathlib.Path(build))
    results = {}
    try:
        peers = bench.peers(bench.origin(128), only)
        samples = {name: [] for name in peers}
        idle = {name: bench.idle(*peer) for name, peer in peers.items()}
        order = collections.deque(peers)
        for _ in range(rounds):
            for name in order:
                samples[name].append(bench.round(*peers[name], seconds))
            order.rotate()
        rows = []
        for name, runs in samples.items():
            figures = {key: median([r[key] for r in runs]) for key in runs[0]}
            figures["idle_bytes"] = idle[name]
            if "nginx" in samples:
                for key in "handshake_us", "request_us":
                    figures[f"{key}_ratio"] = median([r[key] / n[key] for r, n in zip(runs, samples["nginx"])])
            if "orca" in samples:
                figures["rounds_above_orca"] = sum(r["request_us"] > o["request_us"] for r, o in zip(runs, samples["orca"]))
            results[name] = figures
            rows.append([name, f"{figures['handshake_us']:.0f}", f"{figures.get('handshake_us_ratio', 0):.2f}", f"{figures['request_us']:.1f}", f"{figures.get('request_us_ratio', 0):.2f}",
                         f"{figures.get('rounds_above_orca', 0)} of {rounds}", f"{figures['sleeps']:.2f}", f"{figures['idle_bytes'] / 1e3:.1f}"])
        table("HTTPS, one core (aims: a handshake 0.80 of nginx, a request below both, 12 kB idle)",
              ["", "CPU µs/handshake", "of nginx", "CPU µs/request", "of nginx", "rounds above orca", "sleeps/request", "kB/idle connection"], rows)
        if "orca" in peers:
            cpu, wall = bench.change(peers["orca"][1])
            results["change"] = {"certificates": CERTIFICATES, "cpu_ms": cpu, "wall_ms": wall}
            table(f"One of {CERTIFICATES} certificates changes", ["", "CPU ms", "ms until all workers use it"], [["orca", f"{cpu:.1f}", f"{wall:.1f}"]])
    finally:
        with contextlib.suppress(OSError):
            if bench.gateway:
                bench.gateway.stdin.close()
        bench.close()
    return results


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--build", default=BUILD)
    parser.add_argument("--rounds", type=int, default=12)
    parser.add_argument("--seconds", type=int, default=2)
    parser.add_argument("--only", nargs="*")
    args = parser.parse_args()
    print(json.dumps(main(args.build, args.rounds, args.seconds, args.only), indent=2))
