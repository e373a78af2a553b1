"""A build on an engine without POST /session. A relay refuses that route, and passes HTTP/2 on to the gRPC server of the real engine."""
import contextlib
import os
import shutil
import socket
import socketserver
import threading

from orca import ROOT, Cluster


class Relay(socketserver.BaseRequestHandler):
    def handle(self):
        first = self.request.recv(65536)
        if b"/session HTTP/1.1" in first.partition(b"\r\n")[0]:
            self.request.sendall(b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n")
            return

        with socket.socket(socket.AF_UNIX) as engine:
            engine.connect("/var/run/docker.sock")
            if first.startswith(b"PRI * HTTP/2.0"):  # older engines serve gRPC only after an upgrade
                self.server.tunnels += 1
                engine.sendall(b"POST /grpc HTTP/1.1\r\nHost: docker\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 0\r\n\r\n")
                head = b""
                while not head.endswith(b"\r\n\r\n") and (byte := engine.recv(1)):
                    head += byte
            engine.sendall(first)
            threading.Thread(target=self.copy, args=(self.request, engine), daemon=True).start()
            self.copy(engine, self.request)

    @staticmethod
    def copy(source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)


def test_files_and_secrets_reach_buildkit_through_its_grpc_stream(tmp_path):
    work, path = tmp_path / "work", str(tmp_path / "docker.sock")
    work.mkdir()
    for program in (ROOT / "build/tests/image/app", "/bin/busybox"):
        shutil.copy(program, work)
    (work / "large").write_bytes(os.urandom(8 << 20))
    (work / "Dockerfile").write_text('FROM scratch\nCOPY app busybox large /bin/\n'
                                     'RUN --mount=type=secret,id=TOKEN ["/bin/busybox","cp","/run/secrets/TOKEN","/copy"]\nENTRYPOINT ["/bin/app"]\n')

    with socketserver.ThreadingUnixStreamServer(path, Relay) as relay:
        relay.daemon_threads, relay.tunnels = True, 0
        relay.socket.listen(128)
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        with Cluster(docker_socket=path) as c:
            c.ctl("secrets", "set", "TOKEN", "s3cret", "--project", "shop")
            c.write("shop", '[[service]]\nname = "web"\nport = 8080\ndomain = "web.test"\ndeploy = { min_ready = "0s" }\nbuild = { secrets = ["TOKEN"] }\n')
            c.ctl("-C", str(c.infra), "deploy", "--build", str(work), timeout=240)
            assert c.get("web.test", "/file?/copy").text == "s3cret"
        relay.shutdown()
        assert relay.tunnels == 1
