"""The shop: a Django site, with a migration, a worker and a cron job (`python3 shop.py COMMAND`)."""
# mypy: disable-error-code="import"
import os
import pathlib
import sys
import time
import urllib.parse
from typing import Any

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import Error, connection
from django.http import JsonResponse
from django.urls import path

URL = urllib.parse.urlsplit(os.environ["DATABASE_URL"])
DATABASE = {"ENGINE": "django.db.backends.postgresql", "HOST": URL.hostname, "NAME": URL.path[1:], "USER": URL.username,
            "PASSWORD": urllib.parse.unquote(URL.password or ""), "OPTIONS": {"connect_timeout": 5}}
IDENTITY = {"release": pathlib.Path("release").read_text(), "key": os.environ["API_KEY"], "greeting": os.environ.get("GREETING", "")}

settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test", TIME_ZONE=None, DATABASES={"default": DATABASE},
                   LOGGING={"version": 1, "handlers": {"stderr": {"class": "logging.StreamHandler"}}, "root": {"handlers": ["stderr"]}})


def sql(statement: str, *values: object) -> list[Any]:
    with connection.cursor() as cursor:
        cursor.execute(statement, values)
        return list(cursor.fetchall()) if cursor.description else []


def record_activity(process: str) -> None:
    sql("insert into activity values (%s, %s, %s, %s) on conflict (process) do update set release = excluded.release, key = excluded.key, at = excluded.at",
        process, IDENTITY["release"], IDENTITY["key"], time.time())


def home(request: Any) -> Any:
    return JsonResponse(IDENTITY)


def activity(request: Any) -> Any:
    return JsonResponse({process: {"release": release, "key": key, "at": at} for process, release, key, at in sql("select * from activity")})


def orders(request: Any) -> Any:
    return JsonResponse(dict(sql("select name, md5(content) from orders")))


def order(request: Any, name: str) -> Any:
    sql("insert into orders values (%s, %s)", name, request.body.decode())
    return JsonResponse("stored", safe=False)


def migrate() -> None:
    sql("create table if not exists orders (name text primary key, content text, shipped boolean default false)")
    sql("create table if not exists activity (process text primary key, release text, key text, at double precision)")
    record_activity("migrate")

    if IDENTITY["release"].startswith(("damaging", "strict")):
        sql("update orders set content = 'damaged'")
    if IDENTITY["release"].startswith("strict"):
        sql("alter table orders add column customer text not null")


def mask() -> None:
    sql("update orders set content = 'masked'")
    sql("delete from activity")


def worker() -> None:
    while True:
        time.sleep(2)
        try:
            if sql("update orders set shipped = true where not shipped returning name"):
                record_activity("worker")
        except Error as error:
            print(error, file=sys.stderr)
            connection.close()


def report() -> None:
    print(sql("select count(*) from orders"))
    record_activity("report")


urlpatterns = [path("", home), path("activity", activity), path("orders", orders), path("orders/<name>", order)]
application = get_wsgi_application()

if __name__ == "__main__":
    {"migrate": migrate, "mask": mask, "worker": worker, "report": report}[sys.argv[1]]()
elif IDENTITY["release"].startswith("broken"):
    raise RuntimeError("this release cannot serve")
