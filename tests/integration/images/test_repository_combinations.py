"""A repository in combination with failed pushes, previews and services from other sources."""
import pytest
from orca import APP, wait_for
from test_application_repository import app, dockerfile  # noqa: F401

WEB = '[[service]]\nname = "web"\nport = 8080\nbuild = {}\ndeploy.min_ready = "0s"\n'
JOB = '[[job]]\nname = "nightly"\ninherit = "web"\nschedule = "0 3 29 2 *"\n'


@pytest.mark.long
def test_a_failed_push_keeps_the_job_that_it_removes(app):  # noqa: F811
    def jobs():
        return [one["name"] for one in app.c.api("GET", "/api/v1/jobs?project=shop").json()["jobs"]]

    app.repo.push({"Dockerfile": dockerfile("first"), "service.toml": WEB + JOB})
    app.connect()

    link = app.push({"service.toml": WEB + 'env.A = "1"\nrelease.command = ["sh", "-c", "exit 3"]\n'})
    assert link["state"] == "failed" and jobs() == ["nightly"], link

    link = app.push({"service.toml": WEB})
    assert link["state"] == "deployed", link
    wait_for(lambda: not jobs(), 10)
    wait_for(lambda: app.result(link["commit"])["services"] == ["web"], 10)
    assert app.result(link["commit"])["state"] == "deployed"


@pytest.mark.long
def test_the_release_command_of_a_preview_waits_for_its_database(app):  # noqa: F811
    c = app.c
    app.repo.push({"Dockerfile": dockerfile("first"), "Procfile": "web: /app\nrelease: exit 0\n"})
    app.connect()
    c.ctl("secrets", "set", "CACHE_PASSWORD", "only-an-example", "-p", "shop")
    c.deploy("shop", f'[[service]]\nname = "cache"\nimage = "{APP}"\nbackup.engine = "redis"\nenv.REDIS_PASSWORD = "${{secrets.CACHE_PASSWORD}}"\n')
    c.ctl("db", "attach", "shop/cache", "web")

    c.ctl("preview", "create", "try", "--from", "shop", timeout=90)
    assert c.api("GET", "/api/v1/services/web?project=try").json()["spec"]["depends_on"] == ["cache"]


@pytest.mark.long
def test_a_confirmation_covers_only_what_was_shown(app):  # noqa: F811
    def service(name, more=""):
        return f'[[service]]\nname = "{name}"\nimage = "{APP}"\nport = 8080\ndeploy.min_ready = "0s"\n{more}\n'

    c = app.c
    c.deploy("shop", service("web", 'domain = "shop.test"\nvolumes = ["pg:/data"]'))
    commit = app.repo.push({"service.toml": service("web", 'volumes = ["pgdata:/data"]') + service("front", 'domain = "shop.test"')})
    notes = " ".join(c.api("POST", "/api/v1/projects/shop/repository/inspect", {"repo": app.url}).json()["notes"])
    assert "starts empty" in notes and "keeps its domain" not in notes, notes

    c.ctl("repo", "connect", app.url, "--yes", timeout=90)
    assert app.result(commit)["state"] == "deployed"

    c.deploy("shop", service("web", 'volumes = ["pgdata:/data"]\nenv.TEXT = "taken over"'))
    c.ctl("repo", "sync", "-p", "shop", check=False, timeout=90)
    assert app.result(commit)["state"] == "held" and app.variable("web", "TEXT") == {"taken over"}
