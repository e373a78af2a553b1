"""A redirect to HTTPS points to a port on which the proxy listens."""
import socket
import ssl
import urllib.parse

from certificates import Authority
from orca import APP, Cluster, wait_for

HOST = "shop.test"

SLOW_LISTEN = """#define _GNU_SOURCE
#include <errno.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
int listen(int fd, int backlog) {
  if (strcmp(program_invocation_short_name, "orca-proxy") == 0)
    usleep(300000);
  return syscall(SYS_listen, fd, backlog);
}
"""


def deploy_with_certificate(c):
    """Returns a TLS context that trusts the certificate."""
    c.deploy("shop", f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndomain = "{HOST}"\ndeploy = {{ min_ready = "0s" }}\n')

    ca = Authority(c.dir / "ca")
    context = ssl.create_default_context(cafile=ca.path)
    chain, key = ca.issue(HOST)
    assert c.api("PUT", f"/api/v1/certificates/{HOST}", {"chain": chain, "key": key}).status == 200
    return context


def follow_redirect(c, context, port):
    wait_for(lambda: urllib.parse.urlsplit(c.get(HOST).headers["Location"]).port == port, message=f"a redirect to port {port}")

    with socket.create_connection((c.address, port), 10) as raw, context.wrap_socket(raw, server_hostname=HOST) as tls:
        tls.sendall(f"GET / HTTP/1.1\r\nHost: {HOST}\r\nConnection: close\r\n\r\n".encode())
        assert tls.recv(4096).startswith(b"HTTP/1.1 200")


def set_https_port(c, port):
    (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[proxy]\nhttps_port = {port}\n')
    return c.ctl("-C", str(c.infra), "deploy").stdout


def test_the_first_redirect_points_to_an_open_port():
    with Cluster(start=False) as c:
        c.env = c.env_with_library("listen", SLOW_LISTEN)
        c.start()

        follow_redirect(c, deploy_with_certificate(c), c.ports["https"])


def test_redirects_follow_a_change_of_the_port():
    with Cluster() as c:
        context = deploy_with_certificate(c)
        follow_redirect(c, context, c.ports["https"])

        with socket.create_server((c.address, 8444)):
            set_https_port(c, 8444)
            wait_for(lambda: "can't listen on port 8444" in c.ctl("status").stdout, message="the port conflict")
            follow_redirect(c, context, c.ports["https"])

        follow_redirect(c, context, 8444)


def test_a_deploy_reports_a_port_conflict():
    with Cluster() as c:
        follow_redirect(c, deploy_with_certificate(c), c.ports["https"])

        with socket.create_server((c.address, 8444)):
            output = set_https_port(c, 8444)
            assert "warning: the proxy on node n1 can't listen on port 8444: Address already in use" in output
            assert "free the port, or choose another" in output

            assert "can't listen" not in set_https_port(c, 8445)


def test_a_restart_during_a_port_conflict_falls_back_to_the_node_port():
    with Cluster() as c:
        context = deploy_with_certificate(c)
        set_https_port(c, 8444)
        follow_redirect(c, context, 8444)
        c.stop()

        with socket.create_server((c.address, 8444)):
            c.start()
            wait_for(lambda: "can't listen on port 8444" in c.ctl("status").stdout, message="the port conflict")
            follow_redirect(c, context, c.ports["https"])

        follow_redirect(c, context, 8444)


def test_a_proxy_without_saved_routes_redirects_to_the_cluster_port():
    """Like a new node, the proxy gets the certificates before the settings."""
    with Cluster() as c:
        set_https_port(c, 8444)
        context = deploy_with_certificate(c)
        follow_redirect(c, context, 8444)

        c.stop()
        (c.run / "state/proxy/routes").unlink()
        c.start()
        follow_redirect(c, context, 8444)
