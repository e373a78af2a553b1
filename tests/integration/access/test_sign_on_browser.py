"""Single sign-on as people use it: headless Chromium, and the provider `oidc-provider` of npm."""
import os
import shutil
import subprocess

import pytest
from browser import Browser
from orca import BIN, ROOT, Cluster, wait_for

SECRET = "with+plus/and%41"

pytestmark = pytest.mark.long


@pytest.fixture
def cluster():
    subprocess.run(["make", "-s", "web", f"B={os.path.relpath(BIN.parent, ROOT)}"], cwd=ROOT, check=True, timeout=300)
    with Cluster() as c:
        c.url = f"http://{c.address}:{c.ports['api']}/"
        yield c


@pytest.fixture
def issuer(cluster, tmp_path):
    folder = shutil.copytree(ROOT / "tests/lib/oidc-provider", tmp_path / "provider")
    subprocess.run(["npm", "ci", "--ignore-scripts", "--loglevel=error"], cwd=folder, check=True, timeout=300)
    env = {**os.environ, "CLIENT_SECRET": SECRET, "REDIRECT_URI": cluster.url + "api/v1/session/callback"}
    with open(tmp_path / "said", "w") as said, subprocess.Popen(["node", "provider.mjs"], cwd=folder, env=env, stdout=said) as provider:
        try:
            yield wait_for(lambda: [line[7:] for line in (tmp_path / "said").read_text().splitlines() if line.startswith("issuer ")], 30)[0]
        finally:
            provider.kill()


def test_a_person_logs_in_and_out(cluster, issuer):
    c = cluster
    c.ctl("secrets", "set", "OIDC_SECRET", SECRET, "--all-projects")

    def configure(more):
        (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[oidc]\nissuer = "{issuer}"\nclient_id = "orca"\n'
                                              f'client_secret = "${{secrets.OIDC_SECRET}}"\ngroups = {{ ops = "admin", "*" = "viewer" }}\n{more}\n')
        c.ctl("-C", str(c.infra), "deploy")

    def ask_session(cookie):
        return c.api("GET", "/api/v1/session", token=None, headers={"Cookie": cookie}).status

    configure("")
    with Browser(c.dir) as b:
        b.open(c.url)
        b.sees("Single sign-on")
        b.click("Single sign-on")
        b.sees("Sign-in")
        b.fill("[name=login]", "ann")
        b.fill("[name=password]", "any")
        b.press("Enter")
        b.sees("Continue")
        b.click("Continue")
        b.sees("Log out", "ann-", "(viewer)")
        [cookie] = (f"orca={one['value']}" for one in b.call("Network.getCookies")["cookies"] if one["name"] == "orca")
        assert ask_session(cookie) == 200
        b.click("Log out")
        b.sees("Single sign-on")
        assert ask_session(cookie) == 401

        configure('scopes = ["profile", "teams"]')
        b.click("Single sign-on")
        b.sees("Continue")
        b.click("Continue")
        b.sees("Log out", "ann-", "(admin)")
        assert ask_session(cookie) == 401
        assert all(url.startswith((c.url, issuer, "about:", "data:")) for url in b.requests), b.requests
