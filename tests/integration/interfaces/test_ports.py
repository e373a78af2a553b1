"""Parallel tests get distinct ports below the ephemeral range."""
import pathlib
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from servers import ports
from servers.ports import free_port


def allocate_pairs_in_a_process(count):
    script = f"from ports import free_port; print(*(free_port(2) for _ in range({count})))"
    output = subprocess.check_output([sys.executable, "-B", "-c", script], cwd=pathlib.Path(ports.__file__).parent, timeout=60)
    return [int(first) + offset for first in output.split() for offset in (0, 1)]


def test_processes_get_different_ports_below_the_ephemeral_range():
    with ThreadPoolExecutor(4) as pool:
        allocated = set().union(*pool.map(allocate_pairs_in_a_process, [50] * 4))

    assert len(allocated) == 400
    assert max(allocated) < int(pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])


@pytest.mark.parametrize("kind", [socket.SOCK_STREAM, socket.SOCK_DGRAM], ids=["tcp", "udp"])
def test_a_port_in_use_is_skipped(monkeypatch, tmp_path, kind):
    first = free_port(3)
    monkeypatch.setattr(ports, "PORTS", range(first, first + 3))
    monkeypatch.setattr(ports, "COUNTER", tmp_path / "counter")

    with socket.socket(socket.AF_INET, kind) as taken:
        taken.bind(("127.0.0.2", first + 1))
        assert [free_port() for _ in range(3)] == [first, first + 2, first]
        with pytest.raises(RuntimeError, match="cannot allocate 2 consecutive ports"):
            free_port(2)
