"""The tutorial's application. POST adds an entry to PostgreSQL, and GET lists the entries."""
import contextlib
import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg2

TITLE = "Guestbook"
MAX_ENTRY_BYTES = 1000


def query(sql: str, *values: str) -> list[str]:
    with contextlib.closing(psycopg2.connect(os.environ["DATABASE_URL"], connect_timeout=5)) as connection:
        with connection, connection.cursor() as cursor:
            cursor.execute(sql, values)
            return [row[0] for row in cursor] if cursor.description else []


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path == "/healthz":
            self.respond("ok")
            return

        self.respond(TITLE, *query("SELECT text FROM entries ORDER BY id"))

    def do_POST(self) -> None:
        length = int(self.headers.get("Content-Length", "0"))
        if not 0 < length <= MAX_ENTRY_BYTES:
            self.send_error(400, f"An entry must have 1 to {MAX_ENTRY_BYTES} bytes")
            return

        query("INSERT INTO entries (text) VALUES (%s)", self.rfile.read(length).decode(errors="replace"))
        self.do_GET()

    def respond(self, *lines: str) -> None:
        body = "".join(f"{line}\n" for line in lines).encode()

        self.send_response(200)
        self.send_header("Content-Type", "text/plain; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if sys.argv[1:] == ["migrate"]:
    query("CREATE TABLE IF NOT EXISTS entries (id serial PRIMARY KEY, text text NOT NULL)")
else:
    with contextlib.suppress(KeyboardInterrupt):
        ThreadingHTTPServer(("0.0.0.0", 8080), Handler).serve_forever()
