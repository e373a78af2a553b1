"""Images made of Debian's packages as this machine has installed them, with the libraries that they need and with busybox. That takes seconds."""
import io
import os
import pathlib
import platform
import re
import subprocess
import tarfile

LEFT_OUT = re.compile(r"/usr/share/(doc|man|lintian)/|/locale/(?!en/).*\.[mp]o$")
USERS = b"root:x:0:0::/:/bin/sh\nwww-data:x:33:33::/:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n"
GROUPS = b"root:x:0:\nwww-data:x:33:\nnogroup:x:65534:\n"


def output_of(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=True, timeout=60).stdout


def _is_elf(path: str) -> bool:
    with open(path, "rb") as file:
        return file.read(4) == b"\x7fELF"


def shared_libraries(files: list[str]) -> list[str]:
    """Prefers Debian's libraries. An image has no ld.so.cache, so its loader would miss others, such as a newer GCC's libstdc++."""
    listed = output_of("env", f"LD_LIBRARY_PATH=/lib/{platform.machine()}-linux-gnu", "ldd", *filter(_is_elf, files))

    # A run path of "$ORIGIN/." gives a library a second spelling, and Docker rejects duplicate entries.
    return sorted({str(pathlib.PurePath(path)) for path in re.findall(r"(/\S+\.so[.\d]*) \(", listed)})


def package_files(packages: tuple[str, ...], unused: re.Pattern[str] | None = None) -> list[str]:
    files = [path for path in output_of("dpkg", "-L", *packages).splitlines() if os.path.isfile(path) and not LEFT_OUT.search(path)]
    files = [path for path in files if not (unused and unused.search(path))]
    compiled = [f"{os.path.dirname(path)}/__pycache__/{os.path.basename(path)[:-3]}.cpython-311.pyc" for path in files if path.endswith(".py")]
    return sorted({*files, *filter(os.path.isfile, compiled), *shared_libraries(files), "/bin/busybox"})


def add_entry(tar: tarfile.TarFile, name: str, kind: bytes, mode: int, data: bytes = b"", target: str = "", owner: int = 0) -> None:
    info = tarfile.TarInfo(name)
    info.type, info.mode, info.size, info.linkname = kind, mode, len(data), target
    info.uid = info.gid = owner
    tar.addfile(info, io.BytesIO(data))


def package_image(tag: str, *packages: str, unused: re.Pattern[str] | None = None) -> str:
    """Their dependencies are not followed, but for libraries."""
    with subprocess.Popen(["docker", "import", "--change", "ENV PATH=/usr/sbin:/usr/bin:/bin", "-", tag], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as docker:
        with tarfile.open(fileobj=docker.stdin, mode="w|", dereference=True) as tar:
            for path in package_files(packages, unused):
                tar.add(path)
            for name in ("sh", "mkdir", "chown", "id", "cat", "sleep"):
                add_entry(tar, f"bin/{name}", tarfile.SYMTYPE, 0o777, target="busybox")
            add_entry(tar, "tmp", tarfile.DIRTYPE, 0o1777)
            add_entry(tar, "etc/passwd", tarfile.REGTYPE, 0o644, USERS)
            add_entry(tar, "etc/group", tarfile.REGTYPE, 0o644, GROUPS)
    assert docker.returncode == 0, f"docker import of {tag} has failed"
    return tag
