"""A verification starts the service on the restored data in a sandbox, and a restore waits for the service."""
import contextlib
import json
import os
import pathlib
import socket
import sqlite3
import subprocess

import pytest
from backups import PROGRAMS, backups, container, deploy, folder_of, in_background, local, read, service, settings, write
from orca import busybox_image, docker, wait_for

IMAGE = f"orca-test/verification-{os.getpid()}:1"
QUICK = 'deploy = { min_ready = "100ms" }\n'


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE, *PROGRAMS, "httpd", "wget", "nc")
    yield
    docker("rmi", "-f", IMAGE, check=False)


def script(text):
    return f'{QUICK}command = ["sh", "-c", {json.dumps(text)}]\n'


def set_secret(c, name, value):
    assert c.api("PUT", f"/api/v1/secrets/{name}?project=shop", {"value": value}).status < 300


def sandboxed(c, name):
    return [one for one in c.containers() if "orca-sandbox--" in one["Name"] and one["State"]["Running"]
            and one["Config"]["Labels"].get("orca.service", "").endswith(name)]


def wait_until_removed(c):
    def leftovers():
        return [line for kind in (["ps", "-a"], ["volume", "ls"])
                for line in docker(*kind, "--filter", f"label=orca.cluster={c.id}").splitlines() if "orca-sandbox--" in line]
    wait_for(lambda: not leftovers(), 60, every=0.5, message="the sandbox is removed")


def verified(c, backup):
    return json.loads(c.ctl("backup", "verify", backup, "-o", "json", timeout=150).stdout)["verify"]


def test_the_service_and_its_dependency_start_in_an_isolated_sandbox(cluster):
    c = cluster
    (c.dir / "host").mkdir()
    set_secret(c, "STORE_URL", "http://db.shop:8080/words")
    policy = f'[policy]\nallow_host_paths = ["{c.dir}/host"]\n'
    deploy(c, settings(local(c.dir / "disk")) + policy,
           service(IMAGE, more='port = 8080\ndomain = "db.test"\n' + script("exec httpd -f -p 8080 -h /data"))
           + service(IMAGE, "app", ["files"], f'{QUICK}mounts = ["{c.dir}/host:/host"]\nenv = {{ URL = "${{secrets.STORE_URL}}" }}\n'
                     'readiness = { exec = ["test", "!", "-e", "/files/hold"], interval_secs = 1, failure_threshold = 100 }'))
    write(c, "saved")
    write(c, "wait", "/files/hold", name="app")
    c.ctl("backup", "create", "shop/db")
    c.ctl("backup", "create", "shop/app")
    write(c, "live")
    production = {name: container(c, name) for name in ("db", "app")}
    docker("exec", production["app"]["Id"], "rm", "/files/hold")

    first = in_background(c, "backup", "verify", "shop.app.1")
    copy, = wait_for(lambda: sandboxed(c, "app"), 120, every=0.5, message="the copy runs")
    second = in_background(c, "backup", "verify", "shop.app.1")

    def output(command, of=copy):
        return docker("exec", of["Id"], "sh", "-c", command, check=False)

    def network(of):
        return next(iter(of["NetworkSettings"]["Networks"].values()))

    assert wait_for(lambda: output('wget -q -O - "$URL"'), 20, every=0.2) == "saved"
    assert [mount["Destination"] for mount in copy["Mounts"] if not mount["Destination"].startswith("/etc/")] == ["/files"]
    for source, expected in ((production["app"], "reached"), (copy, "")):
        assert output(f"nc -w 2 {network(production['db'])['IPAddress']} 8080 -e test 1 && echo reached", source) == expected
        with socket.create_server((network(source)["Gateway"], 0)) as outside:
            assert output("nc -w 2 %s %d -e test 1 && echo reached" % outside.getsockname(), source) == expected
    assert {c.get("db.test", "/words").text for _ in range(10)} == {"live\n"}
    for path in ("status", "volumes", "events", "secrets", "top"):
        assert "orca-sandbox--" not in c.api("GET", f"/api/v1/{path}").text
    c.ctl("deploy", "--prune", "--yes", cwd=c.infra)

    c.kill("apiserver")
    output("rm /files/hold")
    for client in (first, second):
        said = client.communicate(timeout=90)[0]
        assert client.returncode == 0 and "ready in a sandbox after" in said and "no access to the host path" in said, said
    assert backups(c, "app")[0]["verify"]["recovery_ms"] > 0
    assert all(container(c, name)["Id"] == one["Id"] for name, one in production.items()) and read(c) == "live"
    wait_until_removed(c)


def test_data_that_crashes_the_service_fails_verification_and_restore(cluster):
    c = cluster
    set_secret(c, "KEY", "swordfish-42")
    deploy(c, settings(local(c.dir / "disk")),
           service(IMAGE, more='env = { KEY = "${secrets.KEY}" }\n'
                   + script('if grep -q corrupt /data/words; then sleep 1; echo "bad page, with $KEY"; exit 3; fi; exec sleep 9999')))
    write(c, "corrupt")
    c.ctl("backup", "create", "shop/db")
    write(c, "good")

    done = c.ctl("backup", "verify", "shop.db.1", check=False, timeout=120)
    assert done.returncode == 1 and "bad page" in done.stderr and "swordfish" not in done.stderr, done.stdout + done.stderr
    assert "can't be restored" in c.ctl("status", check=False).stdout
    wait_until_removed(c)

    c.ctl("node", "drain", "n1", "--yes")
    done = c.ctl("backup", "verify", "shop.db.1", "-o", "json", check=False)
    assert done.returncode == 1 and "drained" in json.loads(done.stdout)["verify"]["note"], "without a sandbox, the failure stands"
    c.ctl("node", "undrain", "n1")

    done = c.ctl("backup", "restore", "shop.db.1", "--yes", check=False, timeout=120)
    assert done.returncode == 1 and "shop/db crashes" in done.stderr and "orcactl volume revert shop/data" in done.stdout, done.stdout + done.stderr
    assert "this backup failed verification" in done.stderr
    c.ctl("volume", "revert", "shop/data", "--yes")
    assert read(c) == "good"


def test_sqlite_files_are_checked(cluster):
    c = cluster
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=QUICK))
    path = pathlib.Path(folder_of(c, "data")) / "no extension"
    with contextlib.closing(sqlite3.connect(path)) as db:
        db.create_collation("reverse", lambda a, b: (a < b) - (a > b))
        db.executescript("PRAGMA journal_mode = WAL; CREATE TABLE t (v TEXT); CREATE INDEX i ON t (v COLLATE reverse)")
        db.executemany("INSERT INTO t VALUES (?)", ((str(n),) for n in range(5000)))
        db.commit()
        c.ctl("backup", "create", "shop/db")
    assert backups(c)[0]["method"] == "snapshot"
    result = verified(c, "shop.db.1")
    assert (result["depth"], result["checks"], result["note"]) == ("application", ["sqlite"], "")

    with open(path, "r+b") as file:
        file.seek(5 * 4096)
        file.write(bytes(4096))
    c.ctl("backup", "create", "shop/db")
    done = c.ctl("backup", "verify", "shop.db.2", check=False)
    assert done.returncode == 1 and "data/no extension is corrupt" in done.stderr, done.stdout + done.stderr

    c.deploy("shop", service(IMAGE, more=QUICK + 'backup = { verify = "files" }'))
    assert "only checksums were compared" in c.ctl("backup", "verify", "shop.db.2").stdout
    assert "(files only)" in c.ctl("backup", "list").stdout
    assert "only the backup's files were verified" in c.ctl("status", check=False).stdout


@pytest.mark.long
def test_a_restore_hook_that_needs_the_present_data_fails_verification(cluster):
    c = cluster
    hooks = '[service.backup]\npre_hook = "cp /data/words /dump/"\nexclude = ["data"]\n'
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, volumes=("data", "dump"), more=QUICK + hooks))
    write(c, "precious")
    c.ctl("backup", "create", "shop/db")
    result = verified(c, "shop.db.1")
    assert result["depth"] == "files" and "no restore_hook" in result["note"]

    c.deploy("shop", service(IMAGE, volumes=("data", "dump"), more=QUICK + hooks + 'restore_hook = "cat /data/words"'))
    done = c.ctl("backup", "verify", "shop.db.1", check=False, timeout=120)
    assert done.returncode == 1 and "restore_hook: exit code 1" in done.stderr, done.stdout + done.stderr
    wait_until_removed(c)


@pytest.mark.long
def test_a_node_without_capacity_is_not_a_fault_of_the_backup(cluster):
    c = cluster
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") * 6 // 10 >> 20
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=QUICK + f'resources = {{ memory = "{memory}Mi" }}'))
    c.ctl("backup", "create", "shop/db")

    result = verified(c, "shop.db.1")
    assert result["depth"] == "files" and "could not be started" in result["note"]
    wait_until_removed(c)


def test_a_backup_that_lacks_an_image_volume_is_still_verified_automatically(cluster):
    c, image = cluster, IMAGE + "-volume"
    subprocess.run(["docker", "build", "-q", "-t", image, "-"], input=f"FROM {IMAGE}\nVOLUME /cache\n", text=True, check=True, capture_output=True, timeout=120)
    try:
        deploy(c, settings(local(c.dir / "disk"), more='schedule = "0 0 29 2 *"'), service(image, more=QUICK))
        write(c, "unsaved", "/cache/words")
        wait_for(lambda: "has data in VOLUME" in c.ctl("status", check=False).stdout, 60, every=0.5)
        assert c.ctl("backup", "create", "shop/db", check=False).returncode == 1

        wait_for(lambda: (backups(c)[0].get("verify") or {}).get("ended"), 120, every=0.5, message="the verification ends")
        result = backups(c)[0]["verify"]
        assert result["depth"] == "application" and "the backup is incomplete" in result["summary"]
    finally:
        docker("rmi", "-f", image, check=False)
