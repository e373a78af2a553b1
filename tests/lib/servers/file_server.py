"""An HTTPS server for assets and webhooks: with FileServer(ADDRESS, Authority(folder)) as s: s.files["/a"] = b"…"; s.url; s.asked; s.posted"""
import http.server
import ssl
import threading


class FileServer:
    def __init__(self, address, authority):
        """A file that is a str is a redirect to that URL. While `open` is cleared, answers stop in the middle."""
        self.authority, self.files, self.asked, self.posted, self.open = authority, {}, [], [], threading.Event()
        self.open.set()
        outer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                outer.asked.append(self.path)
                content = outer.files[self.path.partition("?")[0]]
                self.send_response(302 if isinstance(content, str) else 200)
                if isinstance(content, str):
                    self.send_header("Location", content)
                    content = b""
                self.send_header("Content-Length", str(len(content)))
                self.end_headers()
                self.wfile.write(content[:len(content) // 2])
                outer.open.wait(60)
                self.wfile.write(content[len(content) // 2:])

            def do_POST(self):
                outer.posted.append((self.path, self.rfile.read(int(self.headers["Content-Length"]))))
                self.send_response(204)
                self.end_headers()

            def log_message(self, *_):
                pass

        authority.issue(address)
        self.server = http.server.ThreadingHTTPServer((address, 0), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(authority.folder / f"{address}.pem", authority.folder / f"{address}.key")
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.url = f"https://{address}:{self.server.server_port}"

    def __enter__(self):
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.open.set()
        self.server.shutdown()
        self.server.server_close()
