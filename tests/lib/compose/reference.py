"""Docker Compose itself: `config` needs no engine."""
import functools
import json
import os
import pathlib
import shutil
import subprocess
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[3]
OWN = ROOT / "build/compose"
VERSION = "5.5.1"


def _is_current(command: list[str]) -> bool:
    """Version 1, which Debian 12 has, is another program, and 2 reads some files otherwise."""
    if not shutil.which(command[0]):
        return False
    done = subprocess.run([*command, "version", "--short"], capture_output=True, text=True, timeout=30, check=False)
    return done.returncode == 0 and not done.stdout.lstrip("v").startswith(("1.", "2."))


@functools.cache
def program() -> list[str]:
    """$ORCA_COMPOSE, one that is installed, or one that this installs into build/compose: from conda-forge, else built by Go."""
    own = OWN / "bin/docker-compose"
    for command in ([os.environ.get("ORCA_COMPOSE", str(own))], ["docker", "compose"], ["docker-compose"]):
        if _is_current(command):
            return command
    return [str(standalone())]


def standalone() -> pathlib.Path:
    """Returns the single executable in build/compose, which can be copied to a test machine."""
    own = OWN / "bin/docker-compose"
    if _is_current([str(own)]):
        return own

    if shutil.which("micromamba"):
        subprocess.run(["micromamba", "create", "-q", "-y", "-p", OWN, "-c", "conda-forge", f"docker-compose={VERSION}"], check=True, timeout=600)
    else:
        subprocess.run(["go", "install", f"github.com/docker/compose/v5/cmd@v{VERSION}"], env={**os.environ, "GOBIN": str(own.parent)}, check=True, timeout=1800)
        (own.parent / "cmd").rename(own)
    return own


def _unescaped(value: Any) -> Any:
    if isinstance(value, dict):
        return {_unescaped(key): _unescaped(inner) for key, inner in value.items()}
    if isinstance(value, list):
        return [_unescaped(inner) for inner in value]
    return value.replace("$$", "$") if isinstance(value, str) else value


def config(folder: pathlib.Path, files: list[str], variables: dict[str, str]) -> dict[str, Any] | str:
    """The project, or why Compose refuses it."""
    options = [word for file in files for word in ("-f", file)]
    done = subprocess.run([*program(), *options, "config", "--format", "json"], cwd=folder, env=variables, capture_output=True, text=True, timeout=60, check=False)
    if done.returncode:
        return done.stderr.strip().splitlines()[-1]
    project: dict[str, Any] = _unescaped(json.loads(done.stdout))
    return project
