"""People are told of what has failed, by webhooks and Apprise, and an outside monitor gets a heartbeat."""
import json
import os
import shutil
import time

import pytest
from masters import three_masters
from orca import APP, Cluster, wait_for
from servers.git_host import Checkout, GitHost
from servers.hooks import Hooks

pytestmark = pytest.mark.long
FAILS = 'env = { EXIT_AFTER_MS = "1", EXIT_CODE = "3" }'


def job(name):
    return f'[[job]]\nname = "{name}"\nimage = "{APP}"\n{FAILS}\n'


def service(more=""):
    return f'[[service]]\nname = "api"\nimage = "{APP}"\nport = 8080\n{more}\n[service.deploy]\nmin_ready = "1s"\ntimeout = "15s"\n'


def set_alerts(cluster, *lines):
    (cluster.infra / "cluster.toml").write_text("\n".join(['[cluster]\nname = "test"\n[observability.alerts]', *lines, ""]))
    return cluster.ctl("-C", str(cluster.infra), "deploy")


def told(hooks, path="/a"):
    return [one["id"] for one in hooks.json_of(path) if one["state"] == "event"]


def alerts(node):
    return node.api("GET", "/api/v1/alerts").json()


def test_failures_are_told_once(cluster, tmp_path):
    c = cluster
    with Hooks(c.address) as hooks, GitHost() as host:
        def wait_until_told(what):
            return wait_for(lambda: next((one for one in hooks.json_of("/a") if one["id"] == what), None), 60, message=what)
        set_alerts(c, f'webhook = "{hooks.url}/a"', "successful_deploys = true")
        c.deploy("shop", service())
        assert wait_until_told("deployed.shop.api")["text"] == "shop/api was deployed: revision 1"
        assert c.deploy("shop", service(FAILS), check=False).returncode == 1
        assert "rolling back from revision 2 to 1" in wait_until_told("rollback.shop.api")["text"]

        c.deploy("shop", service() + job("report"), "shop/report")
        failed = wait_until_told("job-failed.shop.report")
        assert failed.keys() == {"id", "cluster", "text", "state", "since", "kind"} and failed["kind"] == "job.failed" and "3" in failed["text"]
        for _ in range(2):
            assert c.ctl("job", "run", "shop/report", check=False).returncode
        wait_for(lambda: "2 times since" in c.ctl("alerts", "list").stdout, 30, every=0.2, message="further failures are counted")

        url = host.create("acme/infra")
        Checkout(host, "acme/infra", tmp_path / "infra").push({"services/blog/service.toml": "[[service"}, "a typo")
        c.deploy("built", f'[[service]]\nname = "web"\nport = 8080\n[service.build]\nrepo = "{url}"\n', "built/web", "--no-wait")
        assert "build 1" in wait_until_told("build-failed.built.web")["text"]
        shutil.rmtree(c.infra / "services")
        set_alerts(c, f'webhook = "{hooks.url}/a"', f'[git]\nrepo = "{url}"')
        assert "a typo" in wait_until_told("git-failed")["text"]
        assert told(hooks) == ["deployed.shop.api", "rollback.shop.api", "job-failed.shop.report", "build-failed.built.web", "git-failed"]

        viewer = c.api("POST", "/api/v1/tokens", {"name": "other", "role": "viewer", "projects": ["built"]}).json()["value"]
        assert alerts(c)["notices"] and not c.api("GET", "/api/v1/alerts", token=viewer).json()["notices"]


def test_the_next_leader_goes_on_and_a_minority_sends_no_heartbeat(cluster):
    c = cluster
    with Hooks(c.address) as hooks:
        three = three_masters(c)
        hooks.broken = {"/b", "/beat"}
        set_alerts(c, f'webhook = ["{hooks.url}/a", "{hooks.url}/b"]', f'heartbeat = "{hooks.url}/beat"', 'heartbeat_interval = "1s"')
        c.deploy("shop", job("report"))
        wait_for(lambda: alerts(c)["notices"][0]["error"] and alerts(c)["heartbeat"]["error"], 60, every=0.1)
        listed = c.ctl("alerts", "list").stdout
        assert "webhook 2: HTTP status 500" in listed and "Heartbeat: failing: HTTP status 500" in listed and hooks.url not in listed

        three[0].kill()  # the first master's scheduler has led
        hooks.broken = set()
        wait_for(lambda: told(hooks, "/b") and not alerts(three[1])["notices"], 150, every=0.2, message="the next leader repeats it")
        assert told(hooks, "/a") == told(hooks, "/b") == ["job-failed.shop.report"]
        wait_for(lambda: (beat := alerts(three[1])["heartbeat"])["sent"] and not beat["error"], 30, every=0.2, message="a heartbeat")

        with three[2].frozen("store"):  # two apiservers and schedulers live, and one of them has led
            time.sleep(3)
            beats = len(hooks.of("/beat"))
            time.sleep(5)
            assert len(hooks.of("/beat")) == beats
        wait_for(lambda: len(hooks.of("/beat")) > beats + 1, 60, message="heartbeats with the quorum")
        assert told(hooks, "/a") == ["job-failed.shop.report"]


def test_apprise(cluster):
    c = cluster
    with Hooks(c.address) as hooks:
        def error_with(url):
            c.ctl("secrets", "set", "CHAT", url, "--cluster")
            refused = c.ctl("alerts", "test", check=False)
            assert refused.returncode == 1 and "token-4711" not in refused.stderr
            return refused.stderr
        assert "not installed" not in set_alerts(c, 'apprise = "${secrets.CHAT}"').stderr
        assert "apprise 1: secret CHAT is missing" in c.ctl("alerts", "test", check=False).stderr
        assert "does not accept this URL" in error_with("nosuchservice://token-4711")
        assert "could not connect" in error_with(f"json://{c.address}:9/token-4711")
        hooks.broken = {"/token-4711"}
        assert "apprise 1: HTTP status 500" in error_with(hooks.url.replace("http", "json") + "/token-4711")
        hooks.broken = set()
        c.ctl("alerts", "test")
        c.deploy("shop", job("report"))
        test, failed = wait_for(lambda: len(got := hooks.json_of("/token-4711")) == 2 and got, 60)
        assert (test["message"], test["type"]) == ("[test] this is a test of orca's alerts", "info")
        assert failed["message"].startswith("[test] job shop/report failed") and failed["type"] == "failure"
        assert "token-4711" not in c.logs() + json.dumps(alerts(c))


def test_missing_programs_are_named(tmp_path):
    for folder in ("/usr/bin", "/usr/sbin"):
        for name in set(os.listdir(folder)) - {"apprise", "lego", *os.listdir(tmp_path)}:
            (tmp_path / name).symlink_to(f"{folder}/{name}")
    with Cluster(start=False) as c:
        c.env["PATH"] = str(tmp_path)
        c.start()
        c.ctl("secrets", "set", "CHAT", f"json://{c.address}:9", "--cluster")
        deployed = set_alerts(c, 'apprise = "${secrets.CHAT}"', '[acme]\ndns_provider = "rfc2136"')
        assert "apt-get install apprise" in deployed.stderr and "apt-get install lego" in deployed.stderr
        assert "apprise is not installed on the master n1" in c.ctl("alerts", "list").stdout
        refused = c.ctl("alerts", "test", check=False)
        assert refused.returncode == 1 and "apprise is not installed on the master n1" in refused.stderr
