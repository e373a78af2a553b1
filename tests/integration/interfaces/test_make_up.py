"""The cluster of `make up`, with more nodes on the same machine."""
import json
import os
import pathlib
import subprocess

import pytest
from agent_node import IMAGE, make_image
from orca import APP, BIN, ROOT, docker, wait_for
from servers.ports import free_port

pytestmark = pytest.mark.xdist_group("make-up")  # two clusters that start together choose the same free ports


@pytest.fixture
def place(tmp_path):
    """(run folder, environment, function that runs a script of deploy/local)"""
    run = tmp_path / "run"
    env = {**os.environ, "ORCA_RUN_DIR": str(run), "ORCA_HOME": str(tmp_path / "home"), "ORCA_HTTP_PORT": str(free_port())}
    env.pop("ORCA_CONTEXT", None)

    def local(script, **more):
        done = subprocess.run([ROOT / "deploy/local" / script], env={**env, **more}, capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    yield run, env, local
    local("down", VOLUMES="1")
    assert not run.exists()


def test_make_up_adds_nodes_and_keeps_them(place):
    run, env, local = place

    def nodes():
        reply = subprocess.run([BIN / "orcactl", "nodes", "-o", "json"], env=env, capture_output=True, check=True)
        return {n["address"]: n["state"] for n in json.loads(reply.stdout)["nodes"]}

    def processes():
        return {str(f): f.read_text() for f in run.rglob("run/*.pid")}

    local("up", WORKERS="2")
    three = {f"127.0.0.{n}": "ready" for n in (1, 2, 3)}
    assert nodes() == three
    before = processes()
    assert len(before) == 6 + 3 + 3
    local("up", WORKERS="2")
    has_page = (ROOT / "build/share/orca/web/index.html").exists()
    assert ("/#login=" in local("up").splitlines()[-1]) == has_page
    assert processes() == before and nodes() == three
    cluster = (run / "node.toml").read_text().split('id = "')[1].split('"')[0]
    local("down", VOLUMES="1")
    assert not docker("ps", "-aq", "--filter", f"label=orca.cluster={cluster}")


@pytest.mark.long
def test_its_state_can_be_in_etcd(place):
    run, _, local = place
    local("up", STORE="etcd")
    etcd = (run / "etcd.pid").read_text()
    local("up")
    assert (run / "etcd.pid").read_text() == etcd and not (run / "state/store").exists()
    local("down", VOLUMES="1")
    wait_for(lambda: not os.path.exists(f"/proc/{int(etcd)}/cmdline") or not pathlib.Path(f"/proc/{int(etcd)}/cmdline").read_bytes(), message="etcd has ended")


@pytest.mark.long
def test_connections_by_name_survive_rollouts(place, tmp_path):
    """Instances listen only some time after their start, so Docker's resolver would lead to them too early. The client looks the name up once."""
    run, env, local = place
    local("up", WORKERS="1")
    assert "local_dns = true" in (run / "node.toml").read_text(), "this test needs root, and a machine without a firewall"
    make_image()
    infra = tmp_path / "infra"
    for project in ("shop", "blog"):
        (infra / "services" / project).mkdir(parents=True)
    (infra / "cluster.toml").write_text((ROOT / "examples/hello/cluster.toml").read_text())
    idle = f'[[service]]\nname = "client"\nimage = "{IMAGE}"\ncommand = ["/bin/busybox", "sleep", "1000"]\nstop_grace = "0s"\n'
    (infra / "services/blog/service.toml").write_text(idle)

    def ctl(*args):
        return subprocess.run([BIN / "orcactl", "-C", infra, *args], env=env, capture_output=True, text=True, timeout=120, check=False)

    def deploy(text):
        (infra / "services/shop/service.toml").write_text(f'{idle}[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\nreplicas = 2\n'
                                                          f'env = {{ TEXT = "{text}", START_DELAY_MS = "500" }}\ndeploy = {{ min_ready = "200ms" }}\n')
        done = ctl("deploy")
        assert done.returncode == 0, done.stdout + done.stderr

    def shell(project, script):
        return ["exec", f"{project}/client", "--", "/bin/busybox", "sh", "-c", script]

    get = "/bin/busybox wget -qO- http://web:8080/ 2>&1"
    deploy("1")
    assert ctl(*shell("shop", get)).stdout == "1\n"
    assert "Address" not in ctl(*shell("blog", "/bin/busybox timeout 2 /bin/busybox nslookup -type=a web")).stdout.partition("Name:")[2]
    address = ctl(*shell("shop", "/bin/busybox nslookup -type=a web")).stdout.split()[-1]
    assert address.startswith("10.64.128.") and not ctl(*shell("blog", f"/bin/busybox timeout 2 /bin/busybox wget -qO- http://{address}:8080/")).stdout
    get = get.replace("web", address)
    answers = tmp_path / "answers"
    with open(answers, "w") as out, subprocess.Popen([BIN / "orcactl", *shell("shop", f"while :; do {get}; done")], env=env, stdout=out) as client:
        try:
            for text in ("1", "2", "3"):
                deploy(text)
                wait_for(lambda t=text: answers.read_text().split("\n")[-51:-1] == [t] * 50, 60, message=f"only revision {text} answers")
        finally:
            client.terminate()
    assert set(answers.read_text().split("\n")[:-1]) == {"1", "2", "3"}
    both = idle.replace('"client"', '"both"') + 'networks = ["default", "back"]\n'
    idle += both
    deploy("3")
    assert ctl("exec", "shop/both", "--", "/bin/busybox", "wget", "-qO-", "http://web:8080/").stdout == "3\n"
