"""What waits in the apiserver has a bound, and a refusal beyond it: tasks of helpers, uploads, deliveries."""
import concurrent.futures
import contextlib
import http.client
import io
import os
import pathlib
import re
import socket
import subprocess
import tarfile

import pytest
from servers.git_host import Checkout, GitHost
from orca import wait_for

BUILT = '[[service]]\nname = "web"\n[service.build]\n'


def begin(c, stack, path, length, sent, token=None):
    """A request whose body is not complete."""
    connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection(c.address, c.ports["api"], timeout=10)))
    connection.putrequest("POST", path)
    connection.putheader("Content-Length", str(length))
    if token:
        connection.putheader("Authorization", f"Bearer {token}")
    connection.endheaders(sent)
    return connection


def test_tasks_of_orca_git_wait_up_to_a_bound(cluster):
    c = cluster
    with concurrent.futures.ThreadPoolExecutor(24) as pool, socket.create_server(("127.0.0.1", 0), backlog=64) as silent:
        path = f"/api/v1/modules?project=shop&image=127.0.0.1:{silent.getsockname()[1]}/shop/module:1"
        asked = [pool.submit(c.api, "GET", path, timeout=30) for _ in range(24)]
        wait_for(lambda: sum(one.done() for one in asked) == 2, 5, message="6 run, 16 wait and 2 are refused")
        assert all(one.result().status == 429 and "try again" in one.result().text for one in asked if one.done())
        silent.close()
        assert sorted(one.result().status for one in asked) == [422] * 22 + [429] * 2


def test_uploads_wait_on_disk_up_to_a_bound(cluster):
    c = cluster
    c.write("shop", BUILT)
    (c.infra / "cluster.toml").write_text('[cluster]\nname = "test"\nnode_ttl = "2m"\n')
    c.ctl("-C", str(c.infra), "deploy", "--no-wait")
    (c.run / "keys/agent.key").unlink()  # it does not start again, so that builds wait
    c.kill("agent")
    wait_for(lambda: 'msg="peer disconnected" peer=agent@n1' in c.log("apiserver"))
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        tar.addfile(tarfile.TarInfo("Dockerfile"))
    answers = [c.api("POST", "/api/v1/services/web/build-files", archive.getvalue()) for _ in range(9)]
    assert [one.status for one in answers] == [200] * 8 + [429] and "after a build finishes" in answers[-1].text
    assert len(c.api("GET", "/api/v1/services/web/builds").json()["builds"]) == 8
    if os.geteuid() == 0:  # nobody else may look into the apiserver
        files = [os.path.realpath(fd) for fd in pathlib.Path(f"/proc/{c.pid('apiserver')}/fd").iterdir()]
        assert sum(f.startswith("/var/tmp/orca-build-") for f in files) == 8


@pytest.mark.long
def test_slow_deliveries_give_way(cluster):
    c, path, most = cluster, "/api/v1/webhooks/generic", 2 << 20
    alone = c.api("POST", path, b" " * 100_000, token=None).status
    with contextlib.ExitStack() as stack:
        slow = [begin(c, stack, path, most, b" " * (most - 1)) for _ in range(32)]
        for _ in range(50):  # the apiserver reads a piece of each in each round
            c.api("GET", "/api/v1/health")
        assert c.api("POST", path, b" " * 100_000, token=None).status == alone != 429
        for one in slow:
            one.send(b" ")
        assert {one.getresponse().status for one in slow} <= {alone, 429}


def test_links_do_not_lead_nixpacks_out_of_a_checkout(cluster, tmp_path):
    c = cluster
    with GitHost() as host:
        url = host.create("acme/shop")
        repo = Checkout(host, "acme/shop", tmp_path / "shop")
        (tmp_path / "outside").write_text("not of the repository")
        (repo.path / "package.json").symlink_to(tmp_path / "outside")
        repo.push({})
        said = c.deploy("shop", BUILT + f'repo = "{url}"\n', check=False)
        assert "the symlink package.json may point outside the repository" in said.stdout + said.stderr
        assert not list(c.run.glob("run/api/git/*"))


@pytest.mark.long
def test_decryptions_at_once_have_their_own_keys(cluster):
    c = cluster
    key = re.search(r"ssh-ed25519 \S+", c.ctl("git", "key").stdout)[0]
    file = subprocess.run(["age", "--armor", "-r", key], input='A = "b"\n', capture_output=True, text=True, check=True).stdout
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        answers = list(pool.map(lambda _: c.api("POST", "/api/v1/secrets/encrypted?project=shop", {"file": file}), range(48)))
    assert [one.text for one in answers if one.status != 200] == []
