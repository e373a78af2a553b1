"""Log history: lines outlive their containers, are found exactly once, and stay within the disk budget."""
import collections
import concurrent.futures
import contextlib
import json
import os
import random
import select
import shutil
import signal
import subprocess
import time
import urllib.parse

import pytest

from agent_node import make_image
from orca import Cluster, docker, wait_for

IDLE = "while :; do sleep 1000 & wait; done"


def command(script):
    return json.dumps(["/bin/sh", "-c", script])


def service(script, name="web", extra="", on_stop=":"):
    script = f"trap '{on_stop}; exit 0' TERM; {script}; {IDLE}"
    return (f'[[service]]\nname = "{name}"\nimage = "{make_image()}"\ncommand = {command(script)}\nstop_grace = "60s"\n{extra}\n'
            '[service.deploy]\nmin_ready = "200ms"\n')


def configure(cluster, settings):
    (cluster.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[logs]\n{settings}\n')


def history_of(cluster):
    return cluster.run / "state/agent/log-history"


def search(cluster, name="web", **query):
    """Returns the lines, and the kinds of the notes."""
    response = cluster.api("GET", f"/api/v1/services/{name}/logs?events=true&history=true&{urllib.parse.urlencode(query)}", timeout=60)
    assert response.status == 200 and response.text.endswith("event: end\ndata: {}\n\n"), response.text[-500:]
    events = [json.loads(line[6:]) for line in response.text.split("\n") if line.startswith("data: ")]
    return [event for event in events if "stream" in event], {event["kind"] for event in events if "kind" in event}


def texts(cluster, name="web", **query):
    lines, notes = search(cluster, name, **query)
    return [line["text"] for line in lines], notes


def wait_written(container, last):
    wait_for(lambda: docker("logs", "--tail", "1", container) == last, 90, every=0.2, message=f"the container has written {last}")


def restart_agent(cluster, signo=signal.SIGKILL):
    old = cluster.kill("agent", signo)
    wait_for(lambda: cluster.pid("agent") != old and cluster.ctl("logs", "web", "--since", "0s", check=False).returncode == 0, 60, every=0.2)


@pytest.mark.main("services/logs")
def test_search_finds_removed_containers_but_not_those_of_a_deleted_service(cluster):
    for version in "ab":
        cluster.deploy("shop", service(f"echo start {version}", on_stop=f"echo Stop {version} >&2"))
    wait_for(lambda: len(cluster.containers("shop/web")) == 1)

    lines, notes = search(cluster)
    assert [(line["text"], line["instance"], line["revision"], line["stream"], line["node"]) for line in lines] == [
        ("start a", "shop/web.1", 1, "stdout", "n1"), ("start b", "shop/web.2", 2, "stdout", "n1"), ("Stop a", "shop/web.1", 1, "stderr", "n1")]
    assert not notes

    restart_agent(cluster)
    for options, expected in ((["--since", "1h"], "start a\nstart b\nStop a\n"), (["--until", lines[1]["time"]], "start a\n"), ([], "start b\n"),
                              (["-i", "--grep", "^stop|t b$"], "start b\nStop a\n"), (["--previous", "--tail", "1"], "Stop a\n")):
        done = cluster.ctl("logs", "web", *options)
        assert (done.stdout, done.stderr) == (expected, ""), options
    assert texts(cluster, limit=1, grep="start") == (["start b"], {"limit"})
    assert cluster.api("GET", "/api/v1/services/web/logs?since=1h&history=false").text == "start b\n"

    assert texts(cluster, grep="(") == ([], {"failed"})
    if b"san_init" not in (cluster.programs / "orca-agent").read_bytes():  # a sanitized search has no memory limit
        assert texts(cluster, grep="((a{1000}){1000}){1000}") == ([], {"failed"})
    for query in ("until=x", "since=1h&until=2h", "limit=0", "limit=10001", "limit=1&tail=1", "grep=a&follow=true", "grep=" + "a" * 1001):
        assert cluster.api("GET", f"/api/v1/services/web/logs?{query}").status == 400, query

    cluster.ctl("rm", "shop/web", "--purge", "--yes")
    wait_for(lambda: not cluster.containers("shop/web"))
    cluster.ctl("undelete", "shop/web")
    wait_for(lambda: texts(cluster, grep="start") == (["start a", "start b", "start b"], set()), every=0.2)
    assert [line["revision"] for line in search(cluster, grep="start")[0]] == [1, 2, 3]

    cluster.ctl("rm", "shop/web", "--purge", "--yes")
    wait_for(lambda: not cluster.containers("shop/web"))
    script = rf"trap exit TERM; busybox printf 'bad \377 byte\n'; {IDLE}"
    cluster.deploy("shop", service("echo start c") + f'[[service.containers]]\nname = "tools"\nimage = "{make_image()}"\ncommand = {command(script)}\n')
    assert texts(cluster) == (["start c"], {"deleted"})

    found = cluster.ctl("logs", "-p", "shop", "-g", "start", "-g", "bad.*byte", "-o", "json").stdout.splitlines()
    assert [(line["text"], line.get("container")) for line in map(json.loads, found)] == [("start c", None), ("bad \ufffd byte", "tools")]
    for first, second in (("[a", "b]"), ("(a)", r"(b)\1")):
        assert cluster.ctl("logs", "web", "-g", first, "-g", second, check=False).returncode == 2


@pytest.mark.long
def test_jobs_sidecars_release_commands_and_former_nodes(cluster):
    n2 = cluster.join("n2")
    job = f'[[job]]\nname = "report"\nimage = "{make_image()}"\ncommand = {command("busybox seq 3000")}\nschedule = "0 4 29 2 *"\n'
    sidecar = f'[[service.containers]]\nname = "tools"\nimage = "{make_image()}"\ncommand = {command(f"trap exit TERM; echo sidecar; {IDLE}")}\n'
    release = f'release = {{ command = {command("echo migrated")} }}\n'
    cluster.deploy("shop", service("echo first", extra=release + 'placement = { node = "n2" }') + sidecar + job)
    cluster.deploy("shop", service("echo second", extra='placement = { node = "n1" }') + job)
    for _ in range(2):
        assert "succeeded" in cluster.api("POST", "/api/v1/jobs/report/run?wait=true", timeout=60).text
    wait_for(lambda: len(cluster.containers("shop/web")) == 1 and not cluster.containers("shop/report"), 60)

    lines, notes = search(cluster)
    assert [(line["text"], line["node"]) for line in lines] == [("migrated", "n2"), ("first", "n2"), ("second", "n1")] and not notes
    assert texts(cluster, limit=2) == (["first", "second"], {"limit"})
    assert texts(cluster, container="tools") == (["sidecar"], set())
    assert texts(cluster, release="true") == (["migrated"], set())
    assert texts(cluster, "report", run=1) == ([str(n) for n in range(1, 3001)], set())
    assert cluster.api("GET", "/api/v1/services/report/logs?run=1").text.split() == [str(n) for n in range(1, 3001)]
    assert cluster.ctl("logs", "report", "--grep", "^7$").stdout == "7\n7\n"
    assert texts(cluster, "report", grep="absent") == ([], set())
    assert cluster.ctl("logs", "-p", "shop", "--grep", "^7$|second").stdout == "second\n7\n7\n"
    assert cluster.ctl("logs", "-p", "shop", "--grep", "sidecar").stdout == "sidecar\n"

    n2.stop()
    wait_for(lambda: n2.state() != "ready")
    assert texts(cluster) == (["second"], {"unreachable"})
    assert "node n2 is not connected" in cluster.ctl("logs", "web", "--since", "1h").stderr


@pytest.mark.long
def test_a_restored_service_shows_only_its_latest_release(cluster):
    cluster.deploy("shop", service("echo start", extra=f'release = {{ command = {command("echo migrated")} }}'))
    cluster.ctl("rm", "shop/web", "--purge", "--yes")
    wait_for(lambda: not cluster.containers("shop/web"))

    cluster.ctl("undelete", "shop/web")
    wait_for(lambda: texts(cluster) == (["migrated", "start"] * 2, set()), every=0.2)
    assert texts(cluster, release="true") == (["migrated"], set())


@pytest.mark.long
def test_rotation_removal_and_expiry_are_reported(cluster):
    configure(cluster, 'max_size = "16Ki"')
    text = service("trap 'busybox seq 20000' USR1; echo ready")
    cluster.deploy("shop", text)
    container = cluster.running("shop/web")[0]["Id"]
    assert texts(cluster) == (["ready"], set())

    cluster.kill("agent", signal.SIGSTOP)
    try:
        docker("kill", "-s", "USR1", container)
        wait_written(container, "20000")
    finally:
        restart_agent(cluster)
    lines, notes = texts(cluster, instance=1)
    assert notes == {"unread"} and lines == ["ready", *map(str, range(int(lines[1]), 20001))]

    configure(cluster, 'retention = "1s"')
    cluster.deploy("shop", text)
    wait_for(lambda: texts(cluster) == ([], {"expired"}))
    assert cluster.api("GET", "/api/v1/services/web/logs?previous=true").text == ""

    configure(cluster, 'retention = "0s"')
    cluster.deploy("shop", service("echo unstored"))
    wait_for(lambda: not any(history_of(cluster).iterdir()))
    done = cluster.ctl("logs", "web", "--grep", "unstored")
    assert done.stdout == "unstored\n" and "log history is disabled" in done.stderr

    configure(cluster, 'retention = "1d"')
    cluster.deploy("shop", service("echo unstored"))
    wait_for(lambda: texts(cluster) == (["unstored"], set()))
    cluster.kill("agent", signal.SIGSTOP)
    try:
        docker("rm", "-f", cluster.running("shop/web")[0]["Id"])
    finally:
        restart_agent(cluster)
    wait_for(lambda: texts(cluster) == (["unstored"] * 2, {"unread"}))
    wait_for(lambda: texts(cluster, since="1s") == ([], set()), message="the gap has an end")


@pytest.mark.long
def test_previous_shows_what_an_earlier_release_kept_of_many_instances(cluster):
    """More instances than orcactl tracks for resuming a stream."""
    cluster.deploy("shop", service("echo running"))
    kept, now, numbers = history_of(cluster).with_name("logs"), time.time_ns(), range(1000, 2100)
    kept.mkdir()
    for n in numbers:
        varint = bytes((now + n) >> shift & 127 | (shift < 56) << 7 for shift in range(0, 63, 7))
        (kept / f"shop.web.{n}.{now // 10**6}.{n:012}+").write_bytes(b"\x0a\x10\x08" + varint + b"\x1a\x04%d" % n)

    restart_agent(cluster)
    assert cluster.ctl("logs", "web", "--previous", "--grep", ".").stdout.split() == [str(n) for n in numbers]
    assert not kept.exists()


@pytest.mark.long
def test_a_search_fails_if_every_instance_is_unreachable(cluster):
    n2 = cluster.join("n2")
    cluster.deploy("shop", service("echo far", name="db", extra='placement = { node = "n2" }') + service("echo near", extra='placement = { node = "n1" }'))
    n2.stop()
    wait_for(lambda: "unreachable" in texts(cluster)[1])

    assert cluster.api("GET", "/api/v1/services/db/logs?since=1h").status == 503
    for options in (["--since", "1h"], ["--grep", "ar"]):
        done = cluster.ctl("logs", "db", "web", *options, check=False)
        assert (done.returncode, done.stdout) == (1, "near\n") and "n2 is not connected" in done.stderr


@pytest.mark.long
def test_limit_and_patterns_apply_to_lines_from_docker(cluster):
    configure(cluster, 'retention = "0s"')
    cluster.deploy("shop", service(r"busybox printf '\033[31mERROR\033[0m db\r\n'; busybox seq 3000"))
    wait_written(cluster.running("shop/web")[0]["Id"], "3000")

    lines, notes = search(cluster, limit=2)
    assert [line["text"] for line in lines] == ["2999", "3000"] and notes == {"unstored", "limit"}
    assert texts(cluster, limit=2, until=lines[0]["time"]) == (["2997", "2998"], notes)
    assert cluster.ctl("logs", "web", "--grep", "^ERROR db$").stdout == "\033[31mERROR\033[0m db\n"
    assert "use [0-9]" in cluster.ctl("logs", "web", "--grep", r"\d+", check=False).stderr


@pytest.mark.long
def test_stalled_searches_of_one_project_do_not_block_another(cluster):
    cluster.deploy("shop", service("busybox seq 200000"))
    cluster.deploy("blog", service("echo hello", name="db"))
    wait_for(lambda: texts(cluster, grep="^200000$")[0], 60, 0.5)

    with contextlib.ExitStack() as stack:
        argv = [cluster.programs / "orcactl", "logs", "web", "--since", "1h"]
        readers = [stack.enter_context(subprocess.Popen(argv, env=cluster.env, stdout=subprocess.PIPE)) for _ in range(6)]
        for reader in readers:
            stack.callback(reader.kill)

        def started():
            return len(select.select([reader.stdout for reader in readers], [], [], 0)[0])

        wait_for(lambda: started() >= 4)
        assert texts(cluster, "db") == (["hello"], set()) and started() == 4


@pytest.mark.long
def test_history_continues_after_a_torn_record_in_dockers_log(cluster):
    cluster.deploy("shop", service("trap 'busybox seq 300; echo end' USR1; trap 'echo more' USR2; echo ready; echo torn"))
    container = cluster.running("shop/web")[0]["Id"]
    wait_for(lambda: texts(cluster) == (["ready", "torn"], set()))
    path = f"{docker('info', '-f', '{{.DockerRootDir}}')}/containers/{container}/local-logs/container.log"

    cluster.kill("agent", signal.SIGSTOP)
    try:
        docker("kill", container)
        os.truncate(path, os.path.getsize(path) - 7)
        docker("start", container)
        wait_for(lambda: docker("logs", "--tail", "1", container, check=False) == "torn")
    finally:
        restart_agent(cluster)

    expected = ["ready", "torn"] * 2
    wait_for(lambda: texts(cluster) == (expected, {"unread"}))
    for name, lines in (("USR2", ["more"]), ("USR1", [*map(str, range(1, 301)), "end"])):
        docker("kill", "-s", name, container)
        wait_written(container, lines[-1])
        expected += lines
        assert texts(cluster) == (expected, {"unread"})


def test_piped_lines_are_unmodified(cluster):
    cluster.deploy("shop", service(r"""busybox printf '{"a":1,"text":"b","partial":true}\n\n\377\na\000b\r\n%040000d\nend\n' 7"""))
    wait_written(cluster.running("shop/web")[0]["Id"], "end")

    expected = b'{"a":1,"text":"b","partial":true}\n\n\xff\na\0b\r\n' + b"%040000d\nend\n" % 7
    for options in (["--since", "1h"], ["--grep", "^"]):
        done = subprocess.run([cluster.programs / "orcactl", "logs", "web", *options], env=cluster.env, capture_output=True, check=True, timeout=60)
        assert done.stdout == expected, options


@pytest.fixture
def small_disk():
    with Cluster(start=False) as cluster, contextlib.ExitStack() as stack:
        history_of(cluster).mkdir(parents=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=8m,mode=0700", "tmpfs", history_of(cluster)], check=True, timeout=10)
        stack.callback(subprocess.run, ["umount", "--lazy", history_of(cluster)], check=True, timeout=10)
        cluster.start()
        yield cluster


def test_history_never_fills_a_disk_and_resumes_after_a_full_one(small_disk):
    cluster, root = small_disk, history_of(small_disk)
    noise = "busybox head -c 14000000 /dev/urandom | busybox base64 -w 4000; echo done"
    cluster.deploy("shop", service(f"trap '{noise}' USR1") + service("trap 'echo later' USR1; echo quiet", name="db"))
    assert texts(cluster, "db") == (["quiet"], set())

    docker("kill", "-s", "USR1", cluster.running("shop/web")[0]["Id"])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        stored = pool.submit(wait_for, lambda: texts(cluster, grep="^done$") == (["done"], {"evicted"}), 60, 0.3)
        while concurrent.futures.wait([stored], 0.002).not_done:
            assert shutil.disk_usage(root).free >= (8 << 20) // 10
        stored.result()
    assert texts(cluster, "db") == (["quiet"], set())

    def fill():
        with open(root / "filler", "ab") as filler:
            filler.write(bytes(shutil.disk_usage(root).free))
        docker("kill", "-s", "USR1", database)
        written.append("later")
        wait_for(lambda: docker("logs", database).split() == written)
        return "unstored" in texts(cluster, "db")[1]

    database, written = cluster.running("shop/db")[0]["Id"], ["quiet"]
    wait_for(fill, 60)
    assert cluster.ctl("logs", "db", "--since", "1h").stdout.endswith("later\n")

    os.unlink(root / "filler")
    lines, notes = texts(cluster, "db")
    assert lines and lines == written[-len(lines):] and notes <= {"evicted"} and (notes or lines == written)


@pytest.mark.long
@pytest.mark.timeout(900)
def test_a_million_lines_across_rollouts_crashes_and_agent_restarts(cluster):
    """Each revision writes a quarter of its lines at its start, before a crash, after its restart, and when it is stopped."""
    rollouts, quarter = 20, 12500
    chance = random.Random(1)
    configure(cluster, 'max_size = "256Ki"\nmax_files = 20')

    def burst(number):
        first, middle = number * quarter, number * quarter + quarter // 2
        return f"busybox seq {first} {middle - 1} >&2 & busybox seq {middle} {first + quarter - 1}; wait $!"

    def disturb(within):
        time.sleep(chance.uniform(0, within))
        restart_agent(cluster, chance.choice([signal.SIGKILL, signal.SIGKILL, signal.SIGTERM]))

    def only_container(marker):
        found = cluster.containers("shop/web")
        return len(found) == 1 and docker("exec", found[0]["Id"], "ls", marker, check=False) == marker and found[0]["Id"]

    for n in range(rollouts):
        script = (f"trap '{burst(4 * n + 1)}; exit 1' USR1; "
                  f"if [ -e /started{n} ]; then {burst(4 * n + 2)}; touch /restarted; else {burst(4 * n)}; touch /started{n}; fi")
        cluster.deploy("shop", service(script, on_stop=burst(4 * n + 3)), "--no-wait")
        disturb(2)
        container = wait_for(lambda: only_container(f"/started{n}"), 120, every=0.3)

        docker("kill", "-s", "USR1", container)
        disturb(0.5)
        wait_for(lambda: only_container("/restarted"), 120, every=0.3)

    cluster.ctl("stop", "shop/web")
    wait_for(lambda: not cluster.containers("shop/web"), 60)
    done = cluster.ctl("logs", "web", "--since", "1h", timeout=300)
    counts = collections.Counter(map(int, done.stdout.split()))
    wrong = [(n, counts[n]) for n in range(1_000_000) if counts[n] != 1]
    assert (len(wrong), wrong[:5], len(counts), done.stderr) == (0, [], 1_000_000, "")
    assert cluster.ctl("logs", "web", "--grep", "^654321$").stdout == "654321\n"
