"""From `git push` of a one-line change until the application serves it, beside `docker build` and the application's own startup."""
import hashlib
import hmac
import http.client
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))

from docker_images.package_image import package_image  # noqa: E402
from figures import median, quantile, table  # noqa: E402
from orca import Cluster, wait_for  # noqa: E402
from rounds import spread, target  # noqa: E402
from servers.git_host import Checkout, GitHost  # noqa: E402

ROUNDS = 10
LIMIT_SECONDS = 3
BASE, PLAIN_IMAGE = "orca-test/bench-django:1", f"orca-test/bench-plain:{os.getpid()}"
PACKAGES = ("python3-minimal python3.11-minimal libpython3.11-minimal libpython3.11-stdlib python3-django python3-asgiref python3-sqlparse python3-tz "
            "tzdata python3-gunicorn python3-pkg-resources").split()
WEB = "python3 -m gunicorn --bind 0.0.0.0:$PORT shop:application"
FILES = {"Dockerfile": f"FROM {BASE}\nCOPY . /app\nWORKDIR /app\n", ".dockerignore": ".git\n",
         "Procfile": f"web: {WEB}\nworker: python3 -m http.server\n"}
SOURCE = """from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="bench")
urlpatterns = [path("", lambda request: HttpResponse("TEXT"))]
application = get_wsgi_application()
"""


def docker(*arguments: str) -> str:
    return subprocess.run(["docker", *arguments], capture_output=True, text=True, check=True, timeout=120).stdout.strip()


def request(address: str, port: int, method: str, path: str, body: bytes | None = None, headers: dict[str, str] | None = None) -> str:
    connection = http.client.HTTPConnection(address, port, timeout=10)
    try:
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        assert response.status == 200, f"{method} {path}: status {response.status}"
        return response.read().decode()
    finally:
        connection.close()


def measure_docker(directory: pathlib.Path, text: str) -> tuple[float, float]:
    """Returns the seconds for the build, and from the start of the container's process to its first response."""
    (directory / "shop.py").write_text(SOURCE.replace("TEXT", text))
    began = time.monotonic()
    docker("build", "-qt", PLAIN_IMAGE, str(directory))
    build = time.monotonic() - began

    container = docker("run", "-d", "-e", "PORT=8000", PLAIN_IMAGE, "sh", "-c", f"exec {WEB}")
    began = time.monotonic()
    try:
        address = docker("inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", container)
        wait_for(lambda: request(address, 8000, "GET", "/") == text, 60, every=0.01)
        return build, time.monotonic() - began
    finally:
        docker("rm", "-f", container)
        docker("image", "rm", PLAIN_IMAGE)


def measure_push(cluster: Cluster, checkout: Checkout, secret: str, text: str) -> float:
    began = time.monotonic()
    commit = checkout.push({"shop.py": SOURCE.replace("TEXT", text)})
    body = json.dumps({"ref": "refs/heads/main", "after": commit, "repository": {"full_name": "acme/shop"}}).encode()
    signature = hmac.new(secret.encode(), body, hashlib.sha256).hexdigest()
    request(cluster.address, cluster.ports["api"], "POST", "/api/v1/webhooks/gitea", body, {"X-Gitea-Signature": signature})
    wait_for(lambda: cluster.get("shop.test").text == text, 60, every=0.01)
    seconds = time.monotonic() - began

    wait_for(lambda: cluster.api("GET", "/api/v1/projects/shop/repository").json()["state"] == "deployed", 120)
    return seconds


def main() -> dict[str, Any]:
    package_image(BASE, *PACKAGES)
    builds, startups, pushes = [], [], []
    with Cluster() as cluster, GitHost() as host, tempfile.TemporaryDirectory() as folder:
        url, directory = host.create("acme/shop"), pathlib.Path(folder, "shop")
        checkout = Checkout(host, "acme/shop", directory)
        checkout.push({**FILES, "shop.py": SOURCE})
        secret, = re.findall(r"Secret: +(\S+)", cluster.ctl("repo", "connect", url, "--domain", "shop.test", timeout=300).stdout)

        for number in range(ROUNDS):
            build, startup = measure_docker(directory, f"docker {os.getpid()} {number}")
            builds.append(build)
            startups.append(startup)
            pushes.append(measure_push(cluster, checkout, secret, f"orca {os.getpid()} {number}"))

    added = [push - build - startup for push, build, startup in zip(pushes, builds, startups)]
    rows = {"docker build": builds, "the application's startup": startups, "git push until orca serves it": pushes, "difference": added}
    table(f"repository: a one-line change to a Django application with a worker, {ROUNDS} times", ["", "median", "p90"],
          [[name, f"{median(values):.2f} s", f"{quantile(values, 0.9):.2f} s"] for name, values in rows.items()])
    return {"build_seconds": median(builds), "startup_seconds": median(startups), "push_seconds": median(pushes),
            "targets": [target("push to response, minus docker build and startup (s)", spread(added), LIMIT_SECONDS)]}


if __name__ == "__main__":
    print(json.dumps(main(), indent=2))
