"""Renewal at the time that the authority suggests, and CAA records, with an ACME server of the tests' own."""
import datetime
import socket
import subprocess
import time

import pytest
from servers.acme_server import AcmeServer
from servers.dns import A, CAA, Dns, caa
from orca import APP, BIN, Cluster, wait_for

PORTS = '[cluster]\nname = "test"\n[proxy]\nhttp_port = 80\n'


def service(name, domain):
    return f'[[service]]\nname = "{name}"\nimage = "{APP}"\nport = 8080\ndomain = "{domain}"\n[service.deploy]\nmin_ready = "0s"\n'


@pytest.fixture
def world():
    with Cluster() as c, AcmeServer(c.address) as acme, Dns(c.address) as dns:
        for name in ("a.test", "b.test"):
            dns.records[name, A] = [socket.inet_aton(c.address)]
        (c.infra / "cluster.toml").write_text(PORTS + acme.settings(f'resolver = "{dns.server}"'))
        c.explain = lambda name: c.api("GET", f"/api/v1/certificates/{name}").json()
        yield c, acme, dns


def moment(text):
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00"))


def test_the_authority_says_when_to_renew(world):
    c, acme, _ = world
    c.deploy("shop", service("a", "a.test"))
    first = wait_for(lambda: c.explain("a.test")["state"] == "valid" and c.explain("a.test"), 20, message="a certificate")
    assert first["renewal_reason"] == "https://ca.test/why" and len(acme.asked) == 1
    # Without the server's window it would be after two thirds of a day.
    assert 3590 <= (moment(first["renews"]) - moment(first["issued"])).total_seconds() <= 7210


def test_a_renewal_names_what_it_replaces(world):
    c, acme, _ = world
    acme.window, acme.life = (-20, -10), 300  # it has begun: renew as soon as possible, which is after a hundredth of the certificate's life
    c.deploy("shop", service("a", "a.test"))
    wait_for(lambda: acme.asked, 20, message="a certificate")
    acme.window = (3600, 7200)
    wait_for(lambda: len(acme.orders) == 2, 20, message="its renewal")
    assert "replaces" not in acme.orders[0] and acme.orders[1]["replaces"] == acme.asked[0]
    assert acme.asked[0].count(".") == 1


@pytest.mark.long
def test_another_authority_replaces_the_certificates(world):
    c, first, dns = world
    c.deploy("shop", service("a", "a.test"))
    wait_for(lambda: c.explain("a.test")["state"] == "valid", 20, message="a certificate")
    with AcmeServer(c.address, window=(7 * 86400, 8 * 86400), life=9 * 86400) as second:
        before = c.explain("a.test")["expires"]
        (c.infra / "cluster.toml").write_text(PORTS + second.settings(f'resolver = "{dns.server}"'))
        c.ctl("-C", str(c.infra), "deploy")
        replaced = wait_for(lambda: (now := c.explain("a.test"))["expires"] > before and now, 20, message="one of the second authority")
        c.ctl("cert", "renew", "a.test")
        wait_for(lambda: c.explain("a.test")["issued"] > replaced["issued"], 20, message="its renewal on request")
        assert len(first.orders) == 1 and ["replaces" in order for order in second.orders] == [False, True]
    assert "no service has the domain" in c.ctl("cert", "renew", "b.test", check=False).stderr


def store(cluster, *args, **more):
    return subprocess.run([str(BIN / "orca-storectl"), "-c", str(cluster.run / "node.toml"), *args], check=True, capture_output=True, **more)


def test_another_apiserver_orders(world):
    c, acme, _ = world
    store(c, "put", "/certs/.order", "-", input=b"\xba\x02\x04\x0a\x02n2")  # node n2 has the right to order
    c.deploy("shop", service("a", "a.test"))
    time.sleep(3)
    assert not acme.orders and c.explain("a.test")["state"] == "ordered"
    store(c, "del", "/certs/.order")
    wait_for(lambda: c.explain("a.test")["state"] == "valid", 10, message="a certificate once n2 is done")


def test_a_caa_record_of_another_authority(world):
    c, acme, dns = world
    dns.records["test", CAA] = [caa("issue", "other.example")]
    dns.records["b.test", CAA] = [caa("issue", "other.example"), caa("issue", "ca.test; validationmethods=http-01")]
    c.deploy("shop", service("a", "a.test") + service("b", "b.test"))
    wait_for(lambda: c.explain("b.test")["state"] == "valid" and c.explain("a.test")["state"] == "failed", 20, message="one of two certificates")
    assert 'the CAA record for test does not allow this CA: add one with the value 0 issue "ca.test"' in c.explain("a.test")["error"]
    assert len(acme.orders) == 1
