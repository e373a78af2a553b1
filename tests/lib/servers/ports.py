"""Allocates ports for programs that a test starts later.

A port from bind(0) is not safe for that: until the program binds it, the kernel can assign it to another test or to an outgoing connection.
These ports are below Linux's ephemeral range. A user's test processes share one counter, so a port is reused only when the counter wraps."""
import fcntl
import os
import pathlib
import socket

PORTS = range(20100, 30000)
COUNTER = pathlib.Path(f"/var/tmp/orca-test-ports-{os.getuid()}")


def _is_free(port: int) -> bool:
    for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        with socket.socket(socket.AF_INET, kind) as probe:
            try:
                probe.bind(("", port))
            except OSError:
                return False

    return True


def free_port(count: int = 1) -> int:
    """Returns the first of `count` consecutive ports that are free for TCP and UDP on every IPv4 address."""
    with open(os.open(COUNTER, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600), "r+b") as counter:
        fcntl.flock(counter, fcntl.LOCK_EX)
        start = int.from_bytes(counter.read(2))

        for offset in range(len(PORTS)):
            index = (start + offset) % len(PORTS)
            ports = PORTS[index:index + count]
            if len(ports) == count and all(map(_is_free, ports)):
                counter.seek(0)
                counter.write((index + count).to_bytes(2))
                return ports[0]

    raise RuntimeError(f"cannot allocate {count} consecutive ports from {PORTS[0]} to {PORTS[-1]}: stop the programs that use them")
