"""What HTTP/2 costs: orca-proxy beside its previous release, nginx and haproxy, set up as in bench_tls.py. Requests over TLS for small responses from
an HTTP/1.1 origin; then gRPC, 128 streams on each of two connections, to an origin that speaks HTTP/2."""
import contextlib
import pathlib
import subprocess
import time

from bench_proxy import BUILD, command_line
from bench_tls import NAME, PEERS, Tls, duration, h2load, succeeded
from figures import median, require, run_seconds, table
from rounds import interleave, medians, ratio, ratio_to_best, target, text
from servers.ports import free_port

MESSAGE = b"\0\0\0\0\5\n\3abc"  # one gRPC message


class H2(Tls):
    def grpc_origin(self):
        """Answers each call with its message and grpc-status 0."""
        require("nghttpd", "h2load")
        port = free_port()
        self.start(self.load_core, ["nghttpd", "--no-tls", "--echo-upload", "--trailer=grpc-status: 0", "-a", "127.0.0.1", port], port)
        return port

    def orca_grpc(self, grpc):
        rules = self.dir / "grpc.toml"
        rules.write_text('[[service]]\nname = "x"\nimage = "x"\nport = 80\n[service.proxy]\nprotocol = "grpc"\n')
        self.gateway.stdin.write(f"version 50\ndelta\nroute bench/grpc domain={NAME} path=/bench.* rules={rules} to=bench/grpc.1@127.0.0.1@{grpc}\n.\n")
        self.gateway.stdin.flush()
        self.told("ack 50")

    def peers_of(self, origin, grpc, only):
        found = {}
        for name, program in reversed(self.releases(only).items()):
            found[name] = self.orca(origin, name, program)
            self.orca_grpc(grpc)
        if not only or "nginx" in only:
            port = free_port()
            config = self.nginx_config(port, origin, " http2").replace("    location / ", "    location /bench. { grpc_pass grpc://g; }\n    location / ")
            config = config.replace("  upstream o", f"  upstream g {{ server 127.0.0.1:{grpc}; keepalive 128; keepalive_requests 100000000; }}\n  upstream o")
            found["nginx"] = self.nginx(port, config)
        if not only or "haproxy" in only:
            port = free_port()
            config = self.haproxy_config(port, origin, " alpn h2,http/1.1\n  use_backend grpc if { path_beg /bench. }")
            found["haproxy"] = self.haproxy(port, config + f"\nbackend grpc\n  server g 127.0.0.1:{grpc} proto h2\n")
        return found

    def requests(self, port):
        """h2load's arguments"""
        return ["-c8", "-m8", f"https://{NAME}:{port}/"]

    def call(self, port):
        """The arguments of nghttp or h2load for one call."""
        message = self.dir / "message"
        message.write_bytes(MESSAGE)
        return ["-d", message, "-H", "content-type: application/grpc", "-H", "te: trailers", f"https://{NAME}:{port}/bench.Echo/Say"]

    def calls(self, port):
        return ["-c2", "-m128", *self.call(port)]

    def check_call(self, name, port):
        """h2load ignores trailers, so it would not notice a proxy that saves work by dropping them."""
        require("nghttp")
        out = subprocess.run(["nghttp", "-v", *self.call(port)], capture_output=True, check=True, timeout=60).stdout
        if MESSAGE not in out or b"grpc-status: 0" not in out:
            raise RuntimeError(f"{name} did not relay the message and the status of a gRPC call: {out!r}")

    def measure(self, peers, seconds):
        def cpu_us(args):
            costs = self.costs(peers, lambda port: h2load(*duration(seconds * len(peers)), *args(port)))
            return {name: cpu / succeeded(out) * 1e6 for name, (cpu, _, out) in costs.items()}

        requests, calls = cpu_us(self.requests), cpu_us(self.calls)
        return {name: {"request_us": requests[name], "grpc_us": calls[name]} for name in peers}


def change_route(bench, process, origin, routes=10000):
    """An instance of one of many services is replaced: (CPU ms of the proxy, ms until all workers use the new route)."""
    def push(version, lines):
        bench.gateway.stdin.write("\n".join([f"version {version}", *lines, "."]) + "\n")
        bench.gateway.stdin.flush()
        bench.told(f"ack {version}")

    push(100, [f"route many/s{i} domain=s{i}.test to=many/s{i}.1@127.0.0.1@{origin}" for i in range(routes)])
    cpu, wall = [], []
    for i in range(10):
        time.sleep(0.5)  # the routes have been saved
        before, began = run_seconds(process.pid), time.monotonic()
        push(101 + i, ["delta", f"route many/s{i} domain=s{i}.test to=many/s{i}.2@127.0.0.1@{origin}"])
        wall.append((time.monotonic() - began) * 1e3)
        cpu.append((run_seconds(process.pid) - before) * 1e3)
    return median(cpu), median(wall)


def main(build=BUILD, rounds=21, seconds=0.6, only=None):
    with contextlib.closing(H2(pathlib.Path(build))) as bench:
        origin = bench.origin(128)
        peers = bench.peers_of(origin, bench.grpc_origin(), only)
        for name, (port, _) in peers.items():
            if name != "previous":  # release 2da409d9 drops the status
                bench.check_call(name, port)
        samples = interleave(peers, rounds, lambda ordered: bench.measure(ordered, seconds))
        change = change_route(bench, peers["orca"][1], origin) if "orca" in peers else None

    results = {name: {**medians(runs), "orca_request_of_it": ratio(samples, "orca", name, "request_us"), "orca_grpc_of_it": ratio(samples, "orca", name, "grpc_us")}
               for name, runs in samples.items()}
    table("HTTP/2 over TLS, one core", ["", "CPU µs/request", "orca's ratio to it", "CPU µs/gRPC call", "orca's ratio to it"],
          [[name, f"{f['request_us']:.1f}", text(f["orca_request_of_it"]), f"{f['grpc_us']:.1f}", text(f["orca_grpc_of_it"])] for name, f in results.items()])
    if change:
        results["route_change"] = {"routes": 10000, "cpu_ms": change[0], "wall_ms": change[1]}
        table("An instance of one of 10000 services is replaced (aim: 1 ms)", ["", "CPU ms", "ms until all workers use it"], [["orca", *(f"{ms:.2f}" for ms in change)]])

    results["targets"] = [target("HTTP/2 request, of the better peer's CPU", ratio_to_best(samples, "orca", PEERS, "request_us"), 0.85),
                          target("gRPC call, of the better peer's CPU", ratio_to_best(samples, "orca", PEERS, "grpc_us"), 0.85)]
    return results


if __name__ == "__main__":
    command_line(main)
