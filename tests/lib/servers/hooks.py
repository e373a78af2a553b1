"""A receiver of webhooks and heartbeats."""
import http.server
import json
import threading
from typing import Any


class Hooks(http.server.ThreadingHTTPServer):
    """with Hooks(address) as hooks: …; hooks.of("/path") has the bodies that it took there. Paths in hooks.broken get the status 500."""

    def __init__(self, address: str) -> None:
        super().__init__((address, 0), Hook)
        self.got: list[tuple[str, str]] = []
        self.broken: set[str] = set()
        self.url = f"http://{address}:{self.server_port}"

    def of(self, path: str) -> list[str]:
        return [body for at, body in self.got if at == path]

    def json_of(self, path: str) -> list[Any]:
        return [json.loads(body) for body in self.of(path)]

    def __enter__(self) -> "Hooks":
        threading.Thread(target=self.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class Hook(http.server.BaseHTTPRequestHandler):
    server: Hooks

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        broken = self.path in self.server.broken
        if not broken:
            self.server.got.append((self.path, body))
        self.send_response(500 if broken else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_GET = do_POST

    def log_message(self, format: str, *args: Any) -> None:
        pass
