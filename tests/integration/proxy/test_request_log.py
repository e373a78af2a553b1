"""`orcactl logs NAME --requests`, and requests at a log target."""
import http.client
import http.server
import json
import re
import signal
import subprocess
import threading

import pytest
from orca import APP, BIN, Cluster, wait_for

pytestmark = pytest.mark.long


def service(name, rules):
    return f'[[service]]\nname = "{name}"\nimage = "{APP}"\nport = 8080\ndomain = "{name}.test"\n[service.deploy]\nmin_ready = "0s"\n[service.proxy]\n{rules}\n'


class Loki(http.server.BaseHTTPRequestHandler):
    lines = []

    def do_POST(self):
        for stream in json.loads(self.rfile.read(int(self.headers["Content-Length"])))["streams"]:
            if stream["stream"]["instance"].endswith("/requests"):
                self.lines += [(stream["stream"]["instance"], text) for _, text in stream["values"]]
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.fixture(scope="module")
def cluster():
    with Cluster() as c, http.server.HTTPServer((c.address, 3100), Loki) as loki:
        threading.Thread(target=loki.serve_forever, daemon=True).start()
        (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[logs]\nforward = [{{ type = "loki", url = "http://{c.address}:3100" }}]\n')
        c.n2 = c.join("n2")
        c.deploy("shop", service("web", 'max_header = 1024') + service("sent", 'request_log = "forward"') + service("quiet", 'request_log = "off"'))
        wait_for(lambda: all(c.get(f"{name}.test").status == 200 for name in ("web", "sent", "quiet")) and at_n2(c, "web.test", "/") == 200)
        yield c
        loki.shutdown()


def at_n2(c, host, path):
    port = re.search(r"^http = (\d+)", (c.n2.run / "node.toml").read_text(), re.M)[1]
    connection = http.client.HTTPConnection(c.n2.address, int(port), timeout=10)
    connection.request("GET", path, headers={"Host": host})
    status = connection.getresponse().status
    connection.close()
    return status


def requests(c, name, *options):
    return c.ctl("logs", name, "--requests", *options).stdout.splitlines()


def test_requests_of_all_proxies_are_merged(cluster):
    c = cluster
    # A proxy timestamps a request after it has sent the response, so the client's next request could overtake it.
    assert c.get("web.test", "/env?one").status == 200
    wait_for(lambda: requests(c, "web", "--grep", "one"), message="n1 has logged its request")
    assert at_n2(c, "web.test", "/env?two") == 200
    wait_for(lambda: requests(c, "web", "--grep", "two"), message="n2 has logged its request")
    assert c.get("web.test", "/env?three", headers={"X-Large": "x" * 2000}).status == 431
    found = [re.fullmatch(r"\d{4}-\S+Z 127\.\S+ (\d+) GET web\.test/env\?(\w+) [\d.]+ms \d+B (\S+)", line).groups() for line in requests(c, "web", "--grep", "env")]
    assert found == [("200", "one", "web.1"), ("200", "two", "web.1"), ("431", "three", "-")]
    newest = [json.loads(line) for line in requests(c, "web", "--tail", "1", "-o", "json")]
    assert [(line["node"], line["text"].split()[4]) for line in newest] == [("n2", "web.test/env?two"), ("n1", "web.test/env?three")]
    assert requests(c, "quiet") == []
    assert "cannot be combined with instance" in c.ctl("logs", "web", "--requests", "--instance", "1", check=False).stderr


def test_requests_are_those_of_the_tokens_projects(cluster):
    for project, status in (("shop", 200), ("other", 404)):
        token = cluster.ctl("token", "create", "--name", project, "--role", "viewer", "--project", project).stdout.strip()
        answer = cluster.api("GET", "/api/v1/services/web/logs?project=shop&requests=true", token=token)
        assert answer.status == status and ("web.test/" in answer.text) == (status == 200)


def test_following_goes_on_over_restarts(cluster, tmp_path):
    c, out = cluster, tmp_path / "out"

    def seen():
        return re.findall(r"bytes\?(\d+)", out.read_text())

    assert c.get("web.test", "/bytes?1").status == 200
    with out.open("w") as file, subprocess.Popen([BIN / "orcactl", "logs", "web", "--requests", "-f"], env=c.env, stdout=file) as follower:
        try:
            wait_for(lambda: seen() == ["1"])
            c.kill("apiserver")
            assert at_n2(c, "web.test", "/bytes?2") == 200
            wait_for(lambda: seen() == ["1", "2"])
            c.kill("proxy", signal.SIGTERM)
            wait_for(lambda: c.log("proxy").count('msg="ready"') == 2, message="the next proxy")
            assert c.get("web.test", "/bytes?3").status == 200
            wait_for(lambda: seen() == ["1", "2", "3"])
        finally:
            follower.terminate()


def test_each_forwarded_request_arrives_once(cluster):
    c = cluster

    def arrived():
        return [int(found[1]) for _, text in Loki.lines if (found := re.search(r"bytes\?(\d+)", text))]

    for n in range(1, 41):
        assert c.get("sent.test", f"/bytes?{n}", headers={"User-Agent": 'a "b"'}).status == 200
        if n == 20:
            wait_for(lambda: len(arrived()) == 20)
            c.kill("agent", signal.SIGTERM)
    wait_for(lambda: 40 in arrived())
    assert sorted(arrived()) == list(range(1, 41))
    assert {label for label, _ in Loki.lines} == {"shop/sent/requests"}
    assert re.fullmatch(r'sent\.test 127\.\S+ - - \[\S+ \+0000\] "GET /bytes\?\d+ HTTP/1\.1" 200 \d+ "-" "a \\x22b\\x22" \d+\.\d{3}', Loki.lines[-1][1])
