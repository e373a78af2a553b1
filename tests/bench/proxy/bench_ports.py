"""What a `node_port` costs: bulk TCP beside haproxy with `splice`, and UDP beside nginx's stream module, one core for the proxy, the other for iperf3 at
both ends, rounds interleaved. CPU is the process's own time for the same bytes."""
import argparse
import json
import pathlib
import subprocess
import time

from bench_proxy import BUILD, NODE, Bench, children
from figures import median, require, run_seconds, table
from servers.ports import free_port

DATAGRAM = 1200
HAPROXY = """global
  nbthread 1
defaults
  mode tcp
  timeout client 60s
  timeout server 60s
  timeout connect 5s
  option splice-request
  option splice-response
listen f
  bind 127.0.0.1:{port}
  server s 127.0.0.1:{target}
"""
NGINX = """load_module modules/ngx_stream_module.so;
worker_processes 1;
daemon off;
pid {dir}/nginx.pid;
error_log {dir}/error.log crit;
events {{ worker_connections 4096; }}
stream {{
  server {{ listen 127.0.0.1:{port}; proxy_pass 127.0.0.1:{target}; }}
  server {{ listen 127.0.0.1:{port} udp; proxy_pass 127.0.0.1:{target}; }}
}}
"""


class Ports(Bench):
    def peers(self, target, only):
        found = {}

        def add(name, argv, port):
            if not only or name in only:
                found[name] = port, self.start(self.proxy_core, argv, port)

        port = free_port()
        d = self.dir / "orca"
        for name in ("state/proxy", "run", "keys"):
            (d / name).mkdir(parents=True)
        (d / "node.toml").write_text(NODE.format(dir=d, port=free_port()))
        subprocess.run([self.build / "tests/make-routes", "file", d / "state/proxy/routes"], check=True, text=True,
                       input=f"route bench/iperf tcp={port}:{target} udp={port}:{target} to=bench/iperf.1@127.0.0.1@{target}\n")
        add("orca", [self.build / "bin/orca-proxy", "-c", d / "node.toml", "--workers", 1], port)
        for name, text in (("haproxy", HAPROXY), ("nginx", NGINX)):
            if not only or name in only:
                require(name)
                port, config = free_port(), self.dir / f"{name}.conf"
                config.write_text(text.format(port=port, target=target, dir=self.dir))
                add(name, ["haproxy", "-db", "-f", config] if name == "haproxy" else ["nginx", "-c", config, "-e", self.dir / "error.log"], port)
        return found

    def cost(self, port, process, *args):
        """CPU seconds of the proxy, and what has arrived."""
        pids = [process.pid, *children(process.pid)]
        command = ["taskset", "-c", self.load_core, "iperf3", "-J", "-c", "127.0.0.1", "-p", port, *args]
        for _ in range(20):
            before = sum(map(run_seconds, pids))
            said = json.loads(subprocess.run([*map(str, command)], capture_output=True, text=True, check=False).stdout)
            if "error" not in said:
                return sum(map(run_seconds, pids)) - before, said["end"]
            time.sleep(0.2)  # iperf3 takes one client after the other, and may not have noticed that the last one has gone
        raise RuntimeError(said["error"])


def main(build=BUILD, rounds=5, seconds=2, only=None):
    bench = Ports(pathlib.Path(build))
    try:
        target = free_port()
        bench.start(bench.load_core, ["iperf3", "-s", "-p", target], target)
        peers = bench.peers(target, only)
        samples = {name: [] for name in peers}
        for _ in range(rounds):
            for name, peer in peers.items():
                cpu, end = bench.cost(*peer, "-t", seconds)
                figures = {"us_per_mb": cpu / end["sum_received"]["bytes"] * 1e12}
                if name != "haproxy":  # which has no UDP
                    cpu, end = bench.cost(*peer, "-u", "-b", "300M", "-l", DATAGRAM, "-t", seconds)
                    figures["us_per_datagram"] = cpu / (end["sum"]["packets"] - end["sum"]["lost_packets"]) * 1e6
                samples[name].append(figures)
    finally:
        bench.close()
    results = {name: {key: median([r[key] for r in runs]) for key in runs[0]} for name, runs in samples.items()}
    for name, key, peer in (("tcp_of_haproxy", "us_per_mb", "haproxy"), ("udp_of_nginx", "us_per_datagram", "nginx")):
        if "orca" in samples and peer in samples:
            results[name] = median([ours[key] / theirs[key] for ours, theirs in zip(samples["orca"], samples[peer])])
    table(f"node_port, one core (TCP {results.get('tcp_of_haproxy', 0):.2f} of haproxy with splice, aim 0.8; UDP {results.get('udp_of_nginx', 0):.2f} of nginx)",
          ["", "CPU µs/MB of TCP", f"CPU µs/datagram of {DATAGRAM} B"],
          [[name, f"{results[name]['us_per_mb']:.0f}", f"{results[name]['us_per_datagram']:.2f}" if name != "haproxy" else "-"] for name in peers])
    return results


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--build", default=BUILD)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=2)
    parser.add_argument("--only", nargs="*")
    args = parser.parse_args()
    print(json.dumps(main(args.build, args.rounds, args.seconds, args.only), indent=2))
