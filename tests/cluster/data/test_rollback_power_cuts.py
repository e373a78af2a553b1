"""A power cut that discards unsynced writes, in each phase of a checkpoint and a data rollback, leaves the old or the new state."""
import json
import sys

import pytest
from databases.engines import DIALECTS, PASSWORD
from docker_images.engine_images import engine_image
from docker_images.package_image import package_image
from machines import DEBS
from orca import ROOT, wait_for

sys.path.insert(0, str(ROOT / "tests"))

from year.server import Server  # noqa: E402

CLIENTS = {"postgres": f"PGPASSWORD={PASSWORD} psql -h postgres -U postgres -XqAt -F , -v ON_ERROR_STOP=1",
           "mariadb": f"MYSQL_PWD={PASSWORD} mariadb -h mariadb -BN -u root app",
           "web": "sqlite3 -bail -csv /uploads/app.db"}
MIGRATIONS = {1: "create table users (id int, email int); insert into users values (1, 7);", 2: "alter table users drop column email;"}
OLD = {"postgres": "1,7", "mariadb": "1,7", "web": "1,7", "code and file": "1 1"}
NEW = {"postgres": "1", "mariadb": "1", "web": "1", "code and file": "2 2"}


def services(images, version):
    def migration(name, then="true"):
        return json.dumps([f"until echo 'select 1;' | {CLIENTS[name]}; do sleep 1; done; echo '{MIGRATIONS[version]}' | {CLIENTS[name]} && {then}"])

    # It ignores SIGTERM, so the phase `stop` lasts long enough.
    text = (f'[[service]]\nname = "web"\nimage = "{images["web"]}"\nentrypoint = ["sh", "-c"]\ncommand = ["sleep 86400"]\nstop_grace = "3s"\n'
            f'env.VERSION = "{version}"\nvolumes = ["uploads:/uploads"]\ndepends_on = ["migrate-postgres", "migrate-mariadb"]\ndeploy.checkpoint = true\n'
            f'release.command = {migration("web", "echo $VERSION >/uploads/photo && busybox sync /uploads/photo /uploads")}\n')
    for name in ("postgres", "mariadb"):
        text += (f'[[service]]\nname = "{name}"\nimage = "{images[name]}"\nvolumes = ["{name}:{DIALECTS[name].directory}"]\n{DIALECTS[name].settings}\n'
                 f'[[job]]\nname = "migrate-{name}"\nimage = "{images[name]}"\nentrypoint = ["sh", "-c"]\ncommand = {migration(name)}\ndepends_on = ["{name}"]\n')
    return text


@pytest.fixture
def server(tmp_path):
    machine = Server("n1", tmp_path)
    try:
        machine.create()
        machine.install(DEBS)
        machine.sh(f"orcactl init --address {machine.address} && systemctl enable --now orca-master.target")
        wait_for(lambda: "ready" in machine.sh("orcactl nodes", check=False), 120, every=1)
        yield machine
    finally:
        machine.destroy()


@pytest.mark.long
@pytest.mark.timeout(1200)
def test_code_and_data_stay_together(server):
    def query(words):
        return json.loads(server.sh(f"orcactl {words} -o json", check=False))

    def state():
        found = {name: server.sh(f"echo 'select * from users;' | orcactl exec -i shop/{name} -- sh -c '{client}'", check=False).replace("\t", ",")
                 for name, client in CLIENTS.items()}
        found["code and file"] = server.sh("orcactl exec shop/web -- sh -c 'echo $VERSION $(cat /uploads/photo)'", check=False)
        return all(found.values()) and found

    def cut_power(command, listing, pattern):
        server.save_journal()
        server.sh(f"(orcactl {command} >/dev/null 2>&1 &); until orcactl {listing} | grep -qE '{pattern}'; do sleep 0.05; done")
        server.disk.drop_unsynced_writes()
        server.lose_power()
        server.boot()
        wait_for(lambda: all(one["ended"] for one in query("operations list")["operations"]), 300, every=2, message="all operations end")
        return wait_for(state, 180, every=2, message="the services respond")

    def newest(kind):
        return max((one for one in query("checkpoint list")["checkpoints"] if one["kind"] == kind), key=lambda one: one["time"])["id"]

    images = {"postgres": engine_image("postgres"), "mariadb": engine_image("mariadb"), "web": package_image("orca-test/sqlite:3", "sqlite3")}
    for image in images.values():
        server.load(image)
    server.sh(f"orcactl secrets set PASSWORD {PASSWORD} -p shop && sync -f /var/lib/docker")
    server.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n')
    server.write("/root/infra/services/shop/service.toml", services(images, 1))
    server.sh("orcactl -C /root/infra deploy", timeout=300)
    assert state() == OLD

    server.write("/root/infra/services/shop/service.toml", services(images, 2))
    assert cut_power("-C /root/infra deploy", "checkpoint list", "copying") in (OLD, NEW)
    server.sh("orcactl -C /root/infra deploy", timeout=300)
    assert state() == NEW

    current, checkpoint = NEW, newest("deploy")
    for phase in ("copy", "stop", "start"):
        wanted = OLD if current == NEW else NEW
        command = f"rollback shop/web --with-data --yes --checkpoint {checkpoint}"
        found = cut_power(command, "operations list", f"running +{phase}")

        operation = max((one for one in query("operations list")["operations"] if "data_rollback" in one), key=lambda one: one["created"])
        has_switched = bool(operation["data_rollback"].get("undo"))
        assert found == (wanted if has_switched else current) and (has_switched or operation["state"] == "failed"), (phase, operation)
        if not has_switched:
            server.sh(f"orcactl {command}", timeout=300)
            assert wait_for(state, 60, every=2) == wanted
        current, checkpoint = wanted, newest("undo")
