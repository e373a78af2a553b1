"""`drill address` against a mock API. tests/cluster/test_several_machines.py moves a real floating IP."""
import http.server
import json
import subprocess
import threading

import pytest
from orca import BIN


class Api(http.server.BaseHTTPRequestHandler):
    """It always reports n1 as the holder."""

    def log_message(self, *_):
        pass

    def reply(self):
        status, body = self.server.replies.get(self.path.removeprefix("/api/v1/"), (404, {}))
        text = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_POST = reply


@pytest.mark.parametrize("state, code, said", [("failed", 1, "no other node was seen"), ("succeeded", 0, "moved from n1 to n2")])
def test_the_operation_decides_if_no_move_was_seen(tmp_path, state, code, said):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Api) as server:
        server.replies = {
            "cluster/addresses": (200, {"addresses": [{"ip": "127.0.0.1", "node": "n1"}]}),
            "cluster/addresses/127.0.0.1/drill": (200, {"node": "n1", "seconds": 0, "operation": "drill-address-1"}),
            "operations/drill-address-1": (200, {"id": "drill-address-1", "state": state, "ended": "2026-01-01T00:00:00Z", "error": said, "drill": {"to": "n2"}}),
        }
        threading.Thread(target=server.serve_forever, daemon=True).start()
        port = str(server.server_port)
        done = subprocess.run([BIN / "orcactl", "drill", "address", "--port", port], capture_output=True, text=True, timeout=60, check=False,
                              env={"ORCA_HOME": str(tmp_path), "ORCA_URL": f"http://127.0.0.1:{port}", "ORCA_TOKEN": "token"})
        server.shutdown()

    assert done.returncode == code and said in done.stdout + done.stderr, done
