"""What counts as a complete backup: hooks that ran, and all volumes, also those of jobs and of each per-node instance."""
import os
import pathlib

import pytest
from backups import PROGRAMS, backups, container, deploy, folder_of, local, read, service, settings, states, write
from orca import busybox_image, destroy_volumes, docker, wait_for

IMAGE = f"orca-test/complete-{os.getpid()}:1"


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE, *PROGRAMS)
    yield
    docker("rmi", "-f", IMAGE, check=False)


def summary(c):
    return c.api("GET", "/api/v1/status").json()["summary"]


def test_a_backup_without_its_hook_or_a_volume_is_not_complete(cluster):
    c = cluster
    db = service(IMAGE, volumes=["data", "dump", "logs"], more='[service.backup]\npre_hook = "touch /dump/all"\nexclude = ["data"]')
    c.deploy("shop", db)
    assert summary(c).startswith("Healthy") and "no backup: no backup target is configured" in summary(c)
    deploy(c, settings(local(c.dir / "disk")), db)
    assert "volume shop/dump and 1 more have no backup" in summary(c)
    assert "has no volume other" in c.ctl("backup", "create", "shop/db", "--exclude", "other", check=False).stderr
    assert "excluded on request" in c.ctl("backup", "create", "shop/db", "--exclude", "logs").stdout
    c.ctl("stop", "shop/db")
    wait_for(lambda: not c.instances("db"))
    skipped = c.ctl("backup", "create", "shop/db", check=False)
    assert skipped.returncode == 1 and "pre_hook was skipped" in skipped.stderr
    assert [(b["state"], b["volumes"]) for b in backups(c)] == [("incomplete", ["dump"]), ("incomplete", ["dump", "logs"])]
    assert "no complete backup: its pre_hook was skipped" in summary(c)
    assert "has no complete backup" in c.ctl("backup", "restore", "shop/db", "--yes", check=False).stderr


@pytest.mark.long
def test_each_per_node_instance_has_backups_of_its_own(cluster):
    c = cluster
    c.join("n2")
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more='replicas = "per-node"'))
    for node in ("n1", "n2"):
        write(c, f"of-{node}", node=node)
    c.ctl("backup", "create", "shop/db")
    assert sorted((b["node"], b["state"]) for b in backups(c)) == [("n1", "complete"), ("n2", "complete")]
    for node in ("n1", "n2"):
        write(c, "wrong", node=node)
    other = container(c, node="n1")["Id"]
    c.ctl("backup", "restore", next(b["id"] for b in backups(c) if b["node"] == "n2"), "--yes")
    assert (read(c, node="n1"), read(c, node="n2")) == ("wrong", "of-n2") and container(c, node="n1")["Id"] == other
    c.ctl("backup", "restore", "shop/db", "--yes")
    assert (read(c, node="n1"), read(c, node="n2")) == ("of-n1", "of-n2")


@pytest.mark.long
def test_the_volume_of_a_job_is_saved_by_the_schedule_and_restored(cluster):
    c = cluster
    job = f'[[job]]\nname = "count"\nimage = "{IMAGE}"\nvolumes = ["tally:/tally"]\ncommand = ["sh", "-c", "echo run >>/tally/runs; grep -c run /tally/runs"]\n'
    c.deploy("shop", job)
    wait_for(lambda: docker("volume", "ls", "-q", "--filter", f"label=orca.cluster={c.id}") and (pathlib.Path(folder_of(c, "tally")) / "runs").exists())
    deploy(c, settings(local(c.dir / "disk"), more='schedule = "* * * * * *"\nverify = "never"'), job)
    wait_for(lambda: states(c).get("shop.count.1") == "complete", 40)
    deploy(c, settings(local(c.dir / "disk")), job)
    c.ctl("job", "run", "shop/count")
    c.ctl("job", "run", "shop/count")
    c.ctl("backup", "restore", "shop.count.1", "--yes")
    assert "2" in c.ctl("job", "run", "shop/count").stdout.split()


@pytest.mark.long
def test_a_volume_that_is_lost_is_not_backed_up(cluster):
    c = cluster
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE))
    write(c, "precious")
    c.ctl("backup", "create", "shop/db")
    copy = container(c)["Mounts"][0]["Name"]
    c.ctl("stop", "shop/db")
    wait_for(lambda: not c.containers("shop/db"))
    destroy_volumes(copy)
    c.ctl("start", "shop/db", check=False)
    assert c.ctl("backup", "create", "shop/db", check=False).returncode == 1
    wait_for(lambda: "was lost at the time of the backup" in c.ctl("backup", "create", "shop/db", check=False).stderr, 60, every=1)
    assert [state for state in states(c).values() if state != "failed"] == ["complete"]
    c.ctl("backup", "restore", "shop/db", "--yes")
    assert read(c) == "precious"
