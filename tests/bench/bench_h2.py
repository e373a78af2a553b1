"""What HTTP/2 costs: orca-proxy beside nginx and haproxy, one core for the proxy, the other for its clients and the origin, rounds interleaved. Requests
over TLS for small answers from an HTTP/1.1 origin; then gRPC, 128 streams on each of two connections, to an origin that speaks HTTP/2."""
import argparse
import json
import pathlib
import re
import time

from bench_proxy import BUILD, HAPROXY, NGINX, free_port
from bench_tls import NAME, Tls
from figures import median, require, run_seconds, table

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
        self.gateway.stdin.write(f"delta\nroute bench/grpc domain={NAME} path=/bench.* rules={rules} to=bench/grpc.1@127.0.0.1@{grpc}\n.\n")
        self.gateway.stdin.flush()

    def peers_of(self, origin, grpc, only):
        found = {}
        if not only or "orca" in only:
            found["orca"] = self.orca(origin)
            self.orca_grpc(grpc)
        both = self.dir / "both.pem"
        both.write_text(self.chain.read_text() + self.key.read_text())
        if not only or "nginx" in only:
            require("nginx")
            port, config = free_port(), self.dir / "nginx.conf"
            text = NGINX.format(port=port, origin=origin, dir=self.dir).replace(f"listen 127.0.0.1:{port};", f"listen 127.0.0.1:{port} ssl http2; ssl_certificate {both}; ssl_certificate_key {both};"
                                                                                f" keepalive_requests 1000000000; location /bench. {{ grpc_pass grpc://g; }}")
            text = text.replace("  upstream o", f"  upstream g {{ server 127.0.0.1:{grpc}; keepalive 128; keepalive_requests 100000000; }}\n  upstream o")
            config.write_text(text)
            found["nginx"] = port, self.start(self.proxy_core, ["nginx", "-c", config, "-e", self.dir / "error.log"], port)
        if not only or "haproxy" in only:
            require("haproxy")
            port, config = free_port(), self.dir / "haproxy.cfg"
            text = HAPROXY.format(port=port, origin=origin).replace(f"bind 127.0.0.1:{port}", f"bind 127.0.0.1:{port} ssl crt {both} alpn h2,http/1.1\n  use_backend grpc if {{ path_beg /bench. }}")
            config.write_text(text + f"\nbackend grpc\n  server g 127.0.0.1:{grpc} proto h2\n")
            found["haproxy"] = port, self.start(self.proxy_core, ["haproxy", "-db", "-f", config], port)
        return found

    def measure(self, port, process, seconds):
        message = self.dir / "message"
        message.write_bytes(MESSAGE)

        def load(*args):
            cpu, out = self.cost(process, ["h2load", "-D", seconds, "--warm-up-time=0", *args])
            done = int(re.search(r"(\d+) succeeded", out).group(1))
            if not done or re.search(r" ([1-9]\d*) failed", out):
                raise RuntimeError(out)
            return cpu / done * 1e6
        grpc = ("-c2", "-m128", "-d", message, "-H", "content-type: application/grpc", "-H", "te: trailers", f"https://{NAME}:{port}/bench.Echo/Say")
        return {"request_us": load("-c8", "-m8", f"https://{NAME}:{port}/"), "grpc_us": load(*grpc)}


def change_route(bench, process, origin, routes=10000):
    """An instance of one of many services is replaced: (CPU ms of the proxy, ms until all workers use the new route)."""
    def told(version):
        while not bench.gateway.stdout.readline().startswith(f"ack {version}"):
            pass

    def push(version, lines):
        bench.gateway.stdin.write("\n".join([f"version {version}", *lines, "."]) + "\n")
        bench.gateway.stdin.flush()
        told(version)

    push(100, [f"route many/s{i} domain=s{i}.test to=many/s{i}.1@127.0.0.1@{origin}" for i in range(routes)])
    cpu, wall = [], []
    for i in range(10):
        time.sleep(0.5)  # the routes have been saved
        before, began = run_seconds(process.pid), time.monotonic()
        push(101 + i, ["delta", f"route many/s{i} domain=s{i}.test to=many/s{i}.2@127.0.0.1@{origin}"])
        wall.append((time.monotonic() - began) * 1e3)
        cpu.append((run_seconds(process.pid) - before) * 1e3)
    return median(cpu), median(wall)


def main(build=BUILD, rounds=3, seconds=3, only=None):
    bench = H2(pathlib.Path(build))
    try:
        origin = bench.origin(128)
        peers = bench.peers_of(origin, bench.grpc_origin(), only)
        samples = {name: [] for name in peers}
        for _ in range(rounds):
            for name, peer in peers.items():
                samples[name].append(bench.measure(*peer, seconds))
        results = {name: {key: median([r[key] for r in runs]) for key in runs[0]} for name, runs in samples.items()}
        table("HTTP/2 over TLS, one core (aims: 10 µs a request, below both with gRPC)", ["", "CPU µs/request", "CPU µs/gRPC call"],
              [[name, f"{r['request_us']:.1f}", f"{r['grpc_us']:.1f}"] for name, r in results.items()])
        if "orca" in peers:
            cpu, wall = change_route(bench, peers["orca"][1], origin)
            results["route_change"] = {"routes": 10000, "cpu_ms": cpu, "wall_ms": wall}
            table("An instance of one of 10000 services is replaced (aim: 1 ms)", ["", "CPU ms", "ms until all workers use it"], [["orca", f"{cpu:.2f}", f"{wall:.1f}"]])
    finally:
        bench.close()
    return results


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--build", default=BUILD)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--only", nargs="*")
    args = parser.parse_args()
    print(json.dumps(main(args.build, args.rounds, args.seconds, args.only), indent=2))
