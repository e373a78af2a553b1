"""A PostgreSQL with a writer on three masters goes through 50 accidents, and loses no acknowledged row but those newer than a restored backup.

ORCA_ACCIDENT_SEED chooses their order and details; ORCA_ACCIDENTS=N ends after N of them. A power cut ends every process of a machine at once, but the
host's page cache outlives it: a missing fsync does not show here."""
import contextlib
import os
import random
import shutil
import signal
import subprocess
import time

import pytest
from machine_probe import MachineProbe
from machines import Machines
from orca import docker, wait_for
from servers.postgres_image import postgres_image
from servers.postgres_writer import DATABASE, Writer, query
from servers.s3_server import S3Server

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]
SEED = int(os.environ.get("ORCA_ACCIDENT_SEED", "1"))
COUNT = int(os.environ.get("ORCA_ACCIDENTS", "50"))
IMAGE = f"orca-test/postgres-accidents-{os.getpid()}:1"
START = "[ -s $PGDATA/PG_VERSION ] || { initdb -U postgres -A trust --no-sync && echo host all all all trust >>$PGDATA/pg_hba.conf; }; exec postgres -h '*'"
SERVICE = f"""[[service]]
name = "db"
image = "{IMAGE}"
entrypoint = ["sh", "-c", "{START}"]
port = 5432
host_port = 5432
volumes = ["data:/var/lib/postgresql/data", "dump:/dump"]
stop_signal = "SIGINT"
readiness = {{ exec = ["pg_isready", "-U", "postgres", "-h", "127.0.0.1"] }}
deploy = {{ min_ready = "0s" }}
[service.backup]
pre_hook = "pg_dump -U postgres -F c -f /dump/db.dump postgres"
restore_hook = "pg_restore -U postgres -d template1 --create --clean --if-exists --exit-on-error /dump/db.dump"
verify_hook = "pg_restore --list /dump/db.dump"
exclude = ["data"]
"""
CLUSTER = """[cluster]
name = "test"
[backup]
enabled = false
[[backup.targets]]
type = "local"
path = "/mnt/backups"
[[backup.targets]]
type = "s3"
endpoint = "%s"
bucket = "backups"
access_key = "${secrets.S3_KEY}"
secret_key = "${secrets.S3_SECRET}"
"""
STEPS = {"move": ["filling", "copying", "stopping", "finishing", "ended"],
         "backup": ["pre_hook", "opening", "saving", "listing"],
         "restore": ["filling", "stopping", "finishing", "loading", "hook", "unloading", "ended"]}
DAEMONS = ["orca-agent", "orca-keeper", "orca-apiserver", "orca-scheduler", "orca-store", "dockerd"]


class Scene:
    """The cluster, its targets, the writer, and which rows the database must have."""

    def __init__(self, machines, folder, s3, writer):
        self.machines, self.folder, self.s3, self.writer = machines.all, folder, s3, writer
        token = machines.n1.sh("cat /root/.orca/tokens/default")
        self.probes = {m.name: MachineProbe(m, token) for m in self.machines}
        self.random = random.Random(SEED)
        self.required = set()
        self.backups = {}  # id of a complete one: the rows that it must have
        self.seen = 0  # rows of the writer that were checked
        self.database = None
        self.commands = []
        self.killed_docker = None  # the node whose Docker the current accident has killed
        self.asked_first = None  # only the leading master knows the step of a backup

    # ---- looking

    def get(self, path):
        for probe in sorted(self.probes.values(), key=lambda one: one.machine.name != self.asked_first):
            if (answer := probe.get(path)) is not None:
                return answer
        raise OSError(f"no master answers GET {path}")

    def volume(self):
        return self.get("/volumes/data?project=shop")

    def listed_backups(self):
        return [b for b in self.get("/backups?project=shop")["backups"] if b["service"] == "db"]

    def home(self):
        return self.volume()["node"]

    def elsewhere(self):
        return self.random.choice(sorted(set(self.probes) - {self.home()}))

    def leader(self):
        return self.get("/cluster/info")["scheduler"]["node"]

    def is_at_rest(self):
        if any(command.poll() is None for command in self.commands) or not all(p.get("/health") for p in self.probes.values()):
            return False
        nodes, volume, service = self.get("/nodes")["nodes"], self.volume(), self.get("/services/db?project=shop")
        busy = [b for b in self.listed_backups() if not b["ended"] or (b["restore"] and not b["restore"]["ended"])]
        return (all(n["state"] == "ready" for n in nodes) and not busy and volume["state"] == "ready" and not volume["operation"]
                and [(i["node"], i["ready"]) for i in service["instances"]] == [(volume["node"], True)])

    # ---- acting

    def ctl(self, *words, on=None):
        machine = self.probes[on or self.random.choice(sorted(self.probes))].machine
        command = subprocess.Popen(["docker", "exec", machine.container, "orcactl", *words, "--yes"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.commands.append(command)
        return command

    def must(self, *words, on=None):
        command = self.ctl(*words, on=on)
        said = command.communicate(timeout=180)[0]
        assert command.returncode == 0, f"orcactl {' '.join(words)}: {said}"

    def acknowledged(self):
        return self.required | {row.number for row in self.writer.rows[self.seen:]}

    def power_on(self, name):
        self.probes[name].machine.power_on()
        self.probes[name].follow_boot()

    def release_leaked_port(self):
        """Follows the advice of `status` if Docker has leaked the port, as in test_leaked_port.py."""
        if self.home() != self.killed_docker or not any("port is already allocated" in reason for reason in self.get("/status")["reasons"]):
            return

        machine = self.probes[self.killed_docker].machine
        assert not machine.sh("docker ps -q -f publish=5432"), "a container uses the port"
        refusal = machine.sh(f"docker run --rm -p {machine.address}:5432:5432 --entrypoint true {IMAGE} 2>&1", check=False)
        assert "port is already allocated" in refusal, f"Docker has not leaked the port: {refusal}"

        print(f"    Docker has leaked the port on {machine.name}")
        machine.sh("systemctl reset-failed docker && systemctl restart docker")
        self.killed_docker = None

    # ---- checking

    def check(self, before, restored=None):
        """before: the rows when the accident began. restored: the backup that was asked for, which may have been restored or not."""
        wait_for(lambda: self.is_at_rest() or self.release_leaked_port(), 240, every=0.3, message="the cluster is at rest")
        address, count = self.probes[self.home()].machine.address, len(self.writer.rows)
        wait_for(lambda: len(self.writer.rows) > count and self.writer.rows[-1].address == address, 60, message="the database takes rows")
        rows, self.seen = self.writer.rows[self.seen:count], count
        database, numbers = wait_for(lambda: query(address, f"select {DATABASE}, string_agg(number::text, ' ') from orders")).split("|")
        replaced = database != self.database
        succeeded = [command.args[5] for command in self.commands if command.returncode == 0]
        assert replaced or "restore" not in succeeded or "revert" in succeeded, "a restore has succeeded, and the database is the same"
        assert restored or not replaced, "the database is another one, and nobody has asked for a restore"
        self.required = (self.backups[restored] if replaced else self.required) | {r.number for r in rows if r.database == database or not replaced}
        self.database = database
        assert not self.required - set(map(int, numbers.split())), "acknowledged rows are missing"
        states = {b["id"]: b["state"] for b in self.listed_backups()}
        assert all(states.get(known) == "complete" for known in self.backups), f"a backup was forgotten: {states}"
        self.backups.update({new: before for new, state in sorted(states.items(), key=lambda item: int(item[0].split(".")[2])) if state == "complete" and new not in self.backups})
        for command in self.commands:
            print(f"    {' '.join(command.args[4:-1])}: exit code {command.returncode}: {last_line(command)}")
        self.commands = []
        self.killed_docker = None
        return replaced

    def any_backup(self):
        return self.random.choice(list(self.backups)[-3:])


def last_line(command):
    return "" if command.stdout.closed else (command.communicate()[0].strip().splitlines() or [""])[-1][:200]


# ---- the step that an operation is at

def step_of_volume(s, earlier):
    volume = s.volume()
    operation = volume["operation"]
    if not operation or operation["kind"] == "backup":
        return "ended" if volume["last_operation"] != earlier else None
    if operation["kind"] == "move" and operation["phase"] == "filling" and subprocess.run(["pgrep", "-f", "^tar --extract"], capture_output=True, check=False).stdout:
        return "copying"
    if operation["phase"] == "loading" and any(b["progress"] and b["progress"]["step"] == "restore_hook" for b in s.listed_backups()):
        return "hook"
    return operation["phase"]


def step_of_backup(s, known):
    new = [b for b in s.listed_backups() if b["id"] not in known]
    text = "" if not new else "listing" if new[0]["ended"] else (new[0]["progress"] or {}).get("step", "")
    return next((step for step in STEPS["backup"] if step in text), None)


def await_step(steps, wanted, current):
    """Returns the step that was reached: a short one may pass between two looks."""
    return wait_for(lambda: (step := current()) in steps[steps.index(wanted):] and step, 120, every=0.01, message=f"the step {wanted}")


# ---- accidents; each returns the backup that it may have restored

def interrupt(s, work, step, fault):
    earlier, known, restored = s.volume()["last_operation"], {b["id"] for b in s.listed_backups()}, s.any_backup() if work == "restore" else None
    target, s.asked_first = s.elsewhere(), s.leader()
    victim = s.random.choice([s.home(), s.home(), s.asked_first, *([target] if work == "move" else [])])
    program = s.random.choice(DAEMONS[2:5] if victim != s.home() and (victim, work) != (target, "move") else DAEMONS)
    pids = s.probes[victim].pids(program)
    s.ctl(*{"move": ["volume", "move", "shop/data", target], "backup": ["backup", "create", "shop/db"], "restore": ["backup", "restore", str(restored)]}[work])
    reached = await_step(STEPS[work], step, lambda: step_of_backup(s, known) if work == "backup" else step_of_volume(s, earlier))
    if fault == "power":
        s.probes[victim].cut_power()
        time.sleep(s.random.uniform(0, 4))
        s.power_on(victim)
    else:
        assert pids, f"{program} does not run on {victim}"
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):  # a child that had the name for a moment
                os.kill(pid, signal.SIGKILL)
    s.killed_docker = victim if fault == "power" or program == "dockerd" else None
    print(f"    at {reached}: {'the power of' if fault == 'power' else program + ' on'} {victim}")
    return restored


def at_once(s, *works):
    target, restored = s.elsewhere(), s.any_backup() if "restore" in works else None
    words = {"move": ["volume", "move", "shop/data", target], "move-dump": ["volume", "move", "shop/dump", s.elsewhere()], "restart": ["restart", "shop/db"],
             "backup": ["backup", "create", "shop/db"], "restore": ["backup", "restore", str(restored)]}
    for work in works:
        s.ctl(*words[work])
        time.sleep(s.random.choice([0, 0, 0.3, 2]))
    return restored


@contextlib.contextmanager
def full_folder(s):
    filler = s.folder / "filler"
    with open(filler, "wb", buffering=0) as file, contextlib.suppress(OSError):
        while True:
            file.write(bytes(1 << 20))
    yield
    filler.unlink()


@contextlib.contextmanager
def missing_folder(s):
    """As the mount point of a disk that is not mounted: empty."""
    aside = s.folder.with_name("aside")
    shutil.move(s.folder / "shop", aside)
    yield
    assert not (s.folder / "shop").exists(), "a repository was created in place of the missing one"
    shutil.move(aside, s.folder / "shop")


@contextlib.contextmanager
def missing_bucket(s):
    bucket = s.s3.folder / "backups"
    (bucket / "shop").rename(s.s3.folder / "aside")
    s.s3.restart()
    yield
    assert not (bucket / "shop").exists(), "a repository was created in place of the missing one"
    (s.s3.folder / "aside").rename(bucket / "shop")
    s.s3.restart()


def bad_target(s, fault, then_restore):
    restored = s.any_backup() if then_restore else None
    with fault(s):
        command = s.ctl("backup", "create", "shop/db")
        said = command.communicate(timeout=180)[0]
        assert command.returncode != 0 and ("no space left on device" if fault is full_folder else "is missing") in said, said
        if restored:
            s.must("backup", "restore", restored)
    return restored


def lose_machine(s):
    lost, survivor, restored = s.home(), s.elsewhere(), list(s.backups)[-1]
    s.probes[lost].cut_power()
    ways = wait_for(lambda: [p for p in s.get("/status")["problems"] if "volume shop/data" in p], 60, every=0.3, message="a way back")
    assert f"`orcactl backup restore {restored}`" in ways[0], ways
    s.must("backup", "restore", restored, on=survivor)
    s.power_on(lost)
    return restored


def undo_restore(s):
    s.must("backup", "restore", s.any_backup())
    s.must("volume", "revert", "shop/data")
    s.writer.rows[s.seen:] = [row for row in s.writer.rows[s.seen:] if row.database == s.database]


def plan():
    accidents = [(interrupt, work, step, fault) for work, steps in STEPS.items() for step in steps for fault in ("power", "kill")]
    accidents += [(at_once, *works) for works in (("move", "move"), ("move", "move-dump", "move"), ("move", "backup"), ("backup", "move", "restart"),
                                                  ("backup", "backup"), ("restore", "restore"), ("restore", "move"), ("move", "restore", "backup"),
                                                  ("restore", "restart", "restart"))]
    accidents += [(bad_target, fault, then) for fault in (full_folder, missing_folder, missing_bucket) for then in (False, True)]
    accidents += [(lose_machine,), (lose_machine,), (undo_restore,)]
    assert len(accidents) == 50
    random.Random(SEED).shuffle(accidents)
    return accidents[:COUNT]


# ---- the test

@pytest.fixture
def folder(tmp_path):
    """A small disk that every machine mounts."""
    (tmp_path / "disk").mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m", "backups", tmp_path / "disk"], check=True)
    yield tmp_path / "disk"
    subprocess.run(["umount", "--lazy", tmp_path / "disk"], check=True)


@pytest.fixture
def scene(folder, tmp_path):
    with contextlib.ExitStack() as stack:
        postgres_image(IMAGE)
        stack.callback(docker, "rmi", "-f", IMAGE, check=False)
        m = stack.enter_context(Machines(volumes=[f"{folder}:/mnt/backups"], keep_addresses=True))
        m.add_masters()
        for machine in m.all:
            machine.copy(shutil.which("restic"), "/usr/bin/restic")
            machine.load(IMAGE)
        (tmp_path / "s3/backups").mkdir(parents=True)
        s3 = stack.enter_context(S3Server(m.n1.gateway(), tmp_path / "s3", "key", "secret-of-the-test"))
        m.n1.write("/root/infra/cluster.toml", CLUSTER % s3.endpoint)
        m.n1.write("/root/infra/services/shop/service.toml", SERVICE)
        m.n1.sh("orcactl secrets set S3_KEY key --all-projects && orcactl secrets set S3_SECRET secret-of-the-test --all-projects")
        m.n1.sh("orcactl -C /root/infra deploy 2>&1")
        s = Scene(m, folder, s3, stack.enter_context(Writer([machine.address for machine in m.all])))
        s.database = wait_for(lambda: query(s.probes[s.home()].machine.address, f"create table orders (number int); select {DATABASE}"))
        yield s


def describe(s):
    for machine in s.machines:
        print(machine.sh("journalctl -u 'orca-*' -o cat --since=-6min | grep -v ^Start | tail -n 40", check=False))
    print(s.machines[0].sh("orcactl status; orcactl volume inspect shop/data; orcactl backup list; orcactl events | tail -n 40", check=False))


def test_no_acknowledged_row_is_lost(scene):
    s = scene
    try:
        s.must("backup", "create", "shop/db")
        s.check(set())
        for number, (accident, *details) in enumerate(plan(), 1):
            print(f"seed {SEED}, accident {number}: {accident.__name__} {' '.join(getattr(d, '__name__', str(d)) for d in details)}", flush=True)
            began, before = time.monotonic(), s.acknowledged()
            restored = accident(s, *details)
            replaced = s.check(before & s.backups[restored] if restored else before, restored)
            print(f"    {'restored, ' if replaced else ''}{len(s.required)} rows on {s.home()} after {time.monotonic() - began:.0f} s", flush=True)
        s.must("backup", "create", "shop/db")
        s.check(s.required)
        s.must("backup", "verify", list(s.backups)[-1])
        wait_for(lambda: all(copy["role"] in ("current", "old") for copy in s.volume()["copies"]), 90, every=1, message="unfinished copies are deleted")
    except BaseException:
        describe(s)
        raise
