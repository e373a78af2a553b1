"""Throughput to a service's address, over that to its instance's: one TCP stream, and small requests, on one node and between two."""
import json
import re
import subprocess

from bench_network import IMAGE, make_image
from figures import median, table
from orca import APP, ROOT, wait_for
from systemd_node import SystemdNode

ROUNDS = 9
SECONDS = 1
SERVER = """[[service]]
name = "{name}-{node}"
image = "{image}"
{more}
stop_grace = "0s"
placement = {{ node = "{node}" }}
deploy = {{ min_ready = "100ms" }}
"""
STREAM = 'command = ["/usr/bin/iperf3", "-s"]'


def in_client(n1, command):
    """Runs a program of this machine in the network of a container on n1."""
    pid = n1.sh("docker inspect -f '{{.State.Pid}}' $(docker ps -q --filter label=orca.service=client-n1)")
    return n1.sh(f"nsenter -t {pid} -n {command}", timeout=60)


def stream(n1, address):
    said = n1.sh(f"docker exec $(docker ps -q --filter label=orca.service=client-n1) /usr/bin/iperf3 -J -t {SECONDS} -c {address}", timeout=60)
    return json.loads(said)["end"]["sum_received"]["bits_per_second"] / 1e9


def requests(n1, address):
    return float(re.search(r"Requests/sec:\s*(\S+)", in_client(n1, f"wrk -t1 -c16 -d{SECONDS}s http://{address}:8080/"))[1]) / 1000


def resolve(n1, name):
    script = f"echo nameserver 127.0.0.11 >/root/resolv.conf && mount --bind /root/resolv.conf /etc/resolv.conf && getent ahostsv4 {name}"
    return in_client(n1, f"unshare -m sh -c '{script}'").split()[0]


def start(n1, n2):
    for n in (n1, n2):
        n.load(IMAGE)
        n.load(APP)
        n.install(ROOT / "build/deb")
    n1.apt_install("wrk")
    n1.sh(f"orcactl init --name n1 --address {n1.address} && systemctl start orca-master.target")
    wait_for(lambda: "ready" in n1.sh("orcactl nodes", check=False), 30, every=0.2, message="n1 is ready")
    n2.sh(f"orcactl join --name n2 --address {n2.address} {n1.sh('orcactl token create --join --yes').split()[-1]} 2>&1")
    services = [SERVER.format(name="client", node="n1", image=IMAGE, more=STREAM)]
    for node in ("n1", "n2"):
        services += [SERVER.format(name="stream", node=node, image=IMAGE, more=STREAM), SERVER.format(name="web", node=node, image=APP, more="port = 8080")]
    n1.write("/root/infra/cluster.toml", '[cluster]\nname = "bench"\n')
    n1.write("/root/infra/services/shop/service.toml", "".join(services))
    n1.sh("orcactl -C /root/infra deploy 2>&1")


def compare(n1, measure, name):
    """The rounds take turns, so that what else the machine does meets both alike."""
    addresses = {"service": resolve(n1, name), "instance": resolve(n1, f"tasks.{name}")}
    figures = {"service": [], "instance": []}
    for number in range(ROUNDS):
        for way in sorted(figures, reverse=number % 2):
            figures[way].append(measure(n1, addresses[way]))
    return {**{way: median(all_) for way, all_ in figures.items()}, "ratio": median([a / b for a, b in zip(figures["service"], figures["instance"])])}


def main():
    subprocess.run(["make", "-s", "deb"], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    make_image()
    result = {}
    with SystemdNode("n1") as n1, SystemdNode("n2") as n2:
        start(n1, n2)
        for place, node in (("between nodes", "n2"), ("on one node", "n1")):
            result[f"one stream {place}, Gbit/s"] = compare(n1, stream, f"stream-{node}")
            result[f"small requests {place}, 1,000/s"] = compare(n1, requests, f"web-{node}")
        n1.sh("sysctl -qw net.bridge.bridge-nf-call-iptables=0")  # as from Docker 27: only the way to the service's address has netfilter then
        result["small requests on one node without br_netfilter, 1,000/s"] = compare(n1, requests, "web-n1")
    rows = [[name, f"{r['service']:.1f}", f"{r['instance']:.1f}", f"{r['ratio']:.2f}"] for name, r in result.items()]
    table("Throughput to a service's address", ["", "service", "instance", "ratio"], rows)
    return result
