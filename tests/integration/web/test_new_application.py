"""New application: from an empty cluster to a link that answers, with and without an infra repository; and the link that logs in."""
import contextlib
import http.client
import json
import os
import subprocess
import tomllib
import urllib.parse

import pytest
from orca import APP, ROOT, Cluster, docker, docker_get, wait_for
from servers.git_host import Checkout, GitHost, SshServer, git
from web_page import EDITOR, HOSTILE, axe_findings, build_page, editor_text, go, log_in, token_of, url, write_in_editor

CLICKS_MAX = 8
DIRECT = pytest.mark.parametrize("infra", [False], ids=["direct"], indirect=True)
BOTH = pytest.mark.parametrize("infra", [False, True], ids=["direct", "git"], indirect=True)
GRAFANA = tomllib.loads((ROOT / "orcactl/templates/grafana.toml").read_text())["service"][0]["image"]
COMPOSE = f"""# {HOSTILE}
services:
  cache:
    image: {APP}
  Front_End:
    image: {APP}
    expose: [8080]
    cgroup_parent: mine
    environment:
      TEXT: ${{GREETING:?}}
      DB_PASSWORD: ${{DB_PASSWORD}}
"""


def dockerfile(text):
    return f'FROM {APP}\nLABEL test={os.getpid()}\nENV PORT=3000 TEXT="{text}"\nEXPOSE 3000\n'


@pytest.fixture(scope="module")
def grafana():
    """The test image under the name that the template has."""
    before = docker_get(f"/images/{GRAFANA}/json")
    subprocess.run(["docker", "build", "-q", "-t", GRAFANA, "-"], input=dockerfile("dashboards"), text=True, check=True, capture_output=True, timeout=120)
    own = docker_get(f"/images/{GRAFANA}/json")["Id"]
    yield
    if before:
        docker("tag", before["Id"], GRAFANA)
    docker("rmi", "-f", own, check=False)


@pytest.fixture(scope="module")
def host():
    with GitHost() as one:
        yield one


@pytest.fixture
def infra(request, host, tmp_path):
    """A checkout of the infra repository, or None for a cluster without one."""
    if not request.param:
        return None
    name = f"{tmp_path.name}/infra"
    settings = f'[cluster]\nname = "test"\ndomain = "example.test"\n[git]\nrepo = "{host.create(name)}"\n'
    repo = Checkout(host, name, tmp_path / "infra")
    repo.push({"cluster.toml": settings, ".gitignore": ".env\n"})
    return repo


@pytest.fixture
def c(infra):
    """Each test begins with an empty cluster."""
    build_page()
    with Cluster() as cluster:
        if infra:
            cluster.ctl("-C", str(infra.path), "deploy")
            wait_for(lambda: cluster.api("GET", "/api/v1/git").json()["result"] == "deployed")
        yield cluster
    built = docker("images", "-q", "--filter", f"label=test={os.getpid()}", "--filter", "reference=orca.internal/*/*").split()
    if built:
        docker("rmi", "-f", *set(built), check=False)


def begin(b, c, source, token=None):
    log_in(b, token or c.token())
    b.click("New application")
    b.click(source)


def value(b, selector):
    return b.run(f"document.querySelector({json.dumps(selector)})?.value")


def fetch_link(b, c, path=""):
    """What the link on the page answers. Its name is resolved here, to the cluster's address."""
    link = urllib.parse.urlsplit(b.run("document.querySelector('a.application-link').href"))
    assert link.scheme == "http"
    with contextlib.closing(http.client.HTTPConnection(c.address, link.port, timeout=10)) as connection:
        connection.request("GET", link.path + path, headers={"Host": link.netloc})
        reply = connection.getresponse()
        assert reply.status == 200
        return link.hostname, reply.read().decode().strip()


def deploy(b, infra):
    b.click("Commit and deploy" if infra else "Deploy")
    b.sees("Deployed", timeout=120)
    assert b.clicks <= CLICKS_MAX


def expect_refusals(b, *paths):
    """Chromium reports every refused request."""
    assert b.errors and all(any(path in error for path in paths) for error in b.errors), b.errors
    b.errors.clear()


@DIRECT
def test_a_link_logs_in_once_and_leads_to_an_application(b, c):
    link = c.ctl("web").stdout.strip()
    b.open("about:blank")
    b.open(link)
    b.click("New application")
    b.click("Image")
    b.fill("#image", APP)
    b.fill("#port", "8080")
    b.click("Add a variable")
    b.fill("[name=variable]", "TEXT")
    b.fill("[name=value-TEXT]", "${literal}")
    b.click("Review")
    b.sees('domain = "app.localhost"', "app/app")
    deploy(b, None)
    assert fetch_link(b, c)[1].startswith("${literal}")
    code = link.split("#login=")[1]
    assert code not in json.dumps(b.call("Page.getNavigationHistory")["entries"][-1]["url"]) and not any(code in one for one in b.requests)
    b.click("Log out")
    b.sees("Log in to orca")
    b.open(link)
    b.sees("this link has expired or was already used")
    expect_refusals(b, "/session/by-link")


@pytest.mark.long
@BOTH
def test_from_a_git_repository(b, c, host, infra, tmp_path):
    name = f"{tmp_path.name}/Shop"
    address = host.create(name)
    app = Checkout(host, name, tmp_path / "app")
    app.push({"Dockerfile": dockerfile("built")}, HOSTILE)
    git("branch", "-m", "main", "trunk", cwd=app.bare)
    begin(b, c, "Git repository")
    b.fill("#repo", address)
    b.click("Review")
    b.sees("port = 3000", 'branch = "trunk"', "shop/shop")
    deploy(b, infra)
    b.sees("Build of shop/shop", "load build definition from Dockerfile")
    domain, text = fetch_link(b, c)
    assert domain == ("shop.example.test" if infra else "shop.localhost") and text.startswith("built")
    if infra:
        assert tomllib.loads(git("show", "main:services/shop/service.toml", cwd=infra.bare))["service"][0]["build"] == {"repo": address, "branch": "trunk"}
    b.click("Create a webhook")
    b.sees("/api/v1/webhooks/gitea", "Secret")
    assert {"service": "shop/shop", "branch": "trunk"}.items() <= c.api("GET", "/api/v1/webhooks").json()["webhooks"][-1].items()
    assert axe_findings(b) == []


@pytest.mark.long
@BOTH
def test_from_a_compose_file(b, c, infra, tmp_path):
    greeting = 'it\'s "$5" # \\n'
    (tmp_path / "compose.yml").write_text(COMPOSE)
    begin(b, c, "Compose file", token_of(c, "deployer", "dev", "--project", "blog"))
    wait_for(lambda: b.run(f"!!{EDITOR}"))
    field = b.call("Runtime.evaluate", expression="document.querySelector('#file')")["result"]["objectId"]
    b.call("DOM.setFileInputFiles", files=[str(tmp_path / "compose.yml")], objectId=field)
    b.clicks += 1
    b.fill("[name=value-GREETING]", greeting)
    b.fill("[name=value-DB_PASSWORD]", "not-for-git")
    assert (value(b, "#project"), value(b, "#front"), value(b, "#port")) == ("blog", "Front_End", "8080")
    assert axe_findings(b) == []
    b.click("Review")
    b.sees("Differences from Docker Compose", "cgroup_parent", HOSTILE, "blog/front-end", "blog/cache")
    assert "not-for-git" not in b.text()
    deploy(b, infra)
    assert fetch_link(b, c)[1].startswith(greeting) and fetch_link(b, c, "env?DB_PASSWORD")[1].startswith("not-for-git")
    if infra:
        assert git("show", "main:services/blog/compose.yaml", cwd=infra.bare) == COMPOSE.strip() and "not-for-git" not in git("log", "-p", cwd=infra.bare)


@pytest.mark.long
@pytest.mark.xdist_group("grafana")  # the image has one name
@BOTH
def test_from_a_template(b, c, infra, grafana):
    begin(b, c, "Template")
    b.fill("input[type=search]", "dashboards")
    wait_for(lambda: "WordPress" not in b.text())
    b.click("Grafana")
    b.click("Review")
    b.sees(GRAFANA, "grafana/grafana")
    deploy(b, infra)
    b.click("Show GRAFANA_ADMIN_PASSWORD")
    password = fetch_link(b, c, "env?GF_SECURITY_ADMIN_PASSWORD")[1].split()[0]
    assert len(password) == 64 and password in b.text()
    assert not infra or password not in git("log", "-p", cwd=infra.bare)

    go(b, "new")
    go(b, "new/template/grafana")
    wait_for(lambda: value(b, "#project") == "grafana-2")
    b.fill("#project", "grafana")
    b.click("Review")
    b.sees("grafana/grafana already exists")
    assert "Back" in b.text() and not b.run("!!document.querySelector('.review .primary')")
    expect_refusals(b, "/deploy?dry_run=true")

    go(b, "deploy/grafana/grafana")
    b.click("Discard")
    write_in_editor(b, editor_text(b).replace("[service.env]", '[service.env]\nTEXT = "edited"'))
    b.click("Plan")
    b.sees('+TEXT = "edited"')
    b.clicks = 0
    deploy(b, infra)
    assert fetch_link(b, c)[1].startswith("edited")
    assert not infra or git("log", "-1", "--format=%s", cwd=infra.bare) == "Change grafana/grafana"


@pytest.mark.long
@DIRECT
def test_a_private_repository_whose_first_build_fails(b, c, host, tmp_path):
    host.create("acme/private")
    app = Checkout(host, "acme/private", tmp_path / "app")
    app.push({"Dockerfile": dockerfile("x") + "COPY absent /\n"})
    with SshServer(tmp_path) as ssh:
        begin(b, c, "Git repository")
        b.fill("#repo", f"ssh://{os.environ.get('USER', 'root')}@127.0.0.1:{ssh.port}{app.bare}")
        b.click("Review")
        b.sees("the SSH key was rejected")
        b.click("Show deploy key")
        ssh.accept(wait_for(lambda: b.run("document.querySelector('.notice .command code')?.innerText")))
        b.click("Review")
        b.click("Deploy")
        b.sees("Not deployed", "build failed", "Build of private/private", "absent", timeout=120)
        app.push({"Dockerfile": dockerfile("repaired")})
        b.click("Build again")
        b.sees("Deployed", timeout=120)
    assert fetch_link(b, c)[1].startswith("repaired")
    expect_refusals(b, "/git/outline")


@pytest.mark.long
@BOTH
def test_a_database_with_members_is_built_from_its_files(b, c, infra):
    """Debian's packages can't be installed here, so the answer's Dockerfile is replaced by one that copies the same files."""
    begin(b, c, "Database")
    b.run("""(real => { window.fetch = async (to, init) => {
        const answer = await real(to, init);
        if (!to.includes('/templates/databases/')) return answer;
        const made = await answer.json();
        made.files['db-image/Dockerfile'] = %s;
        return Response.json(made);
    } })(window.fetch)""" % json.dumps(f"FROM {APP}\nLABEL test={os.getpid()}\nCOPY orca_postgres/member.py /\nENV PORT=8009\n"))
    b.sees("Availability")

    def choose(members):
        b.run(f"(e => {{ e.value = '{members}'; e.dispatchEvent(new Event('change', {{bubbles: true}})) }})(document.querySelector('#members'))")

    choose(3)
    b.sees("3 instances require 3 nodes, but the cluster has 1")
    choose(1)
    b.fill("#project", "data")
    b.fill("#archive", "https://s3.example.test/wal")
    b.fill("#access-key", "access")
    b.fill("#secret-key", "secret")
    b.click("Review")
    b.sees("identity = true", "more files", "DB_S3_SECRET_KEY")
    deploy(b, infra)
    b.sees("DATABASE_URL=postgres://postgres:${secrets.DB_PASSWORD}@db:5432/postgres", "member.py")
    assert {one["name"] for one in c.api("GET", "/api/v1/secrets?project=data").json()["secrets"]} == {"DB_PASSWORD", "DB_MEMBER_KEY", "DB_ARCHIVE_KEY", "DB_S3_ACCESS_KEY", "DB_S3_SECRET_KEY"}


@pytest.mark.long
@DIRECT
def test_the_editor_completes_keys_and_deploys_only_the_plan_that_it_shows(b, c):
    def marked():
        return b.run(f"[...{EDITOR}.querySelectorAll('.cm-lintRange-error')].map(e => e.closest('.cm-line').textContent.trim()).pop()")

    text = f'[[service]]\nname = "web"\nimage = "{APP}"\n'
    log_in(b, c.token())
    go(b, "deploy/edited")
    write_in_editor(b, text)
    b.type("replicas")
    b.press("Backspace", 2)
    b.type("a")
    wait_for(lambda: b.run(f"{EDITOR}.getRootNode().querySelector('.cm-tooltip-autocomplete [aria-selected]')?.innerText") == "replicas")
    wait_for(lambda: b.press("Tab") or editor_text(b).endswith("replicas = "), every=0.1)
    wait_for(lambda: marked() == "replicas =")
    assert b.run("document.querySelector('.editor-help').innerText").startswith("replicas ")
    b.type("0")
    b.click("Plan")
    b.sees("create", "edited/web")
    c.deploy("edited", text + 'replicas = 0\nenv.BY = "a colleague"\n')
    b.click("Deploy")
    b.sees("The plan has changed", "a colleague")
    assert c.service("web")["spec"]["env"] == {"BY": "a colleague"} and axe_findings(b) == []

    b.click("compose.yaml")
    write_in_editor(b, f"services:\n  api:\n    image: {APP}\n    x-orca:\n      replicaz: 1\n")
    b.click("Plan")
    b.sees("Line 5: ", "did you mean `replicas`")
    wait_for(lambda: marked() == "replicaz: 1")
    expect_refusals(b, "/deploy?dry_run=true")


@pytest.mark.long
@DIRECT
def test_a_first_deploy_that_fails_is_understood_and_corrected(b, c):
    begin(b, c, "Image")
    b.fill("#image", APP)
    b.fill("#name", "crashes")
    b.fill("#port", "8080")
    b.click("Add a variable")
    paste = "data => (data.setData('text/plain', 'export TEXT=\"last words\"\\nEXIT_AFTER_MS=1 # soon\\nAPI_TOKEN=a b'), new ClipboardEvent('paste', {clipboardData: data}))"
    wait_for(lambda: b.run(f"document.querySelector('[name=variable]')?.dispatchEvent(({paste})(new DataTransfer())) !== undefined"))
    wait_for(lambda: value(b, "[name=value-EXIT_AFTER_MS]") == "1")
    b.click("Review")
    b.sees('API_TOKEN = "${secrets.API_TOKEN}"')
    b.click("Deploy")
    b.sees("Not deployed", "last words starting", timeout=180)
    b.click("Edit settings")
    b.click("Remove EXIT_AFTER_MS")
    b.click("Review")
    b.sees('-EXIT_AFTER_MS = "1"')
    b.click("Deploy")
    b.sees("Deployed", timeout=120)
    assert fetch_link(b, c, "env?API_TOKEN") == ("crashes.localhost", "a b")


@pytest.mark.long
@DIRECT
def test_a_viewer_is_offered_no_new_application(b, c):
    log_in(b, token_of(c, "viewer"))
    assert "New application" not in b.text()
    b.open(f"{url(c)}#/new/git")
    b.sees("This page requires the deployer role")


@pytest.mark.long
@pytest.mark.parametrize("infra", [True], indirect=True)
def test_a_pasted_secret_is_stored_and_not_committed(b, c, infra):
    infra.push({"services/shop/service.toml": f'[[service]]\nname = "web"\nimage = "{APP}"\npull = "never"\nport = 8080\ndomain = "web.test"\n'})
    assert c.api("POST", "/api/v1/git/deploy").status < 300
    wait_for(lambda: c.get("web.test").status == 200, 60)

    log_in(b, c.token())
    go(b, "service/shop/web/variables")
    b.click("Paste .env")
    b.fill("[name=variables]", "API_TOKEN=hidden")
    b.click("Continue")
    b.click("Review")
    b.click("Commit and deploy")
    wait_for(lambda: c.get("web.test", "/env?API_TOKEN").text.strip() == "hidden", 60)
    assert "hidden" not in git("log", "-p", "main", cwd=infra.bare)
