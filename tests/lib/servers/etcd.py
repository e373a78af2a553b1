"""An etcd for tests: with Etcd("127.1.2.3", tls=True) as etcd: etcd.start(); etcd.toml() is what node.toml needs."""
import pathlib
import shutil
import subprocess
import tempfile

from certificates import Authority


class Etcd:
    """One member. tls: its clients and it have certificates of its own authority."""

    def __init__(self, address, tls=False):
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="orca-test-"))
        self.address = address
        self.pem = f"{self.dir}/{address}" if tls else None
        self.client = f"http{'s' if tls else ''}://{address}:2379"
        self.process = None
        if tls:
            Authority(self.dir).issue(address)

    def toml(self):
        text = f'\n[store]\nbackend = "etcd"\nendpoints = ["{self.client}"]\n'
        return text + (f'ca = "{self.dir}/ca.pem"\ncert = "{self.pem}.pem"\nkey = "{self.pem}.key"\n' if self.pem else "")

    def start(self):
        peer = f"http://{self.address}:2380"
        tls = ["--client-cert-auth", "--trusted-ca-file", self.dir / "ca.pem", "--cert-file", f"{self.pem}.pem", "--key-file", f"{self.pem}.key"] if self.pem else []
        self.process = subprocess.Popen(
            ["etcd", "--data-dir", self.dir / "data", "--listen-client-urls", self.client, "--advertise-client-urls", self.client, "--listen-peer-urls", peer,
             "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}", "--max-txn-ops", "20000",
             "--max-request-bytes", "10485760", *tls],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def stop(self):
        if self.process:
            self.process.terminate()
            self.process.wait()
            self.process = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()
        shutil.rmtree(self.dir, ignore_errors=True)
