"""A team loses its only master: state, keys, containers and volumes come back on an empty machine, and living nodes keep theirs."""
import json
import os
import shutil
import subprocess
import time

import pytest
from accounts.person import Person
from accounts.totp import TotpApp
from backups import backups, container, deploy, inside, local, read, service, settings, write
from databases.engines import Database
from orca import BIN, Cluster, busybox_image, destroy_volumes, docker, wait_for
from servers.git_host import GitHost
from writers import Repository

IMAGE = f"orca-test/keeper-{os.getpid()}:1"
SERVICE = f'''[[service]]
name = "db"
image = "{IMAGE}"
command = ["sh", "-c", "[ -e /data/words ] || echo empty >/data/words; sleep 100000"]
volumes = ["data:/data"]
stop_grace = "1s"
env = {{ PASSWORD = "${{secrets.PASSWORD}}" }}
'''


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE, "sh", "cat", "sleep")
    yield
    docker("rmi", "-f", IMAGE, check=False)


def restore_cluster(c, key, *options):
    return subprocess.run([str(BIN / "orcactl"), "restore-cluster", str(c.dir / "disk"), "--root", str(c.run), "--yes", *options], input=key, capture_output=True,
                          text=True, env=c.env, timeout=180, check=False)


def lose_master(c):
    c.stop()
    mine = ["--filter", f"label=orca.cluster={c.id}", "--filter", "label=orca.node=n1"]
    for one in docker("ps", "-aq", *mine).split():
        docker("rm", "-f", one)
    destroy_volumes(*docker("volume", "ls", "-q", *mine).split())
    shutil.rmtree(c.run)
    shutil.rmtree(c.dir / "home")


def return_held(c, key):
    done = restore_cluster(c, key)
    assert done.returncode == 0 and "orcactl backup restore --all" in done.stdout, done.stdout + done.stderr
    c.start()


def on(node):
    return f'[service.placement]\nnode = "{node}"'


@pytest.mark.long  # tests/cluster/data/test_restored_machine.py does it with the packages
@pytest.mark.parametrize("backend", ["raft", "etcd"])
def test_an_empty_machine_becomes_the_lost_cluster(backend, monkeypatch):
    monkeypatch.setenv("ORCA_TEST_STORE", backend)
    with Cluster() as c:
        (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[backup]\nenabled = false\n[[backup.targets]]\ntype = "local"\npath = "{c.dir}/disk"\n')
        c.ctl("secrets", "set", "PASSWORD", "of the shop", "-p", "shop")
        c.deploy("shop", SERVICE)
        inside(c, "sh", "-c", "echo precious >/data/words")
        c.ctl("backup", "create", "shop/db")
        anna, app = Person(c, "anna"), TotpApp()
        assert anna.accept(**app.enrollment()).status == 200
        token = anna.personal_token()
        shown = c.ctl("backup", "key").stdout
        key = shown.split()[0]
        assert "backed up the cluster's state and keys" in shown
        assert "the checksums match" in c.ctl("backup", "verify", "_.cluster.1").stdout
        assert key not in c.logs() + c.ctl("events").stdout + c.ctl("audit").stdout

        c.stop()
        c.remove_docker()
        shutil.rmtree(c.run)
        shutil.rmtree(c.dir / "home")
        began = time.monotonic()
        refused = restore_cluster(c, "abcdefgh-wrong")
        assert refused.returncode == 1 and "no backup for this recovery key" in refused.stderr
        refused = restore_cluster(c, key[:-1] + ("a" if key[-1] != "a" else "b"))
        assert refused.returncode == 1 and "wrong password" in refused.stderr and not c.run.exists()
        tried = restore_cluster(c, key, "--dry-run")
        assert tried.returncode == 0 and "n1" in tried.stdout and not c.run.exists(), tried.stderr
        done = restore_cluster(c, key)
        assert done.returncode == 0, done.stdout + done.stderr
        c.start()
        restored = c.ctl("backup", "restore", "--all", "--yes")
        assert "restored" in restored.stdout
        wait_for(lambda: c.running("shop/db"), 30)
        assert inside(c, "cat", "/data/words") == "precious"
        assert inside(c, "sh", "-c", "echo $PASSWORD") == "of the shop"
        assert time.monotonic() - began < 300
        assert not list((c.run / "keys/apiserver").glob("restored-token"))
        assert anna.log_in().json()["status"] == "code_required" and anna.log_in(code=app.next_code()).json()["status"] == "ok"
        assert c.api("GET", "/api/v1/session", token=token).json()["name"] == "anna"


@pytest.mark.long
@pytest.mark.parametrize("target", ["mounted", "mounted too late"])
def test_a_living_worker_keeps_its_volume_and_the_master_gets_its_newest_backup(cluster, target):
    c = cluster
    c.join("n2")
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=on("n1")) + service(IMAGE, "web", ["files"], on("n2")))
    write(c, "saved", "/files/words", name="web")
    c.ctl("backup", "create", "shop/web")
    if target != "mounted":
        c.ctl("backup", "create", "shop/db")
    key = c.ctl("backup", "key").stdout.split()[0]
    write(c, "after-the-state")
    c.ctl("backup", "create", "shop/db")  # the saved state does not know of it
    write(c, "living", "/files/words", name="web")
    web = container(c, "web")
    lose_master(c)
    if target != "mounted":
        (c.dir / "disk/shop").rename(c.dir / "away")
    return_held(c, key)

    assert "orcactl backup restore --all" in c.ctl("status").stdout
    assert "is on hold" in c.ctl("backup", "create", "shop/web", check=False).stderr
    asked = c.ctl("backup", "restore", "--all", check=False)
    assert asked.returncode == 2 and "kept on n2" in asked.stdout and "restored from shop.db.1, taken 20" in asked.stdout, asked.stdout + asked.stderr
    assert not c.containers("shop/db")
    if target != "mounted":
        assert "Backups may be missing from the plan" in asked.stdout
        assert "orcactl operations retry restore-cluster-" in c.ctl("backup", "restore", "--all", "--yes", check=False).stderr
        (c.dir / "away").rename(c.dir / "disk/shop")
    c.ctl("backup", "restore", "--all", "--yes")
    assert read(c) == "after-the-state"
    assert read(c, "/files/words", name="web") == "living"
    assert container(c, "web")["State"]["StartedAt"] == web["State"]["StartedAt"]


@pytest.mark.long
def test_after_the_loss_of_all_machines_the_last_scheduled_backups_are_restored(cluster):
    c = cluster
    n2 = c.join("n2")
    c.ctl("node", "drain", "n1", "--yes")
    db = service(IMAGE) + service(IMAGE, "cache", ["unsaved"], '[service.backup]\nexclude = ["unsaved"]')
    deploy(c, settings(local(c.dir / "disk")), db)
    c.ctl("node", "undrain", "n1")
    write(c, "first-night", node="n2")
    c.ctl("backup", "create", "shop/db")
    key = c.ctl("backup", "key").stdout.split()[0]
    write(c, "last-night")
    night = time.gmtime(time.time() + 4)
    deploy(c, settings(local(c.dir / "disk"), more=f'schedule = "{night.tm_sec} {night.tm_min} {night.tm_hour} * * *"\nverify = "never"'), db)
    wait_for(lambda: [b["state"] for b in c.api("GET", "/api/v1/backups").json()["backups"]] == ["complete"] * 4, 60)
    n2.cut_power()
    lose_master(c)
    c.remove_docker()
    return_held(c, key)

    done = c.ctl("backup", "restore", "--all", "--yes", timeout=120, check=False)
    said = done.stdout
    assert done.returncode == 1 and "no reachable node has its volume shop/unsaved" in done.stderr, said + done.stderr
    assert "Node n2 is not responding" in said and "restored from shop.db.2" in said and "orcactl volume reset shop/unsaved" in said, said
    assert read(c, node="n1") == "last-night"
    assert not c.containers("shop/cache")
    assert [(b["id"], b["state"]) for b in backups(c)] == [("shop.db.1", "complete"), ("shop.db.2", "complete")]

    c.ctl("volume", "reset", "shop/unsaved", "--yes")
    write(c, "after-the-recovery")
    assert "all services are ready" in restore_cluster(c, key).stdout
    assert read(c) == "after-the-recovery"


@pytest.mark.long
def test_a_recovery_reports_backups_of_other_revisions(cluster):
    c = cluster

    def release(version):
        more = f'deploy = {{ checkpoint = true, min_ready = "0s" }}\nrelease.command = ["sh", "-c", "echo {version} >>/data/words"]'
        deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=more))

    release("v1")
    c.ctl("backup", "create", "shop/db", timeout=120)
    release("v2")
    release("v3")
    c.ctl("backup", "create", "shop/db", timeout=120)
    assert "`orcactl backup create shop/db`" in c.ctl("rollback", "shop/db", "--with-data", "--yes", timeout=200).stdout

    key = c.ctl("backup", "key", timeout=120).stdout.split()[0]
    lose_master(c)
    return_held(c, key)
    done = c.ctl("backup", "restore", "--all", "--yes", timeout=200)
    assert "Warning: shop/data will be restored from shop.db.2, but it contains data" in done.stdout and "may not match" in done.stdout, done.stdout
    assert read(c).split() == ["v1", "v2", "v3"]

    assert "`orcactl backup restore shop.db.1`" in done.stderr and "`orcactl redeploy shop/db`" in done.stderr, done.stderr
    c.ctl("backup", "restore", "shop.db.1", "--yes", timeout=120)
    c.ctl("redeploy", "shop/db", "--wait", timeout=120)
    assert read(c).split() == ["v1", "v2"]


@pytest.mark.long
def test_a_preview_on_lost_nodes_can_be_recreated(cluster):
    c = cluster
    n2 = c.join("n2")
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=on("n1")) + service(IMAGE, "web", ["files"], on("n2")))
    c.ctl("preview", "create", "try", "--from", "shop", timeout=120)
    for name in ("db", "web"):
        c.ctl("backup", "create", f"shop/{name}", timeout=120)

    key = c.ctl("backup", "key", timeout=120).stdout.split()[0]
    n2.cut_power()
    lose_master(c)
    c.remove_docker()
    return_held(c, key)
    c.ctl("backup", "restore", "--all", "--yes", timeout=200)
    status = c.ctl("status", check=False).stdout
    assert "`orcactl preview rm try`" in status and "backup restore ID" not in status, status

    assert c.api("DELETE", "/api/v1/environments/try").status == 200
    c.ctl("node", "rm", "n2", "--yes")
    c.ctl("rm", "shop/web", "--purge", "--yes")
    wait_for(lambda: c.ctl("preview", "create", "try", "--from", "shop", check=False, timeout=120).returncode == 0, 60, every=1)
    assert c.running("try/db")


def operation(c):
    return json.loads(c.ctl("operations", "list", "-o", "json").stdout)["operations"][0]


@pytest.mark.long
def test_a_recovery_waits_for_a_server_and_survives_its_client_its_master_and_a_cancellation(cluster):
    c = cluster
    n2 = c.join("n2")
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=on("n2")))
    write(c, "precious")
    c.ctl("backup", "create", "shop/db")
    key = c.ctl("backup", "key").stdout.split()[0]
    n2.cut_power()
    lose_master(c)
    c.remove_docker()
    shutil.rmtree(n2.run)
    assert restore_cluster(c, key).returncode == 0
    return_held(c, key)

    said = c.ctl("backup", "restore", "--all", "--yes", timeout=120).stderr
    assert "NOT finished" in said and "waiting for a server" in said and f"operations follow {operation(c)['id']}" in said, said
    assert "is being recovered" in c.ctl("status").stdout
    assert "shop/data will be restored by the recovery" in c.ctl("node", "rm", "n2", "--yes").stderr

    name = operation(c)["id"]
    c.ctl("operations", "cancel", name)
    assert "cancelled" in c.ctl("operations", "follow", name, check=False).stderr
    assert c.api("POST", f"/api/v1/operations/{name}/retry").status == 202
    c.stop()
    c.start()
    c.join("n2")

    resumed = restore_cluster(c, key)
    assert "all services are ready" in resumed.stdout, resumed.stdout + resumed.stderr
    assert read(c, node="n2") == "precious"
    assert "no unfinished recovery" in restore_cluster(c, key).stderr


@pytest.mark.long
def test_a_recovery_fails_if_a_service_crashes_on_its_restored_data(cluster):
    c = cluster
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more='command = ["sh", "-c", "[ ! -e /data/words ] && sleep 100000"]'))
    write(c, "poison")
    c.ctl("backup", "create", "shop/db")
    key = c.ctl("backup", "key").stdout.split()[0]
    lose_master(c)
    return_held(c, key)

    done = c.ctl("backup", "restore", "--all", "--yes", timeout=180, check=False)
    assert done.returncode == 1 and "service shop/db: crash-looping" in done.stderr, done.stdout + done.stderr
    assert "restore --all" not in done.stderr

    deploy(c, settings(local(c.dir / "disk")), service(IMAGE))
    write(c, "newer")
    name = operation(c)["id"]
    refused = c.ctl("backup", "restore", "--all", "--yes", check=False)
    assert refused.returncode and f"operations retry {name}" in refused.stderr and f"operations cancel {name}" in refused.stderr, refused
    assert read(c) == "newer"

    c.ctl("operations", "cancel", name)
    wait_for(lambda: operation(c)["state"] == "cancelled")
    assert name not in c.ctl("status").stdout
    c.ctl("backup", "restore", "--all", "--yes", timeout=120)
    assert read(c) == "poison"


@pytest.mark.long
def test_a_missing_host_path_of_the_master_is_restored_and_one_with_data_is_kept(cluster):
    c = cluster
    names = ("lost", "kept")
    services = [service(IMAGE, name, [], f'mounts = ["{c.dir}/{name}:/data"]\nbackup = {{ host_paths = ["{c.dir}/{name}"] }}') for name in names]
    deploy(c, settings(local(c.dir / "disk")) + f'[policy]\nallow_host_paths = ["{c.dir}"]\n', "".join(services))
    for name in names:
        write(c, "saved", name=name)
        c.ctl("backup", "create", f"shop/{name}")
        write(c, "newer", name=name)
    key = c.ctl("backup", "key").stdout.split()[0]
    lose_master(c)
    shutil.rmtree(c.dir / "lost")
    return_held(c, key)

    done = restore_cluster(c, key)
    assert done.returncode == 0 and f"{c.dir}/kept on n1 will not be modified" in done.stdout, done.stdout + done.stderr
    assert [read(c, name=name) for name in names] == ["saved", "newer"]


def test_a_database_that_runs_without_its_data_fails_the_recovery(cluster):
    c = cluster
    good, empty = Database(c, "redis", "good"), Database(c, "redis", "empty")
    deploy(c, settings(local(c.dir / "disk")), good.service() + empty.service())
    for db in (good, empty):
        db.create_orders(3)
        db.back_up()
    c.deploy("shop", good.service() + empty.service().replace('["--requirepass"', '["--appendonly", "yes", "--requirepass"'))
    key = c.ctl("backup", "key").stdout.split()[0]
    lose_master(c)
    return_held(c, key)

    done = c.ctl("backup", "restore", "--all", "--yes", check=False, timeout=200)
    assert done.returncode == 1 and "shop/empty: failed: redis: the data was not loaded" in done.stderr, done.stdout + done.stderr
    assert "shop/good: ready\n" in done.stdout and good.orders() == {0, 1, 2}

    c.ctl("volume", "reset", "shop/empty-data", "--yes")
    c.ctl("operations", "retry", operation(c)["id"], timeout=200)


@pytest.mark.main("cluster/recovery")
def test_the_newest_dump_wins_over_an_older_snapshot_and_another_service_with_its_volume(cluster):
    c = cluster
    db = Database(c, "postgres")
    deploy(c, settings(local(c.dir / "disk")), db.service())
    db.create_orders(2)
    db.back_up()
    c.deploy("shop", db.service(dump=True) + service(IMAGE, "uploader", ["postgres-dump"], 'deploy = { min_ready = "0s" }'))
    db.wait()
    db.query("insert into orders values (2, '')")
    db.back_up()
    c.ctl("backup", "create", "shop/uploader")
    key = c.ctl("backup", "key").stdout.split()[0]
    lose_master(c)
    return_held(c, key)

    said = c.ctl("backup", "restore", "--all", "--yes", timeout=300).stdout
    assert db.orders() == {0, 1, 2}, said
    assert "shop.postgres.1" not in said


@pytest.mark.long
def test_a_backup_in_a_lost_target_points_to_the_newest_one_in_another(cluster):
    c, quick = cluster, 'deploy = { min_ready = "0s" }'
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=quick))
    write(c, "older")
    c.ctl("backup", "create", "shop/db")
    deploy(c, settings(local(c.dir / "lost")), service(IMAGE, more=quick) + service(IMAGE, "gone", ["unused"], quick))
    c.ctl("backup", "create", "shop/db")
    c.ctl("backup", "create", "shop/gone")
    c.ctl("rm", "--purge", "--yes", "shop/gone")
    deploy(c, settings(local(c.dir / "disk"), local(c.dir / "lost")), service(IMAGE, more=quick))
    key = c.ctl("backup", "key").stdout.split()[0]
    lose_master(c)
    shutil.rmtree(c.dir / "lost")
    return_held(c, key)

    done = c.ctl("backup", "restore", "--all", "--yes", check=False, timeout=200)
    assert done.returncode == 1 and "run `orcactl backup restore shop.db.1`" in done.stdout, done.stdout + done.stderr
    assert done.stdout.count("Backups may be missing") == 1 and "more errors" in done.stdout, done.stdout

    c.ctl("backup", "restore", "shop.db.1", "--yes")
    c.ctl("volume", "rm", "shop/unused", "--yes")
    c.ctl("operations", "retry", operation(c)["id"], timeout=200)
    assert read(c) == "older"


@pytest.mark.long
def test_a_crash_loop_fails_a_recovery_that_waits_for_a_server(cluster):
    c = cluster
    n2 = c.join("n2")
    fragile = 'command = ["sh", "-c", "[ ! -e /data/words ] && sleep 100000"]\n'
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more=fragile + on("n1")) + service(IMAGE, "web", ["files"], on("n2")))
    write(c, "poison")
    for name in ("db", "web"):
        c.ctl("backup", "create", f"shop/{name}")
    key = c.ctl("backup", "key").stdout.split()[0]
    n2.cut_power()
    lose_master(c)
    return_held(c, key)

    done = restore_cluster(c, key)
    assert done.returncode == 1 and "service shop/db: crash-looping" in done.stderr, done.stdout + done.stderr
    assert "waiting for a server" in done.stderr and "service shop/web" not in done.stderr
    assert operation(c)["state"] == "running"


@pytest.mark.long
def test_the_plan_names_lost_host_paths_that_have_no_backup(cluster):
    c = cluster
    n2 = c.join("n2")
    services = [service(IMAGE, f"on-{node}", [], f'mounts = ["{c.dir}/up-{node}:/data"]\n' + on(node)) for node in ("n1", "n2")]
    deploy(c, settings(local(c.dir / "disk")) + f'[policy]\nallow_host_paths = ["{c.dir}"]\n', "".join(services))
    key = c.ctl("backup", "key").stdout.split()[0]
    n2.cut_power()
    lose_master(c)
    shutil.rmtree(c.dir / "up-n1")
    return_held(c, key)

    done = restore_cluster(c, key)
    assert f"{c.dir}/up-n1 on n1 is missing and has no backup. shop/on-n1 cannot start" in done.stdout, done.stdout + done.stderr
    assert done.returncode == 1 and done.stdout.count("no backup: unavailable") == 1, done.stdout + done.stderr


@pytest.mark.long
def test_a_backup_in_a_damaged_repository_is_not_complete_when_a_scan_finds_it(cluster):
    c = cluster
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE, more='backup = { verify = "files" }'))
    write(c, os.urandom(20000).hex())
    c.ctl("backup", "create", "shop/db")
    key = c.ctl("backup", "key").stdout.split()[0]
    with open(max((c.dir / "disk/shop/db/data").glob("*/*"), key=os.path.getsize), "r+b") as pack:
        pack.seek(1000)
        pack.write(bytes(8))
    assert c.ctl("backup", "verify", "shop.db.1", check=False, timeout=200).returncode == 1
    write(c, "newer")
    assert c.ctl("backup", "create", "shop/db", check=False, timeout=200).returncode == 1
    before = backups(c)[1]["state"]
    lose_master(c)
    return_held(c, key)

    said = c.ctl("backup", "restore", "--all", "--yes", timeout=120).stdout
    assert backups(c)[1]["state"] == before != "complete"
    assert "saved to a repository that had failed its integrity check" in said, said
    assert "may reuse damaged data" in c.ctl("backup", "create", "shop/db", check=False, timeout=200).stderr


def migrating(command):
    return service(IMAGE, more=f'deploy = {{ checkpoint = true }}\nrelease = {{ command = ["sh", "-c", "{command}"] }}')


def back_up_git_shop(c, repo):
    """Returns the recovery key."""
    url = c.api("GET", "/api/v1/git").json()["repo"]
    repo.checkout.push({"cluster.toml": settings(local(c.dir / "disk"), more='verify = "never"') + f'[git]\nrepo = "{url}"\n'})
    repo.push(migrating("true"))
    write(c, "precious")
    c.ctl("backup", "create", "shop/db")
    return c.ctl("backup", "key").stdout.split()[0]


@pytest.mark.long
def test_the_infra_repository_waits_for_the_recovery(cluster, tmp_path):
    c = cluster
    with GitHost() as host:
        repo = Repository(c, host, tmp_path / "repo")
        key = back_up_git_shop(c, repo)
        lose_master(c)
        repo.checkout.push({"services/shop/service.toml": migrating("echo damaged >/data/words")})

        return_held(c, key)
        c.ctl("webhooks", "test", repo.hook)
        assert "Revert any bad commit" in c.ctl("backup", "restore", "--all", check=False).stdout
        assert "waiting for the cluster's restore" in c.ctl("git", "status").stdout

        fix = repo.checkout.push({"services/shop/service.toml": migrating("echo fixed >>/data/words")})
        c.ctl("backup", "restore", "--all", "--yes")
        assert repo.wait(fix)["result"] == "deployed"
        assert read(c).split() == ["precious", "fixed"]


@pytest.mark.long
def test_a_recovery_keeps_a_recent_data_rollback(cluster, tmp_path):
    c = cluster
    with GitHost() as host:
        repo = Repository(c, host, tmp_path / "repo")
        key = back_up_git_shop(c, repo)
        repo.push(migrating("echo damaged >/data/words"))
        assert read(c) == "damaged"

        c.ctl("rollback", "shop/db", "--with-data", "--yes", timeout=120)
        [undo] = [one for one in c.api("GET", "/api/v1/checkpoints").json()["checkpoints"] if one["kind"] == "undo"]

        def is_saved():
            listed = c.api("GET", "/api/v1/backups").json()["backups"]
            return any(one["project"] == "_" and one["state"] == "complete" and one["requested"] >= undo["time"] for one in listed)

        wait_for(is_saved, 120, every=0.5, message="a backup of the cluster after the rollback")
        lose_master(c)

        return_held(c, key)
        c.ctl("backup", "restore", "--all", "--yes")
        unrelated = repo.checkout.push({"README.md": "changed"})
        c.ctl("webhooks", "test", repo.hook)
        repo.wait(unrelated)
        assert read(c) == "precious"


@pytest.mark.long
@pytest.mark.parametrize("run", ["missed", "in progress"])
def test_schedules_wait_for_the_restore_of_their_volume(cluster, run):
    c = cluster
    script = "cat /data/words >>/data/seen" + ("; sleep 1000" if run == "in progress" else "")
    job = (f'[[job]]\nname = "tick"\nimage = "{IMAGE}"\nschedule = "*/10 * * * * *"\nvolumes = ["data:/data"]\nstop_grace = "0s"\n'
           f'command = ["sh", "-c", "{script}"]\n')
    policy = settings(local(c.dir / "disk"), more='verify = "never"')
    deploy(c, policy, service(IMAGE))
    write(c, "precious")
    c.ctl("backup", "create", "shop/db")
    due = time.time() + 45
    schedule = time.strftime("%-S %-M %-H * * *", time.gmtime(due))
    deploy(c, policy, service(IMAGE, more=f'backup = {{ schedule = "{schedule}" }}') + job)

    def seen():
        return inside(c, "sh", "-c", "cat /data/seen; true").split()

    wait_for(seen, 30, message="the first run")
    key = c.ctl("backup", "key").stdout.split()[0]
    c.stop()
    time.sleep(max(10, due - time.time()))  # both schedules miss a time
    lose_master(c)
    return_held(c, key)

    c.ctl("backup", "restore", "--all", "--yes", timeout=60)
    wait_for(seen, 30, message="a run on the restored volume")
    assert set(seen()) == {"precious"}
    assert "volume reset" not in c.ctl("status").stdout

    wait_for(lambda: [b["state"] for b in backups(c)] == ["complete"] * 2, 60, message="the missed backup")


@pytest.mark.long
def test_a_retry_restores_a_linked_volume_that_was_created_empty(cluster):
    c = cluster
    both = service(IMAGE, "both", ["data", "files"])
    deploy(c, settings(local(c.dir / "disk")), service(IMAGE) + service(IMAGE, "web", ["files"]) + both)
    write(c, "rows")
    write(c, "uploads", "/files/words", name="web")
    c.ctl("backup", "create", "shop/db")
    earlier = set((c.dir / "disk").rglob("data/*/*"))
    c.ctl("backup", "create", "shop/web")
    packs = {path: path.read_bytes() for path in set((c.dir / "disk").rglob("data/*/*")) - earlier}
    key = c.ctl("backup", "key").stdout.split()[0]
    lose_master(c)

    for path, content in packs.items():
        path.write_bytes(bytes(len(content)))
    return_held(c, key)
    assert c.ctl("backup", "restore", "--all", "--yes", check=False, timeout=150).returncode == 1
    assert not c.running("shop/web") and not c.running("shop/both")
    assert "empty until its restore" in c.ctl("volume", "inspect", "shop/files", "-o", "json").stdout

    for path, content in packs.items():
        path.write_bytes(content)
    [recovery] = [one["id"] for one in c.api("GET", "/api/v1/operations").json()["operations"] if one["kind"] == "restore-cluster"]
    c.ctl("operations", "retry", recovery, timeout=150)
    assert (read(c, name="both"), read(c, "/files/words", name="both")) == ("rows", "uploads")


@pytest.mark.long
def test_nothing_starts_on_unrestored_host_paths_and_driver_volumes(cluster):
    c = cluster
    names = ("linked", "pinned", "driver", "abandoned")
    for name in names:
        (c.dir / name).mkdir()

    def with_path(name, more=""):
        return service(IMAGE, name, [], f'mounts = ["{c.dir}/{name}:/data"]\nbackup = {{ host_paths = ["{c.dir}/{name}"] }}\n{more}')

    def with_driver(name, more="", volumes=""):
        volume = f'{{ source = "bound", target = "/data", options = {{ type = "none", o = "bind", device = "{c.dir}/driver" }} }}'
        return service(IMAGE, name, [], more).replace("volumes = []", f"volumes = [{volume}{volumes}]")

    link = with_driver("link", f'mounts = ["{c.dir}/linked:/a", "{c.dir}/abandoned:/b"]', ', "data:/db"')
    services = service(IMAGE) + link + with_driver("driver") + with_path("linked") + with_path("abandoned") + with_path("pinned", on("n1"))
    deploy(c, settings(local(c.dir / "disk")) + f'[policy]\nallow_host_paths = ["{c.dir}"]\n', services)
    for name in ("db", *names):
        write(c, name, name=name)
        c.ctl("backup", "create", f"shop/{name}", timeout=120)
    key = c.ctl("backup", "key", timeout=120).stdout.split()[0]
    lose_master(c)

    packs = {path: path.read_bytes() for name in names for path in (c.dir / "disk/shop" / name).glob("data/*/*")}
    for path, content in packs.items():
        path.write_bytes(bytes(len(content)))
    for name in names:
        (c.dir / name / "words").unlink()
    return_held(c, key)
    assert {one["status"] for one in c.api("GET", "/api/v1/status").json()["services"]} <= {"pending", "degraded"}
    assert restore_cluster(c, key).returncode == 1
    assert read(c) == "db"
    assert [name for name in ("link", *names) if c.running(f"shop/{name}")] == []
    assert "has not been restored" in " ".join(c.ctl("backup", "create", "shop/linked", check=False).stderr.split())

    c.ctl("volume", "reset", "shop/" + str(c.dir / "abandoned").replace("/", ":"), "--yes")
    write(c, "anew", name="abandoned")
    for path, content in packs.items():
        path.write_bytes(content)
    c.ctl("operations", "retry", operation(c)["id"], timeout=200)
    assert [read(c, name=name) for name in names] == ["linked", "pinned", "driver", "anew"]


@pytest.mark.long
def test_the_empty_storage_of_a_driver_is_reported_as_unverified(cluster):
    c = cluster
    (c.dir / "driver").mkdir()
    volume = f'{{ source = "bound", target = "/data", options = {{ type = "none", o = "bind", device = "{c.dir}/driver" }} }}'
    deploy(c, settings(local(c.dir / "disk")) + f'[policy]\nallow_host_paths = ["{c.dir}"]\n',
           service(IMAGE, "db", []).replace("volumes = []", f"volumes = [{volume}]"))
    write(c, "precious")
    c.ctl("backup", "create", "shop/db", timeout=120)
    key = c.ctl("backup", "key", timeout=120).stdout.split()[0]
    lose_master(c)
    (c.dir / "driver/words").unlink()
    return_held(c, key)

    done = c.ctl("backup", "restore", "--all", "--yes", timeout=200)  # unlike restore-cluster, it inspects no directory
    assert "kept on" not in done.stdout and "Some volumes were NOT verified" in done.stdout, done.stdout
    assert "`orcactl backup restore shop.db.1`" in " ".join(done.stderr.split())

    c.ctl("backup", "restore", "shop.db.1", "--yes", timeout=120)
    assert read(c) == "precious"
