"""How a PostgreSQL primary handles Patroni's refusal of the restart that lowers its limits."""
import sys
import time
from unittest import mock

import pytest
from orca import ROOT

sys.path.insert(0, str(ROOT / "orcactl/templates/postgres/image"))

from orca_postgres import limits  # noqa: E402

MISMATCH = (503, "restart conditions are not satisfied")
RESTARTED = (200, "restarted successfully")


@pytest.fixture
def patroni(monkeypatch):
    monkeypatch.setattr(limits, "patroni", mock.Mock())
    monkeypatch.setattr(limits, "sql", lambda _: "0")
    monkeypatch.setattr(limits, "_patroni_has_loaded", lambda _: True)
    monkeypatch.setattr(limits.archive, "is_wanted", lambda: False)
    return limits.patroni


def lower():
    limits.lower(mock.Mock(parameters={}), time.monotonic() + limits.RESTART_WINDOW)


def test_the_request_is_repeated_until_patroni_completes_the_promotion(patroni):
    patroni.is_primary.return_value = True
    patroni.call.side_effect = [(503, "promote already in progress"), MISMATCH, RESTARTED]

    lower()
    assert patroni.call.call_count == 3


def test_a_demoted_member_does_not_repeat_the_request(patroni):
    patroni.is_primary.return_value = False
    patroni.call.side_effect = [MISMATCH, RESTARTED]

    with pytest.raises(limits.Failure, match="conditions are not satisfied"):
        lower()
