"""`orcactl run --service`: the service's settings, input and output, and cleanup after each kind of disconnect."""
import os
import subprocess

import orca
import pytest
from terminal import Terminal

IMAGE = f"orca-test/one-off:run-{os.getpid()}"
SHOP = f"""
[[service]]
name = "web"
image = "{IMAGE}"
pull = "never"
command = ["sleep", "1000"]
stop_grace = "1s"
env = {{ MODE = "production", KEY = "${{secrets.KEY}}" }}
volumes = [{{ source = "data", target = "/data" }}]

[[job]]
name = "report"
image = "{IMAGE}"
pull = "never"
schedule = "0 0 1 1 *"
command = ["sh", "-c", "echo report for $MONTH"]
env = {{ MONTH = "May" }}
"""


@pytest.fixture(scope="module")
def cluster():
    orca.busybox_image(IMAGE, "sh", "cat", "sleep", "stty", "id", "pwd")
    try:
        with orca.Cluster() as c:
            c.ctl("secrets", "set", "KEY", "hunter2-hunter2", "-p", "shop")
            c.deploy("shop", SHOP)
            yield c
    finally:
        orca.docker("image", "rm", IMAGE, check=False)


def one_offs(c):
    return [one for one in c.containers() if "-run-" in one["Config"]["Labels"].get("orca.service", "")]


def is_running(c):
    return any(one["State"]["Running"] for one in one_offs(c))


@pytest.fixture(autouse=True)
def nothing_is_left(cluster):
    yield
    orca.wait_for(lambda: not one_offs(cluster) and not cluster.api("GET", "/api/v1/tasks").json()["tasks"], 40, message="cleaned up")


def command(*args):
    return [str(orca.BIN / "orcactl"), "run", "--service", *args]


def run(c, *args, **more):
    return subprocess.run(command(*args), capture_output=True, env=c.env, timeout=60, check=False, **more)


def test_a_stopped_service_has_a_console(cluster):
    cluster.ctl("exec", "web", "--", "sh", "-c", "echo stored >/data/file")
    cluster.ctl("stop", "web")

    done = run(cluster, "web", "-i", "--", "sh", "-c", "echo ${MODE} $KEY; cat /data/file -; echo err >&2; exit 42", input=b"piped\n")
    assert (done.returncode, done.stdout) == (42, b"production hunter2-hunter2\nstored\npiped\n"), done.stderr
    assert done.stderr.endswith(b"err\n")

    records = cluster.api("GET", "/api/v1/events").text + cluster.api("GET", "/api/v1/audit").text
    assert "shop/web: sh" in records and "job.failed" not in records
    assert "hunter2" not in records + cluster.logs() and "exit 42" not in records


@pytest.mark.long
def test_overrides_and_jobs(cluster):
    assert run(cluster, "report").stdout == b"report for May\n"
    done = run(cluster, "shop/report", "-e", "MONTH=June", "-u", "7", "-w", "/bin", "--entrypoint", "sh", "--", "-c", "echo $MONTH; id -u; pwd")
    assert done.stdout == b"June\n7\n/bin\n", done.stderr


@pytest.mark.long
def test_failures_are_reported(cluster):
    assert run(cluster, "web", "--", "no-such-program").returncode == 127
    assert run(cluster, "absent", "--", "id").returncode == 1

    done = run(cluster, "web", "-u", "nobody-here", "--", "id")
    assert done.returncode == 1 and b"nobody-here" in done.stderr

    assert run(cluster, "web", "--timeout", "3s", "--", "sh", "-c", "trap 'exit 0' TERM; sleep 1000 & wait").returncode == 255


@pytest.mark.long
def test_binary_data_passes_unchanged(cluster):
    data = os.urandom(10 << 20)
    done = run(cluster, "web", "-i", "--", "cat", input=data)
    assert done.returncode == 0 and done.stdout == data


@pytest.mark.long
def test_a_terminal_resizes_and_passes_ctrl_c(cluster):
    with Terminal(cluster, "run", "--service", "web", "-it", "--", "sh") as terminal:
        terminal.sees("# ")
        terminal.type("stty size\r", "24 80")
        terminal.resize(30, 100)
        terminal.type("until [ \"$(stty size)\" != '24 80' ]; do sleep 0.1; done; stty size\r", "30 100")
        assert one_offs(cluster)[0]["HostConfig"]["LogConfig"]["Type"] == "none"

        terminal.type("echo up-$((1 + 1)); exec sleep 1000\r", "up-2")
        terminal.type("\x03")
        assert terminal.program.wait(10) == 130


@pytest.mark.long
@pytest.mark.parametrize("victim", ["client", "apiserver", "agent"])
def test_a_disconnect_stops_the_container(cluster, victim):
    with subprocess.Popen(command("web", "--", "sh", "-c", "echo up; sleep 1000"), env=cluster.env, stdout=subprocess.PIPE) as client:
        assert client.stdout.readline() == b"up\n"
        if victim == "client":
            client.kill()
        else:
            cluster.kill(victim)
            assert client.wait(20) == 255

    orca.wait_for(lambda: not is_running(cluster), 30, message="stopped")
    orca.wait_for(lambda: run(cluster, "web", "--", "id").returncode == 0, 30, message="it works again")


@pytest.mark.long
def test_a_detached_container_keeps_its_log(cluster):
    task = run(cluster, "web", "-d", "--", "sh", "-c", "echo mode=$MODE; sleep 1000").stdout.decode().strip()
    orca.wait_for(lambda: "mode=production" in cluster.ctl("logs", task, check=False).stdout)
    cluster.ctl("job", "rm", task, "--yes")


@pytest.mark.long
def test_a_compose_service_whose_profile_is_off(cluster, tmp_path):
    def write(greeting):
        (tmp_path / "compose.yaml").write_text(f"""name: blog
services:
  web: {{image: "{IMAGE}", pull_policy: never}}
  tool: {{image: "{IMAGE}", pull_policy: never, profiles: [tools], command: [sh, -c, "echo {greeting}"]}}
""")

    write("first")
    cluster.ctl("deploy", cwd=tmp_path)
    assert cluster.ctl("run", "--service", "web", "--", "sh", "-c", "echo mode=$MODE", cwd=tmp_path).stdout == "mode=\n", "blog/web, not shop/web"
    assert cluster.ctl("run", "--service", "tool", cwd=tmp_path).stdout == "first\n"

    write("second")
    assert cluster.ctl("run", "--service", "tool", cwd=tmp_path).stdout == "second\n"
    assert not cluster.containers("blog/tool")

    assert "tool" in cluster.ctl("plan", "tool", cwd=tmp_path).stdout
    cluster.ctl("down", "--yes", cwd=tmp_path)
