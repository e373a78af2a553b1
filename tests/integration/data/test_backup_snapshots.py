"""A backup without hooks reads a consistent snapshot, or reports that it could not."""
import json
import os
import pathlib
import shutil
import signal

import pytest
from backups import PROGRAMS, backups, container, deploy, folder_of, in_background, local, password, restic, service, settings
from file_trees import change_in_place, small_disk
from orca import Cluster, busybox_image, docker, docker_get, wait_for
from servers.private_docker import PrivateDocker

IMAGE = f"orca-test/snapshots-{os.getpid()}:1"
MIB = 1 << 20
# At every moment, the first file has as many bytes as the last one, or one more.
WRITER = 'command = ["sh", "-c", "while :; do echo >>/data/a; echo >>/log/z; busybox usleep 2000; done"]\n'


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE, *PROGRAMS)
    yield
    docker("rmi", "-f", IMAGE, check=False)


def deploy_writer(c, more="", megabytes=24):
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, volumes=["data", "log"], more=WRITER + more))
    data = pathlib.Path(folder_of(c, "data"))
    for n in range(8):
        (data / f"filler{n}").write_bytes(os.urandom(megabytes * MIB // 8))
    return data


def repository(c):
    secret = password(c, c.dir / "disk")
    return lambda *words: restic(c.dir / "disk/shop/db", secret, *words)


def saved_files(run, snapshot="latest"):
    return {node["path"]: node for node in map(json.loads, run("ls", "--json", snapshot).splitlines()) if node.get("type") == "file"}


def assert_consistent(files):
    assert files["/volumes/data/a"]["size"] - files["/volumes/log/z"]["size"] in (0, 1)


def leftovers(c):
    label = f"label=orca.cluster={c.id}"
    names = docker("ps", "-a", "--format", "{{.Names}}", "--filter", label).split() + docker("volume", "ls", "-q", "--filter", label).split()
    return [name for name in names if "-snapshot-" in name or "-pause-" in name]


def is_paused(identity):
    return docker("inspect", "-f", "{{.State.Paused}}", identity) == "true"


def test_volumes_that_change_are_saved_from_one_moment(cluster):
    c = cluster
    deploy_writer(c)
    before = container(c)
    assert "complete" in c.ctl("backup", "create", "shop/db").stdout

    run = repository(c)
    files = saved_files(run)
    assert_consistent(files)
    assert len(files) == 10 and "orca.method=snapshot" in run("snapshots", "--json")
    assert not leftovers(c) and not is_paused(before["Id"]) and container(c)["State"]["StartedAt"] == before["State"]["StartedAt"]


def test_a_pause_that_is_too_long_gives_an_inconsistent_backup_that_restores(cluster):
    c = cluster
    data = deploy_writer(c, '[service.backup]\nmax_pause = "10ms"', megabytes=1)
    created = c.ctl("backup", "create", "shop/db", check=False)
    assert created.returncode == 1 and backups(c)[0]["state"] == "incomplete"
    for text in (created.stderr, c.ctl("backup", "list").stdout, c.ctl("status", check=False).stdout):
        assert "inconsistent" in text and "raise `max_pause`" in " ".join(text.split())
    assert not leftovers(c) and not is_paused(container(c)["Id"])

    assert {"orca.method=live", "orca.incomplete=inconsistent"} <= set(json.loads(repository(c)("snapshots", "--json"))[0]["tags"])
    c.ctl("backup", "restore", "shop.db.1", "--volume", "data", "--to", "restored", "--yes")
    assert (pathlib.Path(folder_of(c, "restored")) / "filler0").read_bytes() == (data / "filler0").read_bytes()


@pytest.mark.long
def test_a_repeated_backup_skips_only_unchanged_files(cluster):
    c = cluster
    data = deploy_writer(c, megabytes=72)
    (data / "hidden").write_text("old")
    c.ctl("backup", "create", "shop/db")
    change_in_place(data / "hidden", 0, b"new")
    c.ctl("backup", "create", "shop/db")

    run = repository(c)
    first, second = (saved_files(run, b["targets"][0]["snapshot"]) for b in backups(c))
    assert first["/volumes/data/filler0"]["ctime"] == second["/volumes/data/filler0"]["ctime"]
    assert run("dump", "latest", "/volumes/data/hidden") == "new"
    assert_consistent(second)


@pytest.mark.long
@pytest.mark.parametrize("daemon, how", [("agent", signal.SIGTERM), *((name, signal.SIGKILL) for name in ("agent", "keeper", "apiserver"))])
def test_an_interrupted_snapshot_leaves_nothing_paused_or_behind(cluster, daemon, how):
    c = cluster
    deploy_writer(c)
    identity = container(c)["Id"]
    with in_background(c, "backup", "create", "shop/db") as asked:
        wait_for(lambda: docker_get("/containers/json", label=[f"orca.cluster={c.id}", "orca.paused"]), 60)
        c.kill(daemon, how)
        assert ": complete" in asked.communicate(timeout=120)[0]
    wait_for(lambda: not leftovers(c))
    assert not is_paused(identity)
    assert_consistent(saved_files(repository(c)))


@pytest.mark.long
def test_snapshots_give_way_on_a_disk_that_fills_up():
    engine = PrivateDocker()
    with small_disk(engine.dir / "data", 400, "mkfs.ext4") as disk, engine, Cluster(docker_socket=engine.socket) as c:
        engine.load(IMAGE)
        writer = 'command = ["sh", "-c", "while :; do test -e /data/busy && echo >>/data/a; sleep 0.1; done"]'
        deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=writer))
        data, = disk.glob("volumes/*-shop.data/_data")
        (data / "first").write_bytes(b"x" * 80 * MIB)
        c.ctl("backup", "create", "shop/db")
        assert list(disk.glob("volumes/*-snapshot-*"))

        (data / "second").write_bytes(b"x" * 110 * MIB)
        wait_for(lambda: not list(disk.glob("volumes/*-snapshot-*")), message="the cached snapshot is evicted")
        assert ": complete" in c.ctl("backup", "create", "shop/db").stdout, "no file has changed"

        (data / "busy").touch()
        created = c.ctl("backup", "create", "shop/db", check=False)
        assert "inconsistent: on n1, not enough disk space for a snapshot: free at least" in created.stderr
        assert not list(disk.glob("volumes/*-snapshot-*")) and shutil.disk_usage(disk).free > 100 * MIB

        c.ctl("backup", "scan")
        assert [b["state"] for b in backups(c)] == ["complete", "complete", "incomplete"]
        c.ctl("stop", "shop/db")
        (data / "second").unlink()
        c.ctl("backup", "restore", "shop.db.2", "--to", "restored", "--yes")
        assert [p.stat().st_size for p in disk.glob("volumes/*restored/_data/second")] == [110 * MIB]


@pytest.mark.long
def test_a_snapshot_that_is_being_read_is_removed_before_the_disk_is_full():
    engine = PrivateDocker()
    with small_disk(engine.dir / "data", 400, "mkfs.ext4") as disk, engine, Cluster(docker_socket=engine.socket) as c:
        engine.load(IMAGE)
        deploy(c, settings(local(c.dir / "disk")), service(IMAGE))
        data, = disk.glob("volumes/*-shop.data/_data")
        (data / "first").write_bytes(b"x" * 80 * MIB)

        with in_background(c, "backup", "create", "shop/db") as asked, open(disk / "filler", "wb") as filler:
            wait_for((c.dir / "disk").exists, 60, message="restic starts")
            os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(disk).free - 10 * MIB)
            assert ": complete" in asked.communicate(timeout=120)[0]
        assert "the disk is nearly full" in c.log("agent") and not list(disk.glob("volumes/*-snapshot-*"))


@pytest.mark.long
def test_backups_and_standby_passes_take_turns_to_pause(cluster):
    c = cluster
    mounts = ", ".join(f'{{ source = "{name}", target = "/{name}", replicate = "1s" }}' for name in ("data", "log"))
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, volumes=[], more=WRITER).replace("[]", f"[{mounts}]"))
    c.join("n2")
    wait_for(lambda: "volume.standby " in c.ctl("events").stdout, 90, every=0.5)

    for _ in range(6):
        assert ": complete" in c.ctl("backup", "create", "shop/db").stdout
    assert "volume.standby_failed" not in c.ctl("events").stdout
