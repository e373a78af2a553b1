"""What the web page needs for a new application: templates, outlines, and commits that replace nothing."""
import tomllib

import pytest

from orca import APP, Cluster, wait_for
from servers.git_host import Checkout, GitHost, git


def service(name, more=""):
    """Nothing of it runs."""
    return f'[[service]]\nname = "{name}"\nimage = "{APP}"\nreplicas = 0\n{more}\n'


def compose(more=""):
    return f"services:\n  web:\n    image: {APP}\n    deploy: {{replicas: 0}}\n{more}\n"


class World:
    def __init__(self, c, host, folder):
        self.c, self.host, self.folder = c, host, folder
        url = host.create("acme/infra")
        self.repo = Checkout(host, "acme/infra", folder / "infra")
        commit = self.repo.push({"cluster.toml": f'[cluster]\nname = "test"\n[git]\nrepo = "{url}"\nenv = {{ PRIVATE = "of-the-cluster", API_TOKEN = "of-the-cluster" }}\n', ".gitignore": ".env\n",
                                 "services/shop/service.toml": "# the shop\n" + service("api", 'env.KEY = "${secrets.API_KEY}"'),
                                 "services/mail/compose.yaml": compose()})
        c.api("PUT", "/api/v1/secrets/API_KEY?project=shop", {"value": "first"})
        c.ctl("-C", str(self.repo.path), "deploy")
        self.deployed(commit)
        self.deployer = c.api("POST", "/api/v1/tokens", {"name": "dev", "role": "deployer", "projects": ["shop", "mail", "blog", "wiki"]}).json()["value"]

    def deployed(self, commit):
        wait_for(lambda: {"commit": commit, "result": "deployed"}.items() <= self.c.api("GET", "/api/v1/git").json().items())

    def add(self, project, files, **more):
        return self.c.api("POST", f"/api/v1/git/projects/{project}", {"files": files, **more}, self.deployer)

    def show(self, *args):
        return git(*args, cwd=self.repo.bare)

    def secret_version(self, project, name):
        return self.c.api("GET", f"/api/v1/secrets/{name}?project={project}").json().get("version")


@pytest.fixture(scope="module")
def w(tmp_path_factory):
    with Cluster() as c, GitHost() as host:
        yield World(c, host, tmp_path_factory.mktemp("new"))


@pytest.mark.parametrize("path, body, command", [
    ("gitea", {"domain": "git.example.com"}, "template add gitea --domain git.example.com"),
    ("databases/redis", {"name": "cache"}, "db create redis cache"),
    ("databases/postgres", {"name": "db", "archive": "https://s3.example.com/wal", "major": 16}, "db create postgres db --archive https://s3.example.com/wal --major 16"),
])
def test_templates_are_what_orcactl_writes(w, tmp_path, path, body, command):
    answer = w.c.api("POST", f"/api/v1/templates/{path}", {"project": "wiki", **body}, w.deployer).json()
    said = w.c.ctl("-C", str(tmp_path), *command.split(), "-p", "wiki").stdout
    folder = tmp_path / "services/wiki"
    written = {str(file.relative_to(folder)): file.read_text() for file in folder.rglob("*") if file.is_file() and "__pycache__" not in file.parts}
    assert {line.split("=")[0] for line in written.pop(".env").splitlines()} == set(answer["initial_secrets"])
    assert answer["files"] == written
    assert answer["connection_url"] == {"gitea": "", "databases/redis": "redis://default:${secrets.CACHE_PASSWORD}@cache:6379",
                                        "databases/postgres": "postgres://postgres:${secrets.DB_PASSWORD}@db:5432/postgres"}[path]
    assert answer["needed_secrets"] == [line.split()[3] for line in said.splitlines() if "secrets set" in line]


def test_templates_keep_secrets_and_refuse_bad_input(w):
    listed = w.c.api("GET", "/api/v1/templates").json()
    assert {"name": "grafana", "summary": "Grafana, dashboards; log in as admin"} in listed["templates"] and len(listed["databases"]) == 5
    local = w.c.api("POST", "/api/v1/templates/n8n", {"project": "shop", "domain": "n8n.localhost"}).json()["files"]["service.toml"]
    assert '"http://n8n.localhost:8080/"' in local and "https" not in local
    w.c.api("PUT", "/api/v1/secrets/OLD_PASSWORD?project=shop", {"value": "kept"})
    answer = w.c.api("POST", "/api/v1/templates/databases/mysql", {"project": "shop", "name": "old"}).json()
    assert answer["kept_secrets"] == ["OLD_PASSWORD"] and not answer["initial_secrets"]
    for path, body, text in [("nothing", {"domain": "a.test"}, "template nothing not found"), ("gitea", {"domain": 'a"b'}, "expected a domain"), ("gitea", {"domain": "a..b"}, "domain"),
                             ("gitea", {"domian": "a.test"}, "`domian`: unknown key"), ("databases/postgres", {"name": "db", "replicas": 2}, "two members lose quorum"),
                             ("databases/postgres", {"name": "db", "replicas": "3"}, "`replicas`"), ("databases/postgres", {"name": "db", "replicas": 2**32 + 3}, "replicas: expected"),
                             ("databases/redis", {"name": "db", "replicas": 3}, "apply only to postgres"), ("databases/redis", {"name": "A b"}, "the name must be")]:
        answer = w.c.api("POST", f"/api/v1/templates/{path}", {"project": "shop", **body})
        assert answer.status in (400, 404) and text in answer.json()["error"], answer.text


def test_only_new_changes_no_service_and_none_of_its_secrets(w):
    def deploy(text, **more):
        return w.c.api("POST", "/api/v1/deploy?only_new=true", {"services": [{"project": "shop", **tomllib.loads(text)["service"][0]}], **more})

    taken = deploy(service("api"))
    assert taken.status == 409 and "shop/api already exists" in taken.text
    shared = deploy(service("second", 'env.KEY = "${secrets.API_KEY}"'), secrets={"shop": {"API_KEY": "second"}})
    assert shared.status == 409 and "shop/api uses the secret API_KEY" in shared.text
    assert deploy(service("second", 'env.KEY = "${secrets.API_KEY}"'), initial_secrets={"shop": {"API_KEY": "second"}}).status == 200
    assert w.secret_version("shop", "API_KEY") == 1 and w.c.service("api")["service"]["revision"] == 1


def test_new_services_become_commits(w):
    before, text = w.show("show", "main:services/shop/service.toml"), service("db", 'env.PASSWORD = "${secrets.DB_PASSWORD}"')
    answer = w.add("shop", {"service.toml": text, "db-image/Dockerfile": "FROM scratch\n"}, initial_secrets={"DB_PASSWORD": "not-for-git"})
    assert answer.status == 200, answer.text
    w.deployed(answer.json()["commit"])
    assert w.show("show", "main:services/shop/service.toml") == f"{before}\n\n{text}".strip()
    assert w.show("log", "-1", "--format=%an: %s") == "dev: Add shop/db" and w.secret_version("shop", "DB_PASSWORD") == 1
    assert w.c.api("GET", "/api/v1/git/projects/shop", token=w.deployer).json().items() >= {"has_repo": True, "repo": "", "services": ["api", "db"]}.items()

    files = {"compose.yaml": compose('    environment: {A: "${DB_PASSWORD}", B: "${MODE}"}'), ".env": "MODE=fast\n", "compose.override.yaml": "services: {web: {x-orca: {port: 80}}}\n"}
    answer = w.add("blog", files, environment={"DB_PASSWORD": "not-for-git"})
    assert answer.status == 200, answer.text
    w.deployed(answer.json()["commit"])
    assert {name: w.show("show", f"main:services/blog/{name}") for name in files} == {name: text.strip() for name, text in files.items()}
    assert w.c.api("GET", "/api/v1/services/web?project=blog").json()["spec"]["env"] == {"A": "${secrets.DB_PASSWORD}", "B": "fast"}
    assert w.secret_version("blog", "DB_PASSWORD") == 1 and "not-for-git" not in w.show("log", "-p")


@pytest.mark.long
@pytest.mark.parametrize("project, files, more, refusal", [
    ("shop", {"service.toml": service("api")}, {}, "shop/api already exists"),
    ("shop", {"service.toml": service("x", 'project = "mail"')}, {}, "project"),
    ("shop", {"service.toml": service("x", 'env.K = "${secrets.API_KEY}"')}, {"secrets": {"API_KEY": "other"}}, "uses the secret API_KEY"),
    ("shop", {"service.toml": service("x", 'mounts = ["./cluster.toml:/m"]')}, {}, "outside the project directory"),
    ("shop", {"service.toml": service("x", 'mounts = ["./services/shop/absent:/m"]')}, {}, "absent"),
    ("shop", {"service.toml": service("x", 'env.A = "${env.PRIVATE}"')}, {}, "[git] env"),
    ("shop", {"service.toml": "# nothing\n"}, {}, "no service"),
    ("shop", {"service.toml": service("x"), "service.staging.toml": ""}, {}, "can't be committed"),
    ("shop", {"service.toml": service("x"), "a/../../mail/x": ""}, {}, "can't be committed"),
    ("shop", {"service.toml": service("x"), "service.toml/x": ""}, {}, "already contains services/shop/service.toml"),
    ("shop", {"compose.yaml": compose()}, {}, "already contains services/shop"),
    ("mail", {"service.toml": service("x")}, {}, "would hide mail/web"),
    ("wiki", {"compose.yaml": compose('    environment: {A: "${PRIVATE}"}')}, {}, "would differ from the plan"),
    ("wiki", {"compose.yaml": compose('    environment: {A: "${URL}"}')}, {"environment": {"URL": "postgres://a:b@db/x"}}, "would differ from the plan"),
    ("wiki", {"compose.yaml": compose('    environment: {A: "${API_TOKEN}"}')}, {}, "would overwrite the secret API_TOKEN"),
    ("wiki", {"compose.yaml": "services: {web: {build: ../shop}}"}, {}, "outside"),
    ("bank", {"service.toml": service("x")}, {}, "no access to project bank"),
])
def test_a_commit_replaces_nothing_and_stays_in_its_project(w, project, files, more, refusal):
    head, answer = w.show("rev-parse", "main"), w.add(project, files, **more)
    assert 400 <= answer.status < 500 and refusal in answer.text and "of-the-cluster" not in answer.text, answer.text
    assert w.show("rev-parse", "main") == head and w.secret_version("shop", "API_KEY") == 1


def test_the_outline_of_a_compose_file(w):
    text = ("services:\n  My_App: {image: 'a:${TAG:?}', ports: ['80:3000'], environment: ['P=${DB_PASSWORD}', 'U=${URL}', 'G=${SERVICE_PASSWORD_A}']}\n"
            "  worker: {build: .}\n  debug: {image: b, profiles: [debug]}\n")
    answer = w.c.api("POST", "/api/v1/compose/outline", {"project": "x", "files": {"compose.yaml": text}, "environment": {"URL": "redis://a:b@c", "MODE": "fast"}}).json()
    assert [(s["key"], s["name"], s["port"], s["builds_folder"]) for s in answer["services"]] == [("My_App", "my-app", 3000, False), ("worker", "worker", 0, True)]
    assert answer["unset"] == [{"name": "TAG", "required": True, "secret": False}, {"name": "DB_PASSWORD", "required": False, "secret": True}]
    assert answer["secrets"] == ["URL"]
    broken = w.c.api("POST", "/api/v1/compose/outline", {"project": "x", "files": {"compose.yaml": "services:\n  a: [\n"}})
    assert broken.status == 400 and "compose.yaml:" in broken.text


@pytest.mark.long
def test_the_outline_of_a_repository(w):
    url = w.host.create("acme/app")
    app = Checkout(w.host, "acme/app", w.folder / "app")
    app.push({"Dockerfile": "FROM a\nEXPOSE 1\nFROM b\n  expose 53/udp $PORT 3000/tcp\nEXPOSE 9\n", "site/index.html": "", "api/package.json": "{}", "blog/Gemfile": "",
              "chat/package.json": "{}", "chat/index.js": "", "chat/nixpacks.toml": ""}, "Begin")
    git("branch", "-m", "main", "trunk", cwd=app.bare)

    def outline(**build):
        return w.c.api("POST", "/api/v1/git/outline", {"project": "blog", "build": {"repo": url, **build}}, w.deployer).json()

    assert outline().items() >= {"branch": "trunk", "subject": "Begin", "builder": "dockerfile", "port": 3000}.items()
    assert outline(context="site")["builder"] == "static" and outline(context="blog")["builder"] == "nixpacks"
    assert outline(context="api")["builder"] == "generated" and "no start command" in outline(context="api")["problem"]
    chat = outline(context="chat")
    assert chat["stack"] == "Node.js 24 with npm" and chat["warnings"] and "problem" not in chat, chat
    assert "no directory web" in outline(context="web")["error"] and "must be a directory" in outline(context="..")["error"]
    assert "branch not found" in outline(branch="main")["error"]
    assert "is the infra repository" in outline(repo=f"{w.host.url}/acme/infra.git")["error"]
    w.host.private.add("acme/app")
    assert "use the repository's SSH address" in outline()["error"]
