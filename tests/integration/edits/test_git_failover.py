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
        wait_for(lambda: deployed_version(survivor) == "second")
        leader.kill()
        try:
            revert = push(repo, "first")
            await_result(survivor, revert, "deployed")
            assert deployed_version(survivor) == "first"
        finally:
            leader.start()
