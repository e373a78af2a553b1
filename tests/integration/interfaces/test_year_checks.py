"""The checks of the simulated year (tests/year) find what they are meant to find."""
import pathlib
import re
import signal
import subprocess
import sys

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "tests"))

from year import advice, checks, images, plan  # noqa: E402
from year.ledger import Request, Status, Window, Write  # noqa: E402

WRITES = {"early": Write("1", 9, 10), "late": Write("2", 19, 20), "after": Write("3", 29, 30), "unanswered": Write("4", 39)}
STORED = {"early": "1", "late": "2", "after": "3"}


def without(name: str) -> dict[str, str]:
    return {key: digest for key, digest in STORED.items() if key != name}


def requests(failing: range, servers: tuple[str, ...] = ("n1", "n2")) -> list[Request]:
    """One request per second through n1 and n2 in turn. Only those through `servers` fail."""
    routes = [(second, f"n{second % 2 + 1}") for second in range(100)]
    return [Request("orders", server, second, second + 0.1, "502" if second in failing and server in servers else "") for second, server in routes]


def test_only_writes_in_the_loss_window_may_be_lost() -> None:
    window = Window(15, 25)
    assert not checks.lost_writes(WRITES, STORED, None)
    assert checks.lost_writes(WRITES, without("late"), None)
    assert not checks.lost_writes(WRITES, without("late"), window)
    assert checks.lost_writes(WRITES, without("early"), window)
    assert checks.lost_writes(WRITES, without("after"), window)
    assert "0 missing and 1 corrupt" in checks.lost_writes(WRITES, {**STORED, "early": "other"}, window)[0]


def test_writes_of_another_environment_are_found() -> None:
    assert not checks.foreign_writes(WRITES, {**STORED, "unanswered": "4"})
    assert checks.foreign_writes(WRITES, {**STORED, "preview": "5"})


def test_downtime_needs_an_allowance_and_stays_within_it() -> None:
    assert not checks.excess_downtime(requests(range(0)), {})
    assert checks.excess_downtime(requests(range(5, 6)), {})
    assert checks.excess_downtime(requests(range(5, 6)), {"posts": 30})
    assert not checks.excess_downtime(requests(range(5, 30)), {"orders": 30})
    assert checks.excess_downtime(requests(range(5, 40))[::-1], {"orders": 30})


def stalled(since: int, until: int) -> list[Request]:
    """The requests sent in this period succeed at its end."""
    return [request._replace(ended=until + 0.1) if since <= request.sent < until else request for request in requests(range(0))]


def test_downtime_through_one_server_counts() -> None:
    assert not checks.excess_downtime(requests(range(5, 30), ("n2",)), {"orders": 30})
    assert checks.excess_downtime(requests(range(5, 40), ("n2",)), {"orders": 30})


def test_a_server_is_not_down_while_it_gets_no_requests() -> None:
    seen = [request for request in requests(range(9, 82), ("n2",)) if request.server == "n1" or not 10 < request.sent < 80]
    assert not checks.excess_downtime(seen, {"orders": 10})


def test_a_stall_counts_as_downtime() -> None:
    assert not checks.excess_downtime(stalled(10, 25), {})
    assert "the response took 29 s" in checks.excess_downtime(stalled(10, 39), {})[0]
    assert checks.excess_downtime(stalled(10, 39), {"orders": 10})
    assert not checks.excess_downtime(stalled(10, 39), {"orders": 30})
    assert checks.excess_downtime(stalled(90, 119), {"orders": 10})


def test_held_requests_may_be_slow_but_must_not_fail() -> None:
    assert not checks.excess_downtime(stalled(10, 39), {}, {"orders"})
    assert checks.excess_downtime(requests(range(5, 6)), {}, {"orders"})


@pytest.mark.parametrize("error", ["", "timed out"])
def test_one_hanging_request_does_not_extend_an_outage(error: str) -> None:
    seen = requests(range(0))
    seen[10] = seen[10]._replace(ended=49, error=error)
    assert not checks.excess_downtime(seen, {"orders": 10})
    assert checks.excess_downtime(seen, {})


def test_the_restored_state_must_be_recent() -> None:
    assert not checks.outdated_state(100, 100.7, [], 5000)
    assert checks.outdated_state(99, 100.7, [], 5000)

    changes = [Window(200, 300), Window(4400, 4500)]
    assert not checks.outdated_state(100, 100, changes[:1], 1200)
    assert not checks.outdated_state(250, 100, changes, 5000)
    assert checks.outdated_state(100, 100, changes, 5000)


def test_only_the_signal_may_end_an_interrupted_command() -> None:
    assert not checks.failed_command(0, None, "")
    assert not checks.failed_command(0, signal.SIGINT, "")
    assert not checks.failed_command(-signal.SIGINT, signal.SIGINT, "")
    assert checks.failed_command(1, None, "refused")
    assert checks.failed_command(1, signal.SIGINT, "refused")
    assert checks.failed_command(-signal.SIGSEGV, signal.SIGINT, "")


def test_a_drill_fails_only_for_instances_with_volumes() -> None:
    passed = {"id": "1", "state": "succeeded", "error": ""}
    stuck = {"id": "1", "state": "failed", "error": "1 instance could not move, and 0 services became unavailable"}
    assert not checks.wrong_drill_result(passed, 0)
    assert not checks.wrong_drill_result(stuck, 1)
    assert checks.wrong_drill_result(passed, 1)
    assert checks.wrong_drill_result(stuck, 0)
    assert checks.wrong_drill_result({**stuck, "error": "1 instance could not move, and 1 service became unavailable"}, 1)


def test_a_running_service_must_have_left_the_failed_node() -> None:
    web = {"name": "web", "status": "running", "last_error": "", "replicas": 2}
    stale = [{"node": "n1", "ready": True}, {"node": "n2", "ready": True}]
    moved = [{"node": "n1", "ready": True}, {"node": "n2", "ready": False}, {"node": "n3", "ready": True}]
    assert not checks.not_rescheduled({"service": web, "instances": moved}, "n2")
    assert checks.not_rescheduled({"service": web, "instances": stale}, "n2")
    assert checks.not_rescheduled({"service": {**web, "status": "degraded"}, "instances": moved}, "n2")


def test_the_first_advice_determines_the_loss_window() -> None:
    failover, restore = "`orcactl volume failover wiki/data` activates it. ", "`orcactl backup restore wiki.web.2` restores it. "
    revert = "`orcactl volume revert wiki/data 1` lacks all data written after 1970-01-01 00:02 UTC. "
    output = "data written after 1970-01-01T00:03:00Z will be lost"
    assert advice.start_of_loss(failover + restore, output, 100, 200) == 180
    assert advice.start_of_loss(failover + restore, output, 100, 900) == 900 - advice.STANDBY_LAG_SECONDS
    assert advice.start_of_loss(restore + failover, "restored", 100, 200) == 100
    assert advice.start_of_loss(revert + restore, "reverted", 100, 200) == 120

    with pytest.raises(checks.Violation):
        advice.start_of_loss("`orcactl volume reset wiki/data`", "", 100, 200)


def test_the_packages_of_the_base_image_get_installed() -> None:
    group, = re.findall(r'^  year\) wanted="(.*?)"', (ROOT / "deploy/local/deps").read_text(), re.M)
    assert set(images.PYTHON_PACKAGES) <= set(group.split())


def test_status_must_notice_failing_clients() -> None:
    outage = requests(range(10, 80))
    assert not checks.false_health(outage, [Status(35, True, ""), Status(60, False, ""), Status(85, True, "")])
    assert checks.false_health(outage, [Status(60, True, "")])
    assert checks.false_health(requests(range(10, 80), ("n2",)), [Status(60, True, "")])


def test_an_outdated_or_silent_process_is_found() -> None:
    assert not checks.wrong_identity("web", {"release": "2"}, {"release": "2", "key": "1"})
    assert checks.wrong_identity("web", {"release": "2"}, {"release": "1"})
    assert checks.wrong_identity("web", {"release": "2"}, {})


def test_advice_is_taken_literally() -> None:
    text = "run `orcactl volume move VOLUME\n  NODE` first, or `orcactl volume reset shop/data`"
    assert advice.first_command(text, VOLUME="shop/data", NODE="n2") == "orcactl volume move shop/data n2"
    assert advice.time_after("written after", "data written after 1970-01-01T00:01:02.500Z will be lost") == 62.5

    for useless in (text, "the node is unreachable"):
        with pytest.raises(checks.Violation):
            advice.first_command(useless)


def test_the_seed_determines_a_plan_with_every_step() -> None:
    frequent = {"push": True, "preview": False, "power_cut": False}
    first = plan.plan_year(1, frequent)
    assert first == plan.plan_year(1, dict(reversed(frequent.items())))
    assert first != plan.plan_year(2, frequent)
    assert sorted(entry.step for entry in first) == ["power_cut", "preview", *["push"] * (1 + plan.REPEATS)]
    assert plan.parse_entries([str(entry) for entry in first], 7) == first


def test_the_earlier_faults_can_still_be_put_back() -> None:
    patches = sorted((ROOT / "tests/year/faults").glob("*.patch"))
    assert patches
    subprocess.run(["git", "apply", "--check", *patches], cwd=ROOT, check=True, timeout=30)
