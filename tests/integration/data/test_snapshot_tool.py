"""`orca-agent snapshot` on two directories: what it copies, what it leaves alone, and what it reports."""
import contextlib
import mmap
import os
import pathlib
import random
import shutil
import subprocess
import tempfile

import orca
import pytest
from file_trees import change_in_place, described, small_disk

MIB = 1 << 20
OK, CHANGED, NO_SPACE, UNSUPPORTED, SAME_DISK = 0, 10, 11, 12, 13


class Trees:
    def __init__(self, top):
        self.source, self.copy = top / "from/data", top / "to/data"
        self.source.mkdir(parents=True)
        self.copy.parent.mkdir()
        self.output = ""

    def run(self, work, argument=None):
        done = subprocess.run([orca.BIN / "orca-agent", "snapshot", work, self.source.parent, argument or self.copy.parent],
                              capture_output=True, text=True, timeout=120, check=False)
        self.output = done.stdout + done.stderr
        assert done.returncode in (OK, CHANGED, NO_SPACE), self.output
        return done.returncode

    def settle(self):
        orca.wait_for(lambda: self.run("copy") == OK, every=0.3, message="the volumes are idle")

    def check(self):
        assert described(self.copy) == described(self.source)


@pytest.fixture
def trees():
    with tempfile.TemporaryDirectory(dir=orca.docker("info", "-f", "{{.DockerRootDir}}") + "/tmp") as top:
        yield Trees(pathlib.Path(top))


def test_the_last_pass_finds_hidden_changes_and_touches_nothing_else(trees):
    s = trees.source
    for name in ("same", "mapped", "rewritten", "idle", "a/file", "b/file"):
        (s / name).parent.mkdir(exist_ok=True)
        (s / name).write_bytes(os.urandom(4096))
        os.utime(s / name, ns=(1, 1))
    (s / "large").write_bytes(os.urandom(17 * MIB + 5))
    (s / "holes").write_bytes(os.urandom(MIB))
    os.truncate(s / "holes", 32 * MIB)
    os.mkfifo(s / "fifo")
    os.chown(s, 999, 999)
    os.chown(s / "same", 1234, 5678)
    os.chmod(s / "same", 0o6750)
    os.setxattr(s / "same", "user.colour", b"red")

    with open(s / "mapped", "r+b") as f, mmap.mmap(f.fileno(), 0) as mapped:
        mapped[:5] = b"first"
        trees.settle()
        trees.check()
        untouched = {name: (trees.copy / name).stat().st_ctime_ns for name in ("idle", "rewritten")}

        mapped[:6] = b"second"
        for at in (0, 8 * MIB - 1, 17 * MIB + 2):
            change_in_place(s / "large", at, b"new")
        change_in_place(s / "same", 0, b"new")
        change_in_place(s / "rewritten", 0, (s / "rewritten").read_bytes())
        os.removexattr(s / "same", "user.colour")
        for old, new in (("a", "c"), ("b", "a"), ("c", "b")):
            (s / old).rename(s / new)
        (s / "a/added").touch()
        trees.run("finish")

    trees.check()
    assert (trees.copy / "holes").stat().st_blocks * 512 < 2 * MIB
    assert untouched == {name: (trees.copy / name).stat().st_ctime_ns for name in untouched}


def change_randomly(rng, top):
    directories = [top, *sorted(p for p in top.rglob("*") if p.is_dir() and not p.is_symlink())]
    path, other = (rng.choice(directories) / rng.choice("abcd") for _ in range(2))
    changes = [path.mkdir, path.unlink, lambda: shutil.rmtree(path), lambda: path.rename(other), lambda: os.link(path, other),
               lambda: path.write_bytes(rng.randbytes(rng.choice((0, 10, 5000, 200000)))), lambda: change_in_place(path, 3, rng.randbytes(4)),
               lambda: path.symlink_to(rng.choice("abcd")), lambda: path.chmod(rng.randrange(0o7777))]
    if path.is_symlink():
        path.unlink()
    with contextlib.suppress(OSError):  # the change does not apply to this type of file
        rng.choice(changes)()


@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 8))])
def test_the_copy_follows_random_changes(trees, seed):
    rng = random.Random(seed)
    for step in range(60):
        for _ in range(40):
            change_randomly(rng, trees.source)
        if step % 25 == 24:
            trees.settle()
        trees.run(rng.choice(("copy", "finish")))
        trees.check()


def test_a_writer_that_was_not_paused_is_noticed(trees):
    (trees.source / "a-large").write_bytes(os.urandom(32 * MIB))
    with subprocess.Popen(["sh", "-c", "while :; do echo >>busy; done"], cwd=trees.source) as writer:
        try:
            orca.wait_for((trees.source / "busy").exists)
            orca.wait_for(lambda: trees.run("finish") == CHANGED)
        finally:
            writer.kill()


def test_the_copy_reports_a_file_system_that_does_not_track_changes(trees):
    with tempfile.TemporaryDirectory(dir="/dev/shm") as top:
        for one, untracked in ((trees, "0"), (Trees(pathlib.Path(top)), "1")):
            (one.source / "file").write_text("data")
            one.run("copy")
            assert one.output.split()[2] == untracked


def test_a_copy_that_does_not_fit_leaves_the_disk_free(tmp_path):
    with small_disk(tmp_path / "disk", 128, "mkfs.ext4") as disk:
        trees = Trees(disk)
        (trees.source / "large").write_bytes(os.urandom(60 * MIB))
        assert trees.run("copy") == NO_SPACE and "free at least" in trees.output
        assert (trees.copy / "large").stat().st_blocks == 0
        assert trees.run("finish") == NO_SPACE and shutil.disk_usage(trees.source).free > 8 * MIB

        assert trees.run("abandon") == OK and not list(trees.copy.parent.iterdir())
        mark = trees.output
        assert trees.run("unchanged", mark) == OK
        change_in_place(trees.source / "large", 0, b"new")
        assert trees.run("unchanged", mark) == CHANGED


@pytest.mark.skipif("btrfs" not in pathlib.Path("/proc/filesystems").read_text(), reason="the kernel has no Btrfs")
def test_reflinks_need_no_space(tmp_path):
    with small_disk(tmp_path / "disk", 128, "mkfs.btrfs", "--mixed") as disk:
        trees = Trees(disk)
        (trees.source / "large").write_bytes(os.urandom(70 * MIB))
        trees.settle()
        change_in_place(trees.source / "large", MIB, b"new")
        os.truncate(trees.source / "large", 69 * MIB + 1)
        assert trees.run("finish") != NO_SPACE
        trees.check()


def test_changes_that_the_live_pass_defers_are_not_lost(trees):
    database = trees.source / "database"
    database.write_bytes(os.urandom(16 * MIB))
    trees.settle()

    change_in_place(database, 5000, b"few changes")
    trees.run("copy")
    trees.run("finish")
    trees.check()

    # Many changes would prolong the pause, so the live pass copies them.
    change_in_place(database, 0, os.urandom(8 * MIB))
    trees.run("copy")
    trees.check()

    # A file that becomes idle needs no pause, and must then be complete.
    change_in_place(database, 5000, b"last changes")
    trees.settle()
    trees.check()


def test_a_database_is_sealed_only_as_a_primary_and_rolled_back_only_with_a_new_image(tmp_path):
    def run(work):
        return subprocess.run([orca.BIN / "orca-agent", "snapshot", work, "-", tmp_path], capture_output=True, text=True, timeout=120, check=False)

    volume = tmp_path / "data@2+postgres"
    for name in ("data/global/pg_control", "data/standby.signal", "etcd/db-2/state.json"):
        (volume / name).parent.mkdir(parents=True, exist_ok=True)
        (volume / name).touch()
    assert "not the primary" in run("seal").stderr

    (volume / "data/standby.signal").unlink()
    refused = run("seal-for-rollback")
    assert refused.returncode == UNSUPPORTED and "Update the member image" in refused.stderr
    assert run("seal").returncode == OK and sorted(os.listdir(volume)) == ["data", "only-copy"]


def test_a_restored_member_gets_a_rollback_request_if_its_image_supports_that(trees):
    for volume in ("current", "outdated"):
        for name in ("data", "etcd"):
            (trees.copy.with_name(volume) / name).mkdir(parents=True)
    (trees.copy.with_name("current") / "supports-rollback").touch()

    assert trees.run("finish-restore") == OK
    assert (trees.copy.with_name("current") / "etcd").is_file() and (trees.copy.with_name("outdated") / "etcd").is_dir()
    assert (trees.copy.with_name("current") / "from-backup").exists()


def test_a_database_is_measured_without_the_other_volumes(trees):
    database = trees.source.with_name("pg@1+postgres")
    database.mkdir()
    (database / "table").write_bytes(os.urandom(MIB))
    (trees.source / "upload").write_bytes(os.urandom(4 * MIB))

    trees.run("copy")
    total, _, _, largest_database = map(int, trees.output.split())
    assert (total // MIB, largest_database // MIB) == (5, 1)


def test_a_watcher_recognizes_the_disk_that_the_agent_measures(tmp_path):
    def watch(argument):
        return subprocess.run([orca.BIN / "orca-agent", "snapshot", "watch", tmp_path, argument], timeout=60, check=False).returncode

    device = tmp_path.stat().st_dev
    assert [watch(f"0:{device}"), watch(f"0:{device + 1}"), watch("0")] == [SAME_DISK, OK, OK]
