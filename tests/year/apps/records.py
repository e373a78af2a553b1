"""The WSGI application of the blog and the wiki. `PUT /STREAM/NAME` stores a record durably, and `GET /STREAM` lists the MD5 hashes of all records."""
import contextlib
import hashlib
import json
import os
import pathlib
import sqlite3
import subprocess
from typing import Any, Callable

UPLOADS = pathlib.Path("/uploads")


def mariadb(statement: str) -> list[list[str]]:
    done = subprocess.run(["mariadb", "-h", "db", "-u", "blog", "--connect-timeout=5", "-BN", "blog"], text=True, stdout=subprocess.PIPE, check=True, timeout=60,
                          input=f"create table if not exists posts (name varchar(64) primary key, content text); {statement}")
    return [line.split("\t") for line in done.stdout.splitlines()]


def sqlite(statement: str, *values: str) -> list[Any]:
    with contextlib.closing(sqlite3.connect("/data/wiki.db", timeout=30, isolation_level=None)) as database:
        database.executescript("pragma synchronous = extra; create table if not exists pages (name text primary key, content text)")
        return database.execute(statement, values).fetchall()


def upload(name: str, content: str) -> None:
    with open(UPLOADS / name, "w", encoding="ascii") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())

    directory = os.open(UPLOADS, os.O_RDONLY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)


WRITERS: dict[str, Callable[[str, str], object]] = {
    "posts": lambda name, content: mariadb(f"insert into posts values (x'{name.encode().hex()}', x'{content.encode().hex()}')"),
    "uploads": upload,
    "pages": lambda name, content: sqlite("insert into pages values (?, ?)", name, content),
}
READERS: dict[str, Callable[[], list[Any]]] = {
    "posts": lambda: mariadb("select * from posts"),
    "uploads": lambda: [(file.name, file.read_text("latin-1")) for file in UPLOADS.iterdir()],
    "pages": lambda: sqlite("select * from pages"),
}


def respond(request: dict[str, Any]) -> object:
    stream, _, name = request["PATH_INFO"][1:].partition("/")
    if not stream:
        return {"theme": os.environ.get("THEME")}
    if not name:
        return {key: hashlib.md5(content.encode()).hexdigest() for key, content in READERS[stream]()}

    content = request["wsgi.input"].read().decode()
    if len(content) != int(request["CONTENT_LENGTH"]):
        raise EOFError("the request is incomplete")
    WRITERS[stream](name, content)
    return "stored"


def application(request: dict[str, Any], start_response: Callable[..., object]) -> list[bytes]:
    body = json.dumps(respond(request)).encode()
    start_response("200 OK", [("Content-Length", str(len(body)))])
    return [body]


if os.environ.get("THEME", "").startswith("damaging"):
    mariadb("update posts set content = 'damaged'")
    for uploaded in UPLOADS.iterdir():
        uploaded.write_text("damaged")
