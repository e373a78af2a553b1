"""Files that nodes fetch: checked, visible in the container, replaced when they change."""
import hashlib
import ipaddress
import os
import subprocess
import time

import pytest
from certificates import Authority
from servers.file_server import FileServer
from orca import APP, BIN, Cluster, busybox_image, docker, wait_for

SERVICE = """[[service]]
name = "reader"
image = "orca-assets/busybox:1"
command = ["/bin/busybox", "sh", "-c", "trap 'echo signalled; cat /models/model.txt' HUP; cat /models/model.txt; while true; do sleep 0.2; done"]
stop_grace = "0s"
[service.deploy]
min_ready = "0s"
timeout = "20s"
[[service.assets]]
url = "%s/v1/model.txt?raw=1"
target = "/models"
%s
"""


@pytest.fixture
def server(tmp_path):
    """On this machine, but not on loopback."""
    subnet = docker("network", "inspect", "-f", "{{(index .IPAM.Config 0).Subnet}}", "bridge")  # an engine's first run names no gateway
    address = str(ipaddress.ip_network(subnet)[1])
    with FileServer(address, Authority(tmp_path / "ca")) as s:
        yield s


@pytest.fixture
def c(server):
    cluster = Cluster(start=False)
    try:
        cluster.env["SSL_CERT_FILE"] = str(server.authority.path)
        cluster.start()
        yield cluster
    finally:
        cluster.show_logs()
        cluster.close()


@pytest.mark.long
def test_assets_are_checked_and_refreshed(c, server):
    server.files["/v1/model.txt"] = b"first\n"
    busybox_image("orca-assets/busybox:1")
    try:
        failed = c.deploy("shop", SERVICE % (server.url, f'sha256 = "{"0" * 64}"'), check=False)
        assert failed.returncode == 1 and f"its SHA-256 is {hashlib.sha256(b'first' + bytes([10])).hexdigest()}" in failed.stdout + failed.stderr
        c.deploy("shop", SERVICE % (server.url, 'refresh = "1h"\non_change = "signal"'))
        wait_for(lambda: "first" in c.ctl("logs", "shop/reader").stdout)
        server.files["/v1/model.txt"] = b"second\n"
        for folder in (c.run / "state/agent/assets").iterdir():
            os.utime(folder, (1, 1))  # an hour ago, and more
        wait_for(lambda: c.ctl("logs", "shop/reader").stdout.splitlines()[-2:] == ["signalled", "second"], 45, 1)
    finally:
        docker("rmi", "orca-assets/busybox:1", check=False)


@pytest.mark.long
def test_assets_share_a_target(c, server):
    server.files.update({"/v1/model.txt": b"first\n", "/plugin.txt": b"plugin\n"})
    busybox_image("orca-assets/busybox:2")
    try:
        more = f'refresh = "1h"\non_change = "signal"\n[[service.assets]]\nurl = "{server.url}/plugin.txt"\ntarget = "/models"'
        c.deploy("shop", (SERVICE % (server.url, more)).replace("cat /models/model.txt", "cat /models/*").replace("busybox:1", "busybox:2"))
        wait_for(lambda: c.ctl("logs", "shop/reader").stdout.split() == ["first", "plugin"])
        server.files["/v1/model.txt"] = b"second\n"
        for folder in (c.run / "state/agent/assets").iterdir():
            os.utime(folder, (1, 1))
        wait_for(lambda: c.ctl("logs", "shop/reader").stdout.split()[2:] == ["signalled", "second", "plugin"], 60, 1)
    finally:
        docker("rmi", "orca-assets/busybox:2", check=False)


def reader(url):
    return f'[[service]]\nname = "web"\nimage = "{APP}"\nreplicas = 2\n[service.deploy]\nmin_ready = "0s"\n[[service.assets]]\nurl = "{url}"\ntarget = "/models"\n'


@pytest.mark.long
def test_one_download_for_all_instances(c, server):
    server.files["/model"] = b"x" * 100_000
    server.open.clear()
    c.write("shop", reader(f"{server.url}/model"))
    c.ctl("-C", str(c.infra), "deploy", "--no-wait")
    wait_for(lambda: server.asked and len(c.instances("web")) == 2)
    time.sleep(0.5)  # for a second request
    assert server.asked == ["/model"]
    assert not list(c.run.glob("state/agent/assets/*/*"))  # containers mount these folders
    server.open.set()
    wait_for(lambda: all(one["ready"] for one in c.instances("web")))
    assert [f.stat().st_size for f in c.run.glob("state/agent/assets/*/*")] == [100_000] and server.asked == ["/model"]


@pytest.mark.long
def test_a_redirect_does_not_lead_to_loopback(c, server):
    with FileServer("127.0.0.1", server.authority) as local:
        local.files["/model"] = b"private"
        server.files["/model"] = f"{local.url}/model"
        failed = c.deploy("shop", reader(f"{server.url}/model"), check=False)
        assert not local.asked
        assert failed.returncode == 1 and "the URL points to a loopback address" in failed.stdout + failed.stderr


@pytest.mark.main("services/assets")
def test_orca_fetch_keeps_to_its_task(server, tmp_path):
    def fetch(url, room=1 << 20, closed="1"):
        return subprocess.run(["sh", "-c", 'exec "$0" 3>"$1"', BIN / "orca-fetch", tmp_path / "new"], input=f"{url}\n\n{room}\n{closed}\n", capture_output=True,
                              text=True, check=False, timeout=20, env={"SSL_CERT_FILE": str(server.authority.path)}).stdout

    with FileServer("127.0.0.1", server.authority) as local:
        local.files["/model"] = server.files["/model"] = b"x" * (1 << 20)
        server.files["/moved"] = f"{local.url}/model"
        assert fetch(f"{server.url}/model") == "changed\n"
        assert "available for it on this node" in fetch(f"{server.url}/model", room=1000)
        assert "an orca daemon port" in fetch(f"{server.url}/model", closed=server.url.rpartition(":")[2])
        assert "a loopback address" in fetch(f"{local.url}/model") and "a loopback address" in fetch(f"{server.url}/moved")
        assert not local.asked
