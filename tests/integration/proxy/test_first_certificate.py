"""The proxy opens its HTTPS port when it gets its first certificate."""
import socket
import ssl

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


def test_the_first_redirect_leads_to_an_open_port():
    with Cluster(start=False) as c:
        c.env = c.env_with_library("listen", SLOW_LISTEN)
        c.start()
        c.deploy("shop", f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndomain = "{HOST}"\ndeploy = {{ min_ready = "0s" }}\n')

        ca = Authority(c.dir / "ca")
        context = ssl.create_default_context(cafile=ca.path)
        chain, key = ca.issue(HOST)
        assert c.api("PUT", f"/api/v1/certificates/{HOST}", {"chain": chain, "key": key}).status == 200
        wait_for(lambda: c.get(HOST).status == 308, message="the redirect")

        with socket.create_connection((c.address, c.ports["https"]), 10) as raw, context.wrap_socket(raw, server_hostname=HOST) as tls:
            tls.sendall(f"GET / HTTP/1.1\r\nHost: {HOST}\r\nConnection: close\r\n\r\n".encode())
            assert tls.recv(4096).startswith(b"HTTP/1.1 200")
