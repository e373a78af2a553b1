"""User-space instructions (by callgrind) and system calls (by strace) for each request of the proxy benchmarks. Other load on the machine barely
changes them. Both tools slow the proxy down, so it finds more events in each round, and waits for events less often than it normally does.

`bench_proxy_counts.py DIRECTORY [CONTESTANT...]` keeps the profiles and the tables of system calls."""
import contextlib
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

from bench_h2 import H2
from bench_proxy import BUILD, CONNECTIONS, Bench, family
from bench_tls import NAME, h2load, succeeded
from figures import require, table

REQUESTS = 4000
HANDSHAKES = 50


class Callgrind:
    key, title, digits = "instructions", "User-space instructions", 0

    def __init__(self, directory):
        self.directory = pathlib.Path(directory)
        self.wrapper = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={directory}/%p", f"--vgdb-prefix={directory}/vgdb"]

    def _order(self, pid, order):
        subprocess.run(["vgdb", f"--vgdb-prefix={self.directory}/vgdb", f"--pid={pid}", order], check=True, capture_output=True, timeout=60)

    def count(self, pid, load, report):
        self._order(pid, "zero")
        load()
        self._order(pid, "dump")

        [dump] = self.directory.glob(f"{pid}.*")
        shutil.move(dump, report)
        return int(re.search(r"^totals: (\d+)", report.read_text(), re.M).group(1))


class Strace:
    key, title, digits = "system_calls", "System calls", 2
    wrapper = []

    def count(self, pid, load, report):
        with subprocess.Popen(["strace", "-f", "-c", "-U", "calls,name", "-o", report, "-p", str(pid)], stderr=subprocess.PIPE, text=True) as strace:
            try:
                if "attached" not in (line := strace.stderr.readline()):
                    raise RuntimeError(line)
                load()
            finally:
                strace.send_signal(signal.SIGINT)
                strace.communicate(timeout=60)
        return int(re.search(r"(\d+) total", report.read_text()).group(1))


def requester(bench, process, *args):
    return lambda count: succeeded(bench.cost(process, h2load(f"-n{count}", *args))[1])


def workloads(plain, secure, only):
    """Yields (workload, contestant, process, load(count), count)."""
    for name, (port, process) in plain.peers(plain.origin(128), only).items():
        yield "128-byte request", name, process, requester(secure, process, "--h1", f"-c{CONNECTIONS}", f"http://127.0.0.1:{port}/"), REQUESTS
    for name, (port, process) in secure.peers_of(secure.origin(128), secure.grpc_origin(), only).items():
        with contextlib.suppress(RuntimeError):  # the first handshake may time out while valgrind translates OpenSSL
            requester(secure, process, f"https://{NAME}:{port}/")(1)
        yield "HTTPS request", name, process, requester(secure, process, "--h1", "-c8", f"https://{NAME}:{port}/"), REQUESTS
        yield "HTTP/2 request", name, process, requester(secure, process, *secure.requests(port)), REQUESTS
        yield "gRPC call", name, process, requester(secure, process, *secure.calls(port)), REQUESTS
        yield "TLS handshake", name, process, lambda count, process=process, port=port: secure.cost(process, secure.clients("shake", port, count)), HANDSHAKES


def count_all(tool, directory, only):
    """Returns {workload: {contestant: count for each request}}."""
    counts = {}
    with contextlib.closing(Bench(BUILD, tool.wrapper)) as plain, contextlib.closing(H2(BUILD, tool.wrapper)) as secure:
        for workload, name, process, load, requests in workloads(plain, secure, only):
            report = pathlib.Path(directory) / re.sub(r"\W", "-", f"{name} {workload} {tool.key}")
            short = requests // 5
            load(short)  # warms up

            # The difference between a long and a short run leaves out the cost of opening the connections.
            pid = family(process)[-1]  # nginx may have a worker
            before = tool.count(pid, lambda: load(short), report)
            after = tool.count(pid, lambda: load(short + requests), report)
            counts.setdefault(workload, {})[name] = (after - before) / requests
    return counts


def main(keep=None, only=None):
    require("valgrind", "vgdb", "strace")
    results = {}
    with tempfile.TemporaryDirectory() as directory:
        for tool in Strace(), Callgrind(directory):
            counts = results[tool.key] = count_all(tool, keep or directory, only)
            names = list(counts["128-byte request"])
            table(tool.title, ["", *names], [[workload, *(f"{of[name]:,.{tool.digits}f}" if name in of else "-" for name in names)] for workload, of in counts.items()])
    return results


if __name__ == "__main__":
    main(*sys.argv[1:2], only=sys.argv[2:])
