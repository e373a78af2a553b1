"""docs/start/launch.md: a source directory without a Dockerfile becomes a running application.

The base image here has a script in place of npm, so that CI downloads nothing. test_frameworks.py uses the real tools."""
import json
import os
import re
import shutil

import pytest
from docker_images.engine_images import engine_image
from docker_images.runtime_images import tagged_as
from orca import ROOT, busybox_image, docker, wait_for
from servers.git_host import Checkout, GitHost

NPM = """#!/bin/sh
case $1 in
install) echo "installing dependencies" ;;
run) echo "$PUBLIC_NAME ${#TOKEN} $ORCA_COMMIT" >built.txt ;;
esac
"""
BASE = """FROM orca-test/launch-busybox
COPY npm app /bin/
RUN chmod 755 /bin/npm && mkdir -p /etc && echo node:x:1000:1000::/:/bin/sh >/etc/passwd && echo node:x:1000: >/etc/group
ENV PATH=/bin
"""
SOURCES = {"package.json": json.dumps({"scripts": {"build": "bundle", "start": "app"}}), "page.txt": "one"}


@pytest.fixture
def node_image(tmp_path):
    context, tag = tmp_path / "base", f"orca-test/launch-node:{os.getpid()}"
    context.mkdir()
    shutil.copy(ROOT / "build/tests/image/app", context)
    (context / "npm").write_text(NPM)
    (context / "Dockerfile").write_text(BASE)
    busybox_image("orca-test/launch-busybox", "sh", "mkdir", "chown", "chmod", "cat", "sleep", "id", "test")
    docker("build", "--quiet", "--tag", tag, str(context))
    with tagged_as("node:24-slim", tag):
        yield
    docker("rmi", tag, check=False)  # the cluster's containers may still use its layers


def write(directory, files):
    directory.mkdir(exist_ok=True)
    for name, text in files.items():
        (directory / name).write_text(text)
    return directory


def file_in(cluster, path):
    return cluster.get("shop.test", f"/file?/app/{path}")


@pytest.mark.main("start/launch")
def test_launch_deploys_every_process_and_works_again(node_image, cluster, tmp_path):
    c = cluster
    shop = write(tmp_path / "Shop", {**SOURCES, ".env": "KEY=private", ".gitignore": "*.log", "debug.log": "private",
                                     "Procfile": "web: app\nworker: echo ${HOME} >home.txt && sleep 1000\nrelease: test -f built.txt\n"})
    launch = ("launch", str(shop), "--domain", "shop.test", "--port", "3000")

    assert 'inherit = "web"' in c.ctl(*launch, "--dry-run").stdout
    assert c.ctl(*launch, check=False).returncode == 2 and not (shop / "service.toml").exists()

    output = c.ctl(*launch, "--yes", timeout=120).stdout
    assert "Detected Node.js 24 with npm" in output and "FROM node:24-slim" in output and "://shop.test" in output, output
    assert file_in(c, "page.txt").text == "one"
    assert (file_in(c, ".env").status, file_in(c, "debug.log").status) == (404, 404)
    assert c.ctl("exec", "shop/worker", "--", "id", "-u").stdout.strip() == "1000"

    # PORT follows the service's port, a source change installs nothing, and a new volume is writable.
    edited = (shop / "service.toml").read_text().replace("port = 3000", 'port = 4000\nvolumes = ["uploads:/app/uploads"]')
    write(shop, {"service.toml": edited, "page.txt": "two"})
    output = c.ctl(*launch, "--yes", timeout=120).stdout
    assert "installing dependencies" not in output and (shop / "service.toml").read_text() == edited, output
    assert file_in(c, "page.txt").text == "two"
    c.ctl("exec", "shop/web", "--", "mkdir", "/app/uploads/avatars")

    (tmp_path / "other").mkdir()
    refused = c.ctl("launch", str(write(tmp_path / "other/shop", SOURCES)), "--yes", check=False)
    assert refused.returncode == 1 and "already exists" in refused.stderr


@pytest.mark.long
@pytest.mark.parametrize("release", ["", 'release: test -n "$REDIS_URL"\n'], ids=["optional", "required"])
def test_the_suggested_commands_attach_a_database_and_connect_the_repository(node_image, cluster, tmp_path, release):
    c, shop = cluster, tmp_path / "shop"
    package = json.dumps({"scripts": {"start": "app"}, "dependencies": {"redis": "5"}})
    launch = ("launch", str(shop), "--domain", "shop.test", "--yes")
    c.infra.mkdir(exist_ok=True)
    (c.infra / "cluster.toml").touch()

    def serves_with_database(page):
        url = c.ctl("exec", "shop/web", "--", "sh", "-c", "echo $REDIS_URL").stdout
        return url.endswith("@cache:6379\n") and file_in(c, "page.txt").text == page and c.running("shop/cache")

    with GitHost() as host, tagged_as("redis:7", engine_image("redis")):
        url = host.create("acme/shop")
        repo = Checkout(host, "acme/shop", shop)
        repo.push({"package.json": package, "page.txt": "one", "Procfile": f"web: app\nworker: sleep 1000\n{release}"})

        first = c.ctl(*launch, check=False, timeout=120)
        commands = re.findall(r"^  orcactl (.*)", first.stdout.partition("uses Redis")[2], re.M)
        assert commands and first.returncode == (1 if release else 0), first
        for command in commands:
            c.ctl(*command.split(), cwd=c.infra, timeout=120)

        write(shop, {"page.txt": "two"})
        c.ctl(*launch, timeout=120)
        assert serves_with_database("two")

        repo.push({"page.txt": "three"})
        c.ctl("repo", "connect", url, "-p", "shop", "--yes", timeout=120)
        assert serves_with_database("three")

        write(shop, {"page.txt": "four"})
        c.ctl(*launch, timeout=120)
        assert serves_with_database("four")

        repo.push({"page.txt": "five"})
        c.ctl("repo", "sync", "-p", "shop", timeout=120)
        assert serves_with_database("five")


@pytest.mark.long
def test_a_generated_build_gets_arguments_secrets_and_the_commit(node_image, cluster, tmp_path):
    c = cluster
    c.ctl("secrets", "set", "TOKEN", "s3cret", "--project", "shop")
    with GitHost() as host:
        url = host.create("acme/shop")
        repo = Checkout(host, "acme/shop", tmp_path / "shop")
        repo.push(SOURCES)
        service = ('[[service]]\nname = "web"\nport = 3000\ndomain = "shop.test"\n'
                   f'[service.build]\nrepo = "{url}"\nargs.PUBLIC_NAME = "acme"\nsecrets = ["TOKEN"]\n')
        c.deploy("shop", service)

        commit = repo.push({"page.txt": "two"})
        output = c.ctl("build", "shop/web", "--wait", timeout=120).stdout
        assert "installing dependencies" not in output and "s3cret" not in output, output
        wait_for(lambda: file_in(c, "built.txt").text == f"acme 6 {commit}\n", message="the build of the second commit")

        c.deploy("shop", service.replace("port = 3000", "port = 4000"))
        assert file_in(c, "page.txt").text == "two"
        assert len(c.api("GET", "/api/v1/services/web/builds").json()["builds"]) == 2


@pytest.mark.long
def test_a_service_keeps_nixpacks_until_its_builder_is_changed(node_image, cluster, tmp_path):
    c, shop = cluster, write(tmp_path / "shop", SOURCES)
    tools = write(tmp_path / "tools", {"nixpacks": '#!/bin/sh\nmkdir "$4/.nixpacks"\n'
                                                   'printf "FROM node:24-slim\\nENV TEXT=nixpacks\\nCMD app\\n" >"$4/.nixpacks/Dockerfile"\n'})
    (tools / "nixpacks").chmod(0o755)
    c.env["PATH"] = f"{tools}:{os.environ['PATH']}"

    def deploy(keys):
        write(shop, {"page.txt": keys})
        return c.deploy("shop", f'[[service]]\nname = "web"\nport = 8080\ndomain = "shop.test"\n[service.build]\n{keys}', "--build", str(shop)).stdout

    assert "Generated one" not in deploy('builder = "nixpacks"\n')
    assert "Generated one" not in deploy("") and c.get("shop.test").text == "nixpacks\n"
    assert "Generated one" in deploy('builder = "generated"\n')


@pytest.mark.long
def test_plan_finds_the_infra_directory_that_setup_creates(cluster, tmp_path):
    write(tmp_path / "infra", {"cluster.toml": ""})
    (tmp_path / "infra/services").mkdir()
    write(tmp_path / "infra/services/shop", {"service.toml": '[[service]]\nname = "web"\nimage = "nginx:1"\n'})
    assert "shop/web" in cluster.ctl("plan", "-p", "shop", cwd=tmp_path).stdout
