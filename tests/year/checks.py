"""The invariants, as pure functions. Each returns its violations."""
import itertools
import math
import time
from typing import Any, Collection, Iterable, Mapping, Sequence

from year.ledger import Request, Status, Window, Write

DETECTION_SECONDS = 30  # docs/cluster/failures.md: "A failure appears within 30 seconds"
SLOW_SECONDS = 20  # twice the longest pause in docs/services/standby.md, and less than the 30 seconds for which the proxy holds a request
UNOBSERVED_SECONDS = 10  # a server that gets no request for this long has left the load balancer
STATE_LAG_SECONDS = 15 * 60 + 300  # docs/reference/cluster-state.md, plus the duration of a cluster backup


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
    problem = first.error or f"the response took {first.ended - first.sent:.0f} s"
    return f"{len(run)} {first.stream} requests failed from {clock(first.sent)} to {clock(run[-1].sent)}, first through {first.server}: {problem}"


def _observed_periods(ordered: Sequence[Request]) -> list[list[Request]]:
    periods: list[list[Request]] = []
    for request in ordered:
        if not periods or request.sent - periods[-1][-1].sent > UNOBSERVED_SECONDS:
            periods.append([])
        periods[-1].append(request)
    return periods


def _downtimes(ordered: Sequence[Request], slow: float) -> list[tuple[list[Request], float]]:
    """The runs of failed or slow requests, with their durations. A stall lasts until its requests, or the next one, get a response."""
    def is_bad(request: Request) -> bool:
        return bool(request.error) or request.ended - request.sent > slow

    runs = [list(run) for _, run in itertools.groupby(ordered, is_bad)]
    downtimes = []
    for run, following in itertools.zip_longest(runs, runs[1:]):
        if not is_bad(run[0]):
            continue

        end = max(request.sent if request.error else request.ended for request in run)
        if following:
            end = min(end, following[0].ended)
        downtimes.append((run, end - run[0].sent))
    return downtimes


def _downtimes_of_stream(ordered: Sequence[Request], slow: float) -> list[tuple[list[Request], float]]:
    """Through all servers, and through each one alone."""
    downtimes = _downtimes(ordered, slow)
    for server in sorted({request.server for request in ordered}):
        for period in _observed_periods([request for request in ordered if request.server == server]):
            downtimes += _downtimes(period, slow)
    return downtimes


def excess_downtime(requests: Sequence[Request], allowed: Mapping[str, float], held: Collection[str] = ()) -> list[str]:
    """A stream without an allowance has no failed request, and no slow one unless it is `held`. Any other stream recovers in time."""
    violations = []
    for stream in sorted({request.stream for request in requests}):
        ordered = sorted((request for request in requests if request.stream == stream), key=lambda request: request.sent)
        for run, seconds in _downtimes_of_stream(ordered, math.inf if stream in held else SLOW_SECONDS):
            if stream not in allowed or seconds > allowed[stream]:
                violations.append(f"{_describe(run)} (down for {seconds:.0f} s, allowed: {allowed.get(stream, 0):.0f} s)")
    return list(dict.fromkeys(violations))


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


def outdated_state(saved: float, backed_up: float, changes: Iterable[Window], lost_at: float) -> list[str]:
    """The restored cluster state has the last requested backup, and every change for which an automatic backup was due.

    `saved` is rounded down to a second. Each change occurred at some time in its window."""
    required = {"the backup requested at": backed_up}
    due = [change.since for change in changes if lost_at - change.until > STATE_LAG_SECONDS]
    if due:
        required["a change made after"] = max(due)
    return [f"the state from {clock(saved)} lacks {what} {clock(moment)}" for what, moment in required.items() if saved < math.floor(moment)]


def failed_command(code: int, sent: int | None, output: str) -> list[str]:
    """A command succeeds, unless the signal that was `sent` terminates it."""
    if code == 0 or (sent and code == -sent):
        return []
    return [f"it exited with {code}:\n{output[-3000:]}"]


def wrong_drill_result(drill: Mapping[str, Any], pinned: int) -> list[str]:
    """A drill fails only for the `pinned` instances, which their volumes keep on the node."""
    expected = ("succeeded", "")
    if pinned:
        expected = ("failed", f"{pinned} instance{'' if pinned == 1 else 's'} could not move, and 0 services became unavailable")

    result = (drill["state"], drill["error"])
    return [] if result == expected else [f"{drill['id']} ended with {result} instead of {expected}"]


def not_rescheduled(detail: Mapping[str, Any], victim: str) -> list[str]:
    """A service runs all its replicas on other nodes. `detail` is the output of `orcactl inspect`.

    The status can still be `running` just after the failure, and the service's `nodes` include the victim until it returns or is removed."""
    service = detail["service"]
    if service["status"] != "running":
        return [f"{service['name']} is {service['status']}: {service['last_error']}"]

    ready = sum(1 for instance in detail["instances"] if instance["ready"] and instance["node"] != victim)
    return [] if ready >= service["replicas"] else [f"{service['name']} has {ready} of {service['replicas']} ready instances outside {victim}"]
