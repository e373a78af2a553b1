"""The team login in Chromium, over HTTPS and HTTP/2, and a deployer's forms for access and secrets."""
import http.server
import threading

import pytest
from browser import Browser
from certificates import Authority
from orca import wait_for
from test_service_forms import spec
from test_sign_on import Provider
from web_demo import service
from web_page import axe_findings, go, log_in, token_of

FLAGS = ["--ignore-certificate-errors", "--no-proxy-server"]


class AnnsProvider(Provider):
    change = staticmethod(lambda claims: claims)

    def do_GET(self):
        if self.path.startswith("/authorize"):
            self.path += "&user=ann"
        super().do_GET()


@pytest.fixture
def issuer():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), AnnsProvider) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def arrives(b, url):
    """Scripts cannot be evaluated during a navigation."""
    wait_for(lambda: b.call("Target.getTargetInfo")["targetInfo"]["url"].startswith(url), message=url)


def test_a_visitor_logs_in_and_returns_to_the_page(c, issuer, tmp_path):
    c.ctl("secrets", "set", "OIDC", "pass/wörd", "--cluster")
    (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\ndomain = "example.test"\n[oidc]\nissuer = "{issuer}"\nclient_id = "orca"\n'
                                          'client_secret = "${secrets.OIDC}"\ngroups = { ops = "viewer" }\n')
    c.deploy("tools", service("wiki", 'domain = "wiki.test"\nproxy.auth = "team"\nenv.TEXT = "wiki"'))
    ca = Authority(tmp_path / "ca")
    for name in ["orca.example.test", "wiki.test"]:
        chain, key = ca.issue(name)
        assert c.api("PUT", f"/api/v1/certificates/{name}", {"chain": chain, "key": key}).status == 200
    wait_for(lambda: c.get("wiki.test").status == 308)
    ui, wiki = (f"https://{name}:{c.ports['https']}/" for name in ["orca.example.test", "wiki.test"])

    with Browser(tmp_path, flags=[*FLAGS, f"--host-resolver-rules=MAP *.test {c.address}"]) as b:
        b.open(wiki + "headers?a=b")
        b.sees("Log in to orca")
        log_in(b, token_of(c, "viewer", "bob", "-p", "bank"))
        b.sees("You have no access", "project tools")
        assert axe_findings(b) == []
        b.click("Log out")

        b.click("Single sign-on")
        arrives(b, wiki + "headers?a=b")
        b.sees("X-Orca-User: ann")
        assert "cookie" not in b.text().lower() and "referer" not in b.text().lower()
        [cookie] = b.call("Network.getCookies")["cookies"]
        assert (cookie["name"], cookie["httpOnly"], cookie["sameSite"]) == ("__Host-orca-team", True, "Lax")

        b.call("Network.deleteCookies", name=cookie["name"], url=wiki)  # with a session, the login needs no click
        b.open(wiki + "page")
        wait_for(lambda: b.call("Target.getTargetInfo")["targetInfo"]["title"] == "wiki, fetched over h2, echoed")

        b.run("new Promise(opened => { window.socket = new WebSocket('/ws'); socket.onopen = () => opened() })")
        [name] = (token["name"] for token in c.api("GET", "/api/v1/tokens").json()["tokens"] if token["name"].startswith("ann"))
        assert c.api("DELETE", f"/api/v1/tokens/{name}").status == 200
        wait_for(lambda: b.run("socket.readyState === WebSocket.CLOSED"))
        b.open(wiki)
        arrives(b, ui)
        b.sees("Log in to orca")


@pytest.mark.long
def test_a_deployer_stores_secrets_and_requires_the_login(b, c):
    def deploy():
        assert axe_findings(b) == []
        b.click("Review")
        b.click("Deploy")
        wait_for(lambda: not b.run("!!document.querySelector('dialog')"), 90, message="the end of the deploy")

    c.deploy("shop", service("web", 'domain = "shop.test"'))
    log_in(b, token_of(c, "deployer", "dora", "-p", "shop"))
    go(b, "service/shop/web/variables")
    b.click("Add a variable")
    b.fill("dialog [name=name]", "KEY")
    b.fill("dialog [name=value]", "hidden-value")
    b.click_on("[name=secret]")
    deploy()
    assert spec(c, "shop", "web")["env"] == {"KEY": "${secrets.WEB_KEY}"}
    assert c.get("shop.test", "/env?KEY").text.strip() == "hidden-value"

    go(b, "secrets")
    b.click("Replace WEB_KEY")
    b.fill("dialog [name=value]", "second-value")
    b.click("Replace value")
    b.sees("WEB_KEY saved", "by dora")

    go(b, "service/shop/web/settings")
    for field, shown, status in [("auth", "Team login required", 401), ("auth", "No team login", 200), ("preview_auth", "required for previews", 200)]:
        b.click("Edit access")
        b.click_on(f"[name={field}]")
        deploy()
        b.sees(shown)
        c.ctl("-C", str(c.infra), "deploy")  # the unchanged file keeps the edit
        assert c.get("shop.test").status == status
