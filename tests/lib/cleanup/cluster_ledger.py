"""Records the clusters that a test process creates, so that a later run can remove what they left in Docker.

Docker has about 30 address pools, so a few networks left by each run eventually fail every test on the machine. Only recorded clusters are
removed, because the machine may also run a real one. A process holds a lock on its ledger until it exits."""
import fcntl
import functools
import os
import pathlib
import uuid
from collections.abc import Callable
from typing import TextIO

DIRECTORY = pathlib.Path(f"/var/tmp/orca-test-clusters-{os.getuid()}")  # survives a reboot, as Docker's networks do


@functools.cache
def _own_ledger(directory: pathlib.Path) -> TextIO:
    directory.mkdir(mode=0o700, exist_ok=True)
    draft = directory / f"{uuid.uuid4().hex}.new"
    ledger = draft.open("a", buffering=1)
    fcntl.flock(ledger, fcntl.LOCK_EX)
    draft.rename(draft.with_suffix(".ids"))
    return ledger


def record(cluster_id: str, directory: pathlib.Path = DIRECTORY) -> None:
    print(cluster_id, file=_own_ledger(directory))


def remove_abandoned(remove: Callable[[set[str]], None], directory: pathlib.Path = DIRECTORY) -> None:
    """Calls `remove` with the clusters of each process that has exited."""
    for path in directory.glob("*.ids"):
        try:
            ledger = path.open()
        except FileNotFoundError:  # another run removed it
            continue

        with ledger:
            try:
                fcntl.flock(ledger, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                continue

            remove(set(ledger.read().split()))
            path.unlink(missing_ok=True)
