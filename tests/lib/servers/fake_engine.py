"""An engine that describes itself as another one does, and passes everything else on to the machine's Docker.

The answers are those of the real ones: Docker 29 with its limit of versions and the containerd image store, Podman, rootless Docker.
"""
import json
import re
import socket
import socketserver
import tempfile
import threading

from orca import docker

VERSIONS = {
    "docker-19.03": {"Version": "19.03.15", "ApiVersion": "1.40", "MinAPIVersion": "1.12"},
    "docker-20.10": {"Version": "20.10.24", "ApiVersion": "1.41", "MinAPIVersion": "1.12"},
    "docker-29.0": {"Version": "29.0.0", "ApiVersion": "1.52", "MinAPIVersion": "1.44"},
    "podman": {"Version": "4.3.1", "ApiVersion": "1.41", "MinAPIVersion": "1.24", "Components": [{"Name": "Podman Engine", "Version": "4.3.1"}]},
}


class FakeEngine:
    """with FakeEngine("docker-29.0", containerd=True) as e: Agent(docker_socket=e.socket)"""

    def __init__(self, kind="docker-20.10", containerd=False, security=()):
        self.version, self.containerd, self.security = VERSIONS[kind], containerd, list(security)
        self.dir = tempfile.TemporaryDirectory(prefix="orca-engine-")
        self.socket = self.dir.name + "/docker.sock"
        self.asked = []  # (method, path) of each request
        self.connections = set()
        engine = self

        class Handler(socketserver.BaseRequestHandler):
            def handle(self):
                engine.connections.add(self.request)
                try:
                    engine.serve(self.request)
                except OSError:
                    pass  # one side has hung up
                finally:
                    engine.connections.discard(self.request)

        class Server(socketserver.ThreadingUnixStreamServer):
            daemon_threads = True
            request_queue_size = 64

        self.server = Server(self.socket, Handler)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()
        self.hang_up()
        self.dir.cleanup()

    def hang_up(self):
        """As a restart of the engine does: all connections end."""
        for connection in list(self.connections):
            try:
                connection.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass  # it has ended meanwhile

    def serve(self, client):
        head = b""
        while b"\r\n\r\n" not in head:
            got = client.recv(65536)
            if not got:
                return
            head += got
        head, rest = head.split(b"\r\n\r\n", 1)
        request, *headers = head.decode().split("\r\n")
        method, path, protocol = request.split(" ")
        self.asked.append((method, path))
        asked = re.match(r"/v1\.(\d+)(/.*)", path)
        if asked:
            refusal = self.refusal(int(asked[1]))
            if refusal:
                self.answer(client, 400, {"message": refusal})
                return
            path = asked[2]
        changed = self.changed(method, path)
        if changed is not None:
            self.answer(client, *changed)
            return
        if method == "POST" and path.startswith("/containers/create") and self.containerd:
            rest = self.created_from(client, headers, rest)
        headers = [h for h in headers if "upgrade" in h.lower() or not h.lower().startswith("connection:")]
        if not any("upgrade" in h.lower() for h in headers):
            headers.append("Connection: close")  # each request is looked at
        with socket.socket(socket.AF_UNIX) as real:
            real.connect("/run/docker.sock")
            real.sendall("\r\n".join([f"{method} /v1.41{path} {protocol}", *headers]).encode() + b"\r\n\r\n" + rest)
            back = threading.Thread(target=self.copy, args=(client, real), daemon=True)
            back.start()
            self.copy(real, client)

    @staticmethod
    def copy(source, to):
        try:
            while data := source.recv(65536):
                to.sendall(data)
            to.shutdown(socket.SHUT_WR)
        except OSError:
            pass  # one side has hung up

    def refusal(self, minor):
        newest, oldest = self.version["ApiVersion"], self.version["MinAPIVersion"]
        if minor > int(newest[2:]):
            return f"client version 1.{minor} is too new. Maximum supported API version is {newest}"
        if minor < int(oldest[2:]):
            return f"client version 1.{minor} is too old. Minimum supported API version is {oldest}, please upgrade your client to a newer version"
        return None

    def changed(self, method, path):
        """The status and the answer of what this engine answers by itself; None: Docker does."""
        if path == "/version":
            return 200, self.version
        if path == "/info":
            return 200, {"SecurityOptions": ["name=seccomp,profile=default", *self.security], "DockerRootDir": "/var/lib/docker", "Driver": "overlay2"}
        image = re.fullmatch(r"/images/(.+)/json", path)
        if method == "GET" and image and self.containerd:
            return self.containerd_image(image[1])
        return None

    @staticmethod
    def created_from(client, headers, body):
        """The engine behind knows a local image by its id only. The body keeps its length."""
        length = next(int(h.split(":")[1]) for h in headers if h.lower().startswith("content-length:"))
        while len(body) < length:
            body += client.recv(65536)
        return re.sub(rb'"[^"@]+@(sha256:[0-9a-f]{64})"', lambda m: (b'"' + m[1] + b'"').ljust(len(m[0])), body)

    @staticmethod
    def containerd_image(name):
        """There an image's id is the digest under which its tags are listed."""
        found = docker("image", "inspect", name.split("@")[0] if "@" in name else name, check=False)
        if found in ("", "[]"):
            return 404, {"message": f"No such image: {name}"}
        image = json.loads(found)[0]
        if "@" in name and not name.endswith("@" + image["Id"]):
            return 404, {"message": f"No such image: {name}"}
        image["RepoDigests"] = [tag.rsplit(":", 1)[0] + "@" + image["Id"] for tag in image["RepoTags"]]
        return 200, image

    @staticmethod
    def answer(client, status, body):
        text = json.dumps(body).encode()
        client.sendall(f"HTTP/1.1 {status} -\r\nContent-Type: application/json\r\nContent-Length: {len(text)}\r\nConnection: close\r\n\r\n".encode() + text)


__all__ = ["FakeEngine"]
