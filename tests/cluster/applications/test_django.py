"""Django with PostgreSQL behind an nginx, all from Debian's packages: built from git, then rolled out and restarted under load with an open WebSocket.

Each is a single instance, and Django and PostgreSQL have volumes: so each stops before its successor starts."""
import json
import os
import pathlib
import urllib.request

import pytest
from load import Load
from orca import ROOT, wait_for
from docker_images.package_image import package_image
from servers.git_host import Checkout, GitHost
from servers.postgres_image import postgres_image
from systemd_node import SystemdNode, host_docker
from websocket import WebSocket

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
DJANGO, NGINX, POSTGRES = (f"orca-test/{name}:django" for name in ("python", "nginx", "postgres"))
PYTHON = ("python3-minimal python3.11-minimal libpython3.11-minimal libpython3.11-stdlib python3-django python3-asgiref python3-sqlparse python3-tz tzdata "
          "python3-psycopg2 python3-uvicorn python3-click python3-h11 python3-wsproto").split()
DOCKERFILE = f"""FROM {DJANGO}
RUN mkdir /uploads && chown www-data /uploads
COPY . /app
WORKDIR /app
USER www-data
CMD ["python3", "-m", "uvicorn", "--host", "0.0.0.0", "--no-access-log", "--lifespan", "off", "shop.site:application"]
"""
SITE = """import os

from django.conf import settings
from django.core.asgi import get_asgi_application
from django.db import connection
from django.http import JsonResponse
from django.urls import path

settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test", TIME_ZONE="Etc/UTC",
                   DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "HOST": "db", "NAME": "postgres", "USER": "postgres"}})
VERSION = open("version").read()


def visit(request):
    with connection.cursor() as cursor:
        cursor.execute("insert into visits default values")
        cursor.execute("select count(*) from visits")
        return JsonResponse({"version": VERSION, "user": os.getuid(), "visits": cursor.fetchone()[0]})


urlpatterns = [path("", visit)]
django = get_asgi_application()


async def application(scope, receive, send):
    if scope["type"] == "http":
        return await django(scope, receive, send)
    while (event := await receive())["type"] != "websocket.disconnect":
        await send({"type": "websocket.accept"} if event["type"] == "websocket.connect" else {"type": "websocket.send", "text": VERSION})
"""
MIGRATE = 'import shop.site as site\nsite.connection.cursor().execute("create table if not exists visits (id serial)")\n'
NGINX_CONF = """daemon off;
pid /tmp/pid;
error_log stderr;
events {}
http {
    access_log off;
    client_body_temp_path /tmp/1; proxy_temp_path /tmp/2; fastcgi_temp_path /tmp/3; uwsgi_temp_path /tmp/4; scgi_temp_path /tmp/5;
    server {
        location / { proxy_pass http://web:8000; }
        location /ws {
            proxy_pass http://web:8000;
            proxy_http_version 1.1;
            proxy_set_header Upgrade $http_upgrade;
            proxy_set_header Connection upgrade;
            proxy_read_timeout 1h;
        }
    }
}
"""
SERVICES = f"""[[service]]
name = "db"
image = "{POSTGRES}"
port = 5432
volumes = ["db:/var/lib/postgresql/data"]
readiness = {{ exec = ["pg_isready", "-h", "127.0.0.1"], interval_secs = 1 }}
deploy = {{ min_ready = "100ms" }}

[[service]]
name = "web"
port = 8000
volumes = ["uploads:/uploads"]
depends_on = ["db"]
release = {{ command = ["python3", "migrate.py"] }}
deploy = {{ min_ready = "100ms" }}
build = {{ repo = "REPO" }}

[[service]]
name = "nginx"
image = "{NGINX}"
command = ["nginx", "-e", "stderr", "-c", "/nginx.conf"]
mounts = ["./services/shop/nginx.conf:/nginx.conf"]
port = 80
domain = "shop.test"
depends_on = ["web"]
deploy = {{ min_ready = "100ms" }}
"""


@pytest.fixture(name="n")
def machine():
    with SystemdNode() as n:
        try:
            package_image(DJANGO, *PYTHON)
            package_image(NGINX, "nginx")
            postgres_image(POSTGRES)
            for image in (DJANGO, NGINX, POSTGRES):
                n.load(image)
        finally:
            host_docker("image", "rm", DJANGO, NGINX, POSTGRES, check=False)
        n.install(DEBS)
        n.sh(f"orcactl init --name n1 --address {n.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in n.sh("orcactl nodes", check=False), 60, every=0.2, message="the node is ready")
        yield n


def visit(n):
    with urllib.request.urlopen(urllib.request.Request(f"http://{n.address}/", headers={"Host": "shop.test"}), timeout=60) as answer:
        return json.load(answer)


def open_websocket(n, version):
    socket = WebSocket(n.address, 80, "/ws", "", {"Host": "shop.test", "Authorization": None, "Sec-WebSocket-Protocol": None}, timeout=60)
    socket.send_raw(socket.frame(1, b"which version?"))
    assert socket.receive() == (1, version.encode())
    return socket


def instances(n, service):
    found = json.loads(n.sh(f"orcactl inspect shop/{service} -o json"))
    return found["rollout"]["state"], [(int(i["id"].split(".")[1]), i["ready"]) for i in found["instances"]]


def replace(n, service, command):
    [(before, _)] = instances(n, service)[1]
    n.sh(f"{command} 2>&1", timeout=180)

    def is_replaced():
        state, now = instances(n, service)
        return state == "complete" and len(now) == 1 and now[0][0] > before and now[0][1]
    wait_for(is_replaced, 120, every=0.3, message=f"{service} has a new instance")


@pytest.mark.timeout(600)
def test_no_request_fails_while_each_part_is_replaced(n, tmp_path):
    with GitHost(n.gateway()) as host:
        url = host.create("acme/shop")
        repo = Checkout(host, "acme/shop", tmp_path / "shop")
        repo.push({"Dockerfile": DOCKERFILE, "shop/site.py": SITE, "migrate.py": MIGRATE, "version": "one"})
        n.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n')
        n.write("/root/infra/services/shop/nginx.conf", NGINX_CONF)
        n.write("/root/infra/services/shop/service.toml", SERVICES.replace("REPO", url))
        n.sh("orcactl -C /root/infra deploy 2>&1", timeout=240)
        assert visit(n) == {"version": "one", "user": 33, "visits": 1}
        repo.push({"version": "two"})
        steps = (("web", "orcactl build shop/web", "one"), *((name, f"orcactl restart shop/{name}", "two") for name in ("web", "db", "nginx")))
        with Load(n, connections=4, host="shop.test", pause_ms=50, timeout=60) as load:
            for service, command, version in steps:
                socket = open_websocket(n, version)
                replace(n, service, command)
                socket.close()
                assert visit(n)["version"] == "two", f"after {command}"
    assert not load.failed and load.answered > 50, load.text + n.sh("orcactl logs shop/nginx --tail 20; orcactl logs shop/web --tail 20")
    assert visit(n)["visits"] > load.answered, "PostgreSQL has a row for each answer"
