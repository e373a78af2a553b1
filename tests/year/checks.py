"""The invariants, as pure functions. Each returns its violations."""
import itertools
import time
from typing import Iterable, Mapping, Sequence

from year.ledger import Request, Status, Window, Write

DETECTION_SECONDS = 30  # docs/cluster/failures.md: "A failure appears within 30 seconds"


class Violation(AssertionError):
    """orca has broken a promise."""


def require(check: str, violations: Sequence[str]) -> None:
    if violations:
        raise Violation(f"{check}: " + "\n  ".join(violations[:10]))


def clock(moment: float) -> str:
    return time.strftime("%H:%M:%S", time.gmtime(moment))


def lost_writes(writes: Mapping[str, Write], stored: Mapping[str, str], window: Window | None) -> list[str]:
    """Every write acknowledged outside the loss window is stored with its content."""
    lost = {}
    for name, write in writes.items():
        if write.acknowledged is None or stored.get(name) == write.digest:
            continue
        if window and window.since <= write.acknowledged and write.sent <= window.until:
            continue
        lost[name] = write.acknowledged

    if not lost:
        return []
    allowed = f"from {clock(window.since)} to {clock(window.until)}" if window else "empty"
    return [f"{len(lost.keys() - stored.keys())} missing and {len(lost.keys() & stored.keys())} corrupt, such as {min(lost)}, "
            f"acknowledged from {clock(min(lost.values()))} to {clock(max(lost.values()))}; the loss window is {allowed}"]


def foreign_writes(sent: Iterable[str], stored: Iterable[str]) -> list[str]:
    """Only the environment's own clients have written to it."""
    return [f"{name} was not sent here" for name in sorted(set(stored) - set(sent))]


def outages(requests: Iterable[Request]) -> list[list[Request]]:
    """The runs of consecutive failures."""
    ordered = sorted(requests, key=lambda request: request.sent)
    return [list(run) for failed, run in itertools.groupby(ordered, lambda request: bool(request.error)) if failed]


def _describe(run: Sequence[Request]) -> str:
    first = run[0]
    return f"{len(run)} {first.stream} requests failed from {clock(first.sent)} to {clock(run[-1].sent)}, first through {first.server}: {first.error}"


def excess_downtime(requests: Sequence[Request], allowed: Mapping[str, float]) -> list[str]:
    """A stream without an allowance has no failed request. Any other stream recovers in time."""
    violations = []
    for stream in sorted({request.stream for request in requests}):
        for run in outages(request for request in requests if request.stream == stream):
            if stream not in allowed or run[-1].sent - run[0].sent > allowed[stream]:
                violations.append(f"{_describe(run)} (allowed: {allowed.get(stream, 0):.0f} s)")
    return violations


def false_health(requests: Sequence[Request], statuses: Sequence[Status]) -> list[str]:
    """The cluster is not reported as healthy while a stream keeps failing, even through only one server."""
    violations = []
    for route in sorted({(request.stream, request.server) for request in requests}):
        for run in outages(request for request in requests if (request.stream, request.server) == route):
            wrong = [status for status in statuses if status.healthy and run[0].sent + DETECTION_SECONDS < status.asked < run[-1].sent]
            if wrong:
                violations.append(f"at {clock(wrong[0].asked)}, status said {wrong[0].summary!r}, but {_describe(run)}")
    return violations


def wrong_identity(process: str, expected: Mapping[str, str], seen: Mapping[str, object]) -> list[str]:
    """A process has the expected release and configuration."""
    return [f"{process} has {key} {seen.get(key)!r} instead of {value!r}" for key, value in expected.items() if seen.get(key) != value]
