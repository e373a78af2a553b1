"""Certificates by challenges other than http-01, which test_https.py has, and what is checked before the first order."""
import socket
import ssl

import pytest
from orca import APP, Cluster, wait_for
from servers.pebble import Pebble


def service(name, domain):
    return f'[[service]]\nname = "{name}"\nimage = "{APP}"\nport = 8080\ndomain = "{domain}"\n[service.deploy]\nmin_ready = "0s"\n'


def states(cluster):
    return {one["name"]: one["state"] for one in cluster.api("GET", "/api/v1/certificates").json()["certificates"]}


def test_tls_alpn_01_needs_no_port_for_http():
    with Cluster() as c, Pebble(c, http_port=1) as acme:  # nothing listens at port 1
        (c.infra / "cluster.toml").write_text(acme.settings('challenge = "tls-alpn-01"'))
        c.deploy("shop", service("a", "a.test") + service("b", "b.test"))
        wait_for(lambda: states(c) == {"a.test": "valid", "b.test": "valid"}, 30, message="two certificates")
        assert explained(c, "a.test")["checks"] == [{"check": "port", "level": "ok", "text": f"port 443 on {c.address} reaches this cluster"}]
        context = ssl.create_default_context(cadata=acme.root())
        context.set_alpn_protocols(["acme-tls/1"])  # no order is open: it is a protocol like any other unknown one

        def protocol():
            with socket.create_connection((c.address, c.ports["https"]), timeout=5) as raw, context.wrap_socket(raw, server_hostname="b.test") as tls:
                return tls.version(), tls.selected_alpn_protocol()

        wait_for(lambda: protocol() == ("TLSv1.3", None), 5, message="the second certificate in the proxy")


def explained(cluster, name):
    return cluster.api("GET", f"/api/v1/certificates/{name}").json()


@pytest.mark.long
def test_what_would_fail_is_found_before_an_order():
    with Cluster() as c, Pebble(c) as acme:
        acme.dns("set-default-ipv4", ip="")
        acme.dns("add-a", host="there.test.", addresses=[c.address])
        acme.dns("add-a", host="other.test.", addresses=["127.0.0.1"])
        (c.infra / "cluster.toml").write_text(acme.settings())
        c.deploy("shop", service("a", "gone.test") + service("b", "there.test") + service("c", "other.test"))
        wait_for(lambda: states(c) == {"gone.test": "failed", "there.test": "valid", "other.test": "failed"}, 30, message="one certificate, two reasons")
        assert explained(c, "there.test")["checks"] == [{"check": "port", "level": "ok", "text": f"port 80 on {c.address} reaches this cluster"}]
        gone, other = explained(c, "gone.test"), explained(c, "other.test")
        assert "no DNS record" in gone["error"] and gone["failures"] == 0 and gone["checks"][0]["level"] == "wrong"
        assert "unreachable from other hosts" in other["error"]
        shown = c.ctl("cert", "explain", "gone.test").stdout
        assert "create an A or AAAA record" in shown and "retry        in " in shown, shown
        acme.dns("add-a", host="gone.test.", addresses=[c.address])
        wait_for(lambda: states(c)["gone.test"] == "valid", 45, message="the next try")
        kinds = [one["kind"] for one in c.api("GET", "/api/v1/events?kind=certificate.failed").json()["events"]]
        assert len(kinds) == 2, kinds  # one for each cause, not for each try


@pytest.mark.sanitized
def test_an_account_of_the_authority():
    key = "zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W"
    with Cluster() as c, Pebble(c, account_keys={"kid-1": key}) as acme:
        (c.infra / "cluster.toml").write_text(acme.settings())
        c.deploy("shop", service("a", "a.test"))
        wait_for(lambda: "externalAccount" in explained(c, "a.test")["error"], 20, message="the authority's refusal")
        assert "eab_key_id" in explained(c, "a.test")["advice"]
        (c.infra / "cluster.toml").write_text(acme.settings('eab_key_id = "kid-1"', 'eab_hmac_key = "${secrets.ACME_KEY}"'))
        c.deploy("shop", service("b", "b.test"))
        wait_for(lambda: "secret ACME_KEY is missing" in explained(c, "b.test")["error"], 20, message="a reason")
        c.ctl("secrets", "set", "ACME_KEY", key, "--all-projects")
        assert "no certificate was ordered" in c.ctl("cert", "retry", "other.test", check=False).stderr
        assert "Ordering a certificate for b.test" in c.ctl("cert", "retry", "b.test").stdout
        wait_for(lambda: states(c)["b.test"] == "valid", 20, message="a certificate")
        assert key not in c.logs() and key not in c.ctl("events", "--tail", "100").stdout
        (c.infra / "cluster.toml").write_text(acme.settings('eab_key_id = "kid-1"', f'eab_hmac_key = "{key}"'))
        refused = c.ctl("-C", str(c.infra), "deploy", check=False)
        assert refused.returncode and "must be a secret" in refused.stderr and key not in refused.stderr
