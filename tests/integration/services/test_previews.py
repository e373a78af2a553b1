"""docs/services/previews.md: a copy of a project for a branch or pull request, which comes and goes with its data."""
import hashlib
import hmac
import http.client
import json
import os
import re
import shutil

import pytest
from servers.git_host import Checkout, GitHost, git
from orca import APP, ROOT, docker, wait_for

SECRET = "0123456789abcdef-of-the-test"
PROJECT = re.search(r"```toml\n(.*?)```", (ROOT / "docs/services/previews.md").read_text(), re.S)[1]


def dockerfile(text):
    """With layers of its own: another cluster on this Docker could remove shared ones during a build."""
    return f'FROM scratch\nLABEL test={os.getpid()}\nCOPY app /app\nENV TEXT="{text}"\nENTRYPOINT ["/app"]\n'


def pull_request(cluster, action, commit, branch, fork=False):
    head = {"ref": branch, "sha": commit, "repo": {"full_name": "stranger/shop" if fork else "acme/shop"}}
    body = json.dumps({"action": action, "number": 7, "pull_request": {"number": 7, "head": head, "base": {"repo": {"full_name": "acme/shop"}}}, "repository": {"full_name": "acme/shop"}}).encode()
    connection = http.client.HTTPConnection(cluster.address, cluster.ports["api"], timeout=10)
    connection.request("POST", "/api/v1/webhooks/github", body, {"X-Hub-Signature-256": "sha256=" + hmac.new(SECRET.encode(), body, hashlib.sha256).hexdigest()})
    answer = connection.getresponse()
    said = answer.read()
    assert answer.status == 200, said
    connection.close()


def volumes(cluster):
    return docker("volume", "ls", "-q", "--filter", f"label=orca.cluster={cluster.id}").split()


@pytest.mark.main("services/previews")
@pytest.mark.sanitized
def test_a_preview_comes_and_goes(cluster, tmp_path):
    c = cluster
    with GitHost() as host:
        url = host.create("acme/shop")
        repo = Checkout(host, "acme/shop", tmp_path / "shop")
        shutil.copy(ROOT / "build/tests/image/app", tmp_path / "shop/app")
        repo.push({"Dockerfile": dockerfile("main")})
        (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[git]\nrepo = "{url}"\nhost = "github"\nstatus_token = "${{secrets.GIT_TOKEN}}"\ninterval = "1h"\n')
        project = PROJECT.replace("https://git.example.com/acme/shop.git", url).replace("postgres:17", APP).replace("port = 5432", "port = 8080\nhost_port = 18099\nnode_ports = [\"18098:8080\"]")
        project = re.sub(r'(name = .*\n)', r'\1deploy = { min_ready = "0s" }\n', project).replace("[service.env]\nDATABASE", '[service.env]\nCOMMON = "${secrets.COMMON}"\nDATABASE')
        c.ctl("secrets", "set", "GIT_TOKEN", "token-of-the-host", "--all-projects")
        c.ctl("secrets", "set", "COMMON", "of-the-cluster", "--all-projects")
        c.ctl("secrets", "set", "DB_PASSWORD", "of-shop", "--project", "shop")
        c.deploy("shop", project)
        assert c.get("shop.example.com").text == "main\n"
        # By hand: the same images, other data.
        made = c.ctl("env", "create", "try", "--from", "shop")
        assert "try is running at http://try.shop.example.com" in made.stdout and c.get("try.shop.example.com").text == "main\n"
        assert c.get("try.shop.example.com", "/env?DATABASE_URL").text.strip() == "postgres://shop:of-shop@db/shop"
        assert len(volumes(c)) == 2 and "try" in c.ctl("env", "list").stdout
        assert c.ctl("env", "create", "shop", check=False).returncode == 1
        c.ctl("env", "rm", "try", "-y")
        assert len(volumes(c)) == 1 and c.get("try.shop.example.com").status == 404 and "try" not in c.ctl("secrets", "list").stdout
        # For a pull request of a fork: its code, and no secret of ours.
        c.api("POST", "/api/v1/webhooks", {"repo": "acme/shop", "previews": "shop", "secret": SECRET})
        git("checkout", "--quiet", "-b", "feature", cwd=repo.path)
        (repo.path / "Dockerfile").write_text(dockerfile("feature"))
        git("commit", "--quiet", "-am", "feature", cwd=repo.path)
        git("push", "--quiet", "origin", "HEAD:refs/pull/7/head", cwd=repo.path)
        commit = git("rev-parse", "HEAD", cwd=repo.path)
        pull_request(c, "opened", commit, "feature", fork=True)
        name = "shop-pr-7.shop.example.com"
        wait_for(lambda: c.get(name).text == "feature\n", 30)
        shown = [c.get(name, f"/env?{secret}").text.strip() for secret in ("DATABASE_URL", "COMMON")]
        assert "of-" not in "".join(shown) and len(shown[1]) == 32, shown
        done = wait_for(lambda: next((s for s in host.statuses if s["context"] == "orca/preview" and s["state"] == "success"), None))
        assert done["path"].endswith(f"repos/acme/shop/statuses/{commit}") and done["target_url"].startswith(f"http://{name}"), done
        pull_request(c, "closed", commit, "feature", fork=True)
        wait_for(lambda: not c.api("GET", "/api/v1/environments").json()["environments"], 30)
        assert len(volumes(c)) == 1 and c.get("shop.example.com").text == "main\n"
