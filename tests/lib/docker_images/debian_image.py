"""Images of Debian's own packages, for tests with real applications."""
import fcntl
import hashlib
import pathlib
import re
import subprocess
import tempfile
from typing import Sequence


def _mirror() -> list[str]:
    lists = [pathlib.Path("/etc/apt/sources.list"), *pathlib.Path("/etc/apt/sources.list.d").glob("*")]
    text = "\n".join(path.read_text() for path in lists if path.is_file())
    return re.findall(r"^(?:deb |URIs:).*?(https?://\S+/debian)/?(?: |$)", text, re.M)[:1]


def _bootstrap(release: str, variant: str, packages: Sequence[str], *options: str) -> str:
    image = "orca-test/debian:" + hashlib.sha256(" ".join([*packages, *options]).encode()).hexdigest()[:16]
    with open(pathlib.Path(tempfile.gettempdir(), f"orca-test-{image[-16:]}.lock"), "wb") as lock:  # tests that run at once share one image
        fcntl.flock(lock, fcntl.LOCK_EX)
        if subprocess.run(["docker", "image", "inspect", image], capture_output=True, check=False).returncode == 0:
            return image
        left_out = [f"--dpkgopt=path-exclude=/usr/share/{folder}/*" for folder in ("locale", "man", "doc")]
        included = [f"--include={','.join(packages)}"] if packages else []
        archive = subprocess.run(["mmdebstrap", "--quiet", f"--variant={variant}", *included, "--dpkgopt=force-unsafe-io", *left_out, *options,
                                  release, "-", *_mirror()], stdout=subprocess.PIPE, check=True).stdout
        subprocess.run(["docker", "import", "-", image], input=archive, stdout=subprocess.DEVNULL, check=True)
    return image


def debian_image(*packages: str) -> str:
    """Debian 12 with these packages. It takes minutes to make, and is kept for later runs. Needs root and mmdebstrap."""
    return _bootstrap("bookworm", "essential", packages)


def debian_13_image() -> str:
    """In place of `debian:13`. Renaming older.list.off adds Debian 12's packages, which have another major version of PostgreSQL."""
    older = f"deb {[*_mirror(), 'http://deb.debian.org/debian'][0]} bookworm main"
    return _bootstrap("trixie", "minbase", [], f'--customize-hook=echo "{older}" >"$1/etc/apt/sources.list.d/older.list.off"')
