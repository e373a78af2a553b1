"""docs/services/directory-sync.md: mounted directories of a Compose project sync file by file."""
import hashlib
import itertools
import json
import os
import pty
import random
import shutil
import subprocess
import time

import pytest
import volume_users as users
from earlier_release import programs_of
from orca import BIN, Cluster, docker, wait_for
from servers.git_host import Checkout, GitHost

long = pytest.mark.long
numbers = itertools.count()
BINARY = {"__pycache__/app.pyc": b"\0"}  # keeps a directory out of the store
STORED, STREAMED = pytest.param({}, id="stored"), pytest.param(BINARY, id="streamed")
both_transports = pytest.mark.parametrize("extra", [STORED, STREAMED])


@pytest.fixture(scope="module", autouse=True)
def image():
    users.make_image()
    yield
    users.remove_image()


@pytest.fixture
def c(cluster):
    cluster.env["XDG_CACHE_HOME"] = str(cluster.dir / "cache")
    return cluster


def store_has(cluster, text):
    """Searches the store's log, which has every write. Its database is a huge sparse file."""
    files = list(cluster.dir.glob("**/store/log/*.log"))
    assert files
    return any(text.encode() in path.read_bytes() for path in files)


class Project:
    """Its services mount a directory at /www, and exit at startup if /www/broken exists."""

    def __init__(self, cluster, files, source="./site", services=("web",)):
        self.cluster, self.name = cluster, f"p{next(numbers)}"
        self.root = cluster.dir / self.name
        self.directory = self.root / source
        self.write(files)
        (self.root / "compose.yaml").write_text("services:\n" + "".join(f"""  {name}:
    image: {users.IMAGE}
    command: [sh, -c, "test ! -e /www/broken && exec sleep 999"]
    restart: always
    stop_grace_period: 0s
    volumes: ["{source}:/www"]
    x-orca: {{deploy: {{min_ready: 500ms}}}}
""" for name in services))
        self.deploy()

    def write(self, files):
        for name, content in files.items():
            path = self.directory / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content if isinstance(content, bytes) else content.encode())

    def edit_compose(self, old, new):
        compose = self.root / "compose.yaml"
        compose.write_text(compose.read_text().replace(old, new))

    def ctl(self, *args, check=True):
        return self.cluster.ctl(*args, check=check, cwd=self.root, timeout=180)

    def deploy(self, *args):
        return self.ctl("deploy", *args)

    def refused(self, *args):
        result = self.ctl("deploy", *args, check=False)
        assert result.returncode == 1, result
        return result.stderr

    def sh(self, script, check=True):
        return self.ctl("exec", f"{self.name}/web", "--", "sh", "-c", "cd /www; " + script, check=check).stdout.strip()

    def shows(self, script, text):
        wait_for(lambda: self.sh(script, check=False) == text, 60, every=0.2, message=f"`{script}` prints {text}")

    def container(self):
        [container] = self.cluster.running(f"{self.name}/web")
        return container["Id"]


@pytest.mark.parametrize("extra", [STORED, pytest.param(BINARY, id="streamed", marks=long)])
def test_a_fresh_checkout_deletes_nothing_without_confirmation(c, extra):
    p = Project(c, {".gitkeep": "", "page.md": "page", "photo.png": "photo", **extra}, "./media")
    shutil.rmtree(p.directory)
    p.write({".gitkeep": "", **extra})
    os.chown(p.directory, 1001, 1001)

    output = p.deploy("--yes").stderr
    assert p.sh("cat page.md photo.png; stat -c %u .") == "pagephoto0"
    assert "kept: media/page.md" in output and "kept: media/photo.png" in output and "--delete-files" in output

    assert "delete media/page.md" in p.ctl("plan", "--delete-files").stdout
    assert p.sh("touch upload; cat page.md") == "page"
    assert "delete media/photo.png" in p.deploy("--delete-files").stdout
    assert p.sh("ls | grep -v pycache") == "upload"


@pytest.mark.parametrize("source, before, added", [
    ("./app", BINARY, {}),
    pytest.param("./site", {}, {"manual.pdf": b"%PDF\0"}, marks=long),
    pytest.param(".", {".env": "A=1", ".git/index": b"\0"}, {}, marks=long)])
@pytest.mark.main("services/directory-sync")
def test_an_edit_arrives_whatever_lies_beside_it(c, source, before, added):
    p = Project(c, {"index.html": "one", **before}, source)
    p.write({"index.html": "two", **added})
    output = p.deploy().stdout
    assert p.sh("cat index.html") == "two" and f"update {os.path.normpath(source + '/index.html')}" in output

    for name in before | added:
        p.sh(f"test -e {name}")
        (p.directory / name).unlink()
    p.write({"index.html": "three"})
    p.deploy()
    assert p.sh("cat index.html") == "three"


@both_transports
def test_only_a_file_that_both_sides_changed_is_a_conflict(c, extra):
    p = Project(c, {"index.html": "1", "a.ini": "a", "b.ini": "b", "install.php": "x", **extra})
    p.sh("printf + >>a.ini; printf + >>b.ini; rm install.php")
    p.write({"index.html": "2"})
    p.deploy()
    assert p.sh("cat *.*") == "a+b+2"

    container = p.container()
    p.write({"index.html": "3", "a.ini": "A", "b.ini": "B"})
    assert "conflict: site/b.ini" in p.ctl("plan").stderr
    output = p.refused()
    assert "--use-local site/a.ini" in output and "--use-volume site/a.ini" in output
    assert "not in a directory that this deploy syncs" in p.ctl("deploy", "--use-local", "a.ini", check=False).stderr
    assert p.sh("cat *.*") == "a+b+2" and p.container() == container

    p.deploy("--use-local", "site/a.ini", "--use-volume", "site/b.ini")
    assert p.sh("cat *.*") == "Ab+3"
    assert "Nothing to change" in p.deploy().stdout

    p.ctl("rollback", f"{p.name}/web")
    p.shows("cat *.*", "a+b+2")


@pytest.mark.parametrize("extra", [STORED, pytest.param(BINARY, id="streamed", marks=long)])
def test_a_later_deletion_needs_an_accepted_deploy_and_leaves_nothing_readable(c, extra):
    p = Project(c, {"a": "1", "secret.txt": "secret", **extra})
    assert p.sh("grep -rl secret . || true") == "./secret.txt"
    (p.directory / "secret.txt").unlink()
    p.deploy()
    container = p.container()

    compose = p.root / "compose.yaml"
    valid = compose.read_text()
    (p.root / "Dockerfile").write_text("FROM scratch\nCOPY missing /\n")
    compose.write_text(valid + "  other:\n    build: .\n")
    failed = p.ctl("deploy", "--delete-files", check=False)
    assert failed.returncode and "delete site/secret.txt" in failed.stdout, failed
    assert p.sh("cat secret.txt") == "secret"

    compose.write_text(valid)
    p.deploy("--delete-files")
    assert p.sh("grep -rl secret . || true") == "" and p.container() != container
    assert "Nothing to change" in p.deploy().stdout

    p.ctl("rollback", f"{p.name}/web")
    p.shows("cat secret.txt", "secret")


@long
def test_an_outdated_checkout_is_reported_but_a_retry_is_not(c):
    p = Project(c, {"a": "1", **BINARY})
    p.write({"a": "2"})
    assert "reverts" not in p.deploy().stderr
    p.write({"a": "1"})
    assert "warning: this deploy reverts site/a" in p.ctl("plan").stderr

    p.ctl("rollback", f"{p.name}/web")
    p.shows("cat a", "1")
    p.write({"a": "2"})
    assert "reverts" not in p.ctl("plan").stderr


@long
def test_a_rest_deploy_fails_if_a_new_service_or_job_lacks_its_edit(c):
    def spec(name, target):
        files = [{"path": "", "folder": True, "mode": 0o755}, {"path": "link", "link": target}]
        return {"project": "shop", "name": name, "image": users.IMAGE, "stop_grace": "0s",
                "volumes": [{"source": "site", "target": "/www", "seed": "site", "seed_files": files}]}

    def deploy(service):
        body = {"services": [{**service, "deploy": {"timeout": "20s", "min_ready": "0s"}}]}
        return c.api("POST", "/api/v1/deploy?wait=true", body, timeout=90).text

    assert '"ok":true' in deploy(spec("db", "first"))
    users.shell(c, "ln -sf container /www/link")
    output = deploy(spec("new", "edit"))
    assert "a container has changed link" in output and '"ok":false' in output, output
    assert not c.running("shop/new")
    c.ctl("stop", "shop/new")  # a retry of its start would apply the edit as soon as the conflict is gone
    wait_for(lambda: c.api("GET", "/api/v1/services/shop/new").status == 404, message="shop/new is removed")

    job = {**spec("once", "edit"), "command": ["sleep", "0"]}
    scheduled = {"services": [], "jobs": [{**job, "schedule": "0 0 1 1 *"}]}
    for body in (scheduled, {"services": [], "jobs": [job]}, {"services": [{**spec("idle", "edit"), "replicas": 0}]}):
        response = c.api("POST", "/api/v1/deploy", body, timeout=60)
        assert response.status == 422 and "volume shop/site: a container has changed link" in response.text, response.text

    response = c.api("POST", "/api/v1/deploy", scheduled, timeout=60, headers={"Orca-Source": "ci"})
    assert response.status == 422 and "a container has changed link" in response.text, response.text

    users.shell(c, "ln -sf first /www/link")
    assert c.api("POST", "/api/v1/deploy", scheduled, timeout=60).status == 200
    users.shell(c, "ln -sf later /www/link")
    c.ctl("job", "run", "shop/once", check=False)
    wait_for(lambda: "failed" in c.ctl("job", "history", "shop/once").stdout, 30, every=0.3, message="the run has failed")
    wait_for(lambda: "changed link" in users.inspect(c, "shop/site")["seed_note"], message="the conflict is reported")


@long
def test_an_unavailable_node_blocks_only_a_changed_directory(c):
    p = Project(c, {"a": "0", **BINARY})
    p.write({"a": "1"})
    p.deploy()
    node = c.join("n2")
    p.ctl("volume", "move", f"{p.name}/folder.site", "n2")
    node.stop()

    assert "was not compared" in p.deploy("--no-wait").stderr
    p.write({"a": "2"})
    result = p.ctl("deploy", "--no-wait", check=False)
    assert result.returncode == 3 and "syncing volume" in result.stderr
    assert "could not be checked" in p.ctl("rollback", f"{p.name}/web").stdout


@long
def test_a_running_local_database_is_not_added(c):
    p = Project(c, {"a": "1", **BINARY})
    p.write({"pg/PG_VERSION": "15"})
    local = docker("run", "-d", "--network=none", "-v", f"{p.directory}/pg:/pg", users.IMAGE, "sleep", "99").strip()
    try:
        assert "is mounted in the running container" in p.refused()
    finally:
        docker("rm", "-f", local)


@long
@both_transports
def test_a_failed_rollout_restores_the_previous_files(c, extra):
    p = Project(c, {"a": "1", "old": "old", **extra}, services=("web", "worker"))
    (p.directory / "old").unlink()
    p.write({"a": "2", "broken": ""})
    p.refused("--delete-files")
    p.shows("cat a old", "1old")

    (p.directory / "broken").unlink()
    p.deploy("web")
    p.ctl("restart", f"{p.name}/worker")
    assert p.sh("cat a old") == "2old"


@long
def test_a_failed_release_command_restores_the_previous_files(c):
    p = Project(c, {"a": "1", **BINARY})
    container = p.container()
    compose = p.root / "compose.yaml"
    compose.write_text(compose.read_text().replace("x-orca: {", "x-orca: {release: {command: [sh, -c, 'cat /www/a >/www/seen; test ! -e /www/broken']}, "))
    p.write({"a": "2", "broken": ""})
    p.refused()
    p.shows("cat a seen", "12")
    assert p.container() == container

    (p.directory / "broken").unlink()
    p.deploy()
    assert p.sh("cat a") == "2"


@long
@both_transports
def test_a_failed_migration_job_restores_the_previous_files(c, extra):
    p = Project(c, {"a": "1", **extra})
    compose = p.root / "compose.yaml"
    compose.write_text(compose.read_text() + f"""    depends_on: {{migrate: {{condition: service_completed_successfully}}}}
  migrate:
    image: {users.IMAGE}
    command: [sh, -c, "cat /www/a >/www/seen; grep -v 2 /www/a"]
    volumes: ["./site:/www"]
""")
    p.deploy()
    p.write({"a": "2"})
    p.refused("--atomic")
    p.shows("cat a seen", "12")

    p.write({"a": "3"})
    p.deploy()
    assert p.sh("cat a seen") == "33"


@long
def test_a_jobs_retry_keeps_the_choices(c):
    p = Project(c, {"a": "1", "old": "", **BINARY})
    compose = p.root / "compose.yaml"
    compose.write_text(compose.read_text() + f"""    depends_on: {{migrate: {{condition: service_completed_successfully}}}}
  migrate:
    image: {users.IMAGE}
    command: [sh, -c, "! mkdir /www/tried"]
    restart: on-failure
    volumes: ["./site:/www"]
""")
    p.sh("printf + >a")
    p.write({"a": "2"})
    (p.directory / "old").unlink()

    p.deploy("--use-local", "site/a", "--delete-files")
    assert p.sh("test ! -e old && cat a") == "2"


@long
def test_a_service_that_never_started_does_not_bring_older_files_back(c):
    p = Project(c, {"a": "1"})
    compose = p.root / "compose.yaml"
    web = compose.read_text()
    compose.write_text(web + web.replace("services:\n  web:", "  worker:\n    deploy: {replicas: 0}"))
    p.deploy()
    p.write({"a": "2"})
    p.deploy("web")

    p.ctl("redeploy", f"{p.name}/worker")
    p.ctl("scale", f"{p.name}/worker", "1")
    wait_for(lambda: c.running(f"{p.name}/worker"), 60, every=0.2, message="the worker runs")
    assert p.sh("cat a") == "2"


@long
def test_a_database_directory_is_never_mixed(c):
    p = Project(c, {"PG_VERSION": "15", "base/1": "a", "base/2": "b", "postgresql.conf": "x"}, "./pgdata")
    container = p.container()
    p.sh("printf A >base/1")
    p.write({"base/2": "B", "base/3": "C"})
    for flags in ((), ("--use-local", "pgdata"), ("--use-volume", "pgdata/base/2")):
        assert "conflict: pgdata: a database" in p.refused(*flags)

    p.deploy("--use-volume", "pgdata")
    assert p.container() == container
    p.write({"postgresql.conf": "y"})
    (p.directory / "base/2").unlink()
    p.deploy("--delete-files")
    assert p.sh("cat base/* *.conf") == "Aby"

    p.ctl("stop", f"{p.name}/web")
    p.ctl("volume", "reset", f"{p.name}/folder.pgdata", "--yes")
    p.deploy()
    assert p.sh("cat base/*") == "aC"


@long
def test_an_emptied_database_directory_changes_nothing(c):
    p = Project(c, {"PG_VERSION": "15", "postgresql.conf": "x", ".gitignore": "*"}, "./cluster")
    container = p.container()

    for remaining in ({".gitignore": "*"}, {}):
        shutil.rmtree(p.directory)
        p.directory.mkdir()
        p.write(remaining)
        assert "--delete-files" not in p.deploy().stderr
        p.deploy("--delete-files")
        assert p.sh("cat *") == "15x" and p.container() == container
    assert not users.inspect(c, f"{p.name}/folder.cluster")["seed_kept"]


@long
def test_large_files_odd_names_a_new_clone_and_a_move(c):
    p = Project(c, {"a": "1", **BINARY})
    large = random.Random(1).randbytes(20 << 20)
    p.write({"a": "2", "large": large, os.fsdecode(b"odd\xff\n"): "odd", **{f"many/{n}": str(n) for n in range(200)}})
    (p.directory / "a").chmod(0o755)
    p.deploy()
    assert p.sh("sha256sum <large; ls many | wc -l; stat -c %a a; cat odd*").split() == [hashlib.sha256(large).hexdigest(), "-", "200", "755", "odd"]

    shutil.copytree(p.directory.rename(p.root / "previous"), p.directory, copy_function=shutil.copy)
    assert "Nothing to change" in p.deploy().stdout

    c.join("n2")
    p.ctl("volume", "move", f"{p.name}/folder.site", "n2")
    p.ctl("rollback", f"{p.name}/web")
    p.shows("cat a; ls", "1__pycache__\na")

    p.ctl("volume", "reset", f"{p.name}/folder.site", "--yes")
    p.deploy()
    assert p.sh("cat a") == "2"


@long
def test_slow_interrupted_and_malformed_requests_change_nothing(c):
    p = Project(c, {"a": "1", **BINARY})
    path = f"/api/v1/volumes/folder.site/sync?project={p.name}"

    def tool_exists():
        return "seed-sync" in docker("ps", "-a", "--filter", f"label=orca.cluster={c.id}")

    for upload in (1, 2):
        assert c.api("POST", f"{path}&upload={upload}", b"x").status == 200
    assert c.api("POST", f"{path}&upload=2&offset=9", b"x").status == 409
    wait_for(tool_exists, message="the tool waits for the rest")
    wait_for(lambda: not tool_exists(), 60, every=0.2, message="the tool has stopped waiting")

    response = c.api("POST", f"{path}&upload=1&offset=1&last=true", bytes(100), timeout=60)
    assert response.status == 422 and "malformed" in response.text

    for upload in range(3, 8):
        assert c.api("POST", f"{path}&upload={upload}", b"x").status == 200
    assert [c.api("POST", f"{path}&upload={upload}&offset=1", b"x").status == 200 for upload in (3, 4)] == [False, True]
    assert "Nothing to change" in p.deploy().stdout


@long
def test_a_terminal_asks_before_deleting(c):
    p = Project(c, {"a": "1", "b": "2"})
    (p.directory / "b").unlink()

    for answer, expected in ((b"n\n", "12"), (b"y\n", "1")):
        keyboard, terminal = pty.openpty()
        os.write(keyboard, answer)
        subprocess.run([c.programs / "orcactl", "deploy"], cwd=p.root, env=c.env, stdin=terminal, stderr=terminal, timeout=90, check=True)
        assert b"missing locally: site/b" in os.read(keyboard, 65536)
        os.close(keyboard)
        os.close(terminal)
        assert p.sh("cat *") == expected


@long
def test_volumes_of_the_previous_release(tmp_path):
    with Cluster(programs=programs_of("2da409d9", tmp_path)) as cluster:
        stored, streamed = projects = [Project(cluster, {"a": "1", "b": "1", **extra}) for extra in ({}, BINARY)]
        filled = time.time()
        containers = [p.container() for p in projects]
        cluster.programs = BIN
        assert "until `orcactl update` has finished" in streamed.deploy().stderr

        cluster.stop()
        cluster.start()
        wait_for(lambda: cluster.api("GET", "/api/v1/volumes").json()["seed_sync"] and time.time() > filled + 1, message="the node is updated")
        for p in projects:
            p.shows("printf + >b; cat a b", "1+")

        clone = shutil.copytree(streamed.root, tmp_path / "clone" / streamed.name)
        streamed.sh("mv a moved")
        assert "conflict: site/a: not in the volume" in cluster.ctl("deploy", cwd=clone, check=False).stderr
        streamed.sh("mv moved a")

        streamed.write({"a": "2"})
        assert "conflict: site/a: differs" in streamed.refused()
        streamed.write({"a": "1"})

        for p, container in zip((stored, streamed), containers):
            plan = p.ctl("plan").stdout
            p.deploy()
            assert "revision 2" not in plan and p.container() == container, plan
            assert "Nothing to change" in p.deploy().stdout
            p.write({"a": "2"})
            p.deploy()
            assert p.sh("cat a b") == "2+"
            p.ctl("rollback", f"{p.name}/web")
            p.shows("cat a b", "1+")


@long
def test_a_commit_deletes_nothing_and_fails_on_a_conflict(tmp_path):
    with Cluster() as cluster, GitHost() as host:
        def shows(text):
            wait_for(lambda: cluster.ctl("exec", "shop/db", "--", "sh", "-c", "cat /www/*", check=False).stdout == text, 90, every=0.2, message=text)

        def push(files):
            repo.push({f"services/shop/site/{name}": text for name, text in files.items()}, "edit")
            cluster.ctl("git", "deploy", check=False, timeout=120)

        settings = f'[cluster]\nname = "test"\n[git]\nrepo = "{host.create("acme/infra")}"\n'
        service = users.service(more='volumes = [{ source = "site", target = "/www", seed = "services/shop/site" }]')
        repo = Checkout(host, "acme/infra", tmp_path / "infra")
        repo.push({"cluster.toml": settings, "services/shop/service.toml": service, **{f"services/shop/site/{name}": name for name in "abc"}}, "first")
        (cluster.infra / "cluster.toml").write_text(settings)
        cluster.ctl("-C", str(cluster.infra), "deploy")
        shows("abc")
        assert "Nothing to change" in cluster.ctl("deploy", cwd=repo.path).stdout

        users.shell(cluster, "printf + >/www/b")
        (repo.path / "services/shop/site/c").unlink()
        (repo.path / "services/shop/service.toml").write_text(service.replace("volumes = ", 'user = "1000"\nvolumes = '))
        push({"a": "A"})
        shows("A+c")
        assert users.shell(cluster, "stat -c %u /www/a /www/b").split() == ["1000", "1000"]
        wait_for(lambda: "keeps removed files: c." in cluster.ctl("events", "--kind", "volume.files_kept").stdout, message="the event is recorded")
        wait_for(lambda: users.inspect(cluster, "shop/site")["seed_kept"] == "c", message="the kept file is reported")
        assert "removed from its directory: c." in cluster.ctl("status").stdout
        assert "volume site: keeps removed files: c" in cluster.ctl("drift").stdout

        push({"a": "2", "b": "B"})
        wait_for(lambda: cluster.service("db")["service"]["status"] == "rolled_back", 90, every=0.2, message="the rollout has failed")
        assert "a container has changed b" in cluster.service("db")["service"]["last_error"]
        shows("A+c")

        cluster.ctl("deploy", "--use-local", "services/shop/site/b", "--delete-files", cwd=repo.path)
        shows("2B")

        container = cluster.running("shop/db")[0]["Id"]
        cluster.ctl("git", "deploy", timeout=120)
        assert cluster.running("shop/db")[0]["Id"] == container

        push({".env.production": "TOKEN=from-a-commit"})
        wait_for(lambda: "from-a-commit" in cluster.ctl("exec", "shop/db", "--", "cat", "/www/.env.production", check=False).stdout, 60, message="the file arrives")
        assert not store_has(cluster, "from-a-commit")
        assert "Nothing to change" in cluster.ctl("deploy", cwd=repo.path).stdout


def test_a_rollback_after_a_reset_deletes_nothing(c):
    project = Project(c, {"a": "1", "b": "same", **BINARY})
    project.ctl("stop", f"{project.name}/web")
    project.ctl("volume", "reset", f"{project.name}/folder.site", "--yes")
    project.write({"a": "2"})
    project.deploy()

    container = project.container()
    result = project.ctl("rollback", f"{project.name}/web", "--wait", check=False)
    assert result.returncode == 1 and "not in the volume" in result.stderr and "--use-local" not in result.stderr, result
    assert project.sh("cat a b") == "2same" and project.container() == container


@long
def test_a_sync_that_cannot_fit_is_refused_before_the_upload(c):
    project = Project(c, {"a": "1", **BINARY})
    container = c.running(f"{project.name}/web")[0]
    volume = next(mount["Source"] for mount in container["Mounts"] if mount["Destination"] == "/www")
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4m", "tmpfs", volume], check=True, timeout=10)
    try:
        project.write({"large": bytes(3 << 20)})
        assert "the sync needs 6 MiB" in project.refused()
        assert shutil.disk_usage(volume).used < 1 << 20
        assert c.running(f"{project.name}/web")[0]["Id"] == container["Id"]
    finally:
        subprocess.run(["umount", "-l", volume], check=True, timeout=10)


@long
def test_a_failed_rollout_returns_to_the_files_of_a_restored_volume(c):
    p = Project(c, {"a": "1", **BINARY})
    volume = next(mount["Source"] for mount in c.running(f"{p.name}/web")[0]["Mounts"] if mount["Destination"] == "/www")
    backup = shutil.copytree(volume, p.root / "backup", symlinks=True)
    p.write({"a": "2"})
    p.deploy()
    p.sh("rm -r .orca-seed*")
    shutil.copytree(backup, volume, symlinks=True, dirs_exist_ok=True)

    p.write({"a": "3", "broken": ""})
    p.refused()
    p.shows("cat a", "1")
    note = wait_for(lambda: users.inspect(c, f"{p.name}/folder.site")["seed_note"], message="the volume asks for a deploy")
    assert "not in sync with its directory" in note and "--use-local" not in note


@long
@both_transports
def test_a_rollback_to_a_revision_without_its_directory(c, extra):
    p = Project(c, {"a": "2", **extra})
    shutil.rmtree(p.directory)
    p.edit_compose("sleep 999", "sleep 998")
    p.deploy()
    assert "Nothing to change" in p.deploy().stdout

    p.write({"a": "3", **extra})
    p.deploy()
    p.ctl("rollback", f"{p.name}/web", "--wait")
    assert p.sh("cat a") == "2"

    p.deploy()
    p.sh("rm -r .orca-seed.d")
    result = p.ctl("rollback", f"{p.name}/web", "--to", "2", "--wait")
    assert "keeps its current files" in result.stdout + result.stderr and p.sh("cat a") == "3"


def test_a_rollback_fails_if_it_cannot_restore_the_files(c):
    p = Project(c, {"a": "1", **BINARY})
    p.write({"a": "2"})
    p.deploy()
    p.sh("for f in .orca-seed.d/old*; do test -f $f && echo damaged >$f; done")

    result = p.ctl("rollback", f"{p.name}/web", "--wait", check=False)
    assert result.returncode == 1 and "files were not restored" in result.stderr and "not in sync" in result.stderr, result
    assert p.sh("cat a") == "2"


def test_files_copied_from_the_container_replace_the_stored_ones(c):
    p = Project(c, {"config": "old"})
    assert users.inspect(c, f"{p.name}/folder.site")["seed_stored"]
    p.sh("printf new >config; printf A=1 >.env")
    p.write({"config": "new", ".env": "A=1"})

    p.deploy()
    assert not users.inspect(c, f"{p.name}/folder.site")["seed_stored"]
    assert p.sh("cat config .env") == "newA=1" and "Nothing to change" in p.deploy().stdout


def test_another_users_checkout_restarts_nothing(c):
    p = Project(c, {"a": "1"})
    for path, mode in ((p.directory, 0o775), (p.directory / "a", 0o664)):
        os.chown(path, 1001, 1001)
        path.chmod(mode)
    assert "Nothing to change" in p.deploy().stdout
    assert "match the files" in p.ctl("drift").stdout

    p.deploy("--use-local", "site")
    assert p.sh("stat -c %u:%a a") == "1001:664"


@long
def test_drift_compares_a_directory_that_only_the_node_has(c):
    p = Project(c, {"a": "1", "b": "1", **BINARY})
    assert "match the files" in p.ctl("drift").stdout

    p.write({"a": "2"})
    (p.directory / "b").unlink()
    output = p.ctl("drift").stdout
    assert "volume folder.site: lacks local changes: a" in output and "keeps removed files: b" in output
    assert p.sh("cat a b") == "11"


def test_mounted_credentials_are_encrypted_and_missing_paths_are_refused(c):
    p = Project(c, {"a": "public-page", ".env.example": "A=", "pubkey.pem": "public", "inner.ini": "inner"})
    p.write({"../conf/tls.key": "hidden-1", "../settings": "hidden-2", ".env.qa": "hidden-3"})
    p.edit_compose(':/www"', ':/www", "./conf:/conf:ro", "./settings:/app/.env:ro", "./site/inner.ini:/inner.ini:ro"')
    p.deploy()
    assert store_has(c, "public-page") and not store_has(c, "hidden-")
    for path in (f"services/web?project={p.name}", "export"):
        response = c.api("GET", f"/api/v1/{path}")
        assert response.status == 200 and "hidden-" not in response.text

    for source, target in (("conf", "/conf"), ("settings", "/app/.env"), ("site/inner.ini", "/inner.ini")):
        away = (p.root / source).rename(p.root / "away")
        assert f"would lose the files at {target}," in p.refused()
        away.rename(p.root / source)
    assert p.sh("cat /conf/tls.key /app/.env .env.qa") == "hidden-1hidden-2hidden-3"


@long
def test_encrypted_files_survive_a_key_rotation(c):
    p = Project(c, {"a": "1"})
    p.write({"../conf/a.key": "hidden-1"})
    p.edit_compose(':/www"]', ':/www", "./conf:/conf:ro"]\n    deploy: {replicas: 0}')
    p.deploy()
    assert json.loads(c.ctl("secrets", "rotate-key", "-o", "json").stdout)["resealed"] == 0

    p.write({"../conf/b.key": "hidden-2"})
    p.edit_compose("replicas: 0", "replicas: 1")
    p.deploy()
    assert p.sh("cat /conf/*") == "hidden-1hidden-2" and not store_has(c, "hidden-")
