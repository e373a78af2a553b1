"""A PostgreSQL member with the leader lock is ready only if its server is running and out of recovery."""
import sys

import pytest
from orca import ROOT

sys.path.insert(0, str(ROOT / "orcactl/templates/postgres/image"))

from orca_postgres import patroni  # noqa: E402


@pytest.mark.parametrize("state, role, ready", [
    ("running", "primary", True), ("unknown", "primary", True), ("running", "replica", False), ("unknown", "promoted", False),
    ("starting", "primary", False), ("restarting", "primary", False), ("stopped", "primary", False), ("crashed", "primary", False)])
def test_the_leader_lock_is_not_enough(monkeypatch, state, role, ready):
    monkeypatch.setattr(patroni, "call", lambda _: (200, {"state": state, "role": role}))
    assert (patroni.why_not_ready() == "") == ready
