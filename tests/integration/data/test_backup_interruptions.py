"""The keeper runs backups: what is interrupted is begun again, and leaves neither a hook owed nor scratch volumes."""
import contextlib
import filecmp
import json
import os
import pathlib
import shutil
import signal
import time

import pytest
from backups import PROGRAMS, backups, container, deploy, folder_of, in_background, inside, local, read, service, settings, write
from orca import busybox_image, docker, wait_for

IMAGE = f"orca-test/interrupted-{os.getpid()}:1"


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE, *PROGRAMS)
    yield
    docker("rmi", "-f", IMAGE, check=False)


# The first pre_hook lasts until it is killed.
HOOKS = '''[service.backup]
pre_hook = ["sh", "-c", "echo pre >>/hooks; [ -e /again ] || { touch /again; sleep 600; }"]
post_hook = ["sh", "-c", "echo post >>/hooks"]
'''


def hooks(c):
    return docker("exec", container(c)["Id"], "cat", "/hooks", check=False).split()


def leftovers(c):
    label = f"label=orca.cluster={c.id}"
    names = docker("ps", "-a", "--format", "{{.Names}}", "--filter", label).split() + docker("volume", "ls", "-q", "--filter", label).split()
    return [name for name in names if name.endswith("-backup") or "-verify" in name]


@pytest.mark.parametrize("daemons", ["keeper agent", *(pytest.param(one, marks=pytest.mark.long) for one in ("keeper", "agent", "apiserver"))])
def test_a_post_hook_that_was_owed_runs_after_a_restart(cluster, daemons):
    c = cluster
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=HOOKS))
    with in_background(c, "backup", "create", "shop/db") as asked:
        wait_for(lambda: hooks(c) == ["pre"])
        for daemon in daemons.split():
            c.kill(daemon)
        assert "complete" in asked.communicate(timeout=90)[0]
    assert hooks(c) == ["pre", "post", "pre", "post"]
    assert not leftovers(c) and not list(c.run.rglob("backup-task"))


@pytest.mark.long
def test_a_post_hook_runs_while_no_master_answers(cluster):
    c = cluster
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=HOOKS))
    c.api("POST", "/api/v1/backups", {"service": "db"})
    wait_for(lambda: hooks(c) == ["pre"])
    master = c.kill("apiserver", signal.SIGSTOP)
    try:
        wait_for(lambda: hooks(c) == ["pre", "post"], 60)
    finally:
        os.kill(master, signal.SIGCONT)


@pytest.mark.long
def test_a_backup_waits_for_the_keeper(cluster):
    c = cluster
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE))
    keeper = c.kill("keeper", signal.SIGSTOP)
    try:
        c.api("POST", "/api/v1/backups", {"service": "db"})
        wait_for(lambda: "keeper is not connected" in (backups(c)[0]["progress"] or {}).get("step", ""), 40)
        assert not (c.dir / "disk").exists()
    finally:
        os.kill(keeper, signal.SIGCONT)
    wait_for(lambda: backups(c)[0]["state"] == "complete", 60)


@pytest.mark.long
def test_an_interrupted_proof_leaves_no_scratch_volumes(cluster):
    c = cluster
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more='[service.backup]\nverify_hook = "sleep 600"'))
    c.ctl("backup", "create", "shop/db")
    c.api("POST", "/api/v1/backups/shop.db.1/verify")
    wait_for(lambda: any(name.endswith("-verify") for name in leftovers(c)), 60)
    hook = next(name for name in leftovers(c) if name.endswith("-verify"))
    limits = json.loads(docker("container", "inspect", "--format", "{{json .HostConfig}}", hook))
    assert limits["Memory"] > 0 and limits["PidsLimit"] > 0
    master = c.kill("apiserver", signal.SIGSTOP)
    try:
        c.kill("agent")
        wait_for(lambda: not leftovers(c), 40)
    finally:
        os.kill(master, signal.SIGCONT)
    wait_for(lambda: any(name.endswith("-verify") for name in leftovers(c)), 60, message="the proof is begun again")
    c.ctl("backup", "restore", "shop.db.1", "--yes")  # it does not wait for the proof


@pytest.mark.long
def test_an_interrupted_restore_hook_begins_again_on_fresh_copies(cluster):
    c, outside = cluster, cluster.dir / "outside"
    outside.mkdir()
    hook = 'restore_hook = ["sh", "-c", "echo loaded >>/data/words; [ -e /outside/again ] || { touch /outside/again; sleep 600; }"]'
    cluster_file = settings(local(c.dir / "disk")) + f'[policy]\nallow_host_paths = ["{outside}"]\n'
    deploy(c, cluster_file, service(IMAGE, more=f'mounts = [{{ source = "{outside}", target = "/outside", shared = true }}]\n[service.backup]\n{hook}'))
    write(c, "saved")
    c.ctl("backup", "create", "shop/db")
    inside(c, "rm", "/data/words")
    with in_background(c, "backup", "restore", "shop/db", "--yes") as asked:
        wait_for((outside / "again").exists, 60)
        c.kill("keeper")
        assert "restored" in asked.communicate(timeout=120)[0]
    assert read(c).split() == ["saved", "loaded"]


@contextlib.contextmanager
def stopped(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)


def restoring_process(c):
    for name in leftovers(c):
        for line in docker("top", name, "-o", "pid,args", check=False).splitlines():
            if "restic" in line and " restore " in line:
                return int(line.split()[0])
    return None


@pytest.fixture
def large_backup(cluster):
    """Returns a copy of the only file in the backup, which the volume no longer has."""
    c, original = cluster, cluster.dir / "original"
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE) + service(IMAGE, "cache", ["small"]))
    original.write_bytes(os.urandom(300 << 20))

    saved = shutil.copy(original, folder_of(c, "data"))
    c.ctl("backup", "create", "shop/db", timeout=120)
    os.unlink(saved)
    return original


@pytest.mark.long
def test_a_restore_continues_through_stalls(cluster, large_backup):
    """Another restore waits for the same node meanwhile."""
    c = cluster
    c.ctl("backup", "create", "shop/cache")
    with in_background(c, "backup", "restore", "shop/db", "--yes") as asked:
        restic = wait_for(lambda: restoring_process(c), 60, every=0.01)
        with stopped(restic):
            assert c.api("POST", "/api/v1/backups/shop.cache.1/restore", {"stop": True}).status == 202
            for daemon in ("agent", "keeper", "apiserver", "scheduler", "store"):
                with stopped(c.pid(daemon)):
                    time.sleep(7)  # outlasts the heartbeats and the leader's lease
                time.sleep(2)
                assert restoring_process(c) == restic, daemon

            master = c.kill("apiserver", signal.SIGSTOP)
            time.sleep(5)
        try:
            wait_for(lambda: "backup task finished" in c.log("keeper").splitlines()[-1], 60, message="the restore finishes without a master")
        finally:
            os.kill(master, signal.SIGCONT)
        assert "restored" in asked.communicate(timeout=120)[0]

    assert c.log("keeper").count('"backup task finished" project=shop service=db') == 2, "one backup and one restore"
    assert "backup task interrupted" not in c.log("agent")
    mount, = (one["Source"] for one in container(c)["Mounts"] if one["Destination"] == "/data")
    assert filecmp.cmp(large_backup, pathlib.Path(mount, "original"), shallow=False)


@pytest.mark.long
def test_a_cancelled_restore_stops_on_its_node(cluster, large_backup):
    c = cluster
    with in_background(c, "backup", "restore", "shop/db", "--yes") as asked:
        with stopped(wait_for(lambda: restoring_process(c), 60, every=0.01)):
            name, = (one["id"] for one in c.api("GET", "/api/v1/operations").json()["operations"] if one["kind"] == "restore")
            c.ctl("operations", "cancel", name)
            wait_for(lambda: not leftovers(c), 30, message="restic is terminated")
        assert asked.wait(60) == 1
    assert inside(c, "ls", "/data") == ""
