"""WebAssembly: requests to a module beside a static container's, a cold start, memory of an idle service."""
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))

from figures import cpu_seconds, median, pss_bytes, table  # noqa: E402
from orca import APP, BIN, ROOT, Cluster, wait_for  # noqa: E402
from servers.ports import free_port  # noqa: E402

WAT = """(module
  (import "wasi_snapshot_preview1" "fd_write" (func $fd_write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 16) "Content-Type: text/plain\\n\\nhello\\n")
  (data (i32.const 0) "\\10\\00\\00\\00\\20\\00\\00\\00")
  (func (export "_start")
    (drop (call $fd_write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))))
"""

EXAMPLE = ROOT / "examples/wasm/rust-http/target/wasm32-wasip2/release/hello.wasm"


def wrk(address, port, host, connections, seconds=3):
    """(requests a second, median latency in µs)"""
    said = subprocess.run(["wrk", "-t1", f"-c{connections}", f"-d{seconds}", "--latency", "-H", f"Host: {host}", f"http://{address}:{port}/"],
                          capture_output=True, text=True, check=True).stdout
    latency = next(line.split()[1] for line in said.splitlines() if line.strip().startswith("50%"))
    assert "Non-2xx" not in said, said
    factor = 1 if latency.endswith("us") else 1e3 if latency.endswith("ms") else 1e6
    return float(next(line.split()[1] for line in said.splitlines() if line.startswith("Requests/sec"))), float(latency.rstrip("mus")) * factor


def private_bytes(pid):
    with open(f"/proc/{pid}/smaps_rollup") as f:
        return sum(int(line.split()[1]) * 1024 for line in f if line.startswith(("Private_Dirty")))


def cpu_of_request(cluster, name, pid, seconds=2):
    """µs on a core, without the proxy."""
    address = cluster.running(f"bench/{name}")[0]["NetworkSettings"]["Networks"].popitem()[1]["IPAddress"]
    before = cpu_seconds(pid)
    rate = wrk(address, 8080, "x", 16, seconds)[0]
    return (cpu_seconds(pid) - before) / (rate * seconds) * 1e6


def cpu_of_wasmtime(component, rounds):
    """The same of `wasmtime serve`, where it is installed (`cargo install wasmtime-cli`) and the Rust example is built."""
    program = shutil.which("wasmtime")
    if not program or not EXAMPLE.exists():
        return None
    port = free_port()
    with subprocess.Popen([program, "serve", "-S", "cli", *os.environ.get("WASMTIME_FLAGS", "").split(), "--addr", f"127.0.0.1:{port}", component], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as server:
        wait_for(lambda: socket.create_connection(("127.0.0.1", port), 1))
        used = []
        for _ in range(rounds):
            before = cpu_seconds(server.pid)
            rate = wrk("127.0.0.1", port, "x", 16, 2)[0]
            used.append((cpu_seconds(server.pid) - before) / (rate * 2) * 1e6)
        server.kill()
    return median(used)


def cold_start(module):
    """A program starts, compiles or loads the module, and answers: (until the first byte, of it the call) in ms."""
    began = time.monotonic()
    subprocess.run([str(BIN / "orca-wasm"), "call", module], stdin=subprocess.DEVNULL, capture_output=True, check=True)
    return (time.monotonic() - began) * 1e3


def main(rounds=5):
    subprocess.run([str(ROOT / "deploy/wasm/fetch"), str(BIN)], check=True)
    with Cluster() as c, tempfile.TemporaryDirectory() as folder:
        wat = os.path.join(folder, "hello.wat")
        with open(wat, "w") as f:
            f.write(WAT)
        module = c.infra / "hello.wasm"
        module.write_bytes(subprocess.run([str(BIN / "orca-wasm"), "binary", wat], check=True, capture_output=True).stdout)
        component = c.infra / "handler.wasm"
        component.write_bytes(EXAMPLE.read_bytes() if EXAMPLE.exists() else subprocess.run([str(BIN / "orca-wasm"), "binary", str(ROOT / "tests/lib/wasm/handler.wat")], check=True, capture_output=True).stdout)
        c.deploy("bench", f'[[service]]\nname = "component"\nruntime = "wasm"\nmodule = "./handler.wasm"\ndomain = "component.test"\n[service.deploy]\nmin_ready = "0s"\n'
                          f'[[service]]\nname = "module"\nruntime = "wasm"\nmodule = "./hello.wasm"\ndomain = "module.test"\n[service.deploy]\nmin_ready = "0s"\n'
                          f'[[service]]\nname = "container"\nimage = "{APP}"\nport = 8080\ndomain = "container.test"\n[service.deploy]\nmin_ready = "0s"\n')
        pids = {name: c.running(f"bench/{name}")[0]["State"]["Pid"] for name in ("module", "container", "component")}
        idle = {name: (pss_bytes(pid), private_bytes(pid)) for name, pid in pids.items()}
        figures = {name: [] for name in pids}
        for _ in range(rounds):
            for name in pids:
                figures[name].append(wrk(c.address, c.ports["http"], f"{name}.test", 1))
        status = next(i for i in c.instances("module"))
        cpu = {name: median([cpu_of_request(c, name, pid) for _ in range(rounds)]) for name, pid in pids.items()}
        cpu["wasmtime"] = cpu_of_wasmtime(str(component), rounds)
        starts = [cold_start(str(module)) for _ in range(10)]
        log = subprocess.run(["docker", "logs", "--tail", "2000", status.get("container_id") or c.running("bench/module")[0]["Id"]], capture_output=True, text=True, check=True).stderr
    calls = [float(line.split(" ms=")[1].split()[0]) * 1e3 for line in log.splitlines() if " ms=" in line]
    latency = {name: median([f[1] for f in rows]) for name, rows in figures.items()}
    result = {"latency_us": latency, "over_container_us": latency["module"] - latency["container"], "new_instance_us": median(calls), "cpu_us": cpu,
              "program_start_ms": median(starts), "idle_pss_bytes": idle["module"][0], "idle_private_bytes": idle["module"][1], "container_private_bytes": idle["container"][1]}
    table("WebAssembly", ["", "measured", "aim"], [
        ["a new instance, until its answer is complete", f"{result['new_instance_us']:.0f} µs", "1 ms"],
        ["a request through the proxy, over a static container's", f"{result['over_container_us']:+.0f} µs", "+30 µs"],
        ["CPU for a request, without the proxy", f"{cpu['module']:.0f} µs", ""],
        ["the same of a static container", f"{cpu['container']:.0f} µs", ""],
        ["CPU for a request to a WASI HTTP component", f"{cpu['component']:.0f} µs", ""],
        ["the same of `wasmtime serve`", f"{cpu['wasmtime']:.0f} µs" if cpu["wasmtime"] else "not installed", ""],
        ["start of the program, compilation and first answer", f"{result['program_start_ms']:.0f} ms", ""],
        ["memory of an idle service, its own", f"{result['idle_private_bytes'] / 1e6:.1f} MB", "0.1 MB"],
        ["the same of a static container", f"{result['container_private_bytes'] / 1e6:.1f} MB", ""]])
    return result


if __name__ == "__main__":
    print(json.dumps(main(), indent=2))
