"""What hostile clients cost the others: the p99 of a client that asks now and then, beside each kind of flood, as a ratio to the rounds without one
right before and after it. One worker on one core; the clients and the origin share the other, where a flood runs only when nobody else wants to."""
import argparse
import contextlib
import json
import multiprocessing
import os
import pathlib
import socket
import ssl
import subprocess
import time

from bench_proxy import BUILD
from bench_tls import NAME, Tls
from figures import median, pss_bytes, table

REQUESTS = 1500  # of a round, each a millisecond after the last answer
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


def get(stream, method=b"\x82", flags=5, path=b"\x84"):
    return frame(1, flags, stream, method + b"\x87" + path + b"\x01" + bytes([len(NAME)]) + NAME.encode())


def requests(count, more=lambda stream: b"", **how):
    return b"".join(get(2 * i + 1, **how) + more(2 * i + 1) for i in range(count))


SETTINGS = frame(4, 0, 0)
NO_WINDOW = frame(4, 0, 0, b"\0\4" + bytes(4))
LARGE = b"\x04\x04/big"
# What a connection sends after its preface; whether it stays open when all is sent.
FLOODS = {
    "rapid reset": (SETTINGS + requests(5000, lambda stream: frame(3, 0, stream, b"\0\0\0\x08")), False),
    "CONTINUATION": (SETTINGS + get(1, flags=1) + frame(9, 0, 1) * 50000, False),
    "SETTINGS": (SETTINGS * 20000, False),
    "PING": (SETTINGS + frame(6, 0, 0, bytes(8)) * 20000, False),
    "empty DATA": (SETTINGS + get(1, b"\x83", 4) + frame(0, 0, 1) * 20000, False),
    "windows of 0": (NO_WINDOW + requests(128), False),
    "answers not taken": (SETTINGS + frame(8, 0, 0, b"\x7f\0\0\0") + requests(128, path=LARGE), True),
    "handshakes only": (b"", False),
}
SLOW = "slow heads"


def connect(port, context):
    """With a small buffer: to free a large one would hold up the measured client, which shares the core."""
    s = socket.socket()
    s.settimeout(5)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32768)
    s.connect(("127.0.0.1", port))
    return context.wrap_socket(s, server_hostname=NAME)


def attack(port, ca, name):
    """Never ends by itself."""
    pass
    context = ssl.create_default_context(cafile=ca)
    context.set_alpn_protocols(["h2"])
    kept = []
    while True:
        with contextlib.suppress(OSError):
            if name == SLOW:
                if len(kept) < 500:
                    kept.append(socket.create_connection(("127.0.0.1", port), 5))
                    kept[-1].sendall(b"GET / HTTP/1.1\r\nHost: x\r\n")
                for s in kept:
                    s.send(b"X: y\r\n")
                continue
            data, stay = FLOODS[name]
            s = connect(port, context)
            s.sendall(PREFACE * bool(data) + data)
            kept.append(s)
            if not stay or len(kept) > 50:
                kept.pop(0).close()


@contextlib.contextmanager
def hostile(bench, port, name):
    # Fork, because a spawned interpreter starts too slowly to send load before the measurement begins.
    process = multiprocessing.get_context("fork").Process(target=attack, args=(port, bench.ca.path, name), daemon=True)
    process.start()
    os.sched_setaffinity(process.pid, {int(bench.load_core)})
    try:
        time.sleep(0.3)
        yield
    finally:
        process.kill()
        process.join()


def prefer(pid):
    """Lets the process run before all others of the machine, which would otherwise be measured along. Its handshakes wait until their core is idle,
    as if there were others."""
    for thread in os.listdir(f"/proc/{pid}/task"):
        if pathlib.Path(f"/proc/{pid}/task/{thread}/comm").read_text() != "handshakes\n":
            os.sched_setscheduler(int(thread), os.SCHED_FIFO, os.sched_param(1))


def p99(bench, port):
    out = subprocess.run(["chrt", "-f", "1", "taskset", "-c", bench.load_core, *map(str, bench.clients("pace", port, REQUESTS))], capture_output=True, text=True, check=True).stdout
    return float(out.split()[-1])


def main(build=BUILD, rounds=7, only=None):
    bench = Tls(pathlib.Path(build))
    results = {}
    try:
        https, process = bench.orca(bench.origin(128))
        for p in bench.processes:
            prefer(p.pid)
        bench.gateway.stdin.write(f"delta\nroute bench/big domain={NAME} path=/big to=bench/big.1@127.0.0.1@{bench.origin(200000)}\n.\n")
        bench.gateway.stdin.flush()
        p99(bench, https)
        for name in only or [*FLOODS, SLOW]:
            ratios, alone, beside = [], [p99(bench, https)], []
            for _ in range(rounds):
                with hostile(bench, https, name):
                    beside.append(p99(bench, https))
                    memory = pss_bytes(process.pid)
                time.sleep(0.2)
                alone.append(p99(bench, https))
                ratios.append(beside[-1] * 2 / (alone[-1] + alone[-2]))
            results[name] = {"ratio": median(ratios), "alone_us": median(alone), "beside_us": median(beside), "memory_mb": memory / 1e6}
    finally:
        bench.gateway.stdin.close()
        bench.close()
    table("p99 of a client beside hostile ones (aim: below 2 times)", ["", "alone µs", "beside µs", "times", "proxy MB"],
          [[name, f"{r['alone_us']:.0f}", f"{r['beside_us']:.0f}", f"{r['ratio']:.2f}", f"{r['memory_mb']:.0f}"] for name, r in results.items()])
    return results


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--build", default=BUILD)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--only", nargs="*")
    args = parser.parse_args()
    print(json.dumps(main(args.build, args.rounds, args.only), indent=2))
