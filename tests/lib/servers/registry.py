"""Debian's docker-registry on loopback, with a user and a password."""
import base64
import hashlib
import http.client
import json
import pathlib
import socket
import subprocess
import tempfile

import bcrypt
from orca import docker, wait_for
from servers.ports import free_port


def htpasswd_line(user: str, password: str) -> str:
    """The registry accepts only bcrypt. The cost is the lowest, because it verifies the hash at every request."""
    return f"{user}:{bcrypt.hashpw(password.encode(), bcrypt.gensalt(rounds=4)).decode()}\n"


class Registry:
    """with Registry() as r: image = r.push('shop/api:1', 'orca-test/app:1')"""

    user, password = "orca", "se?cret>>~"

    def __init__(self):
        self.dir = tempfile.TemporaryDirectory(prefix="orca-registry-")
        self.pushed = set()
        folder = pathlib.Path(self.dir.name)
        self.name = f"127.0.0.1:{free_port()}"
        (folder / "htpasswd").write_text(htpasswd_line(self.user, self.password))
        (folder / "config.yml").write_text(f"""version: 0.1
storage: {{ filesystem: {{ rootdirectory: {folder}/data }} }}
http: {{ addr: "{self.name}" }}
auth: {{ htpasswd: {{ realm: test, path: {folder}/htpasswd }} }}
""")
        self.process = subprocess.Popen(["docker-registry", "serve", str(folder / "config.yml")], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_for(lambda: socket.create_connection(tuple(self.name.split(":")), timeout=1).close() or True)
        subprocess.run(["docker", "--config", self.dir.name, "login", "-u", self.user, "--password-stdin", self.name], input=self.password.encode(), check=True,
                       capture_output=True)

    def push(self, tag, image):
        """Pushes a local image under this tag, and removes the tag here, so that nodes have to pull it."""
        name = f"{self.name}/{tag}"
        docker("tag", image, name)
        docker("--config", self.dir.name, "push", "--quiet", name)
        docker("rmi", name)
        self.pushed.add(name)
        return name

    def push_artifact(self, tag, layers):
        """Pushes an artifact that has these layers, each (media type, bytes), as `oras push` does."""
        name, version = tag.split(":")

        def send(method, path, body=b"", kind="application/octet-stream"):
            connection = http.client.HTTPConnection(self.name, timeout=10)
            login = base64.b64encode(f"{self.user}:{self.password}".encode()).decode()
            connection.request(method, path, body=body, headers={"Authorization": f"Basic {login}", "Content-Type": kind})
            reply = connection.getresponse()
            assert reply.status in (201, 202), reply.read()
            return reply.headers["Location"]

        def blob(kind, content):
            digest = "sha256:" + hashlib.sha256(content).hexdigest()
            place = send("POST", f"/v2/{name}/blobs/uploads/").removeprefix(f"http://{self.name}")
            send("PUT", f"{place}{'&' if '?' in place else '?'}digest={digest}", content)
            return {"mediaType": kind, "digest": digest, "size": len(content)}

        manifest = {"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "config": blob("application/vnd.oci.empty.v1+json", b"{}"),
                    "layers": [blob(*layer) for layer in layers]}
        send("PUT", f"/v2/{name}/manifests/{version}", json.dumps(manifest).encode(), manifest["mediaType"])
        return f"oci://{self.name}/{tag}"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(10)
        for name in self.pushed:
            docker("rmi", "-f", name, check=False)
        self.dir.cleanup()
