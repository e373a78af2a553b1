"""down, shell, open, whoami, logout, db list, and the default project inside a project's directory."""
import json
import subprocess

import pytest
from agent_node import IMAGE, make_image
from orca import APP, BIN, Cluster
from terminal import Terminal

pytestmark = pytest.mark.xdist_group("everyday-commands")  # they share the cluster

JOB = f'[[job]]\nname = "report"\nimage = "{IMAGE}"\nschedule = "0 0 3 1 1 *"\n'


def box(name, keys=""):
    return f'[[service]]\nname = "{name}"\nimage = "{IMAGE}"\ncmd = ["sleep", "9999"]\nstop_grace = "0s"\ndeploy.min_ready = "0s"\n{keys}\n'


@pytest.fixture(scope="module")
def c():
    make_image()
    with Cluster() as cluster:
        cluster.ctl("secrets", "set", "WHO", "shop", "-p", "shop")
        cluster.write("shop", box("web", 'env.WHO = "${secrets.WHO}"\ndepends_on = ["db"]') + box("db", 'volumes = [{name = "data", path = "/data"}]\nbackup.engine = "redis"') + JOB)
        site = f'[[service]]\nname = "site"\nimage = "{APP}"\nport = 8080\ndomain = "blog.test"\ndeploy.min_ready = "0s"\n'
        cluster.deploy("blog", box("web", 'env.WHO = "blog"') + site + JOB)
        yield cluster


def run(c, *args, stdin="", cwd=None, **env):
    env = c.env | {"BROWSER": "", "DISPLAY": "", "WAYLAND_DISPLAY": ""} | env
    return subprocess.run([BIN / "orcactl", *args], input=stdin, capture_output=True, text=True, env=env, cwd=cwd or c.dir, timeout=60, check=False)


def as_json(c, *args, **more):
    return json.loads(run(c, *args, "-o", "json", **more).stdout)


def deployed(c):
    status = as_json(c, "status")
    return {f"{one['project']}/{one['name']}" for one in status["services"] + status["jobs"]}


def log_in(c, home, name, *options):
    token = c.ctl("token", "create", "--name", name, "--expires", "1d", *options).stdout.strip()
    done = run(c, "login", as_json(c, "whoami")["url"], "--context", name, stdin=token, ORCA_HOME=home)
    assert done.returncode == 0, done.stderr
    return token


def test_a_directory_resolves_only_ambiguous_names(c, tmp_path):
    shop = c.infra / "services/shop"
    assert run(c, "inspect", "web", cwd=c.infra).returncode == 1
    for project in ("shop", "blog"):
        directory = c.infra / "services" / project
        assert run(c, "shell", "web", stdin="echo $WHO", cwd=directory).stdout == f"{project}\n"
        assert as_json(c, "job", "history", "report", cwd=directory)["job"]["project"] == project

    for args in (("site",), ("web", "-p", "blog"), ("blog/web",)):
        assert as_json(c, "inspect", *args, cwd=shop)["service"]["project"] == "blog"
    assert "blog/web" in c.ctl("status", "web", cwd=shop).stdout
    assert "shop/web" in c.ctl("scale", "web=1", cwd=shop).stdout
    assert "shop/data" in c.ctl("volume", "inspect", "data", cwd=shop).stdout
    assert run(c, "logs", cwd=shop).returncode == 0
    assert run(c, "cp", "web:/bin/busybox", tmp_path / "copy", cwd=shop).returncode == 0


def test_shell_prefers_bash_and_reports_an_image_without_a_shell(c):
    done = run(c, "shell", "blog/web", stdin="echo $0; exit 127")
    assert (done.returncode, done.stdout, done.stderr) == (127, "sh\n", "")

    run(c, "shell", "blog/web", stdin=r"printf '#!/bin/sh\nKIND=bash exec sh \042$@\042' >/bin/bash; busybox chmod +x /bin/bash")
    assert run(c, "shell", "blog/web", stdin="echo $KIND").stdout == "bash\n"

    done = run(c, "shell", "site")
    assert done.returncode == 1 and "neither bash nor sh" in done.stderr


def test_shell_on_a_terminal(c):
    with Terminal(c, "shell", "shop/web") as terminal:
        terminal.sees("/ #")
        terminal.type("busybox stty size; exit 5\r", "24 80")
        assert terminal.program.wait(10) == 5


def test_open_passes_only_a_url_to_the_browser(c):
    url = f"http://blog.test:{c.ports['http']}/"
    assert run(c, "open", "site").stdout.split() == [url]
    assert run(c, "open", "site", BROWSER="echo").stdout.split() == [url, url]
    assert as_json(c, "open", "site", BROWSER="echo") == {"url": url}
    assert "open the URL manually" in run(c, "open", "site", BROWSER="false").stderr
    assert run(c, "open", BROWSER="echo").stdout.split() == [as_json(c, "whoami")["url"] + "/"] * 2

    done = run(c, "open", "db")
    assert done.returncode == 1 and "port-forward" in done.stderr


def test_db_list(c):
    assert [(one["name"], one["engine"]) for one in as_json(c, "db", "list")["databases"]] == [("db", "redis")]
    assert c.ctl("db", "list").stdout.splitlines()[1].split()[:2] == ["shop/db", "redis"]
    assert "No databases" in c.ctl("db", "list", "-p", "blog").stdout


def test_whoami_and_logout(c, tmp_path):
    token = log_in(c, tmp_path, "ann", "--role", "viewer", "-p", "blog")
    me = as_json(c, "whoami", ORCA_HOME=tmp_path)
    assert (me["name"], me["role"], me["projects"], me["context"]) == ("ann", "viewer", ["blog"], "ann")
    assert run(c, "logout", ORCA_HOME=tmp_path, ORCA_URL=me["url"], ORCA_TOKEN=token).returncode == 2

    assert "still valid" in run(c, "logout", ORCA_HOME=tmp_path).stdout
    assert not (tmp_path / "tokens/ann").exists()
    assert "not logged in" in run(c, "whoami", ORCA_HOME=tmp_path).stderr
    assert "viewer" in run(c, "whoami", ORCA_URL=me["url"], ORCA_TOKEN=token).stdout


def test_logout_protects_admin_tokens(c, tmp_path):
    done = run(c, "logout", "--yes")
    assert done.returncode == 1 and "only admin token" in done.stderr

    log_in(c, tmp_path, "boss", "--role", "admin")
    assert run(c, "logout", ORCA_HOME=tmp_path).returncode == 2
    assert as_json(c, "logout", "--yes", ORCA_HOME=tmp_path) == {"removed": ["boss"], "token_name": "boss", "revoked": False, "current": ""}


def test_another_project_is_never_used_silently(c):
    shop = c.infra / "services/shop"
    assert "warning: using blog/site" in c.ctl("inspect", "site", cwd=shop).stderr
    for command in ("shell", "open"):
        assert "did you mean blog/site?" in run(c, command, "site", cwd=shop).stderr


def test_global_secrets_are_explicit(c):
    shop = c.infra / "services/shop"
    done = run(c, "secrets", "set", "WHO", stdin="one", cwd=shop)
    assert done.stdout == "WHO: created, version 2 (global secret)\n" and "secrets set WHO -p shop" in done.stderr
    assert run(c, "secrets", "import", "-f", "-", stdin="WHO=two", cwd=shop).stdout == "WHO: changed, version 3 (global secret)\n"
    done = run(c, "secrets", "rm", "WHO", "--yes", cwd=shop)
    assert done.stdout == "WHO: deleted (global secret)\n" and "secrets rm WHO -p shop" in done.stderr


def test_login_keeps_a_valid_token(c, tmp_path):
    owner = log_in(c, tmp_path, "owner", "--role", "admin")
    guest = c.ctl("token", "create", "--name", "guest", "--role", "viewer").stdout
    login = ("login", as_json(c, "whoami")["url"], "--context", "owner")
    assert "context owner-previous" in run(c, *login, stdin=guest, ORCA_HOME=tmp_path).stderr
    assert as_json(c, "whoami", ORCA_HOME=tmp_path)["name"] == "guest"
    assert as_json(c, "whoami", "--context", "owner-previous", ORCA_HOME=tmp_path)["name"] == "owner"

    c.ctl("token", "rm", "guest")
    for _ in ("replaces a revoked token", "repeats the same token"):
        assert run(c, *login, stdin=owner, ORCA_HOME=tmp_path).returncode == 0
    assert {one.name for one in (tmp_path / "tokens").iterdir()} == {"owner", "owner-previous"}

    (tmp_path / "tokens/owner").chmod(0o644)  # orcactl refuses to read it
    assert "context owner-previous-2" in run(c, *login, stdin=owner, ORCA_HOME=tmp_path).stderr
    assert "Context owner-previous also has a token" in run(c, "logout", "--yes", ORCA_HOME=tmp_path).stdout


def test_open_defaults_to_the_only_site(c):
    assert "blog.test" in run(c, "open", cwd=c.infra / "services/blog").stdout
    assert run(c, "open", cwd=c.infra / "services/shop").stdout == run(c, "open").stdout
    assert "is a job" in run(c, "open", "shop/report").stderr


def test_hints_for_mistakes(c):
    assert "`environment` in a Compose file" in run(c, "env", "web").stderr
    for args in (("down", "--yes"), ("db", "list"), ("secrets", "set", "KEY", "value"), ("token", "create", "--name", "typo", "--role", "viewer")):
        assert "project shpo does not exist" in c.ctl(*args, "-p", "shpo").stderr


def test_down_never_guesses(c, tmp_path):
    before = deployed(c)
    shop = c.infra / "services/shop"
    (shop / "src").mkdir()
    for directory in (c.infra, c.infra / "services", shop / "src", tmp_path):
        assert "requires a project" in run(c, "down", "--yes", cwd=directory).stderr
    assert "Delete db, web, report (job) from project shop" in run(c, "down", cwd=shop).stderr
    assert "from project blog" in run(c, "down", "-f", "../blog/service.toml", cwd=shop).stderr
    assert "volume rm" in run(c, "down", "-v", "--yes", cwd=shop).stderr
    assert "use -p PROJECT" in run(c, "down", "--env", "staging", "--yes", cwd=shop).stderr
    assert run(c, "down", "-p", "", "--yes", cwd=shop).returncode == 2

    misnamed = tmp_path / "services/shop"
    misnamed.mkdir(parents=True)
    (tmp_path / "cluster.toml").touch()
    (misnamed / "service.toml").write_text(box("web", 'project = "staging"'))
    assert "defines services for project staging" in run(c, "down", "--yes", cwd=misnamed).stderr
    assert run(c, "undelete", cwd=misnamed).stderr.endswith("specify the project\n")
    assert "requires a project" in run(c, "-C", tmp_path, "down", "--yes", cwd=shop).stderr

    (misnamed / "service.toml").write_text(box("web", 'proxy.error_pages = "./errors"'))
    (misnamed / "service.staging.toml").touch()
    assert "from project shop" in run(c, "down", cwd=misnamed).stderr
    assert "use -p PROJECT" in run(c, "down", "-f", "service.staging.toml", "--yes", cwd=misnamed).stderr

    log_in(c, tmp_path, "blogger", "--role", "deployer", "-p", "blog")
    assert run(c, "down", "-p", "shop", "--yes", ORCA_HOME=tmp_path).returncode == 4
    assert deployed(c) == before


def test_down_keeps_data_and_is_reversible(c):
    before = deployed(c)
    shop = c.infra / "services/shop"
    run(c, "shell", "db", stdin="echo kept >/data/file")

    removed = set(as_json(c, "down", "--yes", cwd=shop)["removed"])
    assert removed == {"shop/web", "shop/db", "shop/report"} and deployed(c) == before - removed
    assert "Nothing to delete" in c.ctl("down", cwd=shop).stdout
    refused = run(c, "stop", "web", cwd=shop)
    assert refused.returncode == 1 and "shop/web not found" in refused.stderr and "blog/web" in refused.stderr

    c.ctl("undelete")
    assert deployed(c) == before - {"shop/report"}
    c.ctl("deploy", cwd=shop)
    assert deployed(c) == before
    assert run(c, "shell", "db", stdin="cat /data/file").stdout == "kept\n"
    assert run(c, "shell", "shop/web", stdin="echo $WHO").stdout == "shop\n"


def test_down_of_a_compose_project(c, tmp_path):
    before = deployed(c)
    web = {"image": IMAGE, "command": ["sleep", "9999"], "stop_grace_period": "0s", "x-orca": {"deploy": {"min_ready": "0s"}}}
    for file, name in (("compose.yaml", "wiki"), ("other.yaml", "other")):
        (tmp_path / file).write_text(json.dumps({"name": name, "services": {"web": web}}))
    (tmp_path / "src").mkdir()
    c.ctl("deploy", cwd=tmp_path)
    assert as_json(c, "inspect", "web", cwd=tmp_path)["service"]["project"] == "wiki"
    assert "No databases" in c.ctl("db", "list", cwd=tmp_path).stdout
    assert "shop/db" in c.ctl("db", "list", "--all-projects", cwd=tmp_path).stdout

    assert "requires a project" in run(c, "down", "--yes", cwd=tmp_path / "src").stderr
    assert "project other has no services" in c.ctl("down", "--yes", "-f", "other.yaml", cwd=tmp_path).stdout
    assert "wiki/web: removed" in c.ctl("down", "--yes", cwd=tmp_path).stdout
    assert "found no services in this directory's project, wiki" in c.ctl("ps", cwd=tmp_path).stderr
    assert deployed(c) == before


def test_undelete_stays_within_one_project(c):
    before = deployed(c)
    for name in ("shop/web", "blog/web"):
        c.ctl("rm", name, "--purge", "--yes")

    assert "several projects" in run(c, "undelete", "web").stderr
    assert deployed(c) == before - {"shop/web", "blog/web"}

    shop = c.infra / "services/shop"
    c.ctl("undelete", cwd=shop)
    assert "no deleted service in project shop" in run(c, "undelete", "-p", "shop").stderr
    assert "no deleted service named shop/web" in run(c, "undelete", "web", cwd=shop).stderr
    assert deployed(c) == before - {"blog/web"}

    assert "skipping shop/typo" in c.ctl("undelete", "blog/web", "typo", cwd=shop).stderr
    assert deployed(c) == before

    c.ctl("rm", "blog/web", "--purge", "--yes")
    c.ctl("undo", cwd=shop)
    assert deployed(c) == before


def test_rotating_a_database_password_warns_that_a_restart_is_not_enough(c):
    c.ctl("secrets", "set", "PASSWORD", "old", "-p", "bank")
    uses = 'env.PASSWORD = "${secrets.PASSWORD}"\n'
    c.deploy("bank", box("ledger", uses + 'backup.engine = "postgres"\nvolumes = ["data:/data"]') + box("teller", uses))

    done = run(c, "secrets", "set", "PASSWORD", "-p", "bank", stdin="new")
    assert "does not change the password stored in database bank/ledger" in done.stderr
    assert "bank/teller" not in done.stderr and "`orcactl restart bank/teller`" in done.stdout


def test_a_job_of_this_project_takes_precedence_over_another_projects_service(c):
    c.deploy("press", box("report"))

    assert run(c, "exec", "report", "--", "sh", "-c", ":", cwd=c.infra / "services/press").returncode == 0
    done = run(c, "exec", "report", "--", "sh", "-c", ":", cwd=c.infra / "services/shop")
    assert done.returncode == 1 and "shop/report" in done.stderr


def test_a_failed_first_build_advises_a_retry(c):
    c.write("broken", f'[[service]]\nname = "app"\nbuild.repo = "https://{c.address}:{c.ports["api"]}/app.git"\n')
    done = run(c, "deploy", "-p", "broken", cwd=c.infra)
    assert done.returncode == 1 and "run `orcactl build broken/app`" in done.stdout + done.stderr
