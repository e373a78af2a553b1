"""`orca-agent volume send` and `receive` with the real rsync, on two folders: what a round copies, and what it reports."""
import mmap
import os
import pathlib
import shutil
import subprocess
import tempfile
import threading
import time

import orca
import pytest
from file_trees import change_in_place, described

AGENT = str(orca.BIN / "orca-agent")
MIB = 1 << 20


class Pair:
    def __init__(self, top):
        self.source, self.target = top / "source/data", top / "target/data"
        self.source.mkdir(parents=True)
        self.target.mkdir(parents=True)
        self.mark, self.still, self.sent = "-", False, 0

    def _relay(self, reader, writer):
        while piece := os.read(reader.fileno(), 65536):
            self.sent += len(piece)
            writer.write(piece)
        writer.close()

    def round(self, kind="live"):
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "bufsize": 0}
        self.sent = 0
        with subprocess.Popen([AGENT, "volume", "receive", self.target.parent], **pipes) as receiver, \
                subprocess.Popen([AGENT, "volume", "send", self.source.parent, kind, self.mark], **pipes) as sender:
            back = threading.Thread(target=self._relay, args=(receiver.stdout, sender.stdin))
            back.start()
            self._relay(sender.stdout, receiver.stdin)
            back.join()
            said = sender.stderr.read().decode() + receiver.stderr.read().decode()
        assert (sender.returncode, receiver.returncode) == (0, 0), said
        self.mark, word = said.split("orca-round: ")[1].split()
        self.still = word == "still"

    def settle(self):
        """After this round, only what changes from now on counts as changed."""
        orca.wait_for(lambda: self.round() or self.still, every=0.5, message="a round in which nothing has changed")

    def check(self):
        assert described(self.target) == described(self.source)


@pytest.fixture
def pair():
    """On the file system of volumes: /tmp and /var/tmp may be on a tmpfs or an overlay, where every file counts as changed."""
    with tempfile.TemporaryDirectory(dir=orca.docker("info", "-f", "{{.DockerRootDir}}") + "/tmp") as top:
        yield Pair(pathlib.Path(top))


def test_a_round_copies_what_sizes_and_times_do_not_show(pair):
    s = pair.source
    (s / "large").write_bytes(os.urandom(8 * MIB))
    for name in ("same", "mapped", "linked", "gone", "kind", "line\nbreak", "a/file", "b/file"):
        (s / name).parent.mkdir(exist_ok=True)
        (s / name).write_bytes(os.urandom(4096))
        os.utime(s / name, ns=(1, 1))
    os.link(s / "linked", s / "linked-too")
    os.symlink("/etc/passwd", s / "link")
    os.mkfifo(s / "fifo")
    os.chown(s / "same", 1234, 5678)
    os.chmod(s / "same", 0o6750)
    os.setxattr(s / "same", "user.colour", b"red")
    os.chown(s, 999, 999)
    with open(s / "holes", "wb") as f:
        f.write(os.urandom(MIB))
        f.truncate(32 * MIB)
    with open(s / "mapped", "r+b") as f, mmap.mmap(f.fileno(), 0) as mapped:
        mapped[:5] = b"first"
        pair.settle()
        pair.check()
        assert (pair.target / "holes").stat().st_blocks * 512 < 2 * MIB
        mapped[:6] = b"second"  # the same page again, which sets no time while it is dirty
        change_in_place(s / "large", 7 * MIB, b"new")
        change_in_place(s / "holes", 0, bytes(MIB // 2))
        change_in_place(s / "same", 0, b"new")
        change_in_place(s / "line\nbreak", 0, b"new")
        os.removexattr(s / "same", "user.colour")
        (s / "linked-too").unlink()
        (s / "linked-too").write_bytes(os.urandom(4096))
        (s / "gone").unlink()
        (s / "kind").unlink()
        (s / "kind").mkdir()
        for old, new in (("a", "c"), ("b", "a"), ("c", "b")):
            (s / old).rename(s / new)
        pair.round("paused")
        pair.check()
    assert pair.still and pair.sent < MIB


def test_a_directory_that_replaces_another_and_gains_an_entry_is_copied(pair):
    s = pair.source
    for name in ("live/deep/file", "next/deep/file", "uploads/file"):
        (s / name).parent.mkdir(parents=True)
        (s / name).write_bytes(os.urandom(4096))
        os.utime(s / name, ns=(1, 1))
    pair.settle()

    copied = (pair.target / "uploads/file").stat().st_ctime_ns
    (s / "journal").touch()
    (s / "uploads/new").mkdir()
    pair.round("paused")
    assert (pair.target / "uploads/file").stat().st_ctime_ns == copied, "new entries alone are no rename"

    (s / "live").rename(s / "previous")
    (s / "next").rename(s / "live")
    (s / "live/lock").touch()
    pair.round("paused")
    pair.check()


@pytest.mark.long
def test_a_round_leaves_unchanged_files_alone_and_reports_a_writer(pair):
    (pair.source / "large").write_bytes(os.urandom(8 * MIB))
    for number in range(5000):  # the scan reaches the busy file only after further writes
        (pair.source / f"idle-{number}").touch()
    busy = pair.source / "folder/busy"
    busy.parent.mkdir()
    pair.settle()
    written = (pair.target / "large").stat().st_ctime_ns
    ending = threading.Event()

    def write():
        while not ending.wait(0.001):
            change_in_place(busy, 0, time.ctime().encode())

    busy.write_bytes(bytes(100))
    writer = threading.Thread(target=write)
    writer.start()
    try:
        for kind in ("live", "paused"):
            pair.round(kind)
            assert not pair.still
    finally:
        ending.set()
        writer.join()
    assert (pair.target / "large").stat().st_ctime_ns == written
    pair.mark = pair.mark.split(".")[0] + ".1.0"  # of another boot
    change_in_place(pair.target / "large", 0, b"damage")
    pair.round()
    pair.check()


def test_a_link_in_the_copy_leads_the_receiver_nowhere(pair):
    outside = pair.target.parents[1] / "outside"
    outside.mkdir()
    (outside / "file").write_text("not of the volume")
    before = described(outside)
    os.symlink(outside, pair.target / "folder")
    (pair.source / "folder").mkdir()
    (pair.source / "folder/file").write_text("of the volume")
    pair.round()
    pair.check()
    assert described(outside) == before


def test_files_of_an_earlier_copy_are_not_sent_again(pair):
    (pair.source / "large").write_bytes(os.urandom(8 * MIB))
    basis = pair.target.parents[1] / "basis"
    shutil.copytree(pair.source, basis / "data")
    change_in_place(pair.source / "large", MIB, b"new")
    subprocess.run([AGENT, "volume", "prefill", pair.target.parent, basis], check=True)
    pair.round()
    pair.check()
    assert pair.sent < MIB


def sums(root, *before):
    """The lines, and the bytes that were read for them."""
    for work in (*before, "sums"):
        with subprocess.Popen([AGENT, "volume", work, root.parent, root.parent.with_suffix(".sums")], stdout=subprocess.PIPE) as tool:
            lines = sorted(tool.stdout.read().splitlines())
            os.waitid(os.P_PID, tool.pid, os.WEXITED | os.WNOWAIT)
            read = int(pathlib.Path(f"/proc/{tool.pid}/io").read_text().split()[1])
        assert tool.returncode == 0
    return lines, read


def test_checksums_that_were_read_ahead_hide_no_change(pair):
    for name in ("written", "mapped", "one/same", "two/same"):
        (pair.source / name).parent.mkdir(exist_ok=True)
        (pair.source / name).write_bytes(os.urandom(4096))
    (pair.source / "large").write_bytes(os.urandom(16 * MIB))
    with open(pair.source / "mapped", "r+b") as f, mmap.mmap(f.fileno(), 0) as mapped:
        mapped[0:4] = b"once"
        pair.round()
        before, read = sums(pair.source, "read-ahead")
        assert len(before) == 5 and before == sums(pair.target)[0] and read < 4 * MIB
        mapped[0:4] = b"more"
    change_in_place(pair.source / "written", 100, b"changed")
    for old, new in (("one", "three"), ("two", "one"), ("three", "two")):
        (pair.source / old).rename(pair.source / new)
    after, read = sums(pair.source)
    assert [line.split()[2] for line in set(after) & set(before)] == [b"data/large"] and read < 4 * MIB
    pair.round()
    assert after == sums(pair.target)[0]
