"""A deploy has one result, moves domains without a gap, and returns as a whole when it is atomic."""
import json
import subprocess

import pytest
from masters import three_masters
from orca import APP, BIN, Loop, wait_for
from servers.git_host import Checkout, GitHost
from servers.hooks import Hooks

pytestmark = pytest.mark.long
CRASHES = {"EXIT_AFTER_MS": "1", "START_DELAY_MS": "60000"}  # it never listens
SLOW = {"START_DELAY_MS": "1500"}


def service(name, *domains, text=None, env=None, more="", deploy=""):
    pairs = ", ".join(f'{key} = "{value}"' for key, value in {"TEXT": text or name, **(env or {})}.items())
    names = f"domains = {json.dumps(domains)}\n" if domains else ""
    return f'[[service]]\nname = "{name}"\nimage = "{APP}"\nport = 8080\n{names}env = {{ {pairs} }}\n{more}\n[service.deploy]\nmin_ready = "0s"\n{deploy}\n'


def records(cluster, token=""):
    return cluster.api("GET", "/api/v1/deploys", token=token).json()["deploys"]


def results(record):
    return {one["service"]: one["result"] for one in record["services"]}


def states(cluster):
    return {one["name"]: one["status"] for one in cluster.api("GET", "/api/v1/status").json()["services"]}


def answer(cluster, host, path="/"):
    return cluster.get(host, path).text.split()[0]


def start(cluster, *args):
    return subprocess.Popen([str(BIN / "orcactl"), "-C", str(cluster.infra), *args], env=cluster.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def test_a_domain_moves_without_a_gap(cluster):
    c = cluster
    c.deploy("shop", service("old", "m.test", "old.test") + service("new", "new.test"))
    with Loop(c, "m.test") as moved:
        c.deploy("shop", service("old", "old.test") + service("new", "new.test", "m.test", env=SLOW))
        assert answer(c, "m.test") == "new"
        with Loop(c, "old.test") as other:  # an exchange
            c.deploy("shop", service("old", "m.test", env=SLOW) + service("new", "new.test", "old.test"))
        assert (answer(c, "m.test"), answer(c, "old.test")) == ("old", "new")
    assert moved.ok and not moved.failed and not other.failed
    counted = wait_for(lambda: (record := records(c)[0])["requests"] and record)
    assert counted["failed_requests"] == 0 and counted["result"] == "succeeded"


def test_a_domain_stays_when_its_receiver_fails(cluster):
    c = cluster
    c.deploy("shop", service("old", "m.test", "old.test") + service("new", "new.test"))
    with Loop(c, "m.test") as moved:
        failed = c.deploy("shop", service("old", "old.test") + service("new", "new.test", "m.test", env=CRASHES), check=False)
        assert failed.returncode == 1 and c.get("m.test").status == 200 and "m.test is routed to shop/old" in failed.stdout
        c.kill("apiserver")
        wait_for(lambda: c.ctl("status", check=False).stdout.count("shop") > 1, 30, every=0.2)
        c.deploy("shop", service("old", "old.test") + service("new", "new.test", "m.test"))
        assert answer(c, "m.test") == "new"
    assert not moved.failed


def test_a_renamed_service_serves_until_its_successor_does(cluster):
    c = cluster
    c.deploy("shop", service("old", "m.test"))
    with Loop(c, "m.test") as moved:
        assert c.deploy("shop", service("new", "m.test", env=CRASHES), "--prune", "-y", check=False).returncode == 1
        assert c.get("m.test").status == 200 and answer(c, "m.test") == "old"
        c.deploy("shop", service("new", "m.test", env=SLOW))
        assert answer(c, "m.test") == "new" and list(states(c)) == ["new"]
    assert not moved.failed


def test_a_path_moves_between_services_with_several_domains(cluster):
    c = cluster
    c.deploy("shop", service("old", "a.test", "b.test", more='routes = ["/", "/x/*"]'))
    with Loop(c, "b.test") as moved, Loop(c, "a.test") as kept:
        c.deploy("shop", service("old", "a.test", more='routes = ["/", "/x/*"]') + service("new", "b.test", env=SLOW, more='routes = ["/"]'))
    assert not moved.failed and not kept.failed
    assert answer(c, "b.test") == "new" and c.get("b.test", "/x/1").status == 404


def test_a_sleeping_service_does_not_hide_a_failure(cluster):
    c = cluster
    sleeps = 'replicas = "auto"\nscale = { min = 0, max = 1, wake = true, cooldown = "1s" }'
    c.deploy("shop", service("web", "web.test", more=sleeps))
    for _ in range(2):  # the second deploy tries the same revision again
        wait_for(lambda: not c.running("shop/web"), 60, every=0.2)
        assert c.deploy("shop", service("web", "web.test", env=CRASHES, more=sleeps), check=False).returncode == 1
    wait_for(lambda: not c.running("shop/web"), 60, every=0.2)
    assert states(c) == {"web": "rolled_back"} and "Healthy:" not in c.ctl("status", check=False).stdout
    assert answer(c, "web.test") == "web"
    assert [record["result"] for record in records(c)] == ["failed", "failed", "succeeded"]


def test_records_and_waiting_verbs(cluster):
    c = cluster
    c.ctl("secrets", "set", "KEY", "value-4711", "-p", "shop")
    c.write("blog", service("notes"))
    c.deploy("shop", service("web", "web.test"))
    c.deploy("shop", service("web", "web.test", env={"KEY": "${secrets.KEY}", "PLAIN": "plain-4711"}))
    second, first = records(c)
    assert results(first) == {"blog/notes": "succeeded", "shop/web": "succeeded"} and first["by"] == "admin"
    assert [(one["service"], one["changes"]) for one in second["services"]] == [("shop/web", "env.KEY, env.PLAIN")]
    shown = c.ctl("deploys").stdout + c.ctl("deploys", second["id"]).stdout
    assert first["id"] in shown and "env.KEY" in shown and "4711" not in shown + json.dumps(second)
    assert second["id"] not in c.ctl("deploys", "--service", "blog/notes").stdout
    viewer = c.api("POST", "/api/v1/tokens", {"name": "other", "role": "viewer", "projects": ["blog"]}).json()["value"]
    assert [results(record) for record in records(c, viewer)] == [{"blog/notes": "succeeded"}]
    assert c.api("GET", f"/api/v1/deploys/{second['id']}", token=viewer).status == 404

    before = c.running("shop/web")[0]["Id"]
    c.ctl("restart", "web", "--wait")
    assert [one["Id"] for one in c.running("shop/web")] != [before] and states(c)["web"] == "running"
    assert c.deploy("shop", service("web", "web.test", env=CRASHES), check=False).returncode == 1
    assert json.loads(c.ctl("rollback", "web", "1", "--wait", "-o", "json").stdout)["result"] == "succeeded"
    failed = c.ctl("rollback", "web", "3", "--wait", check=False)
    assert failed.returncode == 1 and "rolled back" in failed.stdout
    assert [(record["kind"], record["result"]) for record in records(c)[:4]] == [("rollback", "failed"), ("rollback", "succeeded"), ("deploy", "failed"), ("restart", "succeeded")]
    assert c.ctl("deploys", records(c)[0]["id"], "--wait", check=False).returncode == 1

    for overtake, state in ((lambda: c.deploy("shop", service("web", "web.test")), "superseded"), (lambda: c.ctl("rm", "--purge", "-y", "web"), "removed")):
        c.write("shop", service("web", "web.test", env={"START_DELAY_MS": "600000"}))
        with start(c, "deploy") as slow:
            wait_for(lambda: records(c)[0]["state"] == "running")
            overtake()
            assert f"shop/web: {state}" in slow.communicate(timeout=60)[0] and slow.returncode == 1
    assert [record["result"] for record in records(c)[:3]] == ["superseded", "succeeded", "superseded"]


def test_an_atomic_deploy_returns_all_its_services(cluster):
    c = cluster
    data = 'volumes = ["data:/data"]'
    with Hooks(c.address) as hooks:
        c.deploy("shop", service("web", "web.test", "m.test") + service("api") + service("gone", "gone.test") + service("db", more=data))
        (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[observability.alerts]\nwebhook = "{hooks.url}/a"\nsuccessful_deploys = true\n')
        c.ctl("-C", str(c.infra), "deploy")
        with Loop(c, "m.test") as moved, Loop(c, "gone.test") as removed:
            failed = c.deploy("shop", service("web", "web.test", text="web2", more="replicas = 2") + service("api", env=CRASHES) + service("fresh", "m.test") + service("db", text="db2", more=data),
                              "--atomic", "--prune", "-y", check=False)
        assert failed.returncode == 1 and not moved.failed and not removed.failed
        assert "shop/db: volume data keeps any data that containers of revision 2 wrote" in failed.stdout
        assert states(c) == dict.fromkeys(("api", "db", "gone", "web"), "running")
        assert (answer(c, "web.test"), answer(c, "m.test"), len(c.running("shop/web"))) == ("web", "web", 1)
        assert results(records(c)[0]) == {"shop/api": "failed", **dict.fromkeys(("shop/web", "shop/fresh", "shop/db", "shop/gone"), "returned")}
        c.deploy("shop", service("web", "web.test", "m.test", text="web3") + service("api") + service("db", more=data), "--atomic", "--prune", "-y")
        assert "gone" not in states(c)
        wait_for(lambda: any(one["id"] == "deployed.shop.web" for one in hooks.json_of("/a")), 30)
        assert [one["id"] for one in hooks.json_of("/a") if one["state"] == "event"] == ["rollback.shop.api", "deployed.shop.web"]


def test_the_next_leader_ends_a_deploy(cluster):
    c = cluster
    three = three_masters(c)
    on_second = '[service.placement]\nnode = "m2"'
    c.deploy("shop", service("web", more=on_second) + service("api", more=on_second))
    c.deploy("shop", service("web", text="web2", more=on_second) + service("api", env=CRASHES, more=on_second), "--atomic", "--no-wait")
    three[0].kill()
    record = wait_for(lambda: (newest := records(three[1])[0])["state"] == "ended" and newest, 150, every=0.3)
    assert results(record) == {"shop/web": "returned", "shop/api": "failed"}


def test_a_push_changes_only_what_it_changes(cluster, tmp_path):
    c = cluster

    def push(files):
        commit = repo.push(files)
        c.ctl("webhooks", "test", hook)
        return wait_for(lambda: (s := c.api("GET", "/api/v1/git").json())["commit"] == commit and not s["busy"] and s["result"] != "deploying" and s, 90, every=0.1)

    with GitHost() as host:
        settings = f'[cluster]\nname = "test"\n[git]\nrepo = "{host.create("acme/infra")}"\n'
        repo = Checkout(host, "acme/infra", tmp_path / "infra")
        (c.infra / "cluster.toml").write_text(settings)
        c.ctl("-C", str(c.infra), "deploy")
        c.ctl("webhooks", "add", "--infra")
        hook = c.api("GET", "/api/v1/webhooks").json()["webhooks"][0]["id"]
        push({"cluster.toml": settings, "services/shop/service.toml": service("web", "web.test", text="good"), "services/base/service.toml": service("c") + service("d")})
        bad = push({"services/shop/service.toml": service("web", "web.test", text="bad")})
        c.ctl("rollback", "shop/web")
        c.ctl("stop", "base/c")
        wait_for(lambda: states(c) == {"web": "running", "c": "stopped", "d": "running"})
        assert push({"README.md": "hello"})["result"] == "deployed"
        assert push({"services/base/service.toml": service("c") + service("d", text="other")})["result"] == "deployed"
        assert answer(c, "web.test") == "good" and states(c)["c"] == "stopped"
        assert [(r["commit"], list(results(r))) for r in records(c) if r["by"] == "git"][1] == (bad["commit"], ["shop/web"])
        drift = c.ctl("drift").stdout
        assert "~ shop/web" in drift and "base/c" in drift
        c.ctl("git", "deploy")
        assert answer(c, "web.test") == "bad" and states(c)["c"] == "running"

        # A later commit neither repeats a failure nor hides it.
        assert push({"services/base/service.toml": service("c") + service("d", env=CRASHES)})["result"] == "failed"
        count = len(records(c))
        assert "base/d failed in an earlier commit" in push({"README.md": "again"})["message"] and len(records(c)) == count
        # What an atomic push has returned is deployed with the commit that repairs it.
        failed = push({"cluster.toml": settings + "atomic = true\n", "services/shop/service.toml": service("web", "web.test", text="next"),
                       "services/base/service.toml": service("c", env=CRASHES) + service("d")})
        assert failed["result"] == "failed" and "base/c" in failed["message"] and answer(c, "web.test") == "bad"
        assert push({"services/base/service.toml": service("c") + service("d")})["result"] == "deployed" and answer(c, "web.test") == "next"


def test_the_file_wins_over_a_label_and_plans_are_true(cluster):
    c = cluster

    def labels():
        return c.api("GET", "/api/v1/cluster/nodes").json()["nodes"][0]["labels"]

    (c.infra / "cluster.toml").write_text('[cluster]\nname = "test"\n[[node]]\nname = "n1"\nlabels = { disk = "ssd" }\n')
    c.write("shop", service("db", more='volumes = ["data:/data"]'))
    assert "stops first" not in c.ctl("-C", str(c.infra), "plan").stdout
    c.ctl("-C", str(c.infra), "deploy")
    c.ctl("node", "label", "n1", "disk=hdd", "own=yes")
    c.write("shop", service("db", text="other", more='volumes = ["data:/data"]'))
    plan = c.ctl("-C", str(c.infra), "plan").stdout
    assert "stops first" in plan and "replicas" not in plan and '+node n1: label disk = "ssd"' in plan
    c.ctl("-C", str(c.infra), "deploy")
    assert labels() == {"disk": "ssd", "own": "yes"}
    refused = c.ctl("node", "label", "n1", "disk-", check=False)
    assert refused.returncode == 1 and "cluster.toml sets the label disk" in refused.stderr
