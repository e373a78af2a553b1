"""Observes the applications after a step, and applies the checks."""
import time

from year import checks, team
from year.clients import Clients, fetch
from year.company import Company, eventually
from year.ledger import STATEFUL, STREAMS, Stream

RECOVERY_SECONDS = 900  # a new server first copies the images
ACTIVITY_SECONDS = 300


def wrong_sites(company: Company) -> list[str]:
    """Asks every server often enough to reach every replica."""
    state, violations = company.state, []
    shop = {"release": state.release, "key": state.api_key, "greeting": state.greeting}
    for server in state.dns * 4:
        violations += checks.wrong_identity("shop/web", shop, fetch(server, "shop.test", "/"))
        violations += checks.wrong_identity("blog/web", {"theme": state.theme}, fetch(server, "blog.test", "/"))
    return sorted(set(violations))


def wrong_help_site(company: Company, version: str) -> list[str]:
    return checks.wrong_identity("help", {"web": version, "worker": version}, fetch(company.state.dns[0], "help.test", "/"))


def _wrong_background_work(company: Company, since: float) -> list[str]:
    state, violations = company.state, []
    activity = fetch(state.dns[0], "shop.test", "/activity")
    for process in ("worker", "report"):
        seen = activity.get(process, {"at": 0})
        if seen["at"] < since:
            violations.append(f"shop/{process} has done no work since {checks.clock(since)}")
        violations += checks.wrong_identity(f"shop/{process}", {"release": state.release, "key": state.api_key}, seen)
    return violations


def _unhealthy(company: Company) -> list[str]:
    text = company.office.attempt("orcactl status", quiet=True).text
    return [] if text.startswith("Healthy") and "deploying" not in text else [text]


def _unreplicated_images(company: Company) -> list[str]:
    """`status` reports Healthy during image replication, but the next step may destroy the node with the only copy."""
    return [finding["text"] for finding in company.office.query("orcactl doctor")["findings"]
            if finding["check"] == "images" and "exists only on" in finding["text"]]


def _unserved(company: Company, since: float) -> list[str]:
    served = {(request.stream, request.server) for request in company.ledger.requests if request.sent > since and not request.error}
    return [f"no {stream.name} request succeeds through {server.name}" for stream in STREAMS for server in company.state.dns
            if (stream.name, server.name) not in served]


def _check_data(company: Company, stream: Stream) -> int:
    """Returns the number of writes that were lost within the window. Later steps do not expect those."""
    writes = company.ledger.writes[stream.name]
    before = writes.copy()
    stored = fetch(company.state.dns[0], stream.host, f"/{stream.name}")

    checks.require(f"acknowledged {stream.name} are present", checks.lost_writes(before, stored, company.ledger.losses.get(stream.name)))
    checks.require(f"production has only its own {stream.name}", checks.foreign_writes(writes.copy(), stored))

    lost = {name: write._replace(acknowledged=None) for name, write in before.items() if write.acknowledged and stored.get(name) != write.digest}
    writes.update(lost)
    return len(lost)


def audit(company: Company, clients: Clients) -> str:
    """Raises Violation, or returns a summary of the step's effect on clients."""
    state, ledger = company.state, company.ledger
    began = time.time()
    eventually("status becomes healthy", RECOVERY_SECONDS, lambda: _unhealthy(company))

    healthy = time.time()
    state.note_changes()
    state.dns[:] = state.servers
    eventually("clients succeed once status is healthy", checks.DETECTION_SECONDS, lambda: _unserved(company, healthy))
    checks.require("the expected release serves", wrong_sites(company))
    eventually("the worker and the cron job run", ACTIVITY_SECONDS, lambda: _wrong_background_work(company, began))
    eventually("the help site runs its latest commit", ACTIVITY_SECONDS, lambda: wrong_help_site(company, state.help_version))
    eventually("exactly the current colleagues have access", checks.DETECTION_SECONDS, lambda: team.wrong_access(company))
    eventually("images are replicated", RECOVERY_SECONDS, lambda: _unreplicated_images(company))

    clients.drain()
    lost = {stream.name: _check_data(company, stream) for stream in STATEFUL}
    requests = ledger.requests.copy()
    checks.require("status agrees with the clients", checks.false_health(requests, ledger.statuses.copy()))
    checks.require("downtime is within the documented limit", checks.excess_downtime(requests, ledger.downtime, ledger.held))

    del ledger.requests[:len(requests)]
    ledger.forget_step()
    failed = {stream.name: sum(1 for request in requests if request.error and request.stream == stream.name) for stream in STREAMS}
    effects = [f"{count} {name} {verb}" for verb, counts in (("failed", failed), ("lost", lost)) for name, count in counts.items() if count]
    slowest = max((request.ended - request.sent for request in requests if not request.error), default=0)
    return ", ".join([f"{len(requests)} requests", f"slowest {slowest:.1f} s", *effects])
