"""docs/reference/builds.md: several services and jobs that are built from one folder, or from one repository."""
import json
import os
import shutil

import pytest
from orca import Cluster, docker, wait_for
from servers.git_host import Checkout, GitHost

BASE = f'FROM scratch\nLABEL test={os.getpid()}\nCOPY . /src/\nCOPY busybox /bin/busybox\nENTRYPOINT ["/bin/busybox", "sh", "-c"]\n'
QUICK = 'stop_grace = "0s"\ndeploy = { min_ready = "0s" }\n'
STATE = 'volumes = ["state:/state"]\n'
MIGRATE = '[[job]]\nname = "migrate"\ncommand = ["/bin/busybox cp /src/version /state/version"]\n' + STATE
APP = ('[[service]]\nname = "app"\ndepends_on = ["migrate"]\n' + QUICK + STATE
       + 'command = ["echo app $(/bin/busybox cat /src/version) on $(/bin/busybox cat /state/version); exec /bin/busybox sleep 9999"]\n')


@pytest.fixture(scope="module")
def c():
    with Cluster() as cluster:
        yield cluster


def idle(name, build):
    return f'[[service]]\nname = "{name}"\ncommand = ["exec /bin/busybox sleep 9999"]\n{QUICK}[service.build]\n{build}\n'


def fill(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    (folder / "web").mkdir(parents=True, exist_ok=True)
    shutil.copy("/bin/busybox", folder / "web/busybox")


def builds(c, project, name):
    return c.api("GET", f"/api/v1/services/{name}/builds?project={project}").json().get("builds", [])


def revisions(c, project, name):
    return len(c.api("GET", f"/api/v1/services/{name}?project={project}").json()["revisions"])


def files_of(c, service):
    return set(docker("exec", c.running(service)[0]["Id"], "/bin/busybox", "ls", "-A", "/src").split())


@pytest.mark.long
def test_several_are_built_from_one_folder(c, tmp_path):
    def deploy(more="", *args, check=True):
        text = (MIGRATE + '[job.build]\ncontext = "web"\n' + APP + more + '[service.build]\ncontext = "web"\n'
                + idle("outside", 'context = "web"\ndockerfile = "../docker/Dockerfile"')
                + idle("inline", f'context = "web"\ndockerfile_inline = {json.dumps(BASE.replace("COPY . /src/", "COPY notes /src/"))}'))
        return c.deploy("shop", text, "-p", "shop", "--build", str(tmp_path), *args, check=check, timeout=200)

    names = ("migrate", "app", "outside", "inline")
    fill(tmp_path, {"web/Dockerfile": BASE, "web/version": "1", "web/notes": "", "web/cache": "", "web/.dockerignore": "cache\n",
                    "docker/Dockerfile": BASE, "docker/Dockerfile.dockerignore": "version\ncache\n.dockerignore"})
    assert json.loads(deploy("", "-o", "json").stdout)["ok"]
    assert sum(len(builds(c, "shop", name)) for name in ("migrate", "app")) == 1
    assert files_of(c, "shop/outside") == {"Dockerfile", "busybox", "notes"} and files_of(c, "shop/inline") == {"notes"}
    wait_for(lambda: "app 1 on 1" in c.ctl("logs", "shop/app").stdout)

    os.utime(tmp_path / "web/version", (1, 1))
    (tmp_path / "web/cache").write_text("ignored")
    assert "Nothing to change" in deploy().stdout
    assert sum(len(builds(c, "shop", name)) for name in names) == 3

    (tmp_path / "web/version").write_text("2")
    deploy('env = { NEW = "key" }\n')
    wait_for(lambda: "app 2 on 2" in c.ctl("logs", "shop/app").stdout)
    assert [revisions(c, "shop", name) for name in names[1:]] == [2, 1, 1]

    (tmp_path / "web/version").write_text("3")
    (tmp_path / "docker/Dockerfile").write_text("NONSENSE\n")
    failed = deploy('env = { NEW = "other" }\n', "-o", "json", check=False)
    assert failed.returncode == 1 and json.loads(failed.stdout)["state"] == "failed"
    assert [revisions(c, "shop", name) for name in names[1:]] == [2, 1, 1]
    assert "Nothing to change" in c.deploy("shop", MIGRATE + '[job.build]\ncontext = "web"\n', "shop/migrate").stdout


def test_a_build_stays_in_its_folder_and_project(c, tmp_path):
    fill(tmp_path / "sent", {})
    (tmp_path / "Dockerfile").write_text(BASE)
    (tmp_path / "sent/Dockerfile").symlink_to(tmp_path / "Dockerfile")
    refused = c.deploy("bounds", idle("web", 'context = "web"\ndockerfile = "../Dockerfile"'), "bounds/web", "--build", str(tmp_path / "sent"), check=False)
    assert refused.returncode == 1 and "points outside" in refused.stderr, refused.stderr
    token = c.api("POST", "/api/v1/tokens", {"name": "ci", "role": "deployer", "projects": ["bounds"]}).json()["value"]

    def ask(project, build, archive=""):
        head = {"sources": "0" * 64, "deploy": {"services": [{"name": "web", "project": project, "build": build}]}}
        return c.api("POST", "/api/v1/builds", json.dumps(head) + "\n" + archive, token)

    assert ask("bounds", {}).json() == {"image": "", "builder": "auto"}
    assert ask("bank", {}).status == ask("bank", {}, "x").status == 403
    assert ask("bounds", {"node": {"orca.service/bank/admin": "true"}}, "x").status == 422
    assert c.api("POST", "/api/v1/builds", "{}\n").status == 400
    assert not builds(c, "bank", "web") and not builds(c, "bounds", "web")


@pytest.mark.long
def test_a_migration_is_built_from_the_repository_before_its_service(c, tmp_path):
    with GitHost() as host:
        keys = f'repo = "{host.create("acme/shop")}"\ncontext = "web"\n'
        repo = Checkout(host, "acme/shop", tmp_path / "shop")
        fill(tmp_path / "shop", {})
        repo.push({"docker/Dockerfile": BASE, "web/version": "1"}, "begin")
        text = APP + f"[service.build]\n{keys}dockerfile_inline = {json.dumps(BASE)}\n" + MIGRATE + f'[job.build]\n{keys}dockerfile = "../docker/Dockerfile"\n'
        c.deploy("repo", text, "-p", "repo", timeout=200)
        wait_for(lambda: "app 1 on 1" in c.ctl("logs", "repo/app").stdout)
        assert "Nothing to change" in c.deploy("repo", text, "-p", "repo").stdout
        repo.push({"web/version": "2"}, "next")
        c.ctl("build", "repo/app", timeout=200)
        wait_for(lambda: "app 2 on" in c.ctl("logs", "repo/app").stdout, 60)
        assert "app 2 on 2" in c.ctl("logs", "repo/app").stdout
        c.ctl("env", "create", "copy", "--from", "repo", timeout=200)
        wait_for(lambda: "app 2 on 2" in c.ctl("logs", "copy/app").stdout)
        repo.push({"docker/Dockerfile": "NONSENSE\n"}, "broken")
        failed = c.ctl("build", "repo/app", check=False, timeout=200)
        assert failed.returncode == 1 and "job migrate, which failed" in failed.stderr, failed.stderr
