"""When a member of a PostgreSQL may begin a new etcd or a new database."""
import random
import sys
import time

import pytest
from orca import ROOT

sys.path.insert(0, str(ROOT / "orcactl/templates/postgres/image"))

from orca_postgres import member  # noqa: E402
from orca_postgres.guards import EtcdState, Facts, etcd_can_be_copied, etcd_is_abandoned, plan_empty_etcd, plan_unknown_database  # noqa: E402
from orca_postgres.settings import Failure, parse_parameters  # noqa: E402

FOUNDERS = {"db-1": "a", "db-2": "b", "db-3": "c"}


def empty(number, nonce=None, data="none"):
    return Facts(f"db-{number}", EtcdState(nonce or FOUNDERS[f"db-{number}"]), data)


def started(number, healthy=True):
    return Facts(f"db-{number}", EtcdState(FOUNDERS[f"db-{number}"], "token", FOUNDERS), etcd_healthy=healthy)


def peers(second, third):
    return {"db-2": second, "db-3": third}


def test_a_new_etcd_needs_the_answer_of_every_member():
    assert plan_empty_etcd(empty(1), peers(empty(2), None)).why == "waiting for a response from db-3"
    assert plan_empty_etcd(empty(1), peers(empty(2), empty(3))).founders == FOUNDERS
    assert plan_empty_etcd(empty(1), {}).founders == {"db-1": "a"}


def test_a_founder_that_starts_late_takes_the_others_list():
    assert plan_empty_etcd(empty(1), peers(started(2, False), None)).founders == FOUNDERS


def test_a_member_that_has_lost_its_etcd_joins_as_a_new_one():
    assert plan_empty_etcd(empty(1, "lost"), peers(empty(2), started(3))).through.name == "db-3"
    assert plan_empty_etcd(empty(1, "lost"), peers(empty(2, "lost too"), started(3, False))).action == "wait"


def test_an_etcd_is_given_up_only_for_members_that_say_that_they_have_lost_it():
    assert etcd_is_abandoned(started(1), peers(empty(2, "lost"), empty(3, "lost")))
    assert not etcd_is_abandoned(started(1), peers(empty(2, "lost"), None))
    assert not etcd_is_abandoned(started(1), peers(empty(2), empty(3)))
    assert not etcd_is_abandoned(started(1), {})
    assert etcd_can_be_copied(peers(started(2), started(3))) and not etcd_can_be_copied(peers(started(2), started(3, False)))


def test_an_empty_member_creates_no_database_beside_one_that_may_exist():
    assert plan_unknown_database(empty(1), peers(empty(2), empty(3)), True).action == "create"
    assert plan_unknown_database(empty(1), peers(empty(2), empty(3)), False).action == "wait"
    for third in (None, empty(3, data="standby"), empty(3, data="primary")):
        assert plan_unknown_database(empty(1), peers(empty(2), third), True).action == "wait"


def test_without_etcd_only_the_one_former_primary_starts():
    assert plan_unknown_database(empty(1, data="primary"), peers(empty(2, data="standby"), empty(3)), True).action == "start"
    assert plan_unknown_database(empty(1, data="primary"), peers(empty(2, data="standby"), None), True).action == "wait"
    assert "accept" in plan_unknown_database(empty(1, data="primary"), peers(empty(2, data="primary"), empty(3)), True).why
    assert "accept" in plan_unknown_database(empty(1, data="standby"), peers(empty(2), empty(3)), True).why
    assert plan_unknown_database(empty(1, data="standby"), {}, True).action == "start"


def test_a_replica_that_was_not_restored_does_not_wait_for_restored_members():
    restored = [Facts(name, EtcdState(FOUNDERS[name]), "standby", rolling_back=True) for name in ("db-2", "db-3")]
    assert "accept" in plan_unknown_database(empty(1, data="standby"), peers(*restored), True).why
    assert "complete the data rollback" in plan_unknown_database(empty(1), peers(*restored), True).why


def test_empty_members_create_no_database_after_a_rollback(monkeypatch):
    monkeypatch.setattr(member.etcd, "Etcd", lambda _: None)
    monkeypatch.setattr(member.etcd, "knows_database", lambda _: False)
    first = member.Member(member.Settings("db", 1, 3, {}))
    first.facts, first.peers = lambda: empty(1), lambda: peers(empty(2), empty(3))
    assert first.plan_database().action == "create"

    monkeypatch.setenv("POSTGRES_ROLLED_BACK", "1")
    assert first.plan_database().action == "wait" and "db restore" in first.plan_database().why

    first.facts = lambda: empty(1, data="primary")
    assert first.plan_database().action == "start"


def test_a_slow_start_of_patroni_is_not_a_hang(monkeypatch):
    def is_live(status):
        monkeypatch.setattr(member.patroni, "call", lambda _: (status, ""))
        return not one.why_not_live()

    monkeypatch.setattr(member.etcd, "Etcd", lambda _: None)
    one = member.Member(None)
    one.patroni_process = object()
    one.patroni_startup_deadline = time.monotonic() + 100
    assert is_live(0) and is_live(200)
    assert not is_live(0)

    one.patroni_startup_deadline = time.monotonic() - 1
    assert not is_live(0)


def test_parameters_keep_their_values_and_lose_their_comments():
    assert parse_parameters("# a = 1\r\nb = x, y # z\r\n\nc=%p#%l") == {"b": "x, y", "c": "%p#%l"}

    generator = random.Random(1)
    for _ in range(1000):
        value = "".join(generator.choices("a '#=\\", k=generator.randrange(8)))
        quoted, comment = value.replace("'", "''"), generator.choice(["", "#", " # it's 'x'"])
        assert parse_parameters(f"name = '{quoted}'{comment}") == {"name": value}


@pytest.mark.parametrize("line", ["a", "a b = 1", "a = # x", "a = 'x # y", "a = 'x', 'y'"])
def test_a_malformed_parameter_is_rejected(line):
    with pytest.raises(Failure, match="POSTGRES_PARAMETERS has"):
        parse_parameters(line)
