"""docs/services/sidecars.md: sidecars share their instance's network, start and stop with it, and outlive a crash of each other."""
import os
import re
import subprocess
import urllib.request

import orca
import pytest
from servers.ports import free_port

TOOLS = f"orca-test/pod-tools:run-{os.getpid()}"
PAGE = (orca.ROOT / "docs/services/sidecars.md").read_text()
SERVICE = re.search(r"```toml\n(.*?)```", PAGE, re.S)[1].replace("registry.example.com/shop/tools:1", TOOLS)
SERVICE = re.sub(r"registry.example.com/shop/\w+:1", orca.APP, SERVICE).replace('stop_grace', 'deploy = { min_ready = "0s" }\nstop_grace').replace('"2s"', '"100ms"')


@pytest.fixture(scope="module")
def pod():
    orca.busybox_image(TOOLS, "wget", "ls", "cat")
    try:
        with orca.Cluster() as c:
            (c.infra / "services/shop").mkdir(parents=True)
            (c.infra / "services/shop/tools.conf").write_text("a setting\n")
            c.ctl("secrets", "set", "GREETING", "hello from the sidecar", "-p", "shop")
            c.deploy("shop", SERVICE)
            yield c
    finally:
        orca.docker("image", "rm", TOOLS, check=False)


def parts(c):
    return {found["Config"]["Labels"].get("orca.container", ""): found for found in c.running("shop/web")}


def fetch(c, url):
    return c.ctl("exec", "web", "--container", "tools", "--", "wget", "-qO-", url, check=False).stdout


@pytest.mark.main("services/sidecars")
def test_a_pod_lives_longer_than_a_crash(pod):
    before = parts(pod)
    assert sorted(before) == ["", "metrics", "tools"]
    assert before[""]["State"]["StartedAt"] < before["metrics"]["State"]["StartedAt"] < before["tools"]["State"]["StartedAt"]
    assert before["metrics"]["HostConfig"]["Memory"] == 32 << 20 and before["metrics"]["HostConfig"]["PidsLimit"] == 20
    assert fetch(pod, "http://127.0.0.1:9100/") == "hello from the sidecar\n"
    assert pod.ctl("exec", "web", "--container", "tools", "--", "ls", "/shared").returncode == 0
    assert pod.ctl("exec", "web", "--container", "tools", "--", "cat", "/etc/tools.conf").stdout == "a setting\n"
    assert "has no additional container named cache; available: metrics, tools" in pod.ctl("logs", "web", "--container", "cache", check=False).stderr

    fetch(pod, "http://127.0.0.1:9100/exit?3")
    orca.wait_for(lambda: fetch(pod, "http://127.0.0.1:9100/") == "hello from the sidecar\n", message="the crashed sidecar is back")
    after = parts(pod)
    assert [after[name]["State"]["StartedAt"] == before[name]["State"]["StartedAt"] for name in ("", "metrics", "tools")] == [True, False, True]
    restarted = {"name": "metrics", "state": "running", "restarts": 1, "reason": "", "last_end": "exit code 3"}
    orca.wait_for(lambda: pod.instances("web")[0]["containers"][0] == restarted, message="the agent reports the restarted sidecar")
    assert pod.instances("web")[0]["ready"]
    assert "container metrics: running; last exit: exit code 3 (1 restart)" in pod.ctl("explain", "web").stdout

    fetch(pod, "http://127.0.0.1:8080/exit?4")  # the network name space ends with the main container, so the others are restarted after it
    orca.wait_for(lambda: fetch(pod, "http://127.0.0.1:8080/") and fetch(pod, "http://127.0.0.1:9100/"), message="the pod is whole again")
    assert {name: found["Id"] for name, found in parts(pod).items()} == {name: found["Id"] for name, found in before.items()}

    pod.ctl("stop", "web")
    orca.wait_for(lambda: not pod.containers("shop/web"), message="all containers are gone")


@pytest.mark.main("services/exec")
def test_files_are_copied_and_ports_forwarded(pod, tmp_path):
    """docs/services/exec.md"""
    pod.ctl("start", "web")
    orca.wait_for(lambda: pod.instances("web")[0]["ready"], message="the pod is ready")
    site = tmp_path / "site"
    (site / "pages").mkdir(parents=True)
    (site / "pages/a & b|c").write_text("page")
    (site / "big").write_bytes(os.urandom(3 << 20))
    pod.ctl("cp", str(site), "web:/data/")
    pod.ctl("cp", str(site / "big"), "shop/web:/data/renamed")
    assert pod.ctl("exec", "web", "--container", "tools", "--", "ls", "/shared").stdout.split() == ["renamed", "site"]
    pod.ctl("cp", "web:/data/site", str(tmp_path / "back"))
    pod.ctl("cp", "web:/shared/renamed", str(tmp_path), "--container", "tools")
    assert (tmp_path / "back/pages/a & b|c").read_text() == "page"
    assert (tmp_path / "renamed").read_bytes() == (tmp_path / "back/big").read_bytes() == (site / "big").read_bytes()
    assert not list(tmp_path.glob(".orcactl*"))
    for wrong, said in ((["cp", "web:/none", "x"], "/none"), (["cp", "a", "b"], "NAME:/PATH"), (["cp", str(site), "web:/none/"], "no such directory")):
        refused = pod.ctl(*wrong, check=False)
        assert refused.returncode and said in refused.stderr, refused.stderr

    port = free_port()
    with subprocess.Popen([str(orca.BIN / "orcactl"), "port-forward", "web", f"{port}:9100"], env=pod.env, stderr=subprocess.PIPE) as forward:
        forward.stderr.readline()
        bodies = [urllib.request.urlopen(f"http://127.0.0.1:{port}/bytes?{size}", timeout=10).read() for size in (10, 5 << 20)]
        forward.terminate()
    assert [len(body) for body in bodies] == [10, 5 << 20]


def test_a_file_gets_its_secrets_in_memory(pod):
    """docs/services/secrets.md"""
    page = (orca.ROOT / "docs/services/secrets.md").read_text()
    service = next(block for block in re.findall(r"```toml\n(.*?)```", page, re.S) if "template = true" in block)
    template = re.search(r"```ini\n(.*?)```", page, re.S)[1]
    pod.ctl("secrets", "set", "DB_PASSWORD", "swordfish", "-p", "crm")
    (pod.infra / "services/crm").mkdir()
    (pod.infra / "services/crm/app.ini").write_text(template)
    pod.deploy("crm", re.sub(r'image = ".*"', f'image = "{orca.APP}"\nport = 8080\ndomain = "crm.test"\nuser = "1234"\ndeploy = {{ min_ready = "0s" }}', service))
    there = orca.wait_for(lambda: pod.get("crm.test", "/file?/etc/app.ini").text, message="the service answers")
    assert there == template.replace("${secrets.DB_PASSWORD}", "swordfish") and "${HOME}" in there
    found = subprocess.run(["grep", "-rl", "swordfish", str(pod.run)], capture_output=True, text=True, check=False).stdout.split()
    assert not [path for path in found if "agent-secrets" not in path], found


def test_log_files_in_volumes_are_rotated(pod, tmp_path):
    """docs/services/logs.md"""
    page = (orca.ROOT / "docs/services/logs.md").read_text()
    service = next(block for block in re.findall(r"```toml\n(.*?)```", page, re.S) if "[service.logs]" in block)
    pod.deploy("app", re.sub(r'image = ".*"', f'image = "{orca.APP}"\nport = 8080\ndomain = "app.test"\ndeploy = {{ min_ready = "0s" }}', service)
               .replace("50Mi", "4Ki"))
    (tmp_path / "access.log").write_text("x" * 5000)
    pod.ctl("cp", str(tmp_path / "access.log"), "app/app:/var/log/app")
    pod.kill("agent")
    orca.wait_for(lambda: pod.get("app.test", "/file?/var/log/app/access.log.1").text == "x" * 5000, message="the log file is rotated")
    assert pod.get("app.test", "/file?/var/log/app/access.log").text == ""


def test_faults_are_all_told_at_once(pod):
    text = SERVICE.replace("port = 9100", "port = 8080").replace('name = "tools"', 'name = "metrics"').replace("data:/shared", "other:/shared")
    refused = pod.deploy("shop", text, check=False)
    assert refused.returncode == 1
    for fault in ("port 8080 of metrics is already used by the main container", "metrics is defined twice", "the service has no volume other"):
        assert fault in refused.stderr, refused.stderr
