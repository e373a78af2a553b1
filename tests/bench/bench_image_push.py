"""What a second `orcactl image push` sends of an image with one changed layer: all bytes to the API, as a ratio to that layer in gzip."""
import gzip
import json
import os
import pathlib
import socket
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))

from docker_images.crafted_images import Image  # noqa: E402
from figures import table  # noqa: E402
from orca import BIN, Cluster, docker  # noqa: E402

BASE_BYTES = 50 << 20


class CountingRelay:
    """Passes connections on to the API, and counts what clients send."""

    def __init__(self, target):
        self.target, self.sent = target, 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            client = self.listener.accept()[0]
            server = socket.create_connection(self.target)
            threading.Thread(target=self.copy, args=(client, server, True), daemon=True).start()
            threading.Thread(target=self.copy, args=(server, client, False), daemon=True).start()

    def copy(self, source, to, counts):
        while data := source.recv(1 << 16):
            if counts:
                self.sent += len(data)
            to.sendall(data)
        to.shutdown(socket.SHUT_WR)


def main():
    tag, base = f"orca-test/bench-push:{os.getpid()}", {"base": os.urandom(BASE_BYTES)}
    program = pathlib.Path("/usr/bin/python3").read_bytes()  # compresses as real layers do; other builds of Python differ in size
    images, pushes = [Image(base, {"app": program + bytes([version])}) for version in range(2)], []
    try:
        with Cluster() as cluster:
            relay = CountingRelay((cluster.address, cluster.ports["api"]))
            env = {**cluster.env, "ORCA_URL": f"http://127.0.0.1:{relay.listener.getsockname()[1]}", "ORCA_TOKEN": cluster.token()}
            for image in images:
                image.load(tag)
                before, began = relay.sent, time.monotonic()
                subprocess.run([BIN / "orcactl", "image", "push", tag, "-p", "shop"], env=env, stdout=subprocess.DEVNULL, check=True)
                pushes.append((relay.sent - before, time.monotonic() - began))
    finally:
        docker("rmi", "-f", *(image.id for image in images), check=False)
    layer = len(gzip.compress(images[1].layers[-1], 6))
    table("orcactl image push", ["", "bytes sent", "seconds"], [[name, str(sent), f"{seconds:.2f}"] for name, (sent, seconds) in zip(("first", "second"), pushes)])
    print(f"  the second push sends {pushes[1][0] / layer:.3f} times the changed layer, which has {layer} bytes in gzip (aim: 1.1)")
    return {"first_bytes": pushes[0][0], "second_bytes": pushes[1][0], "layer_bytes": layer, "ratio": pushes[1][0] / layer, "aim_ratio": 1.1}


if __name__ == "__main__":
    print(json.dumps(main(), indent=2))
