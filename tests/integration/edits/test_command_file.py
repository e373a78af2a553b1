"""docs/services/command-file.md: each entry of commands.toml runs once, whoever deploys it and however often."""
import pytest
from orca import Cluster, wait_for
from servers.git_host import GitHost
from writers import Directory, Repository, edit_in_ui, service_text

RESTART = '[[command]]\nid = "restart-1"\nrestart = "shop/web"\n'
SYNC = '[[command]]\nid = "sync-1"\nsync = true\n'


def states(cluster: Cluster) -> dict[str, str]:
    return {one["id"]: one["state"] for one in cluster.api("GET", "/api/v1/commands").json()["commands"]}


def restarts(cluster: Cluster) -> int:
    return len(cluster.api("GET", "/api/v1/events?since=0&kind=service.restarted").json()["events"])


@pytest.mark.main("services/command-file")
def test_an_entry_runs_once(cluster, tmp_path):
    files = Directory(cluster, tmp_path / "first")
    (files.path / "cluster.toml").write_text('[cluster]\nname = "test"\n')
    files.deploy(service_text({"A": "1"}))
    (before,) = cluster.running("shop/web")

    (files.path / "commands.toml").write_text(RESTART)
    assert "command restart-1  will restart shop/web" in files.run("plan").stdout
    assert states(cluster) == {}
    assert "command restart-1  succeeded" in files.run("deploy").stdout
    assert before["Id"] not in [container["Id"] for container in cluster.running("shop/web")]

    clone = Directory(cluster, tmp_path / "clone")
    (clone.path / "commands.toml").write_text(RESTART)
    clone.deploy(service_text({"A": "1"}))
    assert "Nothing to do" in clone.run("plan").stdout
    assert restarts(cluster) == 1 and "succeeded" in cluster.ctl("commands").stdout


@pytest.mark.long
def test_a_push_syncs_once_and_survives_a_restart_of_the_api_server(cluster, tmp_path):
    with GitHost() as host:
        repository = Repository(cluster, host, tmp_path / "infra")
        repository.push(service_text({"A": "1"}))
        edit_in_ui(cluster, lambda spec: spec["env"].update(B="2"))

        commit = repository.checkout.push({"commands.toml": RESTART + SYNC})
        cluster.ctl("webhooks", "test", repository.hook)
        wait_for(lambda: states(cluster), every=0.02)
        cluster.kill("apiserver")
        cluster.wait_healthy()
        wait_for(lambda: states(cluster) == {"sync-1": "succeeded", "restart-1": "succeeded"}, 120, every=0.2)
        assert repository.wait(commit)["result"] == "deployed"
        assert cluster.service("web")["spec"]["env"] == {"A": "1"}

        edit_in_ui(cluster, lambda spec: spec["env"].update(B="3"))
        repository.push(service_text({"A": "2"}))
        assert cluster.service("web")["spec"]["env"] == {"A": "2", "B": "3"}
        assert restarts(cluster) == 1


@pytest.mark.long
def test_a_refused_entry_changes_nothing(cluster):
    token = cluster.ctl("token", "create", "--name", "ci", "--role", "deployer").stdout.strip()
    assert cluster.api("POST", "/api/v1/deploy", {"services": [], "cluster": {}, "commands": []}).status == 200
    body = {"services": [{"project": "shop", "name": "web", "image": "unused"}], "commands": [{"id": "a", "reboot": "n1"}]}

    refused = cluster.api("POST", "/api/v1/deploy", body, token=token)
    assert refused.status == 403 and "requires the role admin" in refused.text
    assert cluster.api("GET", "/api/v1/status").json()["services"] == [] and states(cluster) == {}


@pytest.mark.long
def test_a_new_cluster_skips_the_entries_of_an_existing_directory(cluster, tmp_path):
    files = Directory(cluster, tmp_path / "infra")
    files.deploy(service_text({"A": "1"}), "-p", "shop")
    edit_in_ui(cluster, lambda spec: spec["env"].update(B="2"))

    old = RESTART + SYNC + '[[command]]\nid = "reboot-1"\nreboot = "retired"\n'
    (files.path / "commands.toml").write_text(old)
    files.run("deploy", "shop/web")
    for verb in ("plan", "deploy"):
        assert "this deploy skips reboot-1 and 2 more" in files.run(verb).stderr
    assert "skips" not in files.run("deploy").stderr
    assert set(states(cluster).values()) == {"skipped"} and restarts(cluster) == 0
    assert cluster.service("web")["spec"]["env"] == {"A": "1", "B": "2"}

    (files.path / "commands.toml").write_text(old.replace("restart-1", "restart-2"))
    assert "command restart-2  succeeded" in files.run("deploy").stdout
