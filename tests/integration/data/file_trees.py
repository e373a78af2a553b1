"""Compares and changes directory trees."""
import contextlib
import os
import pathlib
import stat
import subprocess
import tempfile
from collections.abc import Iterator


def described(top: pathlib.Path) -> dict[str, tuple[object, ...]]:
    found: dict[str, tuple[object, ...]] = {}
    inodes: dict[int, str] = {}
    for path in [top, *sorted(top.rglob("*"))]:
        st, name = path.lstat(), str(path.relative_to(top))
        content = path.read_bytes() if stat.S_ISREG(st.st_mode) else os.readlink(path) if stat.S_ISLNK(st.st_mode) else None
        attributes = {key: os.getxattr(path, key, follow_symlinks=False) for key in os.listxattr(path, follow_symlinks=False)}
        found[name] = (st.st_mode, st.st_uid, st.st_gid, st.st_mtime_ns, hash(content), attributes, inodes.setdefault(st.st_ino, name))
    return found


def change_in_place(path: pathlib.Path, at: int, data: bytes) -> None:
    """Keeps the size and the modification time."""
    before = path.stat()
    with open(path, "r+b") as f:
        f.seek(at)
        f.write(data)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


@contextlib.contextmanager
def small_disk(path: pathlib.Path, megabytes: int, *mkfs: str) -> Iterator[pathlib.Path]:
    """Mounts a new file system at the path."""
    path.mkdir(parents=True)
    with tempfile.NamedTemporaryFile() as image:
        image.truncate(megabytes << 20)
        subprocess.run([*mkfs, "-q", image.name], check=True)
        subprocess.run(["mount", "-o", "loop", image.name, path], check=True)
    try:
        yield path
    finally:
        if path.is_mount():
            subprocess.run(["umount", path], check=True)
