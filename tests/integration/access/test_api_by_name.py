"""[cluster] domain: the API at https://orca.DOMAIN, with a public certificate, through the proxy's ports for services."""
import http.client
import json
import os
import shutil
import socket
import ssl
import subprocess
import threading
import time

import pytest
from certificates import Authority
from orca import BIN, Cluster, busybox_image, docker, wait_for

NAME = "orca.example.test"
SETTINGS = '[cluster]\nname = "test"\ndomain = "example.test"\n'


@pytest.fixture(scope="module", name="c")
def cluster_with_domain():
    with Cluster() as c:
        c.ca = Authority(c.dir / "ca")
        (c.infra / "cluster.toml").write_text(SETTINGS)
        c.ctl("-C", str(c.infra), "deploy")
        wait_for(lambda: c.get(NAME, "/api/v1/health").status == 403, message="the proxy knows the API's name")
        refused = c.get(NAME, "/api/v1/health")
        assert "HTTPS" in refused.text, refused.text  # never in plain text
        chain, key = c.ca.issue(NAME)
        assert c.api("PUT", f"/api/v1/certificates/{NAME}", {"chain": chain, "key": key}).status == 200
        wait_for(lambda: ask(c, "/api/v1/health").status == 200, message="HTTPS")
        yield c


def connect(c):
    raw = socket.create_connection((c.address, c.ports["https"]), timeout=10)
    return ssl.create_default_context(cadata=c.ca.pem).wrap_socket(raw, server_hostname=NAME)


def ask(c, path, method="GET", token="", **headers):
    connection = http.client.HTTPConnection(NAME)
    connection.sock = connect(c)
    connection.request(method, path, headers={"Authorization": f"Bearer {token or c.token()}", **headers})
    answer = connection.getresponse()
    answer.body = answer.read()
    connection.close()
    return answer


def test_the_api_answers_to_its_name(c):
    assert json.loads(ask(c, "/api/v1/nodes").body)["nodes"][0]["name"] == "n1"
    assert ask(c, "/api/v1/nodes", token="wrong").status == 401
    assert ask(c, "/metrics").status == 200
    answer = c.get(NAME, "/api/v1/nodes")
    assert answer.status == 308 and answer.headers["Location"] == f"https://{NAME}:{c.ports['https']}/api/v1/nodes"


def test_the_proxy_says_who_asks_and_nobody_else_can(c):
    assert ask(c, "/api/v1/nodes", token="wrong", **{"X-Forwarded-For": "9.9.9.9"}).status == 401
    connection = http.client.HTTPConnection(c.address, c.ports["api"], timeout=5)
    connection.request("GET", "/api/v1/nodes", headers={"Authorization": "Bearer wrong", "X-Forwarded-For": "9.9.9.9"})
    assert connection.getresponse().status == 401
    seen = wait_for(lambda: (s := {e["from"] for e in c.api("GET", "/api/v1/audit").json()["entries"] if e["status"] == 401}) and len(s) > 1 and s)
    assert seen == {"127.0.0.1 via orca-proxy", "127.0.0.1"}, seen
    folder, file = (c.run / "run/api").stat(), (c.run / "run/api/rest.sock").stat()
    assert folder.st_mode & 0o777 == 0o700 and file.st_mode & 0o777 == 0o600


def test_a_session_of_the_web_page(c):
    """Over TLS its cookie is one that no other host of the domain can set."""
    cookie = ask(c, "/api/v1/session", "POST").getheader("Set-Cookie")
    assert cookie.startswith("__Host-orca=") and cookie.endswith("; HttpOnly; SameSite=Strict; Secure")


def test_no_service_can_have_the_name(c):
    service = f'[[service]]\nname = "thief"\nimage = "x"\nport = 80\ndomain = "{NAME}"\n'
    done = c.deploy("shop", service, check=False)
    assert done.returncode != 0 and f"{NAME} is reserved for the API" in done.stderr + done.stdout
    shutil.rmtree(c.infra / "services/shop")
    # A name that a service has can't become the API's.
    c.deploy("shop", service.replace(NAME, "orca.other.test"), "--no-wait")
    (c.infra / "cluster.toml").write_text(SETTINGS.replace("example.test", "other.test"))
    shutil.rmtree(c.infra / "services/shop")
    done = c.ctl("-C", str(c.infra), "deploy", check=False)
    assert done.returncode != 0 and "shop/thief" in done.stderr + done.stdout, done.stdout + done.stderr
    (c.infra / "cluster.toml").write_text(SETTINGS)
    c.ctl("rm", "thief", "--yes")


def test_only_an_admin_replaces_its_certificate(c):
    deployer = c.ctl("token", "create", "--name", "dev", "--role", "deployer", "--project", "shop").stdout.strip()
    chain, key = c.ca.issue(NAME)
    assert c.api("PUT", f"/api/v1/certificates/{NAME}", {"chain": chain, "key": key}, token=deployer).status == 403


def remote(c, *args, **more):
    """orcactl as on another machine: the name leads to the cluster, and the test's authority is one of the system's."""
    if os.geteuid() or not shutil.which("unshare"):
        pytest.skip("root is needed to give the name an address")
    hosts = c.dir / "hosts"
    hosts.write_text(f"{c.address} {NAME}\n127.0.0.1 localhost\n")
    env = {**c.env, "ORCA_HOME": str(c.dir / "far"), "SSL_CERT_FILE": str(c.ca.path)}
    command = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(hosts), str(BIN / "orcactl"), *args]
    return subprocess.Popen(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **more)


def run(c, *args, text="", code=0):
    out, err = (process := remote(c, *args)).communicate(text, timeout=60)
    assert process.returncode == code, out + err
    return out, err


def test_login_exec_and_streams(c):
    run(c, "login", f"{NAME}:{c.ports['https']}", text=c.token() + "\n")
    config = json.loads((c.dir / "far/config.json").read_text())
    assert "ca" not in config["contexts"]["orca-example-test"]
    assert "n1" in run(c, "nodes")[0]
    image = f"orca-test/name:run-{os.getpid()}"
    busybox_image(image)
    events = remote(c, "events", "-f")
    seen = []
    threading.Thread(target=lambda: seen.extend(iter(events.stdout.readline, "")), daemon=True).start()
    try:
        c.deploy("shop", f'[[service]]\nname = "box"\nimage = "{image}"\npull = "never"\ncommand = ["/bin/busybox", "sh", "-c", "i=0; while /bin/busybox sleep 0.2; do i=$((i+1)); echo line $i; done"]\n')
        wait_for(lambda: any("box" in line for line in seen), message="events through the name")
        text = "in and out\n" * 20000
        assert run(c, "exec", "-i", "box", "--", "/bin/busybox", "sh", "-c", "/bin/busybox cat; exit 7", text=text, code=7)[0] == text
        logs = remote(c, "logs", "-f", "box")
        first = [logs.stdout.readline() for _ in range(3)]
        time.sleep(0.5)
        assert all("line" in line for line in first) and logs.stdout.readline() and logs.poll() is None
        logs.terminate()
        logs.communicate(timeout=10)
        c.ctl("rm", "box", "--yes")
    finally:
        events.terminate()
        events.communicate(timeout=10)
        docker("image", "rm", "-f", image, check=False)


def test_a_certificate_that_is_not_public(c):
    (c.dir / "far").mkdir(exist_ok=True)
    c.ca, ca = Authority(c.dir / "other-ca"), c.ca
    try:
        _, err = run(c, "login", f"{NAME}:{c.ports['https']}", "--context", "no", text="x\n", code=2)
        assert "--ca-hash" in err
    finally:
        c.ca = ca


def test_without_an_apiserver(c):
    c.kill("apiserver")
    wait_for(lambda: ask(c, "/api/v1/health").status == 200, message="the apiserver is back")
