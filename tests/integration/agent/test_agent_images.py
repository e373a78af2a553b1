"""Images from a registry: pulled by policy, resolved to a digest once, with the credentials of docker login."""
import base64
import json
import shutil
import socket
import subprocess

import pytest
from agent_node import IMAGE, Agent, docker, make_image, service, wait_for
from servers.ports import free_port
from servers.registry import htpasswd_line


@pytest.fixture
def registry(tmp_path):
    make_image()
    port = free_port()
    (tmp_path / "htpasswd").write_text(htpasswd_line("orca", "se?cret>>~"))
    (tmp_path / "config.yml").write_text(f"""version: 0.1
storage: {{ filesystem: {{ rootdirectory: {tmp_path}/data }} }}
http: {{ addr: "127.0.0.1:{port}" }}
auth: {{ htpasswd: {{ realm: test, path: {tmp_path}/htpasswd }} }}
""")
    name = f"127.0.0.1:{port}"
    process = subprocess.Popen(["docker-registry", "serve", str(tmp_path / "config.yml")], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    auth = base64.b64encode(b"orca:se?cret>>~").decode()
    (tmp_path / "config.json").write_text(json.dumps({"auths": {name: {"auth": auth}}}))
    try:
        def push():
            for tag in ("app:1", "by-helper:1"):
                docker("tag", IMAGE, f"{name}/{tag}")
                docker("--config", str(tmp_path), "push", f"{name}/{tag}")
                docker("rmi", f"{name}/{tag}")
            return True
        wait_for(lambda: socket.create_connection(("127.0.0.1", port)).close() is None)
        push()
        yield name, tmp_path / "config.json"
    finally:
        process.kill()
        process.wait()
        for tag in ("app:1", "by-helper:1"):
            docker("rmi", "-f", f"{name}/{tag}", check=False)


def test_pull_needs_credentials_and_resolves_to_a_digest(registry):
    name, config = registry
    with Agent() as a:
        a.spec(service().replace(IMAGE, f"{name}/app:1"))
        a.assign("web")
        assert "auth" in a.status("shop/web.1", phase="failed")["reason"]
        shutil.copy(config, a.dir / "config.json")
        a.status("shop/web.1", phase="running", timeout=30)
        image = a.wait(lambda kind, v: kind == "image" and v["image"])
        assert image.startswith(f"{name}/app@sha256:")
        assert "se?cret" not in (a.dir / "log").read_text()
        # The next instance gets what the revision was resolved to.
        a.send("assign", "shop", "web", 2, 1, 1, "run", image)
        a.status("shop/web.2", phase="running")
        assert a.inspect(a.name("web", 2))["Config"]["Image"] == image
        docker("rm", "-f", *a.containers())


def test_logins_from_a_credential_helper(registry, tmp_path, monkeypatch):
    name, _ = registry
    helper = tmp_path / "docker-credential-test"
    helper.write_text(f"""#!/bin/sh
[ "$(cat)" = {name} ] && echo '{{"ServerURL": "{name}", "Username": "orca", "Secret": "se?cret>>~"}}'
""")
    helper.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    with Agent(start=False) as a:
        (a.dir / "config.json").write_text('{"credsStore": "missing"}')
        a.start()
        a.spec(service().replace(IMAGE, f"{name}/by-helper:1"))
        a.assign("web")
        assert "docker-credential-missing: No such file" in a.status("shop/web.1", phase="failed")["reason"]
        (a.dir / "config.json").write_text(json.dumps({"credsStore": "missing", "credHelpers": {name: "test"}}))
        a.status("shop/web.1", phase="running", timeout=30)
        assert "se?cret" not in (a.dir / "log").read_text()
        docker("rm", "-f", *a.containers())


def test_a_resolved_image_of_another_node_cannot_be_made_up(registry):
    host, config = registry
    with Agent() as a:
        shutil.copy(config, a.dir / "config.json")
        for name, image, cause in (("web", "unknown:1", "failed to copy the image from another node"), ("api", "app:1", "same name as one in the registry")):
            a.spec(service(name).replace(IMAGE, f"{host}/{image}"))
            a.send("assign", "shop", name, 1, 1, 1, "run", "sha256:" + "a" * 64)
            assert cause in a.status(f"shop/{name}.1", phase="failed")["reason"]


def test_latest_is_pulled_and_a_local_build_stands_in(registry):
    name, _ = registry
    docker("tag", IMAGE, f"{name}/local:latest")
    try:
        with Agent() as a:
            a.spec(service().replace(IMAGE, f"{name}/local:latest") + service("forced").replace(IMAGE, f"{name}/local:latest").replace("stop_grace", 'pull = "always"\nstop_grace'))
            a.assign("web")
            a.status("shop/web.1", phase="running")
            assert a.wait(lambda kind, v: kind == "image" and v["image"]).startswith("sha256:")
            a.assign("forced")
            a.status("shop/forced.1", phase="failed")
    finally:
        docker("rmi", f"{name}/local:latest", check=False)
