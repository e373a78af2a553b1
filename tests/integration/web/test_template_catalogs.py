"""The template form lists a third-party catalog, and deploys a template with its mounted files and generated secrets."""
import json

import pytest
from orca import APP
from servers.git_host import Checkout, GitHost
from web_page import HOSTILE, axe_findings, go, log_in, token_of

pytestmark = pytest.mark.long

CATALOG = {
    "blueprints/notes/meta.json": json.dumps({"description": HOSTILE, "tags": ["writing"]}),
    "blueprints/notes/docker-compose.yml": f"""services:
  web:
    image: {APP}
    env_file: .env
    depends_on: [logs]
    volumes: ["../files/notes.conf:/etc/notes.conf:ro"]
  logs:
    image: {APP}
    volumes: ["HOST_PATH:/logs:ro"]
""",
    "blueprints/notes/template.toml": """[variables]
main_domain = "${domain}"
signing = "${password:32}"
[config]
env = ["TEXT=${main_domain}", "SIGNING=${signing}"]
[[config.domains]]
serviceName = "web"
port = 8080
host = "${main_domain}"
[[config.mounts]]
filePath = "notes.conf"
content = "key = ${signing}"
""",
    "blueprints/other/meta.json": json.dumps({"description": "Something else"}),
    "blueprints/other/template.toml": "[",
    "blueprints/other/docker-compose.yml": "services: {}\n",
}


@pytest.fixture(scope="module")
def catalog(tmp_path_factory):
    with GitHost() as host:
        url = host.create("acme/templates")
        denied = str(tmp_path_factory.mktemp("logs"))
        files = {name: text.replace("HOST_PATH", denied) for name, text in CATALOG.items()}
        Checkout(host, "acme/templates", tmp_path_factory.mktemp("catalog") / "templates").push(files)
        yield url


def test_a_template_is_deployed_without_its_refused_service(b, c, catalog, tmp_path):
    log_in(b, c.token())
    go(b, "new/template")
    b.sees("Supabase")
    b.click("Other")
    b.fill("#catalog", catalog)
    b.click("Load")
    b.sees("2 templates", HOSTILE)
    b.fill("input[type=search]", "writing")
    b.sees("1 template")
    assert axe_findings(b) == []

    b.click("notes")
    b.click("Review")
    b.sees("denied by [policy]", "Required in cluster.toml")
    assert axe_findings(b) == []
    assert b.errors and all("/deploy?dry_run=true" in error for error in b.errors), b.errors
    b.errors.clear()
    b.click("Leave out logs")
    b.click("Deploy")
    b.sees("Deployed", timeout=90)

    assert [one["name"] for one in c.api("GET", "/api/v1/status").json()["services"]] == ["web"]
    assert c.get("notes.localhost").text == "notes.localhost\n"
    password = c.get("notes.localhost", "/env?SIGNING").text.strip()
    c.ctl("cp", "notes/web:/etc/notes.conf", str(tmp_path / "notes.conf"))
    assert len(password) == 32 and (tmp_path / "notes.conf").read_text() == f"key = {password}"
    assert password not in json.dumps(c.service("web")["spec"])


def test_bad_requests_are_refused(c, catalog):
    def render(token=None, **changes):
        body = {"repo": catalog, "template": "notes", "project": "second", "domain": "a.test", **changes}
        answer = c.api("POST", "/api/v1/catalogs/render", body, token or c.token())
        return answer.status, answer.json().get("error", "")

    assert render() == (200, "")
    for changes, status, cause in (({"repo": "/srv/catalog"}, 400, "HTTPS URL"), ({"template": "../notes"}, 400, "`template`"), ({"domain": "a b"}, 400, "`domain`"),
                                   ({"project": "A"}, 400, "`project`"), ({"template": "absent"}, 422, "absent"), ({"template": "other"}, 422, "template.toml:1")):
        refusal = render(**changes)
        assert refusal[0] == status and cause in refusal[1], refusal
    assert render(token_of(c, "deployer", "blog", "--project", "blog"))[0] == 403
