"""Drills and restores of all backups run in the cluster, and `orcactl operations` shows them alongside builds, backups and moves."""
import contextlib
import json
import os

import pytest
from backups import PROGRAMS, deploy, in_background, local, read, service, settings, write
from interruptions import ON_WORKER, VICTIMS, new_site
from orca import APP, busybox_image, docker, wait_for

IMAGE = f"orca-test/operations-{os.getpid()}:1"
IMMOVABLE = service(APP, more=ON_WORKER)
NAMES = ("first", "second")


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE, *PROGRAMS)
    yield
    docker("rmi", "-f", IMAGE, check=False)


def listed(c, kind, token=""):
    return [one for one in c.api("GET", "/api/v1/operations", token=token).json()["operations"] if one["kind"] == kind]


def running(c, kind):
    return wait_for(lambda: [one["id"] for one in listed(c, kind) if one["state"] == "running"], 60, message=f"{kind} runs")[0]


def is_drained(c, name):
    return next(node["state"] == "draining" for node in c.api("GET", "/api/v1/nodes").json()["nodes"] if node["name"] == name)


@pytest.mark.main("cluster/operations")
def test_a_node_drill_outlives_its_client_and_restores_the_earlier_state(cluster):
    c = cluster
    c.join("w1")
    c.ctl("node", "drain", "w1")
    assert "The node stays drained" in c.ctl("drill", "node", "w1").stdout and is_drained(c, "w1")
    c.ctl("node", "undrain", "w1")
    assert "The node is schedulable again" in c.ctl("drill", "node", "w1").stdout and not is_drained(c, "w1")

    c.deploy("shop", IMMOVABLE)
    with in_background(c, "drill", "node", "w1") as client:
        wait_for(lambda: is_drained(c, "w1"))
        client.kill()
    name = running(c, "drill-node")
    assert f"operation {name} is running" in c.ctl("status").stdout
    assert c.api("POST", "/api/v1/cluster/nodes/w1/drill").json()["id"] == name

    c.kill("apiserver")
    wait_for(lambda: c.ctl("operations", "cancel", name, check=False).returncode == 0, every=0.2)
    assert "cancelled" in c.ctl("operations", "follow", name, check=False).stderr and not is_drained(c, "w1")

    name = c.api("POST", "/api/v1/cluster/nodes/w1/drill").json()["id"]
    wait_for(lambda: is_drained(c, "w1"))
    c.ctl("node", "drain", "w1")
    c.ctl("operations", "cancel", name)
    c.ctl("operations", "follow", name, check=False)
    assert is_drained(c, "w1"), "a drain during the drill is deliberate"


def back_up_and_overwrite(c, more=""):
    deploy(c, settings(local(c.dir / "disk")), "".join(service(IMAGE, name, [name], more) for name in NAMES))
    for name in NAMES:
        write(c, "precious", f"/{name}/words", name=name)
        c.ctl("backup", "create", f"shop/{name}")
    overwrite(c)


def overwrite(c):
    for name in NAMES:
        write(c, "wrong", f"/{name}/words", name=name)


def contents(c):
    return [read(c, f"/{name}/words", name=name) for name in NAMES]


def test_a_restore_of_all_backups_outlives_its_client_and_the_api_server(cluster):
    c = cluster
    back_up_and_overwrite(c, 'deploy = { min_ready = "0s" }')
    with in_background(c, "backup", "restore", "--all", "--yes") as client:
        name = running(c, "restore-backups")
        client.kill()
    c.kill("apiserver")
    c.wait_healthy()

    again = c.ctl("backup", "restore", "--all", timeout=120)
    assert f"Operation {name} is already running" in again.stderr and again.stdout.count("restored on n1") == 2
    assert contents(c) == ["precious"] * 2

    table = c.ctl("operations", "list").stdout
    assert all(word in table for word in (name, "backup.shop.first.1", "restore.shop.second.1")), table
    assert json.loads(c.ctl("operations", "follow", "restore.shop.first.1", "-o", "json").stdout)["state"] == "succeeded"

    other = c.api("POST", "/api/v1/tokens", {"name": "other", "role": "admin", "projects": ["other"]}).json()["value"]
    assert c.api("GET", "/api/v1/operations", token=other).json() == {"operations": []}
    assert c.api("POST", "/api/v1/operations/backup.shop.first.1/cancel", token=other).status == 404


def test_a_backup_is_cancelled(cluster):
    c = cluster
    hook = 'deploy = { min_ready = "0s" }\n[service.backup]\npre_hook = ["sh", "-c", "test -e /data/quick || sleep 600"]'
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=hook))
    with in_background(c, "backup", "create", "shop/db") as client:
        name = running(c, "backup")
        wait_for(lambda: "sleep 600" in docker("top", c.running("shop/db")[0]["Id"]), 60, every=0.2)
        c.ctl("operations", "cancel", name)
        assert client.wait(30) == 1 and "cancelled by admin" in client.stdout.read()

    assert listed(c, "backup")[0]["state"] == "cancelled"
    write(c, "yes", "/data/quick")
    c.ctl("backup", "create", "shop/db", timeout=120)


@pytest.mark.long
@pytest.mark.parametrize("phase", ["fill", "load"])
def test_a_restore_is_cancelled_and_changes_nothing(cluster, phase):
    c = cluster
    worker = c.join("w1")
    hook = '[service.backup]\nrestore_hook = ["sh", "-c", "echo loaded >/data/words; sleep 600"]' if phase == "load" else ""
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=ON_WORKER + 'deploy = { min_ready = "0s" }\n' + hook))
    write(c, "old")
    c.ctl("backup", "create", "shop/db")
    write(c, "new")

    def is_loading():
        return any("sleep 600" in docker("top", one["Id"], check=False) for one in c.running("shop/db"))

    with worker.frozen("agent") if phase == "fill" else contextlib.nullcontext(), in_background(c, "backup", "restore", "shop.db.1", "--yes") as client:
        name = running(c, "restore")
        wait_for(lambda: phase == "fill" or is_loading(), 60, every=0.2)
        c.ctl("operations", "cancel", name)
        assert client.wait(30) == 1 and "cancelled by admin" in client.stdout.read()

    assert listed(c, "restore")[0]["state"] == "cancelled"
    wait_for(lambda: not is_loading() and any(one["ready"] for one in c.instances("db")), 60, every=0.2, message="the service runs again")
    assert read(c) == "new"


def test_a_move_is_cancelled_and_a_deploy_is_followed(cluster):
    c = cluster
    deploy(c, "", service(IMAGE, more='deploy = { min_ready = "0s" }\nreadiness = { exec = ["sh", "-c", "test ! -e /data/wait"], interval_secs = 1 }'))
    write(c, "precious")
    with c.join("w1").frozen("agent"), in_background(c, "volume", "move", "shop/data", "w1") as client:
        c.ctl("operations", "cancel", running(c, "move"))
        assert client.wait(30) == 1 and "cancelled by admin" in client.stdout.read()

    assert listed(c, "move")[0]["state"] == "cancelled"
    wait_for(lambda: [copy["node"] for copy in c.api("GET", "/api/v1/volumes/data?project=shop").json()["copies"]] == ["n1"], message="one copy is left")
    assert read(c) == "precious"

    write(c, "yes", "/data/wait")
    c.ctl("restart", "shop/db")
    name = running(c, "deploy")
    assert "`orcactl rollback`" in c.ctl("operations", "cancel", name, check=False).stderr
    c.ctl("stop", "shop/db")
    assert "superseded" in c.ctl("operations", "follow", name, check=False).stdout and not listed(c, "deploy")


@pytest.mark.long
def test_a_build_is_cancelled(cluster):
    c = cluster
    context = c.dir / "context"
    context.mkdir()
    (context / "Dockerfile").write_text(f'FROM {IMAGE}\nRUN ["sleep", "600"]\n')
    c.write("shop", '[[service]]\nname = "db"\n[service.build]\ncontext = "."\n')
    with in_background(c, "-C", str(c.infra), "deploy", "--build", str(context)) as client:
        name = running(c, "build")
        wait_for(lambda: listed(c, "build")[0]["phase"] == "build", 60)
        c.ctl("operations", "cancel", name)
        assert client.wait(30) == 1

    (context / "Dockerfile").write_text(f"FROM {IMAGE}\n")
    c.ctl("-C", str(c.infra), "deploy", "--build", str(context), "--no-wait", timeout=120)
    assert [one["state"] for one in listed(c, "build")] == ["cancelled", "succeeded"]


@pytest.fixture(scope="module")
def site():
    with new_site() as three:
        back_up_and_overwrite(three.c, ON_WORKER + 'deploy = { min_ready = "0s" }')
        yield three


def at_step(index):
    return lambda operation: operation["steps"][index]["detail"]


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize("victim", VICTIMS)
@pytest.mark.parametrize("step", [0, 1])
def test_an_interrupted_restore_of_all_backups_completes(site, step, victim):
    overwrite(site.c)
    operation = site.interrupt(victim, "restore-backups", ["backup", "restore", "--all", "--yes"], at_step(step))
    assert operation["state"] == "succeeded" and contents(site.c) == ["precious"] * 2, operation


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize("victim", VICTIMS)
@pytest.mark.parametrize("step", [0, 1])
def test_an_interrupted_backup_drill_completes(site, step, victim):
    operation = site.interrupt(victim, "drill-backup", ["drill", "backup"], at_step(step))
    assert operation["state"] == "succeeded" and operation["progress"]["done"] == 2, operation


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize("victim", VICTIMS)
def test_an_interrupted_node_drill_undrains_the_node(site, victim):
    def remove_the_immovable(_):
        wait_for(lambda: site.survivor.api("DELETE", "/api/v1/projects/shop", timeout=20).status == 200, 60, every=0.5)
    operation = site.interrupt(victim, "drill-node", ["drill", "node", "w1"], lambda found: found["phase"] == "drain", remove_the_immovable)

    assert not is_drained(site.c, "w1"), operation
    assert operation["state"] == "succeeded" if victim == "client" else "was not observed" in operation["error"], operation
    site.c.ctl("-C", str(site.c.infra), "deploy")


def test_a_backup_drill_fails_if_it_has_verified_nothing(cluster):
    drill = cluster.ctl("drill", "backup", check=False)
    assert drill.returncode == 1 and "there are no complete backups" in drill.stderr
