"""The writers of a cluster's services: the web UI's requests, checkouts, and the infra repository."""
import json
import pathlib
import subprocess
from collections.abc import Callable
from typing import Any

from orca import APP, Cluster, wait_for
from servers.git_host import Checkout, GitHost

Spec = dict[str, Any]
CRASHES = {"EXIT_AFTER_MS": "1", "START_DELAY_MS": "60000"}


def service_text(env: dict[str, str], more: str = "") -> str:
    variables = "".join(f"{name} = {json.dumps(value)}\n" for name, value in env.items())
    return f'# the shop\n[[service]]\nname = "web" # public\nimage = "{APP}"\nport = 8080\ndeploy.min_ready = "0s"\n{more}\n[service.env]\n{variables}'


def edit_in_ui(cluster: Cluster, change: Callable[[Spec], object], path: str = "services/web", token: str = "", **body: object) -> Spec:
    """Sends the requests of a form, and returns the response without waiting for the rollout."""
    current = cluster.api("GET", f"/api/v1/{path}?project=shop").json()
    change(current["spec"])

    body[path.split("/")[0]] = [current["spec"]]
    response = cluster.api("POST", "/api/v1/deploy?edit=true", body, token=token, headers={"If-Match": current["etag"]})
    assert response.status == 200, response.text
    return dict(response.json())


def encrypt(cluster: Cluster, **values: str) -> str:
    text = "".join(f"{name} = {json.dumps(value)}\n" for name, value in values.items())
    command = ["age", "--armor", "-r", cluster.ctl("git", "key").stdout.strip()]
    return subprocess.run(command, input=text, text=True, check=True, capture_output=True, timeout=30).stdout


class Directory:
    """An infra directory with the project `shop`."""

    def __init__(self, cluster: Cluster, path: pathlib.Path) -> None:
        self.cluster = cluster
        self.path = path
        self.file = path / "services/shop/service.toml"
        self.file.parent.mkdir(parents=True)

    def run(self, *args: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        done: subprocess.CompletedProcess[str] = self.cluster.ctl("-C", str(self.path), *args, check=check, timeout=120)
        return done

    def deploy(self, text: str, *args: str) -> str:
        """Returns the warnings."""
        self.file.write_text(text)
        return self.run("deploy", *args).stderr


class Repository:
    """Makes a new repository the cluster's infra repository."""

    def __init__(self, cluster: Cluster, host: GitHost, path: pathlib.Path) -> None:
        self.cluster = cluster
        settings = {"git": {"repo": host.create("acme/infra"), "env": {"STAGE": "blue"}}}
        self.checkout = Checkout(host, "acme/infra", path)
        commit = self.checkout.push({"README.md": "infra"})

        assert cluster.api("POST", "/api/v1/deploy", {"cluster": settings}).status == 200
        cluster.ctl("webhooks", "add", "--infra")
        self.hook = cluster.api("GET", "/api/v1/webhooks").json()["webhooks"][0]["id"]
        self.wait(commit)

    def wait(self, commit: str) -> Spec:
        def result() -> Spec | None:
            state = self.cluster.api("GET", "/api/v1/git").json()
            return dict(state) if state["commit"] == commit and not state["busy"] and state["result"] != "deploying" else None

        return dict(wait_for(result, 120, every=0.1))

    def reports(self) -> list[str]:
        return [event["message"] for event in self.cluster.api("GET", "/api/v1/events?since=0&kind=deploy.merged&limit=1000").json()["events"]]

    def push(self, text: str, encrypted: str = "") -> str:
        """Deploys the text as shop's service.toml, and returns the reports in the event log."""
        known = len(self.reports())
        secrets = {"services/shop/secrets.enc.toml": encrypted} if encrypted else {}
        commit = self.checkout.push({"services/shop/service.toml": text, **secrets})
        self.cluster.ctl("webhooks", "test", self.hook)

        state = self.wait(commit)
        assert state["result"] == "deployed", state
        return "\n".join(self.reports()[known:])
