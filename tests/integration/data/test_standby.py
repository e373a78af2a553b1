"""docs/services/standby.md with the real daemons and rsync. tests/cluster/test_standby.py cuts the power of machines."""
import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import time

import backups
import orca
import pytest
from orca import docker, docker_get, wait_for
from servers.private_docker import PrivateDocker
from volume_users import deploy_on, inspect, read, runs_on, shell, write

IMAGE = f"orca-test/standby-user-{os.getpid()}:1"
DATA = '{ source = "data", target = "/data", replicate = "1s" }'
BUSY = 'command = ["sh", "-c", "echo here >/page; httpd -p 8080 -h /; while :; do echo $((n += 1)) >/data/count; sleep 0.05; done"]'


@pytest.fixture(scope="module", autouse=True)
def image():
    orca.busybox_image(IMAGE, "sh", "cat", "sleep", "dd", "httpd", "md5sum", "true", "false")
    yield
    docker("rmi", "-f", IMAGE, check=False)


def service(more="", volumes=DATA, name="db"):
    return f'[[service]]\nname = "{name}"\nimage = "{IMAGE}"\nstop_grace = "0s"\ndeploy = {{ min_ready = "0s" }}\nvolumes = [{volumes}]\n{more}\n'


def standby(c, volume="data"):
    return c.api("GET", f"/api/v1/volumes/{volume}?project=shop").json()["standby"]


def copied(c, node=None, volume="data"):
    """Waits for a standby copy of a moment after this call."""
    began = time.monotonic()

    def is_new():
        waited, state = time.monotonic() - began, standby(c, volume)
        return state["node"] and state["node"] == (node or state["node"]) and state["age_ms"] < waited * 1000 and state
    return wait_for(is_new, 90, every=0.05, message=f"a new standby copy on {node or 'a node'}")


def roles(c):
    return sorted((copy["role"], copy["node"]) for copy in inspect(c)["copies"])


def path_of(c, role):
    name = next(copy["docker_name"] for copy in inspect(c)["copies"] if copy["role"] == role)
    return pathlib.Path(json.loads(docker("volume", "inspect", name))[0]["Mountpoint"])


def paused(c):
    return docker_get("/containers/json", label=[f"orca.cluster={c.id}"], status=["paused"])


def status(c):
    return c.ctl("status", check=False).stdout


def lose(c, worker, name):
    worker.cut_power()
    wait_for(lambda: f"is on {name}, which is not responding" in status(c), 60, every=0.1, message=f"{name} is gone")


def impact(c, node):
    return {row["service"]: row for row in c.api("GET", f"/api/v1/whatif?node_down={node}").json()["impact"]}


@contextlib.contextmanager
def small_docker():
    with PrivateDocker() as engine:
        volumes = engine.dir / "data/volumes"
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=24m", "tmpfs", volumes], check=True)
        try:
            yield engine
        finally:
            subprocess.run(["umount", "--lazy", volumes], check=True)


@pytest.mark.main("services/standby")
def test_a_standby_copy_has_what_was_written():
    with orca.Cluster() as c:
        c.deploy("shop", service())
        write(c, "kept")
        c.join("n2")
        wait_for(lambda: standby(c)["node"] == "n2", message="a standby copy")
        assert (path_of(c, "standby") / "file").read_text() == "kept\n"
        assert impact(c, "n1")["shop/db"]["command"] == "orcactl volume failover shop/data"
        assert "`orcactl volume move shop/data n2`" in c.ctl("volume", "failover", "shop/data", "-y", check=False).stderr


@pytest.mark.long
def test_a_full_disk_leaves_the_standby_copy_whole():
    with small_docker() as small, orca.Cluster() as c:
        c.deploy("shop", service())
        write(c, "kept")
        c.join("n2", docker_socket=small.socket)
        copied(c, "n2")
        shell(c, "dd if=/dev/urandom of=/data/large bs=1M count=32 2>/dev/null")
        wait_for(lambda: "not enough disk space" in status(c) and "Not healthy" in status(c), 60, every=0.2, message="status says that there is no room")
        name = next(copy["docker_name"] for copy in inspect(c)["copies"] if copy["role"] == "standby")
        assert (small.dir / "data/volumes" / name / "_data/file").read_text() == "kept\n"
        c.join("n3")
        copied(c, "n3")
        wait_for(lambda: {node for _, node in roles(c)} == {"n1", "n3"}, 60, message="n2 has no copy")


@pytest.mark.long
def test_a_service_goes_on_with_its_standby_copy():
    with orca.Cluster() as c:
        n2 = c.join("n2")
        deploy_on(c, "n2", service())
        write(c, "kept")
        copied(c, "n1")
        assert re.search(r"shop/data +n2 +in use .* n1, \w+ ago", c.ctl("volume", "list").stdout)
        assert re.search(r"shop/db +until a failover +the last \d+ s of shop/data +orcactl volume failover shop/data", c.ctl("whatif", "node-down", "n2").stdout)
        assert "`orcactl volume move shop/data n1`" in c.ctl("volume", "failover", "shop/data", "-y", check=False).stderr
        lose(c, n2, "n2")
        assert re.search(r"`orcactl volume failover shop/data` activates the standby copy on n1, which is \d+ s old", status(c))
        assert "will be lost" in c.ctl("volume", "failover", "shop/data", "-y").stderr
        runs_on(c, "n1")
        assert read(c) == "kept"
        assert [(copy["node"], copy["expires"]) for copy in inspect(c)["copies"] if copy["role"] == "old"] == [("n2", None)]


@pytest.mark.long
def test_the_old_copy_waits_and_replication_goes_on():
    with orca.Cluster() as c:
        n2, _ = c.join("n2"), c.join("n3")
        deploy_on(c, "n2", service(volumes=DATA + ', "cache:/cache"'))
        assert "its volume cache has no `replicate`" in c.ctl("-C", str(c.infra), "plan").stderr
        write(c, "first")
        second = copied(c)["node"]
        assert impact(c, "n2")["shop/db"]["loses"] == "all of shop/cache" and impact(c, "n3")["shop/db"]["kind"] == "unaffected"
        lose(c, n2, "n2")
        assert "`orcactl volume failover shop/data --allow-empty`" in status(c)
        assert "shop/cache, which has no standby copy" in c.ctl("volume", "failover", "shop/data", "-y", check=False).stderr
        assert "All data in shop/cache will be lost" in c.ctl("volume", "failover", "shop/data", "--allow-empty", "-y").stderr
        runs_on(c, second)
        write(c, "second")
        copied(c, "n3" if second == "n1" else "n1")
        n2.start()
        wait_for(lambda: c.ctl("nodes").stdout.count(" ready ") == 3, message="n2 is back")
        runs_on(c, second)
        c.ctl("volume", "revert", "shop/data")
        runs_on(c, "n2")
        assert read(c) == "first"
        copied(c)
        assert (path_of(c, "standby") / "file").read_text() == "first\n"


@pytest.mark.long
def test_a_small_change_of_a_large_file_sends_little_also_in_a_move():
    with orca.Cluster() as c:
        c.join("n2")
        deploy_on(c, "n1", service())
        shell(c, "dd if=/dev/urandom of=/data/large bs=1M count=256 2>/dev/null")
        copied(c)
        sent = [copied(c)["bytes"]]
        shell(c, "echo changed | dd of=/data/large bs=1M seek=100 conv=notrunc 2>/dev/null")
        sent += [copied(c)["bytes"], standby(c)["bytes"]]
        sums = shell(c, "md5sum /data/large")
        moved = json.loads(c.ctl("volume", "move", "shop/data", "n2", "-o", "json").stdout)
        runs_on(c, "n2")
        sent += [moved["bytes"], copied(c, "n1")["bytes"]]  # from the old copy there
        print("bytes sent:", sent)
        assert shell(c, "md5sum /data/large") == sums and max(sent) < 4 << 20
        assert (path_of(c, "standby") / "large").read_bytes() == (path_of(c, "current") / "large").read_bytes()


@pytest.mark.long
def test_pauses_fail_no_probe_request_or_command_and_end_without_the_agent():
    probe = "{ path = \"/page\", interval_secs = 1, timeout_secs = 1, failure_threshold = 1 }"
    more = f'{BUSY}\nport = 8080\ndomain = "db.test"\nreadiness = {probe}\nliveness = {probe}\nstandby = {{ max_pause = "4s" }}'
    with orca.Cluster() as c:
        c.deploy("other", f'[[service]]\nname = "idle"\nimage = "{orca.APP}"\n[service.deploy]\nmin_ready = "100ms"\n')
        idle = c.instances("idle")[0]["container_id"]
        n2 = c.join("n2")
        deploy_on(c, "n1", service(more))
        print("pauses:", [copied(c)["pause_ms"] for _ in range(3)])

        def stall(daemon, frozen):
            """Stops a daemon in a pause, which then lasts until its limit."""
            while True:
                wait_for(lambda: paused(c), 30, every=0.005, message="a pause")
                with frozen(daemon):
                    for command in ("pause", "unpause"):  # makes the agent list its containers during the pause
                        docker(command, idle)
                    time.sleep(1)
                    if paused(c):
                        wait_for(lambda: not paused(c), 30, message=f"the pause ends without the {daemon}")
                        return

        with orca.Loop(c, "db.test", "/page", pause=0.05) as requests:
            for _ in range(20):
                assert shell(c, "echo here") == "here"
            stall("agent", n2.frozen)
            copied(c)
            for daemon in ("agent", "apiserver"):
                stall(daemon, lambda name: Frozen(c.pid(name)))
                copied(c)
        assert requests.ok and not requests.failed
        assert [i["restarts"] for i in c.instances("db")] == [0]
        assert "paused in Docker" not in c.api("GET", "/api/v1/events?project=shop&since=1h").text
        wait_for(lambda: paused(c), 30, every=0.005, message="a pause")
        c.kill("agent")
        wait_for(lambda: not paused(c), 30, message="the pause ends after the agent was killed")


class Frozen:
    def __init__(self, pid):
        self.pid = pid

    def __enter__(self):
        os.kill(self.pid, signal.SIGSTOP)

    def __exit__(self, *_):
        os.kill(self.pid, signal.SIGCONT)


@pytest.mark.long
def test_hooks_take_the_place_of_the_pause():
    hooks = '[service.standby]\npre_hook = ["sh", "-c", "cat /data/file && echo before >/data/hook"]\npost_hook = ["sh", "-c", "echo after >/data/hook"]'
    with orca.Cluster() as c:
        c.join("n2")
        deploy_on(c, "n1", service(f"{BUSY}\n{hooks}"))
        wait_for(lambda: "pre_hook of shop/db.1: exit code 1" in status(c) and "Not healthy" in status(c), 60, every=0.2, message="the hook's failure is told")
        assert read(c) == "" and shell(c, "cat /data/hook") == "after"
        write(c, "now it works")
        copied(c)
        wait_for(lambda: (path_of(c, "standby") / "hook").read_text() == "before\n", message="the copy is from between the hooks")
        assert not docker("events", "--since", "5m", "--until", "0s", "--filter", "event=pause", "--filter", f"label=orca.cluster={c.id}")


@pytest.mark.long
def test_standby_copies_follow_nodes_restores_and_the_spec(tmp_path):
    with orca.Cluster() as c:
        backups.deploy(c, backups.settings(backups.local(tmp_path)), service(f'{BUSY}\nbackup = {{ pre_hook = "true" }}'))
        write(c, "backed up")
        wait_for(lambda: "has no standby copy: no node can host it" in status(c), message="status misses the second node")
        assert "Not healthy" in status(c)
        wait_for(lambda: "standby-old.shop.data" in c.ctl("alerts", "list", check=False).stdout, 90, every=1, message="an alert")
        c.join("n2")
        copied(c, "n2")
        assert re.search(r'orca_volume_standby_timestamp_seconds\{project="shop",volume="data"\} [1-9]', c.api("GET", "/metrics").text)
        n3 = c.join("n3")
        c.ctl("node", "drain", "n2")
        copied(c, "n3")
        wait_for(lambda: {node for _, node in roles(c)} == {"n1", "n3"}, message="n2 has no copy")
        c.ctl("node", "undrain", "n2")
        n3.cut_power()
        copied(c, "n2")
        c.ctl("node", "rm", "n3", "-y", "--force")
        wait_for(lambda: roles(c) == [("current", "n1"), ("spare", "n2"), ("standby", "n2")], message="n3's copies are forgotten")
        for _ in range(3):
            c.ctl("backup", "create", "shop/db")
        write(c, "later")
        copied(c)
        c.ctl("backup", "restore", "shop/db", "-y")
        copied(c)
        assert (path_of(c, "standby") / "file").read_text() == "backed up\n"
        c.deploy("shop", service(volumes='"data:/data"'))
        wait_for(lambda: {role for role, _ in roles(c)} == {"current", "old"}, message="the standby copies are removed with their key")
        assert standby(c) is None
