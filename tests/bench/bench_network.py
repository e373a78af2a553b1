"""TCP between containers on two nodes: orca's private network beside Docker Swarm's overlay, and beside the two machines without either."""
import io
import json
import pathlib
import subprocess
import tarfile

from driven_node import DrivenNode
from figures import median, table
from orca import ROOT, wait_for

IMAGE = "orca-test/iperf3:1"
ROUNDS = 5
SECONDS = 3
SPEC = f"""[[service]]
name = "speed"
image = "{IMAGE}"
command = ["/usr/bin/iperf3", "-s"]
stop_grace = "0s"
"""


def make_image():
    """iperf3 with its libraries, as this machine has them."""
    libraries = [word for word in subprocess.run(["ldd", "/usr/bin/iperf3"], check=True, capture_output=True, text=True).stdout.split() if word.startswith("/")]
    tar = io.BytesIO()
    with tarfile.open(fileobj=tar, mode="w") as t:
        for path in ["/usr/bin/iperf3", *libraries]:
            t.add(pathlib.Path(path).resolve(), path.lstrip("/"))
        tmp = tarfile.TarInfo("tmp")
        tmp.type, tmp.mode = tarfile.DIRTYPE, 0o1777
        t.addfile(tmp)
    subprocess.run(["docker", "import", "-", IMAGE], input=tar.getvalue(), check=True, stdout=subprocess.DEVNULL)


def measure(node, container, address):
    """(Gbit/s, percent of a core on both ends)"""
    said = json.loads(node.sh(f"docker exec {container} /usr/bin/iperf3 -J -t {SECONDS} -c {address}", timeout=60))["end"]
    use = said["cpu_utilization_percent"]
    return said["sum_received"]["bits_per_second"] / 1e9, use["host_total"] + use["remote_total"]


def start_swarm(n1, n2):
    """A container on each node, on an overlay network of Swarm's. Returns the second's address."""
    n1.sh(f"docker swarm init --advertise-addr {n1.address}")
    token = n1.sh("docker swarm join-token -q worker")
    n2.sh(f"docker swarm join --token {token} {n1.address}:2377")
    n1.sh("docker network create -d overlay --attachable --subnet 10.200.0.0/24 speed")
    n1.sh(f"docker run -d --name swarm --network speed {IMAGE} /usr/bin/iperf3 -s")
    n2.sh(f"docker run -d --name swarm --network speed {IMAGE} /usr/bin/iperf3 -s")
    return n2.sh("docker inspect -f '{{.NetworkSettings.Networks.speed.IPAddress}}' swarm")


def start_orca(n1, n2):
    for number, n in enumerate((n1, n2), 1):
        n.spec("shop", SPEC)
        n.send("overlay", "10.64.0.0/11", "node", "n1", 1, n1.address, "node", "n2", 2, n2.address, "network", "shop", 1)
        n.send("assign", "shop", "speed", number, 1, 1, "run")
    n1.running("shop/speed.1")
    return n2.running("shop/speed.2")


def main():
    subprocess.run(["make", "-s", "deb", "tools"], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    make_image()
    with DrivenNode("n1", system="debian12", firewall="none") as n1, DrivenNode("n2", system="debian12", firewall="none") as n2:
        for n in (n1, n2):
            n.begin(ROOT / "build/deb", IMAGE)
            n.sh(f"docker run -d --name host --network host {IMAGE} /usr/bin/iperf3 -s -p 5300")
        paths = {"orca": (n1.container_of("shop/speed.1"), start_orca(n1, n2)), "swarm": ("swarm", start_swarm(n1, n2)), "machines": ("host", f"{n2.address} -p 5300")}
        figures = {name: [] for name in paths}
        for container, address in paths.values():
            wait_for(lambda c=container, a=address: measure(n1, c, a), 20, every=0.5)
        for _ in range(ROUNDS):  # in turn: what else the machine does meets all alike
            for name, (container, address) in paths.items():
                figures[name].append(measure(n1, container, address))
    result = {name: {"gbit_s": median([f[0] for f in all_]), "cpu_percent_per_gbit_s": median([f[1] / f[0] for f in all_])} for name, all_ in figures.items()}
    result["ratio_to_swarm"] = median([ours[0] / theirs[0] for ours, theirs in zip(figures["orca"], figures["swarm"])])
    rows = [[name, f"{result[name]['gbit_s']:.1f}", f"{result[name]['gbit_s'] / result['swarm']['gbit_s']:.2f}", f"{result[name]['cpu_percent_per_gbit_s']:.1f}"] for name in paths]
    table("TCP between containers on two nodes", ["", "Gbit/s", "of Swarm's", "CPU % per Gbit/s"], rows)
    return result
