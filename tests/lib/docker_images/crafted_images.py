"""Images that are put together by hand: with chosen layers and any architecture, as an archive of `docker save` or in a registry."""
import base64
import gzip
import hashlib
import http.client
import io
import json
import pathlib
import subprocess
import tarfile
import uuid
from typing import Any

from servers.registry import Registry

MANIFEST = "application/vnd.docker.distribution.manifest.v2+json"


def digest(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


def tar(files: dict[str, bytes]) -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            archive.addfile(entry, io.BytesIO(content))
    return out.getvalue()


def compress(content: bytes, how: str) -> bytes:
    if how == "zstd":
        return subprocess.run(["zstd", "-c"], input=content, stdout=subprocess.PIPE, check=True).stdout
    return gzip.compress(content, 1) if how == "gzip" else content


class Image:
    """busybox, and a layer for each of `layers` (path → content). Its command sleeps. No two have the same id."""

    def __init__(self, *layers: dict[str, bytes], architecture: str = "amd64") -> None:
        self.architecture = architecture
        self.layers = [tar({"busybox": pathlib.Path("/bin/busybox").read_bytes()}), *map(tar, layers)]
        self.config = json.dumps({"architecture": architecture, "os": "linux", "comment": str(uuid.uuid4()),
                                  "config": {"Cmd": ["/busybox", "sleep", "1000000"], "StopSignal": "SIGKILL"},
                                  "rootfs": {"type": "layers", "diff_ids": [digest(layer) for layer in self.layers]}}).encode()
        self.id = digest(self.config)

    def archive(self, tag: str, compression: str = "") -> bytes:
        files = {f"{number}/layer.tar": compress(layer, compression) for number, layer in enumerate(self.layers)}
        manifest = [{"Config": "config.json", "RepoTags": [tag], "Layers": list(files)}]
        return tar({**files, "config.json": self.config, "manifest.json": json.dumps(manifest).encode()})

    def load(self, tag: str) -> None:
        """Into the machine's Docker."""
        subprocess.run(["docker", "load"], input=self.archive(tag), stdout=subprocess.DEVNULL, check=True)


def publish(registry: Registry, tag: str, *images: Image) -> str:
    """Several images become an index. Returns the name that services write."""
    repository, version = tag.split(":")

    def send(method: str, path: str, body: bytes = b"", kind: str = "application/octet-stream") -> str:
        connection = http.client.HTTPConnection(registry.name, timeout=30)
        login = base64.b64encode(f"{registry.user}:{registry.password}".encode()).decode()
        connection.request(method, path, body=body, headers={"Authorization": f"Basic {login}", "Content-Type": kind})
        reply = connection.getresponse()
        assert reply.status in (201, 202), reply.read()
        return str(reply.headers["Location"]).removeprefix(f"http://{registry.name}")

    def blob(kind: str, content: bytes) -> dict[str, Any]:
        place = send("POST", f"/v2/{repository}/blobs/uploads/")
        send("PUT", f"{place}&digest={digest(content)}", content)
        return {"mediaType": kind, "digest": digest(content), "size": len(content)}

    def manifest(reference: str, kind: str, fields: dict[str, Any]) -> dict[str, Any]:
        content = json.dumps({"schemaVersion": 2, "mediaType": kind, **fields}).encode()
        send("PUT", f"/v2/{repository}/manifests/{reference}", content, kind)
        return {"mediaType": kind, "digest": digest(content), "size": len(content)}

    variants = [{**manifest(version, MANIFEST, {"config": blob("application/vnd.docker.container.image.v1+json", image.config),
                                                "layers": [blob("application/vnd.docker.image.rootfs.diff.tar.gzip", compress(layer, "gzip"))
                                                           for layer in image.layers]}),
                 "platform": {"os": "linux", "architecture": image.architecture}} for image in images]
    if len(images) > 1:
        manifest(version, "application/vnd.docker.distribution.manifest.list.v2+json", {"manifests": variants})
    registry.pushed.add(f"{registry.name}/{tag}")
    return f"{registry.name}/{tag}"
