"""Three stores beside three members of Debian's etcd (packages etcd-server, etcd-client and nghttp2-client), 256-byte values, every sync real, interleaved: commits,
linearizable reads, and the time from the leader's SIGKILL to the next accepted write."""
import contextlib
import json
import os
import pathlib
import re
import shutil
import struct
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))

from figures import median, require, table  # noqa: E402
from orca import wait_for  # noqa: E402
from servers.ports import free_port  # noqa: E402
from store_group import StoreGroup  # noqa: E402

KINDS = (("writes", 1, 1000), ("writes", 1000, 30000), ("reads", 1000, 60000))


def field(number, data):
    """A bytes field of protobuf."""
    size = len(data)
    return bytes([number << 3 | 2]) + (bytes([size]) if size < 128 else bytes([size & 127 | 128, size >> 7])) + data


class Etcd:
    """Three members, asked by gRPC frames that h2load repeats."""

    def __init__(self):
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="orca-bench-etcd-"))
        self.clients = [free_port() for _ in range(3)]
        peers = [free_port() for _ in range(3)]
        cluster = ",".join(f"e{i}=http://127.0.0.1:{peers[i]}" for i in range(3))
        self.members = []
        for i in range(3):
            client, peer = f"http://127.0.0.1:{self.clients[i]}", f"http://127.0.0.1:{peers[i]}"
            with open(self.dir / f"log{i}", "wb") as log:
                self.members.append(subprocess.Popen(
                    ["etcd", "--name", f"e{i}", "--data-dir", self.dir / f"e{i}", "--listen-client-urls", client, "--advertise-client-urls", client,
                     "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", cluster], stdout=log, stderr=log))
        for name, message in (("Put", field(1, b"/bench") + field(2, b"v" * 256)), ("Range", field(1, b"/bench"))):
            (self.dir / name).write_bytes(b"\0" + struct.pack(">I", len(message)) + message)
        wait_for(lambda: self.leader() is not None, 30, message="etcd leads")

    def leader(self):
        for i, port in enumerate(self.clients):
            if self.members[i].poll() is not None:
                continue
            done = subprocess.run(["etcdctl", "--endpoints", f"127.0.0.1:{port}", "endpoint", "status", "-w", "json"], capture_output=True, text=True,
                                  env={**os.environ, "ETCDCTL_API": "3"}, check=False)
            if done.returncode == 0:
                status = json.loads(done.stdout)[0]["Status"]
                if status["leader"] == status["header"]["member_id"]:
                    return i
        return None

    def run(self, kind, outstanding, total):
        call = "Put" if kind == "writes" else "Range"
        clients = min(outstanding, 10)
        done = subprocess.run(["h2load", "-n", str(total), "-c", str(clients), "-m", str(outstanding // clients), "-d", self.dir / call, "-H", "content-type: application/grpc",
                               "-H", "te: trailers", f"http://127.0.0.1:{self.clients[self.leader()]}/etcdserverpb.KV/{call}"], capture_output=True, text=True, check=True)
        return float(re.search(r"finished in .*?, ([\d.]+) req/s", done.stdout).group(1))

    def failover(self):
        """etcdctl needs some 20 ms itself."""
        i = self.leader()
        self.members[i].kill()
        began = time.monotonic()
        ports = ",".join(f"127.0.0.1:{p}" for k, p in enumerate(self.clients) if k != i)
        wait_for(lambda: subprocess.run(["etcdctl", "--endpoints", ports, "--command-timeout", "200ms", "put", "/after", "1"], capture_output=True,
                                        env={**os.environ, "ETCDCTL_API": "3"}, check=False).returncode == 0, 30, every=0.01)
        return time.monotonic() - began

    def close(self):
        for member in self.members:
            member.kill()
            member.wait()
        shutil.rmtree(self.dir, ignore_errors=True)


def ours(stores, kind, outstanding, total):
    flags = ["--reads"] if kind == "reads" else []
    done = stores.leader().ctl("bench", "--outstanding", str(outstanding), "--total", str(total), "--value-size", "256", *flags, "-o", "json", timeout=120)
    return json.loads(done.stdout)["per_second"]


def failover(stores):
    leader = stores.leader()
    other = next(m for m in stores.members if m is not leader)
    leader.kill()
    began = time.monotonic()
    other.ctl("put", "/after", "1")
    took = time.monotonic() - began
    leader.start()
    wait_for(lambda: all(m["connected"] for m in other.json("members")), 20, message="it is back")
    return took


def main(rounds=3):
    require("etcd", "etcdctl", "h2load")
    rows, out = [], {}
    with StoreGroup(3) as stores, contextlib.ExitStack() as stack:
        wait_for(lambda: len(stores.voters()) == 3, 20, message="three voters")
        etcd = Etcd()
        stack.callback(etcd.close)
        for kind, outstanding, total in KINDS:
            own, theirs = [], []
            for _ in range(rounds):
                own.append(ours(stores, kind, outstanding, total))
                theirs.append(etcd.run(kind, outstanding, total // 4 if outstanding > 1 else total))
            out[f"{kind}_{outstanding}"] = {"orca": median(own), "etcd": median(theirs)}
            rows.append([f"{kind}/s, {outstanding} outstanding", f"{median(own):,.0f}", f"{median(theirs):,.0f}", f"{median(own) / median(theirs):.2f}"])
        own = median([failover(stores) for _ in range(5)])
        theirs = etcd.failover()
        out["failover_s"] = {"orca": own, "etcd": theirs}
        rows.append(["leader killed → next write, s", f"{own:.2f}", f"{theirs:.2f}", f"{own / theirs:.2f}"])
    table("three stores beside three members of etcd", ["", "orca", "etcd", "ratio"], rows)
    return out


if __name__ == "__main__":
    print(json.dumps(main(), indent=2))
