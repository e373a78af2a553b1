"""The metrics history outlasts crashes, damaged files, a full disk and the replacement of every master."""
import datetime
import errno
import subprocess
import time

import pytest
from masters import THREE, Master, stores, three_masters
from metrics_files import GAP_AGES, HOUR, SPIKE, seed_month
from orca import APP, Cluster, wait_for
from web_page import token_of

WEB = f'[[service]]\nname = "web"\nimage = "{APP}"\npull = "never"\ndeploy.min_ready = "0s"\n'
MONTH = "service=shop/web&metric=cpu&since=29d&peaks=true"
RECENT = "service=shop/web&metric=memory"


@pytest.fixture
def c():
    with Cluster() as cluster:
        cluster.deploy("shop", WEB)
        yield cluster


def history(master, query, **options):
    return master.api("GET", f"/api/v1/metrics/history?{query}", **options).json()


def points(master, query, field="values", after=0, before=float("inf")):
    """The known values by Unix time."""
    body = history(master, query)
    start = int(datetime.datetime.fromisoformat(body["start"]).timestamp())
    known = {start + i * body["interval"]: value for series in body["series"] for i, value in enumerate(series[field]) if value is not None}
    return {at: value for at, value in known.items() if after <= at < before}


def seeded_peaks(master, spike):
    return points(master, MONTH, "peaks", spike - 500 * HOUR, spike + 90 * HOUR)


def crash(c):
    pid = c.kill("apiserver")
    wait_for(lambda: c.pid("apiserver") != pid, message="a new API server")
    c.wait_healthy()


def test_a_month_survives_a_crash_but_not_its_service(c):
    spike = seed_month(c, "shop", "web")
    directory = c.run / "state/apiserver/metrics"
    month = seeded_peaks(c, spike)
    assert len(month) == 590 - len(GAP_AGES) and month[spike] == SPIKE and points(c, MONTH)[spike] <= 2
    assert [history(c, f"since={since}")["interval"] for since in ("1h", "24h", "7d", "30d")] == [15, 300, HOUR, HOUR]

    outsider = token_of(c, "viewer", "blog", "--project", "blog")
    hidden = history(c, MONTH, token=outsider)
    assert hidden["series"] == [] and hidden["warnings"] == history(c, "service=shop/absent", token=outsider)["warnings"]
    for query in (MONTH, "node=n1&metric=memory", "project=shop&service=web", "metric=requests_rate"):
        assert history(c, query)["warnings"] == [], query
    for query, expected in (("until=1h", "until"), ("metric=typo", "cpu_percent"), ("node=n1&metric=requests_rate", "Unknown metric"),
                            ("node=" + "n" * 600, "Unknown node"), ("service=typo", "No service"), ("node=n1&service=web", "combined")):
        [warning] = history(c, query)["warnings"]
        assert expected in warning, query

    damaged = directory / "1h-10"
    damaged.write_bytes(damaged.read_bytes()[:500])
    crash(c)
    remaining = seeded_peaks(c, spike)
    assert remaining.items() <= month.items() and len(remaining) == len(month) - 24
    assert "checksum mismatch" in c.log("apiserver")

    c.ctl("rm", "shop/web", "--purge", "--yes")
    c.ctl("undelete", "shop/web")
    assert seeded_peaks(c, spike) == remaining

    old_files = {file: file.read_bytes() for file in directory.glob("1h-??")}
    assert c.api("DELETE", "/api/v1/services/web?project=shop&purge=true").status == 200
    c.deploy("shop", WEB)
    assert seeded_peaks(c, spike) == {}

    # A master that was down during the deletion still has these files.
    c.stop()
    for file, content in old_files.items():
        file.write_bytes(content)
    c.start()
    assert seeded_peaks(c, spike) == {}


@pytest.mark.long
def test_samples_taken_on_a_full_disk_are_saved_later(c):
    directory = c.run / "state/apiserver/metrics"
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=256k", "tmpfs", directory], check=True, timeout=30)
    try:
        with pytest.raises(OSError) as full:
            (directory / "filler").write_bytes(bytes(1 << 20))
        assert full.value.errno == errno.ENOSPC

        since = time.time()
        assert "No space left on device" in wait_for(lambda: history(c, RECENT)["warnings"], 45, 0.5)[0]
        unsaved = wait_for(lambda: points(c, RECENT, after=since), 45, 0.5)
        (directory / "filler").unlink()
        wait_for(lambda: not history(c, RECENT)["warnings"] and points(c, RECENT, after=max(unsaved) + 30), 60, 0.5, "saving resumes")

        crash(c)
        assert unsaved.items() <= points(c, RECENT).items()
        restarted = time.time()
        wait_for(lambda: points(c, RECENT, after=restarted), 45, 0.5)
        assert min(points(c, RECENT, after=since).values()) > 0
    finally:
        subprocess.run(["umount", "--lazy", directory], check=True, timeout=30)


@pytest.mark.long
@pytest.mark.timeout(400)
def test_masters_fill_their_gaps_and_can_all_be_replaced(c):
    spike = seed_month(c, "shop", "web")
    month = seeded_peaks(c, spike)
    first, second, third = three_masters(c)
    query = "node=n1&metric=memory"

    third.kill()
    down = time.time()
    wait_for(lambda: len(points(second, query, after=down)) >= 2, 60, 0.5, "samples while m3 is down")
    up = time.time()
    third.start()

    def outage(master):
        return points(master, query, after=down, before=up)

    wait_for(lambda: outage(first) == outage(second) == outage(third), 90, 0.5, "all masters agree")
    missed = outage(third)
    assert len(missed) >= 2

    for old, name, successor in ((third, "m3", "m4"), (second, "m2", "m5"), (first, "n1", "m6")):
        wait_for(lambda old=old: sorted(stores(old)) == THREE, 30, message="three voting stores")
        c.ctl("master", "rm", name)
        old.kill()
        if old is first:
            c.address = c.workers[-1].address
        new = Master(c, c.join(successor, "--master"))
        wait_for(lambda new=new: seeded_peaks(new, spike) == month and outage(new) == missed, 30, 0.2, f"{successor} has the history")


@pytest.mark.long
def test_a_restart_neither_fires_nor_resolves_an_alert(c):
    rule = '[[observability.alerts.rules]]\nname = "{0}"\nof = "service"\nmetric = "memory"\n{0} = 1\nfor = "{1}"\n'
    (c.infra / "cluster.toml").write_text('[cluster]\nname = "test"\n' + rule.format("above", "1m") + rule.format("below", "15s"))
    c.deploy("shop", WEB)

    def alerts():
        return {alert["id"]: alert["since"] for alert in c.api("GET", "/api/v1/alerts").json()["alerts"] if alert["id"].startswith("rule-")}

    active = wait_for(lambda: list(found := alerts()) == ["rule-above.shop.web"] and found, 120, 0.5)
    crash(c)
    evaluated = time.time() + 40  # alerts pause for 30 seconds after a start
    wait_for(lambda: alerts() != active or points(c, RECENT, after=evaluated), 90, 0.5)
    assert alerts() == active
