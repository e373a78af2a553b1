"""docs/services/repositories.md: an application is deployed from the files in its own repository."""
import hashlib
import hmac
import json
import os
import re
import shutil
import signal
import time

import pytest
from orca import APP, ROOT, wait_for
from servers.git_host import Checkout, GitHost, git
from test_previews import SECRET, pull_request
from writers import edit_in_ui

PROCFILE = "web: /app\nworker: /app\nrelease: /bin/busybox true\n"


def dockerfile(text):
    """With layers of its own: another cluster on this Docker could remove shared ones during a build."""
    return f'FROM scratch\nLABEL test={os.getpid()}\nCOPY busybox /bin/busybox\nCOPY busybox /bin/sh\nCOPY app /app\nENV TEXT="{text}"\nCMD ["/app"]\n'


class Application:
    def __init__(self, cluster, host, path):
        self.c, self.host, self.secret = cluster, host, SECRET
        self.url = host.create("acme/shop")
        self.repo = Checkout(host, "acme/shop", path)
        shutil.copy(ROOT / "build/tests/image/app", path / "app")
        shutil.copy("/bin/busybox", path / "busybox")

    def connect(self, *flags):
        said = self.c.ctl("repo", "connect", self.url, "--domain", "shop.test", *flags, timeout=90).stdout
        self.secret = re.search(r"Secret: +(\S+)", said)[1]
        return said

    def notify(self, commit):
        body = json.dumps({"ref": "refs/heads/main", "after": commit, "repository": {"full_name": "acme/shop"}}).encode()
        signature = hmac.new(self.secret.encode(), body, hashlib.sha256).hexdigest()
        response = self.c.api("POST", "/api/v1/webhooks/gitea", body, None, headers={"X-Gitea-Signature": signature})
        assert response.status == 200, response.text
        return response.json()["deliveries"]

    def result(self, commit):
        def ended():
            link = self.c.api("GET", "/api/v1/projects/shop/repository").json()
            return link["commit"] == commit and link["state"] not in ("pending", "building", "deploying") and link

        return wait_for(ended, 60, message=f"the result of {commit}")

    def push(self, files):
        commit = self.repo.push(files)
        self.notify(commit)
        return self.result(commit)

    def variable(self, service, name):
        """The values in the service's running containers."""
        return {pair.partition("=")[2] for one in self.c.running(f"shop/{service}") for pair in one["Config"]["Env"] if pair.startswith(f"{name}=")}

    def runs(self, text, *services):
        wait_for(lambda: all(self.variable(name, "TEXT") == {text} for name in services), 30, message=f"{text} in {services}")

    def builds(self):
        return self.c.api("GET", "/api/v1/builds?project=shop").json()["builds"]

    def names(self, project="shop"):
        return sorted(one["name"] for one in self.c.api("GET", f"/api/v1/status?project={project}").json()["services"])


@pytest.fixture
def app(cluster, tmp_path):
    with GitHost() as host:
        yield Application(cluster, host, tmp_path / "shop")


@pytest.mark.main("services/repositories")
@pytest.mark.sanitized
def test_a_procfile_is_deployed_on_each_push(app):
    c = app.c
    app.repo.push({"Dockerfile": dockerfile("first"), "Procfile": PROCFILE})
    said = app.connect("-e", "MODE=live")
    assert "same as web" in said and c.get("shop.test").text == "first\n", said
    assert "Prefix its path with a cluster URL" in said, said
    assert app.variable("worker", "MODE") == {"live"}

    assert c.api("PUT", "/api/v1/projects/shop/commit-statuses", {"host": "gitea", "repo": app.url, "token": "of-shop"}).status == 200
    link = app.push({"Dockerfile": dockerfile("second")})
    assert link["state"] == "deployed", link
    app.runs("second", "web", "worker")
    assert app.variable("web", "ORCA_COMMIT") == app.variable("worker", "ORCA_COMMIT") == {link["commit"]}
    assert len(app.builds()) == len(c.api("GET", "/api/v1/events?kind=build.succeeded").json()["events"]) == 2
    status = wait_for(lambda: next((s for s in app.host.statuses if s["context"] == "orca/shop" and s["state"] == "success"), None))
    assert status["path"].endswith(link["commit"]) and status["authorization"] == "token of-shop"

    # A failed build changes nothing, not even what its Procfile removes.
    link = app.push({"Dockerfile": "FROM scratch\nCOPY nothing /\n", "Procfile": "web: /app\n"})
    assert link["state"] == "failed" and link["build"] == {"service": "web", "number": 3}, link
    assert "was not deployed" in c.ctl("status", check=False).stdout
    app.runs("second", "web", "worker")


@pytest.mark.long
def test_edits_rollbacks_and_other_services_survive(app):
    c = app.c
    app.repo.push({"Dockerfile": dockerfile("first"), "Procfile": PROCFILE})
    app.connect()
    c.deploy("shop", f'[[service]]\nname = "db"\nimage = "{APP}"\nvolumes = ["data:/data"]\n')
    edit_in_ui(c, lambda spec: (spec["env"].update(EDITED="yes"), spec["domains"].append("www.shop.test")))
    c.ctl("scale", "shop/worker", "2")
    wait_for(lambda: app.variable("worker", "EDITED") == {"yes"} and len(c.running("shop/worker")) == 2, 30)

    second = app.push({"Dockerfile": dockerfile("second"), "compose.yaml": "services: {}\n"})
    app.runs("second", "web", "worker")
    assert second["state"] == "deployed" and not any("is not deployed" in note for note in second["notes"]), second
    assert "compose.yaml is not deployed" in c.ctl("repo", "inspect", app.url).stderr
    assert c.get("www.shop.test").text == "second\n" and app.variable("worker", "EDITED") == {"yes"} and len(c.running("shop/worker")) == 2

    # Neither a delivery nor a restart, with its first poll, undoes a rollback.
    c.ctl("rollback", "shop/web")
    app.runs("first", "web", "worker")
    c.kill("apiserver")
    c.wait_healthy()
    c.ctl("webhooks", "test", second["webhook"])
    assert app.result(second["commit"])["state"] == "rolled_back"
    app.runs("first", "web", "worker")
    c.ctl("repo", "sync")
    app.runs("second", "web", "worker")

    link = app.push({"Procfile": "web: /app\nnonsense\n"})
    assert link["state"] == "failed" and link["message"].startswith("Procfile:2:"), link
    wait_for(lambda: "commit-not-deployed.shop" in c.api("GET", "/api/v1/alerts").text, 60)

    link = app.push({"Procfile": "web: /app\ndb: /app\n"})
    assert link["state"] == "held" and "shop/db exists" in link["message"], link

    link = app.push({"Dockerfile": dockerfile("third"), "Procfile": "web: /app\nworker: /app\nrelease: /bin/busybox false\n"})
    assert link["state"] == "failed" and "orcactl logs shop/web --release" in link["message"], link
    app.runs("second", "web", "worker")

    assert app.push({"Procfile": "web: /app\n"})["services"] == ["web"]
    wait_for(lambda: app.names() == ["db", "web"])

    c.ctl("repo", "disconnect")
    assert app.notify(app.repo.push({}))[0]["result"] == "ignored" and app.names() == ["db", "web"]


@pytest.mark.long
def test_a_compose_file_builds_a_shared_image_once(app):
    c = app.c
    compose = f"services:\n  web:\n    build: .\n    environment:\n      API_TOKEN: ${{API_TOKEN:?}}\n  worker:\n    build: .\n  cache:\n    image: {APP}\n    volumes: ['data:/data']\nvolumes:\n  data:\n"
    first = app.repo.push({"Dockerfile": dockerfile("first"), "compose.yaml": compose})
    app.connect("--port", "8080", "--no-wait")
    assert app.result(first)["missing_secrets"] == ["API_TOKEN"] and not app.builds()

    c.ctl("secrets", "set", "API_TOKEN", "of-shop", "-p", "shop")
    wait_for(lambda: c.get("shop.test").text == "first\n", 60)
    assert app.result(first)["state"] == "deployed" and len(app.builds()) == 1

    cache = c.running("shop/cache")[0]["Id"]
    assert app.push({"Dockerfile": dockerfile("second")})["state"] == "deployed"
    app.runs("second", "web", "worker")
    assert len(app.builds()) == 2 and c.running("shop/cache")[0]["Id"] == cache

    for renamed in (compose, compose.replace("cache:", "store:")):
        link = app.push({"compose.yaml": renamed.replace("data:", "other:")})
        assert link["state"] == "held" and "starts empty" in link["message"], link
        assert "restore the volume's name" in link["message"] and "To start with an empty volume" in link["message"], link

    refused = c.ctl("repo", "connect", "-p", "shop", "-e", "DB_PASSWORD=hunter2hunter2", check=False)
    assert refused.returncode and "looks like a secret" in refused.stderr and "hunter2" not in refused.stderr, refused.stderr

    assert app.push({"compose.yaml": compose.partition("  cache:")[0]})["state"] == "deployed"
    wait_for(lambda: app.names() == ["web", "worker"])
    assert c.api("GET", "/api/v1/volumes/data?project=shop").status == 200


@pytest.mark.long
@pytest.mark.parametrize("fork", [False, True])
def test_a_preview_gets_the_files_of_a_branch_but_not_of_a_fork(app, fork):
    c = app.c
    c.ctl("secrets", "set", "KEY", "of-production", "-p", "shop")
    c.ctl("secrets", "set", "KEY.preview", "of-previews", "-p", "shop")
    app.repo.push({"Dockerfile": dockerfile("main"), "Procfile": "web: /app\n"})
    app.connect("--previews", "-e", "KEY=${secrets.KEY}")
    c.deploy("shop", f'[[service]]\nname = "db"\nimage = "{APP}"\n')
    hook = c.api("GET", "/api/v1/projects/shop/repository").json()["webhook"]
    assert c.api("PUT", f"/api/v1/webhooks/{hook}", {"secret": SECRET}).status == 200

    git("checkout", "--quiet", "-b", "feature", cwd=app.repo.path)
    for action, text in (("opened", "feature"), ("synchronize", "newer")):
        commit = app.repo.push({"Dockerfile": dockerfile(text), "Procfile": PROCFILE}, ref="refs/pull/7/head" if fork else "feature")
        pull_request(c, action, commit, "feature", fork)
        wait_for(lambda text=text: c.get("shop-pr-7.shop.test").text == f"{text}\n", 60)

    assert app.names("shop-pr-7") == (["db", "web"] if fork else ["db", "web", "worker"])
    key = c.get("shop-pr-7.shop.test", "/env?KEY").text.strip()
    assert (len(key) == 32 and "of-" not in key) if fork else key == "of-previews"
    assert app.names() == ["db", "web"] and c.get("shop.test").text == "main\n"

    pull_request(c, "closed", commit, "feature", fork)
    wait_for(lambda: not c.api("GET", "/api/v1/environments").json()["environments"], 60)


@pytest.mark.long
def test_an_attachment_survives_a_push_and_stays_secret_from_a_fork(app):
    c = app.c
    c.ctl("secrets", "set", "CACHE_PASSWORD", "of-production", "-p", "shop")
    app.repo.push({"Dockerfile": dockerfile("first"), "Procfile": PROCFILE})
    app.connect("--previews")
    c.deploy("shop", f'[[service]]\nname = "cache"\nimage = "{APP}"\nbackup.engine = "redis"\nenv.REDIS_PASSWORD = "${{secrets.CACHE_PASSWORD}}"\n')
    c.ctl("db", "attach", "shop/cache", "worker")

    link = app.push({"Dockerfile": dockerfile("second")})
    assert link["state"] == "deployed", link
    app.runs("second", "web", "worker")
    assert any("REDIS_URL, edited for a database attachment" in note for note in link["notes"]), link
    assert app.variable("web", "REDIS_URL") == app.variable("worker", "REDIS_URL") == {"redis://default:of-production@cache:6379"}

    assert c.api("PUT", f"/api/v1/webhooks/{link['webhook']}", {"secret": SECRET}).status == 200
    commit = app.repo.push({"Dockerfile": dockerfile("fork")}, ref="refs/pull/7/head")
    pull_request(c, "opened", commit, "feature", True)
    [worker] = wait_for(lambda: c.running("shop-pr-7/worker"), 60)
    env = dict(pair.split("=", 1) for pair in worker["Config"]["Env"])
    assert env["TEXT"] == "fork" and env["ORCA_COMMIT"] == commit, env
    assert re.fullmatch(r"redis://default:\w{32}@cache:6379", env["REDIS_URL"]) and "of-production" not in json.dumps(worker), env


@pytest.mark.long
def test_one_delivery_builds_every_service_and_job_of_the_branch(app):
    c = app.c
    app.repo.push({"Dockerfile": dockerfile("first")})
    build = f'build = {{ repo = "{app.url}" }}\n'
    c.deploy("shop", f'[[service]]\nname = "web"\n{build}[[service]]\nname = "worker"\n{build}[[job]]\nname = "nightly"\nschedule = "0 3 * * *"\n{build}')
    wait_for(lambda: [b["state"] for b in app.builds()] == ["succeeded"] * 3, 60)
    for name in ("shop/web", "shop/nightly"):
        assert c.api("POST", "/api/v1/webhooks", {"repo": "acme/shop", "service_name": name, "secret": SECRET}).status == 200

    commit = app.repo.push({"Dockerfile": dockerfile("second")})
    assert [one["result"] for one in app.notify(commit)] == ["deployed", "deployed"]
    wait_for(lambda: sorted(b["service"] for b in app.builds() if b["commit"] == commit and b["state"] == "succeeded") == ["nightly", "web", "worker"], 60)
    app.runs("second", "web", "worker")
    assert len(app.builds()) == 6


@pytest.mark.long
def test_a_push_leaves_stopped_services_stopped(app):
    c = app.c
    nightly = '[[job]]\nname = "nightly"\ninherit = "web"\nschedule = "0 3 * * *"\n'
    services = '[[service]]\nname = "web"\nport = 8080\nbuild = { context = "." }\n[[service]]\nname = "worker"\ninherit = "web"\n'
    app.repo.push({"Dockerfile": dockerfile("first"), "service.toml": services + nightly})
    app.connect()
    c.ctl("stop", "shop/worker")
    c.ctl("job", "stop", "shop/nightly")

    link = app.push({"Dockerfile": dockerfile("second")})
    assert link["state"] == "deployed" and [note.partition(":")[0] for note in link["notes"]] == ["worker stays stopped", "nightly stays stopped"], link
    app.runs("second", "web")
    assert not c.running("shop/worker")
    c.ctl("start", "shop/worker")
    app.runs("second", "worker")

    # The worker must not run a commit before its parent has.
    c.ctl("stop", "shop/web")
    link = app.push({"Dockerfile": dockerfile("third")})
    assert link["state"] == "failed" and "web, which is stopped" in link["message"], link
    assert not c.running("shop/web")
    app.runs("second", "worker")

    c.ctl("stop", "shop/worker")
    link = app.push({"Dockerfile": dockerfile("fourth")})
    assert link["state"] == "deployed", link["message"]
    for name in ("web", "worker"):
        assert not c.running(f"shop/{name}")
        c.ctl("start", f"shop/{name}")
    app.runs("fourth", "web", "worker")


@pytest.mark.long
def test_a_push_keeps_secrets_and_services_that_are_not_its_own(app):
    c = app.c
    c.ctl("secrets", "set", "API_TOKEN", "of-production", "-p", "shop")
    compose = f"services:\n  web:\n    image: {APP}\n    environment:\n      API_TOKEN: ${{API_TOKEN}}\n      OWN_TOKEN: ${{OWN_TOKEN}}\n"
    commit = app.repo.push({".env": "API_TOKEN=of-development\nOWN_TOKEN=first-value\n", "compose.yaml": f"{compose}  cache:\n    image: {APP}\n"})
    app.connect("--port", "8080")
    assert app.variable("web", "API_TOKEN") == {"of-production"}
    assert any("set outside the repository" in note for note in app.result(commit)["notes"])

    c.ctl("rm", "shop/cache", "--purge", "--yes")
    wait_for(lambda: app.result(commit)["services"] == ["web"])
    c.deploy("shop", f'[[service]]\nname = "cache"\nimage = "{APP}"\n')

    assert app.push({".env": "API_TOKEN=another-value\nOWN_TOKEN=second-value\n", "compose.yaml": compose})["state"] == "deployed"
    wait_for(lambda: app.variable("web", "OWN_TOKEN") == {"second-value"})
    assert app.variable("web", "API_TOKEN") == {"of-production"} and app.names() == ["cache", "web"]


@pytest.mark.long
def test_a_commit_without_changes_shares_the_result_of_the_running_deploy(app):
    web = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\n'
    app.repo.push({"service.toml": web})
    app.connect()

    broken = app.repo.push({"service.toml": web + 'release.entrypoint = ["/bin/busybox"]\nrelease.command = ["sh", "-c", "/bin/busybox sleep 8; exit 1"]\nenv.A = "1"\n'})
    app.notify(broken)
    deploy = wait_for(lambda: (link := app.c.api("GET", "/api/v1/projects/shop/repository").json())["commit"] == broken and link["deploy"])

    link = app.push({"README": "no service changes"})
    assert (link["state"], link["deploy"]) == ("failed", deploy), link


@pytest.mark.long
def test_a_preview_reports_success_only_for_the_commit_that_it_runs(app):
    c = app.c
    app.repo.push({"service.toml": f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\n'})
    app.connect("--previews")
    hook = c.api("GET", "/api/v1/projects/shop/repository").json()["webhook"]
    assert c.api("PUT", f"/api/v1/webhooks/{hook}", {"secret": SECRET}).status == 200
    assert c.api("PUT", "/api/v1/projects/shop/commit-statuses", {"host": "gitea", "repo": app.url, "token": "of-shop"}).status == 200

    def succeeded():
        return {s["path"].rpartition("/")[2] for s in app.host.statuses if s["context"] == "orca/preview" and s["state"] == "success"}

    first = app.repo.push({"README": "first"}, ref="refs/pull/7/head")
    pull_request(c, "opened", first, "feature", True)
    wait_for(lambda: succeeded() == {first}, 60)

    pull_request(c, "synchronize", "1" * 40, "feature", True)
    wait_for(lambda: c.api("GET", "/api/v1/projects/shop-pr-7/repository").json()["state"] == "deployed")
    time.sleep(3)  # a wrong status would be sent now

    second = app.repo.push({"README": "second"}, ref="refs/pull/7/head")
    pull_request(c, "synchronize", second, "feature", True)
    wait_for(lambda: second in succeeded(), 60)
    assert succeeded() == {first, second}


@pytest.mark.long
def test_a_push_that_another_overtakes_has_not_succeeded(app):
    c = app.c
    processes = ('[[service]]\nname = "web"\nport = 8080\nbuild = {}\nrelease.command = ["sh", "-c", "test $TEXT != slow || /bin/busybox sleep 25"]\n'
                 '[[service]]\nname = "worker"\ninherit = "web"\n[[job]]\nname = "cron"\ninherit = "web"\nschedule = "@yearly"\n')
    app.repo.push({"Dockerfile": dockerfile("first"), "service.toml": processes})
    app.connect()

    slow = app.repo.push({"Dockerfile": dockerfile("slow")})
    app.notify(slow)
    deploy = wait_for(lambda: (link := c.api("GET", "/api/v1/projects/shop/repository").json())["commit"] == slow and link["deploy"], 60)
    for name in ("web", "worker", "cron"):
        done = c.ctl("run", "--service", f"shop/{name}", "--", "sh", "-c", "echo $TEXT")
        assert done.stdout == "first\n" and "has not started yet" in done.stderr, done

    assert app.push({"Dockerfile": dockerfile("third")})["state"] == "deployed"
    assert c.api("GET", f"/api/v1/deploys/{deploy}").json()["result"] == "superseded"
    app.runs("third", "web", "worker")


@pytest.mark.long
def test_the_infra_directory_leaves_a_repositorys_services_alone(app):
    c = app.c
    app.repo.push({"Dockerfile": dockerfile("first"), "Procfile": PROCFILE})
    app.connect()

    c.write("shop", f'[[service]]\nname = "db"\nimage = "{APP}"\n')
    for flags in ([], ["--overwrite"]):
        assert "shop/worker is not pruned" in c.ctl("-C", str(c.infra), "deploy", "--prune", "--yes", *flags).stderr
    assert app.names() == ["db", "web", "worker"]
    assert "shop/web" not in c.ctl("-C", str(c.infra), "drift").stdout
    assert "No files changed" in c.ctl("-C", str(c.infra), "export").stdout


@pytest.mark.long
def test_a_procfile_can_be_added_but_does_not_vanish(app):
    c = app.c
    app.repo.push({"Dockerfile": dockerfile("first")})
    app.connect("--port", "8080")
    assert app.push({"compose.yaml": "services: {}\n"})["state"] == "deployed"
    c.ctl("repo", "connect", "-p", "shop", "-e", "A=1")
    link = app.push({"Procfile": PROCFILE})
    assert (link["state"], link["settings"]["file"], app.names()) == ("deployed", "Procfile", ["web", "worker"]), link

    c.ctl("rm", "--purge", "--yes", "shop/worker")
    wait_for(lambda: "worker was deleted" in c.ctl("repo", "status", check=False).stdout)
    c.ctl("repo", "sync")
    assert app.result(link["commit"])["state"] == "deployed"

    link = app.push({"Procfile": None})
    assert link["state"] == "failed" and "does not exist" in link["message"] and app.names() == ["web", "worker"], link
    c.ctl("repo", "connect", "-p", "shop", "--file", "none", "--yes")
    wait_for(lambda: app.names() == ["web"])
    link = app.push({"Procfile": PROCFILE})
    assert (link["state"], link["settings"]["file"], link["services"]) == ("deployed", "none", ["web"]), link


@pytest.mark.long
def test_changed_secrets_reach_the_containers(app):
    c = app.c
    compose = f"services:\n  web:\n    image: {APP}\n    environment:\n      DB_PASSWORD: ${{DB_PASSWORD}}\n      TEXT: ${{MAX_TOKENS}}\n"
    app.repo.push({"compose.yaml": compose, ".env": "DB_PASSWORD=first-word\n"})
    assert "looks like a secret" in app.c.ctl("repo", "connect", app.url, "-e", "API_TOKEN=483920", check=False).stderr
    app.connect("--port", "8080", "-e", "MAX_TOKENS=4096")

    app.push({".env": "DB_PASSWORD=second-word\n", "compose.yaml": compose + "      MODE: new\n"})
    c.ctl("rollback", "shop/web", "--wait")
    assert app.push({".env": "DB_PASSWORD=third-word\n"})["state"] == "deployed"
    wait_for(lambda: app.variable("web", "DB_PASSWORD") == {"third-word"})

    settings = c.api("GET", "/api/v1/projects/shop/repository").json()["settings"]
    settings["variables"]["DB_PASSWORD"] = "${secrets.OWN}"
    for value in ("one", "two"):
        assert c.api("PUT", "/api/v1/projects/shop/repository", {**settings, "secrets": {"OWN": value}}).status == 200
        wait_for(lambda value=value: app.variable("web", "DB_PASSWORD") == {value}, 60)


@pytest.mark.long
def test_a_canary_is_not_reported_as_the_whole_rollout(app):
    web = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndomain = "shop.test"\ndeploy.strategy = "canary"\n'
    app.repo.push({"service.toml": web})
    app.connect()
    c = app.c
    assert c.api("PUT", "/api/v1/projects/shop/commit-statuses", {"host": "gitea", "repo": app.url, "token": "of-shop"}).status == 200

    def succeeded():
        return {s["path"].rpartition("/")[2] for s in app.host.statuses if s["state"] == "success"}

    def ends_as(link, state):
        wait_for(lambda: app.result(link["commit"])["state"] == state, 60, message=state)

    replaced = app.push({"service.toml": web + 'env.A = "1"\n'})
    assert replaced["state"] == "canary" and "orcactl promote shop/web" in replaced["message"], replaced

    aborted = app.push({"service.toml": web + 'env.A = "2"\n'})
    assert aborted["state"] == "canary", aborted
    c.ctl("rollback", "shop/web")
    ends_as(aborted, "superseded")

    assert app.push({"service.toml": web + 'env.A = "3"\n'})["state"] == "canary"
    promoted = app.push({"README": "no service changes"})
    assert promoted["state"] == "canary", promoted
    c.ctl("promote", "shop/web")
    ends_as(promoted, "deployed")
    wait_for(lambda: promoted["commit"] in succeeded())
    assert not succeeded() & {replaced["commit"], aborted["commit"]}


@pytest.mark.long
def test_a_deploy_takes_a_service_over(app):
    c = app.c
    web, db = (f'[[service]]\nname = "{name}"\nimage = "{APP}"\nport = 8080\n' for name in ("web", "db"))
    commit = app.repo.push({"service.toml": web + db})
    app.connect()

    c.write("shop", db)
    assert "shop/db: this deploy takes it over" in c.ctl("-C", str(c.infra), "deploy").stderr
    link = app.result(commit)
    assert (link["state"], link["services"]) == ("superseded", ["web"]) and "db was taken over" in link["message"], link

    assert app.push({"README": "still declared"})["state"] == "held"
    assert app.push({"service.toml": web})["state"] == "deployed"
    assert app.names() == ["db", "web"]


@pytest.mark.long
def test_a_restored_service_returns_to_the_repository_that_declares_it(app):
    c = app.c
    commit = app.repo.push({"Dockerfile": dockerfile("first"), "Procfile": PROCFILE})
    app.connect()

    c.ctl("rm", "--purge", "--yes", "shop/worker")
    wait_for(lambda: app.result(commit)["services"] == ["web"])
    [removed] = c.api("GET", "/api/v1/removed").json()["removed"]
    assert c.api("POST", "/api/v1/deploy?only_new=true", {"services": [removed["spec"]]}).status == 200
    link = app.result(commit)
    assert (link["state"], link["message"]) == ("deployed", ""), link
    assert app.push({"Dockerfile": dockerfile("second")})["state"] == "deployed"
    assert "produced the same image" in str(app.push({"README": "not in the image"})["notes"])

    # The commit that has removed it does not get it back.
    assert app.push({"Procfile": "web: /app\n"})["services"] == ["web"]
    wait_for(lambda: app.names() == ["web"])
    c.ctl("undelete", "shop/worker")
    assert app.push({"README": "another"})["services"] == ["web"] and app.names() == ["web", "worker"]


@pytest.mark.long
@pytest.mark.parametrize("fork", [False, True])
def test_a_preview_gets_secrets_that_were_added_later(app, fork):
    c = app.c
    web = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\n'
    app.repo.push({"service.toml": web})
    app.connect("--previews")
    hook = c.api("GET", "/api/v1/projects/shop/repository").json()["webhook"]
    assert c.api("PUT", f"/api/v1/webhooks/{hook}", {"secret": SECRET}).status == 200
    app.secret, ref = SECRET, "refs/pull/7/head" if fork else "feature"
    pull_request(c, "opened", app.repo.push({"README": "first"}, ref=ref), "feature", fork)
    wait_for(lambda: c.running("shop-pr-7/web"), 60)

    for name, value in (("A", "of-production"), ("B", "of-production"), ("B.preview", "of-previews")):
        c.ctl("secrets", "set", name, value, "-p", "shop")
    assert app.push({"service.toml": web + 'env.TEXT = "${secrets.A} ${secrets.B}"\n'})["state"] == "deployed"

    pull_request(c, "synchronize", app.repo.push({"README": "second"}, ref=ref), "feature", fork)
    expected = r"\w{32} \w{32}\n" if fork else r"\w{32} of-previews\n"
    wait_for(lambda: re.fullmatch(expected, c.get("shop-pr-7.shop.test").text), 60)
    assert not c.api("GET", "/api/v1/events?kind=repository.held").json()["events"]


@pytest.mark.long
def test_messages_about_a_repository(app):
    c = app.c
    for verb in (["commands"], ["deploys"], ["repo", "status"]):
        assert c.ctl(*verb).stdout.endswith("\n"), verb

    web = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\n'
    c.deploy("bank", web + 'domain = "bank.test"\n')
    commit = app.repo.push({"service.toml": web + 'env.A = "${secrets.A}"\n'})
    for verb in ("inspect", "connect"):
        assert "belongs to another project" in c.ctl("repo", verb, app.url, "--domain", "bank.test", check=False).stderr
    assert c.api("GET", "/api/v1/projects/shop/repository").status == 404

    assert "polled every minute" not in app.connect("--no-wait")
    assert app.result(commit)["state"] == "held"
    assert "does not exist" not in c.ctl("secrets", "set", "A", "1", "-p", "shop").stderr
    assert "project shpo does not exist" in c.ctl("registry", "import", "registry.test", "-p", "shpo", check=False).stderr

    commit = app.repo.push({"README": "another"})
    assert [app.notify(commit)[0]["result"] for _ in range(2)] == ["accepted", "ignored"]

    assert "repository was disconnected" in c.ctl("rm", "--all", "--purge", "--yes", "-p", "shop").stdout


@pytest.mark.long
def test_a_commit_is_deployed_after_an_outage_of_the_store(app):
    c = app.c
    web = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\n'
    app.repo.push({"service.toml": web})
    app.connect()

    commit = app.repo.push({"service.toml": web + 'env.TEXT = "second"\n'})
    app.host.serves_git.clear()
    app.notify(commit)
    time.sleep(1)  # the fetch has started
    store = c.kill("store", signal.SIGSTOP)
    try:
        app.host.serves_git.set()
        time.sleep(2)  # the dry run has started
        assert c.api("POST", "/api/v1/projects/shop/repository/sync?confirm=true").status in (503, 504)
    finally:
        os.kill(store, signal.SIGCONT)

    link = app.result(commit)
    assert link["state"] == "deployed", link["message"]
    app.runs("second", "web")


@pytest.mark.long
def test_a_replacement_keeps_the_domain_and_lists_other_changes_first(app):
    c = app.c
    web = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\n'
    c.deploy("shop", web + 'domain = "shop.test"\nenv = { GONE = "1", MODE = "prod" }\n')
    compose = f"services:\n  web:\n    image: {APP}\n    environment:\n      MODE: dev\n      TEXT: compose\n"
    app.repo.push({"compose.yaml": compose})

    asked = c.ctl("repo", "connect", app.url, check=False)
    for note in ("will lose variable GONE", "a new value for variable MODE", "keeps its domain shop.test"):
        assert asked.returncode == 2 and note in asked.stderr, asked
    c.ctl("repo", "connect", app.url, "--yes")
    commit = app.repo.push({"other.toml": web + 'domain = "other.test"\n', "compose.yaml": compose + "      MORE: x\n"})
    c.ctl("repo", "sync")
    assert c.get("shop.test").text == "compose\n"

    c.ctl("secrets", "set", "KEY", "1", "-p", "shop")
    settings = app.result(commit)["settings"] | {"file": "other.toml", "domain": "", "port": 0}
    contents = c.api("POST", "/api/v1/projects/shop/repository/inspect", settings | {"secrets": {"KEY": "1", "NEW": "2"}}).json()
    assert contents["services"][0]["replaces"] and [note.split()[1] for note in contents["notes"] if note.startswith("secret")] == ["KEY"], contents
    assert c.api("PUT", "/api/v1/projects/shop/repository", settings).status == 200
    link = app.result(commit)
    assert link["state"] == "held" and "domain shop.test" in link["message"], link
    c.ctl("repo", "sync", "--confirm")

    # The domain of the previous file is kept.
    assert c.ctl("repo", "connect", "-p", "shop", "--file", "compose.yaml", check=False).returncode == 2
    c.ctl("repo", "connect", "-p", "shop", "--file", "compose.yaml", "--yes")
    assert c.get("other.test").text == "compose\n"


@pytest.mark.long
def test_launch_keeps_the_domain_of_a_connected_project(app):
    c, shop = app.c, str(app.repo.path)
    app.repo.push({"compose.yaml": f"services:\n  web:\n    image: {APP}\n    environment:\n      TEXT: pushed\n"})
    refused = c.ctl("launch", shop, "--domain", "shop.test", "--yes", check=False)
    assert refused.returncode == 1 and "--domain does not apply" in refused.stderr, refused

    app.connect("--port", "8080")
    compose = app.repo.path / "compose.yaml"
    compose.write_text(compose.read_text().replace("pushed", "local"))
    assert "is connected to" in c.ctl("launch", shop, "--yes").stderr
    assert c.get("shop.test").text == "local\n"
