"""Placement at size: one decision, a whole cluster in virtual time, and durable placements with the real daemons.

NODES, SERVICES and REPLICAS of the environment set the size; NODES=5000 SERVICES=1 REPLICAS=10000 is the deploy of bench_scale.py."""
import contextlib
import json
import os
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator

from figures import cpu_seconds, pss_bytes, table
from orca import BIN, ROOT, Cluster, wait_for

NODES = int(os.environ.get("NODES", "10000"))
SERVICES = int(os.environ.get("SERVICES", "10000"))
REPLICAS = int(os.environ.get("REPLICAS", "100"))
TOOLS = ROOT / "build/tests/bench/programs"
LOAD = [str(TOOLS / "place-load"), str(NODES), str(SERVICES), str(REPLICAS)]
KINDS = {"equal": "nodes of one size", "mixed": "nine sizes", "labels": "nine sizes, one of 8 zones", "zones": "nine sizes, spread over 8 zones"}
TIMEOUT = 900

Figures = dict[str, float]


def run_tool(*command: str) -> Figures:
    return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True, timeout=TIMEOUT).stdout)


@contextlib.contextmanager
def daemon(cluster: Cluster, name: str, started: str) -> Iterator[int]:
    with open(cluster.run / f"log/{name}.log", "w") as log, subprocess.Popen([BIN / f"orca-{name}", "-c", cluster.run / "node.toml"], stderr=log) as process:
        try:
            wait_for(lambda: f'msg="{started}"' in cluster.log(name), TIMEOUT)
            yield process.pid
        finally:
            process.terminate()


def with_daemons() -> Figures:
    with Cluster(start=False) as c:
        (c.run / "log").mkdir()
        command = [*LOAD, "daemons", f"tcp://{c.address}:{c.ports['store']}", (c.run / "keys/store.pub").read_text().strip(), str(c.run / "keys")]
        with daemon(c, "store", "ready") as store, daemon(c, "scheduler", "leads") as scheduler:
            pids = {"store": store, "scheduler": scheduler}
            with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as load:
                try:
                    assert load.stdout and load.stdout.readline()
                    time.sleep(0.5)  # the scheduler reads the last nodes
                    before = {name: cpu_seconds(pid) for name, pid in pids.items()}
                    figures = json.loads(load.communicate("\n", TIMEOUT)[0])
                finally:
                    load.kill()
            for name, pid in pids.items():
                figures |= {f"{name}_s": cpu_seconds(pid) - before[name], f"{name}_mb": pss_bytes(pid) / 1e6}
            assert "lost leadership" not in c.log("scheduler")
            os.kill(scheduler, signal.SIGKILL)
            os.waitid(os.P_PID, scheduler, os.WEXITED | os.WNOWAIT)
            began = time.monotonic()
            with daemon(c, "scheduler", "leads"):
                return figures | {"restart_s": time.monotonic() - began}


def main() -> dict[str, Figures]:
    results = {kind: run_tool(str(TOOLS / "place-latency"), str(NODES), str(SERVICES * REPLICAS), kind) for kind in KINDS}
    table(f"one placement decision among {NODES:,} nodes", ["", "p50 µs", "p99 µs", "p99.9 µs", "exact scan, µs", "worst sampled fit, % below exact"],
          [[text, *(results[kind][k] for k in ("p50_us", "p99_us", "p999_us", "scan_us", "worst_percent"))] for kind, text in KINDS.items()])
    with tempfile.TemporaryDirectory(prefix="orca-bench-") as folder:
        virtual = run_tool(*LOAD, "virtual", folder)
    real = with_daemons()
    table(f"{SERVICES:,} services of {REPLICAS:,} replicas on {NODES:,} nodes, until all are ready", ["", "scheduler, s of CPU", "store, s of CPU", "MB together"],
          [["virtual time", f"{virtual['scheduler_s']:.2f}", f"{virtual['store_s']:.2f}", virtual["rss_mb"]],
           ["daemons", f"{real['scheduler_s']:.2f}", f"{real['store_s']:.2f}", f"{real['scheduler_mb'] + real['store_mb']:.0f}"]])
    print(f"  daemons: {real['per_second']:,} durable placements a second, all ready after {real['ready_s']} s; a new scheduler leads after {real['restart_s']:.1f} s")
    table("one change of that cluster, in virtual time", ["", "scheduler, ms of CPU"],
          [["a new service", virtual["new_service_ms"]], ["its plan", virtual["plan_ms"]], ["a lost node", virtual["lost_node_ms"]], ["a service scaled to 1", virtual["scale_down_ms"]]])
    return results | {"virtual": virtual, "daemons": real}
