"""Prometheus scrapes a cluster as docs/cluster/metrics.md says, and evaluates every query of the dashboards; a collector gets metrics and spans."""
import contextlib
import http.server
import json
import re
import ssl
import subprocess
import threading
import urllib.parse
import urllib.request

import pytest
from certificates import Authority
from orca import APP, ROOT, Cluster, wait_for

SERVICE = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndomain = "web.test"\n[service.deploy]\nmin_ready = "0s"\n[service.proxy]\nrequest_ids = true\n'
ABSENT = {"node_hwmon_temp_celsius", "node_disk"}  # not every machine has sensors, or disks that it shows


@contextlib.contextmanager
def prometheus(c):
    """With the example of the documentation, for this cluster's address."""
    text = (ROOT / "docs/cluster/metrics.md").read_text()
    config = re.search(r"```yaml\n(scrape_configs:.*?)```", text, re.S)[1]
    config = config.replace("127.0.0.1:6880", f"{c.address}:{c.ports['api']}")
    path = c.dir / "prometheus.yml"
    path.write_text("global:\n  scrape_interval: 250ms\n  scrape_timeout: 250ms\n" + config)
    address = f"{c.address}:9090"
    with subprocess.Popen(["prometheus", f"--config.file={path}", f"--storage.tsdb.path={c.dir}/tsdb", f"--web.listen-address={address}"],
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield address
        finally:
            process.kill()


def query(address, text):
    with urllib.request.urlopen(f"http://{address}/api/v1/query?query={urllib.parse.quote(text)}", timeout=5) as reply:
        return json.load(reply)["data"]["result"]


class Collector(http.server.BaseHTTPRequestHandler):
    names: set = set()
    spans: list = []

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        known = self.headers["Authorization"] == "Basic b3JjYTpzM2NyZXQ="  # orca:s3cret
        if known:
            self.spans.extend(span for r in body.get("resourceSpans", []) for scope in r["scopeSpans"] for span in scope["spans"])
            self.names.update((self.path, m["name"]) for r in body.get("resourceMetrics", []) for s in r["scopeMetrics"] for m in s["metrics"] if m["gauge"]["dataPoints"])
        self.send_response(200 if known else 401)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("authority")
    authority = Authority(folder)
    authority.issue("localhost")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "localhost.pem", folder / "localhost.key")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Collector) as collector, Cluster(start=False) as c:
        collector.socket = context.wrap_socket(collector.socket, server_side=True)
        threading.Thread(target=collector.serve_forever, daemon=True).start()
        c.env["SSL_CERT_FILE"] = str(authority.path)
        c.start()
        c.ctl("secrets", "set", "COLLECTOR", "s3cret", "--all-projects")
        (c.infra / "cluster.toml").write_text(f"""[cluster]
name = "test"
[observability]
otlp_endpoint = "https://localhost:{collector.server_port}"
otlp_user = "orca"
otlp_password = "${{secrets.COLLECTOR}}"
""")
        c.deploy("shop", SERVICE)
        yield c
        collector.shutdown()


def test_a_collector_gets_metrics_and_spans(cluster):
    trace, parent = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"

    def of(path):
        cluster.get("web.test", f"{path}?secret=1", headers={"traceparent": f"00-{trace}-{parent}-01"} if path == "/traced" else {})
        return next((span for span in Collector.spans if {"key": "url.path", "value": {"stringValue": path}} in span["attributes"]), None)

    traced = wait_for(lambda: of("/traced"), every=0.1)
    assert (traced["traceId"], traced["parentSpanId"], traced["name"]) == (trace, parent, "GET")
    own = wait_for(lambda: of("/own"), every=0.1)
    assert "parentSpanId" not in own and own["traceId"] != trace and int(own["endTimeUnixNano"]) > int(own["startTimeUnixNano"])
    assert "secret=1" not in json.dumps(Collector.spans)

    # A CPU rate needs the node's second report, which can come just after the first export.
    wait_for(lambda: any(path == "/v1/metrics" for path, _ in list(Collector.names)), message="the first export")
    wait_for(lambda: ("/v1/metrics", "orca.node.cpu") in Collector.names)


@pytest.mark.main("cluster/metrics")
def test_prometheus_evaluates_every_query_of_the_dashboards(cluster):
    queries = [t["expr"] for board in sorted((ROOT / "deploy/grafana").glob("*.json")) for p in json.loads(board.read_text())["panels"] for t in p["targets"]]
    assert len(queries) > 15
    with prometheus(cluster) as address:

        def missing():
            assert cluster.get("web.test").status == 200
            assert cluster.api("GET", "/api/v1/top").status == 200  # while somebody looks, nodes report every two seconds
            return [q for q in queries if not query(address, q) and not any(name in q for name in ABSENT)]

        wait_for(lambda: not missing(), 60, 0.2, message="every query has a result")
        assert {r["metric"]["instance"] for r in query(address, "node_load1")} == {"n1"}
    # The same figures for graphs.
    series = wait_for(lambda: cluster.api("GET", "/api/v1/metrics/history?node=n1&metric=memory").json()["series"])
    assert series[0]["node"] == "n1" and max(v or 0 for v in series[0]["values"]) > 1e6
    refused = cluster.api("GET", "/api/v1/metrics/history?since=yesterday")
    assert refused.status == 400 and "since" in refused.json()["error"]
