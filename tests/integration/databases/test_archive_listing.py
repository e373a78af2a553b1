"""How often a PostgreSQL primary lists its archive."""
import sys

from orca import ROOT

sys.path.insert(0, str(ROOT / "orcactl/templates/postgres/image"))

from orca_postgres import archive  # noqa: E402


def test_a_bucket_is_listed_twice_an_hour_and_a_directory_each_time(monkeypatch):
    def listings_in_an_hour(kind):
        monkeypatch.setenv("PGBACKREST_REPO1_TYPE", kind)
        listing = archive.Listing()
        calls.clear()
        for _ in range(360):
            now[0] += 10
            listing.get()
        listing.forget()
        listing.get()
        return len(calls) - 1

    calls, now = [], [0.0]
    monkeypatch.setenv("PGBACKREST_STANZA", "db")
    monkeypatch.setattr(archive, "backups", lambda: calls.append(1) or [])
    monkeypatch.setattr(archive, "time", type("Clock", (), {"monotonic": lambda: now[0]}))
    assert listings_in_an_hour("s3") == 2
    assert listings_in_an_hour("posix") == 360
