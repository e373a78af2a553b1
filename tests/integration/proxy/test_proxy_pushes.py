"""Large pushes through the proxy with `max_body = 0`: Docker to Debian's docker-registry, and git to `git http-backend`."""
import contextlib
import os
import subprocess
import tarfile

import pytest
from certificates import Authority
from orca import docker
from proxy_util import Rules, wait_for, with_gateway
from servers.git_host import GitHost, git
from servers.registry import Registry

pytestmark = [pytest.mark.long, pytest.mark.parametrize("scheme", ["http", "https"])]
MIB = 1 << 20


@contextlib.contextmanager
def proxy_before(origin_port, scheme, folder):
    """Yields the proxy's authority, and a function that gives the route other rules."""
    ca = Authority(folder / "ca")
    ca.issue("localhost")
    with with_gateway() as (p, gateway):
        def set_rules(text):
            rules, version = Rules(text), len(gateway.acks()) + 1
            site = [f"site localhost {ca.folder}/localhost.pem {ca.folder}/localhost.key"] if scheme == "https" else []
            gateway.push(f"version {version}", f"route shop/api domain=localhost {rules} to=shop/api.1@127.0.0.1@{origin_port}", *site)
            gateway.wait_ack(version)
            wait_for(lambda: not site or "sites 1" in gateway.lines)

        yield f"localhost:{p.https_port if scheme == 'https' else p.port}", set_rules


def write_random(path, mib):
    with open(path, "wb") as file:
        for _ in range(mib):
            file.write(os.urandom(MIB))


def test_docker_pushes_and_pulls_a_layer_of_190_mib(scheme, tmp_path):
    write_random(tmp_path / "data", 190)
    with tarfile.open(tmp_path / "layer.tar", "w") as tar:
        tar.add(tmp_path / "data", "data")
    (tmp_path / "data").unlink()
    with Registry() as registry, proxy_before(registry.name.split(":")[1], scheme, tmp_path) as (authority, set_rules):
        image = f"{authority}/shop/large:1"
        set_rules("max_body = 0")
        docker("import", str(tmp_path / "layer.tar"), image)
        (tmp_path / "layer.tar").unlink()
        try:
            layers = docker("inspect", "-f", "{{.RootFS.Layers}}", image)
            subprocess.run(["docker", "--config", tmp_path, "login", "-u", registry.user, "--password-stdin", authority], input=registry.password, text=True, check=True)
            subprocess.run(["docker", "--config", tmp_path, "push", "--quiet", image], check=True, timeout=300)
            docker("rmi", image)
            subprocess.run(["docker", "--config", tmp_path, "pull", "--quiet", image], check=True, timeout=300)
            assert "sha256:" in layers and docker("inspect", "-f", "{{.RootFS.Layers}}", image) == layers
        finally:
            docker("rmi", image, check=False)


def test_git_pushes_and_clones_more_than_the_default_limit(scheme, tmp_path):
    work = tmp_path / "work"
    git("init", "--quiet", "--initial-branch=main", str(work))
    write_random(work / "data", 110)
    git("-c", "core.compression=0", "add", "data", cwd=work)
    git("commit", "--quiet", "-m", "large", cwd=work)
    with GitHost() as host, proxy_before(host.server.server_port, scheme, tmp_path) as (authority, set_rules):
        host.create("acme/large")
        url, options = f"{scheme}://{authority}/acme/large.git", ["-c", "http.sslVerify=false", "-c", "core.compression=0"]
        git("config", "core.compression", "0", cwd=host.root / "acme/large.git")
        set_rules("")
        with pytest.raises(AssertionError, match="413"):
            git(*options, "push", url, "main", cwd=work)
        set_rules("max_body = 0")
        git(*options, "push", url, "main", cwd=work)
        git(*options, "clone", "--quiet", "--bare", url, str(tmp_path / "clone"))
        assert git("rev-parse", "main", cwd=tmp_path / "clone") == git("rev-parse", "main", cwd=work)
