"""A domain and an e-mail address give a service a certificate: by a real ACME server, over HTTPS, and also after a restart without any master."""
import http.client
import shutil
import signal
import socket
import ssl
import subprocess
import threading

import pytest
from orca import APP, Cluster, wait_for
from servers.pebble import Pebble


@pytest.fixture(scope="module")
def served():
    with Cluster() as c, Pebble(c) as acme:
        (c.infra / "cluster.toml").write_text(acme.settings(f'dns_hook = "{acme.dns_hook()}"'))
        c.root = acme.root()
        c.deploy("shop", f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndomains = ["shop.test", "WWW.shop.test", "*.shop.test"]\nenv = {{ TEXT = "hello" }}\n'
                 f'[service.deploy]\nmin_ready = "0s"\n[[service]]\nname = "plain"\nimage = "{APP}"\nport = 8080\ndomain = "plain.test"\n'
                 '[service.proxy]\nredirect_https = false\n[service.deploy]\nmin_ready = "0s"\n')
        wait_for(lambda: sum(one["state"] == "valid" for one in certificates(c)) == 4, 30, message="four certificates")
        wait_for(lambda: all(has_certificate(c, host) for host in ("shop.test", "www.shop.test", "any.shop.test", "plain.test")), 10, message="the proxy has them")
        yield c


def has_certificate(cluster, host):
    """The proxy receives a certificate shortly after it is stored."""
    try:
        secure(cluster, host)
    except ssl.SSLError as error:
        if error.reason != "TLSV1_UNRECOGNIZED_NAME":
            raise
        return False
    return True


def certificates(cluster):
    return cluster.api("GET", "/api/v1/certificates").json()["certificates"]


def secure(cluster, host, path="/", version=None):
    context = ssl.create_default_context(cadata=cluster.root)
    if version:
        context.maximum_version = version
    with socket.create_connection((cluster.address, cluster.ports["https"]), timeout=5) as raw, context.wrap_socket(raw, server_hostname=host) as tls:
        connection = http.client.HTTPConnection(host)
        connection.sock = tls
        connection.request("GET", path, headers={"Host": host})
        reply = connection.getresponse()
        return reply.status, reply.read().decode()


@pytest.mark.main("services/https")
def test_https_with_a_certificate_for_each_domain(served):
    for host in ("shop.test", "www.shop.test", "plain.test"):
        assert secure(served, host)[0] == 200
    assert secure(served, "shop.test") == (200, "hello\n") == secure(served, "any.shop.test")  # a wildcard, by DNS
    assert secure(served, "shop.test", version=ssl.TLSVersion.TLSv1_2) == (200, "hello\n")
    assert "X-Forwarded-Proto: https" in secure(served, "shop.test", "/headers")[1]
    with pytest.raises(ssl.SSLError, match="(?i)unrecognized.name"):
        secure(served, "other.test")


def test_plain_requests_are_sent_to_https(served):
    answer = served.get("shop.test", "/a/b?c=d")
    assert answer.status == 308 and answer.headers["Location"] == "https://shop.test/a/b?c=d"
    assert served.get("plain.test").status == 200


def test_what_is_told_of_certificates(served):
    listed = served.ctl("cert", "list").stdout
    assert "shop.test" in listed and "valid" in listed
    assert "https://shop.test" in served.ctl("-C", str(served.infra), "deploy").stdout
    told = served.ctl("cert", "explain", "WWW.shop.test").stdout
    for part in ("www.shop.test", "shop/web", "valid", "Pebble Intermediate", "http-01"):
        assert part in told, told
    assert "no service has the domain" in served.ctl("cert", "explain", "other.test", check=False).stderr
    assert "certificate.issued" in served.ctl("events", "--tail", "100").stdout
    metrics = served.api("GET", "/metrics").text
    assert 'orca_certificate_expiry_timestamp_seconds{name="shop.test",project="shop",service="web"} ' in metrics
    assert 'orca_certificate_failures{name="shop.test",project="shop",service="web"} 0' in metrics
    for text in (served.logs(), served.ctl("cert", "list", "-o", "json").stdout):
        assert "PRIVATE KEY" not in text


def own_certificate(folder, names, days="30"):
    """A self-signed certificate and its key, as own.pem and own.key."""
    folder.mkdir(exist_ok=True)
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", folder / "own.key", "-out", folder / "own.pem",
                    "-subj", "/CN=own", "-days", days, "-addext", "subjectAltName=" + ",".join(f"DNS:{name}" for name in names)], check=True, capture_output=True)
    return (folder / "own.pem").read_text()


def test_a_certificate_of_ones_own(served):
    service = f'[[service]]\nname = "own"\nimage = "{APP}"\nport = 8080\ndomains = ["own.test", "*.own.test"]\ntls_cert = "./tls/own.pem"\ntls_key = "tls/own.key"\n' \
        'env = { TEXT = "own" }\n[service.deploy]\nmin_ready = "0s"\n'
    own_certificate(served.infra / "tls", ["other.test"])
    done = served.deploy("own", service, check=False)
    assert done.returncode == 1 and "tls_cert" in done.stderr and "the certificate is not valid for own.test" in done.stderr, done.stderr
    shutil.copy(served.infra / "tls/own.key", served.infra / "tls/another.key")
    root, served.root = served.root, own_certificate(served.infra / "tls", ["own.test", "*.own.test"])
    try:
        assert "the private key does not match the certificate" in served.deploy("own", service.replace("tls/own.key", "tls/another.key"), check=False).stderr
        served.deploy("own", service)
        wait_for(lambda: secure(served, "own.test") == (200, "own\n") and secure(served, "a.own.test") == (200, "own\n"), 10, message="the certificate of one's own")
    finally:
        served.root = root
    assert "renew manually" in served.ctl("cert", "list").stdout
    key = (served.infra / "tls/own.key").read_text()
    for daemon in ("apiserver", "proxy"):
        assert key.splitlines()[1] not in served.log(daemon)


def test_a_new_certificate_and_a_new_proxy_without_a_failed_request(served):
    service = f'[[service]]\nname = "own"\nimage = "{APP}"\nport = 8080\ndomains = ["own.test"]\ntls_cert = "tls/own.pem"\ntls_key = "tls/own.key"\n' \
        '[service.deploy]\nmin_ready = "0s"\n'
    # Each client trusts whoever answers and says by whose certificate it was.
    context, seen, failed, done = ssl.create_default_context(), set(), [], threading.Event()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE

    def visit():
        while not done.is_set():
            try:
                with socket.create_connection((served.address, served.ports["https"]), timeout=5) as raw, context.wrap_socket(raw, server_hostname="own.test") as tls:
                    seen.add(tls.getpeercert(binary_form=True))
                    tls.sendall(b"GET / HTTP/1.1\r\nHost: own.test\r\nConnection: close\r\n\r\n")
                    if not tls.recv(100).startswith(b"HTTP/1.1 200 "):
                        failed.append("another answer")
            except OSError as fault:
                failed.append(repr(fault))

    own_certificate(served.infra / "tls", ["own.test"])
    served.deploy("own", service)
    wait_for(lambda: served.get("own.test").status == 308, 10, message="the certificate of one's own")
    visitors = [threading.Thread(target=visit, daemon=True) for _ in range(4)]
    for one in visitors:
        one.start()
    try:
        for turn in range(3):
            wait_for(lambda turn=turn: len(seen) > turn, 10, message="the next certificate")
            own_certificate(served.infra / "tls", ["own.test"])
            served.deploy("own", service)
            wait_for((served.run / "run/proxy.pid").exists, 10, message="the next proxy")
            served.kill("proxy", signal.SIGTERM)
        wait_for(lambda: len(seen) > 3, 10, message="the last certificate")
    finally:
        done.set()
    for one in visitors:
        one.join()
    assert not failed, (len(failed), failed[:5])


def test_https_survives_a_new_master_key_and_a_restart_without_masters(served):
    served.ctl("secrets", "rotate-key", "--yes")
    served.kill("apiserver")
    served.kill("store")
    wait_for(lambda: served.kill("proxy"), 10, message="a proxy runs")  # an earlier test has ended one
    wait_for(lambda: secure(served, "shop.test") == (200, "hello\n"), 10, message="HTTPS after a restart")
    assert b"PRIVATE KEY" not in b"".join(f.read_bytes() for f in (served.run / "state/proxy").rglob("*") if f.is_file())
