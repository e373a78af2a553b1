"""A Django migration that fails only on real rows is caught, on managed PostgreSQL with an archive."""
import contextlib
import hashlib
import os
import select
import socket

import pytest
from backups import container
from docker_images.package_image import package_image
from docker_images.postgres_majors import member_image
from orca import Loop, docker, wait_for

PYTHON = "python3-minimal python3.11-minimal libpython3.11-minimal libpython3.11-stdlib python3-django python3-asgiref python3-sqlparse python3-tz tzdata python3-psycopg2"
MANAGE = """import os
from django.conf import settings
from django.core.management import execute_from_command_line
from django.db import connection
from django.http import HttpResponse
from django.urls import path

database = {"ENGINE": "django.db.backends.postgresql", "HOST": os.environ["DB_HOST"], "NAME": os.environ["NAME"], "USER": "postgres"}
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test", TIME_ZONE="Etc/UTC", INSTALLED_APPS=["shop"], DATABASES={"default": database})

def count(request):
    with connection.cursor() as cursor:
        cursor.execute("select count(*) from shop_customer")
        return HttpResponse(cursor.fetchone()[0])

urlpatterns = [path("", count)]
execute_from_command_line()
"""
WORKER = """import os, smtplib, time, urllib.request
for name, send in (("mail", lambda: smtplib.SMTP(os.environ["MAIL_HOST"], timeout=1)), ("webhook", lambda: urllib.request.urlopen(os.environ["HOOK"], b"x", 1))):
    try:
        send()
    except OSError as error:
        print("tried the", name, error, flush=True)
time.sleep(9999)
"""
MIGRATION = "from django.db import migrations as m, models\nclass Migration(m.Migration):\n    atomic = False\n    dependencies = {}\n    operations = [{}]\n"
FIRST = MIGRATION.format([], 'm.CreateModel("Customer", [("id", models.AutoField(primary_key=True)), ("email", models.TextField())])')
UNIQUE = 'm.RunSQL("select pg_switch_wal()"), m.AlterField("Customer", "email", models.TextField(unique=True))'
LOWERCASE = 'm.RunSQL("update shop_customer set email = lower(email)"), '
SERVICES = """
[[service]]
name = "web"
image = "{image}"
port = 8000
domain = "shop.test"
mounts = ["./services/shop/app:/app:ro"]
command = ["python3", "/app/manage.py", "runserver", "--noreload", "0.0.0.0:8000"]
release.command = ["python3", "/app/manage.py", "migrate"]
env = {{ DB_HOST = "db", NAME = "{database}", PGPASSWORD = "${{secrets.DB_PASSWORD}}" }}
readiness = {{ path = "/", interval = "1s" }}
stop_signal = "SIGKILL"

[[service]]
name = "worker"
image = "{image}"
mounts = ["./services/shop/app:/app:ro"]
command = ["python3", "/app/worker.py"]
env = {{ MAIL_HOST = "{mail}", HOOK = "http://{hook}/" }}
stop_signal = "SIGKILL"
"""


def accept_waiting(servers):
    ready = select.select(servers, [], [], 0)[0]
    for server in ready:
        server.accept()[0].close()
    return len(ready)


@pytest.mark.long
@pytest.mark.timeout(900)
def test_a_migration_that_fails_on_real_rows_is_caught(cluster, tmp_path):
    def sql(statement):
        return docker("exec", container(c)["Id"], "psql", "-XqAtc", statement)

    def rehearse(second, database="postgres", verb="plan"):
        (migrations / "0002.py").write_text(MIGRATION.format([("shop", "0001")], second))
        c.write("shop", managed + SERVICES.format(database=database, **values))
        return c.ctl("-C", str(c.infra), verb, "--rehearse", check=False, timeout=300)

    def archived():
        return {path.name: hashlib.sha256(path.read_bytes()).digest() for path in tmp_path.glob("archive/**/0*") if path.is_file()}

    c, folder = cluster, cluster.infra / "services/shop"
    os.chown(tmp_path, 999, 999)
    (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[policy]\nallow_host_paths = ["{tmp_path}"]\n')
    c.ctl("-C", str(c.infra), "db", "create", "postgres", "db", "-p", "shop", "--replicas", "1", "--archive", str(tmp_path))
    c.ctl("secrets", "import", "-f", str(folder / ".env"), "-p", "shop")
    (folder / "db-image/Dockerfile").write_text(f"FROM {member_image()}\n")
    managed = (folder / "service.toml").read_text()
    c.deploy("shop", managed, timeout=300)
    wait_for(lambda: "The archive has" in c.ctl("db", "status", "shop/db", check=False).stdout and archived(), 180, every=2)

    migrations = folder / "app/shop/migrations"
    migrations.mkdir(parents=True)
    for name, text in {"manage.py": MANAGE, "worker.py": WORKER, "shop/migrations/__init__.py": "\n", "shop/migrations/0001.py": FIRST}.items():
        (folder / "app" / name).write_text(text)

    with contextlib.ExitStack() as stack:
        gateway = next(iter(container(c)["NetworkSettings"]["Networks"].values()))["Gateway"]
        mocks = [stack.enter_context(socket.create_server((gateway, 0))) for _ in range(2)]
        values = {name: "%s:%d" % mock.getsockname() for name, mock in zip(("mail", "hook"), mocks)}
        values["image"] = package_image("orca-test/django:rehearsal", *PYTHON.split())
        c.deploy("shop", managed + SERVICES.format(database="postgres", **values), timeout=300)
        wait_for(lambda: "tried the webhook" in c.ctl("logs", "shop/worker").stdout, 60, every=0.5)
        assert accept_waiting(mocks) == 2

        sql("insert into shop_customer (email) values ('Anna@shop.test'), ('anna@shop.test')")
        sql("create database empty")
        before = archived()
        with Loop(c, "shop.test", pause=0.2) as clients:
            on_empty = rehearse(LOWERCASE + UNIQUE, "empty")
            on_rows = rehearse(LOWERCASE + UNIQUE, verb="deploy")

        assert on_empty.returncode == 0 and "tried the mail" in on_empty.stdout and "tried the webhook" in on_empty.stdout, on_empty
        assert on_rows.returncode == 1 and "the rehearsal failed" in on_rows.stderr and "is duplicated" in on_rows.stdout, on_rows
        assert accept_waiting(mocks) == 0
        assert clients.ok and not clients.failed
        assert sql("select email from shop_customer order by id").split() == ["Anna@shop.test", "anna@shop.test"]

        # The copies are on a later timeline, or ahead of production.
        after = archived()
        assert before.items() <= after.items() and max(after)[:24] < sql("select pg_walfile_name(pg_current_wal_lsn() + 1)")

        assert rehearse(UNIQUE, verb="deploy").returncode == 0
        assert sql("select count(*) from django_migrations") == "2"
