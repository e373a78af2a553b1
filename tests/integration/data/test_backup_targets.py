"""Targets and their repositories: a missing one is never taken for a new one, and the repository is the catalogue."""
import json
import os
import shutil
import signal
import subprocess

import pytest
from backups import PROGRAMS, backups, deploy, inside, local, password, read, restic, s3, service, settings, shell, states, write
from doc_pages import command_blocks
from orca import Cluster, busybox_image, docker, wait_for
from servers.s3_server import S3Server

IMAGE = f"orca-test/targets-{os.getpid()}:1"


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE, *PROGRAMS)
    yield
    docker("rmi", "-f", IMAGE, check=False)


def refused(c, name="db"):
    done = c.ctl("backup", "create", f"shop/{name}", check=False)
    assert done.returncode == 1, done.stdout
    return done.stderr


def test_a_target_that_is_not_mounted_fails_the_backup_and_nothing_is_forgotten(cluster):
    c, disk = cluster, cluster.dir / "disk"
    again, anew = command_blocks("cluster/recovery.md", "A backup target is missing or full", {"/mnt/backups": disk})
    deploy(c, settings(local(disk)), service(IMAGE) + service(IMAGE, "web", ["files"]))
    c.ctl("backup", "create", "shop/db")
    disk.rename(c.dir / "away")
    assert f"orcactl backup init {disk}`" in refused(c) and f"orcactl backup init {disk}`" in refused(c, "web")
    assert not disk.exists()
    disk.mkdir()  # as a mount point is
    assert "mount its disk" in refused(c) and "mount its disk" in refused(c, "web")
    assert not list(disk.iterdir())
    status = c.api("GET", "/api/v1/status").json()
    assert not status["well"] and "the last backup of shop/db failed" in status["summary"]
    assert states(c)["shop.db.1"] == "complete"

    disk.rmdir()
    (c.dir / "away").rename(disk)
    shell(c, again)
    assert [name for name, state in states(c, "db").items() if state == "complete"] == ["shop.db.1", "shop.db.4"]

    shutil.rmtree(disk)
    shell(c, anew)
    assert [states(c)[f"shop.db.{n}"] for n in (1, 4, 5)] == ["missing", "missing", "complete"]


@pytest.mark.long
def test_another_repository_is_refused_and_an_earlier_one_is_found_again(cluster):
    c, disk, second = cluster, cluster.dir / "disk", cluster.dir / "second"
    deploy(c, settings(local(disk)), service(IMAGE))
    write(c, "first")
    c.ctl("backup", "create", "shop/db")
    disk.rename(c.dir / "away")
    assert c.ctl("backup", "init", str(disk), check=False).returncode == 2, "it asks"
    assert "does not match any [[backup.targets]]" in c.ctl("backup", "init", "/elsewhere", "--yes", check=False).stderr
    c.ctl("backup", "init", f"{disk}/", "--yes")
    write(c, "second")
    c.ctl("backup", "create", "shop/db")
    shutil.rmtree(disk)
    (c.dir / "away").rename(disk)
    assert "has been replaced" in refused(c)
    c.ctl("backup", "init", str(disk), "--yes")
    assert states(c)["shop.db.1"] == "complete"
    # A target that is added is new, and one that has another path is recognised.
    disk.rename(c.dir / "moved")
    deploy(c, settings(local(second), local(c.dir / "moved")), service(IMAGE))
    c.ctl("backup", "create", "shop/db")
    c.ctl("backup", "restore", "shop.db.1", "--yes")
    assert read(c) == "first"


@pytest.mark.long
def test_an_emptied_bucket_is_not_taken_for_a_new_one(cluster):
    c, bucket = cluster, cluster.dir / "s3/backups"
    bucket.mkdir(parents=True)
    c.ctl("secrets", "set", "S3_KEY", "key", "--all-projects")
    c.ctl("secrets", "set", "S3_SECRET", "secret", "--all-projects")
    with S3Server(c.address, c.dir / "s3", "key", "secret") as server:
        deploy(c, settings(s3(server.endpoint)), service(IMAGE) + service(IMAGE, "web", ["files"]) + service(IMAGE, "mail", ["boxes"]))
        c.ctl("backup", "create", "shop/db")
        c.ctl("backup", "create", "shop/mail")
    shutil.rmtree(bucket / "shop")
    with server:
        assert "check the bucket" in refused(c) and "check the bucket" in refused(c, "web")
        assert not list(bucket.iterdir()) and states(c)["shop.db.1"] == "complete"
        c.ctl("backup", "init", f"{server.endpoint}/backups", "--yes")
        c.ctl("backup", "create", "shop/web")


def snapshot_without_tags(c, repository, secret, words, time):
    """As releases before tags made them."""
    source = c.dir / "root/volumes/data"
    source.mkdir(parents=True, exist_ok=True)
    (source / "words").write_text(words)
    subprocess.run(["restic", "--no-cache", "-r", str(repository), "backup", "--host=orca", "--time", time, "volumes"], cwd=c.dir / "root", check=True,
                   env={**os.environ, "RESTIC_PASSWORD": secret}, capture_output=True, timeout=60)


@pytest.mark.long
def test_snapshots_without_tags_are_found_restored_and_expire(cluster):
    c, disk = cluster, cluster.dir / "disk"
    deploy(c, settings(local(disk), more="enabled = false\nkeep_min = 2"), service(IMAGE))
    c.ctl("backup", "create", "shop/db")
    secret = password(c, disk)
    snapshot_without_tags(c, disk / "shop/db", secret, "oldest", "2020-01-01 10:00:00")
    snapshot_without_tags(c, disk / "shop/db", secret, "older", "2020-01-02 10:00:00")
    for _ in range(2):
        c.ctl("backup", "scan")
        assert [(b["id"], b["state"], b["volumes"], b["newest"]) for b in backups(c)] == [(f"shop.db.{n}", "complete", ["data"], n == 1) for n in (1, 2, 3)]
    c.ctl("backup", "restore", "shop.db.2", "--yes")
    assert read(c) == "oldest"
    c.ctl("backup", "create", "shop/db")
    assert list(states(c)) == ["shop.db.1", "shop.db.4"]
    assert len(json.loads(restic(disk / "shop/db", secret, "snapshots", "--json"))) == 2


@pytest.mark.long
def test_the_lock_of_a_dead_process_stops_nothing(cluster):
    c, disk = cluster, cluster.dir / "disk"
    deploy(c, settings(local(disk)), service(IMAGE))
    write(c, "precious")
    c.ctl("backup", "create", "shop/db")
    locks = disk / "shop/db/locks"
    with subprocess.Popen(["restic", "--no-cache", "-r", str(disk / "shop/db"), "check"], env={**os.environ, "RESTIC_PASSWORD": password(c, disk)},
                          stdout=subprocess.DEVNULL) as holder:  # its lock is exclusive
        wait_for(lambda: [lock for lock in locks.iterdir() if "tmp" not in lock.name], every=0.005)
        holder.send_signal(signal.SIGKILL)
    write(c, "wrong")
    c.ctl("backup", "restore", "shop.db.1", "--yes")
    assert read(c) == "precious"
    c.ctl("backup", "verify", "shop.db.1")
    assert list(locks.iterdir())
    c.ctl("backup", "create", "shop/db")
    assert not list(locks.iterdir())


@pytest.mark.long
def test_files_that_vanish_while_they_are_saved_fail_no_backup(cluster):
    c = cluster
    churn = "while :; do mkdir -p /data/d/e; cd /data/d; touch $(busybox seq 300); cd /; rm -r /data/d; done"
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=f'command = ["sh", "-c", "{churn}"]'))
    inside(c, "touch", "/data/stays")
    for _ in range(8):
        assert "complete" in c.ctl("backup", "create", "shop/db").stdout


@pytest.mark.long
def test_restic_alone_opens_a_backup():
    with Cluster() as c:
        deploy(c, settings(local(c.dir / "disk")), service(IMAGE))
        write(c, "precious")
        c.ctl("backup", "create", "shop/db")
        for said in (c.ctl("status").stdout.splitlines()[0], c.ctl("doctor", check=False).stdout):
            assert "no recovery key has been saved" in " ".join(said.split())
        key = c.ctl("backup", "key").stdout.split()[0]
        assert "no recovery key has been saved" not in c.ctl("status").stdout
        assert not list(c.run.rglob("backup-secret"))
        c.stop()
        script, = command_blocks("cluster/recovery.md", "Restore files without a cluster", {"/mnt/backups": c.dir / "disk", "/root/shop-db": c.dir / "out"})
        listing = shell(c, script, key + "\n")
        assert "orca.number=1" in listing and "orca.started=" in listing
        assert (c.dir / "out/volumes/data/words").read_text() == "precious\n"


@pytest.mark.parametrize("use", [["verify"], pytest.param(["restore", "--yes"], marks=pytest.mark.long)], ids=["verify", "restore"])
def test_no_backup_is_complete_while_it_may_reuse_damaged_data(cluster, use):
    c, disk = cluster, cluster.dir / "disk"
    deploy(c, settings(local(disk)), service(IMAGE, more='backup = { verify = "files" }') + service(IMAGE, "web", ["files"]))
    write(c, os.urandom(20000).hex())
    c.ctl("backup", "create", "shop/db")
    c.ctl("backup", "create", "shop/web")
    with open(max((disk / "shop/db/data").glob("*/*"), key=os.path.getsize), "r+b") as pack:
        pack.seek(1000)
        pack.write(bytes(8))
    assert c.ctl("backup", *use, "shop.db.1", check=False, timeout=200).returncode == 1

    for _ in range(2):
        done = c.ctl("backup", "create", "shop/db", check=False, timeout=200)
        assert done.returncode == 1 and f"move shop/db out of the target, then run `orcactl backup init {disk}" in done.stderr, done.stdout + done.stderr

    (disk / "shop/db").rename(c.dir / "damaged")
    c.ctl("backup", "init", str(disk), "--yes")
    c.ctl("backup", "create", "shop/db")
    c.ctl("backup", "verify", "shop.db.4")
    assert "can't be restored" not in c.ctl("status", check=False).stdout
    assert backups(c, "web")[0]["state"] == "complete"
