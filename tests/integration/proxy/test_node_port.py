"""`node_port`: TCP connections to a port of the node reach the ready instances, and outlive a removed instance's route and a restarted proxy."""
import contextlib
import os
import signal
import socket

import orca

import pytest
from servers.ports import free_port

IMAGE = f"orca-test/echo:run-{os.getpid()}"
SPEC = """
[[service]]
name = "echo"
image = "{image}"
pull = "never"
command = ["/bin/busybox", "nc", "-ll", "-p", "7", "-e", "/bin/sh", "-c", "hostname; exec cat"]
port = 7
node_port = {port}
replicas = {replicas}
stop_signal = "SIGKILL"
deploy = {{ min_ready = "0s" }}
"""


class Client:
    """Knows which instance it has reached."""

    def __init__(self, cluster, port):
        self.socket = socket.create_connection((cluster.address, port), 5)
        self.lines = self.socket.makefile("rb")
        self.host = self.lines.readline()
        assert self.host, "no instance has answered"

    def echo(self, text):
        self.socket.sendall(text + b"\n")
        return self.lines.readline() == text + b"\n"


def connected(cluster, port):
    try:
        return Client(cluster, port)
    except (OSError, AssertionError):
        return None


@pytest.mark.main("services/networking")
def test_connections_through_the_port_of_a_node(cluster):
    port = free_port()
    orca.busybox_image(IMAGE, "sh", "cat", "hostname")
    try:
        cluster.deploy("shop", SPEC.format(image=IMAGE, port=port, replicas=2))
        first = orca.wait_for(lambda: connected(cluster, port), message="the proxy listens")
        others = [Client(cluster, port) for _ in range(7)]
        both = {c.host for c in others}
        assert len(both) == 2 and first.host in both

        # By choice, connections begin with the client's address: here it comes back from the instance.
        with_header = SPEC + "proxy = {{ proxy_protocol = true }}\n"
        cluster.deploy("shop", with_header.format(image=IMAGE, port=port, replicas=2))
        client = Client(cluster, port)
        header = client.lines.read(28)
        assert header[:16] == b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c" and header[16:20] == socket.inet_aton(client.socket.getsockname()[0])
        assert header[24:] == client.socket.getsockname()[1].to_bytes(2, "big") + port.to_bytes(2, "big") and client.echo(b"after it")
        cluster.deploy("shop", SPEC.format(image=IMAGE, port=port, replicas=2))

        # Another service can't have the port, in whichever way.
        for key in ("node_port", "host_port"):
            done = cluster.deploy("zoo", f'[[service]]\nname = "web"\nimage = "{orca.APP}"\nport = 80\n{key} = {port}\n', check=False)
            assert done.returncode == 1 and f"zoo/web: {key}: port {port} is already used on every node by `node_port` of shop/echo: choose another port" in done.stderr, done.stderr
        done = cluster.deploy("zoo", f'[[service]]\nname = "web"\nimage = "{orca.APP}"\nport = 80\nnode_port = {cluster.ports["http"]}\n', check=False)
        assert done.returncode == 1 and "is reserved for orca-proxy (http)" in done.stderr, done.stderr
        (cluster.infra / "services/zoo/service.toml").unlink()

        # Nor can the proxies have it for HTTP, also when another repository has the service.
        (cluster.infra / "services/shop/service.toml").unlink()
        (cluster.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[proxy]\nhttp_port = {port}\n')
        done = cluster.ctl("-C", str(cluster.infra), "deploy", check=False)
        assert done.returncode == 1 and f"http_port: {port} is the `node_port` of service shop/echo: choose another port" in done.stderr, done.stderr

        # An instance that leaves: new connections go to the other one, the old ones go on.
        cluster.ctl("scale", "echo", "1")
        left = orca.wait_for(lambda: len(hosts := {Client(cluster, port).host for _ in range(6)}) == 1 and hosts, message="one instance has left the route table")
        draining = next(c for c in others if c.host not in left)
        assert draining.echo(b"still here")

        # Another proxy takes over: new connections are its own, the old ones go on in the process before.
        before = cluster.pid("proxy")
        cluster.kill("proxy", signal.SIGTERM)
        orca.wait_for(lambda: cluster.pid("proxy") not in (None, before), message="the next proxy runs")
        assert Client(cluster, port).echo(b"new")
        staying = next(c for c in others if c.host in left)  # the restart ends the other instance's drain: docs/reference/networking.md
        assert staying.echo(b"old")
        staying.socket.shutdown(socket.SHUT_WR)
        assert staying.lines.read() == b""
    finally:
        orca.docker("image", "rm", "-f", IMAGE, check=False)


def ask(cluster, port, text, client):
    client.settimeout(0.5)
    client.sendto(text, (cluster.address, port))
    with contextlib.suppress(socket.timeout, ConnectionRefusedError):
        answer, source = client.recvfrom(2048)
        assert source == (cluster.address, port)
        return answer.decode().split(" ", 2)
    return None


def test_udp_and_ranges(cluster):
    """Datagrams to a range of ports reach one instance for each client, and another one when that leaves."""
    port = free_port(2)
    text = f'''
[[service]]
name = "game"
image = "{orca.APP}"
port = 8080
replicas = 3
node_ports = ["{port}-{port + 1}:5000-5001/udp", "{port}:8080"]
deploy = {{ min_ready = "0s" }}
[service.env]
UDP_PORT = "5000"
'''
    cluster.deploy("shop", text)
    clients = []
    for last in range(1, 9):
        clients.append(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        clients[-1].bind((f"127.0.0.{last}", 0))
    first = orca.wait_for(lambda: ask(cluster, port, b"a b", clients[0]), message="an answer")
    assert first[1:] == ["5000", "a b"]
    assert ask(cluster, port + 1, b"c", clients[0]) == [first[0], "5001", "c"]
    hosts = [ask(cluster, port, b"x", client)[0] for client in clients]
    assert hosts[0] == first[0] and len(set(hosts)) > 1
    assert [ask(cluster, port, b"y", client)[0] for client in clients] == hosts
    assert "UDP" not in cluster.log("proxy")

    with socket.create_connection((cluster.address, port), 5) as client:  # the same number of TCP is another port
        client.sendall(b"GET /env?UDP_PORT HTTP/1.1\r\nHost: x\r\n\r\n")
        assert client.recv(1000).endswith(b"5000\n")
    cluster.api("GET", "/api/v1/top")  # for a while the proxies report every 2 s
    figures = orca.wait_for(lambda: [line for line in cluster.api("GET", "/metrics").text.splitlines() if "port_connections_total{" in line], 15)
    assert 'service="game"} ' in figures[0] and int(figures[0].split()[-1]) >= 9

    cluster.ctl("scale", "game", "1")
    left = orca.wait_for(lambda: len(now := {(ask(cluster, port, b"z", client) or [None])[0] for client in clients}) == 1 and now, message="one instance is left")
    assert left <= set(hosts)
    done = cluster.deploy("zoo", f'[[service]]\nname = "dns"\nimage = "{orca.APP}"\nnode_ports = ["{port + 1}:53/udp"]\n', check=False)
    assert f"zoo/dns: node_ports: port {port + 1} is already used on every node by `node_ports` of shop/game" in done.stderr, done.stderr


def test_a_proxy_port_that_orca_already_uses_is_rejected(cluster):
    http, api = cluster.ports["http"], cluster.ports["api"]
    for key, port, message in (("https_port", http, f"HTTP and HTTPS cannot share port {http}: set `http_port` and `https_port` to different ports"),
                               ("http_port", api, f"port {api} is reserved for orca's API: choose another port")):
        (cluster.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[proxy]\n{key} = {port}\n')
        done = cluster.ctl("-C", str(cluster.infra), "deploy", check=False)
        assert done.returncode == 1 and f"{key}: {message}" in done.stderr, done.stderr
