"""A server with its own small disk, which can fill up, and which loses unsynced writes in a power cut."""
import errno
import fcntl
import os
import pathlib
import struct
import subprocess

from orca import wait_for
from systemd_node import SystemdNode

DISK_SIZE = 12 << 30
LOOP_MAJOR = 7
EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH = 0x8004587D, 2


def run(*command: object) -> str:
    return subprocess.run([str(word) for word in command], check=True, stdout=subprocess.PIPE, text=True, timeout=300).stdout


class Disk:
    """An ext4 file system in a sparse file. Filling it only reserves blocks, so the host's disk does not fill."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path, self.image = path, path.with_suffix(".img")

    def create(self) -> None:
        self.path.mkdir(parents=True)
        run("truncate", "-s", DISK_SIZE, self.image)
        run("mkfs.ext4", "-q", "-m", "0", self.image)
        self.mount()

    def mount(self) -> None:
        run("mount", "-o", "loop,noinit_itable", self.image, self.path)

    def unmount(self) -> None:
        if self.path.is_mount():
            run("umount", "--lazy", self.path)
        wait_for(lambda: not run("losetup", "--associated", self.image), 120, every=0.2, message=f"{self.image} is released")

    def drop_unsynced_writes(self) -> None:
        """The file system rejects all I/O until it is mounted again."""
        directory = os.open(self.path, os.O_RDONLY)
        try:
            if not self.path.is_mount() or os.major(os.fstat(directory).st_dev) != LOOP_MAJOR:
                raise RuntimeError(f"{self.path} is not a mounted disk image")
            fcntl.ioctl(directory, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_NOLOGFLUSH))
        finally:
            os.close(directory)

    def fill(self) -> None:
        """Takes all free space, including any that was freed since the last call."""
        if not self.path.is_mount():
            raise RuntimeError(f"{self.path} is not a mounted disk image")

        with open(self.path / "filler", "ab") as filler:
            size = 1 << 30
            while size >= 4096:
                try:
                    os.posix_fallocate(filler.fileno(), os.fstat(filler.fileno()).st_size, size)
                except OSError as error:
                    if error.errno != errno.ENOSPC:
                        raise
                    size //= 2

    def free(self) -> None:
        (self.path / "filler").unlink()


class Server(SystemdNode):
    """Docker's and orca's data are on the disk. /mnt/backups and /mnt/archive stand for network storage."""

    def __init__(self, name: str, directory: pathlib.Path) -> None:
        self.disk = Disk(directory / "disks" / name)
        self.journal = directory / "journals" / f"{name}.log"
        self.is_on = False

        local = [f"{self.disk.path}/{part}:/var/lib/{part}" for part in ("docker", "orca")]
        shared = [f"{directory}/storage/{part}:/mnt/{part}" for part in ("backups", "archive")]
        super().__init__(name, [*local, *shared], keeps_address=True)

    def create(self) -> None:
        self.disk.create()
        self.__enter__()
        self.is_on = True

    def save_journal(self) -> None:
        """Appends the entries since the last call. The journal itself does not survive a power cut."""
        if not self.is_on:
            return

        self.journal.parent.mkdir(exist_ok=True)
        with open(self.journal, "a", encoding="utf-8") as file:
            print(self.sh("journalctl -o short-iso-precise --cursor-file /run/saved-journal", check=False), file=file)

    def lose_power(self) -> None:
        self.cut_network()
        self.save_journal()
        self.disk.drop_unsynced_writes()
        self.cut_power()
        self.is_on = False

    def boot(self) -> None:
        wait_for(self.is_off, 60, every=0.2, message=f"{self.name} is off")
        self.disk.unmount()
        self.disk.mount()
        self.power_on()
        self.is_on = True

    def destroy(self) -> None:
        self.save_journal()
        self.__exit__()
        self.is_on = False
        self.disk.unmount()
        self.disk.image.unlink(missing_ok=True)
