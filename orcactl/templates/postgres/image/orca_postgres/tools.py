"""Programs, SQL, HTTP and files, with time limits and errors for people."""
import http.client
import json
import os
import pathlib
import ssl
import subprocess
import sys
from typing import Any, Optional

from .settings import SOCKETS, Failure


def say(text: str) -> None:
    print(f"orca-postgres: {text}", file=sys.stderr, flush=True)


def attempt(*argv: str, text: str = "", env: Optional[dict[str, str]] = None, timeout: Optional[float] = 60) -> "subprocess.CompletedProcess[str]":
    """The caller checks the exit code."""
    try:
        return subprocess.run(argv, input=text, env=env, capture_output=True, text=True, timeout=timeout, check=False)
    except subprocess.TimeoutExpired:
        raise Failure(f"{argv[0]} timed out after {timeout} s") from None


def run(*argv: str, text: str = "", env: Optional[dict[str, str]] = None, timeout: Optional[float] = 60) -> str:
    done = attempt(*argv, text=text, env=env, timeout=timeout)
    if done.returncode != 0:
        said = " ".join((done.stderr + done.stdout).split())
        raise Failure(f"{argv[0]}: {said[max(said.find('ERROR'), 0):][:600]}")
    return done.stdout.strip()


def sql(text: str, socket: str = str(SOCKETS), timeout: Optional[float] = 60) -> str:
    """Commits do not wait for a replica. Statements stay out of the log, since some have passwords."""
    options = "-c synchronous_commit=local -c log_statement=none -c log_min_duration_statement=-1 -c log_min_error_statement=panic"
    return run("psql", "-XqAt", "-h", socket, "-U", "postgres", "-v", "ON_ERROR_STOP=1", "-v", "VERBOSITY=terse", text=text,
               env=os.environ | {"PGOPTIONS": options}, timeout=timeout)


def request(host: str, port: int, path: str, body: Any = None, *, method: str = "", timeout: float = 2, tls: Optional[ssl.SSLContext] = None,
            headers: Optional[dict[str, str]] = None) -> tuple[int, Any]:
    """The status and the body, as JSON or else as text. Status 0: no answer, and why."""
    link = http.client.HTTPSConnection(host, port, timeout=timeout, context=tls) if tls else http.client.HTTPConnection(host, port, timeout=timeout)
    try:
        link.request(method or ("GET" if body is None else "POST"), path, None if body is None else json.dumps(body), headers or {})
        response = link.getresponse()
        text = response.read().decode(errors="replace")
    except (OSError, http.client.HTTPException) as error:
        return 0, str(error)
    finally:
        link.close()
    try:
        return response.status, json.loads(text)
    except ValueError:
        return response.status, text


def sync_folder(path: pathlib.Path) -> None:
    folder = os.open(path, os.O_RDONLY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)


def write(path: pathlib.Path, text: str) -> None:
    """After a power cut the file has the old text or the new one."""
    new = path.with_name(path.name + ".new")
    with new.open("w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    new.rename(path)
    sync_folder(path.parent)
