"""Host paths that a service lists in [service.backup] are backed up and restored with its volumes."""
import os
import pathlib
import shutil

import pytest
from backups import PROGRAMS, backups, container, deploy, folder_of, local, read, service, settings, write
from orca import busybox_image, docker, wait_for

IMAGE = f"orca-test/host-paths-{os.getpid()}:1"


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE, *PROGRAMS)
    yield
    docker("rmi", "-f", IMAGE, check=False)


def deploy_box(c, volumes=(), more="", target="disk"):
    box = c.dir / "box"
    more += f'\nmounts = ["{box}:/box", "{c.dir}/unlisted:/unlisted"]\nbackup = {{ host_paths = ["{box}"], verify_hook = "cat /box/words" }}\ndeploy = {{ min_ready = "0s" }}'
    deploy(c, settings(local(c.dir / target)) + f'[policy]\nallow_host_paths = ["{c.dir}"]\n', service(IMAGE, volumes=volumes, more=more))
    return box, str(box).replace("/", ":")


def test_a_host_path_is_backed_up_and_restored(cluster):
    c = cluster
    box, name = deploy_box(c, more='placement = { node = "n1" }\ncommand = ["sh", "-c", "while :; do echo >>/box/busy; sleep 0.01; done"]')
    write(c, "saved", "/box/words")
    assert ": complete" in c.ctl("backup", "create", "shop/db").stdout and backups(c)[0]["volumes"] == [name]

    write(c, "later", "/box/words")
    (box / "added").touch()
    c.ctl("backup", "restore", "shop/db", "--yes")
    assert read(c, "/box/words") == "saved" and not (box / "added").exists()

    c.ctl("volume", "revert", f"shop/{name}", "--yes")
    assert read(c, "/box/words") == "later" and (box / "added").exists()

    config = c.infra / "cluster.toml"
    config.write_text(config.read_text() + "[[backup.targets]]\n" + local(box / "backups"))
    c.ctl("deploy", cwd=c.infra)
    for command in (("backup", "restore", "shop/db"), ("volume", "revert", f"shop/{name}")):
        assert "contains a backup target" in " ".join(c.ctl(*command, "--yes", check=False).stderr.split())
    assert (box / "added").exists()


def test_a_backup_target_behind_a_symbolic_link_is_not_deleted(cluster):
    c = cluster
    box, _ = deploy_box(c)
    write(c, "saved", "/box/words")
    c.ctl("backup", "create", "shop/db")

    (c.dir / "disk").rename(box / "backups")
    (c.dir / "disk").symlink_to(box / "backups")
    for verb in (("restore", "--yes"), ("create",)):
        assert "contains a backup target" in " ".join(c.ctl("backup", *verb, "shop/db", check=False).stderr.split())
    assert list((box / "backups").rglob("snapshots/*"))


@pytest.mark.long
def test_a_host_path_is_verified_and_restored_on_another_node(cluster):
    c = cluster
    worker = c.join("n2")
    c.ctl("node", "drain", "n1")
    box, name = deploy_box(c, ["data"], 'command = ["sh", "-c", "test ! -e /data/words || test -s /box/words && sleep 1000"]')
    c.ctl("node", "undrain", "n1")
    write(c, "on-host", "/box/words")
    write(c, "in-volume")
    os.chown(box, 70, 71)
    c.ctl("backup", "create", "shop/db")

    write(c, "later", "/box/words")
    c.ctl("backup", "verify", "shop.db.1", timeout=120)
    assert backups(c)[0]["verify"]["depth"] == "application"
    c.ctl("backup", "restore", "shop.db.1", "--volume", name, "--to", "copy", "--yes")
    assert pathlib.Path(folder_of(c, "copy"), "words").read_text() == "on-host\n" and read(c, "/box/words") == "later"

    lost = container(c)["Id"]
    worker.stop()
    docker("rm", "-f", lost)
    shutil.rmtree(box)
    wait_for(lambda: "backup restore shop.db.1" in " ".join(c.ctl("status", check=False).stdout.split()), 90, every=1)
    c.ctl("backup", "restore", "shop/db", "--yes", timeout=180)
    assert (read(c, "/box/words", node="n1"), read(c, node="n1"), box.stat().st_uid) == ("on-host", "in-volume", 70)


def test_unsuitable_host_paths_are_refused(cluster):
    c = cluster
    refused = c.deploy("shop", service(IMAGE, more=f'backup = {{ host_paths = ["{c.dir}"] }}'), check=False)
    assert "must be the source of a writable mount" in refused.stderr

    box, _ = deploy_box(c, target="box/backups")
    assert "contains a backup target" in c.ctl("backup", "create", "shop/db", check=False).stderr
    box.rmdir()
    assert "No such file" in c.ctl("backup", "create", "shop/db", check=False).stderr and not box.exists()


@pytest.mark.long
def test_a_shared_volume_in_another_services_backup_is_not_reported_as_missing(cluster):
    deploy(cluster, settings(local(cluster.dir / "disk")), service(IMAGE) + service(IMAGE, "web"))
    cluster.ctl("backup", "create", "shop/web")
    report = " ".join(cluster.ctl("doctor", check=False).stdout.split())
    assert "shop/db has no backup of its own" in report and "shop/data has no backup" not in report


def test_a_reset_host_path_is_created_on_its_new_node(cluster):
    c, box = cluster, cluster.dir / "box"
    n2 = c.join("n2")
    c.ctl("node", "drain", "n1", "--yes")
    deploy(c, f'[cluster]\nname = "test"\n[policy]\nallow_host_paths = ["{c.dir}"]\n', service(IMAGE, volumes=(), more=f'mounts = ["{box}:/box"]'))
    write(c, "lost", "/box/words")
    n2.cut_power()
    box.rename(c.dir / "lost")
    c.ctl("node", "undrain", "n1")
    c.ctl("node", "rm", "n2", "--force", "--yes")

    c.ctl("volume", "reset", "shop/" + str(box).replace("/", ":"), "--yes", timeout=200)
    write(c, "new", "/box/words")
    assert (box / "words").read_text() == "new\n"
