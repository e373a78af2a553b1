"""The tabs of a service, as people use them."""
import os
import shutil
import socket

import pytest
from orca import Loop, wait_for
from servers.dns import A, Dns
from servers.git_host import Checkout, GitHost
from web_demo import service
from web_page import HOSTILE, axe_findings, editor_shows, editor_text, go, log_in

pytestmark = pytest.mark.long


def deploy(c, project, text, *options, check=True):
    return c.deploy(project, text, "-p", project, *options, check=check, timeout=200)


def review_and_deploy(b, *shown):
    b.click("Review")
    b.sees("[[service]]", *shown)
    assert axe_findings(b) == []
    b.click("Deploy")
    wait_for(lambda: not b.run("!!document.querySelector('dialog')"), 60, message="the end of the deploy")


def test_an_empty_cluster_offers_the_first_step(b, c):
    log_in(b, c.token())
    b.sees("Deploy your first application")
    b.click("New application")
    wait_for(lambda: b.run("location.hash === '#/new' && document.querySelector('h1')?.innerText") not in (False, None, "Not found"))


@pytest.mark.parametrize("automatic", ["true", "false"])
def test_a_failed_deploy_is_understood_and_rolled_back(b, c, automatic):
    project = f"back-{automatic}"

    def version(env):
        return service("web", f'domain = "{project}.test"\nenv = {{ {env} }}', deploy=f", auto_rollback = {automatic}")

    deploy(c, project, version('TEXT = "good"'))
    with Loop(c, f"{project}.test", pause=0.1):
        assert deploy(c, project, version('TEXT = "bad", EXIT_AFTER_MS = "1", EXIT_CODE = "3", START_DELAY_MS = "5000"'), check=False).returncode == 1
    log_in(b, c.token())
    b.click_on(".problems a", f"{project}/web")
    b.sees("Revision 2 failed to deploy", "crash-looping", "Recent output", "bad starting")
    b.click("View changes")
    b.sees("Deploy failed", "exit code 3", "Changes from revision 1", '-TEXT = "good"', '+EXIT_CODE = "3"', "of which 0 failed")
    b.click("Roll back to revision 1")
    b.sees(f"Roll back {project}/web to revision 1?")
    b.click("Roll back")
    b.sees("Rollback")
    wait_for(lambda: b.run("document.querySelector('.page-header .badge').innerText") == "running", 60)
    assert b.clicks == 4
    assert c.get(f"{project}.test").text == "good\n"
    assert c.api("GET", f"/api/v1/services/web?project={project}").json()["spec"]["env"] == {"TEXT": "good"}


def test_variables_and_secrets(b, c):
    deploy(c, "vars", service("app", 'domain = "vars.test"\nenv = { OLD = "1" }'))
    log_in(b, c.token())
    go(b, "service/vars/app/variables")
    b.click("Add a variable")
    b.fill("[name=name]", "PASSWORD")
    b.fill("[name=value]", "tell-nobody")
    b.click_on("[name=secret]")
    review_and_deploy(b, '+PASSWORD = "${secrets.PASSWORD}"')
    assert c.get("vars.test", "/env?PASSWORD").text.strip() == "tell-nobody"
    assert "tell-nobody" not in c.api("GET", "/api/v1/services/app").text + b.text()

    b.click("Paste .env")
    b.fill("[name=variables]", "A=1\nnonsense")
    b.click("Continue")
    b.sees(".env:2: expected NAME=VALUE")
    b.errors[:] = [error for error in b.errors if "/env-file/parse" not in error]
    b.fill("[name=variables]", "# a comment\nexport A=1 # one\nB=\"two # words\\n\"\nC='$x'")
    b.click("Continue")
    review_and_deploy(b, '+A = "1"')
    b.sees("two # words")
    b.click("Remove OLD")
    review_and_deploy(b, '-OLD = "1"')
    assert c.service("app")["spec"]["env"] == {"PASSWORD": "${secrets.PASSWORD}", "A": "1", "B": "two # words\n", "C": "$x"}

    b.click("Set PASSWORD")
    b.fill("[name=value]", "another")
    b.click("Set")
    b.click("Restart with the new values", timeout=20)
    wait_for(lambda: c.get("vars.test", "/env?PASSWORD").text.strip() == "another", 60)


def test_domains_with_their_dns(b, c):
    with Dns(c.address) as dns:
        dns.records["here.test", A] = dns.records["orca-check.wild.test", A] = [socket.inet_aton(c.address)]
        dns.records["away.test", A] = [socket.inet_aton(c.address), socket.inet_aton("192.0.2.7")]
        (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[acme]\nresolver = "{dns.server}"\n')
        c.write("names", service("site", 'domains = ["here.test", "away.test", "*.wild.test"]'))
        c.ctl("-C", str(c.infra), "deploy", timeout=200, check=False)
        states = {name: c.api("GET", f"/api/v1/certificates/{name}/dns").json()["state"] for name in ("here.test", "away.test", "*.wild.test")}
        assert states == {"here.test": "ok", "away.test": "elsewhere", "*.wild.test": "ok"}
        assert c.api("GET", "/api/v1/certificates/other.test/dns").status == 404  # it is no resolver for any name
        log_in(b, c.token())
        go(b, "service/names/site/domains")
        b.sees("points here", "Resolves to 192.0.2.7, which is not a known node address", "[acme] email is not set")
        assert b.run("document.querySelector('[aria-label=\"Open here.test\"]').href") == "http://here.test:8080/"
        b.click("Add a domain")
        b.fill("[name=domain]", "https://New.test/")
        review_and_deploy(b, "new.test")
        b.sees("no record", f"add an A record for new.test with a node's public IP address, such as {c.address}")
        assert c.get("new.test").status == 200
        dns.records["new.test", A] = [socket.inet_aton(c.address)]
        b.click("Check again: new.test")
        wait_for(lambda: "no record" not in b.text())
        b.click("Remove away.test")
        review_and_deploy(b, "away.test")
        assert c.service("site")["spec"]["domains"] == ["here.test", "*.wild.test", "new.test"]
        go(b, "services")
        b.errors[:] = [error for error in b.errors if "status of 404" not in error or "away.test" not in error]  # asked for while it was removed


def test_logs_requests_graphs_and_scaling(b, c):
    deploy(c, "talk", service("talker", 'domain = "talk.test"\nenv = { LOG_LINES = "600", LOG_LEN = "30" }'))
    c.get("talk.test", "/wanted")
    c.get("talk.test", "/other")
    log_in(b, c.token())
    go(b, "service/talk/talker/logs")
    b.sees("00000599", "live")
    assert "00000007" not in b.text()
    b.fill("[type=search]", "00000007")  # older than what is shown at first
    b.sees("1 line\n", "00000007")
    b.click("Requests")
    b.sees("talk.test/other")
    b.fill("[type=search]", "wanted")
    wait_for(lambda: "GET talk.test/wanted" in b.text() and "/other" not in b.text())
    b.click("Metrics")
    wait_for(lambda: "deploys: r1" in b.run("document.querySelector('.plot')?.ariaLabel ?? ''"), 60, 0.5)
    b.click_on(".tabs a", "Overview")
    b.click("Scale")
    b.fill("[name=replicas]", "2")
    review_and_deploy(b, "replicas = 2")
    b.sees("2 of 2 ready")
    b.click("Delete")
    b.sees("Delete service talk/talker?")
    b.press("Enter")
    assert c.service("talker")["service"]["replicas"] == 2  # not without its name
    b.fill("#typed-name", "talker")
    b.press("Enter")
    wait_for(lambda: c.api("GET", "/api/v1/services/talker").status == 404)
    b.sees("talk/talker deleted")
    b.errors[:] = [error for error in b.errors if "status of 404" not in error]


def test_builds_with_their_commits_and_logs(b, c, tmp_path):
    with GitHost() as host:
        url = host.create("acme/shop")
        repo = Checkout(host, "acme/shop", tmp_path / "shop")
        shutil.copy("/bin/busybox", tmp_path / "shop/busybox")
        commit = repo.push({"Dockerfile": f'FROM scratch\nLABEL test={os.getpid()}\nCOPY busybox /busybox\nENTRYPOINT ["/busybox", "sleep", "1000"]\n'}, HOSTILE)
        deploy(c, "made", f'[[service]]\nname = "built"\nstop_signal = "KILL"\ndeploy = {{ min_ready = "0s" }}\nbuild = {{ repo = "{url}" }}\n')
        log_in(b, c.token())
        go(b, "service/made/built/deployments")
        b.sees(HOSTILE, commit[:7], "running now")
        b.click_on("li:has(.tag) .deployment-title")
        b.sees("Logs for build 1", "Successfully built")
        go(b, "deploy/made/built")
        editor_shows(b, "[service.build]")
        assert c.service("built")["spec"]["image"] and "image =" not in editor_text(b)
        go(b, "service/made/built/deployments")
        repo.push({"Dockerfile": "FROM scratch\nCOPY nothing /\n"}, "break it")
        b.click("Build and deploy")
        b.sees("break it", "Build failed\n", "Logs for build 2", timeout=60)
        go(b, "builds")
        b.click("Log: Build 1 of made/built")
        b.sees("Successfully built", "break it")
        assert axe_findings(b) == []
