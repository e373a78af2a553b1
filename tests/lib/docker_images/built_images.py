"""What is in an image, for comparisons."""
import hashlib
import io
import json
import subprocess
import tarfile
from typing import Any


def _docker(*args: str) -> bytes:
    return subprocess.run(["docker", *args], capture_output=True, check=True, timeout=120).stdout


def files_of(image: str) -> dict[str, tuple[str, str, bytes]]:
    """Maps each path to its mode ("0644"), its owner ("0:0"), and its contents, the hash of large ones, or a link's target."""
    container = _docker("create", "--entrypoint", "/none", image).decode().strip()
    try:
        archive = _docker("export", container)
    finally:
        _docker("rm", "-v", container)
    found = {}
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        for member in tar:
            file = tar.extractfile(member) if member.isfile() or member.islnk() else None
            data = file.read() if file else b"-> " + member.linkname.encode() if member.issym() else b"(folder)"
            found[member.name] = (f"{member.mode & 0o7777:04o}", f"{member.uid}:{member.gid}", data if len(data) < 4096 else hashlib.sha256(data).digest())
    return found


def configuration_of(image: str) -> dict[str, Any]:
    [found] = json.loads(_docker("image", "inspect", image))
    return {key: found[key] for key in ("Config", "Architecture", "Os")}
