"""Delays parts of a machine, as an overloaded server does."""
import contextlib
from collections.abc import Iterator

from systemd_node import Machine

NFT_DELAY = "/etc/nft-delay"
SLOW_NFT = f'#!/bin/sh\n[ ! -e {NFT_DELAY} ] || sleep "$(cat {NFT_DELAY})"\nexec /usr/sbin/nft "$@"\n'


@contextlib.contextmanager
def stopped(machine: Machine, unit: str) -> Iterator[None]:
    """Stops the main process of a systemd unit with SIGSTOP."""
    pid = int(machine.sh(f"systemctl show -p MainPID --value {unit}"))
    assert pid, f"{unit} is not running"
    machine.sh(f"kill -STOP {pid}")
    try:
        yield
    finally:
        machine.sh(f"kill -CONT {pid}")


@contextlib.contextmanager
def slow_nft(machine: Machine, seconds: float) -> Iterator[None]:
    """Each nft that is started meanwhile takes that much longer."""
    machine.run("sh", "-c", "[ -e /usr/local/sbin/nft ] || install -m 755 /dev/stdin /usr/local/sbin/nft", data=SLOW_NFT.encode())
    machine.sh(f"echo {seconds:.1f} >{NFT_DELAY}.new && chmod 644 {NFT_DELAY}.new && mv {NFT_DELAY}.new {NFT_DELAY}")
    try:
        yield
    finally:
        machine.sh(f"rm {NFT_DELAY}")
