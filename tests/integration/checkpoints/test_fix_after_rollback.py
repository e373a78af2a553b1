"""A fix that is pushed after a rollback is deployed without manual steps, and an earlier push is not."""
import os

import pytest
from backups import read, service, write
from orca import APP, busybox_image, docker, wait_for
from servers.git_host import Checkout, GitHost
from writers import Repository, service_text

pytestmark = [pytest.mark.long, pytest.mark.timeout(300)]


@pytest.fixture
def repo(cluster, tmp_path):
    with GitHost() as host:
        yield Repository(cluster, host, tmp_path / "repo")


def shop(web, worker=None, delay_ms=0):
    text = service_text({"VERSION": web, "START_DELAY_MS": str(delay_ms)})
    if worker:
        text += service_text({"VERSION": worker}).replace('"web"', '"worker"')
    return {"services/shop/service.toml": text}


def bank(version):
    return {"services/bank/service.toml": service_text({"VERSION": version})}


def push(repo, files):
    commit = repo.checkout.push(files)
    repo.cluster.ctl("webhooks", "test", repo.hook)
    return commit


def deploy(repo, files):
    state = repo.wait(push(repo, files))
    assert state["result"] == "deployed", state


def version(cluster, name="web", project="shop"):
    return cluster.api("GET", f"/api/v1/services/{name}?project={project}").json()["spec"]["env"]["VERSION"]


@pytest.mark.parametrize("atomic", ["false", "true"])
def test_a_fix_follows_a_rollback_during_the_rollout(cluster, repo, atomic):
    url = cluster.api("GET", "/api/v1/git").json()["repo"]
    deploy(repo, {"cluster.toml": f'[git]\nrepo = "{url}"\natomic = {atomic}\n', **shop("good", "old")})
    push(repo, shop("bad", "new", delay_ms=60000))
    wait_for(lambda: version(cluster) == "bad", 60)
    cluster.ctl("rollback", "shop/web")

    repo.wait(push(repo, {"README": "unrelated"}))
    assert version(cluster) == "good"

    deploy(repo, shop("fixed", "new"))
    assert (version(cluster), version(cluster, "worker")) == ("fixed", "new")


@pytest.fixture
def image():
    name = f"orca-test/migration-{os.getpid()}:1"
    busybox_image(name, "sh", "cat", "sleep")
    yield name
    docker("rmi", "-f", name, check=False)


def test_a_data_rollback_after_a_failed_atomic_push_stays(image, cluster, repo):
    def migration(command):
        more = f'deploy.checkpoint = true\nrelease.command = ["sh", "-c", "{command}"]'
        return {"services/shop/service.toml": service(image, more=more)}

    url = cluster.api("GET", "/api/v1/git").json()["repo"]
    deploy(repo, {"cluster.toml": f'[git]\nrepo = "{url}"\natomic = true\n', **migration("true")})
    write(cluster, "precious")
    assert repo.wait(push(repo, migration("echo damaged >/data/words; exit 1")))["result"] == "failed"
    cluster.ctl("rollback", "shop/db", "--with-data", "--yes", timeout=120)

    assert "could undo a rollback in project shop" in repo.wait(push(repo, bank("first")))["message"]
    assert read(cluster) == "precious"

    deploy(repo, migration("echo fixed >>/data/words"))
    assert read(cluster).split() == ["precious", "fixed"]


def push_before_rollback(repo, files, later=None):
    """The webhook precedes a rollback of shop/web, but the fetch succeeds only after it. Returns the result."""
    cluster, bare = repo.cluster, repo.checkout.bare
    commit = repo.checkout.push(files)
    os.rename(bare, f"{bare}.hidden")
    cluster.ctl("webhooks", "test", repo.hook)
    wait_for(lambda: cluster.api("GET", "/api/v1/git").json().get("fetch_error"), 60)
    cluster.ctl("rollback", "shop/web")

    os.rename(f"{bare}.hidden", bare)
    if later:
        return repo.wait(push(repo, later))

    assert cluster.api("POST", "/api/v1/git/key?forget_host=true").status == 200  # fetches without waiting for the poll
    return repo.wait(commit)


def test_a_refused_push_blocks_only_its_project_until_the_fix(cluster, repo):
    deploy(repo, {**shop("good", "old"), **bank("first")})
    deploy(repo, shop("bad", "old"))
    state = push_before_rollback(repo, shop("worse"))
    assert "could undo a rollback in project shop" in state["message"]
    assert "of the infra repository was not fully deployed" in cluster.ctl("status").stdout

    for other in ("second", "third"):
        state = repo.wait(push(repo, bank(other)))
        assert state["result"] == "failed" and "push a change to shop/web" in state["message"]
        assert (version(cluster), version(cluster, "worker"), version(cluster, project="bank")) == ("good", "old", other)

    deploy(repo, shop("fixed"))
    assert "infra repository" not in cluster.ctl("status").stdout
    assert version(cluster) == "fixed"
    wait_for(lambda: cluster.api("GET", "/api/v1/services/worker?project=shop").status == 404, 60)


def test_a_service_that_moves_into_a_blocked_project_keeps_running(cluster, repo):
    deploy(repo, {**shop("good"), "services/bank/service.toml": shop("first", "old")["services/shop/service.toml"]})
    deploy(repo, shop("bad"))
    push_before_rollback(repo, shop("worse"))

    repo.wait(push(repo, {**shop("worse", "old"), **bank("second")}))
    assert (version(cluster, project="bank"), version(cluster, "worker", "bank")) == ("second", "old")

    deploy(repo, shop("fixed", "old"))
    assert version(cluster, "worker") == "old"
    wait_for(lambda: cluster.api("GET", "/api/v1/services/worker?project=bank").status == 404, 60)


def test_an_inactive_profile_does_not_refuse_another_project(cluster, repo):
    def compose(value, profiles=""):
        text = f"services:\n  db: {{image: '{APP}'}}\n  web: {{image: '{APP}', environment: {{VERSION: {value}}}{profiles}}}\n"
        return {"services/shop/compose.yaml": text}

    for files in (compose("good"), compose("bad"), compose("bad", ", profiles: [debug]")):
        deploy(repo, files)

    state = push_before_rollback(repo, bank("first"))
    assert state["result"] == "deployed" and version(cluster) == "good", state


def test_an_unrelated_push_does_not_deploy_a_commit_from_before_the_rollback(cluster, repo):
    deploy(repo, shop("good"))
    deploy(repo, shop("bad"))
    state = push_before_rollback(repo, shop("worse"), later={"README": "unrelated"})
    assert "could undo a rollback in project shop" in state["message"] and version(cluster) == "good"

    deploy(repo, shop("fixed"))
    assert version(cluster) == "fixed"


def test_a_changed_compose_secret_keeps_a_rollback(cluster, repo):
    def compose(value, password):
        text = f"services:\n  web: {{image: '{APP}', environment: {{VERSION: {value}, DB_PASSWORD: '${{DB_PASSWORD}}'}}}}\n"
        return {"services/shop/compose.yaml": text, "services/shop/.env": f"DB_PASSWORD={password}\n"}

    deploy(repo, compose("good", "first-password"))
    deploy(repo, compose("bad", "first-password"))
    cluster.ctl("rollback", "shop/web")

    for password in ("second-password", "third-password"):
        state = repo.wait(push(repo, compose("bad", password)))
        assert "could undo a rollback in project shop" in state["message"] and version(cluster) == "good"
        assert state["rolled_back"] == ["shop/web"]

    deploy(repo, compose("fixed", "third-password"))
    assert version(cluster) == "fixed"


def test_a_push_to_a_stopped_project_is_rolled_back_as_a_whole(image, cluster, tmp_path):
    def files(value):
        env = f'env.VERSION = "{value}"\n'
        web = service(image, "web", more=f'{env}deploy.checkpoint = true\nrelease.command = ["sh", "-c", "echo {value} >>/data/words"]')
        report = f'[[job]]\nname = "report"\nimage = "{image}"\nschedule = "0 3 29 2 *"\ndepends_on = ["web"]\n{env}'
        return {"service.toml": web + service(image, "worker", more=env) + report}

    def is_deployed(commit):
        link = cluster.api("GET", "/api/v1/projects/shop/repository").json()
        return link.get("commit") == commit and link["state"] == "deployed"

    def await_version(name, value):
        wait_for(lambda: cluster.ctl("exec", f"shop/{name}", "--", "sh", "-c", "echo $VERSION", check=False).stdout.strip() == value, 60, every=0.5)

    with GitHost() as host:
        url = host.create("acme/shop")
        checkout = Checkout(host, "acme/shop", tmp_path / "shop")
        checkout.push(files("old"))
        cluster.ctl("repo", "connect", url, timeout=120)
        for verb in (["stop", "shop/web"], ["stop", "shop/worker"], ["job", "stop", "shop/report"]):
            cluster.ctl(*verb)

        commit = checkout.push(files("new"))
        cluster.ctl("webhooks", "test", cluster.api("GET", "/api/v1/webhooks").json()["webhooks"][0]["id"])
        wait_for(lambda: is_deployed(commit), 60)
        for name in ("worker", "web"):
            cluster.ctl("start", f"shop/{name}")
            await_version(name, "new")

        cluster.ctl("rollback", "shop/web", "--with-data", "--yes", timeout=120)
        for name in ("worker", "web"):
            await_version(name, "old")
        assert read(cluster, name="web") == "old"
        assert cluster.api("GET", "/api/v1/jobs?project=shop").json()["jobs"][0]["revision"] == 1


def test_git_status_reports_a_data_rollback_across_a_volume_rename(image, cluster, repo):
    def files(volume, value):
        return {"services/shop/service.toml": service(image, "web", [volume], f'env.VERSION = "{value}"\ndeploy.checkpoint = true')}

    deploy(repo, files("uploads", "old"))
    cluster.ctl("stop", "shop/web")
    cluster.ctl("volume", "rename", "shop/uploads", "shop/media")
    deploy(repo, files("media", "new"))

    cluster.ctl("rollback", "shop/web", "--with-data", "--yes", timeout=120)
    assert "rolled back" in cluster.ctl("git", "status").stdout
    assert repo.wait(push(repo, {"README": "unrelated"}))["rolled_back"] == ["shop/web"]

    deploy(repo, files("media", "old"))
    assert "rolled back" not in cluster.ctl("git", "status").stdout
