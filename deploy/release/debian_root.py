"""Debian packages of any architecture, unpacked into a directory. They come from this machine's APT sources, and no maintainer script runs."""
import dataclasses
import getpass
import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Iterable

LIBRARY_DIRECTORIES = ("usr/lib/*-linux-gnu", "lib/*-linux-gnu")


def output(*command: str | pathlib.Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, env={**os.environ, "LC_ALL": "C"}).stdout


@dataclasses.dataclass(frozen=True, order=True)
class Package:
    name: str
    version: str
    architecture: str
    source: str
    depends: str

    FORMAT = "${Package}\t${Version}\t${Architecture}\t${source:Package}\t${Depends}"

    @classmethod
    def of_file(cls, deb: pathlib.Path) -> "Package":
        return cls(*output("dpkg-deb", "--show", "--showformat", cls.FORMAT, deb).split("\t"))

    @classmethod
    def installed_owner(cls, path: str) -> "Package":
        name = output("dpkg-query", "--search", os.path.realpath(path)).split(": ")[0]
        return cls(*output("dpkg-query", "--show", "--showformat", cls.FORMAT, name).split("\t"))

    def requirements(self) -> list[tuple[str, str]]:
        """For each dependency, the name of its first alternative and its complete text."""
        texts = [text.strip() for text in self.depends.split(",") if text.strip()]
        return [(re.split(r"[ :(]", text)[0], text) for text in texts]

    def libraries(self) -> list[str]:
        return [name for name, _ in self.requirements() if name.startswith(("lib", "zlib"))]


class Apt:
    """Keeps the package lists and downloads in a cache directory."""

    def __init__(self, architecture: str, cache: pathlib.Path) -> None:
        self.archives = cache / "archives"
        for directory in (cache / "lists/partial", self.archives / "partial"):
            directory.mkdir(parents=True, exist_ok=True)
        (cache / "status").touch()

        settings = {
            "Dir::State": cache, "Dir::State::status": cache / "status", "Dir::Cache": cache, "APT::Architecture": architecture,
            "APT::Architectures": architecture, "APT::Sandbox::User": getpass.getuser(), "Debug::NoLocking": 1,
        }
        self.options = [f"-o{name}={value}" for name, value in settings.items()]
        output("apt-get", "-qq", *self.options, "update")

    def download(self, names: Iterable[str]) -> list[pathlib.Path]:
        """Returns the files of these packages and of all their dependencies."""
        install = ["apt-get", "-qq", *self.options, "install", "-y", "--no-install-recommends", *sorted(set(names))]
        output(*install, "--download-only")
        planned = re.findall(r"^Inst ([^ :]+)\S* \((\S+) .*\[(\w+)\]\)", output(*install, "--simulate"), re.M)
        return [self.archives / f"{name}_{version.replace(':', '%3a')}_{architecture}.deb" for name, version, architecture in sorted(planned)]


class Root:
    """Records which package each file came from."""

    def __init__(self, path: pathlib.Path, debs: Iterable[pathlib.Path]) -> None:
        self.path = path
        self.owners: dict[pathlib.Path, Package] = {}
        shutil.rmtree(path, ignore_errors=True)
        path.mkdir(parents=True)

        for deb in debs:
            package = Package.of_file(deb)
            for name in output("dpkg-deb", "--vextract", deb, path).splitlines():
                if not name.endswith("/"):
                    self.owners[path / name] = package

    def resolve(self, path: pathlib.Path) -> pathlib.Path:
        """Follows symbolic links, whose absolute targets are inside the root."""
        while path.is_symlink():
            target = os.readlink(path)
            path = self.path / target[1:] if target.startswith("/") else path.parent / target
        return pathlib.Path(os.path.normpath(path))

    def find_library(self, name: str) -> pathlib.Path:
        for directory in LIBRARY_DIRECTORIES:
            for path in self.path.glob(f"{directory}/{name}"):
                return self.resolve(path)
        raise SystemExit(f"release: no unpacked package contains {name}")

    def libraries_of(self, programs: Iterable[pathlib.Path]) -> dict[str, pathlib.Path]:
        """All shared libraries that the programs load, directly or indirectly, by soname."""
        found: dict[str, pathlib.Path] = {}
        pending = list(programs)
        while pending:
            for name in re.findall(r"\(NEEDED\).*\[(.*)\]", output("readelf", "--dynamic", pending.pop())):
                if name not in found:
                    found[name] = self.find_library(name)
                    pending.append(found[name])
        return found
