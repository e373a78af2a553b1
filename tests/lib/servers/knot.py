"""Knot, an authoritative DNS server, with one zone that takes signed updates (RFC 2136)."""
import base64
import os
import pathlib
import socket
import struct
import subprocess
import tempfile
import time


class Knot:
    """with Knot(address, "shop.test") as dns: …; [acme] needs dns.settings(), and the cluster's secret TSIG must be dns.secret. Every name of the
    zone has this address, also its name server ns.ZONE."""

    def __init__(self, address: str, zone: str, port: int = 8056) -> None:
        self.address, self.zone, self.port = address, zone, port
        self.server = f"{address}:{port}"
        self.secret = base64.b64encode(os.urandom(32)).decode()
        self.dir = tempfile.TemporaryDirectory(prefix="orca-knot-")

    def settings(self) -> str:
        variables = f'RFC2136_NAMESERVER = "{self.server}", RFC2136_TSIG_KEY = "orca", RFC2136_TSIG_ALGORITHM = "hmac-sha256.", RFC2136_TSIG_SECRET = "${{secrets.TSIG}}"'
        return f'dns_provider = "rfc2136"\ndns_env = {{ {variables} }}'

    def count(self, name: str, kind: int) -> int:
        """Of the records of this type."""
        labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.settimeout(1)
            client.sendto(struct.pack(">6H", 1, 0, 1, 0, 0, 0) + labels + struct.pack(">BHH", 0, kind, 1), (self.address, self.port))
            return int.from_bytes(client.recv(4096)[6:8], "big")

    def _serves(self) -> bool:
        try:
            return self.count(self.zone, 6) == 1  # SOA
        except OSError:
            return False

    def __enter__(self) -> "Knot":
        folder = pathlib.Path(self.dir.name)
        (folder / "zone").write_text(f"$ORIGIN {self.zone}.\n$TTL 1\n@ SOA ns ops 1 60 60 600 1\n@ NS ns\n" + "".join(f"{name} A {self.address}\n" for name in ("@", "ns", "*")))
        (folder / "knot.conf").write_text(f"""server:
  listen: {self.address}@{self.port}
  rundir: {folder}
database:
  storage: {folder}
key:
  - id: orca
    algorithm: hmac-sha256
    secret: {self.secret}
acl:
  - id: updates
    key: orca
    action: update
zone:
  - domain: {self.zone}
    file: {folder}/zone
    acl: updates
""")
        with open(folder / "log", "w") as log:
            self.process = subprocess.Popen(["/usr/sbin/knotd", "-c", str(folder / "knot.conf")], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        end = time.monotonic() + 30
        while not self._serves():
            if time.monotonic() > end or self.process.poll() is not None:
                said = (folder / "log").read_text()
                self.__exit__()
                raise AssertionError(f"knotd does not serve its zone: {said}")
            time.sleep(0.05)
        return self

    def __exit__(self, *_: object) -> None:
        self.process.terminate()
        self.process.wait(10)
        self.dir.cleanup()
