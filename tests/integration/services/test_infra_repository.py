"""`git push` is the deployment: real repositories over HTTP, webhooks, statuses, and pushes that must not be deployed."""
import hashlib
import hmac
import http.client
import json
import subprocess

import pytest
from servers.git_host import Checkout, GitHost, SshServer, git
from orca import APP, wait_for

SECRET = "0123456789abcdef-of-the-test"


def service(name, more=""):
    return f'[[service]]\nname = "{name}"\nimage = "{APP}"\nport = 8080\n{more}[service.deploy]\nmin_ready = "0s"\n'


def settings(url, more=""):
    return f'[cluster]\nname = "test"\n[git]\nrepo = "{url}"\nhost = "gitea"\nstatus_token = "${{secrets.GIT_TOKEN}}"\nenv = {{ STAGE = "blue" }}\n{more}'


def state(cluster):
    return cluster.api("GET", "/api/v1/git").json()


def ended(cluster, commit, timeout=60):
    return wait_for(lambda: (s := state(cluster))["commit"] == commit and not s["busy"] and s["result"] != "deploying" and s, timeout, message=f"a result of {commit}: {state(cluster)}")


def events(cluster, kind):
    return [e["message"] for e in cluster.api("GET", f"/api/v1/events?since=0&kind={kind}").json()["events"]]


def notify(cluster, commit):
    body = json.dumps({"ref": "refs/heads/main", "after": commit, "repository": {"full_name": "acme/infra"}}).encode()
    connection = http.client.HTTPConnection(cluster.address, cluster.ports["api"], timeout=10)
    connection.request("POST", "/api/v1/webhooks/gitea", body, {"X-Gitea-Signature": hmac.new(SECRET.encode(), body, hashlib.sha256).hexdigest()})
    answer = connection.getresponse()
    assert answer.status == 200, answer.read()
    connection.close()


@pytest.mark.main("services/git")
@pytest.mark.sanitized
def test_a_push_is_the_deployment(cluster, tmp_path):
    c = cluster
    with GitHost() as host:
        url = host.create("acme/infra")
        repo = Checkout(host, "acme/infra", tmp_path / "infra")
        c.ctl("secrets", "set", "GIT_TOKEN", "token-of-the-host", "--all-projects")
        c.deploy("extra", service("byhand"))
        first = repo.push({"cluster.toml": settings(url), "services/shop/service.toml": service("api", 'domain = "api.test"\nenv = { STAGE = "${env.STAGE}" }\n'),
                           "services/shop/more.txt": "x"}, "first")
        # The first deploy by hand tells the cluster of the repository.
        (c.infra / "cluster.toml").write_text(settings(url))
        c.ctl("-C", str(c.infra), "deploy")
        done = ended(c, first)
        assert done["result"] == "deployed" and done["services"] == ["shop/api"], done
        assert c.get("api.test").status == 200
        assert c.service("api")["service"]["revision"] == 1
        [status] = wait_for(lambda: host.statuses)
        assert status["path"] == f"/api/v1/repos/acme/infra/statuses/{first}" and status["state"] == "success"
        assert status["authorization"] == "token token-of-the-host" and status["context"] == "orca/test"
        # A push, announced by the host's webhook.
        c.api("POST", "/api/v1/webhooks", {"service_name": "__infra__", "secret": SECRET})
        second = repo.push({"services/shop/service.toml": service("api", "replicas = 2\n") + service("web") + service("jobs")}, "two more")
        notify(c, second)
        done = ended(c, second)
        assert done["result"] == "deployed" and done["services"] == ["shop/api", "shop/web", "shop/jobs"] and done["subject"] == "two more"
        # What leaves the repository leaves the cluster; what was deployed otherwise stays.
        third = repo.push({"services/shop/service.toml": service("api", "replicas = 2\n") + service("web")}, "one less")
        notify(c, third)
        assert ended(c, third)["result"] == "deployed"
        assert {s["name"] for s in c.api("GET", "/api/v1/status").json()["services"]} == {"api", "web", "byhand"}
        # Changes by hand are shown, and taken back on request.
        assert "matches commit" in c.ctl("drift").stdout
        c.ctl("scale", "shop/web", "3")
        assert "shop/web  changed manually: scaled to 3 instances instead of 1" in c.ctl("drift").stdout
        c.write("shop", service("api", 'env = { A = "1" }\n'))
        c.ctl("-C", str(c.infra), "deploy", "shop/api")
        drift = c.ctl("drift").stdout
        assert "~ shop/api  update" in drift and "revision 3 by admin" in drift
        assert "deployed" in c.ctl("git", "deploy").stdout
        assert "shop/api" not in c.ctl("drift").stdout
        # A service that is edited in the browser becomes a commit; what stands around it stays.
        file = tmp_path / "infra/services/shop/service.toml"
        repo.push({"services/shop/service.toml": f"# the shop\n{file.read_text()}"}, "a comment")
        changed = service("web", "replicas = 2\n")
        answer = c.api("POST", "/api/v1/git/services/web?project=shop", {"toml": changed})
        assert answer.status == 200, answer.text
        assert ended(c, answer.json()["commit"])["subject"] == "Change shop/web"
        assert c.service("web")["service"]["replicas"] == 2
        git("pull", "--quiet", "origin", "main", cwd=tmp_path / "infra")
        assert file.read_text() == "# the shop\n" + service("api", "replicas = 2\n") + changed
        other = c.api("POST", "/api/v1/git/services/web?project=shop", {"toml": changed + service("api")})
        assert other.status == 422 and "must define only the service" in other.text


def test_pushes_that_are_not_deployed(cluster, tmp_path):
    c = cluster
    with GitHost() as host:
        url = host.create("acme/infra")
        repo = Checkout(host, "acme/infra", tmp_path / "infra")
        c.ctl("secrets", "set", "GIT_TOKEN", "token-of-the-host", "--all-projects")
        good = {"cluster.toml": settings(url), "services/shop/service.toml": service("api") + service("web") + service("jobs")}
        first = repo.push(good)
        (c.infra / "cluster.toml").write_text(settings(url))
        c.ctl("-C", str(c.infra), "deploy")
        assert ended(c, first)["result"] == "deployed"

        def pushed(files, **how):
            commit = repo.push(files, **how)
            c.ctl("git", "deploy", check=False)
            return ended(c, commit)

        # A file with faults: its place and cause are in the status and in the events; what runs goes on.
        wrong = pushed({"services/shop/service.toml": service("api").replace("port", "prot")})
        assert wrong["result"] == "failed" and wrong["message"].startswith("services/shop/service.toml:4:1: ") and "did you mean `port`" in wrong["message"]
        wait_for(lambda: host.statuses[-1]["state"] == "failure" and "service.toml:4:1" in host.statuses[-1]["description"])
        assert any("did you mean `port`" in e for e in events(c, "git.failed"))
        missing = pushed({"services/shop/service.toml": service("api", 'env = { A = "${env.NOWHERE}" }\n')})
        assert missing["result"] == "failed" and "NOWHERE" in missing["message"]
        assert len(c.running("shop/api")) == 1 and len(c.running("shop/web")) == 1
        # One that removes most services waits.
        held = pushed({"services/shop/service.toml": service("api")})
        assert held["result"] == "held" and "removes 2 of 3 services (shop/web, shop/jobs)" in held["message"]
        wait_for(lambda: host.statuses[-1]["state"] == "pending")
        assert len(c.running("shop/web")) == 1
        assert "deployed" in c.ctl("deploy", "--confirm").stdout
        assert [s["name"] for s in c.api("GET", "/api/v1/status").json()["services"]] == ["api"]
        # A forced push is followed, and named.
        forced = pushed({"services/shop/service.toml": service("api") + service("web")}, amend=True, force=True)
        assert forced["result"] == "deployed" and any(held["commit"][:10] in e for e in events(c, "git.forced"))
        # Links don't lead to the master's files.
        (tmp_path / "infra/services/shop/service.toml").unlink()
        (tmp_path / "infra/services/shop/service.toml").symlink_to("/etc/passwd")
        linked = pushed({})
        assert linked["result"] == "failed" and "root:" not in json.dumps(linked)
        # The host asks for a password, or the branch is gone.
        host.private.add("acme/infra")
        c.ctl("git", "deploy", check=False)
        assert "orcactl git key" in wait_for(lambda: state(c)["fetch_error"])
        host.private.clear()
        (host.root / "acme/infra.git/refs/heads/main").unlink()
        c.ctl("git", "deploy", check=False)
        wait_for(lambda: "branch not found" in state(c)["fetch_error"])
        assert len(c.running("shop/api")) == 1


def test_ssh_with_the_clusters_key_and_signed_commits(cluster, tmp_path):
    c = cluster
    with GitHost() as host, SshServer(tmp_path) as ssh:
        host.create("acme/infra")
        repo = Checkout(host, "acme/infra", tmp_path / "infra")
        signer = tmp_path / "signer"
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "ada", "-f", str(signer)], check=True)
        url = f"ssh://root@127.0.0.1:{ssh.port}{host.root}/acme/infra.git"
        text = f'[cluster]\nname = "test"\n[git]\nrepo = "{url}"\nrequire_signed = true\nsigners = ["{signer.with_suffix(".pub").read_text().strip()}"]\n'
        files = {"cluster.toml": text, "services/shop/service.toml": service("api")}
        unsigned = repo.push(files)
        (c.infra / "cluster.toml").write_text(text)
        c.ctl("-C", str(c.infra), "deploy")
        wait_for(lambda: "orcactl git key" in state(c)["fetch_error"])
        ssh.accept(c.ctl("git", "key").stdout)
        assert c.ctl("git", "key").stdout.startswith("ssh-ed25519 ")
        c.ctl("git", "deploy", check=False)
        refused = ended(c, unsigned)
        assert refused["result"] == "failed" and "is not signed by any key" in refused["message"]
        repo.sign_with(signer)
        signed = repo.push({"README": "signed"})
        c.ctl("git", "deploy")
        assert ended(c, signed)["result"] == "deployed"
        # Another server in its place is noticed.
        ssh.restart_with_another_key()
        c.ctl("git", "deploy", check=False)
        wait_for(lambda: "SSH host key has changed" in state(c)["fetch_error"])
        c.ctl("git", "key", "--forget-host")
        wait_for(lambda: not state(c)["fetch_error"])
        left = [p.name for p in (c.run / "run/api/git").iterdir()]
        assert "key" not in left and "files" not in left
