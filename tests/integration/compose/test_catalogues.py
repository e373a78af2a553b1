"""Templates of git repositories in the formats of Dokploy and Coolify."""
import base64
import hashlib
import hmac
import json
import os
import subprocess
import tomllib

import pytest
from orca import BIN
from servers.git_host import git

DOKPLOY = {
    "blueprints/notes/meta.json": json.dumps({"description": "Keeps notes \x1b[2J", "tags": ["writing"]}),
    "blueprints/notes/docker-compose.yml": """services:
  web:
    image: example/notes:2
    env_file: .env
    command: serve --cookie=${COOKIE}
    volumes: ["../files/notes.conf:/etc/notes.conf:ro", "../files/data:/data"]
  admin:
    image: example/admin:2
""",
    "blueprints/notes/template.toml": r'''[variables]
main_domain = "${domain}"
admin_domain = "${domain}"
signing = "${password:32}"
claims = """{"role": "anon", "exp": ${timestamps:2030-01-01T00:00:00Z}}"""
[config]
mounts = []
env = ["# a comment", "URL=https://${main_domain}", "COOKIE=${hash:20}", "SIGNING=${signing}", "ANON=${jwt:signing:claims}"]
[[config.domains]]
serviceName = "web"
port = 3_000
host = "${main_domain}"
[[config.domains]]
serviceName = "admin"
port = 80
host = "${admin_domain}"
[[config.mounts]]
filePath = "../../notes.conf"
content = """key = ${signing}
pattern = \d+ ${HOME}"""
''',
}
COOLIFY = {
    "templates/compose/notes.yaml": """# slogan: Keeps notes, too
# port: 3000

services:
  web:
    image: example/notes:3
    environment:
      - SERVICE_URL_WEB
      - DATABASE=postgres://app:$SERVICE_PASSWORD_DB@db/$NAME
  db:
    image: postgres:17
    environment:
      - POSTGRES_PASSWORD=$SERVICE_PASSWORD_DB
      - POSTGRES_DB=${NAME:-notes}
    volumes: [data:/var/lib/postgresql/data]
""",
    "templates/compose/old.yaml": "# ignore: true\nservices: {a: {image: a}}\n",
}


def commit(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    git("init", "--quiet", cwd=folder)
    git("add", "--all", cwd=folder)
    git("commit", "--quiet", "-m", "templates", cwd=folder)
    return str(folder)


@pytest.fixture
def run(tmp_path):
    def orcactl(*words, code=0):
        done = subprocess.run([BIN / "orcactl", *words], cwd=tmp_path, env={**os.environ, "ORCA_HOME": str(tmp_path / "home")}, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == code, done.stderr
        return done.stdout + done.stderr

    orcactl("template", "source", "add", commit(tmp_path / "Dokploy/templates", DOKPLOY))
    orcactl("template", "source", "add", commit(tmp_path / "coolify.git", COOLIFY))
    return orcactl


def written(tmp_path, project):
    folder = tmp_path / "infra/services" / project
    secrets = {line.split("=")[0]: json.loads(line.split("=", 1)[1]) for line in (folder / ".env").read_text().splitlines()}
    others = "".join(path.read_text() for path in folder.rglob("*") if path.is_file() and path.name != ".env")
    assert not [value for value in secrets.values() if value in others]
    return tomllib.loads((folder / "service.toml").read_text())["service"], secrets


def test_sources_are_searched_updated_and_removed(run, tmp_path):
    assert "\x1b" not in run("template", "list") and "wordpress" in run("template", "list") and "coolify/old" not in run("template", "list")
    assert [one["name"] for one in json.loads(run("template", "search", "NOTES", "writing", "-o", "json"))["templates"]] == ["dokploy/notes"]
    assert "specify coolify/notes or dokploy/notes" in run("template", "add", "notes", code=1)
    assert "example/notes:3" in run("template", "show", "coolify/notes")
    (tmp_path / "coolify.git/templates/compose/linked.yaml").symlink_to(tmp_path / "Dokploy/templates/blueprints/notes/docker-compose.yml")
    commit(tmp_path / "coolify.git", {"templates/compose/new.yaml": "services: {a: {image: a}}\n"})
    assert [one["templates"] for one in json.loads(run("template", "source", "update", "-o", "json"))["sources"]] == [2, 1]
    assert "directory (Dokploy) or" in run("template", "source", "add", commit(tmp_path / "other", {"a": "b"}), code=1)
    assert "coolify" not in run("template", "source", "rm", "coolify") and os.listdir(tmp_path / "home/templates") == ["dokploy"]


def test_a_template_of_dokploy(run, tmp_path):
    assert "Fix these errors" not in run("template", "add", "dokploy/notes", "--domain", "notes.example.com")
    (web, admin), secrets = written(tmp_path, "notes")
    assert (web["domains"], web["port"], admin["domains"]) == (["notes.example.com"], 3000, ["admin.notes.example.com"])
    assert web["env"]["URL"] == "https://notes.example.com" and web["command"] == ["serve", "--cookie=${secrets.COOKIE}"] and len(secrets["COOKIE"]) == 20
    assert web["mounts"][0]["template"] and (tmp_path / "infra" / web["mounts"][0]["source"]).read_text() == "key = ${secrets.SIGNING}\npattern = \\d+ ${HOME}"
    signed, signature = secrets["ANON"].rsplit(".", 1)
    assert base64.urlsafe_b64decode(signature + "=") == hmac.digest(secrets["SIGNING"].encode(), signed.encode(), hashlib.sha256)
    assert json.loads(base64.urlsafe_b64decode(signed.split(".")[1] + "==")).items() >= {"role": "anon", "exp": 1893456000}.items()


@pytest.mark.main("start/templates")
def test_a_template_of_coolify(run, tmp_path):
    assert "Fix these errors" not in run("template", "add", "coolify/notes", "--domain", "notes.example.com", "-p", "mine")
    (web, db), secrets = written(tmp_path, "mine")
    assert web["deploy"]["checkpoint"] and db["deploy"]["checkpoint"]
    assert (web["domain"], web["port"], web["env"]["SERVICE_URL_WEB"]) == ("notes.example.com", 3000, "https://notes.example.com")
    assert web["env"]["DATABASE"] == "postgres://app:${secrets.SERVICE_PASSWORD_DB}@db/notes" and db["volumes"] == ["data:/var/lib/postgresql/data"]
    assert len(secrets["SERVICE_PASSWORD_DB"]) == 32 and "already exists" in run("template", "add", "coolify/notes", "-p", "mine", code=1)
