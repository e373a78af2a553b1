"""How often a PostgreSQL replica with paused WAL replay requests a restart."""
import sys
from unittest import mock

from orca import ROOT

sys.path.insert(0, str(ROOT / "orcactl/templates/postgres/image"))

from orca_postgres import member  # noqa: E402


def test_a_refused_restart_is_retried_after_a_pause(monkeypatch):
    clock = mock.Mock(return_value=0)
    restart = mock.Mock(side_effect=member.Failure("refused"))
    monkeypatch.setattr(member, "time", mock.Mock(monotonic=clock))
    monkeypatch.setattr(member.etcd, "Etcd", mock.Mock())
    monkeypatch.setattr(member.limits, "follow_primary", restart)
    replica = member.Member(mock.Mock())

    for second in range(60):
        clock.return_value = second
        replica.tend_replica({"xlog": {"paused": True}})

    assert restart.call_count == 4
