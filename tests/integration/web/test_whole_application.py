"""The Git form deploys all processes of a repository, with its databases; the project's page shows the connection; databases are attached."""
import hashlib
import hmac
import http.client
import json
import os
import shutil
import socket
import ssl
import tomllib

import pytest
from docker_images.engine_images import engine_image
from docker_images.runtime_images import runtime_images, tagged_as
from orca import APP, ROOT, Cluster, docker, wait_for
from servers.git_host import Checkout, GitHost
from servers.pebble import Pebble
from web_page import HOSTILE, axe_findings, build_page, go, log_in, token_of

uses_databases = pytest.mark.xdist_group("template-images")  # waiting for an image's name would count toward the timeout

CLICKS_MAX = 12
DOCKERFILE = f'FROM scratch\nLABEL test={os.getpid()}\nCOPY busybox /bin/busybox\nCOPY busybox /bin/sh\nCOPY app /app\nCMD ["/app"]\n'
PROCFILE = "web: /app\nworker: /app\n"
COMPOSE = f"""services:
  site:
    build: .
    expose: [8080]
    environment:
      TEXT: ${{GREETING:?}}
      API_TOKEN: ${{API_TOKEN}}
  worker:
    build: .
  other:
    image: {APP}
"""

DJANGO = {
    "Procfile": "web: gunicorn shop.wsgi\nworker: celery -A shop.tasks worker --concurrency 1\nrelease: python manage.py migrate\n",
    "requirements.txt": "Django==5.2.*\ncelery[redis]==5.5.*\ndj-database-url==3.*\ngunicorn==23.*\npsycopg[binary]==3.*\n",
    "manage.py": """import os, sys
from django.core.management import execute_from_command_line
os.environ.setdefault("DJANGO_SETTINGS_MODULE", "shop.settings")
execute_from_command_line(sys.argv)
""",
    "shop/__init__.py": "",
    "shop/settings.py": """import os
from urllib.parse import urlsplit
import dj_database_url
SECRET_KEY = os.environ["SECRET_KEY"]
ALLOWED_HOSTS = [urlsplit(os.environ["ORCA_PUBLIC_URL"]).hostname]
DATABASES = {"default": dj_database_url.config()}
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth"]
ROOT_URLCONF = "shop.urls"
""",
    "shop/wsgi.py": """import os
from django.core.wsgi import get_wsgi_application
os.environ.setdefault("DJANGO_SETTINGS_MODULE", "shop.settings")
application = get_wsgi_application()
""",
    "shop/version.py": "VERSION = 1\n",
    "shop/tasks.py": """import os, socket
from celery import Celery
from shop.version import VERSION
app = Celery(broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])

@app.task
def report():
    return {"commit": os.environ["ORCA_COMMIT"], "version": VERSION, "pid": f"{socket.gethostname()}:{os.getpid()}"}
""",
    "shop/urls.py": """import uuid
from django.contrib.auth.models import Group
from django.db import connection
from django.http import JsonResponse
from django.urls import path
from shop.tasks import report

def visit(request):
    Group.objects.create(name=uuid.uuid4().hex)
    return JsonResponse({"web": report(), "worker": report.delay().get(timeout=20), "database": connection.vendor, "visits": Group.objects.count()})

urlpatterns = [path("visit", visit)]
""",
}


@pytest.fixture
def c():
    """Each test begins with an empty cluster."""
    build_page()
    with Cluster() as cluster:
        yield cluster
    built = docker("images", "-q", "--filter", f"label=test={os.getpid()}", "--filter", "reference=orca.internal/*/*").split()
    if built:
        docker("rmi", "-f", *set(built), check=False)


@pytest.fixture
def repo(tmp_path):
    with GitHost() as host:
        url = host.create("acme/shop")
        checkout = Checkout(host, "acme/shop", tmp_path / "shop")
        checkout.url = url
        yield checkout


@pytest.fixture
def app(repo):
    """With what DOCKERFILE copies."""
    shutil.copy(ROOT / "build/tests/image/app", repo.path / "app")
    shutil.copy("/bin/busybox", repo.path / "busybox")
    return repo


@pytest.fixture
def databases():
    """Real servers under the names that the templates have."""
    with tagged_as("postgres:16", engine_image("postgres")), tagged_as("redis:7", engine_image("redis")):
        yield


def open_git_form(b, token, url):
    log_in(b, token)
    b.click("New application")
    b.click("Git repository")
    b.fill("#repo", url)
    b.run("document.querySelector('#branch').focus()")


def add_variable(b, name, value):
    b.click("Add a variable")
    b.fill("[name=variable]:placeholder-shown", name)
    b.fill(f"[name=value-{name}]", value)


def deploy(b, timeout=90):
    b.click("Deploy", timeout=30)
    wait_for(lambda: b.run("[...document.querySelectorAll('[role=status] > .notice:is(.good, .bad)')].some(e => e.checkVisibility())"), timeout, message="the result")
    assert "Deployed" in b.text(), b.text()[:3000]


def value(b, selector):
    return b.run(f"document.querySelector({json.dumps(selector)})?.value")


def variable(c, service, name):
    """The values in the service's running containers."""
    return {pair.partition("=")[2] for one in c.running(f"shop/{service}") for pair in one["Config"]["Env"] if pair.startswith(f"{name}=")}


def link(c):
    return c.api("GET", "/api/v1/projects/shop/repository").json()


def expect_refusals(b, path):
    assert b.errors and all(path in error for error in b.errors), b.errors
    b.errors.clear()


def test_a_procfile_is_connected_and_disconnected(b, c, app):
    commit = app.push({"Dockerfile": DOCKERFILE, "Procfile": PROCFILE}, HOSTILE)
    open_git_form(b, token_of(c, "deployer"), app.url)
    b.sees("Each push deploys web, worker", timeout=30)
    add_variable(b, "API_TOKEN", "only-an-example")
    b.click("Review")
    b.sees("Same as web", "shop.localhost", HOSTILE, timeout=30)
    deploy(b)
    b.sees("orcactl webhooks add")
    assert c.get("shop.localhost").status == 200
    assert variable(c, "worker", "API_TOKEN") == {"only-an-example"} and variable(c, "web", "PORT") == {"8080"}
    assert link(c)["settings"]["variables"] == {"API_TOKEN": "${secrets.API_TOKEN}"}

    b.click("View project")
    b.sees(commit[:10], "Checked every minute")
    b.click("Disconnect")
    b.sees("pushes are no longer deployed")
    b.click("Disconnect")
    wait_for(lambda: c.api("GET", "/api/v1/repositories").json()["repositories"] == [])


@pytest.mark.long
def test_a_compose_file_is_connected_and_its_failures_are_shown(b, c, app):
    app.push({"Dockerfile": DOCKERFILE + "COPY absent /\n", "compose.yaml": COMPOSE})
    open_git_form(b, c.token(), app.url)
    b.sees("Found compose.yaml", "GREETING", timeout=30)
    add_variable(b, "GREETING", "hello $5")
    b.sees("Public service", timeout=30)
    add_variable(b, "API_TOKEN", "first")
    assert (value(b, "#front"), value(b, "#port")) == ("site", "8080") and axe_findings(b) == []
    b.click("Review")
    b.sees("Built from the repository", timeout=30)
    assert axe_findings(b) == []
    b.click("Deploy")
    b.sees("Not deployed", "Build of shop/", "absent", timeout=90)

    app.push({"Dockerfile": DOCKERFILE})
    b.click("Edit settings")
    b.fill("[name=value-API_TOKEN]", "second")
    b.click("Review")
    deploy(b)
    assert c.get("shop.localhost").text == "hello $5\n" and variable(c, "site", "API_TOKEN") == {"second"}
    b.click("View project")

    app.push({"Dockerfile": DOCKERFILE + "COPY missing /\n"})
    b.click("Sync")
    b.sees("The latest commit was not deployed", "COPY missing", timeout=90)
    assert axe_findings(b) == []

    c.deploy("shop", f'[[service]]\nname = "mine"\nimage = "{APP}"\n')
    app.push({"Dockerfile": DOCKERFILE, "compose.yaml": COMPOSE.replace("other:", "mine:")})
    b.click("Sync")
    b.click("Deploy anyway", timeout=60)
    b.click("Deploy")
    wait_for(lambda: link(c)["state"] == "deployed" and "mine" in link(c)["services"], 90)

    go(b, "new/git?project=shop")
    b.fill("#repo", app.url)
    b.click("Review")
    b.sees("project shop is already connected to a repository")
    expect_refusals(b, "/inspect?only_new=true")


@pytest.mark.long
def test_a_connection_sets_only_valid_secrets_and_keeps_those_in_use(c, app):
    def connect(secrets, query="?only_new"):
        return c.api("PUT", f"/api/v1/projects/shop/repository{query}", {"repo": app.url, "secrets": secrets})

    c.ctl("secrets", "set", "KEY", "kept", "-p", "shop")
    c.deploy("shop", f'[[service]]\nname = "mine"\nimage = "{APP}"\nreplicas = 0\nenv.KEY = "${{secrets.KEY}}"\n')
    for secrets in ([], {"A B": "only-an-example"}, {"A": 1}, {"A": "x" * 70000}):
        refusal = connect(secrets)
        assert refusal.status == 400 and "secrets" in refusal.text and "only-an-example" not in refusal.text
    refusal = connect({"KEY": "other", "NEW": "x"})
    assert refusal.status == 409 and "shop/mine uses the secret KEY" in refusal.text
    assert c.api("GET", "/api/v1/repositories").json()["repositories"] == []

    assert connect({"KEY": "kept", "NEW": "only-an-example"}).status == 200
    assert {one["name"]: one["version"] for one in c.api("GET", "/api/v1/secrets?project=shop").json()["secrets"]} == {"KEY": 1, "NEW": 1}
    assert "only-an-example" not in json.dumps(link(c)) + c.api("GET", "/api/v1/audit").text
    assert connect({}).status == 409 and connect({}, "").status == 200

    outsider = token_of(c, "deployer", "blog", "--project", "blog")
    assert c.api("PUT", "/api/v1/projects/shop/repository", {"repo": app.url, "secrets": {"KEY": "other"}}, outsider).status == 404


@pytest.mark.long
def test_the_form_reports_the_builder_and_missing_secrets(b, c, repo):
    repo.push({"own/service.toml": f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndomain = "own.test"\nenv.TEXT = "${{secrets.MOTTO}}"\n',
               "ruby/Gemfile": "", "node/package.json": '{"scripts": {"start": "node index.js"}}', "node/index.js": ""})
    open_git_form(b, c.token(), repo.url)
    for folder, expected in (("node", "Detected Node.js"), ("ruby", "will use nixpacks" if shutil.which("nixpacks") else "nixpacks is not installed")):
        b.fill("#folder", folder)
        b.run("document.querySelector('#branch').focus()")
        b.sees(expected)

    b.fill("#folder", "own")
    b.run("document.querySelector('#branch').focus()")
    b.sees("web has own.test in the file")
    b.fill("[name=value-MOTTO]", "only-an-example")
    b.click("Review")
    deploy(b)
    assert c.get("own.test").text == "only-an-example\n" and link(c)["settings"]["variables"] == {}


@pytest.mark.long
@pytest.mark.timeout(600)
@uses_databases
def test_databases_are_created_and_attached(b, c, app, databases):
    app.push({"Dockerfile": DOCKERFILE})
    open_git_form(b, c.token(), app.url)
    b.click_on("[name=postgres]")
    b.click("Review")
    b.sees('PORT = "8080"', "shop/db")
    deploy(b, 180)
    [url] = variable(c, "shop", "DATABASE_URL")
    assert url.endswith("@db:5432/postgres") and "${" not in url

    go(b, "new/database")
    b.sees("Application")
    b.click("Review")
    b.sees("shop/shop already has DATABASE_URL")
    b.click("Redis")
    assert (value(b, "#application"), value(b, "#variable")) == ("shop/shop", "REDIS_URL") and axe_findings(b) == []
    b.click("Review")
    b.click("Deploy")
    b.sees("shop/shop now has REDIS_URL", timeout=180)
    wait_for(lambda: len(c.running("shop/shop")) == 1, 60)
    assert variable(c, "shop", "REDIS_URL").pop().endswith("@redis:6379")

    go(b, "service/shop/redis")
    b.sees("REDIS_URL=redis://default:${secrets.REDIS_PASSWORD}@redis:6379")
    b.click("Attach shop/redis")
    b.fill("#variable", "DATABASE_URL")
    b.click("Attach")
    b.sees("already has another value for DATABASE_URL")
    assert axe_findings(b) == []
    expect_refusals(b, "/database-attach")
    b.click_on("[name=replace]")
    b.click("Attach")
    b.sees("shop/shop now has DATABASE_URL", timeout=90)
    b.click("Close")

    go(b, "service/shop/shop")
    b.click("Attach a database")
    b.fill("#variable", "POSTGRES_URL")
    b.click("Attach")
    b.sees("shop/shop now has POSTGRES_URL", timeout=90)
    wait_for(lambda: variable(c, "shop", "POSTGRES_URL") == {url}, 60)
    b.click("Close")

    assert c.api("DELETE", "/api/v1/services/redis?project=shop&purge").status == 200
    wait_for(lambda: c.api("GET", "/api/v1/services/redis?project=shop").status == 404, 60)
    b.click("New database")
    b.click("Redis")
    b.click("Review")
    b.sees("This volume already exists: shop/redis-data")


def stand_in_database(c):
    """A stopped service that the web UI recognizes as PostgreSQL."""
    files = c.api("POST", "/api/v1/templates/databases/postgres", {"project": "shop", "name": "db"}).json()
    [spec] = tomllib.loads(files["files"]["service.toml"])["service"]
    body = {"services": [{**spec, "project": "shop", "replicas": 0, "pull": "never"}], "initial_secrets": {"shop": files["initial_secrets"]}}
    assert c.api("POST", "/api/v1/deploy", body).status == 200
    return files["connection_url"]


@pytest.mark.long
@uses_databases
def test_a_reconnection_keeps_the_settings_and_the_card_edits_them(b, c, app, databases):
    app.push({"Dockerfile": DOCKERFILE, "Procfile": PROCFILE})
    database_url = stand_in_database(c)
    c.ctl("secrets", "set", "KEY", "only-an-example", "-p", "shop")
    variables = {"TEXT": "a $${b}", "KEY": "${secrets.KEY}", "DATABASE_URL": database_url}
    assert c.api("PUT", "/api/v1/projects/shop/repository", {"repo": app.url, "domain": "shop.test", "variables": variables}).status == 200
    wait_for(lambda: link(c)["state"] == "deployed", 90)
    assert c.api("DELETE", "/api/v1/projects/shop/repository").status == 200

    open_git_form(b, token_of(c, "deployer"), app.url)
    wait_for(lambda: value(b, "#project") == "shop-2")  # this proposal would end the selection that fill() replaces
    b.fill("#project", "shop")
    b.sees("The form starts from its domain, port and variables", timeout=30)
    b.click_on("[name=postgres]")
    b.sees("Uses the existing database db")
    assert (value(b, "#domain"), value(b, "#postgres-database")) == ("shop.test", "db") and axe_findings(b) == []

    add_variable(b, "PORT", "5000")
    b.click("Review")
    b.sees("The variable PORT is 5000, but the service's port is 8080")
    b.click("Remove PORT")
    b.click("Review")
    b.sees("existing database, sets DATABASE_URL", timeout=30)
    b.run("history.back()")
    b.sees("The settings in this form have not been deployed")
    b.click("Cancel")
    b.click("Replace and deploy")
    b.sees("Deployed", timeout=90)
    assert link(c)["settings"]["variables"] == variables and c.get("shop.test").text == "a ${b}\n"

    commit = app.push({"Procfile": "web: /app\n"}, ref="refs/heads/stable")
    b.click("View project")
    b.click("Edit the repository settings")
    b.fill("#branch", "stable")
    b.fill("[name=value-KEY]", "another-example")
    b.click("Remove TEXT")
    assert axe_findings(b) == []
    b.click("Review")
    b.sees("The file does not declare worker", "Variables will be removed", timeout=30)
    b.click("Deploy")
    wait_for(lambda: (link(c)["commit"], link(c)["state"]) == (commit, "deployed"), 90)
    wait_for(lambda: variable(c, "web", "KEY") == {"another-example"}, 60)
    assert (link(c)["settings"]["domain"], link(c)["services"]) == ("shop.test", ["web"])
    assert link(c)["settings"]["variables"]["KEY"] == variables["KEY"]


@pytest.mark.long
@uses_databases
def test_leaving_asks_while_databases_start_and_missing_secrets_are_awaited(b, c, app, databases):
    app.push({"Dockerfile": DOCKERFILE, "own/service.toml": f'[[service]]\nname = "web"\nimage = "{APP}"\nenv.TEXT = "${{secrets.MOTTO}}"\n', "Procfile": PROCFILE})
    open_git_form(b, c.token(), app.url)
    b.click_on("[name=postgres]")
    b.click("Review")
    b.click("Deploy", timeout=30)
    b.sees("Starting the databases")
    go(b, "new")
    b.sees("The repository is not connected yet")
    b.click("Discard")

    b.click("Git repository")
    for field, text in (("repo", app.url), ("folder", "own"), ("project", "own"), ("domain", "own.test")):
        b.fill(f"#{field}", text)
    b.click("Review")
    b.click("Deploy", timeout=30)
    b.sees("Waiting for secrets", "Set secret MOTTO", timeout=30)
    assert "MOTTO" in c.api("GET", "/api/v1/projects/own/repository").text
    c.ctl("secrets", "set", "MOTTO", "only-an-example", "-p", "own")
    b.sees("Deployed", timeout=90)


@pytest.mark.long
@uses_databases
def test_dialogs_name_what_a_change_affects(b, c, databases):
    def deploy_web(extra):
        web = f'[[service]]\nname = "web"\nimage = "{APP}"\npull = "never"\ndeploy.min_ready = "0s"\n{extra}\n'
        c.deploy("shop", web + '[[service]]\nname = "worker"\ninherit = "web"\ndeploy.min_ready = "0s"\n', "-p", "shop", timeout=200)

    database_url = stand_in_database(c)
    deploy_web("")
    deploy_web(f'env.DATABASE_URL = "{database_url.replace(":5432", "")}"\nvolumes = ["uploads:/uploads"]')
    log_in(b, c.token())

    go(b, "service/shop/db")
    b.click("Delete")
    b.sees("Used by web, worker")
    go(b, "service/shop/web")
    assert "No database is attached" not in b.text()
    b.click("Delete")
    b.sees("These processes inherit from web: worker")
    assert value(b, "#typed-name") is None

    go(b, "service/shop/worker/settings")
    b.click("Add a volume")
    b.fill("[name=target]", "/data")
    b.fill("[name=source]", "uploads")
    b.click("Review")
    b.sees("[[service]]", "It is used by web")

    go(b, "service/shop/worker/deployments")
    b.click("Rolls back with web")
    b.click("Roll back to revision 1")
    b.sees("uploads will be unmounted from /uploads", "DATABASE_URL will be removed", "roll back too: worker", "-DATABASE_URL")
    assert axe_findings(b) == []
    b.click("Roll back")
    b.sees("volume uploads keeps its data, but is no longer mounted")


def visit(c, root):
    """Returns what the Django application reports over HTTPS, or None while it has no certificate."""
    context = ssl.create_default_context(cadata=root)
    connection = http.client.HTTPConnection("shop.test")
    try:
        with socket.create_connection((c.address, c.ports["https"]), timeout=30) as raw, context.wrap_socket(raw, server_hostname="shop.test") as tls:
            connection.sock = tls
            connection.request("GET", "/visit")
            reply = connection.getresponse()
            assert reply.status == 200, reply.read()
            return json.load(reply)
    except ssl.SSLError as error:
        if error.reason != "TLSV1_UNRECOGNIZED_NAME":
            raise
        return None


@pytest.fixture
def authority(c):
    """The root certificate of the cluster's ACME server."""
    with Pebble(c) as acme:
        (c.infra / "cluster.toml").write_text(acme.settings())
        c.ctl("-C", str(c.infra), "deploy")
        yield acme.root()


@pytest.fixture
def python_images():
    with runtime_images("python:3.12", "python:3.12-slim"):
        yield


@pytest.mark.long
@pytest.mark.timeout(1500)
@uses_databases
def test_django_with_celery_reaches_https_in_twelve_clicks(b, c, repo, authority, databases, python_images):
    visits = []

    def all_run(commit, version):
        wait_for(lambda: all(variable(c, name, "ORCA_COMMIT") == {commit} for name in ("web", "worker")), 600, message=f"{commit} in all processes")
        seen = wait_for(lambda: visit(c, authority), 60, message="a certificate")
        visits.append(seen["visits"])
        assert {(seen[name]["commit"], seen[name]["version"]) for name in ("web", "worker")} == {(commit, version)}
        assert seen["web"]["pid"] != seen["worker"]["pid"] and seen["database"] == "postgresql"

    first = repo.push(DJANGO, "First version")
    assert c.api("GET", "/api/v1/status").json()["services"] == []
    open_git_form(b, c.token(), repo.url)
    b.sees("Detected Python 3.12 with pip and Django", "Each push deploys web, worker, after the release command", timeout=30)
    b.fill("#domain", "shop.test")
    b.click_on("[name=postgres]")
    b.click_on("[name=redis]")
    b.click("Add a variable")
    b.fill("[name=variable]", "SECRET_KEY")
    b.click("Generate")
    b.click("Review")
    deploy(b, 900)
    b.sees("https://shop.test")
    b.click("Create a webhook")
    b.sees("/api/v1/webhooks/gitea")
    typed_fields = 3  # the repository, the domain and the variable's name: a click each
    assert b.clicks + typed_fields <= CLICKS_MAX
    all_run(first, 1)

    secret = b.run("[...document.querySelectorAll('.command code')].pop().innerText")
    second = repo.push({"shop/version.py": "VERSION = 2\n"}, "Second version")
    body = json.dumps({"ref": "refs/heads/main", "after": second, "repository": {"full_name": "acme/shop"}}).encode()
    signature = hmac.new(secret.encode(), body, hashlib.sha256).hexdigest()
    assert c.api("POST", "/api/v1/webhooks/gitea", body, None, headers={"X-Gitea-Signature": signature}).status == 200
    wait_for(lambda: (link(c)["commit"], link(c)["state"]) == (second, "deployed"), 600)
    all_run(second, 2)

    go(b, "service/shop/web/deployments")
    b.click_on("main button[aria-label^='Roll back']")
    b.sees("These processes roll back too: worker")
    b.click("Roll back")
    all_run(first, 1)
    assert visits == [1, 2, 3]
    go(b, "project/shop")
    b.sees("The latest commit is not running")
