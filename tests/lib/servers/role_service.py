"""A service with roles that a test gives and takes, and clients whose sockets lie in a container: for one machine or several."""
import contextlib
import ctypes
import pathlib
import select
import socket
import time
from collections.abc import Iterator
from typing import Optional

from container_probe import service
from orca import wait_for
from systemd_node import SystemdNode, host_docker

APPLETS = ("sh", "cat", "sleep", "hostname", "httpd", "nc", "mkdir", "test", "nslookup", "touch")
PORT = 5432
CLONE_NEWNET = 0x40000000
# It greets with its host name, and returns what it gets. After SIGTERM it goes on while /www/lingers exists.
SERVER = (f"mkdir -p /www; touch /www/ready; httpd -p 8008 -h /www; nc -ll -p {PORT} -e sh -c 'hostname; exec cat' & "
          "trap 'while test -e /www/lingers; do sleep 0.1; done; exit' TERM; wait")
ROLES = """
[[service.roles]]
name = "db"
path = "/primary?full=yes"
port = 8008
[[service.roles]]
name = "db-read"
exec = ["test", "-e", "/www/replica"]
"""
_libc = ctypes.CDLL(None, use_errno=True)


def database(image: str, more: str) -> str:
    keys = f'port = {PORT}\naliases = ["main"]\nreadiness = {{ path = "/ready", port = 8008, interval_secs = 1, failure_threshold = 1 }}\n{more}{ROLES}'
    return service(image, "db", keys, SERVER).replace('stop_grace = "0s"', 'stop_grace = "60s"')


def _enter(fd: int) -> None:
    if _libc.setns(fd, CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "setns")


class Container:
    def __init__(self, process: str) -> None:
        """process: the folder of its first process, /proc/PID."""
        self.process = pathlib.Path(process)
        self.hostname = (self.process / "root/etc/hostname").read_text().strip()

    def set(self, file: str, present: bool = True) -> None:
        path = self.process / "root/www" / file
        if present:
            path.write_text("yes\n")
        else:
            path.unlink(missing_ok=True)

    def socket(self) -> socket.socket:
        """A socket stays in the network name space in which it was made."""
        with open("/proc/thread-self/ns/net", "rb") as own, open(self.process / "ns/net", "rb") as other:
            _enter(other.fileno())
            try:
                return socket.socket()
            finally:
                _enter(own.fileno())

    def sessions(self) -> int:
        """Established connections to its PORT."""
        lines = [line.split() for file in ("tcp", "tcp6") for line in (self.process / "net" / file).read_text().splitlines()[1:]]
        return sum(fields[1].endswith(f":{PORT:04X}") and fields[3] == "01" for fields in lines)


def process_of(node: SystemdNode, pid: int = 1) -> str:
    return f"/proc/{host_docker('inspect', '-f', '{{.State.Pid}}', node.container)}/root/proc/{pid}"


def container(node: SystemdNode, name: str) -> Container:
    """The container of the service shop/NAME on a machine."""
    pid = wait_for(lambda: [found[2] for full, found in node.containers().items() if f".shop.{name}." in full], 60, every=0.2)[0]
    return Container(process_of(node, pid))


class Session:
    def __init__(self, sock: socket.socket, address: str, port: int = PORT, timeout: float = 5) -> None:
        self.sock = sock
        sock.settimeout(timeout)
        try:
            sock.connect((address, port))
            self.server = sock.recv(100).decode().strip()
        except OSError:
            sock.close()
            raise
        sock.settimeout(10)

    def works(self) -> bool:
        self.sock.sendall(b"ping\n")
        return self.sock.recv(100) == b"ping\n"

    def wait_for_reset(self, timeout: float = 60) -> None:
        """It sends nothing meanwhile."""
        with contextlib.closing(self.sock):
            assert select.select([self.sock], [], [], timeout)[0], f"the connection to {self.server} is still open"
            try:
                data = self.sock.recv(100)
            except ConnectionResetError:
                return
            raise AssertionError(f"the connection to {self.server} got {data!r}, and no reset")


def who_answers(sock: socket.socket, address: str, port: int = PORT, timeout: float = 5) -> Optional[str]:
    """The server's host name; "": the connection was refused; None: no answer."""
    try:
        session = Session(sock, address, port, timeout)
    except ConnectionError:
        return ""
    except OSError:
        return None
    session.sock.close()
    return session.server


def address_in(nslookup_output: str) -> str:
    return nslookup_output.split("Name:")[1].split()[2] if "Name:" in nslookup_output else ""


@contextlib.contextmanager
def timed(what: str) -> Iterator[None]:
    began = time.monotonic()
    yield
    print(f"{what}: {time.monotonic() - began:.2f} s")
