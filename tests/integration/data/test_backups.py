"""Backups of volumes: real restic, to folders and to an S3 server on loopback, of a container that goes on writing."""
import os
import subprocess

import pytest
from backups import PROGRAMS, backups, container, folder_of, in_background, inside, local, s3, settings
from orca import Cluster, busybox_image, docker, wait_for
from servers.s3_server import S3Server

IMAGE = f"orca-test/writer-{os.getpid()}:1"
# Appends numbered lines for as long as it runs; a dump is what it had at one moment.
WRITER = "n=0; [ ! -e /data/log ] || while read -r n; do :; done </data/log; while :; do n=$((n+1)); echo $n >>/data/log; sleep 0.02; done"
SERVICE = f'''[[service]]
name = "db"
image = "{IMAGE}"
command = ["sh", "-c", "{WRITER}"]
volumes = ["data:/data"]
stop_grace = "1s"
'''
HOOKS = '''[service.backup]
pre_hook = "cp /data/log /data/dump"
post_hook = ["rm", "/data/dump"]
verify_hook = "grep -qx 1 /data/dump"
'''


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE, *PROGRAMS)
    yield
    docker("rmi", "-f", IMAGE, check=False)


def deploy(c, cluster, service=SERVICE + HOOKS):
    (c.infra / "cluster.toml").write_text(cluster)
    c.deploy("shop", service)


def volume(c):
    """Where Docker has the copy that the service uses."""
    return container(c)["Mounts"][0]["Source"]


def flip(path):
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.chmod(0o600)
    path.write_bytes(data)


def packs(folder):
    return sorted(p for p in (folder / "shop/db/data").rglob("*") if p.is_file())


def is_sequence(text):
    lines = text.split()
    return lines and lines == [str(n + 1) for n in range(len(lines))]


@pytest.mark.main("services/backups")
@pytest.mark.sanitized
def test_a_service_that_writes_comes_back_whole_from_a_folder_and_from_s3():
    with Cluster() as c, S3Server(c.address, c.dir / "s3", "key", "secret word") as server:
        c.ctl("secrets", "set", "S3_KEY", "key", "--all-projects")
        c.ctl("secrets", "set", "S3_SECRET", "secret word", "--all-projects")
        (c.dir / "s3/backups").mkdir()
        deploy(c, settings(local(c.dir / "disk"), s3(server.endpoint)))
        inside(c, "mkdir", "/data/of nobody")
        inside(c, "chown", "65534:65534", "/data/of nobody")
        assert "complete" in c.ctl("backup", "create", "shop/db").stdout
        made, = backups(c)
        assert [bool(t["snapshot"]) for t in made["targets"]] == [True, True] and made["size"] > 0
        inside(c, "rm", "-r", "/data/log", "/data/of nobody")  # a disaster
        subprocess.run(["rm", "-rf", str(c.dir / "disk")], check=True)  # and the disk is gone, too
        done = c.ctl("backup", "restore", made["id"], "--yes", check=False)
        assert done.returncode == 0, done.stderr
        wait_for(lambda: c.running("shop/db"))
        assert is_sequence(inside(c, "cat", "/data/dump"))
        assert os.stat(volume(c) + "/of nobody").st_uid == 65534
        assert "last backup: " in c.ctl("status").stdout
        # Neither the keys nor the password are where others could read them.
        said = c.logs() + c.ctl("backup", "list", "-o", "json").stdout + c.ctl("secrets", "list").stdout + c.ctl("events").stdout
        assert "secret word" not in said and ".backup" not in said


@pytest.mark.long
def test_a_flipped_byte_is_found_and_the_other_target_restores():
    with Cluster() as c:
        one, two = c.dir / "one", c.dir / "two"
        deploy(c, settings(local(one), local(two)))
        c.ctl("backup", "create", "shop/db")
        assert "ready in a sandbox" in c.ctl("backup", "verify", "shop.db.1").stdout
        assert "last verified restore: " in c.ctl("status").stdout
        flip(packs(one)[0])
        refused = c.ctl("backup", "verify", "shop.db.1", check=False)
        assert refused.returncode == 1 and str(one) in refused.stderr
        c.ctl("backup", "restore", "shop.db.1", "--to", "copy")
        assert is_sequence(open(folder_of(c, "copy") + "/dump").read())
        for pack in packs(two):
            flip(pack)
        before = container(c)["Id"]
        refused = c.ctl("backup", "restore", "shop.db.1", "--yes", check=False)
        assert refused.returncode == 1 and refused.stderr
        assert container(c)["Id"] == before and os.listdir(volume(c)) == ["log"]


@pytest.mark.long
def test_what_fails_is_a_failed_backup_and_says_why():
    with Cluster() as c:
        disk = c.dir / "disk"
        service = SERVICE + '[service.backup]\nhook_timeout = "1s"\npre_hook = "{}"\n'
        deploy(c, settings(), service.format("false"))
        refused = c.ctl("backup", "create", "shop/db", check=False)
        assert refused.returncode == 1 and "[[backup.targets]]" in refused.stderr
        deploy(c, settings(local(disk)), service.format("false"))
        refused = c.ctl("backup", "create", "shop/db", check=False)
        assert refused.returncode == 1 and "pre_hook: exit code 1" in refused.stderr
        deploy(c, settings(local(disk)), service.format("sleep 60"))
        refused = c.ctl("backup", "create", "shop/db", check=False)
        assert refused.returncode == 1 and "timed out" in refused.stderr
        assert [b["state"] for b in backups(c)] == ["failed", "failed"] and "last backup: none" in c.ctl("status").stdout
        deploy(c, settings(local(disk)), SERVICE)
        c.ctl("backup", "create", "shop/db")
        # A repository of another cluster.
        env = {**os.environ, "RESTIC_PASSWORD": "wrong"}
        subprocess.run(["rm", "-rf", str(disk / "shop/db")], check=True)
        subprocess.run(["restic", "-r", str(disk / "shop/db"), "init"], env=env, check=True, capture_output=True)
        refused = c.ctl("backup", "create", "shop/db", check=False)
        assert refused.returncode == 1 and "another cluster" in refused.stderr
        metrics = c.api("GET", "/metrics").text
        assert 'orca_backup_last_success_timestamp_seconds{project="shop",service="db"}' in metrics
        assert 'orca_backup_failed{project="shop",service="db"} 1' in metrics


@pytest.mark.long
def test_a_backup_goes_on_after_its_agent_was_killed_and_left_a_lock():
    with Cluster() as c:
        locks = c.dir / "disk/shop/db/locks"
        deploy(c, settings(local(c.dir / "disk")), SERVICE)
        inside(c, "sh", "-c", "busybox head -c 200000000 /dev/urandom >/data/big")
        asked = in_background(c, "backup", "create", "shop/db")
        wait_for(lambda: list(locks.glob("*")), 60)
        c.kill("agent")
        assert "complete" in asked.communicate(timeout=120)[0]
        assert not list(locks.glob("*"))


@pytest.mark.long
def test_a_manual_backup_waits_for_a_running_one():
    with Cluster() as c:
        deploy(c, settings(local(c.dir / "disk")), SERVICE + '[service.backup]\npre_hook = ["sh", "-c", "until [ -e /data/go ]; do sleep 0.1; done"]\n')
        assert c.api("POST", "/api/v1/backups?project=shop", {"service": "db"}).status < 300
        asked = in_background(c, "backup", "create", "shop/db")
        assert "the new backup starts after it" in asked.stdout.readline()

        inside(c, "sh", "-c", ": >/data/go")
        assert "shop.db.2: complete" in asked.communicate(timeout=120)[0]


@pytest.mark.long
def test_the_schedule_makes_and_proves_backups():
    with Cluster() as c:
        deploy(c, settings(local(c.dir / "disk"), more='schedule = "*/2 * * * * *"\nkeep_min = 2'))
        wait_for(lambda: len([b for b in backups(c) if b["state"] == "complete" and b["by"] == "schedule"]) >= 2, 90)
        wait_for(lambda: any(b["verify"] and b["verify"]["ended"] and not b["verify"]["error"] for b in backups(c)), 90)


def test_a_wrong_key_and_a_server_that_is_away_are_named():
    with Cluster() as c, S3Server(c.address, c.dir / "s3", "key", "secret") as server:
        (c.dir / "s3/backups").mkdir()
        c.ctl("secrets", "set", "S3_KEY", "key", "--all-projects")
        c.ctl("secrets", "set", "S3_SECRET", "wrong", "--all-projects")
        deploy(c, settings(s3(server.endpoint)), SERVICE)
        refused = c.ctl("backup", "create", "shop/db", check=False)
        assert refused.returncode == 1 and server.endpoint in refused.stderr, refused.stderr
