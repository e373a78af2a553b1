"""The base images, which stand for those of a registry. They are small, because the cluster copies and backs up every image built on them."""
import pathlib
import re
import subprocess

from docker_images.debian_image import debian_13_image
from docker_images.package_image import package_image

PYTHON = "orca-test/year-python:1"
DEBIAN = "orca-test/year-debian:13"
PYTHON_PACKAGES = ("python3-minimal python3.11-minimal libpython3.11-minimal libpython3.11-stdlib python3-django python3-asgiref python3-sqlparse python3-tz "
                   "tzdata python3-psycopg2 python3-gunicorn python3-pkg-resources mariadb-client-core").split()
UNUSED = re.compile(r"/django/contrib/|/share/zoneinfo/(?!Etc/)\w+/|/bin/(?!python3$|mariadb$)|/python3.11/(test|pydoc_data)/")


def build() -> None:
    package_image(PYTHON, *PYTHON_PACKAGES, unused=UNUSED)
    context = pathlib.Path(__file__).with_name("apps") / "debian"
    subprocess.run(["docker", "build", "-qt", DEBIAN, "--build-arg", f"BASE={debian_13_image()}", context], capture_output=True, check=True, timeout=600)
