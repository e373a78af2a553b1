"""`status`, `doctor` and alerts warn before the CA, an API token in use, or registry credentials expire."""
import json
import subprocess

import pytest
from orca import BIN, Cluster, wait_for

pytestmark = pytest.mark.long  # alerts begin 30 s after a start


def alerts(c):
    return {alert["id"] for alert in c.api("GET", "/api/v1/alerts").json()["alerts"]}


def test_the_ca_in_the_state_is_reported_months_ahead():
    with Cluster(start=False) as c:
        keys = c.run / "keys"
        short = subprocess.run(["openssl", "x509", "-in", keys / "ca.pem", "-signkey", keys / "apiserver/ca.key", "-days", "100"], capture_output=True, check=True).stdout
        (keys / "ca.pem").chmod(0o644)
        (keys / "ca.pem").write_bytes(short)
        c.start()

        status = c.ctl("status").stdout
        assert "the cluster's CA expires on " in status and "orcactl keys rotate-ca" in status
        assert "the cluster's CA expires on " in c.ctl("doctor", check=False).stdout
        wait_for(lambda: "ca-expires.cluster" in alerts(c), 60, every=0.2, message="an alert")

        c.ctl("keys", "rotate-ca", "--yes")
        (keys / "ca.pem").chmod(0o644)
        (keys / "ca.pem").write_bytes(short)  # as on another master
        assert "CA expires" not in c.ctl("status").stdout
        assert "the cluster's CA expires in 36" in c.ctl("doctor", check=False).stdout
        wait_for(lambda: "ca-expires.cluster" not in alerts(c), message="the alert has ended")


def test_tokens_in_use_and_registry_credentials_are_reported():
    def summary(token=""):
        return c.api("GET", "/api/v1/status", token=token).text

    def create(name, project):
        return c.api("POST", "/api/v1/tokens", {"name": name, "role": "deployer", "projects": [project], "expires": "100h"}).json()["value"]

    def login(host, *args):
        return subprocess.run([BIN / "orcactl", "registry", "login", host, "-u", "AWS", "--no-verify", *args], input="secret\n", text=True, env=c.env, capture_output=True, check=True)

    with Cluster() as c:
        used, other = create("used", "shop"), create("unused", "blog")
        summary(used)
        wait_for(lambda: "API token used expires on " in summary(), 90, every=0.2, message="the token's use is stored")
        assert "orcactl token rm used" in c.ctl("status").stdout, "it is listed below the summary, which has room for few findings"
        assert "unused" not in summary() and "API token used" in summary(used) and "API token used" not in summary(other)

        assert "temporary passwords" in login("123456789012.dkr.ecr.eu-west-1.amazonaws.com").stderr
        assert json.loads(c.ctl("registry", "list", "-o", "json").stdout)["registries"][0]["expires"]
        assert "amazonaws" not in summary()

        login("registry.test", "-p", "shop", "--expires", "1s")
        wait_for(lambda: "the credentials for registry.test in project shop expired" in summary(), message="status reports them")
        assert "registry.test" not in summary(other)
        wait_for(lambda: "registry-credentials.shop.registry.test" in alerts(c), 60, every=0.2, message="an alert")
