"""Minimal images of PostgreSQL 15 and 17, named like the official one, and the image of members."""
import contextlib
import os
import subprocess

from docker_images.debian_image import debian_13_image
from orca import Cluster, docker

REPOSITORY = f"orca-test/{os.getpid()}/postgres"
SERVICE = """[[service]]
name = "db" # stays
image = "%s"
volumes = ["data:/var/lib/postgresql/data"]
deploy = { min_ready = "0s" }
stop_signal = "SIGINT"
"""
DOCKERFILE = """FROM %s
RUN cd /etc/apt/sources.list.d && cp older.list.off older.list && apt-get update && apt-get install -y --no-install-recommends postgresql-15 postgresql-17
ARG MAJOR
ENV PATH=/usr/lib/postgresql/$MAJOR/bin:$PATH PGDATA=/var/lib/postgresql/data
RUN install -d -m 700 -o postgres $PGDATA
CMD [ -s $PGDATA/PG_VERSION ] || { runuser -u postgres -- initdb -A trust && echo host all all all trust >>$PGDATA/pg_hba.conf; }; \\
    exec setpriv --reuid postgres --regid postgres --init-groups postgres -h '*'
"""


@contextlib.contextmanager
def plain_images():
    for major in (15, 17):
        subprocess.run(["docker", "build", "-qt", f"{REPOSITORY}:{major}", "--build-arg", f"MAJOR={major}", "-"], input=DOCKERFILE % debian_13_image(), text=True, check=True)
    try:
        yield
    finally:
        docker("image", "rm", "--no-prune", f"{REPOSITORY}:15", f"{REPOSITORY}:17")


def member_image():
    """It is kept, so that later runs reuse its layers."""
    with Cluster(start=False) as c:
        c.ctl("-C", str(c.infra), "db", "create", "postgres", "db", "-p", "shop", "--replicas", "1")
        file = c.infra / "services/shop/db-image/Dockerfile"
        file.write_text(file.read_text().replace("debian:13", debian_13_image()))
        subprocess.run(["docker", "build", "-q", "--network", "host", "-t", "orca-test/member", file.parent], check=True, timeout=1200)
    return "orca-test/member"
