"""A node that is away for a moment, is dead, or can't run containers: status says so, and what can move does."""
import concurrent.futures
import contextlib
import json
import os
import signal
import subprocess
from typing import Any

import pytest
from masters import three_masters
from orca import APP, Cluster, busybox_image, docker, wait_for
from servers.private_docker import PrivateDocker

pytestmark = pytest.mark.long
WEB = "web?project=shop"


def web(keys=""):
    return f'[[service]]\nname = "web"\nimage = "{APP}"\nstop_grace = "1s"\n{keys}\n[service.deploy]\nmin_ready = "100ms"\n'


def deploy_on_worker(c, text):
    c.ctl("node", "drain", "n1")
    c.deploy("shop", text)
    c.ctl("node", "undrain", "n1")
    assert ready_on(c) == ["n2"]


def ready_on(c):
    return [i["node"] for i in c.instances(WEB) if i["ready"]]


def status(c):
    return c.api("GET", "/api/v1/status").json()


def test_a_short_absence_ends_no_healthy_instance(cluster):
    n2 = cluster.join("n2")
    deploy_on_worker(cluster, web('port = 8080\ndomain = "web.test"\n[service.readiness]\npath = "/healthz"\ninitial_delay_secs = 6'))
    before = cluster.running("shop/web")[0]["Id"]
    with n2.frozen("agent", "proxy"):
        wait_for(lambda: [i["node"] for i in cluster.instances(WEB)] == ["n2", "n1"], message="a replacement is placed")
        assert cluster.get("web.test").status == 200
    wait_for(lambda: len(cluster.instances(WEB)) == 1, message="the replacement is withdrawn")
    assert [c["Id"] for c in cluster.running("shop/web")] == [before] and cluster.get("web.test").status == 200


def test_a_service_on_a_dead_node_is_down_and_others_are_deployed(cluster):
    n2 = cluster.join("n2")
    cluster.write("other", web())
    deploy_on_worker(cluster, web('volumes = ["data:/data"]\nport = 8080\ndomain = "web.test"'))
    assert "1. ! blocked shop/web.1 on n2: unavailable because its volume is on this node" in cluster.ctl("whatif", "node-down", "n2").stdout
    n2.cut_power()
    wait_for(lambda: n2.state() == "unreachable" and cluster.service(WEB)["service"]["ready_replicas"] == 0)
    text = cluster.ctl("status").stdout
    assert "0/1" in text and "shop/web: its node n2 is unreachable: cannot be rescheduled because its volume is on that node" in text, text
    explained = cluster.ctl("explain", "shop/web").stdout
    assert "  receiving traffic" not in explained and "not receiving traffic" not in explained
    assert "  proxies still send requests: node n2 is not responding, but the service has no instance elsewhere" in explained, explained
    cluster.write("other", web('env = {TEXT = "two"}'))
    cluster.ctl("-C", str(cluster.infra), "deploy", "other/web")


def test_three_masters_tell_of_a_silent_node_once(cluster):
    three_masters(cluster)
    n4 = cluster.join("n4")
    for _ in range(3):
        with n4.frozen("agent", "proxy"):
            wait_for(lambda: n4.state() == "unreachable")
        wait_for(lambda: n4.state() == "ready")
    kinds = [event["kind"] for event in cluster.api("GET", "/api/v1/events?limit=200").json()["events"] if event["node"] == "n4"]
    assert kinds.count("node.suspected") <= 3 and kinds.count("node.ready") == 4, kinds


def test_a_further_node_gets_an_instance_of_a_per_node_service(cluster):
    cluster.deploy("shop", web('replicas = "per-node"'))
    assert "create shop/web.2 on new-node" in cluster.ctl("whatif", "node-add").stdout


def test_a_task_whose_node_dies_runs_on_another(cluster):
    n2 = cluster.join("n2")
    cluster.ctl("node", "drain", "n1")
    for name, *options in (("again",), ("once", "--no-reschedule")):
        cluster.ctl("run", "--detach", "--name", name, *options, APP)

    def last(name):
        run = cluster.api("GET", f"/api/v1/jobs/{name}").json()["job"]["runs"][0]
        return run["state"], run["node"]
    wait_for(lambda: last("again") == last("once") == ("running", "n2"), every=0.2)
    cluster.ctl("node", "undrain", "n1")
    n2.cut_power()
    wait_for(lambda: last("again") == ("running", "n1"), 60, every=0.5)
    assert last("once") == ("running", "n2")
    assert "may have completed" in cluster.api("GET", "/api/v1/jobs/once").json()["job"]["runs"][0]["reason"]


@contextlib.contextmanager
def hanging(engine):
    engine.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        engine.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def stopped(engine):
    engine.stop()
    yield
    engine.start()


@contextlib.contextmanager
def filled(engine):
    ballast = engine.dir / "data/ballast"
    with open(ballast, "wb") as file:
        disk = os.statvfs(ballast)
        os.posix_fallocate(file.fileno(), 0, disk.f_bavail * disk.f_frsize - (256 << 10))
    yield
    ballast.unlink()


@pytest.mark.parametrize("fault, check, said", [(hanging, "docker", "Docker is not responding"), (stopped, "docker", "Docker is not responding"), (filled, "disk", "/data is full")])
def test_a_node_that_cannot_run_containers_gives_them_up(fault, check, said):
    engine = PrivateDocker()
    (engine.dir / "data").mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", engine.dir / "data"], check=True)
    with engine, Cluster() as c:
        engine.load()
        n2 = c.join("n2", docker_socket=engine.socket)
        deploy_on_worker(c, web())
        with fault(engine):
            wait_for(lambda: n2.state() == "degraded", 40, every=0.2)
            now = status(c)
            remedy = {"docker": "systemctl restart docker", "disk": "orcactl cleanup"}[check]
            assert not now["well"] and said in now["summary"] and any(said in one and remedy in one for one in now["problems"]), now
            doctor = c.ctl("doctor", "-o", "json", check=False)
            assert doctor.returncode == 1 and any(f["check"] == check and f["level"] == "wrong" for f in json.loads(doctor.stdout)["nodes"][1]["findings"])
            wait_for(lambda: ready_on(c) == ["n1"], 60, every=0.2, message="it has moved")
            wait_for(lambda: f"node-{check}.n2" in c.ctl("alerts").stdout, 60, every=0.5, message="an alert")
        wait_for(lambda: status(c)["well"] and not engine.docker("ps", "-q"), 60, every=0.5, message="healthy, and the old instance is gone")


def test_a_restarted_agent_still_reports_a_full_disk():
    def restart_agent():
        os.kill(int((n2.run / "run/agent.pid").read_text()), signal.SIGKILL)
        wait_for(lambda: "before the agent restarted" in status(c)["summary"], 20, every=0.05, message="the earlier fault")

    def has_failed_again():
        seen.append(status(c))
        return n2.state() == "degraded" and "before the agent restarted" not in status(c)["summary"]

    seen = []
    with Cluster() as c:
        n2 = c.join("n2")
        disk = n2.run / "state/store"
        disk.mkdir(exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", disk], check=True)
        try:
            (disk / "ballast").write_bytes(bytes(1 << 20))
            wait_for(lambda: n2.state() == "degraded", 40, every=0.2)

            restart_agent()
            wait_for(has_failed_again, 20, every=0.1)
            assert not any(one["well"] for one in seen)

            restart_agent()
        finally:
            subprocess.run(["umount", disk], check=True)
        wait_for(lambda: status(c)["well"], 15, every=0.2, message="the check has passed, before the earlier fault expires")


def test_a_keeper_that_does_not_probe_is_named(cluster):
    keeper = cluster.kill("keeper", signal.SIGSTOP)
    try:
        wait_for(lambda: "the keeper is not connected" in status(cluster)["summary"], 40, every=0.5)
    finally:
        os.kill(keeper, signal.SIGCONT)
    wait_for(lambda: status(cluster)["well"], every=0.5)


def test_a_missing_program_is_one_sentence(cluster):
    done = cluster.deploy("shop", web('entrypoint = ["/nothing"]'), check=False)
    assert done.returncode == 1 and 'the image has no program "/nothing": change `entrypoint` or `command`' in done.stdout + done.stderr
    assert "runc" not in done.stdout + done.stderr


def test_a_restart_of_the_proxy_keeps_a_drain_in_progress(cluster):
    keys = 'port = 8080\ndomain = "web.test"\nstop_signal = "SIGKILL"\nenv = {TEXT = "%s"}'
    cluster.deploy("shop", web(keys % "one"))
    old = cluster.running("shop/web")[0]["Id"]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        slow = pool.submit(cluster.get, "web.test", "/slow?12000", 30)
        cluster.deploy("shop", web(keys % "two"), "--no-wait")
        wait_for(lambda: cluster.instances(WEB)[0]["state"] == "draining")
        cluster.kill("proxy", signal.SIGTERM)
        assert slow.result().status == 200
    wait_for(lambda: old not in docker("ps", "-q", "--no-trunc"), every=0.2)


def start_job_on_worker(c: Cluster, engine: PrivateDocker, seconds: int) -> None:
    image = f"orca-test/migrate-{os.getpid()}:1"
    busybox_image(image, "sleep")
    try:
        engine.load(image)
    finally:
        docker("rmi", "-f", image, check=False)

    c.ctl("node", "drain", "n1")
    c.deploy("shop", f'[[job]]\nname = "migrate"\nimage = "{image}"\nentrypoint = ["/bin/busybox", "sleep", "{seconds}"]\nvolumes = ["data:/data"]\n'
             'schedule = "@yearly"\nstop_grace = "0s"\n')
    c.ctl("job", "run", "shop/migrate", "--no-wait")
    wait_for(lambda: last_run(c).get("state") == "running", 30)
    c.ctl("node", "undrain", "n1")


def last_run(c: Cluster) -> dict[str, Any]:
    return next(iter(c.api("GET", "/api/v1/jobs/migrate?project=shop").json()["job"]["runs"]), {})


def test_a_job_that_completes_without_its_agent_is_not_repeated() -> None:
    with PrivateDocker() as engine, Cluster() as c:
        n2 = c.join("n2", docker_socket=engine.socket)
        start_job_on_worker(c, engine, 8)
        n2.stop()
        wait_for(lambda: "may have completed" in last_run(c)["reason"], 60, every=0.5)

        n2.start()
        wait_for(lambda: last_run(c)["state"] == "succeeded", 30)
        assert last_run(c)["attempts"] == 1


def test_a_job_is_rescheduled_after_a_power_cycle() -> None:
    with PrivateDocker() as engine, Cluster() as c:
        n2 = c.join("n2", docker_socket=engine.socket)
        start_job_on_worker(c, engine, 600)
        container = engine.docker("ps", "-q", "--filter", "label=orca.instance")
        process = int(engine.docker("inspect", "-f", "{{.State.Pid}}", container))
        shim = int(subprocess.check_output(["ps", "-o", "ppid=", str(process)]))
        containerd = int((engine.dir / "exec/containerd/containerd.pid").read_text())

        n2.cut_power()
        engine.stop(signal.SIGKILL)
        for pid in (containerd, shim, process):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        engine.start()
        assert engine.docker("inspect", "-f", "{{.State.ExitCode}}", container) == "255"

        n2.start()
        wait_for(lambda: (last_run(c)["state"], last_run(c)["attempts"]) == ("running", 2), 40)
