"""What an agent refuses by itself, whatever the masters have accepted."""
from agent_node import Agent, docker, service


def volume(name, more):
    return f'[[service.volumes]]\nsource = "{name}"\ntarget = "/v"\n{more}'


def test_copy_from_takes_only_foreign_volumes_and_the_projects_own(tmp_path):
    with Agent() as a:
        ours = [f"--label=orca.cluster={a.cluster}", "--label=orca.volume=data"]
        sources = {
            "bank": (ours + ["--label=orca.project=bank"], "outside this project"),
            "scratch": (ours[:1], "outside this project"),
            "cluster": (["--label=orca.cluster=another", "--label=orca.volume=data", "--label=orca.project=shop"], "outside this project"),
            "device": (["--opt=type=none", "--opt=o=bind", f"--opt=device={tmp_path}"], "is backed by a device"),
            "own": (ours + ["--label=orca.project=shop"], None),
        }
        try:
            for name, (options, _) in sources.items():
                docker("volume", "create", *options, f"test-{a.cluster}-{name}")
                a.spec(service(name, extra=volume(name, f'copy_from = "test-{a.cluster}-{name}"')))
                a.assign(name)
            for name, (_, refusal) in sources.items():
                status = a.wait(lambda kind, v, name=name: kind == "status" and v["id"] == f"shop/{name}.1" and v["phase"] in ("failed", "running") and v, timeout=60)
                assert refusal in status["reason"] if refusal else status["phase"] == "running", status
        finally:
            docker("volume", "rm", *(f"test-{a.cluster}-{name}" for name in ("cluster", "device")), check=False)


def test_a_device_with_two_slashes_is_a_path(tmp_path):
    (tmp_path / "allowed").mkdir()
    (tmp_path / "beside").mkdir()
    (tmp_path / "allowed/link").symlink_to(tmp_path / "beside")
    with Agent() as a:
        a.cluster_toml(f'[cluster]\nname = "t"\n[policy]\nallow_host_paths = ["{tmp_path}/allowed"]\n')
        a.send("full")
        a.spec(service("web", extra=volume("data", f'options = {{ type = "none", o = "bind", device = "/{tmp_path}/allowed/link" }}')))
        a.assign("web")
        status = a.wait(lambda kind, v: kind == "status" and v["phase"] in ("failed", "running") and v)
        assert "allow_host_paths" in status["reason"], status
