"""Pushes deploy services: deliveries as GitHub, GitLab, Gitea, Bitbucket and CI jobs send them."""
import contextlib
import hashlib
import hmac
import http.client
import json
import urllib.parse

import pytest
from orca import APP, Answer, wait_for

SHA = "7fd1a60b01f91b314f59955a4e4d4e80d8edf11d"
SECRET = "0123456789abcdef-of-the-test"
SERVICE = f'[[service]]\nname = "{{}}"\nimage = "{APP}"\nport = 8080\n[service.deploy]\nmin_ready = "0s"\n'


def deliver(cluster, host, body, headers=None, secret=SECRET, signature="X-Hub-Signature-256", prefix="sha256="):
    data = body if isinstance(body, bytes) else json.dumps(body).encode()
    headers = {"Content-Type": "application/json", **(headers or {})}
    if signature:
        headers[signature] = prefix + hmac.new(secret.encode(), data, hashlib.sha256).hexdigest()
    connection = http.client.HTTPConnection(cluster.address, cluster.ports["api"], timeout=30)
    with contextlib.closing(connection):
        connection.request("POST", f"/api/v1/webhooks/{host}", body=data, headers=headers)
        reply = connection.getresponse()
        return Answer(reply.status, dict(reply.getheaders()), reply.read())


def github(sha=SHA, repo="acme/shop", branch="main"):
    return {"ref": f"refs/heads/{branch}", "before": "0" * 40, "after": sha, "repository": {"full_name": repo}, "pusher": {"name": "ada"}}


def result(answer):
    assert answer.status == 200, answer.text
    return [(d["service"], d["result"]) for d in answer.json()["deliveries"]]


def revision(cluster, name="api"):
    return cluster.service(name)["service"]["revision"]


def test_each_hosts_delivery_deploys_the_service(cluster):
    c = cluster
    c.deploy("shop", SERVICE.format("api"))
    made = c.api("POST", "/api/v1/webhooks", {"repo": "https://github.com/acme/shop.git", "service_name": "shop/api", "branch": "main", "secret": SECRET})
    assert made.status == 200 and made.json()["webhook"]["repo"] == "acme/shop" and SECRET not in made.text
    before = revision(c)
    deployed = [("shop/api", "deployed")]
    assert result(deliver(c, "github", github(), {"X-GitHub-Event": "push"})) == deployed
    assert result(deliver(c, "gitlab", {"object_kind": "push", "ref": "refs/heads/main", "after": SHA, "project": {"path_with_namespace": "acme/shop"}},
                          {"X-Gitlab-Event": "Push Hook", "X-Gitlab-Token": SECRET}, signature=None)) == deployed
    assert result(deliver(c, "gitea", github("1" * 40), {"X-Gitea-Event": "push"}, signature="X-Gitea-Signature", prefix="")) == deployed
    change = {"new": {"type": "branch", "name": "main", "target": {"hash": SHA}}}
    assert result(deliver(c, "generic", {"push": {"changes": [change]}, "repository": {"full_name": "acme/shop"}}, {"X-Event-Key": "repo:push"},
                          signature="X-Hub-Signature")) == deployed
    assert result(deliver(c, "generic", {"repo": "acme/shop", "ref": "refs/heads/main", "sha": SHA})) == deployed
    assert revision(c) == before + 5
    wait_for(lambda: all(i["revision"] == before + 5 and i["ready"] for i in c.instances("api")), 60)
    # The same delivery again, also after a restart, deploys nothing.
    c.kill("apiserver")
    c.wait_healthy()
    assert result(deliver(c, "github", github())) == [("shop/api", "ignored")]
    assert result(deliver(c, "github", github("2" * 40, branch="other"))) == [("shop/api", "ignored")]
    assert result(deliver(c, "github", github("2" * 40, repo="acme/else"))) == [("shop/api", "ignored")]
    assert result(deliver(c, "github", {"zen": "Keep it logically awesome.", "hook_id": 7})) == [("shop/api", "ignored")]
    assert revision(c) == before + 5
    [hook] = c.api("GET", "/api/v1/webhooks").json()["webhooks"]
    assert [d["result"] for d in hook["deliveries"]] == ["ignored"] * 4 + ["deployed"] * 5
    assert hook["deliveries"][-1]["sha"] == SHA and hook["deliveries"][2]["message"] == "the branch is other, not main"
    assert "the branch is other" in c.ctl("webhooks", "list", hook["id"]).stdout


def test_what_is_not_signed_is_refused(cluster):
    c = cluster
    c.deploy("shop", SERVICE.format("api"))
    c.api("POST", "/api/v1/webhooks", {"repo": "acme/shop", "service_name": "api", "secret": SECRET})
    before = revision(c)
    assert deliver(c, "github", github(), signature=None).status == 401
    assert deliver(c, "github", github(), secret="another-secret-0123").status == 401
    assert deliver(c, "github", github(), {"X-Gitlab-Token": SECRET}, signature=None).status == 401
    assert deliver(c, "gitlab", github(), {"X-Gitlab-Token": "wrong"}, signature=None).status == 401
    assert deliver(c, "github", b"not json").status == 400
    assert deliver(c, "github", b"[" * 100000).status == 400
    assert deliver(c, "github", b"x" * (30 << 20)).status == 413
    assert revision(c) == before
    [event] = [e for e in c.api("GET", "/api/v1/events?since=0").json()["events"] if e["kind"] == "webhook.refused"]
    assert "the signature is missing" in event["message"]
    # The cause of a failure is in the answer, which git hosts show.
    c.ctl("rm", "--purge", "--yes", "shop/api")
    answer = deliver(c, "github", github())
    assert answer.status == 422 and answer.json()["deliveries"][0]["message"] == "service shop/api does not exist"


def test_webhooks_on_the_command_line(cluster):
    c = cluster
    c.deploy("shop", SERVICE.format("api"))
    done = c.ctl("webhooks", "add", "--repo", "acme/shop", "--service", "api", check=False)
    assert done.returncode == 0
    secret = next(line.split()[1] for line in done.stdout.splitlines() if line.startswith("Secret:"))
    assert result(deliver(c, "github", github(), secret=secret)) == [("shop/api", "deployed")]
    name = done.stdout.split()[1].rstrip(":")
    before = revision(c)
    assert f"revision {before + 1} pulls the image again" in c.ctl("webhooks", "test", name).stdout
    assert "acme/shop" in c.ctl("webhooks", "list").stdout
    refused = c.ctl("webhooks", "add", "--repo", "acme/shop", "--service", "shop/apu", check=False)
    assert refused.returncode == 1 and "service not found: shop/apu" in refused.stderr
    assert c.ctl("secrets", "list").stdout.count("\n") <= 1  # the webhooks' own are not among them
    c.ctl("secrets", "rotate-key")
    assert result(deliver(c, "github", github("3" * 40), secret=secret)) == [("shop/api", "deployed")]
    c.ctl("webhooks", "rm", name)
    assert deliver(c, "github", github("4" * 40), secret=secret).status == 401


def test_a_form_is_the_same_delivery_as_its_json(cluster):
    c = cluster
    c.deploy("shop", SERVICE.format("api"), "--no-wait")
    c.api("POST", "/api/v1/webhooks", {"repo": "acme/shop", "service_name": "shop/api", "secret": SECRET})
    payload = json.dumps(github()).encode()
    form, as_form = urllib.parse.urlencode({"payload": payload}).encode(), {"Content-Type": "application/x-www-form-urlencoded"}
    assert deliver(c, "github", form, as_form, secret="another").status == 401
    assert result(deliver(c, "github", form, as_form)) == [("shop/api", "deployed")]
    by_gitea = {**as_form, "X-Gitea-Signature": hmac.new(SECRET.encode(), payload, hashlib.sha256).hexdigest()}  # which signs the payload alone
    assert result(deliver(c, "gitea", form, by_gitea, signature=None)) == result(deliver(c, "github", payload)) == [("shop/api", "ignored")]


def test_a_webhook_is_edited(cluster):
    c = cluster
    for project in ("shop", "blog"):
        c.deploy(project, SERVICE.format("api"), "--no-wait")
    made = c.api("POST", "/api/v1/webhooks", {"repo": "acme/shop", "service_name": "shop/api", "branch": "main", "secret": SECRET}).json()["webhook"]
    name, path = made["id"], f"/api/v1/webhooks/{made['id']}"
    assert result(deliver(c, "github", {"zen": "Keep it logically awesome.", "hook_id": 7})) == [("shop/api", "ignored")]

    assert "Secret" not in c.ctl("webhooks", "edit", name, "--branch", "next").stdout
    assert result(deliver(c, "github", github())) == [("shop/api", "ignored")]
    assert result(deliver(c, "github", github(branch="next"))) == [("shop/api", "deployed")]
    c.ctl("webhooks", "edit", name, "--branch", "", "--service", "blog/api", "--repo", "git@example.com:acme/blog.git")
    assert result(deliver(c, "github", github(repo="acme/blog", branch="any"))) == [("blog/api", "deployed")]
    secret = json.loads(c.ctl("webhooks", "edit", name, "--new-secret", "-o", "json").stdout)["secret"]
    assert deliver(c, "github", github("1" * 40, repo="acme/blog")).status == 401
    assert result(deliver(c, "github", github("1" * 40, repo="acme/blog"), secret=secret)) == [("blog/api", "deployed")]
    changed = c.api("PUT", path, {"previews": "shop", "new_secret": True}).json()
    assert result(deliver(c, "github", github(repo="acme/blog"), secret=changed["secret"])) == [("previews of shop", "ignored")]
    hook = c.api("PUT", path, {"service_name": "api", "project": "shop"}).json()["webhook"]
    assert (hook["service"], hook["previews"], hook["created"]) == ("shop/api", None, made["created"])
    assert [d["event"] for d in hook["deliveries"]] == ["push"] * 5 + ["other"]

    for body in ({"secret": "short"}, {"repo": ""}, {"project": "blog"}, {"infra": False}, {"infra": True}, {"previews": "shop", "service_name": "shop/api"},
                 {"secret": SECRET, "new_secret": True}, {"colour": "red"}, {"branch": None}):
        assert c.api("PUT", path, body).status == 400, body
    assert c.api("PUT", "/api/v1/webhooks/none", {"branch": "b"}).status == 404
    tokens = {project: c.api("POST", "/api/v1/tokens", {"name": project, "role": "admin", "projects": [project]}).json()["value"] for project in ("shop", "blog")}
    for body, status in (({"service_name": "blog/api"}, 404), ({"previews": "blog"}, 404), ({"infra": True, "repo": "acme/infra"}, 403)):
        assert c.api("PUT", path, body, token=tokens["shop"]).status == status, body
    assert c.api("PUT", path, {"service_name": "blog/api"}, token=tokens["blog"]).status == 404
    assert c.api("GET", "/api/v1/webhooks").json()["webhooks"] == [hook]


@pytest.mark.long
def test_a_delivery_does_not_start_a_stopped_service(cluster):
    c = cluster
    c.deploy("shop", SERVICE.format("api"))
    assert c.api("POST", "/api/v1/webhooks", {"repo": "acme/shop", "service_name": "shop/api", "secret": SECRET}).status == 200
    c.ctl("stop", "shop/api")
    before = revision(c)

    answer = deliver(c, "github", github())
    assert result(answer) == [("shop/api", "ignored")] and "shop/api is stopped" in answer.text and revision(c) == before

    c.ctl("start", "shop/api")
    assert result(deliver(c, "github", github())) == [("shop/api", "deployed")]
