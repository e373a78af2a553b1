"""One thing after another is broken on three machines while a client watches: status names the cause, and is healthy again after the repair.

The client's request passes the proxy of n1, a program on n3, a name, and full-size packets from a service on n2. Neither of the two can move.
ORCA_SEED chooses the order and the machines, ORCA_BREAKS how many of the things."""
import contextlib
import dataclasses
import http.client
import json
import os
import random
import time

import pytest
from machines import Machines
from orca import APP, busybox_image, docker, wait_for

pytestmark = pytest.mark.long
SEED = int(os.environ.get("ORCA_SEED", "1"))
PROMISED_SECONDS = 30
BYTES = 100000
FRONT = f"orca-test/front:run-{os.getpid()}"
PROGRAM = "#!/bin/sh\\necho \\r\\nexec /bin/busybox timeout 2 /bin/wget -q -O - http://db:8080/bytes?" + str(BYTES)
SPEC = f"""[[service]]
name = "db"
image = "{APP}"
port = 8080
placement = {{node = "n2"}}
readiness = {{path = "/healthz", interval_secs = 2}}
deploy = {{min_ready = "100ms"}}

[[service]]
name = "front"
image = "{FRONT}"
pull = "never"
command = ["/bin/sh", "-c", '/bin/busybox mkdir -p /cgi-bin; printf "{PROGRAM}" >/cgi-bin/db; /bin/busybox chmod 755 /cgi-bin/db; exec /bin/httpd -f -p 8080']
port = 8080
domain = "front.test"
stop_grace = "0s"
placement = {{node = "n3"}}
deploy = {{min_ready = "100ms"}}
"""


@dataclasses.dataclass
class Thing:
    name: str
    breaks: str
    repair: str = ""  # none: orca repairs it
    cause: str = ""  # a part of what status says, with NODE for the machine; none: the client is served all the same
    on: tuple = ("n2", "n3")


def dropped(name, match, cause):
    return Thing(name, f"nft 'table inet broken {{ chain in {{ type filter hook prerouting priority -500; {match} drop; }}; }}'", "nft delete table inet broken", cause)


def stopped(unit, cause, on=("n2", "n3")):
    return Thing(f"{unit} stopped", f"systemctl stop {unit}", f"systemctl start {unit}", cause, on)


OURS = "$(docker ps -aq --filter label=orca.cluster)"
THINGS = [
    stopped("docker.socket docker", "node NODE: Docker is not responding"),
    Thing("Docker hangs", "pkill -STOP dockerd", "pkill -CONT dockerd", "node NODE: Docker is not responding"),
    stopped("orca-agent", "node NODE is unreachable: its agent is disconnected"),
    stopped("orca-proxy", "proxy on node NODE"),
    stopped("orca-keeper", "node NODE: the keeper is not connected"),
    stopped("orca-store", "the store is not reachable", ("n1",)),
    stopped("orca-scheduler", "no scheduler is active", ("n1",)),
    dropped("VXLAN port closed", "udp dport 6885", "node NODE: containers have no connectivity"),
    dropped("large packets lost", "udp dport 6885 meta length > 1200", "node NODE: large packets between containers"),
    dropped("DNS port closed", "ip daddr 10.64.0.0/11 udp dport 53", "node NODE: containers cannot resolve names"),
    dropped("gateway port closed", "tcp sport 6881", "node NODE is unreachable"),
    dropped("no network", 'iifname "eth0"', "node NODE is unreachable"),
    Thing("forwarding off", "sysctl -w net.ipv4.ip_forward=0", "sysctl -w net.ipv4.ip_forward=1", "IP forwarding is off"),
    Thing("another route for the range", "ip route add 10.90.0.0/16 dev eth0", "ip route delete 10.90.0.0/16", "node NODE: will not rejoin the private network"),
    Thing("service hangs", "pkill -STOP -x app", "pkill -CONT -x app", "shop/db has too few ready instances", ("n2",)),
    Thing("rules deleted", "nft list tables | grep orca- | sed 's/^/delete /' | nft -f /dev/stdin"),
    Thing("VXLAN device deleted", "ip link delete $(basename /sys/class/net/orcavx-*)"),
    Thing("containers killed", f"docker kill {OURS}"),
    Thing("containers removed", f"docker rm -f {OURS}"),
    Thing("Docker restarted", "systemctl restart docker"),
    Thing("firewall reloaded", "ufw reload"),
]
CHOSEN = random.Random(SEED).sample(THINGS, int(os.environ.get("ORCA_BREAKS", len(THINGS))))


def is_served(m):
    with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(http.client.HTTPConnection(m.n1.address, timeout=3)) as client:
        client.request("GET", "/cgi-bin/db", headers={"Host": "front.test"})
        answer = client.getresponse()
        return answer.status == 200 and len(answer.read()) == BYTES
    return False


def status(m):
    return json.loads(m.n1.sh("orcactl status -o json"))


def wait_until_healthy(m):
    try:
        wait_for(lambda: is_served(m) and status(m)["well"], 60, every=1, message="served and healthy")
    except AssertionError as error:
        raise AssertionError(f"{error}: {status(m)['summary']}") from None


@pytest.fixture(scope="module")
def machines():
    busybox_image(FRONT, "sh", "httpd", "wget")
    with Machines(firewall="ufw") as m:
        m.n3.load(FRONT)
        m.join(m.n2)
        m.join(m.n3)
        m.n1.write("/root/infra/services/shop/service.toml", SPEC)
        m.n1.sh("orcactl -C /root/infra deploy 2>&1")
        yield m
    docker("image", "rm", FRONT, check=False)


@pytest.mark.timeout(600)
@pytest.mark.parametrize("thing", CHOSEN, ids=lambda thing: thing.name)
def test_status_names_what_is_broken(machines, thing):
    m = machines
    node = getattr(m, random.Random(f"{SEED} {thing.name}").choice(thing.on))
    cause = thing.cause.replace("NODE", node.name)
    wait_until_healthy(m)
    node.sh(thing.breaks)
    began = time.monotonic()
    try:
        if cause:
            wait_for(lambda: not (now := status(m))["well"] and any(cause in said for said in now["reasons"]), PROMISED_SECONDS, every=1, message=cause)
        else:
            wait_for(lambda: is_served(m), PROMISED_SECONDS, every=0.5, message="served without help")
    finally:
        print(f"{thing.name} on {node.name}: after {time.monotonic() - began:.0f} s the client is {'served' if is_served(m) else 'not served'}; {status(m)['summary']}")
        node.sh(thing.repair or "true")
    wait_until_healthy(m)
