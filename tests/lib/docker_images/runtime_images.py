"""Stand-ins for the official images that generated Dockerfiles start from, made of Debian and conda-forge packages.

They get this machine's CA certificates and package registry settings when they are built, and are never pushed anywhere."""
import contextlib
import fcntl
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
from collections.abc import Iterator

from docker_images.debian_image import debian_image

ROOT = pathlib.Path(__file__).resolve().parents[3]
CA_BUNDLE = "/etc/ssl/certs/ca-certificates.crt"
CA_VARIABLES = ("SSL_CERT_FILE", "PIP_CERT", "REQUESTS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS")
REGISTRY_VARIABLES = ("PIP_INDEX_URL", "UV_DEFAULT_INDEX", "NPM_CONFIG_REGISTRY", "YARN_NPM_REGISTRY_SERVER", "GOPROXY", "GOSUMDB", "GOFLAGS",
                      "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY")
SERVER_PACKAGES: dict[str, list[str]] = {"nginx": ["nginx"], "debian": []}
SLIM = ("ca-certificates", "passwd", "netbase")
FULL = (*SLIM, "gcc", "g++", "make", "git", "libc6-dev", "libpq-dev")
CONDA_PACKAGES = {"node": ["nodejs={}"], "python": ["python={}", "pip"], "golang": ["go-nocgo={}"]}


def _exists(image: str) -> bool:
    return subprocess.run(["docker", "image", "inspect", image], capture_output=True, check=False, timeout=60).returncode == 0


def _conda_runtime(name: str, version: str) -> pathlib.Path:
    """Returns a build context whose `runtime` directory belongs in /usr/local. It is kept for later runs."""
    context = ROOT / "build/runtime-images" / f"{name}-{version}"
    if not (context / "complete").exists():
        shutil.rmtree(context, ignore_errors=True)
        packages = [package.format(version) for package in CONDA_PACKAGES[name]]
        subprocess.run(["micromamba", "create", "--quiet", "--yes", "--always-copy", "--prefix", context / "runtime", "--relocate-prefix", "/usr/local",
                        "--channel", "conda-forge", *packages], check=True, timeout=900)
        (context / "complete").touch()
    return context


def _build(tag: str, context: pathlib.Path, base: str, instructions: list[str]) -> None:
    settings = {**dict.fromkeys(CA_VARIABLES, CA_BUNDLE), **{name: os.environ[name] for name in REGISTRY_VARIABLES if name in os.environ}}
    shutil.copy(os.environ.get("SSL_CERT_FILE", CA_BUNDLE), context / "ca.crt")
    dockerfile = [f"FROM {base}", f"COPY ca.crt {CA_BUNDLE}", "ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                  *(f"ENV {name}={json.dumps(value)}" for name, value in settings.items()), *instructions]
    subprocess.run(["docker", "build", "--quiet", "--tag", tag, "--file", "-", context], input="\n".join(dockerfile), text=True,
                   stdout=subprocess.DEVNULL, check=True, timeout=900)


def _stand_in(image: str) -> str:
    name, variant = image.split(":")
    tag = f"orca-test/{name}:{variant}"
    if _exists(tag):
        return tag

    if name in CONDA_PACKAGES:
        user = ["RUN useradd --create-home --uid 1000 node"] if name == "node" else []
        base = debian_image(*(SLIM if variant.endswith("-slim") or name == "golang" else FULL))
        _build(tag, _conda_runtime(name, variant.removesuffix("-slim")), base, ["COPY runtime /usr/local", *user])
        return tag

    with tempfile.TemporaryDirectory() as context:
        _build(tag, pathlib.Path(context), debian_image(*SLIM, *SERVER_PACKAGES[name]), [])
    return tag


@contextlib.contextmanager
def tagged_as(image: str, source: str) -> Iterator[None]:
    """Gives `source` an official name for the duration, and then returns that name to the real image, if the machine has it."""
    saved = f"orca-test/saved-{image}"
    with open(pathlib.Path(tempfile.gettempdir(), f"orca-test-{image.replace(':', '-')}.lock"), "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        had_image = _exists(image)
        if had_image:
            subprocess.run(["docker", "tag", image, saved], check=True, timeout=60)
        subprocess.run(["docker", "tag", source, image], check=True, timeout=60)
        try:
            yield
        finally:
            if had_image:
                subprocess.run(["docker", "tag", saved, image], check=True, timeout=60)
            subprocess.run(["docker", "rmi", saved if had_image else image], stdout=subprocess.DEVNULL, check=True, timeout=60)


@contextlib.contextmanager
def runtime_images(*images: str) -> Iterator[None]:
    """Provides images such as `python:3.12-slim`, `node:24`, `golang:1.26`, `debian:13-slim` and `nginx:stable-alpine`. The first use takes minutes."""
    with contextlib.ExitStack() as stack:
        for image in sorted(images):  # one order for the locks
            with open(pathlib.Path(tempfile.gettempdir(), "orca-test-runtime-images.lock"), "wb") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)
                stand_in = _stand_in(image)
            stack.enter_context(tagged_as(image, stand_in))
        yield
