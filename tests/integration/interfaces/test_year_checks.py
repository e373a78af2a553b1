"""The checks of the simulated year (tests/year) find what they are meant to find."""
import pathlib
import subprocess
import sys

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "tests"))

from year import advice, checks, plan  # noqa: E402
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
