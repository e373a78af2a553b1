"""docs/services/backups.md: services that back themselves up, without a target."""
import json
import os

import backups
import orca
import pytest
from orca import wait_for

IMAGE = f"orca-test/own-backups-{os.getpid()}:1"
SAVE = 'cat /data/fail >&2 2>/dev/null && exit 3; test -e /data/slow && sleep 1000; echo working; echo "{\\"name\\": \\"set-$ORCA_BACKUP\\", \\"size\\": 2048, \\"added\\": 5}"'


def rules(timeout="12h"):
    return (f'deploy = {{ min_ready = "0s" }}\n[service.backup]\ncommand = ["sh", "-c", {json.dumps(SAVE)}]\nhook_timeout = "{timeout}"\n'
            'verify_command = ["sh", "-c", "echo $ORCA_BACKUP_NAME >/data/proven; test ! -e /data/broken"]\n')


@pytest.fixture(scope="module", autouse=True)
def image():
    orca.busybox_image(IMAGE, *backups.PROGRAMS)
    yield
    orca.docker("rmi", "-f", IMAGE, check=False)


def listed(c, service="db"):
    return c.api("GET", f"/api/v1/backups?service={service}").json()["backups"]


@pytest.mark.long
def test_the_first_backup_comes_by_itself_and_failures_are_seen(cluster):
    c = cluster
    c.deploy("shop", backups.service(IMAGE, more=rules()))
    first, = wait_for(lambda: [b for b in listed(c) if b["verify"] and b["verify"]["ended"]], 30, every=0.1, message="the first backup is proven")
    assert (first["state"], first["by"], first["name"], first["size"], first["added"]) == ("complete", "schedule", "set-shop.db.1", 2048, 5)
    assert first["verify"]["error"] == "" and backups.read(c, "/data/proven") == "set-shop.db.1"
    assert "self-managed: set-shop.db.1" in c.ctl("backup", "list").stdout
    assert "ago, self-managed" in c.ctl("volume", "list").stdout
    assert c.api("GET", "/api/v1/volumes/data?project=shop").json()["last_backup"] == {"id": "shop.db.1", "time": first["ended"], "by_command": True, "only_on_node": False}
    status = c.ctl("status").stdout
    assert "last verified restore: " in status and "no backup target" not in status and "Not healthy" not in status
    assert 'orca_backup_size_bytes{project="shop",service="db"} 2048' in c.api("GET", "/metrics").text
    assert "shop/db: the backup from" in c.ctl("drill", "backup").stdout
    for name in ("shop.db.1", "shop/db"):
        assert "restore it with the service's tools" in c.ctl("backup", "restore", name, check=False).stderr

    backups.write(c, "the bucket is full", "/data/fail")
    assert "its command failed with exit code 3: the bucket is full" in c.ctl("backup", "create", "db", check=False).stderr
    assert "Not healthy: the last backup of shop/db failed" in c.ctl("status").stdout
    assert "the bucket is full" in c.ctl("doctor", check=False).stdout
    backups.inside(c, "rm", "/data/fail")
    c.ctl("backup", "create", "db")
    assert "Not healthy" not in c.ctl("status").stdout
    backups.inside(c, "touch", "/data/broken")
    assert "its verify_command failed with exit code 1" in c.ctl("backup", "verify", "shop.db.3", check=False).stderr
    assert "shop.db.3: " in c.ctl("backup", "verify", "shop/db", check=False).stderr
    assert "has no complete backup" in c.ctl("backup", "verify", "shop/other", check=False).stderr
    assert "can't be restored" in c.ctl("status").stdout
    c.ctl("stop", "db")
    assert "start it first" in c.ctl("backup", "create", "db", check=False).stderr


@pytest.mark.long
def test_a_long_command_holds_up_no_other_backup_and_has_a_time_limit(cluster, tmp_path):
    c = cluster
    settings, files = backups.settings(backups.local(tmp_path)), backups.service(IMAGE, "files", ("files",))
    backups.deploy(c, settings, backups.service(IMAGE, more=rules()) + files)
    backups.inside(c, "touch", "/data/slow")
    assert c.api("POST", "/api/v1/backups?project=shop", {"service": "db"}).status == 202
    wait_for(lambda: listed(c)[0]["state"] == "running", message="the command runs")
    c.ctl("backup", "create", "files")
    assert listed(c)[0]["state"] == "running"
    backups.inside(c, "rm", "/data/slow")
    c.kill("apiserver")
    c.wait_healthy()
    wait_for(lambda: listed(c)[0]["state"] == "complete", 60, every=0.2, message="the next apiserver has run it again")
    backups.deploy(c, settings, backups.service(IMAGE, more=rules("1s")) + files)
    backups.inside(c, "touch", "/data/slow")
    assert "timed out after 1 s" in c.ctl("backup", "create", "db", check=False).stderr
