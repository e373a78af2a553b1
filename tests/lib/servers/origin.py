"""An HTTP or HTTPS server for the requests of WebAssembly components, which answers in good and bad ways by the path."""
import http.server
import pathlib
import ssl
import subprocess
import threading
from typing import Any, Optional


def write_certificate(path: pathlib.Path, address: str) -> pathlib.Path:
    """A self-signed one for the address, with its key beside it."""
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2", "-subj", f"/CN={path.name}",
                    "-addext", f"subjectAltName=IP:{address}", "-keyout", path.with_suffix(".key"), "-out", path], check=True, capture_output=True)
    return path


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: "Origin"

    def answer(self, body: bytes, status: int = 200, framing: Optional[tuple[str, str]] = None) -> None:
        self.send_response(status)
        self.send_header("X-Seen", f"{self.command} from {self.headers['X-From']}")
        self.send_header(*(framing or ("Content-Length", str(len(body)))))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        self.answer(self.rfile.read(int(self.headers["Content-Length"])))

    def do_GET(self) -> None:
        if self.path in self.server.files:
            self.answer(self.server.files[self.path])
        elif self.path.startswith("/status/"):
            self.answer(b"", int(self.path[8:]))
        elif self.path == "/chunks":
            self.answer(b"4\r\none \r\n3\r\ntwo\r\n0\r\n\r\n", framing=("Transfer-Encoding", "chunked"))
        elif self.path == "/pair":
            self.server.pair.wait(30)
            self.answer(b"met")
        else:
            self.close_connection = True
            if self.path == "/cut":
                self.answer(b"half", framing=("Content-Length", "8"))
            elif self.path == "/silent":
                self.server.ended.wait(60)

    def log_message(self, format: str, *args: Any) -> None:
        pass


class Origin(http.server.ThreadingHTTPServer):
    def __init__(self, address: str = "127.0.0.1", certificate: Optional[pathlib.Path] = None, files: Optional[dict[str, bytes]] = None) -> None:
        super().__init__((address, 0), Handler)
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate, certificate.with_suffix(".key"))
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.files, self.pair, self.ended = files or {}, threading.Barrier(2), threading.Event()
        self.port = self.socket.getsockname()[1]
        self.url = f"{'https' if certificate else 'http'}://{address}:{self.port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *args: Any) -> None:
        self.ended.set()
        self.shutdown()
        self.server_close()
