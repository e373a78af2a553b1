"""docs/services/volumes.md: a volume that is missing is lost, not new, and nothing starts on another copy unless somebody asks for that."""
import json
import re
import subprocess

import backups
import pytest
import volume_users as users
from doc_pages import command_blocks
from servers.git_host import Checkout, GitHost
from orca import BIN, Cluster, destroy_volumes, docker, wait_for
from volume_users import deploy_on, inspect, read, ready_nodes, runs_on, service, shell, write


@pytest.fixture(scope="module", autouse=True)
def image():
    users.make_image()
    yield
    users.remove_image()


def docker_volumes(c):
    return docker("volume", "ls", "-q", "--filter", f"label=orca.cluster={c.id}").split()


def is_pending_for_its_volume(c, name="db"):
    assert not c.running(f"shop/{name}"), "it has started without its data"
    return any("is lost" in i["reason"] for i in c.instances(name))


def stop(c, name="shop/db"):
    c.ctl("stop", name)
    wait_for(lambda: not c.containers(name), message=f"{name} has no container")


def test_a_removed_node_leaves_its_volume_lost_and_brings_back_an_old_copy():
    with Cluster() as c:
        n2 = c.join("n2")
        deploy_on(c, "n2", service())
        write(c, "first")
        n2.cut_power()
        wait_for(lambda: n2.state() != "ready", 30, message="n2 is gone")
        refused = c.ctl("node", "rm", "n2", "--yes", check=False)
        assert refused.returncode == 1 and "only copy of shop/data (no backup)" in refused.stderr, refused.stderr
        assert "volume shop/data is lost; it has no backup" in c.ctl("node", "rm", "n2", "--force", "--yes").stderr
        wait_for(lambda: is_pending_for_its_volume(c), 30, message="the service waits")
        status = c.ctl("status", check=False).stdout
        assert "Not healthy: volume shop/data is lost: its node n2 was removed" in status and "`orcactl volume reset shop/data`" in status, status
        assert c.deploy("shop", service(more='volumes = ["data:/data"]\nenv = { A = "1" }'), check=False, timeout=30).returncode != 0

        c.ctl("volume", "reset", "shop/data", "--yes")
        runs_on(c, "n1")
        assert read(c) == ""
        write(c, "second")
        (c.dir / "n2").rename(c.dir / "n2-before")
        c.join("n2")
        wait_for(lambda: re.search(r"shop/data +n2 +old", c.ctl("volume", "list").stdout), message="the returned copy is an old one")
        before = c.instances("db")[-1]["id"]
        c.ctl("restart", "shop/db")
        wait_for(lambda: before not in [one["id"] for one in c.instances("db")], 30, message="it is replaced")
        runs_on(c, "n1")
        assert read(c) == "second"
        c.ctl("volume", "revert", "shop/data")
        runs_on(c, "n2")
        assert read(c) == "first"


@pytest.mark.long
def test_a_restore_watches_the_instance_that_was_waiting_for_its_volume(cluster):
    c = cluster
    (c.infra / "cluster.toml").write_text(backups.settings(backups.local(c.dir / "disk")))
    c.deploy("shop", service())
    write(c, "kept")
    c.ctl("backup", "create", "shop/db")
    stop(c)
    destroy_volumes(*docker_volumes(c))
    wait_for(lambda: inspect(c)["state"] == "lost", 90, message="the volume is lost")
    c.ctl("start", "shop/db", check=False)
    wait_for(lambda: is_pending_for_its_volume(c), 30, message="the service waits")

    done = c.ctl("backup", "restore", "shop.db.1", "--yes", timeout=120)
    assert "could not be started" not in done.stdout + done.stderr
    assert read(c) == "kept"


def test_a_pruned_volume_is_lost(cluster):
    c = cluster
    c.deploy("shop", service())
    write(c, "kept")
    stop(c)
    destroy_volumes(*docker_volumes(c))
    c.api("POST", "/api/v1/services/db/start")
    wait_for(lambda: is_pending_for_its_volume(c), 45, message="the service waits")
    assert not docker_volumes(c)
    assert "no longer has it" in c.ctl("events", "--kind", "volume.lost").stdout


@pytest.mark.long
def test_reset_revert_rename_and_rm(cluster):
    c = cluster
    c.deploy("shop", service())
    write(c, "kept")
    identity = inspect(c)["id"]
    assert re.search(r"shop/data +n1 +in use +db +\d+\w* +none", c.ctl("volume", "list").stdout)
    c.ctl("volume", "reset", "shop/data", "--yes")
    runs_on(c, "n1")
    assert read(c) == ""
    c.ctl("volume", "revert", "shop/data")
    runs_on(c, "n1")
    assert read(c) == "kept"
    [old] = [copy for copy in inspect(c)["copies"] if copy["role"] == "old"]
    assert "shop/db uses the volume data" in c.ctl("volume", "rm", "shop/data", "--yes", check=False).stderr
    assert "stop it first" in c.ctl("volume", "rename", "shop/data", "files", check=False).stderr
    c.ctl("volume", "rm", "shop/data", "--copy", str(old["number"]), "--yes")
    wait_for(lambda: old["docker_name"] not in docker_volumes(c), message="the old copy is deleted")

    renamed = service(more='volumes = ["files:/data"]')
    c.write("shop", renamed)
    planned = c.ctl("-C", str(c.infra), "plan")
    assert "orcactl volume rename shop/data shop/files" in planned.stdout + planned.stderr
    stop(c)
    wait_for(lambda: c.ctl("volume", "rename", "shop/data", "files", check=False).returncode == 0, message="the instance has ended")
    c.deploy("shop", renamed)
    assert read(c) == "kept" and inspect(c, "shop/files")["id"] == identity
    c.ctl("rm", "shop/db", "--purge", "--yes")
    wait_for(lambda: c.ctl("volume", "rm", "shop/files", "--yes", check=False).returncode == 0, message="the volume is removed")
    wait_for(lambda: not docker_volumes(c), message="Docker has deleted it")
    assert json.loads(c.ctl("volume", "list", "-o", "json").stdout)["volumes"] == []


@pytest.mark.long
def test_a_push_that_renames_a_folder_waits(cluster, tmp_path):
    c = cluster
    with GitHost() as host:
        settings = f'[cluster]\nname = "test"\n[git]\nrepo = "{host.create("acme/infra")}"\n'
        repo = Checkout(host, "acme/infra", tmp_path / "infra")

        def result_of(commit):
            return wait_for(lambda: (s := c.api("GET", "/api/v1/git").json())["commit"] == commit and not s["busy"] and s["result"] != "deploying" and s, 60)

        first = repo.push({"cluster.toml": settings, "services/wiki/service.toml": service(), "services/shop/service.toml": service("a", "") + service("b", "")})
        (c.infra / "cluster.toml").write_text(settings)
        c.ctl("-C", str(c.infra), "deploy")
        assert result_of(first)["result"] == "deployed"
        write(c, "pages", "wiki/db")
        (tmp_path / "infra/services/wiki").rename(tmp_path / "infra/services/docs")
        second = repo.push({})
        c.ctl("git", "deploy", check=False)
        held = result_of(second)
        assert held["result"] == "held" and "`orcactl stop wiki/db`, then `orcactl volume rename wiki/data docs/data`" in json.dumps(held), held
        c.ctl("stop", "wiki/db")
        c.ctl("volume", "rename", "wiki/data", "docs/data")
        c.ctl("deploy", "--confirm")
        assert read(c, "docs/db") == "pages"


@pytest.mark.long
def test_changed_options_take_effect_or_are_refused(cluster):
    c = cluster
    memory = 'volumes = [{ source = "%s", target = "/data", options = { type = "tmpfs", device = "tmpfs", o = "size=%s" } }]'
    c.deploy("shop", service(more=memory % ("t", "1m")))
    c.deploy("shop", service(more=memory % ("t", "50m")))
    assert "size=51200k" in shell(c, "cat /proc/mounts")
    c.deploy("shop", service())
    write(c, "kept")
    c.deploy("shop", service(more=memory % ("data", "1m")), "--no-wait")
    wait_for(lambda: "volume shop/data already exists with a different device, driver, size or options" in json.dumps(c.instances("db")), message="the refusal")
    c.deploy("shop", service())
    assert read(c) == "kept"


@pytest.mark.long
def test_a_service_stays_with_the_host_path_that_it_writes_to(tmp_path):
    with Cluster() as c:
        c.join("n2")
        (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[policy]\nallow_host_paths = ["{tmp_path}"]\n')
        for name in ("data", "static"):
            (tmp_path / name).mkdir()
        everywhere = f'mounts = [{{ source = "{tmp_path}/data", target = "/data", shared = true }}]'
        readers = service("follower", f'mounts = ["{tmp_path}/data:/data:ro"]') + service("reader", f'mounts = ["{tmp_path}/static:/data:ro"]')
        deploy_on(c, "n2", service(more=f'mounts = ["{tmp_path}/data:/data"]') + readers)
        c.api("POST", "/api/v1/cluster/nodes/n2/drain")
        runs_on(c, "n1", "reader")
        assert [i["node"] for i in c.instances("db")] == ready_nodes(c, "follower") == ["n2"]
        c.deploy("shop", service(more=everywhere))
        runs_on(c, "n1")


def test_services_that_volumes_link_are_placed_together():
    with Cluster() as c:
        c.join("n2")
        c.deploy("shop", service("left", 'volumes = ["one:/one"]') + service("right", 'volumes = ["two:/two"]\nplacement = { node = "n2" }')
                 + service("saver", 'depends_on = ["left", "right"]\nvolumes = ["one:/one:ro", "two:/two:ro"]'), timeout=40)
        assert ready_nodes(c, "left") == ready_nodes(c, "right") == ready_nodes(c, "saver") == ["n2"]


@pytest.mark.long
def test_a_move_never_touches_a_copy_that_is_in_use():
    with Cluster() as c:
        c.join("n2")
        job = f'[[job]]\nname = "report"\nimage = "{users.IMAGE}"\nschedule = "0 0 4 1 1 *"\nvolumes = ["data:/data"]\nstop_grace = "0s"\n'
        deploy_on(c, "n1", service() + job)
        c.deploy("shop", service() + job + service("each", 'replicas = "per-node"\nvolumes = ["own:/data"]'))
        write(c, "kept")
        refused = c.api("POST", "/api/v1/volumes/own/move?project=shop", {"node": "n2"})
        assert refused.status == 422 and "per-node" in refused.text, refused.text

        move = [str(BIN / "orcactl"), "volume", "move", "shop/data", "n2"]
        with subprocess.Popen(move, env=c.env, stdout=subprocess.PIPE, text=True) as first:
            with c.workers[0].frozen("agent"):
                assert first.stdout.readline() == "preparing\n"
                again = c.api("POST", "/api/v1/volumes/data/move?project=shop", {"node": "n2"})
            assert "moved to n2" in first.stdout.read()
        assert again.status == 409 and "is being moved to n2" in again.text, again.text
        runs_on(c, "n2")

        c.api("POST", "/api/v1/jobs/report/run?project=shop", {})
        wait_for(lambda: c.running("shop/report"), message="the job runs")
        refused = c.api("POST", "/api/v1/volumes/data/move?project=shop", {"node": "n1"})
        assert refused.status == 409 and "job shop/report is using volume" in refused.text, refused.text
        assert read(c) == "kept" and ready_nodes(c, "each") == ["n1", "n2"]


def test_half_a_copy_is_not_used_after_copy_from_is_removed(cluster):
    c = cluster
    name = f"orca-{c.id[:8]}-shop.data"
    labels = [f"--label=orca.{key}={value}" for key, value in {"cluster": c.id, "node": "n1", "project": "shop", "volume": "data"}.items()]
    [folder] = (lock.parent for lock in c.run.glob("**/agent/lock"))
    (folder / "copying").mkdir()
    (folder / "copying" / name).touch()  # as a copy that has failed leaves it
    docker("volume", "create", *labels, name)
    docker("run", "--rm", "--network=none", "-v", f"{name}:/data", users.IMAGE, "sh", "-c", "echo half >/data/file")
    c.deploy("shop", service())
    assert read(c) == "" and not (folder / "copying" / name).exists()


def test_the_procedure_for_a_lost_node():
    with Cluster() as c:
        n2 = c.join("n2")
        (c.infra / "cluster.toml").write_text(backups.settings(backups.local(c.dir / "disk")))
        deploy_on(c, "n2", service() + service("cache", 'volumes = ["cache:/data"]'))
        write(c, "saved")
        c.ctl("backup", "create", "shop/db")
        n2.cut_power()
        wait_for(lambda: "`orcactl backup restore shop.db.1`" in c.ctl("status", check=False).stdout, 30, every=0.2, message="status prints the way back")
        for block in command_blocks("cluster/recovery.md", "A node with volumes is lost"):
            backups.shell(c, block)
        runs_on(c, "n1")
        runs_on(c, "n1", "cache")
        assert read(c) == "saved" and "Healthy" in c.ctl("status").stdout


@pytest.mark.long
def test_a_move_does_not_wait_for_the_lost_node_of_a_replaced_copy():
    with Cluster() as c:
        n2 = c.join("n2")
        (c.infra / "cluster.toml").write_text(backups.settings(backups.local(c.dir / "disk")))
        deploy_on(c, "n2", service())
        write(c, "saved")
        c.ctl("backup", "create", "shop/db")

        n2.cut_power()
        wait_for(lambda: n2.state() == "unreachable", 60, message="n2 is gone")
        c.ctl("backup", "restore", "shop/db", "--yes")
        runs_on(c, "n1")
        write(c, "newer")

        c.join("n3")
        c.ctl("volume", "move", "shop/data", "n3", "--yes", timeout=150)
        runs_on(c, "n3")
        assert read(c) == "newer"
