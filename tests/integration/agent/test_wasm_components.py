"""Components of the real tool chains, componentize-py and jco: they are deployed, start from compiled code, and make requests."""
import hashlib
import http.client
import os
import socket
import subprocess
import types

import pytest
from components import js_component, python_component
from orca import APP, BIN, Cluster, wait_for
from servers.origin import Origin, write_certificate
from servers.ports import free_port
from test_wasm import library  # noqa: F401

pytestmark = [pytest.mark.long, pytest.mark.xdist_group("wasm-components"), pytest.mark.timeout(900)]  # compiling may take 600 s


@pytest.fixture(scope="module", params=["python", "js"])
def component(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp(request.param)
    binary = {"python": python_component, "js": js_component}[request.param](folder)
    assert len(binary) > 10 << 20
    return types.SimpleNamespace(language=request.param, binary=binary, path=folder / "relay.wasm")


def ask(address, port, target=None, body=None, **headers):
    connection = http.client.HTTPConnection(address, port, timeout=60)
    fields = {name.replace("_", "-"): value for name, value in headers.items()} | ({"x-target": target} if target else {})
    connection.request("POST" if body else "GET", "/", body=body, headers=fields)
    reply = connection.getresponse()
    return types.SimpleNamespace(status=reply.status, body=reply.read(), seen=reply.getheader("x-seen"))


def is_open(port):
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture(scope="module")
def served(component, tmp_path_factory):
    """The component under `orcactl wasm run --port`, with origins beside it."""
    folder, port = tmp_path_factory.mktemp("served"), free_port()
    trusted, unknown = write_certificate(folder / "trusted", "127.0.0.1"), write_certificate(folder / "unknown", "127.0.0.1")
    with Origin() as plain, Origin(certificate=trusted) as secure, Origin(certificate=unknown) as stranger, open(folder / "log", "w") as log:
        process = subprocess.Popen([BIN / "orcactl", "wasm", "run", component.path, "--port", str(port), "--timeout", "8s", "-e", f"SSL_CERT_FILE={trusted}"],
                                   env={**os.environ, "XDG_CACHE_HOME": str(folder)}, stdout=log, stderr=log)
        try:
            wait_for(lambda: process.poll() is not None or is_open(port), timeout=600, message="the component is compiled")
            assert process.poll() is None, (folder / "log").read_text()
            yield types.SimpleNamespace(ask=lambda *args, **more: ask("127.0.0.1", port, *args, **more), plain=plain, secure=secure, stranger=stranger,
                                        log=folder / "log")
        finally:
            process.kill()
            process.wait()


def test_requests_and_answers_pass_whole(component, served):
    assert served.ask().body == f"Hello from {component.language}\n".encode()
    answer = served.ask(served.plain.url + "/status/404")
    assert (answer.status, answer.seen) == (404, f"GET from {component.language}")
    data = os.urandom(1_500_000)
    for origin in served.plain, served.secure:
        answer = served.ask(origin.url + "/echo", data)
        assert (answer.status, answer.seen, answer.body == data) == (200, f"POST from {component.language}", True)
    assert served.ask(served.plain.url + "/chunks").body == b"one two"
    if component.language == "js":  # the origin answers only when it has both
        assert served.ask(served.plain.url + "/pair", x_twice="1").body == b"metmet"


def test_a_failed_request_is_an_error_that_the_component_handles(component, served):
    failures = [(f"http://127.0.0.1:{free_port()}/", "connection-refused"), (served.stranger.url + "/", "TLS-certificate-error"),
                (served.plain.url.replace("http:", "https:") + "/", "TLS-protocol-error"), (served.plain.url + "/hang-up?secret", "connection-terminated")]
    if component.language == "python":
        failures += [("ftp://127.0.0.1/", "HTTP-request-URI-invalid"), (served.plain.url + "/cut", "HTTP-response-incomplete")]
        assert served.ask(served.plain.url + "/silent", x_patience_ms="100").body == b"ErrorCode_ConnectionReadTimeout"
    for target, code in failures:
        answer = served.ask(target)
        assert answer.status == 502, (target, answer)
        assert component.language == "js" or answer.body.decode().lower() == "errorcode_" + code.replace("-", "").lower()
        wait_for(lambda: f"failed with {code}" in served.log.read_text(), message=f"{code} in the log")
    assert "secret" not in served.log.read_text()
    assert served.ask(served.plain.url + "/silent").status == 504
    assert served.ask(served.plain.url + "/status/200").status == 200


def test_it_is_deployed_from_a_file_and_a_url_and_compiled_once(component, tmp_path):
    with Cluster() as c:
        certificate = write_certificate(tmp_path / "download", "127.0.0.1")
        c.env["SSL_CERT_FILE"] = str(certificate)
        with Origin(certificate=certificate, files={"/relay.wasm": component.binary}) as download:
            def deploy(module):
                return c.deploy("shop", f'[[service]]\nname = "relay"\nruntime = "wasm"\n{module}\ndomain = "relay.test"\n[service.deploy]\nmin_ready = "0s"\n'
                                        f'[[service]]\nname = "api"\nimage = "{APP}"\nport = 8080\n[service.deploy]\nmin_ready = "0s"\n', timeout=400)

            def relay(target=None):
                return ask(c.address, c.ports["http"], target, Host="relay.test")

            (c.infra / "relay.wasm").write_bytes(component.binary)
            assert "shop/relay: sending" in deploy('module = "./relay.wasm"').stdout
            assert relay().body == f"Hello from {component.language}\n".encode()
            assert relay("http://api:8080/").status == 200
            compiled, = c.run.glob("**/agent/compiled/shop.relay/*")
            first = compiled.stat().st_ino

            remote = f'module = "{download.url}/relay.wasm"\nmodule_sha256 = "{hashlib.sha256(component.binary).hexdigest()}"'
            assert "sending" not in deploy(remote).stdout
            assert relay("http://api:8080/").status == 200 and [one["revision"] for one in c.instances("relay") if one["ready"]] == [2]
            assert [file.stat().st_ino for file in compiled.parent.iterdir()] == [first], "the second instance has compiled it again"
