"""docs/reference/cluster-state.md: which copy of a volume is active after the cluster state is restored."""
import datetime
import json
import re
import subprocess
import time

import backups
import pytest
import volume_users as users
from orca import BIN, Cluster, docker, wait_for
from volume_users import deploy_on, inspect, read, runs_on, service, shell, write


@pytest.fixture(scope="module", autouse=True)
def image():
    users.make_image()
    yield
    users.remove_image()


def store_snapshot(c, verb):
    subprocess.run([BIN / "orca-storectl", "-c", c.run / "node.toml", "snapshot", verb, c.dir / "state"], check=True, timeout=60)


def recovery(c):
    return c.api("GET", "/api/v1/recovery").json()


def timestamp(text):
    return datetime.datetime.fromisoformat(text).timestamp()


def restore_state(c, keep_notes=True):
    c.stop()
    if not keep_notes:
        (c.run / "state/agent/copy-notes.json").unlink()
    (c.run / "state/store").rename(c.dir / "store.before")
    store_snapshot(c, "restore")
    (c.run / "keys/apiserver/restored-state").touch()
    c.start()


@pytest.mark.long
def test_a_state_that_is_restored_by_hand_keeps_the_copy_in_use(cluster):
    c = cluster
    c.deploy("shop", service())
    write(c, "earlier")
    assert "the cluster is not on hold" in c.ctl("backup", "restore", "--all", "--force", "--yes", check=False).stderr
    store_snapshot(c, "save")
    c.ctl("volume", "reset", "shop/data", "--yes")
    runs_on(c, "n1")
    write(c, "newer")
    restore_state(c)
    assert "on hold" in c.ctl("status", check=False).stdout
    c.ctl("backup", "restore", "--all", "--yes")
    wait_for(lambda: [one["Name"][-2:] for one in c.containers("shop/db")] == [".1"], message="only the state's instance has a container")
    runs_on(c, "n1")
    assert read(c) == "newer"


def expect_failed_recovery(c, outdated_on):
    done = c.ctl("backup", "restore", "--all", "--yes", check=False, timeout=180)
    assert done.returncode == 1 and f"the copy on {outdated_on} may be outdated" in done.stdout, done.stdout + done.stderr
    wait_for(lambda: not c.running("shop/db"), 30, message="nothing runs on the outdated copy")
    return done.stdout


def recovery_advice(c, state="is lost", volume="data"):
    problems = [p for p in c.api("GET", "/api/v1/status").json()["problems"] if p.startswith(f"volume shop/{volume} {state}")]
    return re.findall(r"`orcactl ([^`]+)`", " ".join(problems))


def expect_newer_data_after_first_advice(c):
    c.ctl(*recovery_advice(c)[0].split(), "--yes")
    runs_on(c, "n1")
    assert read(c) == "newer"
    c.ctl("operations", "retry", recovery(c)["operation"], timeout=120)


@pytest.mark.long
@pytest.mark.timeout(400)
@pytest.mark.parametrize("outdated_copy", ["idle", "in-use"])
def test_a_recovery_does_not_run_a_service_on_a_copy_that_a_backup_supersedes(outdated_copy):
    with Cluster() as c:
        n2 = c.join("n2")
        (c.infra / "cluster.toml").write_text(backups.settings(backups.local(c.dir / "disk")))
        deploy_on(c, "n1", service())
        write(c, "earlier")
        c.ctl("backup", "key")
        store_snapshot(c, "save")
        saved = time.time()

        c.ctl("volume", "move", "shop/data", "n2", "--yes")
        runs_on(c, "n2")
        write(c, "newer")
        c.ctl("backup", "create", "shop/db")
        c.ctl("backup", "create", "_/cluster")
        if outdated_copy == "in-use":  # without its note, as after the restart of a node that was powered off
            c.ctl("volume", "revert", "shop/data", "1", "--yes")
            runs_on(c, "n1")

        n2.cut_power()
        restore_state(c, keep_notes=outdated_copy == "idle")
        plan = wait_for(lambda: not (state := recovery(c))["waits_for"] and state, 150, every=0.5, message="the plan is final")
        assert [(v["undecided"], v["newer_backup"]) for v in plan["volumes"]] == [(True, "shop.db.1")]
        assert timestamp(plan["state_saved"]) <= saved < timestamp(plan["newer_state_saved"])

        assert "is newer than this state" in expect_failed_recovery(c, outdated_on="n1")
        assert recovery_advice(c)[:2] == ["backup restore shop.db.1", "volume revert shop/data 1"]
        expect_newer_data_after_first_advice(c)


@pytest.mark.long
@pytest.mark.timeout(400)
@pytest.mark.parametrize("has_newer_backup", [True, False], ids=["backup", "no-backup"])
def test_a_recovery_stops_an_instance_that_missed_the_replacement_of_its_volume(has_newer_backup):
    with Cluster() as c:
        n2 = c.join("n2")
        (c.infra / "cluster.toml").write_text(backups.settings(backups.local(c.dir / "disk")))
        deploy_on(c, "n2", service())
        write(c, "earlier")
        (container,) = c.running("shop/db")
        store_snapshot(c, "save")

        with n2.frozen("agent", "proxy"):
            wait_for(lambda: n2.state() == "unreachable", 60, message="n2 is gone")
            c.ctl("volume", "reset", "shop/data", "--yes")
            runs_on(c, "n1")
            write(c, "newer")
            if has_newer_backup:
                c.ctl("backup", "create", "shop/db")
            restore_state(c)

        wait_for(lambda: not recovery(c)["waits_for"] and not recovery(c)["silent_nodes"], 150, every=0.5, message="n2 is back")
        assert container["Id"] in [one["Id"] for one in c.running("shop/db")]
        assert [volume["also_used_on"] for volume in recovery(c)["volumes"]] == ["n1"]
        expect_failed_recovery(c, outdated_on="n2")
        expect_newer_data_after_first_advice(c)


def last_note_ms(node):
    return max(note["ms"] for note in json.loads((node.run / "state/agent/copy-notes.json").read_text()).values())


def docker_name(c, role):
    return next(copy["docker_name"] for copy in inspect(c)["copies"] if copy["role"] == role)


def wait_for_syncs(c, node, count):
    times = set()

    def has_synced():
        standby = inspect(c)["standby"]
        if standby["node"] == node:
            times.add((standby["time"], docker_name(c, "standby")))
        return len(times) >= count
    wait_for(has_synced, 90, every=0.1, message=f"{count} syncs to {node}")


@pytest.mark.long
@pytest.mark.timeout(400)
def test_a_recovery_recommends_the_last_sync_after_a_failover_that_the_state_lacks():
    with Cluster() as c:
        n2, n3 = c.join("n2"), c.join("n3")
        deploy_on(c, "n2", service(more='volumes = [{ source = "data", target = "/data", replicate = "1s" }]'))
        write(c, "earlier")
        c.api("POST", "/api/v1/cluster/nodes/n1/drain")
        wait_for_syncs(c, "n3", 2)
        c.api("POST", "/api/v1/cluster/nodes/n1/undrain")
        store_snapshot(c, "save")

        with n2.frozen("agent", "proxy"):
            wait_for(lambda: n2.state() == "unreachable", 60, message="n2 is gone")
            c.ctl("volume", "failover", "shop/data", "--yes")
            runs_on(c, "n3")
            write(c, "newer")
            wait_for_syncs(c, "n1", 3)
            n3.cut_power()
            wait_for(lambda: n3.state() == "unreachable", 60, message="n3 is gone")
            last_sync = docker_name(c, "standby")
            restore_state(c)

        wait_for(lambda: not recovery(c)["waits_for"] and recovery(c)["silent_nodes"] == ["n3"], 150, every=0.5, message="n2 is back")
        assert "n3 has since had the active copy" in expect_failed_recovery(c, outdated_on="n2")
        expect_newer_data_after_first_advice(c)
        assert docker_name(c, "current") == last_sync


@pytest.mark.long
@pytest.mark.timeout(400)
@pytest.mark.parametrize("returns", ["during-the-hold", "after-the-recovery"])
def test_a_recovery_notices_a_newer_copy_whose_service_was_stopped(returns):
    with Cluster() as c:
        n2, n3 = c.join("n2"), c.join("n3")
        deploy_on(c, "n2", service(more='volumes = [{ source = "data", target = "/data", replicate = "1s" },\n'
                                        '           { source = "files", target = "/files", replicate = "1s" }]'))
        write(c, "earlier")
        c.api("POST", "/api/v1/cluster/nodes/n1/drain")
        wait_for_syncs(c, "n3", 2)
        store_snapshot(c, "save")

        with n2.frozen("agent", "proxy"):
            wait_for(lambda: n2.state() == "unreachable", 60, message="n2 is gone")
            c.ctl("volume", "failover", "shop/data", "--yes")
            runs_on(c, "n3")
            write(c, "newer")
            c.ctl("stop", "shop/db")
            wait_for(lambda: len(c.containers("shop/db")) == 1, 60, message="only n2 has a container")
            n3.stop()
            restore_state(c)

        if returns == "during-the-hold":
            n3.start()
        silent = [] if returns == "during-the-hold" else ["n3"]
        wait_for(lambda: not recovery(c)["waits_for"] and recovery(c)["silent_nodes"] == silent, 150, every=0.5, message="the plan is final")

        if returns == "during-the-hold":
            assert "n3 has since had the active copy" in expect_failed_recovery(c, outdated_on="n2")
            advice = recovery_advice(c)
        else:
            c.ctl("backup", "restore", "--all", "--yes", timeout=180)
            n3.start()
            advice = wait_for(lambda: recovery_advice(c, "may be outdated"), 60, message="status reports the newer copy")
            assert c.ctl("status", check=False).stdout.startswith("Not healthy")

        c.ctl(*advice[0].split(), "--yes")
        if returns == "during-the-hold":
            c.ctl(*recovery_advice(c, volume="files")[0].split(), "--yes")
        runs_on(c, "n3")
        assert read(c) == "newer"
        assert not recovery_advice(c, "may be outdated") and not recovery_advice(c, "may be outdated", "files")


@pytest.mark.long
@pytest.mark.timeout(400)
def test_status_reports_the_newer_copy_of_a_restored_volume_when_its_node_returns():
    with Cluster() as c:
        n2 = c.join("n2")
        (c.infra / "cluster.toml").write_text(backups.settings(backups.local(c.dir / "disk")))
        deploy_on(c, "n2", service())
        write(c, "saved")
        c.ctl("backup", "create", "shop/db")
        store_snapshot(c, "save")
        write(c, "newer")

        n2.cut_power()
        restore_state(c)
        wait_for(lambda: not recovery(c)["waits_for"] and recovery(c)["silent_nodes"] == ["n2"], 150, every=0.5, message="the plan is final")
        c.ctl("backup", "restore", "--all", "--yes", timeout=180)
        runs_on(c, "n1")
        assert read(c) == "saved"

        n2.start()
        advice = wait_for(lambda: recovery_advice(c, "may be outdated"), 60, message="status reports the newer copy")
        assert c.ctl("status", check=False).stdout.startswith("Not healthy")

        c.ctl(*advice[0].split(), "--yes")
        runs_on(c, "n2")
        assert read(c) == "newer" and not recovery_advice(c, "may be outdated")


@pytest.mark.long
@pytest.mark.timeout(400)
def test_a_node_that_missed_the_recovery_does_not_block_deploys_as_an_earlier_release():
    with Cluster() as c:
        n2 = c.join("n2")
        deploy_on(c, "n2", service("web", ""))
        store_snapshot(c, "save")

        n2.cut_power()
        restore_state(c)
        wait_for(lambda: not recovery(c)["waits_for"] and recovery(c)["silent_nodes"] == ["n2"], 150, every=0.5, message="the plan is final")
        c.ctl("backup", "restore", "--all", "--yes", timeout=180)

        volumes = 'volumes = [{ source = "data", target = "/data", replicate = "1s" }, { source = "files", target = "/files", nocopy = true }]'
        c.deploy("shop", service("web", "") + service(more=volumes))
        runs_on(c, "n1")


@pytest.mark.long
@pytest.mark.timeout(400)
def test_status_reports_the_lost_copy_of_a_volume_that_was_deployed_again():
    with Cluster() as c:
        n2 = c.join("n2")
        store_snapshot(c, "save")
        deploy_on(c, "n2", service())

        # The nodes share one Docker, so the name of a first copy must be free for the second deploy.
        c.ctl("volume", "reset", "shop/data", "--yes")
        c.ctl("volume", "rm", "shop/data", "--copy", "1", "--yes")
        wait_for(lambda: len(docker("volume", "ls", "-q", "--filter", f"label=orca.cluster={c.id}").split()) == 1, 60, message="one copy is left")
        runs_on(c, "n2")
        write(c, "original")

        n2.cut_power()
        restore_state(c)
        wait_for(lambda: not recovery(c)["waits_for"] and recovery(c)["silent_nodes"] == ["n2"], 150, every=0.5, message="the plan is final")
        c.ctl("backup", "restore", "--all", "--yes", timeout=180)
        c.deploy("shop", service())
        runs_on(c, "n1")
        write(c, "after the recovery")

        n2.start()
        advice = wait_for(lambda: recovery_advice(c, "may be outdated"), 60, message="status reports the lost copy")
        c.ctl(*advice[0].split(), "--yes")
        runs_on(c, "n2")
        assert read(c) == "original" and not recovery_advice(c, "may be outdated")
        assert [copy["expires"] for copy in inspect(c)["copies"] if copy["node"] == "n1"] == [None]


@pytest.mark.long
@pytest.mark.timeout(400)
def test_status_reports_the_source_of_a_move_when_it_returns_after_a_reset():
    with Cluster() as c:
        n2, n3 = c.join("n2"), c.join("n3")
        deploy_on(c, "n2", service())
        write(c, "before the move")
        c.ctl("volume", "move", "shop/data", "n3", "--yes", timeout=150)
        runs_on(c, "n3")
        store_snapshot(c, "save")

        n2.cut_power()
        n3.cut_power()
        restore_state(c)
        wait_for(lambda: not recovery(c)["waits_for"] and len(recovery(c)["silent_nodes"]) == 2, 150, every=0.5, message="the plan is final")
        assert c.ctl("backup", "restore", "--all", "--yes", timeout=180, check=False).returncode == 1
        c.ctl("volume", "reset", "shop/data", "--yes")
        runs_on(c, "n1")

        n2.start()
        advice = wait_for(lambda: recovery_advice(c, "may be outdated"), 60, message="status reports the source of the move")
        c.ctl(*advice[0].split(), "--yes")
        runs_on(c, "n2")
        assert read(c) == "before the move" and not recovery_advice(c, "may be outdated")


@pytest.mark.long
@pytest.mark.timeout(400)
def test_the_revert_of_a_recreated_volume_keeps_the_newer_data_of_a_linked_volume():
    with Cluster() as c:
        n2, n3 = c.join("n2"), c.join("n3")
        (c.infra / "cluster.toml").write_text(backups.settings(backups.local(c.dir / "disk")))
        deploy_on(c, "n2", service() + service("web", 'volumes = ["data:/data", "files:/files"]'))
        write(c, "before the move")
        shell(c, "echo upload >/files/file", "shop/web")
        c.ctl("volume", "move", "shop/data", "n3", "--yes", timeout=150)
        runs_on(c, "n3")
        write(c, "saved")
        c.ctl("backup", "create", "shop/db")
        store_snapshot(c, "save")

        n2.cut_power()
        n3.cut_power()
        restore_state(c)
        wait_for(lambda: not recovery(c)["waits_for"] and len(recovery(c)["silent_nodes"]) == 2, 150, every=0.5, message="the plan is final")
        assert re.search(r"shop/files +recreated", c.ctl("backup", "restore", "--all", "--yes", timeout=180).stdout)
        runs_on(c, "n1")
        assert read(c) == "saved"

        n2.start()
        revert = wait_for(lambda: recovery_advice(c, "may be outdated", "files"), 60, message="status reports the source of the move")[0]
        refused = c.ctl(*revert.split(), "--yes", check=False)
        assert refused.returncode != 0 and f"`orcactl volume move shop/data n2`, then `orcactl {revert}`" in refused.stderr

        c.ctl("volume", "move", "shop/data", "n2", "--yes", timeout=150)
        c.ctl(*revert.split(), "--yes")
        runs_on(c, "n2", "web")
        assert read(c, "shop/web") == "saved" and shell(c, "cat /files/file", "shop/web") == "upload"
        assert not recovery_advice(c, "may be outdated") and not recovery_advice(c, "may be outdated", "files")


@pytest.mark.long
@pytest.mark.timeout(400)
def test_a_returning_active_copy_keeps_the_date_of_its_last_activation():
    with Cluster() as c:
        n2, n3 = c.join("n2"), c.join("n3")
        deploy_on(c, "n2", service())
        c.ctl("volume", "move", "shop/data", "n3", "--yes", timeout=150)
        runs_on(c, "n3")
        store_snapshot(c, "save")

        for copy, node in (("1", "n2"), ("2", "n3")):
            c.ctl("volume", "revert", "shop/data", copy, "--yes")
            runs_on(c, node)
        write(c, "newest")
        wait_for(lambda: last_note_ms(n3) > last_note_ms(n2), 30, message="n3 has noted the activation")
        activated_ms = last_note_ms(n3)

        n2.cut_power()
        n3.cut_power()
        restore_state(c)
        wait_for(lambda: not recovery(c)["waits_for"] and len(recovery(c)["silent_nodes"]) == 2, 150, every=0.5, message="the plan is final")
        assert c.ctl("backup", "restore", "--all", "--yes", timeout=180, check=False).returncode == 1

        n3.start()
        runs_on(c, "n3")
        n2.start()
        wait_for(lambda: n2.state() == "ready", 60, message="n2 has returned")
        assert last_note_ms(n3) == activated_ms and not recovery_advice(c, "may be outdated")

        # After the move, n2 has certainly reported its copies.
        c.ctl("volume", "move", "shop/data", "n2", "--yes", timeout=150)
        runs_on(c, "n2")
        assert read(c) == "newest" and not recovery_advice(c, "may be outdated")


@pytest.mark.long
@pytest.mark.timeout(400)
def test_status_does_not_recommend_the_source_of_a_move_after_a_revert_to_its_target():
    with Cluster() as c:
        n2, n3 = c.join("n2"), c.join("n3")
        (c.infra / "cluster.toml").write_text(backups.settings(backups.local(c.dir / "disk")))
        deploy_on(c, "n2", service())
        write(c, "saved")
        c.ctl("backup", "create", "shop/db")
        store_snapshot(c, "save")
        c.ctl("volume", "move", "shop/data", "n3", "--yes", timeout=150)
        runs_on(c, "n3")
        write(c, "moved")

        n2.cut_power()
        n3.cut_power()
        restore_state(c)
        wait_for(lambda: not recovery(c)["waits_for"] and len(recovery(c)["silent_nodes"]) == 2, 150, every=0.5, message="the plan is final")
        c.ctl("backup", "restore", "--all", "--yes", timeout=180)
        runs_on(c, "n1")

        n3.start()
        advice = wait_for(lambda: recovery_advice(c, "may be outdated"), 60, message="status reports the newer copy")
        c.ctl(*advice[0].split(), "--yes")
        runs_on(c, "n3")
        assert read(c) == "moved"
        assert [copy["expires"] for copy in inspect(c)["copies"] if copy["node"] == "n1"] == [None]

        n2.start()
        wait_for(lambda: n2.state() == "ready", 60, message="n2 has returned")
        assert not recovery_advice(c, "may be outdated")

        # The revert succeeds only if n2 has reported its copy.
        c.ctl("volume", "revert", "shop/data", "1", "--yes")
        runs_on(c, "n2")
        assert read(c) == "saved"

        # The next recovery needs this note, although the revert gave n2 no task.
        wait_for(lambda: last_note_ms(n2) > last_note_ms(n3), 30, message="n2 has noted the activation")


@pytest.mark.long
@pytest.mark.timeout(400)
@pytest.mark.parametrize("hook", [False, True], ids=["files", "restore-hook"])
def test_the_restore_of_one_volume_does_not_start_a_service_without_its_undecided_one(hook):
    volumes = 'volumes = [{ source = "data", target = "/data", replicate = "1s" }, "files:/files"%s]\n' % (', "built:/built"' if hook else "")
    if hook:
        volumes += 'backup = { exclude = ["built"], restore_hook = ["sh", "-c", "cat /files/file > /built/file"] }\n'

    with Cluster() as c:
        n2 = c.join("n2")
        c.join("n3")
        (c.infra / "cluster.toml").write_text(backups.settings(backups.local(c.dir / "disk")))
        deploy_on(c, "n2", service(more=volumes))
        c.api("POST", "/api/v1/cluster/nodes/n1/drain")
        write(c, "earlier")
        shell(c, "echo kept > /files/file")
        c.ctl("backup", "create", "shop/db")
        write(c, "newer")
        wait_for_syncs(c, "n3", 3)
        c.api("POST", "/api/v1/cluster/nodes/n1/undrain")
        store_snapshot(c, "save")
        n2.cut_power()
        restore_state(c)

        wait_for(lambda: not recovery(c)["waits_for"] and recovery(c)["silent_nodes"] == ["n2"], 150, every=0.5, message="the plan is final")
        done = c.ctl("backup", "restore", "--all", "--yes", check=False, timeout=180)
        assert done.returncode == 1 and "needs your choice" in done.stdout + done.stderr, done.stdout + done.stderr
        assert ("dump is not loaded" in done.stdout) == hook, done.stdout
        assert not c.running("shop/db")
        assert not inspect(c)["standby"]["node"], "an empty placeholder is not replicated"

        c.ctl(*recovery_advice(c, "is empty")[0].split(), "--yes")
        if hook:
            assert not c.running("shop/db")
            assert "and also replaces the other volumes in it" in " ".join(c.api("GET", "/api/v1/status").json()["problems"])
            c.ctl(*recovery_advice(c, "is empty", "built")[0].split(), "--yes")

        runs_on(c, "n3")
        assert read(c) == ("earlier" if hook else "newer")
        assert shell(c, "cat /built/file" if hook else "cat /files/file") == "kept"

        if hook:  # the restore has replaced the placeholder of `built`, which a revert must not activate
            reverted = c.ctl("volume", "revert", "shop/data", "--yes").stdout
            assert reverted.rstrip().endswith("together with shop/files"), reverted
            runs_on(c, "n3")
            assert read(c) == "newer" and shell(c, "cat /built/file") == "kept"

        c.ctl("operations", "retry", recovery(c)["operation"], timeout=120)


@pytest.mark.long
@pytest.mark.timeout(600)
def test_a_recovery_waits_for_the_volumes_of_a_node_that_connects_late(cluster):
    c = cluster
    docker_socket = c.dir / "docker.sock"
    docker_socket.symlink_to("/run/docker.sock")
    n2 = c.join("n2", docker_socket=str(docker_socket))
    deploy_on(c, "n1", service())
    write(c, "earlier")
    store_snapshot(c, "save")

    c.ctl("volume", "move", "shop/data", "n2")
    runs_on(c, "n2")
    write(c, "newer")
    n2.stop()
    restore_state(c)

    time.sleep(121)  # the longest wait for a node
    wait_for(lambda: not c.api("GET", "/api/v1/recovery").json()["waits_for"])
    docker_socket.unlink()
    n2.start()
    wait_for(lambda: not c.api("GET", "/api/v1/recovery").json()["silent_nodes"])
    assert c.api("POST", "/api/v1/recovery", {}).status == 409
    assert recovery(c)["waits_for"] == "node n2 to list its volumes"

    wait_for(lambda: not recovery(c)["waits_for"], 130, every=0.5)
    assert recovery(c)["unlisted_nodes"] == ["n2"]
    assert c.api("POST", "/api/v1/recovery", {}).status == 409

    refused = c.ctl("backup", "restore", "--all", "--yes", check=False)
    assert refused.returncode and "node n2 may have newer data" in refused.stderr
    assert "Warning: node n2 has not listed its volumes" in refused.stdout
    assert "kept on n1, but n2 may have a newer copy" in refused.stdout

    unconfirmed = c.ctl("backup", "restore", "--all", "--force", check=False)
    assert "Apply this plan" in unconfirmed.stderr and recovery(c)["held"]

    docker_socket.symlink_to("/run/docker.sock")
    wait_for(lambda: not recovery(c)["unlisted_nodes"], 60)
    c.ctl("backup", "restore", "--all", "--yes", timeout=120)
    runs_on(c, "n2")
    assert read(c) == "newer"
