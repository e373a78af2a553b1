"""`node_ports` with the proxy's own ports get what comes for names that no service has; connections wait for a successor."""
import os
import socket
import ssl
import threading
import time

import pytest
from certificates import Authority
from container_probe import APPLETS, service
from orca import APP, Cluster, busybox_image, docker, wait_for
from servers.ports import free_port

IMAGE = f"orca-test/other-names:run-{os.getpid()}"
# Two ports with a page each, and one that sends back what it gets.
SCRIPT = ("mkdir -p /a /b/.well-known/acme-challenge; echo main >/a/index.html; echo other >/b/index.html; echo token >/b/.well-known/acme-challenge/t; "
          "httpd -p 81 -h /b; busybox nc -ll -p 7 -e /bin/cat & sleep 0.3; exec httpd -f -p 80 -h /a")
NAMED = f'[[service]]\nname = "named"\nimage = "{APP}"\nport = 8080\ndomain = "named.test"\nroutes = ["/only/*"]\ndeploy.min_ready = "0s"\n'


@pytest.fixture(scope="module")
def c():
    busybox_image(IMAGE, *APPLETS)
    with Cluster() as cluster:
        cluster.echo_port = free_port()
        ports = f'node_ports = ["8080:81", "8443:7", "8443:7/udp", "{cluster.echo_port}:7"]\nport = 80\ndomain = "edge.test"\nvolumes = ["data:/data"]'
        cluster.said = cluster.deploy("shop", service(IMAGE, "edge", ports, SCRIPT) + NAMED).stdout
        yield cluster
    docker("rmi", "-f", IMAGE, check=False)


def client_hello(name):
    context, sent = ssl.create_default_context(), ssl.MemoryBIO()
    context.check_hostname = False
    with pytest.raises(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), sent, server_hostname=name).do_handshake()
    return sent.read()


def comes_back(c, port, *pieces):
    with socket.create_connection((c.address, port), 20) as connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for piece in pieces:
            connection.sendall(piece)
            time.sleep(0.02)
        try:
            return connection.makefile("rb").read(sum(map(len, pieces))) == b"".join(pieces)
        except ConnectionResetError:
            return False


def test_requests_and_tls_for_other_names(c):
    assert all(f"shop/edge  {where}\n" in c.said for where in (f"http://{c.address}:8080/", f"https://{c.address}:8443/", f"{c.address}:{c.echo_port}")), c.said
    for _ in range(3):  # kept connections lead to the right port
        assert [c.get(host).text for host in ("unknown.test", "edge.test", c.address)] == ["other\n", "main\n", "other\n"]
    assert c.get("unknown.test", "/.well-known/acme-challenge/t").text == "token\n"
    assert "no service has a route" in c.get("named.test").text
    hello = client_hello("unknown.test")
    assert comes_back(c, 8443, hello[:3], hello[3:100], hello[100:]) and comes_back(c, 8443, client_hello(None)) and comes_back(c, 8443, b"no TLS")
    assert not comes_back(c, 8443, client_hello("Named.test"))


def test_one_service_has_each_and_needs_a_token_for_all_projects(c):
    second = {"services": [{"name": "second", "project": "blog", "image": APP, "node_ports": ["8080:80"]}]}
    assert "use `domain`" in c.api("POST", "/api/v1/deploy", second).text
    token = c.api("POST", "/api/v1/tokens", {"name": "both", "role": "deployer", "projects": ["shop", "blog"]}).json()["value"]
    assert "token for all projects" in c.api("POST", "/api/v1/deploy", second, token).text
    second["services"][0].update(name="edge", project="shop")
    assert c.api("POST", "/api/v1/deploy?dry_run=true", second, token).status == 200


@pytest.mark.long
def test_names_of_services_keep_their_tls(c, tmp_path):
    authority = Authority(tmp_path)
    chain, key = authority.issue("named.test")
    assert c.api("PUT", "/api/v1/certificates/named.test", {"chain": chain, "key": key}).status == 200

    def shakes_hands():
        try:
            with socket.create_connection((c.address, 8443), 5) as plain:
                return ssl.create_default_context(cadata=authority.pem).wrap_socket(plain, server_hostname="named.test").close() is None
        except OSError:
            return False

    wait_for(shakes_hands, message="the proxy has the certificate")
    assert comes_back(c, 8443, client_hello("unknown.test"))


@pytest.mark.long
def test_connections_wait_for_the_successor_of_the_only_instance(c):
    before, results, ending = c.instances("edge?project=shop")[0]["id"], [], threading.Event()

    def connect():
        while not ending.is_set():
            results.append(comes_back(c, c.echo_port, b"ping"))

    client = threading.Thread(target=connect)
    client.start()
    try:
        c.ctl("restart", "shop/edge", "--wait")
    finally:
        ending.set()
        client.join()
    assert [one["id"] != before for one in c.instances("edge?project=shop") if one["ready"]] == [True] and results and all(results), results
