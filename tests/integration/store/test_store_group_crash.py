"""Three stores under eight writers: members are killed and frozen at random moments, one or all at once; whatever was acknowledged is there, and all have the
same state. ORCA_CRASHES=300 for the long run (default: 10); ORCA_SEED for another order of events."""
import os
import random
import signal
import subprocess
import threading
import time

import pytest
from orca import BIN, wait_for
from store_group import StoreGroup
from test_store_crash import WRITERS, check_all

pytestmark = pytest.mark.sanitized
TOOLS = BIN.parent / "tests"


class Reader:
    """What check_all() asks for, of one member."""

    def __init__(self, member, *flags):
        self.member, self.flags = member, flags

    def all(self, prefix):
        reply = self.member.json("range", prefix, "--prefix", *self.flags)
        assert not reply["more"], "more keys than one answer holds"
        return {kv["key"]: (kv["value"], kv["mod_revision"]) for kv in reply["kvs"]}


def disturb(rng, members):
    """Returns what has to be undone."""
    kind = rng.choice(["one", "one", "leader", "all", "freeze"])
    if kind == "freeze":
        frozen = rng.choice(members)
        frozen.process.send_signal(signal.SIGSTOP)
        time.sleep(rng.choice([0.1, 0.5]))
        frozen.process.send_signal(signal.SIGCONT)
        return []
    dead = members if kind == "all" else [rng.choice(members)]
    if kind == "leader":
        dead = [m for m in members if '"leader":true' in m.ctl("status", "-o", "json", "--timeout", "1", check=False).stdout][:1] or dead
    for member in dead:
        member.kill()
    return dead


@pytest.mark.raft
def test_nothing_acknowledged_is_lost():
    rounds = int(os.environ.get("ORCA_CRASHES", "10"))
    rng = random.Random(int(os.environ.get("ORCA_SEED", "1")))
    with StoreGroup(3) as stores:
        wait_for(lambda: len(stores.voters()) == 3, 10, message="three voters")
        acked = {w: {} for w in range(WRITERS)}
        with subprocess.Popen([str(TOOLS / "store-writers"), "-c", str(stores[0].toml), "/crash/", str(WRITERS), "64"], stdout=subprocess.PIPE, text=True) as writers:
            def read():
                for line in writers.stdout:
                    writer, seq, revision = map(int, line.split())
                    acked[writer][seq] = revision

            reader = threading.Thread(target=read, daemon=True)
            reader.start()
            for _ in range(rounds):
                before = sum(len(a) for a in acked.values())
                dead = disturb(rng, stores.members)
                time.sleep(rng.choice([0.01, 0.2, 0.5]))
                for member in dead:
                    member.start()
                wait_for(lambda n=before: sum(len(a) for a in acked.values()) > n, 30, message="a write after the disturbance")
            writers.terminate()
            reader.join(10)
        revision = stores.leader().json("range", "/")["revision"]
        check_all(Reader(stores.leader()), acked)
        for member in stores.members:
            wait_for(lambda m=member: m.json("status")["revision"] >= revision, 20, message=f"{member.name} has caught up")
            check_all(Reader(member, "--serializable"), acked)
            member.kill(signal.SIGTERM)
            done = member.ctl("verify", str(member.dir()), check=False)
            assert done.returncode == 0, done.stdout + done.stderr
