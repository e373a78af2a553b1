"""A push is deployed although the master that started it fails."""
import os
import signal

import pytest
from masters import three_masters
from orca import wait_for
from servers.git_host import GitHost
from writers import Repository, service_text

pytestmark = [pytest.mark.long, pytest.mark.timeout(500)]


def await_result(master, commit, result):
    def has_result():
        state = master.api("GET", "/api/v1/git", timeout=30).json()
        return (state.get("commit"), state.get("result")) == (commit, result)

    wait_for(has_result, 150, every=0.2, message=f"{commit} is {result}")


def deployed_version(master):
    return master.api("GET", "/api/v1/services/web?project=shop").json()["spec"]["env"]["VERSION"]


def push(repo, version):
    text = service_text({"VERSION": version, "START_DELAY_MS": "10000"}, 'placement = { node = "m3" }')
    return repo.checkout.push({"services/shop/service.toml": text})


def start_slow_deploy(repo, master, version):
    commit = push(repo, version)
    assert master.api("POST", "/api/v1/git/deploy").status < 300
    await_result(master, commit, "deploying")
    return commit


def test_a_restarted_follower_resumes_and_a_lost_leader_is_replaced(cluster, tmp_path):
    leader, follower, survivor = three_masters(cluster)
    with GitHost() as host:
        repo = Repository(cluster, host, tmp_path / "repo")

        commit = start_slow_deploy(repo, follower, "first")
        os.kill(int((follower.run / "run/apiserver.pid").read_text()), signal.SIGKILL)
        await_result(survivor, commit, "deployed")

        start_slow_deploy(repo, leader, "second")
        wait_for(lambda: deployed_version(survivor) == "second", 60)
        leader.kill()
        try:
            revert = push(repo, "first")
            await_result(survivor, revert, "deployed")
            assert deployed_version(survivor) == "first"
        finally:
            leader.start()


def test_a_takeover_from_a_hung_api_server_keeps_a_later_rollback(cluster, tmp_path):
    leader, _, survivor = three_masters(cluster)
    with GitHost() as host:
        repo = Repository(cluster, host, tmp_path / "repo")
        await_result(leader, start_slow_deploy(repo, leader, "first"), "deployed")
        commit = push(repo, "second")
        cluster.ctl("webhooks", "test", repo.hook)
        wait_for(lambda: deployed_version(survivor) == "second", 60)

        with leader.frozen("apiserver"):
            assert survivor.api("POST", "/api/v1/services/web/rollback?project=shop").status < 300
            await_result(survivor, commit, "failed")
            assert "could undo a rollback in project shop" in survivor.api("GET", "/api/v1/git").json()["message"]

        unrelated = repo.checkout.push({"README.md": "changed"})
        cluster.ctl("webhooks", "test", repo.hook)
        state = repo.wait(unrelated)
        assert deployed_version(survivor) == "first" and state["result"] == "failed", state

        cluster.ctl("git", "deploy", timeout=120)
        assert deployed_version(survivor) == "second"
        repo.push(service_text({"VERSION": "third"}))


@pytest.mark.parametrize("queued", ["command", "push"])
def test_a_queued_git_deploy_keeps_a_later_rollback(cluster, tmp_path, queued):
    with GitHost() as host:
        repo = Repository(cluster, host, tmp_path / "repo")
        repo.push(service_text({"VERSION": "first"}))
        commit = repo.checkout.push({"services/shop/service.toml": service_text({"VERSION": "second", "START_DELAY_MS": "60000"})})
        cluster.ctl("webhooks", "test", repo.hook)
        wait_for(lambda: deployed_version(cluster) == "second", 60)

        if queued == "push":
            commit = repo.checkout.push({"services/shop/service.toml": service_text({"VERSION": "third"})})
            cluster.ctl("webhooks", "test", repo.hook)
        else:
            assert cluster.api("POST", "/api/v1/git/deploy").status < 300
        cluster.ctl("rollback", "shop/web")
        assert "could undo a rollback in project shop" in repo.wait(commit)["message"]
        assert deployed_version(cluster) == "first"
