"""Gossip: in the simulation for up to 10,000 nodes, and beside the lease on five real nodes, of which one falls silent."""
import subprocess
import time

from figures import median, table
from orca import ROOT, Cluster, wait_for

ROUNDS = 7


def main() -> dict:
    subprocess.run(["make", "-s", "build/tests/gossip-sim"], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    simulated = subprocess.run([ROOT / "build/tests/gossip-sim", "--table"], check=True, capture_output=True, text=True).stdout
    print("\n" + simulated)
    took: dict[str, list[float]] = {"gossip": [], "lease": []}
    with Cluster() as c:
        workers = [c.join(f"n{i}") for i in range(2, 6)]
        for _ in range(ROUNDS):
            time.sleep(3)
            began = time.monotonic()
            with workers[0].frozen("agent", "proxy"):
                wait_for(lambda: any(n["suspected"] for n in c.api("GET", "/api/v1/nodes").json()["nodes"]), message="it is suspected")
                took["gossip"].append(time.monotonic() - began)
                wait_for(lambda: workers[0].state() == "unreachable", message="its lease has ended")
                took["lease"].append(time.monotonic() - began)
            wait_for(lambda: workers[0].state() == "ready", message="it is back")
    table("A node falls silent, until the cluster knows", ["by", "median", "longest"], [[by, f"{median(t):.1f} s", f"{max(t):.1f} s"] for by, t in took.items()])
    return {"simulated": simulated, "seconds": took}
