"""docs/services/volumes.md: volumes that begin with a folder's files, folders of volumes, and large shipped files."""
import base64
import concurrent.futures
import hashlib
import io
import os
import random
import sqlite3
import subprocess
import tarfile
import threading

import backups
import pytest
import volume_users as users
from orca import Cluster, docker, wait_for
from servers.git_host import Checkout, GitHost
from volume_users import inspect, service

MIB = 1 << 20
long = pytest.mark.long


@pytest.fixture(scope="module")
def c():
    users.make_image()
    with Cluster() as cluster:
        yield cluster
    users.remove_image()


def volume(project, more="", target="/config", name="config"):
    return f'[[service.volumes]]\nsource = "{name}"\ntarget = "{target}"\nseed = "services/{project}/{name}"\n{more}\n'


def fill(c, project, files, name="config"):
    folder = c.infra / "services" / project / name
    folder.mkdir(parents=True, exist_ok=True)
    for path, content in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_bytes(content if isinstance(content, bytes) else content.encode())
    return folder


def deploy(c, project, text, *args, check=True):
    return c.deploy(project, text, "--project", project, *args, check=check)


def sh(c, name, script):
    """busybox runs its own commands without links."""
    return c.ctl("exec", name, "--", "sh", "-c", script).stdout.strip()


def revision(c, project, name="db"):
    return c.api("GET", f"/api/v1/services/{name}?project={project}").json()["service"]["revision"]


def is_in_store(c, text):
    """Its files are large, and empty after their beginning."""
    for path in filter(os.path.isfile, c.dir.glob("**/store/**/*")):
        with path.open("rb") as file:
            if text in file.read(32 * MIB):
                return True
    return False


def test_a_volume_begins_with_its_seed_and_keeps_what_is_written(c):
    folder = fill(c, "begin", {"app.ini": "colour=blue", "bin/start.sh": "#!/bin/sh\n"})
    (folder / "empty").mkdir(0o750)
    (folder / "bin/start.sh").chmod(0o750)
    (folder / "passwd").symlink_to("/etc/passwd")
    for path in (folder, folder / "app.ini"):
        os.chown(path, 1000, 1001)
    folder.chmod(0o2770)
    deploy(c, "begin", service(more='user = "1000"\n' + volume("begin", target="/sbin")))
    assert sh(c, "begin/db", "cd /sbin; touch state.db; cat app.ini; echo; readlink passwd; stat -c '%n %u:%g %a' . app.ini empty bin/start.sh").splitlines() == [
        "colour=blue", "/etc/passwd", ". 1000:1001 2770", "app.ini 1000:1001 644", "empty 0:0 750", "bin/start.sh 0:0 750"]


@long
def test_changes_of_settings_reach_the_volume_and_a_rollback_reverts_them(c):
    text = service(more=volume("edit"))
    folder = fill(c, "edit", {"conf.d/site.conf": "one", "old.conf": "old", "app.ini": "a"})
    deploy(c, "edit", text)
    sh(c, "edit/db", "echo mine >/config/conf.d/added")
    fill(c, "edit", {"conf.d/site.conf": "two", "new.conf": "new"})
    (folder / "old.conf").unlink()
    assert "warning" not in deploy(c, "edit", text, "--delete-files").stderr
    look = "cd /config; ls; cat conf.d/site.conf conf.d/added"
    assert sh(c, "edit/db", look).split() == ["app.ini", "conf.d", "new.conf", "twomine"]
    c.ctl("rollback", "edit/db")
    wait_for(lambda: c.ctl("exec", "edit/db", "--", "cat", "/config/conf.d/site.conf", check=False).stdout == "one", 60, message="the rollback has the old file")
    assert sh(c, "edit/db", look).split() == ["app.ini", "conf.d", "old.conf", "onemine"]

    sh(c, "edit/db", "printf b >/config/app.ini")
    assert "warning" not in deploy(c, "edit", text, "--delete-files").stderr
    assert sh(c, "edit/db", look).split() == ["app.ini", "conf.d", "new.conf", "twomine"]
    assert inspect(c, "edit/config")["seed_note"] == ""


@long
def test_a_reset_and_a_revert_and_a_move_keep_the_seed_right(c):
    text = service(more=volume("again"))
    fill(c, "again", {"a": "one"})
    deploy(c, "again", text)
    sh(c, "again/db", "echo mine >/config/b")

    def shows(text):
        wait_for(lambda: c.ctl("exec", "again/db", "--", "sh", "-c", "cat /config/*", check=False).stdout.strip() == text, 60, message=text)
    c.ctl("volume", "reset", "again/config", "--yes")
    shows("one")
    fill(c, "again", {"a": "two"})
    deploy(c, "again", text)
    c.ctl("volume", "revert", "again/config")
    shows("twomine")
    n2 = c.join("n2")
    c.ctl("volume", "move", "again/config", "n2", timeout=120)
    fill(c, "again", {"a": "three"})
    assert "warning" not in deploy(c, "again", text).stderr
    shows("threemine")
    c.ctl("volume", "move", "again/config", "n1", timeout=120)
    c.ctl("node", "rm", "n2", "--force", "--yes")
    n2.stop()


@long
@pytest.mark.usefixtures("c")
def test_a_restored_volume_gets_the_changes_that_it_lacks(cluster):
    (cluster.infra / "cluster.toml").write_text(backups.settings(backups.local(cluster.dir / "disk")))
    text = service(more=volume("shop"))
    fill(cluster, "shop", {"a": "one"})
    cluster.deploy("shop", text)
    sh(cluster, "shop/db", "echo saved >/config/b")
    cluster.ctl("backup", "create", "shop/db")
    sh(cluster, "shop/db", "echo later >/config/b")
    fill(cluster, "shop", {"a": "two"})
    cluster.deploy("shop", text)
    cluster.ctl("backup", "restore", "shop.db.1", "--yes", timeout=120)
    wait_for(lambda: cluster.ctl("exec", "shop/db", "--", "sh", "-c", "cat /config/*", check=False).stdout.strip() == "twosaved", 60, message="it is restored")
    assert inspect(cluster, "shop/config")["seed_note"] == ""

    # A conflict with the restored files must not keep the service down.
    folder = fill(cluster, "shop", {"b": "local"})
    cluster.deploy("shop", text, "--use-local", str(folder))
    cluster.ctl("backup", "restore", "shop.db.1", "--yes", timeout=120)
    wait_for(lambda: cluster.ctl("exec", "shop/db", "--", "sh", "-c", "cat /config/*", check=False).stdout.strip() == "onesaved", 60, message="it runs")
    assert "a container has created b" in cluster.ctl("status", check=False).stdout
    assert "a container has created b" in cluster.ctl("volume", "inspect", "shop/config").stdout
    cluster.deploy("shop", text, "--use-local", str(folder))
    assert sh(cluster, "shop/db", "cat /config/*") == "twolocal"


@long
def test_log_files_in_a_subpath_are_rotated(c):
    more = 'volumes = [{ source = "v", target = "/logs", subpath = "a/b" }]\nlogs = { files = ["/logs/*.log"], max_size = "4Ki" }'
    deploy(c, "rotate", service(more=more))
    sh(c, "rotate/db", "head -c 5000 /dev/zero >/logs/x.log")
    c.kill("agent")
    wait_for(lambda: "x.log.1" in c.ctl("exec", "rotate/db", "--", "sh", "-c", "ls /logs", check=False).stdout, 60, every=0.5, message="it is rotated")


@long
def test_the_subpath_helpers_of_a_killed_agent_are_removed(c):
    c.write("left", service(more='volumes = [{ source = "v", target = "/data", subpath = "a" }]'))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        deploying = pool.submit(c.ctl, "-C", str(c.infra), "deploy", "--project", "left")
        wait_for(lambda: c.running("left/db"), 60, every=0.002, message="the container runs")
        c.kill("agent")  # before it has removed both helpers
        deploying.result(120)

    wait_for(lambda: "subpaths" not in docker("ps", "-a", "--filter", f"label=orca.cluster={c.id}"), message="the helpers are gone")
    assert sh(c, "left/db", "echo kept >/data/file; cat /data/file") == "kept"


@long
def test_data_stays_out_of_the_store(c):
    text = service(more=volume("data", name="pg", target="/pg") + volume("data", name="app", target="/app"))
    big = random.Random(1).randbytes(30 * MIB)
    folder = fill(c, "data", {"PG_VERSION": "15", "base/1/" + "n" * 120: big}, "pg")
    (folder / "pg_tblspc").mkdir()
    (folder / "link").symlink_to("/etc")
    subprocess.run(["chown", "-hR", "999:998", folder], check=True)
    folder.chmod(0o700)
    database = sqlite3.connect(fill(c, "data", {}, "app") / "notes")
    database.executescript("create table t(x); insert into t values ('a row of a customer')")
    database.close()
    c.write("data", text)
    plan = c.ctl("-C", str(c.infra), "plan", "--project", "data").stdout
    assert "volume data/app  will be populated from" in plan and "sha256" not in plan, plan
    assert "volume data/pg  sent 30" in deploy(c, "data", text).stdout
    assert sh(c, "data/db", "cd /pg; cat base/1/n* | sha256sum; readlink link; stat -c '%u:%g %a' . pg_tblspc; ls -A /app").split() == [
        hashlib.sha256(big).hexdigest(), "-", "/etc", "999:998", "700", "999:998", "755", ".orca-seed", ".orca-seed.key", "notes"]
    assert is_in_store(c, b"services/data/app") and not is_in_store(c, b"a row of a customer")

    fill(c, "data", {"PG_VERSION": "16"}, "pg")
    again = deploy(c, "data", text, check=False)
    assert again.returncode == 1 and "services/data/pg: a database" in again.stderr, again
    subprocess.run(["rm", "-r", folder], check=True)
    assert "Nothing to change" in deploy(c, "data", text).stdout
    deploy(c, "data", text.replace("stop_grace", 'env.A = "1"\nstop_grace'))
    assert revision(c, "data") == 2 and sh(c, "data/db", "cat /pg/PG_VERSION; stat -c ' %u %a' /pg") == "15 999 700"
    refused = c.api("POST", "/api/v1/volumes/pg/seed?project=data&upload=1&last=true", bytes(1024))
    assert refused.status == 409 and "is not waiting for seed files" in refused.text


@long
def test_no_container_starts_on_half_of_a_seed(c):
    text = service(more=volume("half", name="data", target="/data"))
    folder = fill(c, "half", {"old.txt": "from before"}, "data")
    spec = {"name": "db", "project": "half", "image": users.IMAGE, "stop_grace": "0s", "deploy": {"min_ready": "0s", "timeout": "1s"},
            "volumes": [{"source": "data", "target": "/data", "seed": "services/half/data"}]}
    text = text.replace('min_ready = "0s"', 'min_ready = "0s", timeout = "1s"')
    assert c.api("POST", "/api/v1/deploy", {"services": [spec]}).status == 200
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        tar.addfile(tarfile.TarInfo("half"))
    wait_for(lambda: c.api("POST", "/api/v1/volumes/data/seed?project=half&upload=1", archive.getvalue()[:512]).status == 200, message="a first part is taken")
    assert c.api("POST", "/api/v1/volumes/data/seed?project=half&upload=1&offset=9&last=true", bytes(1024)).status == 409
    c.kill("agent")
    wait_for(lambda: "deploy again" in c.ctl("status", check=False).stdout, message="the status says how to go on")

    other = docker("run", "-d", "--network", "none", "-v", f"{folder}:/data", users.IMAGE).strip()
    try:
        refused = deploy(c, "half", text, check=False)
    finally:
        docker("rm", "-f", other)
    assert refused.returncode == 1 and "is mounted in the running container" in refused.stderr and "docker compose stop" in refused.stderr, refused

    stop = threading.Event()

    def write():
        while not stop.wait(0.001):
            os.utime(folder / "old.txt")
    (folder / "large").write_bytes(bytes(20 * MIB))
    writer = threading.Thread(target=write)
    writer.start()
    try:
        wait_for(lambda: "changed while it was being read" in deploy(c, "half", text, check=False).stderr, 30, message="the change is noticed")
    finally:
        stop.set()
        writer.join()
    folder.rename(folder.with_name("away"))
    assert "is waiting for its files" in deploy(c, "half", text, check=False).stderr
    folder.with_name("away").rename(folder)
    assert inspect(c, "half/data")["state"] == "filling" and not c.containers("half/db")
    assert c.api("GET", "/api/v1/services/db?project=half").json()["service"]["status"] == "deploying", "the rollout does not time out"

    assert "sent 20" in deploy(c, "half", text.replace('timeout = "1s"', 'timeout = "1m"')).stdout
    assert sh(c, "half/db", "ls /data; cat /data/old.txt").splitlines() == ["large", "old.txt", "from before"]


def test_what_is_wrong_with_a_seed_is_said_before_anything_is_deployed(c):
    refused = deploy(c, "wrong", service(more=volume("wrong")), check=False)
    assert "services/wrong/config does not exist: create the directory" in refused.stderr, refused
    fill(c, "wrong", {"secret": "x"}).joinpath("secret").chmod(0)
    as_a_user = subprocess.run(["setpriv", "--bounding-set=-dac_override,-dac_read_search", c.programs / "orcactl", "-C", c.infra, "deploy", "--project", "wrong"],
                               env=c.env, capture_output=True, text=True, timeout=60, check=False)
    assert as_a_user.returncode == 1 and "config/secret: Permission denied: deploy as a user who can read" in as_a_user.stderr, as_a_user
    assert c.api("GET", "/api/v1/services/db?project=wrong").status == 404


@long
def test_nocopy_leaves_out_the_files_of_the_image(c):
    tag = users.IMAGE + "-files"
    made = docker("run", "-d", "--network", "none", users.IMAGE, "sh", "-c", "mkdir /a /b /c; touch /a/f /b/f /c/f").strip()
    docker("wait", made)
    docker("commit", made, tag)
    fill(c, "nocopy", {})
    more = 'command = ["sleep", "999"]\n[[service.volumes]]\nsource = "a"\ntarget = "/a"\n[[service.volumes]]\nsource = "b"\ntarget = "/b"\nnocopy = true\n'
    try:
        deploy(c, "nocopy", service(more=more + volume("nocopy", target="/c")).replace(users.IMAGE, tag))
        assert sh(c, "nocopy/db", "find /a /b /c -mindepth 1") == "/a/f"
    finally:
        docker("rm", made)
        docker("rmi", "-f", tag)


SIDECAR = f'[[service.containers]]\nname = "side"\nimage = "{users.IMAGE}"\nvolumes = [{{ source = "files", target = "/side", subpath = "inbox/new" }}]\n'


@long
def test_a_subpath_is_a_folder_of_the_volume_and_never_a_link(c, tmp_path):
    fill(c, "sub", {"public/index.html": "page", "private": "x"}, "files")
    (tmp_path / "of-the-node").touch()
    scanner = volume("sub", 'subpath = "inbox"', "/out", "files") + '[[service.volumes]]\nsource = "files"\ntarget = "/www/"\nsubpath = "public"\nread_only = true\n'
    deploy(c, "sub", service("app", 'volumes = ["files:/files"]\n' + SIDECAR) + service("scanner", scanner))
    assert sh(c, "sub/scanner", "echo scanned >/out/a; cat /www/*; touch /www/x 2>/dev/null || echo ' ro'; ls -A /sys/firmware") == "page ro"
    wait_for(lambda: c.ctl("exec", "sub/app", "--container", "side", "--", "sh", "-c", "echo side >/side/b", check=False).returncode == 0, message="the sidecar runs")
    assert sh(c, "sub/app", "cat /files/inbox/a /files/inbox/new/b").split() == ["scanned", "side"]
    [container] = c.running("sub/scanner")
    assert f"orca-{c.id[:8]}-sub.files" in [mount.get("Name") for mount in container["Mounts"]], "Docker knows that the volume is in use"

    sh(c, "sub/app", f"mv /files/inbox /files/kept; ln -s {tmp_path} /files/inbox")
    docker("kill", container["Id"])
    wait_for(lambda: "is a file or contains a symbolic link" in c.api("GET", "/api/v1/services/scanner?project=sub").text, 60, message="the start is refused")
    assert subprocess.run(["docker", "start", container["Id"]], capture_output=True, check=False).returncode, "Docker does not mount it by itself"
    assert not c.running("sub/scanner")
    sh(c, "sub/app", "rm /files/inbox; mv /files/kept /files/inbox")
    wait_for(lambda: c.running("sub/scanner"), 90, message="it starts again")
    assert sh(c, "sub/scanner", "cat /out/a") == "scanned"

    anonymous = [mount["Name"] for mount in c.running("sub/scanner")[0]["Mounts"] if mount["Destination"] in ("/out", "/www")]
    wait_for(lambda: "subpaths" not in docker("ps", "-a", "--filter", f"label=orca.cluster={c.id}"), message="the tool containers are gone")
    c.ctl("stop", "sub/scanner")
    wait_for(lambda: not set(anonymous) & set(docker("volume", "ls", "-q").split()), message="its anonymous volumes go with it")
    assert len(anonymous) == 2 and sh(c, "sub/app", "cat /files/inbox/a /files/public/*").split() == ["scanned", "page"]


@long
def test_large_files_links_and_empty_folders_are_shipped(c):
    words = random.Random(2).randbytes(9 * MIB + 5) + bytes(3 * MIB)
    site = fill(c, "ship", {f"d{n % 30}/{n}.html": str(n) for n in range(2500)} | {f"{n}.jpg": random.Random(n).randbytes(900_000) for n in range(12)}, "site")
    (site / "d0/latest").symlink_to("../d1/1.html")
    fill(c, "ship", {}, "empty")
    fill(c, "ship", {"words.bin": words, "start.sh": "#!/bin/sh\necho started"}, ".").joinpath("start.sh").chmod(0o755)
    mounts = ", ".join(f'"services/ship/{name}:/{name}"' for name in ("words.bin", "site", "empty", "start.sh"))
    text = service(more=f'mounts = [{mounts}]\nvolumes = ["uploads:/site/uploads"]')
    c.write("ship", text)
    c.ctl("-C", str(c.infra), "plan", "--project", "ship")
    assert "sending" in deploy(c, "ship", text).stdout
    assert sh(c, "ship/db", "sha256sum </words.bin; /start.sh; cat /site/d0/latest; echo; ls -A /empty; touch /site/uploads/a; find /site -type f | wc -l").split() == [
        hashlib.sha256(words).hexdigest(), "-", "started", "1", "2513"]
    again = deploy(c, "ship", text).stdout
    assert "Nothing to change" in again and "sending" not in again, again
    subprocess.run(["rm", "-r", c.infra / "services/ship"], check=True)


@long
def test_a_request_carries_a_seed_and_a_file_in_parts(c):
    parts = [bytes(MIB), b"end"]
    first, last = hashes = [hashlib.sha256(part).hexdigest() for part in parts]
    spec = {"name": "db", "project": "rest", "image": users.IMAGE, "user": "1000:1000", "stop_grace": "0s", "deploy": {"min_ready": "0s"},
            "mounts": [{"source": "big", "target": "/big", "files": [{"sha256": first}, {"sha256": last, "part": 1}]}],
            "volumes": [{"source": "v", "target": "/v", "seed": "v", "seed_files": [{"folder": True, "mode": 0o755}, {"path": "a/b", "sha256": last}]}]}
    answer = c.api("POST", "/api/v1/deploy?wait=true", {"services": [spec], "files": {h: base64.b64encode(p).decode() for h, p in zip(hashes, parts)}}, timeout=60)
    assert answer.status == 200, answer.text
    assert sh(c, "rest/db", "wc -c </big; echo ed >>/v/a/b; touch /v/c /v/a/d; cat /v/a/b").split() == [str(MIB + 3), "ended"]


@long
@pytest.mark.usefixtures("c")
def test_a_commit_carries_seeds_links_and_large_files(tmp_path):
    with Cluster() as own, GitHost() as host:
        settings = f'[cluster]\nname = "test"\n[git]\nrepo = "{host.create("acme/infra")}"\n'
        repo = Checkout(host, "acme/infra", tmp_path / "infra")
        (repo.path / "services/shop/config").mkdir(parents=True)
        (repo.path / "services/shop/config/link").symlink_to("/etc/hostname")
        (repo.path / "services/shop/big").write_bytes(big := random.Random(3).randbytes(10 * MIB))
        text = service(more='user = "1000"\nmounts = ["services/shop/big:/big"]\n' + volume("shop") + volume("shop", name="ignored", target="/data"))
        repo.push({"cluster.toml": settings, "services/shop/service.toml": text, "services/shop/config/state.db": "one"}, "first")
        (own.infra / "cluster.toml").write_text(settings)
        own.ctl("-C", str(own.infra), "deploy")
        wait_for(lambda: own.running("shop/db"), 60, message="the commit runs")
        users.runs_on(own, "n1")
        assert sh(own, "shop/db", "touch /config/new /data/new /config/state.db; readlink /config/link; stat -c '%u %a' /config/state.db; sha256sum </big").split() == [
            "/etc/hostname", "1000", "644", hashlib.sha256(big).hexdigest(), "-"]
