"""`orcactl run --service`: the service's settings, input and output, and cleanup after each kind of disconnect."""
import os
import subprocess
import time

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
    orca.busybox_image(IMAGE, "sh", "cat", "sleep", "stty", "id", "pwd", "head")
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
    assert cluster.api("GET", "/api/v1/crashes").json()["crashes"] == []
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


@pytest.mark.long
@pytest.mark.parametrize("size", [300_000, 5_000_000])
def test_a_slow_reader_gets_the_end_of_the_output(cluster, size):
    with subprocess.Popen(command("web", "--", "head", "-c", str(size), "/dev/zero"), env=cluster.env, stdout=subprocess.PIPE) as client:
        assert client.stdout.peek(1)
        time.sleep(8)
        assert len(client.stdout.read()) == size and client.wait(10) == 0


@pytest.mark.long
def test_files_are_mounted_and_a_seed_is_delivered(cluster):
    (cluster.infra / "seed").mkdir()
    (cluster.infra / "seed/first").write_text("seeded\n")
    (cluster.infra / "template").write_text("key=${secrets.KEY}\n")
    cluster.ctl("secrets", "set", "KEY", "of-the-wiki", "-p", "wiki")
    cluster.deploy("wiki", f"""
[[service]]
name = "pages"
image = "{IMAGE}"
pull = "never"
replicas = 0
entrypoint = ["sleep"]
command = ["1000"]
user = "7"
domain = "wiki.example.com"
port = 80
secret_files = ["KEY"]
mounts = [{{ source = "./template", target = "/template", template = true }}]
volumes = [{{ source = "pages", target = "/pages", seed = "seed" }}]
containers = [{{ name = "helper", image = "{IMAGE}", command = ["sleep", "1000"] }}]
""", "-p", "wiki")

    done = run(cluster, "wiki/pages", "--entrypoint", "", "--", "cat", "/pages/first", "/template", "/run/secrets/KEY")
    assert (done.returncode, done.stdout) == (0, b"seeded\nkey=of-the-wiki\nof-the-wiki"), done.stderr

    done = run(cluster, "wiki/pages", "-u", "0", "--entrypoint", "sh", "--", "-c", "echo changed >/pages/first")
    assert done.returncode == 0, done.stderr
    assert run(cluster, "wiki/pages", "--entrypoint", "cat", "--", "/pages/first").stdout == b"changed\n"


@pytest.mark.long
def test_a_database_volume_has_one_writer(cluster):
    service = f"""
[[service]]
name = "db"
image = "{IMAGE}"
pull = "never"
command = ["sleep", "1000"]
stop_grace = "5s"
deploy.min_ready = "0s"
volumes = [{{ source = "db", target = "/data" }}]
"""
    cluster.deploy("store", service, "-p", "store")
    cluster.deploy("store", service + 'backup.engine = "redis"\nenv.A = "1"\n', "-p", "store")
    assert b"Read-only file system" in run(cluster, "store/db", "--revision", "1", "--", "sh", "-c", "echo x >/data/file").stderr

    write = ("store/db", "--", "sh", "-c", "echo x >/data/file")
    done = run(cluster, *write)
    assert done.returncode == 1 and b"Read-only file system" in done.stderr and b"orcactl stop store/db" in done.stderr

    cluster.ctl("stop", "store/db")
    console = command("store/db", "-i", "--", "sh", "-c", "echo x >/data/file && echo up && cat")
    with subprocess.Popen(console, env=cluster.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
        assert client.stdout.readline() == b"up\n"
        assert not cluster.running("store/db")
        done = run(cluster, *write)
        assert b"Read-only file system" in done.stderr and b"another container" in done.stderr

        assert cluster.api("POST", "/api/v1/services/db/start?project=store").status in (200, 202)
        orca.wait_for(lambda: cluster.instances("db"))
        time.sleep(3)
        assert not cluster.running("store/db")

    assert client.returncode == 0
    orca.wait_for(lambda: cluster.running("store/db"), 30)


@pytest.mark.long
def test_only_a_deployer_of_the_project_runs_and_attaches(cluster):
    task = cluster.api("POST", "/api/v1/services/web/run?project=shop", {"command": ["id"]}).json()["name"]
    for name, scope, status in (("viewer", ("--role", "viewer"), 403), ("other", ("--role", "deployer", "--project", "other"), 404)):
        token = cluster.ctl("token", "create", "--name", name, *scope).stdout.strip()
        assert cluster.api("POST", "/api/v1/services/web/run?project=shop", {"command": ["id"]}, token).status == status
        assert cluster.api("GET", f"/api/v1/jobs/{task}/attach?project=shop", token=token).status == status

    assert not is_running(cluster)
    cluster.ctl("job", "rm", f"shop/{task}", "--yes")


@pytest.mark.long
def test_a_process_has_the_settings_that_it_inherits(cluster):
    cluster.deploy("shop", SHOP + '[[service]]\nname = "worker"\ninherit = "web"\nreplicas = 0\nenv.QUEUE = "mail"\n', "shop/worker")
    done = run(cluster, "shop/worker", "--", "sh", "-c", "echo $MODE $KEY $QUEUE")
    assert done.stdout == b"production hunter2-hunter2 mail\n", done.stderr


@pytest.mark.long
def test_the_container_runs_on_the_node_with_the_data(cluster):
    def service(name, more):
        return f'[[service]]\nname = "{name}"\nimage = "{IMAGE}"\npull = "never"\ncommand = ["sleep", "1000"]\nstop_grace = "1s"\ndeploy.min_ready = "0s"\n{more}\n'

    cluster.join("n2")
    cluster.deploy("far", service("files", 'placement.node = "n2"\nvolumes = [{ source = "files", target = "/data" }]')
                   + service("each", 'replicas = "per-node"\nvolumes = [{ source = "each", target = "/data" }]'), "-p", "far")
    cluster.ctl("exec", "far/files", "--", "sh", "-c", "echo stored >/data/file")

    assert run(cluster, "far/files", "-i", "--", "cat", "/data/file", "-", input=b"piped\n").stdout == b"stored\npiped\n"
    assert b"does not have the data" in run(cluster, "far/files", "--node", "n1", "--", "id").stderr
    assert b"select one with --node" in run(cluster, "far/each", "--", "id").stderr

    done = run(cluster, "far/each", "--node", "n2", "--", "sh", "-c", "echo second >/data/file")
    assert done.returncode == 0, done.stderr
    found = {one["Config"]["Labels"]["orca.node"]: orca.docker("exec", one["Id"], "sh", "-c", "cat /data/file || :").strip() for one in cluster.running("far/each")}
    assert found == {"n1": "", "n2": "second"}
