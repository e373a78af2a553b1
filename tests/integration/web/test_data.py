"""The pages of volumes, backups and databases. Each test has a cluster of its own, since it begins with an empty one."""
import json
import os

import backups
import pytest
import volume_users
from docker_images.postgres_majors import REPOSITORY, SERVICE, plain_images
from orca import Cluster, busybox_image, docker, wait_for
from servers.git_host import Checkout, GitHost, git
from servers.s3_server import S3Server
from web_page import HOSTILE, axe_findings, build_page, go, log_in, token_of

pytestmark = pytest.mark.long
IMAGE = f"orca-test/web-data:{os.getpid()}"
QUICK = 'deploy = { min_ready = "0s" }\n'
SITE = backups.service(IMAGE, more=f'{QUICK}port = 8080\ndomain = "shop.test"\ncommand = ["httpd", "-f", "-p", "8080", "-h", "/data"]')
SETTINGS = '[cluster]\nname = "kept"\n[backup]\nenabled = false\nkeep_min = 7\n'


@pytest.fixture(scope="module", autouse=True)
def image():
    build_page()
    busybox_image(IMAGE, *backups.PROGRAMS, "httpd", "chmod", "true")
    yield
    docker("rmi", "-f", IMAGE, check=False)


@pytest.fixture
def c(request):
    """Its parameter has more lines for [node] of node.toml."""
    with Cluster(start=False) as cluster:
        config = cluster.run / "node.toml"
        config.write_text(config.read_text().replace("[node]\n", "[node]\n" + getattr(request, "param", "")))
        cluster.start()
        yield cluster


def section(c):
    return c.api("GET", "/api/v1/backup-settings").json()["backup"]


def confirm(b, name, button):
    assert b.run("document.querySelector('dialog [type=submit]').disabled")
    b.fill("#typed-name", name)
    b.click(button)


def serves(c, text):
    wait_for(lambda: c.get("shop.test", "/words").text.strip() == text, 60, message=f"the site says {text}")


def test_from_no_target_to_a_restored_volume(b, c):
    backups.deploy(c, SETTINGS, SITE)
    backups.write(c, "before")
    log_in(b, c.token())
    go(b, "backups")
    b.click("Set up backups")
    b.fill("[name=path]", "not absolute")
    b.click("Review")
    b.sees("Directory: ")
    assert len(b.errors) == 1
    b.errors.clear()
    b.fill("[name=path]", f"{c.dir}/disk/")
    b.sees(f'path = "{c.dir}/disk"')
    b.click("Review")
    b.sees(f'+path = "{c.dir}/disk"')
    assert "targets" not in section(c) and axe_findings(b) == []
    b.click("Edit target")
    b.click("Review")
    b.click("Deploy")
    b.click("Create recovery key")
    b.sees("shown only once")
    assert section(c) == {"enabled": False, "keep_min": 7, "targets": [{"type": "local", "path": f"{c.dir}/disk"}]}
    assert c.api("GET", "/api/v1/cluster/info").json()["name"] == "kept"
    b.call("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(c.dir))
    b.click("Download key")
    key = wait_for(lambda: (c.dir / "orca-recovery-key.txt").read_text().strip())
    b.click_on("[name=saved]")
    b.click("Done")
    b.sees("Cluster state and keys", "complete", timeout=120)
    assert backups.restic(c.dir / "disk/_cluster" / key[:8], key, "dump", "latest", "/volumes/cluster/backup-secret")

    b.click("Back up now")
    b.click("Back up")
    wait_for(lambda: backups.states(c) == {"shop.db.1": "complete"}, 120)
    backups.write(c, "after")
    serves(c, "after")
    b.click("Restore shop.db.1", 20)
    b.sees("This replaces the content of:\n\nshop/data", "briefly stops db")
    assert axe_findings(b) == []
    confirm(b, "shop/db", "Restore")
    b.sees("Restored ", timeout=120)
    serves(c, "before")

    go(b, "service/shop/db/volumes")
    b.sees("shop.db.1", "Back up now")
    b.click("data")
    b.click("Revert")
    confirm(b, "shop/data", "Revert to this copy")
    serves(c, "after")
    b.click("Restore shop.db.1")
    b.click("New volume")
    b.click("Restore")
    b.sees("Restored into data-restored", timeout=120)
    go(b, "volumes")
    b.click("Delete shop/data-restored")
    b.sees("Delete volume shop/data-restored?", "data on n1 will be deleted", "This volume has no backup.")
    confirm(b, "shop/data-restored", "Delete volume")
    wait_for(lambda: {v["name"] for v in c.api("GET", "/api/v1/volumes").json()["volumes"]} == {"data"})
    serves(c, "after")


def test_a_bucket_is_committed_where_git_is_the_source(b, c, tmp_path):
    with GitHost() as host, S3Server(c.address, c.dir / "s3", "key", "secret word") as server:
        (c.dir / "s3/backups").mkdir()
        text = f'# ours\n{SETTINGS}[git]\nrepo = "{host.create("acme/infra")}" # here\n'
        Checkout(host, "acme/infra", tmp_path / "infra").push({"cluster.toml": text, "services/shop/service.toml": SITE})
        backups.deploy(c, text, SITE)
        c.ctl("secrets", "set", "S3_SECRET_KEY", "of something else", "--cluster")
        wait_for(lambda: c.api("GET", "/api/v1/git").json()["result"] == "deployed", 60)
        log_in(b, c.token())
        go(b, "backups")
        b.click("Set up backups")
        b.click("S3 bucket")
        for name, value in {"endpoint": server.endpoint, "bucket": "backups", "access": "key", "secret": "secret word"}.items():
            b.fill(f"[name={name}]", value)
        lines = b.run("document.querySelector('dialog pre').innerText")
        assert 'secret_key = "${secrets.S3_SECRET_KEY_2}"' in lines
        b.click("Review")
        b.click("Commit")
        b.sees("Added backup target ", "/backups", timeout=60)
        git("pull", "--quiet", "origin", "main", cwd=tmp_path / "infra")
        assert (tmp_path / "infra/cluster.toml").read_text() == f"{text}\n{lines}"
        assert section(c)["keep_min"] == 7 and "secret word" not in b.text()
        assert "complete" in c.ctl("backup", "create", "shop/db", timeout=120).stdout
        b.click("Cancel")
        b.sees("No recovery key")


def test_a_volume_moves_and_fails_over(b, c):
    n2, _ = c.join("n2"), c.join("n3")
    volume_users.deploy_on(c, "n3", backups.service(IMAGE, more=QUICK).replace('"data:/data"', '{ source = "data", target = "/data", replicate = "1s" }'))
    c.ctl("node", "drain", "n1")
    volume_users.write(c, "kept")
    log_in(b, c.token())
    go(b, "volumes")
    b.sees("1 volume in use has no backup")
    b.click("Move shop/data")
    b.click_on("[type=submit]", "Move")
    b.sees("shop/data moved to n2", timeout=120)
    volume_users.runs_on(c, "n2")
    wait_for(lambda: (volume_users.inspect(c)["standby"] or {}).get("node") == "n3", 90)

    go(b, "node/n2")
    b.sees("until a failover", "orcactl volume failover shop/data")
    b.click("Remove")
    b.sees("These volumes will be lost\nshop/data, last backup: none")
    confirm(b, "n2", "Remove node")
    b.sees("n2 has the only copy of shop/data", "Force removal and abandon the node's instances and volumes")
    assert len(b.errors) == 1 and n2.state() == "ready"
    b.errors.clear()
    b.click("Cancel")
    n2.cut_power()
    b.click("Fail over", 60)
    b.sees("Fail shop/data over to n3?", "Data written since then will be lost")
    confirm(b, "shop/data", "Fail over")
    volume_users.runs_on(c, "n3")
    assert volume_users.read(c) == "kept"


@pytest.mark.parametrize("c", ["local_dns = true\n"], indirect=True, ids=["roles"])
def test_members_of_a_database(b, c):
    """The real program needs three machines, so a script answers in its place."""
    members = [{"name": f"db-{n}", "role": role, "ready": True, "lag_bytes": lag, "problem": ""} for n, role, lag in ((1, "primary", None), (2, "synchronous replica", 3072))]
    report = {"members": members, "archive": {"problem": HOSTILE, "backups": [{"ended": "2020-01-02T03:04:05Z"}]}}
    start = "echo '#!/bin/sh\necho $* >>/asked; echo \"$REPORT\"' >/bin/orca-postgres; chmod +x /bin/orca-postgres; exec sleep 1000"
    c.join("n2")
    c.deploy("shop", backups.service(IMAGE, more=f"""{QUICK}identity = true\nreplicas = 2\nport = 5432\ncommand = ["sh", "-c", {json.dumps(start)}]
env = {{ POSTGRES_MEMBERS = "2", REPORT = {json.dumps(json.dumps(report))} }}
readiness = {{ exec = ["true"], interval_secs = 1 }}
backup = {{ command = ["true"] }}
roles = [{{ name = "db", exec = ["test", "-e", "/primary"] }}]"""), "--no-wait")

    def in_first(script):
        return c.ctl("exec", "shop/db", "--member", "1", "--", "sh", "-c", script).stdout

    wait_for(lambda: [i["state"] for i in c.instances("db")] == ["running"] * 2, 60)
    log_in(b, token_of(c, "viewer"))
    go(b, "databases")
    b.sees("The database has no primary")
    in_first("touch /primary")
    b.sees("db-1\tprimary", "db-2\treplica", timeout=30)
    assert b.run("document.querySelectorAll('main button').length") == 0 and in_first("cat /asked || true") == ""
    wait_for(lambda: "complete" in backups.states(c).values(), 60)
    go(b, "volumes")
    b.sees(", by the service")
    assert "no backup" not in b.text()
    b.click("Log out")

    log_in(b, token_of(c, "deployer"))
    b.errors[:] = [error for error in b.errors if "status of 401" not in error]  # of requests that the logout has overtaken
    go(b, "databases")
    b.sees("synchronous replica", "3.0 KiB", f"Archiving is failing\n{HOSTILE}", "Earliest recovery point")
    assert axe_findings(b) == []
    b.click("Make primary: db-2")
    b.click("Switch over")
    b.sees("shop/db has switched over")
    assert "switchover db-2" in in_first("cat /asked").splitlines()


@pytest.fixture
def postgres_images():
    """Request it before the cluster, so that the containers are removed before their images."""
    with plain_images():
        yield


@pytest.mark.timeout(900)
def test_a_database_is_upgraded_from_its_dialog(postgres_images, b, c):
    def sql(statement):
        return c.ctl("db", "shell", "shop/db", "--", "-XqAtc", statement).stdout.strip()

    c.deploy("shop", SERVICE % f"{REPOSITORY}:15" + 'readiness = { exec = ["pg_isready", "-h", "127.0.0.1"], interval_secs = 1 }\n')
    sql("create table orders as select 7 as id")
    log_in(b, token_of(c, "deployer"))
    go(b, "databases")
    b.click("Upgrade shop/db")
    b.sees("The database is unavailable while its data is copied")
    assert axe_findings(b) == []

    b.fill("[name=major]", "14")
    b.click("Start upgrade")
    b.sees("must be a later version")
    b.errors.clear()

    b.fill("[name=major]", "17")
    b.click("Start upgrade")
    b.sees("db-upgrade-")
    b.sees("8 of 8 steps", timeout=300)
    assert sql("select id, left(version(), 13) from orders") == "7|PostgreSQL 17"
