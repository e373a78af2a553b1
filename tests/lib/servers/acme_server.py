"""A small ACME server for what pebble lacks: renewal information (RFC 9773), and names of itself for CAA records. It issues without any challenge and
checks no signatures; `orders` has each order's payload."""
import base64
import datetime
import http.server
import json
import shutil
import ssl
import subprocess
import tempfile
import threading

from certificates import CA_EXTENSIONS


def _openssl(*args, **more):
    return subprocess.run(["openssl", *args], check=True, capture_output=True, **more).stdout


def _decode(text):
    return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))


class AcmeServer:
    """with AcmeServer(address) as acme: …; window: seconds from now until the suggested window begins and ends; life: seconds of a
    certificate."""

    def __init__(self, address, window=(3600, 7200), retry_after=3600, life=86400):
        self.window, self.retry_after, self.life = window, retry_after, life
        self.orders, self.asked, self.certificates = [], [], []
        self.dir = tempfile.mkdtemp(prefix="orca-acme-server-")
        self.ca = f"{self.dir}/ca.pem"
        new_key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        _openssl("req", "-x509", *CA_EXTENSIONS, *new_key, "-keyout", f"{self.dir}/ca.key", "-out", self.ca, "-subj", "/CN=test CA", "-days", "9")
        _openssl("req", *new_key, "-keyout", f"{self.dir}/server.key", "-out", f"{self.dir}/server.csr", "-subj", "/CN=acme")
        open(f"{self.dir}/index", "w").close()
        with open(f"{self.dir}/config", "w") as f:
            f.write(f"[ca]\ndefault_ca=own\n[own]\ndatabase={self.dir}/index\nnew_certs_dir={self.dir}\nrand_serial=yes\nunique_subject=no\ndefault_md=sha256\npolicy=any\n"
                    "[any]\ncommonName=optional\n")
        self.server = http.server.ThreadingHTTPServer((address, 0), self._handler())
        self.url = f"https://{address}:{self.server.server_port}"
        with open(f"{self.dir}/server.csr", "rb") as f:
            chain = self._sign(f.read(), f"IP:{address}")
        with open(f"{self.dir}/server.pem", "wb") as f:
            f.write(chain)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(f"{self.dir}/server.pem", f"{self.dir}/server.key")
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True)

    def _sign(self, request, names):
        with open(f"{self.dir}/extensions", "w") as f:
            f.write(f"subjectAltName={names}\nauthorityKeyIdentifier=keyid\n")
        with open(f"{self.dir}/request", "wb") as f:
            f.write(request)
        until = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=self.life)
        return _openssl("ca", "-batch", "-notext", "-config", f"{self.dir}/config", "-cert", self.ca, "-keyfile", f"{self.dir}/ca.key", "-enddate", f"{until:%Y%m%d%H%M%SZ}",
                        "-subj", "/CN=test", "-extfile", f"{self.dir}/extensions", "-in", f"{self.dir}/request")

    def settings(self, *more):
        return "\n".join([f'[acme]\nemail = "ops@example.com"\ndirectory = "{self.url}/directory"\nca_file = "{self.ca}"', *more, ""])

    def answer(self, path, payload):
        """Status, object or PEM text, and more headers."""
        what, _, number = path[1:].partition("/")
        if what == "directory":
            return 200, {**{name: f"{self.url}/{name}" for name in ("newNonce", "newAccount", "newOrder", "renewalInfo")}, "meta": {"caaIdentities": ["ca.test"]}}, {}
        if what == "newAccount":
            return 201, {"status": "valid"}, {"Location": f"{self.url}/account/1"}
        if what == "newOrder":
            self.orders.append(payload)
            self.certificates.append(None)
            what, number = "order", str(len(self.orders) - 1)
        if what == "finalize":
            names = ",".join(f"DNS:{one['value']}" for one in self.orders[int(number)]["identifiers"])
            request = b"-----BEGIN CERTIFICATE REQUEST-----\n" + base64.encodebytes(_decode(payload["csr"])) + b"-----END CERTIFICATE REQUEST-----\n"
            self.certificates[int(number)] = self._sign(request, names).decode()
            what = "order"
        if what == "order":
            done = self.certificates[int(number)] is not None
            return 201, {"status": "valid" if done else "ready", "authorizations": [], "finalize": f"{self.url}/finalize/{number}",
                         "certificate": f"{self.url}/certificate/{number}"}, {"Location": f"{self.url}/order/{number}"}
        if what == "certificate":
            return 200, self.certificates[int(number)], {}
        if what == "renewalInfo":
            self.asked.append(number)
            start, end = (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=s) for s in self.window)
            window = {"start": start.isoformat(timespec="seconds").replace("+00:00", "Z"), "end": end.isoformat(timespec="seconds").replace("+00:00", "Z")}
            return 200, {"suggestedWindow": window, "explanationURL": "https://ca.test/why"}, {"Retry-After": str(self.retry_after)}
        return 200 if what == "newNonce" else 404, {}, {}

    def _handler(self):
        acme = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def reply(self):
                length = int(self.headers.get("Content-Length") or 0)
                payload = json.loads(self.rfile.read(length))["payload"] if length else ""
                status, content, headers = acme.answer(self.path, json.loads(_decode(payload)) if payload else None)
                body = content.encode() if isinstance(content, str) else json.dumps(content).encode()
                self.send_response(status)
                for name, value in {"Replay-Nonce": "n", "Content-Length": str(len(body)), **headers}.items():
                    self.send_header(name, value)
                self.end_headers()
                if self.command != "HEAD":
                    self.wfile.write(body)

            do_GET = do_HEAD = do_POST = reply

            def log_message(self, *_):
                pass

        return Handler

    def __enter__(self):
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()
        shutil.rmtree(self.dir, ignore_errors=True)
