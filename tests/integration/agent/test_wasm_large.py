"""Modules that exceed one request: they travel in parts, from a file, a registry or the infra repository, and stay when masters and nodes change."""
import base64
import hashlib
import os
import random
import shutil
import subprocess

import pytest
from orca import BIN, Cluster, wait_for
from servers.git_host import Checkout, GitHost
from servers.registry import Registry
from test_wasm import library, module, shared  # noqa: F401

pytestmark = pytest.mark.xdist_group("wasm")
MIB = 1 << 20
SERVICE = '[[service]]\nname = "big"\nruntime = "wasm"\nmodule = "{}"\ndomain = "big.test"\n{}\n[service.deploy]\nmin_ready = "0s"\n'


def padded(binary, size, seed=1):
    """With a custom section, whose length is five bytes of LEB128 and whose name is empty."""
    rest = size - len(binary) - 6
    length = bytes((rest >> shift & 127) | (128 if shift < 28 else 0) for shift in range(0, 35, 7))
    return binary + b"\0" + length + b"\0" + random.Random(seed).randbytes(rest - 1)


def test_parts_belong_to_the_project_that_sent_them(shared, module):  # noqa: F811
    tokens = {project: shared.api("POST", "/api/v1/tokens", {"name": project, "role": "deployer", "projects": [project]}).json()["value"] for project in ("one", "two")}
    binary = padded(module, MIB)
    sha256 = hashlib.sha256(binary).hexdigest()

    def parts(project, token=None, **more):
        return shared.api("POST", f"/api/v1/modules/parts?project={project}", {"parts": [sha256], **more}, token=tokens[token or project])

    def deploy(project, query=""):
        mount = {"source": "module.wasm", "target": "/module", "files": [{"path": "0000", "sha256": sha256, "mode": 0o644}]}
        spec = {"name": "sent", "project": project, "runtime": "wasm", "module": "oci://registry.test/x:1", "replicas": 0, "mounts": [mount]}
        return shared.api("POST", "/api/v1/deploy" + query, {"services": [spec]}, token=tokens[project])

    assert deploy("one", "?dry_run=true").status == 200 and "was not uploaded" in deploy("one").text
    for content in (binary[1:], binary + b"x"):
        assert parts("one", content=base64.b64encode(content).decode()).status == 400
    assert parts("one", content=base64.b64encode(binary).decode()).json() == {"missing": []}
    assert parts("one", token="two").status == 404
    assert parts("two").json() == {"missing": [sha256]} and "was not uploaded" in deploy("two").text
    assert deploy("one").status == 200 and parts("one").json() == {"missing": []}


def test_a_module_beyond_the_limit_is_refused_with_advice(shared, module, tmp_path):  # noqa: F811
    (tmp_path / "services/big").mkdir(parents=True)
    (tmp_path / "services/big/service.toml").write_text(SERVICE.format("./big.wasm", ""))
    (tmp_path / "big.wasm").write_bytes(module)
    os.truncate(tmp_path / "big.wasm", 80 * MIB + 1)
    assert "larger than 80 MiB, the limit for a module: build it without" in shared.ctl("-C", str(tmp_path), "deploy", check=False).stderr
    assert "`orcactl deploy` would reject this module" in shared.ctl("wasm", "run", str(tmp_path / "big.wasm"), check=False).stderr


@pytest.mark.long
@pytest.mark.parametrize("store", ["raft", "etcd"])
def test_the_largest_module_stays_in_the_cluster(module, store, monkeypatch):  # noqa: F811
    monkeypatch.setenv("ORCA_TEST_STORE", store)
    with Cluster() as c:
        binary = padded(module, 80 * MIB)
        (c.infra / "big.wasm").write_bytes(binary)
        c.write("big", SERVICE.format("./big.wasm", ""))
        assert "big/big" in c.ctl("-C", str(c.infra), "plan").stdout
        assert "sending 80 of the module's 80 parts" in c.ctl("-C", str(c.infra), "deploy", timeout=300).stdout
        assert c.get("big.test").text == "- /? -\n"
        (c.infra / "big.wasm").write_bytes(binary[:-1] + bytes([binary[-1] ^ 1]))
        assert "sending 1 of" in c.ctl("-C", str(c.infra), "deploy", timeout=300).stdout
        (c.infra / "big.wasm").unlink()
        # An apiserver that starts reads all parts, and so does a master that joins; its node fetches them.
        c.stop()
        c.start()
        c.join("n2", *(["--master"] if store == "raft" else []))
        wait_for(lambda: c.ctl("nodes").stdout.count(" ready") == 2, 120, every=0.2, message="the second node")
        c.ctl("rollback", "big")
        c.ctl("scale", "big", "2")
        wait_for(lambda: {one["node"] for one in c.instances("big") if one["ready"] and one["revision"] != 2} == {"n1", "n2"}, 180, every=0.2,
                 message="the first module on both nodes")


@pytest.mark.long
def test_large_modules_come_from_a_registry_and_the_infra_repository(module, tmp_path):  # noqa: F811
    with Cluster() as c, Registry() as registry, GitHost() as host:
        subprocess.run([str(BIN / "orcactl"), "registry", "login", registry.name, "-u", registry.user], input=registry.password, text=True, env=c.env,
                       capture_output=True, check=True)
        name = registry.push_artifact("fn/big:1", [("application/wasm", padded(module, 65 * MIB))])
        c.deploy("big", SERVICE.format(name, ""), timeout=300)
        assert c.get("big.test").text == "- /? -\n"
        shutil.rmtree(c.infra / "services")
        settings = f'[cluster]\nname = "test"\n[git]\nrepo = "{host.create("acme/infra")}"\n'
        checkout = Checkout(host, "acme/infra", tmp_path / "infra")
        (tmp_path / "infra/big.wasm").write_bytes(padded(module, 65 * MIB, seed=2))
        (c.infra / "cluster.toml").write_text(settings)
        for word in ("new-parts", "stored-parts"):
            checkout.push({"cluster.toml": settings, "services/big/service.toml": SERVICE.format("./big.wasm", f'command = ["{word}"]')}, word)
            if word == "new-parts":
                c.ctl("-C", str(c.infra), "deploy")
            else:
                assert c.api("POST", "/api/v1/git/deploy").status < 300
            git = wait_for(lambda: (s := c.api("GET", "/api/v1/git").json())["result"] in ("deployed", "failed") and s["subject"] == word and s, 180, every=0.2)
            assert git["result"] == "deployed" and c.get("big.test").text == f"- /? {word}\n", git
