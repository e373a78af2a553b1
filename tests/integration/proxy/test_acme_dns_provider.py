"""Wildcard certificates through lego, with pebble and a real DNS server."""
import base64
import glob
import os
import socket
import ssl

import pytest
from orca import APP, Cluster, wait_for
from servers.knot import Knot
from servers.pebble import Pebble

pytestmark = pytest.mark.long
TXT = 16
WILDCARD = "*.shop.test"


def service(name, domain):
    return f'[[service]]\nname = "{name}"\nimage = "{APP}"\nport = 8080\ndomain = "{domain}"\n[service.deploy]\nmin_ready = "0s"\n'


def explained(cluster, name=WILDCARD):
    return cluster.api("GET", f"/api/v1/certificates/{name}").json()


def served(cluster, acme, host):
    """The certificate that a client accepts for this name."""
    with socket.create_connection((cluster.address, 443), timeout=5) as raw, ssl.create_default_context(cadata=acme.root()).wrap_socket(raw, server_hostname=host) as tls:
        return tls.getpeercert()


def test_a_wildcard_is_ordered_and_renewed():
    with Cluster() as c, Knot(c.address, "shop.test") as dns, Pebble(c, dns_server=dns.server) as acme:
        def error_has(text):
            wait_for(lambda: text in explained(c)["error"], 60, every=0.1, message=f"an error with {text}")
        settings = acme.settings(dns.settings(), "dns_propagation_check = false")  # that would ask port 53
        (c.infra / "cluster.toml").write_text(settings)
        c.ctl("secrets", "set", "TSIG", dns.secret, "--all-projects")
        assert "secrets set TSIG --cluster" in c.deploy("shop", service("web", WILDCARD)).stderr
        error_has("cluster secret TSIG is not set")

        wrong = base64.b64encode(os.urandom(32)).decode()
        c.ctl("secrets", "set", "TSIG", wrong, "--cluster")
        c.ctl("cert", "retry", WILDCARD)
        error_has("DNS update failed")
        assert wrong not in c.ctl("cert", "explain", WILDCARD).stdout and "dns_env" in explained(c)["advice"]
        (c.infra / "cluster.toml").write_text(settings.replace('"rfc2136"', '"nobody"'))
        c.ctl("-C", str(c.infra), "deploy")
        error_has("has no DNS provider nobody")

        c.ctl("secrets", "set", "TSIG", dns.secret, "--cluster")
        (c.infra / "cluster.toml").write_text(settings)
        c.ctl("-C", str(c.infra), "deploy")
        first = wait_for(lambda: served(c, acme, "any.shop.test"), 60, every=0.2, message="a certificate")
        assert first["subjectAltName"] == (("DNS", WILDCARD),) and dns.count("_acme-challenge.shop.test", TXT) == 0

        # A name below it needs no order.
        c.deploy("shop", service("web", WILDCARD) + service("preview", "pr-1.shop.test"))
        assert (explained(c, "pr-1.shop.test")["state"], explained(c, "pr-1.shop.test")["served_by"]) == ("valid", WILDCARD)
        assert c.get("pr-1.shop.test").headers["Location"] == "https://pr-1.shop.test/"
        assert "renew that certificate" in c.ctl("cert", "renew", "pr-1.shop.test", check=False).stderr
        c.ctl("cert", "renew", WILDCARD)
        wait_for(lambda: served(c, acme, "pr-1.shop.test")["serialNumber"] != first["serialNumber"], 60, every=0.2, message="its renewal")
        issued = [e["message"] for e in c.api("GET", "/api/v1/events?since=0&kind=certificate.issued").json()["events"]]
        assert issued == [f"certificate issued for {WILDCARD}"] * 2
        assert dns.secret not in c.logs() and not glob.glob(f"/tmp/orca-lego-*/accounts/{c.address}*")


def test_with_an_account_of_the_authority():
    key = "zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W"
    with Cluster() as c, Knot(c.address, "shop.test") as dns, Pebble(c, account_keys={"kid-1": key}, dns_server=dns.server) as acme:
        (c.infra / "cluster.toml").write_text(acme.settings(dns.settings(), "dns_propagation_check = false", 'challenge = "dns-01"', 'eab_key_id = "kid-1"', 'eab_hmac_key = "${secrets.EAB}"'))
        c.ctl("secrets", "set", "TSIG", dns.secret, "--cluster")
        c.ctl("secrets", "set", "EAB", key, "--cluster")
        c.deploy("shop", service("web", "shop.test"))
        assert wait_for(lambda: served(c, acme, "shop.test"), 60, every=0.2, message="a certificate")["subjectAltName"] == (("DNS", "shop.test"),)


def test_a_resolver_that_has_not_seen_the_record_delays_no_order():
    """Run it with lego 5 in PATH too, which by default waits for the resolver."""
    with Cluster() as c, Knot(c.address, "shop.test") as dns, Knot(c.address, "shop.test", port=8057) as stale, Pebble(c, dns_server=dns.server) as acme:
        settings = acme.settings(dns.settings(), "dns_propagation_check = false")
        (c.infra / "cluster.toml").write_text(settings.replace(f'resolver = "{dns.server}"', f'resolver = "{stale.server}"'))
        c.ctl("secrets", "set", "TSIG", dns.secret, "--cluster")
        c.deploy("shop", service("web", WILDCARD))
        assert wait_for(lambda: served(c, acme, "any.shop.test"), 45, every=0.2, message="a certificate")["subjectAltName"] == (("DNS", WILDCARD),)
