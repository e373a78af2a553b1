"""orca under its units with lego, apprise and a registry; the first two work in the sandboxes of their helpers."""
import os
import pathlib
import types

import pytest
from orca import APP, ROOT, wait_for
from servers.hooks import Hooks
from servers.knot import Knot
from servers.pebble import Pebble
from servers.registry import htpasswd_line
from systemd_node import SystemdNode

pytestmark = pytest.mark.long
DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))


@pytest.fixture(scope="module")
def node():
    with SystemdNode() as n:
        n.install(DEBS)
        n.sh("apt-get update && apt-get install -y --no-install-recommends apprise lego docker-registry", timeout=400)
        n.load()
        n.sh(f"orcactl init --name n1 --address {n.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in n.sh("orcactl nodes", check=False), 60, every=0.2, message="the node is ready")
        yield n


def deploy(node, settings):
    node.write("/root/infra/cluster.toml", settings)
    node.sh("orcactl -C /root/infra deploy 2>&1")


def test_apprise_and_the_heartbeat(node):
    with Hooks(node.gateway()) as hooks:
        node.run("orcactl", "secrets", "set", "CHAT", "--cluster", data=f"{hooks.url.replace('http', 'json')}/token-4711".encode())
        deploy(node, f'[cluster]\nname = "test"\n[observability.alerts]\napprise = "${{secrets.CHAT}}"\nheartbeat = "{hooks.url}/beat"\n')
        node.sh("orcactl alerts test")
        assert hooks.json_of("/token-4711")[0]["message"] == "[test] this is a test of orca's alerts"
        wait_for(lambda: hooks.of("/beat") and "Heartbeat: last sent" in node.sh("orcactl alerts list"), 60, every=0.5, message="a heartbeat")
        deploy(node, '[cluster]\nname = "test"\n[observability]\n')
    assert "token-4711" not in node.sh("journalctl --no-pager")


def served(node, name):
    """The fingerprint of the certificate."""
    return node.sh(f"openssl s_client -connect {node.address}:443 -servername {name} </dev/null | openssl x509 -noout -fingerprint")


def test_a_login_is_tried_first(node):
    node.write("/etc/docker/registry/htpasswd", htpasswd_line("ada", "right"))
    node.sh("systemctl restart docker-registry")
    wait_for(lambda: node.sh("curl -s http://127.0.0.1:5000/v2/", check=False), every=0.2, message="the registry")
    refused, taken = (node.run("orcactl", "registry", "login", "127.0.0.1:5000", "-u", "ada", data=password, check=False) for password in (b"wrong", b"right"))
    assert refused.returncode == 1 and b"rejected the username or password" in refused.stderr
    assert (taken.returncode, taken.stderr) == (0, b"")


def test_a_wildcard_by_lego(node):
    host = types.SimpleNamespace(address=node.gateway(), ports={})
    with Knot(host.address, "shop.test", port=53) as dns, Pebble(host, dns_server=dns.server) as acme:
        node.sh(f"echo {host.address} ns.shop.test >>/etc/hosts")  # lego asks the zone's name server for the record
        node.write("/etc/orca/acme.pem", pathlib.Path(acme.ca).read_text())
        node.write("/root/root.pem", acme.root())
        node.run("orcactl", "secrets", "set", "TSIG", "--cluster", data=dns.secret.encode())
        node.write("/root/infra/services/shop/service.toml", f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndomain = "*.shop.test"\nenv = {{ TEXT = "hello" }}\n')
        deploy(node, acme.settings(dns.settings()).replace(acme.ca, "/etc/orca/acme.pem"))
        listed = wait_for(lambda: "ordered" not in (text := node.sh("orcactl cert list")) and text, 120, every=0.5, message="the end of the order")
        assert "valid" in listed, node.sh("orcactl cert explain '*.shop.test'")
        request = f"curl -s -m 5 --cacert /root/root.pem --resolve any.shop.test:443:{node.address} https://any.shop.test/"
        wait_for(lambda: node.sh(request, check=False) == "hello", 30, every=0.5, message="HTTPS")

        node.write("/root/infra/services/blog/service.toml", f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndomain = "blog.shop.test"\n')
        node.sh("orcactl -C /root/infra deploy 2>&1")
        assert served(node, "blog.shop.test") == (first := served(node, "any.shop.test")), "a name below the wildcard gets no certificate of its own"
        deploy(node, acme.settings(dns.settings()).replace(acme.ca, "/etc/orca/acme.pem").replace(acme.directory, acme.directory + "?second"))
        wait_for(lambda: served(node, "any.shop.test") != first, 120, every=0.5, message="a certificate of the other directory")
        assert served(node, "blog.shop.test") == served(node, "any.shop.test")
    assert dns.secret not in node.sh("journalctl --no-pager")
