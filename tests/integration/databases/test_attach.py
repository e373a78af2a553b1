"""Attaching a database sets one variable, which later deploys keep."""
import pytest
from databases.engines import Database
from orca import APP, Cluster


def service(name, more=""):
    return f'[[service]]\nname = "{name}"\nimage = "{APP}"\ndeploy.min_ready = "0s"\n{more}\n'


# The engine is declared, so that no real server is needed.
CACHE = service("cache", 'backup.engine = "redis"\nenv.REDIS_PASSWORD = "${secrets.CACHE_PASSWORD}"')
WORKER = '[[service]]\nname = "worker"\ninherit = "web"\ndeploy.min_ready = "0s"\n'


def variables(cluster: Cluster, name: str) -> list[str]:
    (container,) = cluster.running(name)
    return list(container["Config"]["Env"] or [])


def test_the_variable_reaches_all_processes_and_survives_a_deploy(cluster):
    c = cluster
    c.ctl("secrets", "set", "CACHE_PASSWORD", "only-an-example", "-p", "shop")
    c.deploy("shop", CACHE + service("web") + WORKER)

    said = c.ctl("db", "attach", "shop/cache", "worker").stdout
    assert "shop/web: REDIS_URL = redis://default:${secrets.CACHE_PASSWORD}@cache:6379" in said and "only-an-example" not in said
    assert "already attached" in c.ctl("db", "attach", "shop/cache", "web").stdout
    assert c.service("cache")["connection"]["variable"] == "REDIS_URL"

    c.deploy("shop", CACHE + service("web", 'env.MODE = "fast"') + WORKER)
    for name in ("shop/web", "shop/worker"):
        assert {"REDIS_URL=redis://default:only-an-example@cache:6379", "MODE=fast"} <= set(variables(c, name))


@pytest.mark.long
def test_the_next_deploy_after_a_rollback_attaches_the_database_again(cluster):
    c = cluster
    c.ctl("secrets", "set", "CACHE_PASSWORD", "only-an-example", "-p", "shop")
    c.deploy("shop", CACHE + service("web"))
    c.ctl("db", "attach", "shop/cache", "web")
    c.deploy("shop", CACHE + service("web", 'env.MODE = "broken"'))
    c.ctl("rollback", "shop/web", "--to", "1", "--wait")
    assert not any(pair.startswith("REDIS_URL=") for pair in variables(c, "shop/web"))
    c.ctl("db", "attach", "shop/cache", "web", "--variable", "EDITED_AFTERWARD")

    c.deploy("shop", CACHE + service("web", 'env.MODE = "fast"'))
    assert "REDIS_URL=redis://default:only-an-example@cache:6379" in variables(c, "shop/web")

    # A rollback of the attachment alone is meant to undo it.
    c.ctl("db", "attach", "shop/cache", "web", "--variable", "OTHER_URL")
    c.ctl("rollback", "shop/web", "--wait")
    c.deploy("shop", CACHE + service("web", 'env.MODE = "faster"'))
    assert not any(pair.startswith("OTHER_URL=") for pair in variables(c, "shop/web"))


@pytest.mark.long
@pytest.mark.parametrize("after_rollback", ["nothing", "overwrite", "delete"])
def test_a_reverted_volume_returns_unless_it_was_discarded(cluster, after_rollback):
    c = cluster
    c.deploy("shop", service("web"))
    spec = c.api("GET", "/api/v1/services/web?project=shop").json()["spec"]
    assert c.api("POST", "/api/v1/deploy?edit=true", {"services": [{**spec, "volumes": ["uploads:/uploads"]}]}).status == 200
    c.deploy("shop", service("web", 'env.MODE = "broken"'))
    c.ctl("rollback", "shop/web", "--to", "1", "--wait")

    if after_rollback == "overwrite":
        c.deploy("shop", service("web"), "--overwrite")
    elif after_rollback == "delete":
        c.ctl("volume", "rm", "shop/uploads", "--yes")

    c.deploy("shop", service("web", 'env.MODE = "fast"'))
    (container,) = c.running("shop/web")
    assert ("/uploads" in [mount["Destination"] for mount in container["Mounts"]]) == (after_rollback == "nothing")


@pytest.mark.long
def test_an_attachment_that_would_not_work_is_refused(cluster):
    c = cluster
    c.ctl("secrets", "set", "CACHE_PASSWORD", "only-an-example", "-p", "shop")
    c.write("blog", service("site"))
    c.deploy("shop", CACHE + service("web", 'env.REDIS_URL = "redis://elsewhere"'))

    def refusal(*args):
        done = c.ctl("db", "attach", *args, check=False)
        assert done.returncode == 1, done.stdout
        return done.stderr

    assert "already has another value for REDIS_URL" in refusal("shop/cache", "web")
    assert "only services in the project shop" in refusal("shop/cache", "blog/site")
    assert "not a recognized database" in refusal("shop/web", "cache")
    assert "variable: must be" in refusal("shop/cache", "web", "--variable", "A B")
    assert c.service("web")["service"]["revision"] == 1

    c.ctl("db", "attach", "cache", "shop/web", "--variable", "CACHE_URL")
    assert "REDIS_URL=redis://elsewhere" in variables(c, "shop/web")
    c.ctl("db", "attach", "shop/cache", "web", "--replace")
    assert "REDIS_URL=redis://default:only-an-example@cache:6379" in variables(c, "shop/web")

    c.ctl("secrets", "set", "CACHE_PASSWORD", "with/slash", "-p", "shop")
    said = refusal("shop/cache", "web", "--variable", "THIRD")
    assert "not valid in a URL" in said and "with/slash" not in said


@pytest.mark.long
def test_db_create_writes_the_variable_into_the_file(cluster):
    c = cluster
    c.write("shop", "# mine\n" + service("web") + WORKER)
    file = c.infra / "services/shop/service.toml"

    c.ctl("-C", str(c.infra), "db", "create", "postgres", "db", "--attach", "shop/worker")
    written = file.read_text()
    assert written.startswith("# mine\n")
    assert written.index('"postgres://postgres:${secrets.DB_PASSWORD}@db:5432/postgres"') < written.index('name = "worker"')

    for target, cause in (("shop/web", "already has the variable DATABASE_URL"), ("shop/none", "does not define none")):
        assert cause in c.ctl("-C", str(c.infra), "db", "create", "mysql", "second", "--attach", target, check=False).stderr
    assert file.read_text() == written


CLIENTS = {
    "postgres": ('psql "$DATABASE_URL" -Atc "select 6 * 7"', "42\n"),
    "redis": ('redis-cli -u "$REDIS_URL" incr visits', "1\n"),
}


@pytest.mark.long
@pytest.mark.timeout(600)
@pytest.mark.parametrize("engine", CLIENTS)
def test_a_client_logs_in_with_the_url(cluster, engine):
    db = Database(cluster, engine)
    cluster.deploy("shop", db.service() + f'[[service]]\nname = "web"\nimage = "{db.image}"\nreplicas = 0\n')
    db.wait()
    cluster.ctl("db", "attach", db.id, "web")

    script, expected = CLIENTS[engine]
    done = cluster.ctl("run", "--service", "shop/web", "--entrypoint", "sh", "--", "-c", script)
    assert done.stdout == expected, done.stderr
