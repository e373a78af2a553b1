"""From the end of `git push` until the changed service answers, beside the same change by `orcactl deploy`: the difference is what the repository costs."""
import hashlib
import hmac
import http.client
import json
import os
import pathlib
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))

from figures import median, quantile, table  # noqa: E402
from servers.git_host import Checkout, GitHost  # noqa: E402
from orca import APP, Cluster, wait_for  # noqa: E402

ROUNDS = 10
SECRET = "0123456789abcdef-of-the-bench"


def service(number):
    return f'[[service]]\nname = "api"\nimage = "{APP}"\nport = 8080\ndomain = "api.test"\n[service.env]\nROUND = "{number}"\n[service.deploy]\nmin_ready = "0s"\n'


def serves(c, number, timeout=60):
    began = time.monotonic()
    wait_for(lambda: c.get("api.test", "/env?ROUND").text.strip() == str(number), timeout, every=0.005)
    return time.monotonic() - began


def notify(c, commit):
    body = json.dumps({"repo": "acme/infra", "ref": "main", "sha": commit}).encode()
    connection = http.client.HTTPConnection(c.address, c.ports["api"], timeout=10)
    connection.request("POST", "/api/v1/webhooks/generic", body, {"X-Hub-Signature-256": "sha256=" + hmac.new(SECRET.encode(), body, hashlib.sha256).hexdigest()})
    assert connection.getresponse().status == 200
    connection.close()


def main():
    pushed, deployed = [], []
    with Cluster() as c, GitHost() as host, tempfile.TemporaryDirectory() as folder:
        settings = f'[cluster]\nname = "bench"\n[git]\nrepo = "{host.create("acme/infra")}"\n'
        repo = Checkout(host, "acme/infra", pathlib.Path(folder) / "infra")
        repo.push({"cluster.toml": settings, "services/shop/service.toml": service(0)})
        (c.infra / "cluster.toml").write_text(settings)
        c.ctl("-C", str(c.infra), "deploy")
        serves(c, 0)
        c.api("POST", "/api/v1/webhooks", {"infra": True, "secret": SECRET})
        for number in range(1, 2 * ROUNDS, 2):
            commit = repo.push({"services/shop/service.toml": service(number)})
            began = time.monotonic()
            notify(c, commit)
            serves(c, number)
            pushed.append(time.monotonic() - began)
            wait_for(lambda: not c.api("GET", "/api/v1/git").json()["busy"], 60)
            c.write("shop", service(number + 1))
            began = time.monotonic()
            c.ctl("-C", str(c.infra), "deploy", "--no-wait")
            serves(c, number + 1)
            deployed.append(time.monotonic() - began)
            wait_for(lambda: c.service("api")["service"]["status"] == "running", 60)
    result = {"push_seconds": median(pushed), "push_p90_seconds": quantile(pushed, 0.9), "deploy_seconds": median(deployed), "added_seconds": median(pushed) - median(deployed)}
    table(f"push: until the changed service serves, {ROUNDS} times (aim: at most 2 s beside the image's start)", ["", "median", "p90"],
          [["git push, by webhook", f"{median(pushed):.2f} s", f"{quantile(pushed, 0.9):.2f} s"], ["orcactl deploy", f"{median(deployed):.2f} s", f"{quantile(deployed, 0.9):.2f} s"]])
    return result


if __name__ == "__main__":
    print(json.dumps(main(), indent=2))
