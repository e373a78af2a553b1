"""Logins that the cluster keeps: used by the nodes that pull, for the project that they are for, and never shown."""
import base64
import http.server
import json
import subprocess
import threading
import types

import pytest
from orca import APP, BIN, Cluster, docker, wait_for
from servers.registry import Registry

SERVICE = '[[service]]\nname = "{}"\nimage = "{}"\nport = 8080\n[service.deploy]\nmin_ready = "0s"\ntimeout = "20s"\n'


def login(cluster, registry, *args, password=None):
    return subprocess.run([str(BIN / "orcactl"), "registry", "login", registry.name, "-u", registry.user, *args], input=(password or registry.password) + "\n", text=True,
                          env=cluster.env, capture_output=True, check=False)


def forget(image):
    docker("rmi", "-f", image, check=False)


@pytest.mark.long
def test_a_login_is_for_its_project(cluster):
    c = cluster
    with Registry() as registry:
        image, other = registry.push("shop/api:1", APP), registry.push("blog/web:1", APP)
        refused = c.deploy("shop", SERVICE.format("api", image), check=False)
        assert refused.returncode == 1 and "auth" in refused.stdout + refused.stderr
        assert login(c, registry, "-p", "shop").returncode == 0
        c.deploy("shop", SERVICE.format("api", image))
        assert len(c.running("shop/api")) == 1
        # Another project has no use of it.
        done = c.deploy("blog", SERVICE.format("web", other), "blog/web", check=False)
        assert done.returncode == 1 and not c.running("blog/web")
        assert login(c, registry).returncode == 0
        c.deploy("blog", SERVICE.format("web", other), "blog/web")
        assert len(c.running("blog/web")) == 1
        listed = json.loads(c.ctl("-o", "json", "registry", "list").stdout)["registries"]
        assert {(r["host"], r["project"], r["username"]) for r in listed} == {(registry.name, "shop", "orca"), (registry.name, None, "orca")}
        assert "(all)" in c.ctl("registry", "list").stdout
        # It is in none of the logs, events and answers, and a new key changes nothing.
        texts = c.logs() + c.api("GET", "/api/v1/events?since=0").text + c.api("GET", "/api/v1/audit").text + json.dumps(listed) + c.api("GET", "/api/v1/secrets").text
        assert registry.password not in texts
        c.ctl("secrets", "rotate-key")
        third = registry.push("shop/api:2", APP)
        c.deploy("shop", SERVICE.format("api", third), "shop/api")
        # After the logout a pull is refused again.
        c.ctl("registry", "logout", registry.name, "-p", "shop")
        c.ctl("registry", "logout", registry.name)
        assert not json.loads(c.ctl("-o", "json", "registry", "list").stdout)["registries"]
        again = c.ctl("registry", "logout", registry.name, check=False)
        assert again.returncode == 1 and "credentials found for" in again.stderr
        fourth = registry.push("shop/api:3", APP)
        assert c.deploy("shop", SERVICE.format("api", fourth), "shop/api", check=False).returncode == 1


def test_a_refused_pull_suggests_importing_the_docker_login(cluster):
    c = cluster
    with Registry() as registry:
        text = SERVICE.format("api", registry.push("shop/api:1", APP))
        assert "orcactl registry import" in c.deploy("shop", text, check=False).stdout

        def run_import(*args):
            return subprocess.run([str(BIN / "orcactl"), "registry", "import", "-p", "shop", *args], text=True, capture_output=True, check=False,
                                  stdin=subprocess.DEVNULL, env={**c.env, "DOCKER_CONFIG": registry.dir.name})

        assert run_import().returncode == 2
        assert run_import("--yes").stdout == f"{registry.name}: credentials saved\n"
        c.deploy("shop", text)
        assert len(c.running("shop/api")) == 1


def test_rejected_credentials_fall_back_to_the_nodes_and_are_reported():
    with Registry() as registry, Cluster(start=False) as c:
        c.env["DOCKER_CONFIG"] = registry.dir.name
        c.start()
        assert login(c, registry, "--no-verify", password="expired").returncode == 0
        c.deploy("shop", SERVICE.format("api", registry.push("shop/api:1", APP)))
        wait_for(lambda: f"credentials for {registry.name} were rejected in a pull on n1" in c.ctl("status").stdout, message="status reports them")

        assert login(c, registry).returncode == 0
        assert "rejected" not in c.ctl("status").stdout


def test_a_neighbour_of_the_same_repository_lends_no_login(cluster):
    c = cluster
    with Registry() as registry:
        released, unreleased = registry.push("shop/api:1", APP), registry.push("shop/api:2", APP)
        assert login(c, registry, "-p", "shop").returncode == 0
        c.deploy("shop", SERVICE.format("api", released))
        refused = c.deploy("blog", SERVICE.format("web", unreleased), "blog/web", check=False)
        assert refused.returncode == 1 and "auth" in refused.stdout + refused.stderr and not c.running("blog/web")


def test_a_moved_tag_is_pulled_anew_by_a_webhook(cluster, tmp_path):
    c = cluster
    with Registry() as registry:
        image = registry.push("shop/api:main", APP)
        assert login(c, registry).returncode == 0
        c.deploy("shop", SERVICE.format("api", image))
        before = c.running("shop/api")[0]["Image"]
        (tmp_path / "Dockerfile").write_text(f"FROM {APP}\nLABEL build=2\n")
        docker("build", "--quiet", "-t", f"{APP}-next", str(tmp_path))
        registry.push("shop/api:main", f"{APP}-next")
        done = c.ctl("webhooks", "add", "--repo", "acme/shop", "--service", "shop/api").stdout
        c.ctl("webhooks", "test", done.split()[1].rstrip(":"))
        wait_for(lambda: [x["Image"] for x in c.running("shop/api")] not in ([], [before]) and len(c.running("shop/api")) == 1, 40)
        assert c.running("shop/api")[0]["Config"]["Labels"]["build"] == "2"
        forget(f"{APP}-next")


def test_bad_logins_are_refused(cluster):
    c = cluster
    for body, word in (({"host": "registry", "username": "a", "password": "b"}, "host"), ({"host": "r.example", "username": "a"}, "password"),
                       ({"host": "r.example", "username": "a", "password": "b", "token": "c"}, "token"), ({"host": 7, "username": "a", "password": "b"}, "host")):
        answer = c.api("POST", "/api/v1/registries", body)
        assert answer.status == 400 and word in answer.json()["error"]
    assert c.api("POST", "/api/v1/registries", {"host": "https://index.docker.io/v1/", "username": "a", "password": "b"}).json()["registry"]["host"] == "docker.io"


class TokenRegistry(http.server.BaseHTTPRequestHandler):
    """Sends clients to a server for tokens, as Docker Hub and ghcr.io do."""

    def do_GET(self):
        login, body = self.headers.get("Authorization", ""), b""
        if self.path.startswith("/token"):
            password = base64.b64decode(login.split()[1]).decode().partition(":")[2]
            status, body = {"right": (200, b'{"token": "t"}'), "outage": (503, b"")}.get(password, (403, b""))
        else:
            status = 200 if login == "Bearer t" else 401
        self.send_response(status)
        self.send_header("WWW-Authenticate", f'Bearer realm="http://{self.headers["Host"]}/token",service="test"')
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.mark.long
def test_a_login_is_tried_first(cluster):
    c = cluster
    with Registry() as real, http.server.HTTPServer((c.address, 0), TokenRegistry) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        by_token = types.SimpleNamespace(name=f"{c.address}:{server.server_port}", user="orca", password="right")
        for registry in (real, by_token):
            refused = login(c, registry, password="wrong-password")
            assert refused.returncode == 1 and "rejected the username or password" in refused.stderr and "wrong-password" not in refused.stderr
            assert registry.name not in c.ctl("registry", "list").stdout
            accepted = login(c, registry)
            assert (accepted.returncode, accepted.stderr) == (0, "")
        assert login(c, real, "--no-verify", password="wrong-password").returncode == 0
        unknown = login(c, by_token, password="outage")
        assert unknown.returncode == 0 and "failed to verify the credentials" in unknown.stderr
        server.shutdown()
    unreachable = login(c, real, "-p", "shop")
    assert unreachable.returncode == 0 and "failed to verify the credentials" in unreachable.stderr and "shop" in c.ctl("registry", "list").stdout


@pytest.mark.main("services/registries")
@pytest.mark.sanitized
def test_newer_versions_in_the_range_are_rolled_out(cluster):
    c = cluster
    with Registry() as registry:
        first = registry.push("shop/api:1.0.0", APP)
        spec = SERVICE.format("api", first) + '[service.update]\nmatch = "1.x"\ninterval = "5s"\n'
        c.deploy("shop", spec, "--no-wait")
        # Without a login neither the node nor the master gets anything, and the events say so once.
        [failed] = wait_for(lambda: [e for e in c.api("GET", "/api/v1/events?since=0&kind=service.update_failed").json()["events"]], 30)
        assert "orcactl registry login" in failed["message"]
        wait_for(lambda: c.service("api")["service"]["status"] == "failed", 30)  # else the last try races with the login
        assert login(c, registry, "-p", "shop").returncode == 0
        c.deploy("shop", spec)
        newest = registry.push("shop/api:1.10.0", APP)
        for other in ("1.9.0", "2.0.0", "1.11.0-rc1", "latest"):
            registry.push(f"shop/api:{other}", APP)
        wait_for(lambda: c.service("api")["spec"]["image"] == newest and len(c.running("shop/api")) == 1 and c.service("api")["service"]["status"] == "running", 60)
        [event] = c.api("GET", "/api/v1/events?since=0&kind=service.updated").json()["events"]
        assert event["message"] == f"from {first} to {newest}"
        # The file still names the first version: a deploy leaves the newer one.
        assert "Nothing to change" in c.deploy("shop", spec).stdout
        assert c.service("api")["spec"]["image"] == newest
