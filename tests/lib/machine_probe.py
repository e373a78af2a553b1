"""Looks into a test's machine and ends its processes within milliseconds; `docker exec` takes longer than most steps of an operation."""
import ctypes
import http.client
import json
import os
import pathlib
import signal
import socket
from typing import Any, Optional

from systemd_node import SystemdNode, host_docker

CLONE_NEWNET = 0x40000000
_libc = ctypes.CDLL(None, use_errno=True)


def _enter(fd: int) -> None:
    if _libc.setns(fd, CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "setns")


class MachineProbe:
    def __init__(self, machine: SystemdNode, token: str) -> None:
        self.machine, self.token = machine, token
        self.init = 0
        self.follow_boot()

    def follow_boot(self) -> None:
        self.init = int(host_docker("inspect", "-f", "{{.State.Pid}}", self.machine.container))

    def _socket(self) -> socket.socket:
        """A socket stays in the network name space in which it was made."""
        with open("/proc/thread-self/ns/net", "rb") as own, open(f"/proc/{self.init}/ns/net", "rb") as machines:
            _enter(machines.fileno())
            try:
                return socket.socket()
            finally:
                _enter(own.fileno())

    def get(self, path: str) -> Optional[Any]:
        """Of the machine's REST API. None: no answer, or an error."""
        connection = http.client.HTTPConnection("127.0.0.1", 6880)
        try:
            connection.sock = self._socket()
            connection.sock.settimeout(5)
            connection.sock.connect(("127.0.0.1", 6880))
            connection.request("GET", f"/api/v1{path}", headers={"Authorization": f"Bearer {self.token}"})
            answer = connection.getresponse()
            return json.load(answer) if answer.status == 200 else None
        except (OSError, http.client.HTTPException):
            return None
        finally:
            connection.close()

    def pids(self, program: str) -> list[int]:
        """Of the machine's own processes with this name, as the test's host numbers them."""
        space = os.readlink(f"/proc/{self.init}/ns/pid")
        found = []
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            try:
                if (process / "comm").read_text().strip() == program[:15] and os.readlink(process / "ns/pid") == space:
                    found.append(int(process.name))
            except OSError:  # it has ended
                continue
        return found

    def cut_power(self) -> None:
        os.kill(self.init, signal.SIGKILL)
        host_docker("wait", self.machine.container)
