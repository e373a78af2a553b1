"""A service with on_partition = "stop" writes to a file that all machines share, and never from two of them at once."""
import itertools
import os
import tempfile
import time

import pytest
from machines import Machines
from orca import busybox_image, docker, wait_for

IMAGE = f"orca-test/writer:run-{os.getpid()}"
ROUNDS = int(os.environ.get("ORCA_PARTITIONS", "25"))  # of each half
SPEC = f"""[[service]]
name = "writer"
image = "{IMAGE}"
pull = "never"
command = ["/bin/busybox", "sh", "-c", "while :; do echo $HOSTNAME >>/shared/log; usleep 20000; done"]
mounts = [{{source = "/shared", target = "/shared", shared = true}}]
on_partition = "stop"
stop_grace = "0s"
[service.deploy]
min_ready = "100ms"
"""


@pytest.mark.long
@pytest.mark.timeout(3000)
@pytest.mark.parametrize("half", ["first", "second"])
def test_a_singleton_never_writes_from_two_machines(half):
    """Each half is a shard: 50 partitions take more than 20 minutes."""
    busybox_image(IMAGE, "sh", "usleep")
    with tempfile.TemporaryDirectory(prefix="orca-shared-") as shared, Machines([f"{shared}:/shared"]) as m:
        os.chmod(shared, 0o777)
        for n in m.all:
            n.load(IMAGE)
        m.join(m.n2)
        m.join(m.n3)
        m.n1.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n[policy]\nallow_host_paths = ["/shared"]\n')
        m.n1.write("/root/infra/services/bank/service.toml", SPEC)
        m.n1.sh("orcactl node drain n1 && orcactl -C /root/infra deploy 2>&1", timeout=90)
        took = []
        for _ in range(ROUNDS):
            runs_on = next(n for n in (m.n2, m.n3) if n.containers())
            other = m.n3 if runs_on is m.n2 else m.n2
            began = time.monotonic()
            runs_on.cut_network()
            wait_for(other.containers, 60, every=0.2, message=f"{other.name} runs it")
            took.append(time.monotonic() - began)
            runs_on.heal_network()
            wait_for(lambda: m.n1.sh("orcactl nodes").count(" ready ") == 2, 60, every=0.2, message="both are back")  # n1 drains
            wait_for(lambda n=runs_on: not n.containers(), 20, every=0.2, message="what has moved is removed")
        assert "node.suspected" in m.n1.sh("orcactl events -o json"), "gossip notices a partition before the lease does"
        with open(f"{shared}/log", encoding="ascii") as log:
            writers = [name for name, _ in itertools.groupby(line.strip() for line in log)]
        assert len(writers) == len(set(writers)) == ROUNDS + 1, "two wrote in turn"
        took.sort()
        print(f"{half} {ROUNDS} partitions: moved after {took[len(took) // 2]:.1f} s, at most {took[-1]:.1f} s")
    docker("image", "rm", IMAGE, check=False)
