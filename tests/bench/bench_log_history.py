"""Log history: searching 1 GB beside `zstdcat | grep -F` on the same files, a one-minute range, and the cost of keeping 1,000 lines per second."""
import concurrent.futures
import contextlib
import pathlib
import subprocess
import time
from collections.abc import Callable
from typing import Any
from urllib.parse import quote

from figures import cpu_seconds, pss_bytes, table
from orca import APP, BIN, Cluster
from rounds import interleave, medians, ratio, spread, target, text
from servers.private_docker import PrivateDocker

BYTES = 1_000_000_000
NEEDLE = "connection refused"
ROUNDS = 5
CPU_SECONDS = 10
IDLE_CONTAINERS = 20
SERVICE = f'[[service]]\nname = "web"\nimage = "{APP}"\n'
WRITER = SERVICE + '[service.env]\nLOG_LINES = "10000000"\nLOG_LEN = "149"\nLOG_KBPS = "150"\n'
IDLE = SERVICE + f'replicas = {IDLE_CONTAINERS}\n[service.env]\nLOG_LINES = "100"\n'

Search = Callable[[], str]


def zstdcat_grep(directory: pathlib.Path) -> str:
    with subprocess.Popen(["zstdcat", *sorted(directory.glob("*.zst"))], stdout=subprocess.PIPE) as cat:
        return subprocess.run(["grep", "-F", NEEDLE], stdin=cat.stdout, capture_output=True, text=True, check=True, timeout=120).stdout


def time_round(searches: dict[str, Search]) -> dict[str, dict[str, float]]:
    results, outputs = {}, {}
    for name, search in searches.items():
        began = time.monotonic()
        outputs[name] = search()
        results[name] = {"seconds": time.monotonic() - began}

    assert outputs.pop("one minute").count("\n") == 60_000
    assert outputs.pop("newest 1,000").count("request=") == 1000
    assert NEEDLE in outputs.pop("as in the web UI")
    assert len(set(outputs.values())) == 1 and NEEDLE in outputs["text"]
    return results


def peak_megabytes(agent: int, search: Search) -> float:
    """The highest PSS of the agent and its search process together."""
    peak = 0
    with concurrent.futures.ThreadPoolExecutor() as pool:
        running = pool.submit(search)
        while concurrent.futures.wait([running], 0.02).not_done:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                children = pathlib.Path(f"/proc/{agent}/task/{agent}/children").read_text().split()
                peak = max(peak, sum(pss_bytes(pid) for pid in [agent, *children]))
        running.result()

    assert peak
    return peak / 1e6


def measure_searches(cluster: Cluster) -> dict[str, Any]:
    def logs(*options: str) -> Search:
        return lambda: str(cluster.ctl("logs", "web", *options).stdout)

    cluster.deploy("bench", SERVICE)
    root, start = cluster.run / "state/agent/log-history", int(time.time()) - 86400
    subprocess.run([BIN.parent / "tests/agent-log-history", root, "bench.web", str(start), str(BYTES)], check=True, timeout=300)

    since, until = (time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(start + offset)) for offset in (3600, 3660))
    searches: dict[str, Search] = {
        "text": logs("--grep", NEEDLE), "ignoring case": logs("-i", "--grep", NEEDLE), "zstdcat | grep -F": lambda: zstdcat_grep(root / "bench.web"),
        "as in the web UI": lambda: str(cluster.api("GET", f"/api/v1/services/web/logs?limit=1000&ignore_case=true&grep={quote(NEEDLE)}", timeout=120).text),
        "one minute": logs("--since", since, "--until", until),
        "newest 1,000": lambda: str(cluster.api("GET", "/api/v1/services/web/logs?limit=1000&until=1h").text)}
    samples = interleave(searches, ROUNDS, time_round)

    return {"seconds": {name: medians(runs)["seconds"] for name, runs in samples.items()},
            "stored_mb": sum(path.stat().st_size for path in root.glob("*/*")) / 1e6,
            "peak_mb": peak_megabytes(cluster.pid("agent"), searches["text"]),
            "targets": [target("searching 1 GB of logs / zstdcat | grep -F", ratio(samples, "text", "zstdcat | grep -F", "seconds"), 1.5),
                        target("a one-minute range of logs, s", spread([run["seconds"] for run in samples["one minute"]]), 1)]}


def cpu_percent(cluster: Cluster, dockerd: int, workload: str, retention: str) -> list[dict[str, float]]:
    (cluster.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[logs]\nretention = "{retention}"\n')
    cluster.deploy("bench", workload)
    time.sleep(8)  # until the polling interval has settled

    pids, samples = {"agent": cluster.pid("agent"), "dockerd": dockerd}, []
    for _ in range(ROUNDS):
        before = {name: cpu_seconds(pid) for name, pid in pids.items()}
        time.sleep(CPU_SECONDS)
        samples.append({name: (cpu_seconds(pid) - before[name]) * 100 / CPU_SECONDS for name, pid in pids.items()})
    return samples


def measure_collection(workload: str, least_lines: int) -> dict[str, Any]:
    """The CPU time that the history adds. Uses its own Docker Engine, whose CPU time has no other cause."""
    with PrivateDocker() as engine, Cluster(docker_socket=engine.socket) as cluster:
        engine.load()
        disabled, enabled = (cpu_percent(cluster, engine.process.pid, workload, retention) for retention in ("0s", "14d"))
        stored = cluster.ctl("logs", "web", "--since", "1h")

    assert stored.stdout.count("\n") >= least_lines and not stored.stderr, stored.stderr
    added = [{name: on[name] - off[name] for name in on} for on, off in zip(enabled, disabled)]
    return {**{name: spread([one[name] for one in added]) for name in added[0]}, "both": spread([sum(one.values()) for one in added])}


def main() -> dict[str, Any]:
    with Cluster() as cluster:
        result = measure_searches(cluster)
    result["cpu_percent"] = cpu = measure_collection(WRITER, 2 * ROUNDS * CPU_SECONDS * 1000)
    result["idle_cpu_percent"] = idle = measure_collection(IDLE, IDLE_CONTAINERS * 100)

    result["targets"].append(target("keeping 1,000 lines/s, % of a core in the agent", cpu["agent"], 3))
    result["targets"].append(target("keeping 1,000 lines/s, % of a core in the agent and dockerd", cpu["both"], 3))
    table("Log history", ["", "measured"], [*([f"search: {name}", f"{seconds:.2f} s"] for name, seconds in result["seconds"].items()),
                                            ["1 GB on disk", f"{result['stored_mb']:.0f} MB"], ["agent and search process", f"{result['peak_mb']:.1f} MB"],
                                            *([f"1,000 lines/s, % of a core: {name}", text(percent)] for name, percent in cpu.items()),
                                            *([f"{IDLE_CONTAINERS} idle containers, % of a core: {name}", text(percent)] for name, percent in idle.items())])
    return result
