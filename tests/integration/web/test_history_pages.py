"""The morning after an incident: from a crash or a graph to the logs of that moment, and searches in the log history."""
import datetime
import json
import os
import signal
import urllib.parse

import pytest
from metrics_files import HOUR, seed_month
from orca import busybox_image, docker, wait_for
from web_page import HOSTILE, axe_findings, go, log_in

IMAGE = f"orca-test/history:{os.getpid()}"
TRACEBACK = "Traceback (most recent call last):"
CRASH_ONCE = f"""
if [ -e /crash ]; then busybox seq 100001 106000; exec sleep 1000; fi
until [ -e /crash ]; do sleep 0.1; done
echo '{TRACEBACK}' >&2; echo 'KeyError: {HOSTILE}' >&2; exit 1
"""


@pytest.fixture(scope="module")
def c(c):
    busybox_image(IMAGE, "sh", "sleep")
    yield c
    docker("rmi", "-f", IMAGE, check=False)


def deploy(c, project, script, extra=""):
    spec = f'[[service]]\nname = "app"\nimage = "{IMAGE}"\npull = "never"\nstop_signal = "KILL"\ndeploy.min_ready = "0s"\ncommand = {json.dumps(["sh", "-c", script])}\n'
    c.deploy(project, spec + extra, "-p", project)


def query(b):
    return dict(urllib.parse.parse_qsl(b.run("location.hash").partition("?")[2]))


def set_field(b, name, value, event):
    field = f"document.querySelector('[name={name}]')"
    wait_for(lambda: b.run(f"!!{field}"), message=name)
    b.run(f"{field}.value = {json.dumps(value)}; {field}.dispatchEvent(new Event('{event}'))")


def sees_the_crash(b):
    b.sees("Newer lines", TRACEBACK, "100001")
    assert HOSTILE in b.run("document.querySelector('.log-marker').previousSibling.innerText")


def test_a_crash_is_found_behind_6000_lines_and_a_deploy(b, c):
    deploy(c, "night", CRASH_ONCE)
    docker("exec", "-d", c.running("night/app")[0]["Id"], "sh", "-c", ": >/crash")
    wait_for(lambda: "106000" in c.ctl("logs", "night/app", "--tail", "1", check=False).stdout, 30, 0.2, "the output after the restart")
    log_in(b, c.token())

    b.click("Logs of night/app.1 at the crash")
    sees_the_crash(b)
    b.click("Newer lines")
    b.sees("100499")
    go(b, "service/night/app")
    b.click_on("[title='Logs at the last restart']")
    b.sees("Newer lines", TRACEBACK, "100001")

    deploy(c, "night", "echo fixed; exec sleep 1000")
    wait_for(lambda: len(c.containers("night/app")) == len(c.instances("app")) == 1, message="the crashed container is removed")
    assert c.api("GET", "/api/v1/crashes").json()["crashes"][0]["lines"] == []  # only the log history has them now
    go(b, "service/night/app")
    b.sees("1 of 1 ready", "exit code 1", "Last output", TRACEBACK)
    go(b, "events?project=night")
    b.click("Logs of night/app.1 at this event")
    sees_the_crash(b)

    go(b, "service/night/app/logs")
    b.sees("live", "fixed")
    b.fill("[type=search]", "traceback (most")
    b.sees("1 line\n", f"app.1 r1 n1 {TRACEBACK}")
    link = b.run("location.href")
    b.open("about:blank")
    b.open(link)
    b.sees("1 line\n", TRACEBACK)
    assert axe_findings(b) == []
    b.click_on(".log-line a")
    b.sees(TRACEBACK, HOSTILE)


@pytest.mark.long
def test_ranges_pages_and_patterns(b, c):
    deploy(c, "pages", "busybox seq 100001 102500; exec sleep 1000")
    b.call("Emulation.setTimezoneOverride", timezoneId="Asia/Tokyo")
    log_in(b, c.token())
    go(b, "service/pages/app/logs")
    b.sees("102500")

    set_field(b, "range", "1h", "change")
    for texts in (("The newest", "101501", "102500"), ("The newest", "100502", "101501")):
        b.sees(*texts)
        b.click("Older lines")
    b.sees("502 lines", "100001")
    assert "Older lines" not in b.text()

    b.fill("[type=search]", "^10000[1-3]$")
    b.sees("No lines found")
    b.click_on("[name=regex]")
    b.sees("3 lines", "100003")
    b.fill("[type=search]", "(")
    wait_for(lambda: b.run("!!document.querySelector('.notice.bad')"), message="an error about the pattern")
    assert "No lines found" not in b.text()
    b.errors[:] = [error for error in b.errors if "status of 400" not in error]

    set_field(b, "range", "live", "change")
    b.sees("live", "102500")
    set_field(b, "range", "custom", "change")
    set_field(b, "since", "2020-01-02T09:00:00", "input")
    wait_for(lambda: query(b)["since"] == "2020-01-02T00:00:00.000Z")
    set_field(b, "until", "2020-01-03T09:00:00", "input")
    b.sees("No lines found")
    assert axe_findings(b) == []


@pytest.mark.long
def test_a_spike_of_last_week_links_to_its_logs(b, c):
    deploy(c, "graph", "exec sleep 1000")
    spike = seed_month(c, "graph", "app")
    log_in(b, c.token())
    go(b, "service/graph/app/graphs")

    def selected_end():
        return datetime.datetime.fromisoformat(wait_for(lambda: query(b)["until"])).timestamp()

    b.click("7 days")
    b.click("peak 8")
    assert selected_end() == spike + HOUR

    b.run("history.back()")
    b.click("30 days")
    go(b, "service/graph/app/graphs?since=30d")
    b.sees("peak 8\n")
    assert axe_findings(b) == []
    start = datetime.datetime.fromisoformat(c.api("GET", "/api/v1/metrics/history?since=30d").json()["start"]).timestamp()
    box = b.run("document.querySelector('.u-over').getBoundingClientRect().toJSON()")
    near_spike = {"x": box["x"] + box["width"] * (spike - start) / (720 * HOUR) + 2, "y": box["y"] + 20}
    b.call("Input.dispatchMouseEvent", type="mouseMoved", **near_spike)
    for kind in ("mousePressed", "mouseReleased"):
        b.call("Input.dispatchMouseEvent", type=kind, button="left", clickCount=1, **near_spike)
    assert selected_end() == spike + HOUR
    b.sees("No lines found")


@pytest.mark.long
def test_a_gap_after_the_selected_time_is_reported(b, c):
    deploy(c, "gap", "busybox seq 100001 100200; exec sleep 1000")
    wait_for(lambda: c.ctl("logs", "gap/app", "--grep", "100200").stdout)
    c.kill("agent", signal.SIGSTOP)
    try:
        docker("rm", "-f", c.running("gap/app")[0]["Id"])
    finally:
        c.kill("agent", signal.SIGKILL)
    wait_for(lambda: c.ctl("logs", "gap/app", "--grep", "100200", check=False).stdout == "100200\n" * 2, 60, 0.3)

    log_in(b, c.token())
    go(b, "service/gap/app/logs?at=2020-01-01T00:00:00Z")
    b.sees("Newer lines", "Some lines may be missing")


@pytest.mark.long
def test_a_search_names_an_unreachable_node(b, c):
    worker = c.join("n2")
    deploy(c, "far", "echo from afar; exec sleep 1000", 'placement.node = "n2"\n')
    log_in(b, c.token())
    go(b, "service/far/app/logs?since=1h")
    b.sees("n2 from afar")
    assert "may be missing" not in b.text()

    worker.stop()
    b.click("Refresh")
    b.sees("The search failed", "node n2 is not connected")

    deploy(c, "near", "busybox seq 100001 101000; exec sleep 1000", 'placement.node = "n1"\n')
    go(b, "service/near/app/logs?since=1h")
    b.sees("101000", "Some lines may be missing")
    assert "n2" in b.run("document.querySelector('.notice.warning').innerText")


@pytest.mark.long
def test_a_finished_run_shows_its_whole_log(b, c):
    job = f'[[job]]\nname = "report"\nimage = "{IMAGE}"\npull = "never"\nschedule = "0 4 29 2 *"\ncommand = ["busybox", "seq", "100001", "100031"]\n'
    c.deploy("runs", job, "-p", "runs")
    assert "succeeded" in c.api("POST", "/api/v1/jobs/report/run?wait=true", timeout=60).text
    wait_for(lambda: not c.containers("runs/report"), 60)

    log_in(b, c.token())
    go(b, "job/runs/report")
    b.sees("31 lines", "100001", "100031")


@pytest.mark.long
def test_a_search_reports_expired_lines(b, c):
    deploy(c, "old", "echo ancient; exec sleep 1000")
    (c.infra / "cluster.toml").write_text('[cluster]\nname = "test"\n[logs]\nretention = "1s"\n')
    c.ctl("-C", str(c.infra), "deploy", "--no-wait")
    wait_for(lambda: '"expired"' in c.api("GET", "/api/v1/services/app/logs?project=old&events=true&since=1h").text, 30, 0.2, "the line expires")

    log_in(b, c.token())
    go(b, "service/old/app/logs?since=1h")
    b.sees("Some lines may be missing", "expired")


@pytest.mark.long
def test_a_search_works_without_the_history(b, c):
    deploy(c, "plain", "busybox seq 100001 103000; exec sleep 1000")
    (c.infra / "cluster.toml").write_text('[cluster]\nname = "test"\n[logs]\nretention = "0s"\n')
    c.ctl("-C", str(c.infra), "deploy", "--no-wait")
    wait_for(lambda: "disabled" in c.ctl("logs", "plain/app", "--since", "0s").stderr)

    log_in(b, c.token())
    go(b, "service/plain/app/logs?search=00007")
    b.sees("1 line\n", "100007", "log history is disabled")
