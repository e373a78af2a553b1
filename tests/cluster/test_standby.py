"""docs/services/standby.md: an application with two SQLite databases and uploads goes on with its standby copy, whenever the power fails."""
import io
import json
import os
import re
import shutil
import subprocess
import tarfile
import time

import pytest
from machines import Machines
from orca import docker, wait_for

pytestmark = pytest.mark.long
IMAGE = f"orca-test/sqlite-app-{os.getpid()}:1"
# Each transaction moves money between accounts on many pages, and names an upload that was written before it.
APP = r"""
echo started >>/db/starts
for mode in wal delete; do
  sqlite3 /db/$mode.db "pragma journal_mode=$mode; begin;
    create table if not exists accounts as select value as id, 0 as money, randomblob(2000) as notes from generate_series(1, 5000);
    create index if not exists by_id on accounts (id); create index if not exists by_money on accounts (money);
    create table if not exists uploads (name text primary key, sum text); commit" >/dev/null
  sqlite3 /db/$mode.db "pragma integrity_check; select sum(money) from accounts"
  sqlite3 /db/$mode.db "select sum || '  /uploads/' || name from uploads" >/sums
  if [ ! -s /sums ] || md5sum -cs /sums; then echo uploads; else echo missing; fi
done >/checking 2>&1
mv /checking /checked
for mode in wal delete; do
  n=0 run=$(wc -l </db/starts)
  { echo "pragma mmap_size=100000000; pragma cache_size=10; pragma wal_autocheckpoint=100;"
    while n=$((n + 1)); do
      head -c 2000 /dev/urandom >/uploads/$mode-$run-$n
      set -- $(md5sum /uploads/$mode-$run-$n)
      echo "begin; update accounts set money = money + $n, notes = randomblob(2000) where id between $((n % 100 * 20 + 1)) and $((n % 100 * 20 + 20));"
      sleep 0.2
      echo "update accounts set money = money - $n where id between 4001 and 4020; insert into uploads values ('$mode-$run-$n', '$1'); commit;"
    done; } | sqlite3 -bail /db/$mode.db >/dev/null &
done
wait
"""
SPEC = f"""[[service]]
name = "app"
image = "{IMAGE}"
stop_grace = "0s"
volumes = [{{ source = "db", target = "/db", replicate = "3s" }}, {{ source = "uploads", target = "/uploads", replicate = "3s" }}]
placement = {{ labels = {{ data = "yes" }} }}
readiness = {{ exec = ["cat", "/checked"] }}
standby = {{ max_pause = "8s" }}
deploy = {{ min_ready = "0s" }}
"""
IN_A_PASS = "until pgrep -x rsync >/dev/null; do sleep 0.01; done"
IN_A_PAUSE = "until docker ps -q --filter status=paused | grep -q .; do sleep 0.01; done"


def make_image():
    program = shutil.which("sqlite3")
    libraries = re.findall(r"(/\S+\.so[.\d]*)", subprocess.run(["ldd", program], capture_output=True, text=True, check=True).stdout)
    image = io.BytesIO()
    with tarfile.open(fileobj=image, mode="w") as tar:
        for path, name in [(program, "bin/sqlite3"), ("/bin/busybox", "bin/busybox"), *((library, library) for library in libraries)]:
            tar.add(os.path.realpath(path), name)
        for name in ("sh", "cat", "sleep", "head", "md5sum", "mv", "wc"):
            link = tarfile.TarInfo(f"bin/{name}")
            link.type, link.linkname = tarfile.SYMTYPE, "busybox"
            tar.addfile(link)
        script = tarfile.TarInfo("app")
        script.size = len(APP)
        tar.addfile(script, io.BytesIO(APP.encode()))
    subprocess.run(["docker", "import", "--change", "ENV PATH=/bin", "--change", 'CMD ["sh", "/app"]', "-", IMAGE], input=image.getvalue(), check=True,
                   stdout=subprocess.DEVNULL)


@pytest.fixture(scope="module")
def m():
    make_image()
    try:
        with Machines(keep_addresses=True) as machines:
            machines.n1.sh("systemctl enable -q orca-master.target")
            for node in (machines.n2, machines.n3):
                machines.join(node)
                node.load(IMAGE)
                machines.n1.sh(f"orcactl node label {node.name} data=yes")
            machines.n1.write("/root/infra/services/shop/service.toml", SPEC)
            machines.n1.sh("orcactl -C /root/infra deploy 2>&1")
            try:
                yield machines
            finally:
                for node in (machines.n2, machines.n3):
                    if docker("inspect", "-f", "{{.State.Running}}", node.container).strip() == "true":
                        node.cut_power()
    finally:
        docker("rmi", "-f", IMAGE, check=False)


def ask(m, words):
    said = m.n1.sh(f"orcactl {words} -o json", check=False)
    return json.loads(said) if said.startswith("{") else {}


def rows(m):
    return int(m.n1.sh("orcactl exec shop/app -- sqlite3 -cmd '.timeout 20000' /db/wal.db 'select count(*) from uploads'"))


def copied(m):
    """Waits for a standby copy of a moment after this call."""
    began = time.monotonic()

    def is_new():
        waited, state = time.monotonic() - began, ask(m, "volume inspect shop/db").get("standby")
        return state and state["node"] and state["age_ms"] < waited * 1000 and state
    return wait_for(is_new, 180, every=0.5, message="a new standby copy")


def all_are_ready(m):
    wait_for(lambda: m.n1.sh("orcactl nodes", check=False).count(" ready ") == 3, 120, every=0.5, message="all nodes are ready")


def apps(node):
    return node.sh("docker ps -a --filter label=orca.service=app --format '{{.State}}'").split()


def hold_still(node, moment):
    """Stops the node's agent at that moment, so that the moment lasts until the power is cut."""
    pid = node.pid("agent")
    while True:
        node.sh(f"{moment}; kill -STOP {pid}")
        if node.sh(f"timeout 0.5 sh -c '{moment}' && echo still", check=False) == "still":
            return
        node.sh(f"kill -CONT {pid}")


ACCIDENTS = ["at any time", "in a pass", "in the pause", "after the standby's node", "after the master"]


@pytest.mark.parametrize("accident", [f"{n + 1} {ACCIDENTS[n % 5]}" for n in range(20)])
def test_the_application_goes_on_with_its_standby_copy(m, accident):
    number, when = accident.split(" ", 1)
    volume = ask(m, "volume inspect shop/db")
    home, second = (m.n2, m.n3) if volume["node"] == "n2" else (m.n3, m.n2)
    old = next(copy for copy in volume["copies"] if copy["role"] == "current")
    acknowledged = rows(m)
    state = copied(m)
    print(f"pause {state['pause_ms']} ms, {state['bytes']} bytes")
    starts = home.sh(f"cat /var/lib/docker/volumes/{old['docker_name']}/_data/starts")
    if when == "after the standby's node":
        hold_still(second, IN_A_PASS)
        second.cut_power()
    elif when == "after the master":
        home.sh(IN_A_PAUSE)
        m.n1.cut_power()
    if when.startswith("after"):
        wait_for(lambda: apps(home) == ["running"], 60, every=0.2, message="no pause is left")
    elif when == "at any time":
        time.sleep(int(number) / 5)
    else:
        hold_still(home, IN_A_PASS if when == "in a pass" else IN_A_PAUSE)
    home.cut_power()
    if when.startswith("after"):
        (m.n1 if when == "after the master" else second).power_on()

    wait_for(lambda: f"`orcactl volume failover shop/db` activates the standby copy on {second.name}, which is" in m.n1.sh("orcactl status", check=False), 120,
             every=0.5, message="status prints the command")
    assert "including in shop/uploads" in m.n1.sh("orcactl volume failover shop/db --yes 2>&1")
    wait_for(lambda: [i["node"] for i in ask(m, "inspect shop/app")["instances"] if i["ready"]] == [second.name], 120, every=0.5, message="it runs again")
    assert m.n1.sh("orcactl exec shop/app -- cat /checked").split() == ["ok", "0", "uploads"] * 2
    found = rows(m)
    assert found >= acknowledged
    wait_for(lambda: rows(m) > found, 30, every=0.2, message="it writes again")

    if number == "1":  # the old node boots without a master, for longer than other containers with volumes wait for one
        m.n1.cut_network()
        home.power_on()
        wait_for(lambda: home.sh("systemctl is-active orca-agent docker", check=False).split() == ["active"] * 2, 60, every=0.5, message="its agent runs")
        time.sleep(15)
        assert apps(home) == ["exited"]
        m.n1.heal_network()
    else:
        home.power_on()
    all_are_ready(m)
    wait_for(lambda: not apps(home), 60, every=0.5, message="the old container is removed")
    assert home.sh(f"cat /var/lib/docker/volumes/{old['docker_name']}/_data/starts") == starts
    assert [copy["role"] for copy in ask(m, "volume inspect shop/db")["copies"] if copy["number"] == old["number"]] == ["old"]
