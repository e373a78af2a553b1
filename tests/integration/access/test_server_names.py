"""Which certificates of a cluster's own CA orcactl takes for the API's, before it sends its token."""
import http.server
import json
import os
import ssl
import subprocess
import threading

import pytest
from certificates import Authority
from orca import BIN


@pytest.mark.parametrize("name, of_this_ca, accepted", [
    ("127.0.0.1", True, True),
    ("master.orca.internal", True, True),
    ("master.orca.internal", False, False),
    ("*.orca.internal", True, False),
    ("127.0.0.2", True, False),
    ("n2", True, False),
])
def test_the_host_or_the_name_of_masters(tmp_path, name, of_this_ca, accepted):
    tokens = []

    class Api(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            tokens.append(self.headers["Authorization"])
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b'{"nodes": []}')

    ca = Authority(tmp_path / "ca")
    (tmp_path / "server.pem").write_text("".join((ca if of_this_ca else Authority(tmp_path / "other")).issue(name)))
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "server.pem")
    with http.server.HTTPServer(("127.0.0.1", 0), Api) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        (tmp_path / "config.json").write_text(json.dumps({"current": "c", "contexts": {"c": {"url": f"https://127.0.0.1:{server.server_port}", "ca": ca.pem}}}))
        (tmp_path / "tokens").mkdir()
        (tmp_path / "tokens/c").write_text("orca_test")
        (tmp_path / "tokens/c").chmod(0o400)
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        try:
            done = subprocess.run([BIN / "orcactl", "nodes"], env={**os.environ, "ORCA_HOME": str(tmp_path)}, capture_output=True, text=True, timeout=60, check=False)
        finally:
            server.shutdown()
    assert (done.returncode, tokens) == ((0, ["Bearer orca_test"]) if accepted else (3, [])), done.stderr
