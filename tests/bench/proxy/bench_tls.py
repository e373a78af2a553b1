"""What HTTPS costs: orca-proxy beside its previous release, nginx and haproxy. The proxy has one core, and its clients and the origin share the other.

All use the same cipher and key exchange, and write no access log. orca adds seven forwarding fields and keeps its request log in memory; nginx and haproxy add only
X-Forwarded-For. "haproxy+" adds the same fields as orca, and runs only if --only names it. The clients' core is the bottleneck, so a proxy also pays
for each time that it falls asleep, which varies from second to second."""
import contextlib
import pathlib
import re
import subprocess
import time

from bench_proxy import BUILD, CONNECTIONS, HAPROXY, NGINX, Bench, command_line, family
from certificates import Authority
from figures import median, pss_bytes, require, run_seconds, table
from rounds import interleave, medians, ratio, ratio_to_best, spread, target, text
from servers.ports import free_port

NAME = "localhost"  # h2load finds it, and asks for it by SNI
PEERS = ["haproxy", "nginx"]
HANDSHAKES = 250
IDLE = 2000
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


def h2load(*args):
    require("h2load")
    return ["h2load", "--groups=X25519", *args]


def duration(seconds):
    """h2load's arguments"""
    return ["-D", f"{seconds * 1000:.0f}ms", "--warm-up-time=0"]


def succeeded(out):
    """The number of requests in h2load's output."""
    done = int(re.search(r"(\d+) succeeded", out).group(1))
    if not done or re.search(r" ([1-9]\d*) failed", out):
        raise RuntimeError(out)
    return done


class Tls(Bench):
    def __init__(self, build, wrapper=()):
        super().__init__(build, wrapper)
        self.ca = Authority(self.dir / "ca")
        self.ca.issue(NAME)
        self.chain, self.key = self.dir / f"ca/{NAME}.pem", self.dir / f"ca/{NAME}.key"
        self.both = self.dir / "both.pem"
        self.both.write_text(self.chain.read_text() + self.key.read_text())
        self.gateway = None  # of the orca that was started last

    def orca(self, origin, name="orca", program=None):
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
        peer = self.start_proxy([program or self.build / "bin/orca-proxy", "-c", d / "node.toml", "--workers", 1], https)
        self.told("sites 1")
        return peer

    def told(self, start):
        """Waits until the proxy has acknowledged something to its gateway."""
        while not (line := self.gateway.stdout.readline()).startswith(start):
            if not line:
                raise RuntimeError(f"the gateway exited before it printed {start!r}")

    def nginx_config(self, port, origin, options=""):
        listen = f"listen 127.0.0.1:{port} ssl{options}; ssl_certificate {self.both}; ssl_certificate_key {self.both};"
        listen += f" ssl_protocols TLSv1.2 TLSv1.3; ssl_conf_command Ciphersuites {CIPHER}; keepalive_timeout 600s;"
        config = NGINX.format(port=port, origin=origin, dir=self.dir).replace(f"listen 127.0.0.1:{port};", listen)
        return config.replace("worker_connections 4096", "worker_connections 16384").replace("worker_processes 1;", "worker_processes 1;\nworker_rlimit_nofile 20000;")

    def haproxy_config(self, port, origin, options=""):
        config = HAPROXY.format(port=port, origin=origin).replace(f"bind 127.0.0.1:{port}", f"bind 127.0.0.1:{port} ssl crt {self.both} ciphersuites {CIPHER}{options}")
        return config.replace("maxconn 4096", "maxconn 9000").replace("timeout client 60s", "timeout client 600s")

    def peers(self, origin, only):
        found = {name: self.orca(origin, name, program) for name, program in reversed(self.releases(only).items())}
        if not only or "nginx" in only:
            port = free_port()
            found["nginx"] = self.nginx(port, self.nginx_config(port, origin))
        for name, fields in ("haproxy", ""), ("haproxy+", SAME_FIELDS):
            if name in (only or PEERS):
                port = free_port()
                found[name] = self.haproxy(port, self.haproxy_config(port, origin) + fields)
        return found

    def clients(self, what, port, count):
        return [self.build / "tests/bench/programs/tls-clients", what, port, NAME, count]

    def round(self, peers, seconds):
        shakes = self.costs(peers, lambda port: self.clients("shake", port, HANDSHAKES))
        kept = self.costs(peers, lambda port: h2load("--h1", f"-c{CONNECTIONS}", *duration(seconds * len(peers)), f"https://{NAME}:{port}/"))

        figures = {}
        for name, (cpu, slept, out) in kept.items():
            handshake, requests = shakes[name][0] / HANDSHAKES, succeeded(out)
            figures[name] = {"handshake_us": handshake * 1e6, "request_us": (cpu - handshake * CONNECTIONS) / requests * 1e6, "sleeps": slept / requests}
        return figures

    def idle(self, port, process):
        """Bytes of an idle connection that had one request."""
        self.cost(process, self.clients("idle", port, 16))  # loads the code that all connections share
        pids = family(process)
        before = sum(map(pss_bytes, pids))
        with subprocess.Popen(["taskset", "-c", self.load_core, *map(str, self.clients("idle", port, IDLE))], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as clients:
            if clients.stdout.readline() != b"ready\n":
                raise RuntimeError("idle connections failed")
            return (sum(map(pss_bytes, pids)) - before) / IDLE

    def change(self, process):
        """One of many certificates changes: (CPU ms of the proxy, ms until it says that all workers use it)."""
        lines = [f"site {i}.test {self.chain} {self.key}" for i in range(CERTIFICATES)]
        self.gateway.stdin.write("\n".join([*lines, "delta", "."]) + "\n")
        self.gateway.stdin.flush()
        self.told("sites 2\n")
        cpu, wall = [], []
        chain, key = (self.dir / "ca/new.test.pem", self.dir / "ca/new.test.key")
        for i in range(10):
            self.ca.issue("new.test")
            time.sleep(0.1)
            before, began = run_seconds(process.pid), time.monotonic()
            self.gateway.stdin.write(f"site {i}.test {chain} {key}\ndelta\n.\n")
            self.gateway.stdin.flush()
            self.told(f"sites {3 + i}\n")
            wall.append((time.monotonic() - began) * 1e3)
            cpu.append((run_seconds(process.pid) - before) * 1e3)
        return median(cpu), median(wall)


def main(build=BUILD, rounds=15, seconds=0.8, only=None):
    with contextlib.closing(Tls(pathlib.Path(build))) as bench:
        peers = bench.peers(bench.origin(128), only)
        idle = {name: bench.idle(*peer) for name, peer in peers.items()}
        samples = interleave(peers, rounds, lambda ordered: bench.round(ordered, seconds))
        change = bench.change(peers["orca"][1]) if "orca" in peers else None

    results = {name: {**medians(runs), "idle_bytes": idle[name], "orca_handshake_of_it": ratio(samples, "orca", name, "handshake_us"),
                      "orca_request_of_it": ratio(samples, "orca", name, "request_us")} for name, runs in samples.items()}
    table("HTTPS, one core", ["", "CPU µs/handshake", "orca's ratio to it", "CPU µs/request", "orca's ratio to it", "sleeps/request", "kB/idle connection"],
          [[name, f"{f['handshake_us']:.0f}", text(f["orca_handshake_of_it"]), f"{f['request_us']:.1f}", text(f["orca_request_of_it"]), f"{f['sleeps']:.3f}",
            f"{f['idle_bytes'] / 1e3:.1f}"] for name, f in results.items()])
    if change:
        results["change"] = {"certificates": CERTIFICATES, "cpu_ms": change[0], "wall_ms": change[1]}
        table(f"One of {CERTIFICATES} certificates changes", ["", "CPU ms", "ms until all workers use it"], [["orca", *(f"{ms:.1f}" for ms in change)]])

    results["targets"] = [target("HTTPS request, of the better peer's CPU", ratio_to_best(samples, "orca", PEERS, "request_us"), 0.85),
                          target("TLS handshake, of the better peer's CPU", ratio_to_best(samples, "orca", PEERS, "handshake_us"), 0.90),
                          target("idle TLS connection, kB", spread([idle["orca"] / 1e3]) if "orca" in idle else None, 12)]
    return results


if __name__ == "__main__":
    command_line(main)
