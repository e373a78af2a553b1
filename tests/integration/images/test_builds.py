"""docs/services/builds.md: a push becomes an image and a rollout, on a cluster without a registry."""
import base64
import concurrent.futures
import contextlib
import hashlib
import hmac
import http.client
import http.server
import json
import os
import pathlib
import re
import shutil
import subprocess
import threading
import time
from typing import Any

import pytest
from servers.git_host import Checkout, GitHost
from orca import APP, BIN, ROOT, Cluster, docker, wait_for
from servers.private_docker import PrivateDocker
from servers.registry import Registry

SECRET = "0123456789abcdef-of-the-test"
BUSYBOX = "FROM scratch\nCOPY busybox /bin/busybox\n"


def service(url, more=""):
    example = re.search(r"```toml\n(.*?)```", (ROOT / "docs/services/builds.md").read_text(), re.S)[1]
    return example.replace("https://git.example.com/acme/shop.git", url).replace("[service.build]", '[service.deploy]\nmin_ready = "0s"\n[service.build]') + more


def dockerfile(text):
    """With layers of its own: another cluster on this Docker could remove shared ones during a build."""
    return f'FROM scratch AS base\nLABEL test={os.getpid()}\nCOPY app /app\nARG GREETING=none\nENV TEXT="{text} $GREETING"\nENTRYPOINT ["/app"]\nFROM base AS other\nENV TEXT=other\n'


def notify(cluster, commit):
    body = json.dumps({"ref": "refs/heads/main", "after": commit, "repository": {"full_name": "acme/shop"}}).encode()
    connection = http.client.HTTPConnection(cluster.address, cluster.ports["api"], timeout=10)
    connection.request("POST", "/api/v1/webhooks/gitea", body, {"X-Gitea-Signature": hmac.new(SECRET.encode(), body, hashlib.sha256).hexdigest()})
    answer = connection.getresponse()
    said = answer.read()
    assert answer.status == 200, said
    connection.close()


def builds(cluster):
    return cluster.api("GET", "/api/v1/services/web/builds").json()["builds"]


def build_files(cluster: Cluster, archive: bytes) -> dict[str, Any]:
    """Uploads the archive, and returns its build when that has finished."""
    response = cluster.api("POST", "/api/v1/services/web/build-files", archive)
    assert response.status == 200, response.text
    wait_for(lambda: builds(cluster)[0]["state"] in ("succeeded", "failed"), 30, message="the build of the archive")
    return builds(cluster)[0]


def ended(cluster, commit, timeout=30):
    def newest():
        one = builds(cluster)[0]
        return one["commit"] == commit and one["state"] in ("succeeded", "failed") and one
    return wait_for(newest, timeout, message=f"a build of {commit}")


def build_with_own_limits(c):
    """The clusters of parallel tests share BuildKit's control group. If one raises the limit during this build, the agent cannot lower it again."""
    def lost_limits():
        return c.log("agent").count("memory.limit_in_bytes: Device or resource busy")

    for _ in range(3):
        before = lost_limits()
        said = c.ctl("build", "shop/web", check=False)
        if lost_limits() == before:
            break
    return said


@pytest.mark.main("services/builds")
@pytest.mark.sanitized
def test_a_push_is_built_and_rolled_out(cluster, tmp_path):
    c = cluster
    with GitHost() as host:
        url = host.create("acme/shop")
        repo = Checkout(host, "acme/shop", tmp_path / "shop")
        shutil.copy(ROOT / "build/tests/image/app", tmp_path / "shop/app")
        first = repo.push({"Dockerfile": dockerfile("first"), ".dockerignore": "*\n!app\n", "large": "x" * 1000}, "begin")
        (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[git]\nrepo = "{url}"\nhost = "gitea"\nstatus_token = "${{secrets.GIT_TOKEN}}"\ninterval = "1h"\n[build]\nmemory = "64Mi"\n')
        c.ctl("secrets", "set", "GIT_TOKEN", "token-of-the-host", "--all-projects")
        # The first deploy waits for the first build.
        said = c.deploy("shop", service(url, 'args = { GREETING = "hello" }\ntarget = "base"\n'))
        assert c.get("shop.example.com").text == "first hello\n", said.stdout
        assert builds(c)[0]["commit"] == first
        # A push, announced by the host's webhook.
        c.api("POST", "/api/v1/webhooks", {"repo": "acme/shop", "service_name": "shop/web", "branch": "main", "secret": SECRET})
        second = repo.push({"Dockerfile": dockerfile("second")}, "more")
        notify(c, second)
        assert ended(c, second)["state"] == "succeeded"
        wait_for(lambda: c.get("shop.example.com").text == "second hello\n")
        # By hand, with the output; and failures, whose cause is at the commit.
        shown = c.ctl("build", "shop/web").stdout
        assert "Successfully built" in shown and "build 3 of shop/web succeeded" in shown, shown
        shutil.copy("/bin/busybox", tmp_path / "shop/busybox")
        for command, cause in [('RUN ["/bin/busybox","tail","/dev/zero"]', "out of memory"), ("COPY nothing /", "nothing"), ('RUN ["/bin/busybox","sleep","1000"]', "timed out after 2 s")]:
            if "sleep" in command:
                with open(c.infra / "cluster.toml", "a", encoding="utf-8") as settings:
                    settings.write('timeout = "2s"\n')
                c.ctl("-C", str(c.infra), "deploy")
            commit = repo.push({"Dockerfile": f"FROM scratch AS base\nCOPY busybox /bin/busybox\n{command}\n", ".dockerignore": None if "tail" in command else ""})
            said = build_with_own_limits(c)
            assert said.returncode == 1 and cause in said.stderr, said.stderr
            wait_for(lambda: host.statuses[-1]["state"] == "failure" and cause in host.statuses[-1]["description"] and commit in host.statuses[-1]["path"])
        assert c.get("shop.example.com").text == "second hello\n"
        for listing in (["status"], ["webhooks", "list"]):
            assert "the newest commit failed to build" in c.ctl(*listing).stdout
        assert "out of memory" in c.ctl("build", "shop/web", "--list").stdout
        assert '"/dev/zero"' in c.ctl("build", "shop/web", "--logs", "--number", "4", check=False).stdout


def test_an_image_reaches_the_node_that_runs_it(tmp_path):
    with PrivateDocker() as engine, Cluster() as c, GitHost() as host:
        c.join("n2", docker_socket=engine.socket)
        url = host.create("acme/shop")
        repo = Checkout(host, "acme/shop", tmp_path / "shop")
        shutil.copy(ROOT / "build/tests/image/app", tmp_path / "shop/app")
        repo.push({"Dockerfile": dockerfile("built elsewhere")})
        c.ctl("node", "label", "n1", "builds=yes")
        c.deploy("shop", service(url, 'node = { builds = "yes" }\n[service.placement]\nnode = "n2"\n'))
        [one] = c.instances("web")
        assert one["node"] == "n2" and one["ready"] and builds(c)[0]["node"] == "n1"
        assert engine.docker("ps", "-q", "--filter", "label=orca.service=web")
        # The id is the digest of the image's configuration, so both engines have the same content.
        image = builds(c)[0]["image"].rpartition("@")[2]
        assert engine.docker("inspect", "-f", "{{.Id}}", image) == image


def test_a_working_directory_is_built(cluster, tmp_path):
    c, work = cluster, tmp_path / "work"
    (work / "left-out").mkdir(parents=True)
    shutil.copy(ROOT / "build/tests/image/app", work / "app")
    (work / "left-out/large").write_bytes(b"x" * 5_000_000)
    (work / ".dockerignore").write_text("left-out\nDockerfile\n")
    (work / "Dockerfile").write_text("FROM scratch\nCOPY . /\nENV TEXT=working\nENTRYPOINT [\"/app\"]\n")
    c.write("shop", '[[service]]\nname = "web"\nport = 8080\ndomain = "shop.example.com"\n[service.deploy]\nmin_ready = "0s"\n[service.build]\n')
    said = c.ctl("-C", str(c.infra), "deploy", "--build", str(work))
    assert "Successfully built" in said.stdout and c.get("shop.example.com").text == "working\n", said.stdout
    assert c.get("shop.example.com", "/file?/left-out/large").status == 404 and c.get("shop.example.com", "/file?/Dockerfile").status == 404
    for option in ("-J", "-j"):
        (work / "packed").write_text(option)
        archive = subprocess.run(["tar", "-c", option, "-C", work, "."], capture_output=True, check=True, timeout=60).stdout
        assert build_files(c, archive)["state"] == "succeeded"
        wait_for(lambda: c.get("shop.example.com", "/file?/packed").text == option, 30, message=f"the files of tar {option}")
    assert "truncated bzip2 archive" in build_files(c, archive[:-5])["error"]
    (work / "Dockerfile").rename(tmp_path / "made")
    c.env["PATH"] = "/usr/bin:/bin"
    missing = c.ctl("-C", str(c.infra), "deploy", "--build", str(work), check=False)
    assert missing.returncode == 1 and "install the orca-nixpacks package" in missing.stderr
    # As `nixpacks build FOLDER --out PLAN` does, it copies no sources, and has the values of variables only in a command.
    (tmp_path / "nixpacks").write_text(f"""#!/bin/sh -e
mkdir "$4/.nixpacks"
sed 's/ENV TEXT=working/ARG TEXT\\nENV TEXT=$TEXT/' "{tmp_path}/made" >"$4/.nixpacks/Dockerfile"
printf 'docker build %s -f %s/.nixpacks/Dockerfile -t name --build-arg TEXT=made' "$4" "$4" >"$4/.nixpacks/build.sh"
""")
    (tmp_path / "nixpacks").chmod(0o755)
    c.env["PATH"] = f"{tmp_path}:{os.environ['PATH']}"
    c.ctl("-C", str(c.infra), "deploy", "--build", str(work))
    assert c.get("shop.example.com").text == "made\n"


def test_buildkit_gets_secrets(cluster, tmp_path):
    c, work = cluster, tmp_path / "work"
    work.mkdir()
    for program in (ROOT / "build/tests/image/app", "/bin/busybox"):
        shutil.copy(program, work)
    c.ctl("secrets", "set", "NPM_TOKEN", "s3cret", "--project", "shop")
    (work / "Dockerfile").write_text('FROM scratch\nCOPY app busybox /bin/\n'
                                     'RUN --mount=type=secret,id=NPM_TOKEN ["/bin/busybox","cp","/run/secrets/NPM_TOKEN","/copy"]\nENTRYPOINT ["/bin/app"]\n')
    c.write("shop", '[[service]]\nname = "web"\nport = 8080\ndomain = "web.test"\n[service.deploy]\nmin_ready = "0s"\n[service.build]\nsecrets = ["NPM_TOKEN"]\n')
    said = c.ctl("-C", str(c.infra), "deploy", "--build", str(work)).stdout
    assert "RUN --mount" in said and "s3cret" not in said and c.get("web.test", "/file?/copy").text == "s3cret"


def build(cluster, folder, dockerfile_text, project="shop", keys=""):
    """Builds the folder, with busybox in it, as the service `web` of the project, which then sleeps."""
    folder.mkdir(exist_ok=True)
    shutil.copy("/bin/busybox", folder)
    (folder / "Dockerfile").write_text(dockerfile_text + 'ENTRYPOINT ["/bin/busybox", "sleep", "1000"]\n')
    cluster.write(project, f'[[service]]\nname = "web"\nstop_grace = "0s"\ndeploy = {{ min_ready = "0s" }}\n[service.build]\n{keys}')
    return cluster.ctl("-C", str(cluster.infra), "deploy", f"{project}/web", "--build", str(folder), check=False, timeout=280)


@pytest.mark.long
def test_a_heredoc_is_run_or_refused(cluster, tmp_path):
    said = build(cluster, tmp_path / "work", BUSYBOX + 'SHELL ["/bin/busybox", "sh", "-c"]\nRUN <<EOF\nexit 17\nEOF\n')
    old = docker("version", "-f", "{{.Server.Version}}").startswith("20.")
    causes = ["line 4 of the Dockerfile uses a heredoc", "# syntax=docker/dockerfile:1"] if old else ["exit code: 17"]
    assert said.returncode == 1 and all(cause in said.stderr for cause in causes), said.stderr


@pytest.mark.long
def test_projects_share_nothing_through_the_build_cache(cluster, tmp_path):
    file = f"/cache/{time.time_ns()}"
    step = f"/bin/busybox cat /run/secrets/TOKEN >>{file}; echo has $(/bin/busybox cat {file})."
    text = BUSYBOX + f'RUN --mount=type=secret,id=TOKEN --mount=type=cache,target=/cache ["/bin/busybox", "sh", "-c", "{step}"]\n'
    for project in ("bank", "shop"):
        cluster.ctl("secrets", "set", "TOKEN", f"of-{project}", "--project", project)
        said = build(cluster, tmp_path / "work", text, project, 'secrets = ["TOKEN"]\n')
        assert f"has of-{project}." in said.stdout and "warning" not in said.stdout, said.stdout + said.stderr


def weights_of_build_steps():
    found = set()
    for pattern in ("cpu/docker/buildkit", "docker/buildkit", "system.slice/*.slice:docker:*", "cpu/system.slice/docker.service/*.slice:docker:*"):
        for file in pathlib.Path("/sys/fs/cgroup").glob(f"{pattern}/cpu.*"):
            with contextlib.suppress(OSError):  # the step has ended
                found.add((file.name, file.read_text().strip()))
    return found


@pytest.mark.long
def test_a_build_has_a_quarter_of_a_containers_cpu_weight(cluster, tmp_path):
    step = f"echo {time.time_ns()}; /bin/busybox sleep 3"
    weights = set()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        building = pool.submit(build, cluster, tmp_path / "work", BUSYBOX + f'RUN ["/bin/busybox", "sh", "-c", "{step}"]\n')
        while not building.done():
            weights |= weights_of_build_steps()
            time.sleep(0.2)
    assert building.result().returncode == 0, building.result().stderr
    assert weights & {("cpu.shares", "256"), ("cpu.weight", "25")} and ("cpu.idle", "1") not in weights


@pytest.mark.long
def test_limits_that_cannot_be_set_are_a_warning(tmp_path):
    with PrivateDocker() as engine, Cluster(docker_socket=engine.socket) as c:
        # An image that the limiter's container can't start from.
        engine.docker("import", "--change", "WORKDIR /proc/none", "-", "orca-empty:1", input="\0" * 1024)
        said = build(c, tmp_path / "work", BUSYBOX)
        assert said.returncode == 0 and "warning: [build] memory and cpu are not applied: " in said.stdout, said.stdout + said.stderr


@pytest.mark.long
def test_cleanup_removes_what_builds_leave(tmp_path):
    # An engine of its own: the cleanup prunes the build cache of the whole engine.
    with PrivateDocker() as engine, Cluster(docker_socket=engine.socket) as c:
        (c.infra / "cluster.toml").write_text('[cluster]\nname = "test"\n[gc]\ngrace = "0s"\nkeep_images = 0\n')
        c.ctl("-C", str(c.infra), "deploy")
        theirs = engine.docker("import", "-", input="\0" * 1024)
        stage = 'FROM scratch AS tools\nCOPY busybox /bin/\nRUN ["/bin/busybox", "sh", "-c", "/bin/busybox head -c 20000000 /dev/urandom >/large; exit {}"]\n'
        assert build(c, tmp_path / "work", stage.format(1)).returncode == 1
        said = build(c, tmp_path / "work", stage.format(0) + "FROM scratch\nCOPY --from=tools /bin /bin\n")
        assert said.returncode == 0, said.stdout + said.stderr
        # As of a service that has always run on other nodes.
        unused = engine.docker("import", "--change", "ENV UNUSED=1", "-", "orca.internal/shop/elsewhere:1", input="\0" * 1024)

        def large_files():
            return list((engine.dir / "data").glob("*/*/diff/large")) + list((engine.dir / "data").glob("vfs/dir/*/large"))

        assert large_files()
        wait_for(lambda: c.ctl("cleanup") and not large_files(), 30, every=1, message="the stages are removed")
        left = engine.docker("images", "-aq", "--no-trunc").split()
        assert builds(c)[0]["image"].rpartition("@")[2] in left and unused not in left
        assert engine.docker("images", "-q", "--no-trunc", "--filter", "dangling=true") == theirs


@pytest.mark.long
def test_a_build_begins_from_a_private_image(cluster, tmp_path):
    c = cluster
    shutil.copy("/bin/busybox", tmp_path)
    with Registry() as registry:
        c.write("shop", '[[service]]\nname = "web"\nport = 8080\ndomain = "web.test"\n[service.deploy]\nmin_ready = "0s"\n[service.build]\n')
        for step in ("ENV TEXT=plain", 'RUN --mount=type=cache,target=/cache ["/busybox","true"]'):
            base = registry.push(f"shop/base:{len(step)}", APP)
            (tmp_path / "Dockerfile").write_text(f"FROM {base}\nCOPY busybox /busybox\n{step}\n")
            refused = c.ctl("-C", str(c.infra), "deploy", "--build", str(tmp_path), check=False)
            assert refused.returncode == 1, refused.stdout
            subprocess.run([BIN / "orcactl", "registry", "login", registry.name, "-u", registry.user, "--password-stdin"], input=registry.password.encode(), env=c.env, check=True)
            said = c.ctl("-C", str(c.infra), "deploy", "--build", str(tmp_path))
            assert registry.password not in said.stdout
            c.ctl("registry", "logout", registry.name)


@pytest.mark.long
def test_a_build_pulls_a_public_image_with_an_anonymous_token(cluster, tmp_path):
    """As Docker Hub and GHCR give them. BuildKit asks the session even for such a token."""
    class Public(http.server.BaseHTTPRequestHandler):
        def log_message(self, *_):
            pass

        def answer(self):
            if self.path.startswith("/token"):
                return 200, [], b'{"token": "anybody"}'
            if self.headers.get("Authorization") != "Bearer anybody":
                return 401, [("WWW-Authenticate", f'Bearer realm="http://{name}/token",service="test"')], b""
            login = base64.b64encode(f"{registry.user}:{registry.password}".encode()).decode()
            behind = http.client.HTTPConnection(registry.name, timeout=30)
            behind.request("GET", self.path, headers={"Authorization": f"Basic {login}", "Accept": self.headers.get("Accept", "*/*")})
            reply = behind.getresponse()
            return reply.status, [h for h in reply.getheaders() if h[0] in ("Content-Type", "Docker-Content-Digest")], reply.read()

        def do_GET(self):
            status, headers, body = self.answer()
            self.send_response(status)
            for header in (*headers, ("Content-Length", len(body))):
                self.send_header(*header)
            self.end_headers()
            self.wfile.write(body if self.command == "GET" else b"")

        do_HEAD = do_GET

    with Registry() as registry, http.server.ThreadingHTTPServer(("127.0.0.1", 0), Public) as public:
        name = f"127.0.0.1:{public.server_port}"
        threading.Thread(target=public.serve_forever, daemon=True).start()
        registry.push("library/base:1", APP)
        said = build(cluster, tmp_path / "work", f"{BUSYBOX}COPY --from={name}/library/base:1 /app /app\n")
        public.shutdown()
    assert said.returncode == 0, said.stdout + said.stderr


def test_build_wait_reports_the_rollout(cluster, tmp_path):
    with GitHost() as host:
        url = host.create("acme/shop")
        repo = Checkout(host, "acme/shop", tmp_path / "shop")
        shutil.copy(ROOT / "build/tests/image/app", tmp_path / "shop/app")
        repo.push({"Dockerfile": dockerfile("first")})
        cluster.deploy("shop", service(url, 'target = "base"\n'))

        repo.push({"Dockerfile": dockerfile("second")})
        assert json.loads(cluster.ctl("build", "web", "--wait", "-o", "json").stdout)["ok"]
        assert cluster.get("shop.example.com").text == "second none\n"
        assert "build 3 of web succeeded" in cluster.ctl("build", "web", "--wait").stdout

        repo.push({"Dockerfile": dockerfile("third").replace("ENV ", "ENV EXIT_AFTER_MS=1 START_DELAY_MS=9999 ")})
        crashed = cluster.ctl("build", "web", "--wait", check=False, timeout=120)
        assert crashed.returncode == 1 and "rolled back" in crashed.stdout, crashed
