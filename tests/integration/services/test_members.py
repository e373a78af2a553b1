"""docs/services/members.md: instances with a number, a name and volumes of their own, on three nodes with one Docker."""
import json
import os
import re
import signal
import subprocess

import backups
import orca
import pytest
from orca import wait_for
from volume_users import MEMBER_PROGRAMS, by_member, members

IMAGE = f"orca-test/member-{os.getpid()}:1"
pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def three():
    orca.busybox_image(IMAGE, *MEMBER_PROGRAMS)
    with orca.Cluster() as c:
        c.join("n2")
        c.join("n3")
        yield c
    orca.docker("rmi", "-f", IMAGE, check=False)


class Members:
    """The service db of one project."""

    def __init__(self, cluster, project):
        self.c, self.project, self.name = cluster, project, f"{project}/db"

    def deploy(self, text, *args, check=True):
        return self.c.deploy(self.project, text, "-p", self.project, *args, check=check)

    def detail(self):
        return self.c.api("GET", f"/api/v1/services/db?project={self.project}").json()

    def now(self):
        return by_member(self.detail()["instances"])

    def ready(self, *numbers):
        wait_for(lambda: sorted(n for n, i in self.now().items() if i["ready"]) == list(numbers), 60, every=0.1, message=f"members {numbers} are ready")
        return self.now()

    def waits(self, text):
        wait_for(lambda: text in self.detail()["rollout"].get("member_wait", ""), 30, every=0.1, message=f"the rollout says: {text}")

    def sh(self, member, script):
        return self.c.ctl("exec", self.name, "--member", str(member), "--", "sh", "-c", script).stdout.strip()


@pytest.fixture
def db(three, request):
    one = Members(three, re.sub("[^a-z]", "", request.node.name)[4:24])
    yield one
    three.ctl("node", "undrain", "n1", "n2", "n3")
    three.ctl("rm", "--purge", "-y", one.name, check=False)
    three.ctl("volume", "rm", f"{one.project}/data", "-y", check=False)
    (three.infra / "services" / one.project / "service.toml").unlink()
    (three.infra / "services" / one.project).rmdir()


def test_members_meet_by_name_before_any_is_ready(db):
    db.deploy(members(IMAGE, ready="for n in 1 2 3; do wget -qO- db-$n:8080/name || exit 1; done"))
    now = db.ready(1, 2, 3)
    assert sorted(i["node"] for i in now.values()) == ["n1", "n2", "n3"]
    assert db.sh(2, f"echo $ORCA_MEMBER $ORCA_MEMBER_NAME $(hostname) $(wget -qO- db-3.{db.project}:8080/name)") == "2 db-2 db-2 db-3"
    assert db.c.ctl("logs", db.name, "--member", "3").stdout.strip().endswith("started db-3")
    assert re.search(rf"{db.project}/data@2 +{now[2]['node']} +in use +db", db.c.ctl("volume", "list").stdout)
    assert re.search(rf"INSTANCE +MEMBER .*\n{now[1]['id']} +1 +running", db.c.ctl("ps", db.name).stdout)
    assert f"{now[2]['id']} (member 2): running" in db.c.ctl("explain", db.name).stdout
    assert f"members of {db.name}: 1 ready on {now[1]['node']}, 2 ready" in db.c.ctl("status").stdout
    assert "has no member 4" in db.c.ctl("exec", db.name, "--member", "4", "--", "sh", check=False).stderr
    assert "4 members need 4 nodes, but the cluster has 3" in db.c.ctl("scale", db.name, "4", check=False).stderr
    other = f'[[service]]\nname = "web"\nimage = "{IMAGE}"\n'
    for text, refusal in [(members(IMAGE, 4), "4 members need 4 nodes"),
                          (members(IMAGE) + other + 'aliases = ["DB-2"]', "DB-2 is used by both member 2 of db"),
                          (other.replace("web", "db-3"), "db-3 is used by both member 3 of db"),
                          (other + 'volumes = ["data:/x"]', "each member of db has its own volume data"),
                          (members(IMAGE).replace("identity = true", ""), f"orcactl volume rename {db.project}/data@1 {db.project}/data`")]:
        assert refusal in db.deploy(text, check=False).stderr


def test_scaling_keeps_volumes_and_a_volume_changes_hands(db):
    plain = members(IMAGE, 1).replace("identity = true", "")
    db.deploy(plain)
    db.c.ctl("exec", db.name, "--", "sh", "-c", "echo first >/data/name")
    home = db.detail()["instances"][0]["node"]
    assert f"orcactl volume rename {db.project}/data {db.project}/data@1" in db.deploy(members(IMAGE), check=False).stderr
    db.c.ctl("stop", db.name)
    wait_for(lambda: not db.detail()["instances"], message="it has ended")
    assert db.c.ctl("volume", "rename", f"{db.project}/data", "data@1").stdout.strip().endswith(f"was renamed to {db.project}/data@1")
    db.deploy(members(IMAGE, 1, name="fill"), "--prune", "-y")
    db.deploy(members(IMAGE), "--prune", "-y")
    before = db.ready(1, 2, 3)
    assert before[1]["node"] == home and [db.sh(n, "cat /data/name") for n in (1, 2, 3)] == ["first", "db-2", "db-3"]
    db.sh(3, "echo third >/data/name")
    db.c.ctl("scale", db.name, "1")
    wait_for(lambda: list(db.now()) == [1], message="the highest have ended")
    db.c.ctl("scale", db.name, "3")
    after = db.ready(1, 2, 3)
    assert after[1]["id"] == before[1]["id"] and after[3]["node"] == before[3]["node"] and db.sh(3, "cat /data/name") == "third"
    db.c.ctl("stop", db.name)
    wait_for(lambda: not db.detail()["instances"], message="all have ended")
    db.c.ctl("volume", "rename", f"{db.project}/data@1", "data")
    db.deploy(plain)
    assert db.c.ctl("exec", db.name, "--", "cat", "/data/name").stdout.strip() == "first"


def test_rollouts_and_drains_take_one_at_a_time(db):
    db.deploy(members(IMAGE))
    first = db.ready(1, 2, 3)
    db.sh(1, "touch /data/sick")
    db.ready(2, 3)
    db.c.ctl("restart", db.name)
    db.waits(f"member 3 on {first[3]['node']} is waiting for member 1, which is not ready")
    now = db.now()
    assert [now[n]["id"] == first[n]["id"] for n in (1, 2, 3)] == [False, True, True], "only the one that was down is replaced"
    wait_for(lambda: db.now()[1]["state"] == "running", message="member 1 runs again")
    db.sh(1, "rm /data/sick")

    def complete():
        assert len(db.c.running(db.name)) >= 2
        return db.detail()["rollout"]["state"] == "complete"
    wait_for(complete, 60, message="the restart is complete")
    second = db.ready(1, 2, 3)
    assert all(second[n]["id"] != first[n]["id"] and second[n]["node"] == first[n]["node"] for n in (1, 2, 3))

    db.sh(1, "rm /data/stopped")
    db.c.ctl("node", "drain", first[1]["node"])
    wait_for(lambda: "is drained: run `orcactl node undrain" in db.now().get(1, {}).get("reason", ""), 30, message="member 1 is pending")
    db.c.ctl("node", "drain", first[2]["node"])
    db.waits("is waiting for member 1, which is pending")
    assert f"member 2 on {first[2]['node']} is waiting for member 1" in db.c.ctl("status").stdout and db.now()[2]["ready"]
    db.c.ctl("node", "undrain", first[1]["node"])
    db.ready(1, 3)
    assert db.sh(1, "cat /data/stopped") == "1", "it has ended by SIGTERM"


def test_move_and_replace(db):
    db.deploy(members(IMAGE, 2))
    first = db.ready(1, 2)
    free, = {"n1", "n2", "n3"} - {i["node"] for i in first.values()}
    volume = f"{db.project}/data@2"
    db.sh(2, "echo kept >/data/name")
    assert "has member 1" in db.c.ctl("volume", "move", volume, first[1]["node"], check=False).stderr
    db.c.ctl("volume", "move", volume, free)
    wait_for(lambda: db.now().get(2, {}).get("node") == free, message="member 2 has moved")
    assert db.ready(1, 2)[1]["id"] == first[1]["id"] and db.sh(2, "cat /data/name") == "kept"

    asked = db.c.ctl("member", "replace", db.name, "2", check=False).stderr
    assert f"and its data in {volume} on {free}, and recreate it with empty volumes on {free}?" in asked
    db.sh(1, "touch /data/sick")
    db.ready(2)
    assert "no other member" in db.c.ctl("member", "replace", db.name, "2", "-y", check=False).stderr
    db.sh(1, "rm /data/sick")
    db.ready(1, 2)
    db.c.ctl("node", "drain", free)
    db.c.ctl("member", "replace", db.name, "2", "-y")
    assert db.ready(1, 2)[2]["node"] == first[2]["node"] and db.sh(2, "cat /data/name") == "db-2"
    copies = json.loads(db.c.ctl("volume", "inspect", volume, "-o", "json").stdout)["copies"]
    assert [(c["role"], c["node"]) for c in copies] == [("old", first[2]["node"]), ("old", free), ("current", first[2]["node"])]


def test_a_member_without_volumes_waits_for_its_node_until_it_is_replaced(db):
    db.c.ctl("node", "drain", "n1")
    db.deploy(members(IMAGE, 2).replace('volumes = ["data:/data"]', 'tmpfs = ["/data"]'))
    db.c.ctl("node", "undrain", "n1")
    lost = next(n for n, i in db.ready(1, 2).items() if i["node"] == "n3")
    db.c.workers[1].cut_power()
    try:
        wait_for(lambda: f"`orcactl member replace {db.name} {lost}`" in db.c.ctl("status").stdout, 30, every=0.2, message="status has the remedy")
        assert [(i["state"], i["node"]) for i in db.detail()["instances"] if i["member"] == lost] == [("lost", "n3")]

        warning = "No other member is ready, so the node may have the only copy of the data"
        survivor, = {1, 2} - {lost}
        db.sh(survivor, "touch /data/sick")
        wait_for(lambda: warning in db.c.ctl("status").stdout, 30, every=0.2, message="status warns against the remedy")
        db.sh(survivor, "rm /data/sick")
        wait_for(lambda: warning not in db.c.ctl("status").stdout, 30, every=0.2, message="the warning is gone")

        db.c.ctl("member", "replace", db.name, str(lost), "-y")
        assert db.ready(1, 2)[lost]["node"] == "n1"
    finally:
        db.c.workers[1].start()
    wait_for(lambda: len(db.detail()["instances"]) == 2, 30, message="the old instance is gone")


def test_a_restore_reaches_its_member(db, tmp_path):
    (db.c.infra / "cluster.toml").write_text(backups.settings(backups.local(tmp_path)))
    db.c.deploy(db.project, members(IMAGE, 2, more='[service.backup]\nrestore_hook = "touch /data/loaded"'))
    first = db.ready(1, 2)
    db.c.ctl("backup", "create", db.name)
    made = {b["member"]: b for b in db.c.api("GET", f"/api/v1/backups?project={db.project}").json()["backups"]}
    assert {n: b["node"] for n, b in made.items()} == {n: i["node"] for n, i in first.items()}
    for n in (1, 2):
        db.sh(n, "echo later >/data/name")
    assert "the other members keep running" in db.c.ctl("backup", "restore", made[2]["id"], "-y").stderr
    assert db.ready(1, 2)[1]["id"] == first[1]["id"]
    assert [db.sh(n, "cat /data/name; ls /data/loaded 2>/dev/null || true") for n in (1, 2)] == ["later", "db-2\n/data/loaded"]


def test_an_interrupted_command_still_restores_all_members(db, tmp_path):
    (db.c.infra / "cluster.toml").write_text(backups.settings(backups.local(tmp_path)))
    text = members(IMAGE, 3, more='[service.backup]\nrestore_hook = "sleep 3"')
    # These nodes share one Docker, so one of them could delete the project's unused network while another starts a hook.
    text += f'[[service]]\nname = "web"\nimage = "{orca.APP}"\ndeploy = {{ min_ready = "0s" }}\n'
    db.c.deploy(db.project, text)
    db.ready(1, 2, 3)
    db.c.ctl("backup", "create", db.name)
    for n in (1, 2, 3):
        db.sh(n, "echo later >/data/name")
    db.c.ctl("stop", db.name)

    command = ["timeout", "120", db.c.programs / "orcactl", "backup", "restore", db.name, "-y"]
    with subprocess.Popen(command, env=db.c.env, stdout=subprocess.PIPE, text=True) as restore:
        assert "restored on" in restore.stdout.readline()
        restore.send_signal(signal.SIGINT)

    assert "still being restored" in db.c.ctl("start", db.name, check=False).stderr
    assert "still being restored" in db.deploy(text, check=False).stderr

    wait_for(lambda: db.c.ctl("start", db.name, check=False).returncode == 0, 120, every=0.5, message="the restore has finished")
    db.ready(1, 2, 3)
    assert [db.sh(n, "cat /data/name") for n in (1, 2, 3)] == ["db-1", "db-2", "db-3"]
    db.c.ctl("rm", "--purge", "-y", f"{db.project}/web")
