"""A CycloneDX software bill of materials, read from the built packages, programs and web UI."""
import hashlib
import json
import pathlib
import re
import time
import urllib.parse
import uuid
from collections.abc import Iterable
from typing import Any

from debian_root import Package, output

Component = dict[str, Any]


def sha256(path: pathlib.Path) -> str:
    with open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def quote(text: str) -> str:
    return urllib.parse.quote(text, safe="/")


def library(purl: str, name: str, inclusion: str, **fields: Any) -> Component:
    """inclusion: compiled-in, bundled (shipped as separate files) or system (installed by apt)."""
    return {"type": "library", "bom-ref": purl, "purl": purl, "name": name, **fields, "properties": [{"name": "orca:inclusion", "value": inclusion}]}


def debian_library(package: Package, inclusion: str) -> Component:
    purl = f"pkg:deb/debian/{quote(package.name)}@{quote(package.version)}?arch={package.architecture}&upstream={quote(package.source)}"
    return library(purl, package.name, inclusion, version=package.version)


def compiled_in(program: pathlib.Path) -> list[Component]:
    """The Debian packages whose C files the program's debug information lists."""
    sources = re.findall(r"\] +(/usr/(?:share|include|lib)/\S+\.c)$", output("readelf", "--string-dump=.debug_line_str", program), re.M)
    return [debian_library(package, "compiled-in") for package in {Package.installed_owner(source) for source in sources}]


def web_libraries(build: pathlib.Path) -> list[Component]:
    """The npm packages that esbuild included in the web UI."""
    return [
        library(f"pkg:npm/{quote(one['name'])}@{one['version']}", one["name"], "compiled-in", version=one["version"], licenses=[{"expression": one["license"]}])
        for one in json.loads((build / "share/orca/web-packages.json").read_text())
    ]


def wasmtime(build: pathlib.Path) -> Component:
    version = (build / "wasmtime-version").read_text().strip()
    return library(f"pkg:pypi/wasmtime@{version}", "wasmtime", "bundled", version=version, licenses=[{"expression": "Apache-2.0 WITH LLVM-exception"}])


def nixpacks() -> Component:
    version = (pathlib.Path(__file__).parents[1] / "nixpacks/version").read_text().strip()
    return library(f"pkg:cargo/nixpacks@{version}", "nixpacks", "bundled", version=version, licenses=[{"expression": "MIT"}])


class Bill:
    def __init__(self, version: str, architecture: str, epoch: int, build: pathlib.Path) -> None:
        self.version, self.architecture, self.epoch, self.build = version, architecture, epoch, build
        self.components: dict[str, Component] = {}
        self.dependencies: dict[str, set[str]] = {"orca": set()}

    def add_package(self, package: Package, deb: pathlib.Path) -> None:
        own = [name for name, _ in package.requirements() if name.startswith("orca")]
        parts = [library(f"pkg:deb/debian/{quote(name)}", name, "system") for name, _ in package.requirements() if name not in own]

        for path in re.findall(r" \./(\S+)$", output("dpkg-deb", "--contents", deb), re.M):
            parts += self._parts_of_file(pathlib.PurePath(path))
        self._add_product(package.name, deb, own, parts)
        self.components[package.name]["properties"] = [{"name": "orca:depends", "value": package.depends}]

    def add_download(self, file: pathlib.Path, own: Iterable[Package], bundled: Iterable[Package]) -> None:
        self._add_product(file.name, file, [package.name for package in own], [debian_library(package, "bundled") for package in bundled])

    def write(self, target: pathlib.Path) -> None:
        components = [self.components[reference] for reference in sorted(self.components)]
        product = {"type": "application", "bom-ref": "orca", "name": "orca", "version": self.version, "description": f"orca for {self.architecture}"}
        document = {
            "bomFormat": "CycloneDX",
            "specVersion": "1.5",
            "serialNumber": uuid.uuid5(uuid.NAMESPACE_OID, json.dumps(components)).urn,
            "version": 1,
            "metadata": {"timestamp": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(self.epoch)), "component": product},
            "components": components,
            "dependencies": [{"ref": reference, "dependsOn": sorted(parts)} for reference, parts in sorted(self.dependencies.items())],
        }
        target.write_text(json.dumps(document, indent=1) + "\n")

    def _parts_of_file(self, path: pathlib.PurePath) -> list[Component]:
        if path.name == "libwasmtime.so":
            return [wasmtime(self.build)]
        if path.name == "nixpacks":
            return [nixpacks()]
        if str(path) == "usr/share/orca/web/index.html":
            return web_libraries(self.build)
        if str(path.parent) in ("usr/bin", "usr/libexec/orca"):
            return compiled_in(self.build / "bin" / path.name)
        return []

    def _add_product(self, name: str, file: pathlib.Path, own: list[str], parts: list[Component]) -> None:
        self.components[name] = {
            "type": "application", "bom-ref": name, "name": name, "version": self.version,
            "hashes": [{"alg": "SHA-256", "content": sha256(file)}], "licenses": [{"expression": "Apache-2.0"}],
        }
        self.components.update({part["bom-ref"]: part for part in parts})
        self.dependencies["orca"].add(name)
        self.dependencies[name] = {*own, *(part["bom-ref"] for part in parts)}
