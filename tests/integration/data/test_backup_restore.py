"""A restore is one command, replaces nothing in place, and can be undone."""
import os
import pathlib

import pytest
from backups import PROGRAMS, container, deploy, folder_of, in_background, local, read, service, settings, shell, write
from doc_pages import command_blocks
from orca import busybox_image, docker, wait_for

IMAGE = f"orca-test/restore-{os.getpid()}:1"


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE, *PROGRAMS)
    yield
    docker("rmi", "-f", IMAGE, check=False)


def test_wrong_data_is_restored_and_the_restore_undone(cluster):
    c = cluster
    restore, undo = command_blocks("cluster/recovery.md", "Data was deleted or corrupted")
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE))
    write(c, "precious")
    c.ctl("backup", "create", "shop/db")
    write(c, "wrong")
    for options in (["--to", "other"], ["--volume", "data"], ["--node", "n1"]):
        assert c.ctl("backup", "restore", "--all", "--yes", *options, check=False).returncode == 2
    assert c.ctl("backup", "restore", "shop.db.1", "--to", "data", check=False).returncode == 2, "it asks"
    in_use = c.api("POST", "/api/v1/backups/shop.db.1/restore", {})
    assert in_use.status == 409 and "uses the volume" in in_use.text
    assert read(c) == "wrong"
    assert "To undo the restore, run `orcactl volume revert shop/data`" in shell(c, restore)
    assert read(c) == "precious"
    shell(c, undo)
    assert read(c) == "wrong"


@pytest.mark.long
def test_a_restore_into_another_volume_asks_only_if_that_exists(cluster):
    c = cluster
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE))
    write(c, "precious")
    c.ctl("backup", "create", "shop/db")
    before = container(c)["Id"]
    c.ctl("backup", "restore", "shop/db", "--to", "other")
    assert (pathlib.Path(folder_of(c, "other")) / "words").read_text() == "precious\n"
    assert c.ctl("backup", "restore", "shop/db", "--to", "other", check=False).returncode == 2
    assert container(c)["Id"] == before


@pytest.mark.long
def test_a_service_whose_node_is_lost_returns_with_one_command(cluster):
    c = cluster
    n2 = c.join("n2")
    c.ctl("node", "drain", "n1", "--yes")
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE))
    write(c, "precious", node="n2")
    c.ctl("node", "undrain", "n1")
    c.ctl("backup", "create", "shop/db")
    n2.cut_power()
    wait_for(lambda: n2.state() != "ready", 40)
    (c.dir / "disk").rename(c.dir / "away")
    refused = c.ctl("backup", "restore", "shop/db", "--yes", check=False)
    assert refused.returncode == 1 and "mount the directory that n2 used" in refused.stderr and not (c.dir / "disk").exists()
    (c.dir / "away").rename(c.dir / "disk")
    assert "restored on n1" in c.ctl("backup", "restore", "shop/db", "--yes").stdout
    assert read(c, node="n1") == "precious"


@pytest.mark.long
def test_nothing_starts_during_a_restore_and_a_failed_hook_changes_nothing(cluster):
    c = cluster
    hooks = '''[service.backup]
pre_hook = "cp /data/words /dump/words"
restore_hook = ["sh", "-c", "cp /dump/words /data/words; touch /loading; while [ ! -e /exit ]; do sleep 0.1; done; exit $(cat /exit)"]
exclude = ["data"]
'''
    db = service(IMAGE, volumes=["data", "dump"], more=hooks)
    deploy(c, settings(local(c.dir / "disk")), db)
    write(c, "precious")
    c.ctl("backup", "create", "shop/db")
    write(c, "newer")
    for code, words in ((3, "newer"), (0, "precious")):
        with in_background(c, "backup", "restore", "shop.db.1", "--yes") as asked:
            loader = wait_for(lambda: [one["Id"] for one in c.running("shop/db") if "loading" in docker("exec", one["Id"], "ls", "/", check=False)], 60)[0]
            c.deploy("shop", db, "--no-wait")
            c.ctl("start", "shop/db", check=False)
            assert c.api("POST", "/api/v1/backups/shop.db.1/restore", {"stop": True}).status == 409
            assert [one["Id"] for one in c.running("shop/db")] == [loader]
            docker("exec", loader, "sh", "-c", f"echo {code} >/code; cp /code /exit", check=False)
            said = asked.communicate(timeout=90)[0]
        assert ("restore_hook: exit code 3" if code else "restored") in said
        wait_for(lambda: loader not in [one["Id"] for one in c.running("shop/db")])
        assert read(c) == words


def test_a_backup_does_not_stand_for_the_volume_that_replaced_its_own(cluster):
    c, quick = cluster, 'deploy = { min_ready = "0s" }'
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=quick))
    c.ctl("backup", "create", "shop/db")
    c.deploy("shop", service(IMAGE, volumes=["other"], more=quick))
    assert "no longer mounts the restored volume data" in c.ctl("backup", "restore", "shop/db", "--yes").stderr

    def is_backed_up():
        return c.api("GET", "/api/v1/volumes/data?project=shop").json()["last_backup"] is not None

    c.ctl("volume", "rm", "shop/data", "--yes")
    wait_for(lambda: c.api("GET", "/api/v1/volumes/data?project=shop").status == 404, 60)
    c.deploy("shop", service(IMAGE, more=quick))
    assert not is_backed_up() and "not been backed up yet" in c.ctl("doctor", check=False).stdout

    assert "Warning" not in c.ctl("backup", "restore", "shop/db", "--yes").stderr
    assert is_backed_up() and "not been backed up yet" not in c.ctl("doctor", check=False).stdout
