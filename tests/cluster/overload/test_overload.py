"""Three masters run 30 services behind a floating IP under CPU contention, while their daemons, dockerd and nft are stalled at random.

ORCA_OVERLOAD_MINUTES (20) and ORCA_OVERLOAD_SEED (1) vary the run."""
import collections
import http.client
import itertools
import json
import os
import random
import threading
import time

import pytest
from machines import Machines
from orca import APP, busybox_image, docker, wait_for
from stalls import slow_nft, stopped

MINUTES = float(os.environ.get("ORCA_OVERLOAD_MINUTES", "20"))
SEED = int(os.environ.get("ORCA_OVERLOAD_SEED", "1"))
pytestmark = [pytest.mark.long, pytest.mark.timeout(MINUTES * 60 + 900)]

BOX = f"orca-test/overload-box:{os.getpid()}"
SERVICES = [(f"p{n % 8}", f"s{n}") for n in range(30)]
PARTS = ("orca-store", "orca-apiserver", "orca-scheduler", "orca-agent", "orca-keeper", "orca-proxy", "docker", "nft")
LONGEST_STALL = 10
OUTAGE_LIMIT = 3
REQUEST_TIMEOUT = 2.5
CLIENT_EVERY = 0.125

HTTP_PROBED = f'image = "{APP}"\nreadiness = {{ path = "/healthz", interval_secs = 2 }}\nliveness = {{ path = "/healthz", interval_secs = 2 }}\n'
EXEC_PROBED = f'''image = "{BOX}"
command = ["/bin/sh", "-c", "busybox mkdir -p /www && echo ok >/www/index.html && exec httpd -f -p 8080 -h /www"]
readiness = {{ exec = ["/bin/true"], interval_secs = 3, failure_threshold = 2 }}
liveness = {{ exec = ["/bin/true"], interval_secs = 3, failure_threshold = 2 }}
'''

Failure = collections.namedtuple("Failure", "began service error")
Stall = collections.namedtuple("Stall", "began ended node part")


@pytest.fixture(scope="module")
def machines():
    with Machines(keep_addresses=True) as m:
        busybox_image(BOX, "sh", "httpd", "true")
        for node in m.all:
            node.load(BOX)
        docker("rmi", BOX)
        m.add_masters()

        m.ip = m.n1.address.rpartition(".")[0] + ".77"
        m.n1.write("/root/infra/cluster.toml", f'[cluster]\nname = "test"\n[[address]]\nip = "{m.ip}"\nnodes = ["n2", "n3", "n1"]\n')
        files = collections.defaultdict(str)
        for n, (project, name) in enumerate(SERVICES):
            files[project] += f'[[service]]\nname = "{name}"\nport = 8080\ndomain = "{name}.test"\n{HTTP_PROBED if n % 6 else EXEC_PROBED}'
        for project, text in files.items():
            m.n1.write(f"/root/infra/services/{project}/service.toml", text)
        m.n1.sh("orcactl -C /root/infra deploy 2>&1", timeout=600)
        wait_for(lambda: all(request(m.ip, name) is None for _, name in SERVICES), 60, every=1, message="all services respond")
        yield m


def request(ip, service):
    """Returns the error, or None."""
    connection = http.client.HTTPConnection(ip, 80, timeout=REQUEST_TIMEOUT)
    try:
        connection.request("GET", "/", headers={"Host": f"{service}.test"})
        response = connection.getresponse()
        response.read()
        return None if response.status == 200 else f"status {response.status}"
    except (OSError, http.client.HTTPException) as error:
        return repr(error)
    finally:
        connection.close()


class Clients:
    """Starts requests at a fixed rate, however long earlier ones take."""

    def __init__(self, ip):
        self.ip, self.count, self.failures = ip, 0, []
        self.done = threading.Event()
        self.thread = threading.Thread(target=self._run)

    def _request(self, service):
        began = time.monotonic()
        if error := request(self.ip, service):
            self.failures.append(Failure(began, service, error))

    def _run(self):
        for _, service in itertools.cycle(SERVICES):
            if self.done.wait(CLIENT_EVERY):
                return
            self.count += 1
            threading.Thread(target=self._request, args=(service,)).start()

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.done.set()
        self.thread.join(10)
        time.sleep(2 * REQUEST_TIMEOUT)


def status(machines):
    return json.loads(machines.n1.sh("orcactl status -o json", check=False))


def stall(node, part, seconds):
    began = time.monotonic()
    with slow_nft(node, seconds) if part == "nft" else stopped(node, part):
        time.sleep(seconds)
    return Stall(began, time.monotonic(), node.name, part)


def stall_at_random(machines):
    """Every part of every node gets its turn before one is stalled again."""
    generator = random.Random(SEED)
    end, stalls = time.monotonic() + MINUTES * 60, []
    while True:
        turns = list(itertools.product(machines.all, PARTS))
        generator.shuffle(turns)
        for node, part in turns:
            if time.monotonic() > end:
                return stalls
            stalls.append(stall(node, part, generator.choice((LONGEST_STALL, generator.uniform(1, LONGEST_STALL)))))
            time.sleep(generator.uniform(3, 6))


def test_stalls_kill_no_container_and_fail_no_request(machines):
    before = {node.name: node.containers() for node in machines.all}
    assert all(8 <= len(containers) <= 12 for containers in before.values()), "the services are spread"

    for node in machines.all:
        node.sh(f"systemd-run -q --unit contention -p RuntimeMaxSec={int(MINUTES * 60) + 60} sh -c 'while :; do :; done & while :; do :; done'")
    with Clients(machines.ip) as clients:
        stalls = stall_at_random(machines)
    for node in machines.all:
        node.sh("systemctl stop contention")

    # A failure belongs to the stall of a proxy that it overlaps, including the IP's move back.
    outages, unexplained = collections.defaultdict(list), []
    for failure in sorted(clients.failures):
        during = [s for s in stalls if s.began - 1 <= failure.began <= s.ended + 2]
        if proxy := next((s for s in during if s.part == "orca-proxy"), None):
            outages[proxy].append(failure)
        else:
            unexplained.append((failure, during))
    longest = max((len(failures) * CLIENT_EVERY for failures in outages.values()), default=0)
    print(f"seed {SEED}: {len(stalls)} stalls, {clients.count} requests, {len(clients.failures)} failed; longest outage {longest:.1f} s")

    assert {node.name: node.containers() for node in machines.all} == before
    assert unexplained == []
    assert longest <= OUTAGE_LIMIT, dict(outages)
    wait_for(lambda: status(machines)["well"], 30, every=1, message="status is healthy")


def assert_outage_is_reported(machines, service, words):
    wait_for(lambda: request(machines.ip, service), 20, every=0.2, message="clients see the outage")
    wait_for(lambda: not (summary := status(machines))["well"] and words in " ".join(summary["reasons"]), 30, every=0.5, message=f"status says {words}")


def assert_recovers(machines):
    wait_for(lambda: all(request(machines.ip, name) is None for _, name in SERVICES) and status(machines)["well"], 90, every=1, message="all is well again")


def test_status_reports_a_hung_application(machines):
    node = next(node for node in machines.all if any(".p0.s0." in name for name in node.containers()))
    node.sh("docker pause $(docker ps -q --filter name=.p0.s0.)")
    try:
        assert_outage_is_reported(machines, "s0", "p0/s0")
    finally:
        node.sh("docker unpause $(docker ps -q --filter name=.p0.s0.)", check=False)
    assert_recovers(machines)


def test_status_reports_hung_proxies(machines):
    with stopped(machines.n1, "orca-proxy"), stopped(machines.n2, "orca-proxy"), stopped(machines.n3, "orca-proxy"):
        assert_outage_is_reported(machines, "s1", "proxy")
    assert_recovers(machines)


def test_status_reports_a_floating_ip_that_no_node_can_hold(machines):
    working = machines.n1.sh("cat /root/infra/cluster.toml") + "\n"
    machines.n1.write("/root/infra/cluster.toml", working + 'device = "missing0"\n')
    machines.n1.sh("orcactl -C /root/infra deploy 2>&1")
    assert_outage_is_reported(machines, "s1", f"floating IP {machines.ip}")

    machines.n1.write("/root/infra/cluster.toml", working)
    machines.n1.sh("orcactl -C /root/infra deploy 2>&1")
    assert_recovers(machines)
