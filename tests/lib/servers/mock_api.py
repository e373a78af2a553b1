"""An API server with fixed responses, for states that a real cluster rarely reaches."""
import http.server
import json
import pathlib
import subprocess
import threading
from typing import Any

from orca import BIN


def run_against(replies: dict[str, tuple[int, Any]], home: pathlib.Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Runs orcactl. replies: the status and body for each path below /api/v1/. An argument PORT becomes the server's port."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def log_message(self, format: str, *args: Any) -> None:
            pass

        def reply(self) -> None:
            status, body = replies.get(self.path.removeprefix("/api/v1/"), (404, {}))
            text = json.dumps(body).encode()
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text)

        do_GET = do_POST = reply

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        port = str(server.server_port)
        command = [str(BIN / "orcactl"), *(port if word == "PORT" else word for word in arguments)]
        try:
            return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False,
                                  env={"ORCA_HOME": str(home), "ORCA_URL": f"http://127.0.0.1:{port}", "ORCA_TOKEN": "token"})
        finally:
            server.shutdown()
