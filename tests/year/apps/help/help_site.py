"""The help site, which is deployed from its own repository. Its worker reports its version to the web process, which shows both versions."""
import json
import os
import pathlib
import signal
import sys
import time
import urllib.request
from typing import Any, Callable

VERSION = f"{pathlib.Path('release').read_text()} {os.environ['ORCA_COMMIT']}"
seen = {"web": VERSION}


def application(request: dict[str, Any], respond: Callable[[str, list[tuple[str, str]]], object]) -> list[bytes]:
    if request["REQUEST_METHOD"] == "POST":
        seen["worker"] = request["wsgi.input"].read().decode()

    respond("200 OK", [("Content-Type", "application/json")])
    return [json.dumps(seen).encode()]


def worker() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    while True:
        try:
            urllib.request.urlopen(f"http://web:{os.environ['PORT']}/", VERSION.encode(), timeout=5).close()
        except OSError as error:
            print(error, file=sys.stderr)
        time.sleep(2)


if __name__ == "__main__":
    worker()
