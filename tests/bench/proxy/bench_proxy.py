"""What a proxied request costs: orca-proxy beside its previous release, a bare relay that parses nothing (the floor), haproxy and nginx. The proxy has
one core, and the origin and wrk share the other. CPU per request is the process's own time on a core, and is compared within each round."""
import argparse
import contextlib
import math
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT / "tests/bench"), str(ROOT / "tests/lib")]

from earlier_release import program_of  # noqa: E402
from figures import require, run_seconds, sleeps, table  # noqa: E402
from rounds import interleave, medians, print_targets, ratio, take_turns, target, text  # noqa: E402
from servers.ports import free_port  # noqa: E402

BUILD = pathlib.Path(os.environ.get("ORCA_BIN", ROOT / "build/bin")).parent
PREVIOUS_RELEASE = "2da409d9"
ROUNDS = {128: 21, 65536: 7}  # by the size of the response
CONNECTIONS = 64
START_SECONDS = 180  # enough for valgrind on a busy machine

HAPROXY = """global
  nbthread 1
  maxconn 4096
defaults
  mode http
  timeout client 60s
  timeout server 60s
  timeout connect 5s
  option http-keep-alive
  http-reuse always
frontend f
  bind 127.0.0.1:{port}
  default_backend b
backend b
  option forwardfor
  server s 127.0.0.1:{origin}
"""

NGINX = """worker_processes 1;
daemon off;
pid {dir}/nginx.pid;
error_log {dir}/error.log crit;
events {{ worker_connections 4096; }}
http {{
  access_log off;
  keepalive_requests 100000000;
  client_body_temp_path {dir}/body; proxy_temp_path {dir}/proxy; fastcgi_temp_path {dir}/f; uwsgi_temp_path {dir}/u; scgi_temp_path {dir}/s;
  upstream o {{ server 127.0.0.1:{origin}; keepalive 128; keepalive_requests 100000000; }}
  server {{
    listen 127.0.0.1:{port};
    location / {{ proxy_pass http://o; proxy_http_version 1.1; proxy_set_header Connection ""; proxy_set_header Host $host;
      proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for; }}
  }}
}}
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
masters = []
[ports]
http = {port}
"""


def children(pid):
    with contextlib.suppress(OSError), open(f"/proc/{pid}/task/{pid}/children") as f:
        return [int(c) for c in f.read().split()]
    return []


def family(process):
    return [process.pid, *children(process.pid)]


class Bench:
    def __init__(self, build, wrapper=()):
        """wrapper: the command that runs each proxy."""
        self.build = build
        self.wrapper = list(wrapper)
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="orca-bench-proxy-"))
        self.processes = []
        cores = sorted(os.sched_getaffinity(0))
        self.proxy_core, self.load_core = str(cores[0]), str(cores[-1])

    def start(self, core, argv, port):
        p = subprocess.Popen(["taskset", "-c", core, *map(str, argv)], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.processes.append(p)
        end = time.monotonic() + START_SECONDS
        while True:
            with contextlib.suppress(OSError):
                socket.create_connection(("127.0.0.1", port), 1).close()
                return p
            if p.poll() is not None or time.monotonic() > end:
                raise RuntimeError(f"{argv[0]} does not start")
            time.sleep(0.02)

    def start_proxy(self, argv, port):
        return port, self.start(self.proxy_core, [*self.wrapper, *argv], port)

    def releases(self, only):
        """name → orca-proxy"""
        found = {}
        if not only or "orca" in only:
            found["orca"] = self.build / "bin/orca-proxy"
        if not only or "previous" in only:
            found["previous"] = program_of(PREVIOUS_RELEASE, "orca-proxy")
        return found

    def origin(self, size):
        port = free_port()
        self.start(self.load_core, [self.build / "tests/bench/programs/origin", port, size], port)
        return port

    def plain_orca(self, program, origin, name):
        port, d = free_port(), self.dir / name
        for folder in ("state/proxy", "run", "keys"):
            (d / folder).mkdir(parents=True)
        (d / "node.toml").write_text(NODE.format(dir=d, port=port))
        subprocess.run([self.build / "tests/make-routes", "file", d / "state/proxy/routes"], check=True, text=True,
                       input=f"route bench/origin domain=127.0.0.1 to=bench/origin.1@127.0.0.1@{origin}\n")
        return self.start_proxy([program, "-c", d / "node.toml", "--workers", 1], port)

    def haproxy(self, port, config):
        require("haproxy")
        path = self.dir / f"haproxy-{port}.cfg"
        path.write_text(config)
        return self.start_proxy(["haproxy", "-db", "-f", path], port)

    def nginx(self, port, config):
        require("nginx")
        path = self.dir / f"nginx-{port}.conf"
        if self.wrapper:  # a worker process would run as another user, whom valgrind cannot reach
            config = "master_process off;\n" + config
        path.write_text(config)
        return self.start_proxy(["nginx", "-c", path, "-e", self.dir / "error.log"], port)

    def peers(self, origin, only):
        """name → (port, process)"""
        found = {name: self.plain_orca(program, origin, name) for name, program in self.releases(only).items()}
        if not only or "relay" in only:
            port = free_port()
            found["relay"] = self.start_proxy([self.build / "tests/bench/programs/relay", port, origin], port)
        if not only or "haproxy" in only:
            port = free_port()
            found["haproxy"] = self.haproxy(port, HAPROXY.format(port=port, origin=origin))
        if not only or "nginx" in only:
            port = free_port()
            found["nginx"] = self.nginx(port, NGINX.format(port=port, origin=origin, dir=self.dir))
        return found

    def cost(self, process, command):
        """Seconds on a core that the command costs the server, and its output."""
        pids = family(process)
        before = sum(map(run_seconds, pids))
        out = subprocess.run(["taskset", "-c", self.load_core, *map(str, command)], capture_output=True, text=True, check=True, timeout=120).stdout
        return sum(map(run_seconds, pids)) - before, out

    def costs(self, peers, command):
        """Runs command(port) against all peers, in turns. Returns {name: (the server's seconds on a core, its sleeps, the command's output)}."""
        def total(counter):
            return {name: sum(map(counter, family(process))) for name, (_, process) in peers.items()}

        cpu_before, sleeps_before = total(run_seconds), total(sleeps)
        outputs = take_turns({name: ["taskset", "-c", self.load_core, *command(port)] for name, (port, _) in peers.items()})
        cpu_after, sleeps_after = total(run_seconds), total(sleeps)
        return {name: (cpu_after[name] - cpu_before[name], sleeps_after[name] - sleeps_before[name], outputs[name]) for name in peers}

    def close(self):
        for p in self.processes:
            workers = children(p.pid) if p.poll() is None else []
            p.kill()
            for worker in workers:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(worker, signal.SIGKILL)
            p.wait()
        shutil.rmtree(self.dir, ignore_errors=True)


def wrk(port, seconds):
    """wrk accepts only whole seconds."""
    return ["wrk", "-t1", f"-c{CONNECTIONS}", f"-d{math.ceil(seconds)}s", f"http://127.0.0.1:{port}/"]


def wrk_figures(cpu, slept, out):
    requests = int(re.search(r"(\d+) requests in", out).group(1))
    if "Non-2xx" in out or "Socket errors" in out or not requests:
        raise RuntimeError(out)
    return {"cpu_us": cpu / requests * 1e6, "sleeps": slept / requests}


def measure(build, size, rounds, seconds, only):
    def one_round(peers):
        costs = bench.costs(peers, lambda port: wrk(port, seconds * len(peers)))
        return {name: wrk_figures(*cost) for name, cost in costs.items()}

    with contextlib.closing(Bench(pathlib.Path(build))) as bench:
        return interleave(bench.peers(bench.origin(size), only), rounds, one_round)


def main(build=BUILD, rounds=None, seconds=0.6, only=None, sizes=None):
    results = {"targets": []}
    for size in sizes or ROUNDS:
        samples = measure(build, size, rounds or ROUNDS.get(size, 7), seconds, only)
        figures = {name: {**medians(runs), "of_relay": ratio(samples, name, "relay", "cpu_us"), "orca_of_it": ratio(samples, "orca", name, "cpu_us")}
                   for name, runs in samples.items()}
        table(f"proxy, {size} bytes, {CONNECTIONS} connections, one core", ["", "CPU µs/request", "sleeps/request", "of relay", "orca's ratio to it"],
              [[name, f"{f['cpu_us']:.1f}", f"{f['sleeps']:.3f}", text(f["of_relay"]), text(f["orca_of_it"])] for name, f in figures.items()])
        results[str(size)] = figures

        if size == 128:
            results["targets"] = [target("128-byte request, of the relay's CPU", ratio(samples, "orca", "relay", "cpu_us"), 1.10),
                                  target("128-byte request, of HAProxy's CPU", ratio(samples, "orca", "haproxy", "cpu_us"), 0.80)]
    return results


def command_line(run, **lists):
    """Runs a proxy benchmark with the options that they share. lists: further options, and the type of their values."""
    parser = argparse.ArgumentParser(argument_default=argparse.SUPPRESS)
    parser.add_argument("--build")
    parser.add_argument("--rounds", type=int)
    parser.add_argument("--seconds", type=float, help="of each contestant in a round")
    parser.add_argument("--only", nargs="*", help="the contestants")
    for name, kind in lists.items():
        parser.add_argument(f"--{name}", nargs="*", type=kind)
    print_targets(run(**vars(parser.parse_args()))["targets"])


if __name__ == "__main__":
    command_line(main, sizes=int)
