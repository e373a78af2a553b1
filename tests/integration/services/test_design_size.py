"""The limits fit 500 services. None of them has an instance, so Docker has nothing to do."""
import hashlib
import hmac
import http.client
import json

import pytest
from orca import APP, Cluster

SERVICES = [(f"p{i // 5}", f"s{i}") for i in range(500)]
SHARED = "the secret of the monorepo"


def deliver(c, repo, secret, padding=0):
    body = json.dumps({"ref": "refs/heads/main", "after": "a" * 40, "repository": {"full_name": repo}, "padding": "x" * padding}).encode()
    connection = http.client.HTTPConnection(c.address, c.ports["api"], timeout=120)
    connection.request("POST", "/api/v1/webhooks/gitea", body, {"X-Gitea-Signature": hmac.new(secret.encode(), body, hashlib.sha256).hexdigest()})
    response = connection.getresponse()
    reply = json.loads(response.read())
    connection.close()
    return response.status, reply


@pytest.mark.long
def test_500_services_with_webhooks_and_registry_credentials():
    with Cluster() as c:
        for project in {project for project, _ in SERVICES}:
            c.write(project, "".join(f'[[service]]\nname = "{name}"\nimage = "{APP}"\nreplicas = 0\n' for its, name in SERVICES if its == project))
            assert c.api("POST", f"/api/v1/registries?project={project}", {"host": "registry.test", "username": "ci", "password": "p" * 2000}).status == 200
        c.ctl("-C", str(c.infra), "deploy", timeout=300)

        for project, name in SERVICES:
            for repo, secret in ((f"acme/{name}", f"the secret of {name} alone"), ("acme/monorepo", SHARED)):
                made = c.api("POST", "/api/v1/webhooks", {"repo": repo, "service_name": f"{project}/{name}", "branch": "main", "secret": secret})
                assert made.status < 300, made.text

        for name in ("s0", "s250", "s499"):  # with a body this large, only 16 secrets are tried
            status, reply = deliver(c, f"acme/{name}", f"the secret of {name} alone", padding=1 << 20)
            assert status == 200 and [one["result"] for one in reply["deliveries"]] == ["deployed"], reply
        assert deliver(c, "acme/s1", "a wrong secret", padding=1 << 20)[0] == 401

        status, reply = deliver(c, "acme/monorepo", SHARED)
        assert status == 200, reply
        assert sorted(one["service"] for one in reply["deliveries"] if one["result"] == "deployed") == sorted(map("/".join, SERVICES))
        assert sorted(one["revision"] for one in c.api("GET", "/api/v1/status").json()["services"]) == [2] * 497 + [3] * 3

        c.ctl("secrets", "rotate-key")
        assert len(c.api("GET", "/api/v1/whatif?node_down=n1").json()["impact"]) == 500
