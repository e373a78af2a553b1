"""docs/services/volumes.md: a database moves to another node while rows are written into it; none is lost, and an interrupted move changes nothing."""
import os
import re
import subprocess
import threading
import time

import orca
import pytest
from servers.fake_engine import FakeEngine
from servers.postgres_image import postgres_image
from servers.private_docker import PrivateDocker
from volume_users import inspect

IMAGE = f"orca-test/postgres-move-{os.getpid()}:1"
PAGE = (orca.ROOT / "docs/services/volumes.md").read_text()
SERVICE = re.search(r"```toml\n(.*?)```", PAGE, re.S)[1].replace("registry.example.com/shop/postgres:15", IMAGE)


@pytest.fixture(scope="module")
def engine():
    postgres_image(IMAGE)
    with PrivateDocker() as second:
        second.load(IMAGE)
        yield second
    orca.docker("rmi", "-f", IMAGE, check=False)


class Database:
    """The one container of the service, on whichever engine it is now."""

    def __init__(self, cluster, engine):
        self.id, self.sockets = cluster.id, ["/run/docker.sock", engine.socket]

    def sql(self, text, timeout=10):
        for socket in self.sockets:
            docker = ["docker", "-H", f"unix://{socket}"]
            found = subprocess.run([*docker, "ps", "-q", "--filter", f"label=orca.cluster={self.id}", "--filter", "label=orca.service=db"], capture_output=True, text=True, check=False).stdout.split()
            if found:
                done = subprocess.run([*docker, "exec", found[0], "psql", "-U", "postgres", "-Atc", text], capture_output=True, text=True, timeout=timeout, check=False)
                return done.stdout.strip() if done.returncode == 0 else None
        return None


class Writer(threading.Thread):
    """Inserts one row after the other, and keeps those that were committed."""

    def __init__(self, database):
        super().__init__()
        self.database, self.rows, self.longest, self.ending = database, [], 0, threading.Event()

    def run(self):
        number, last = 0, time.monotonic()
        while not self.ending.is_set():
            number += 1
            if self.database.sql(f"insert into orders values ({number}) returning 'kept'"):
                self.rows.append(number)
                self.longest, last = max(self.longest, time.monotonic() - last), time.monotonic()


def move(size_mb, engine):
    with orca.Cluster() as c:
        c.join("n2", docker_socket=engine.socket)
        c.ctl("node", "drain", "n2")
        c.deploy("shop", SERVICE)
        c.ctl("node", "undrain", "n2")
        database = Database(c, engine)
        orca.wait_for(lambda: database.sql("create table orders (number int)") is not None, 60, message="the database answers")
        database.sql("create table ballast (g int, t text); alter table ballast alter t set storage plain")
        database.sql(f"insert into ballast select g, md5(g::text) || repeat('x', 8000) from generate_series(1, {size_mb * 128}) g", 300)
        assert int(database.sql("select pg_relation_size('ballast')")) >= size_mb << 20
        database.sql("vacuum (freeze, analyze) ballast", 300)  # else autovacuum rewrites all of it during the move
        database.sql("checkpoint", 60)
        refused = c.ctl("volume", "move", "shop/data", "n1", check=False)
        assert "volume shop/data is already on n1" in refused.stderr
        command = [str(orca.BIN / "orcactl"), "volume", "move", "shop/data", "n2"]
        with c.workers[0].frozen("agent"), subprocess.Popen(command, env=c.env, stdout=subprocess.PIPE, text=True) as interrupted:
            assert "measuring" in [interrupted.stdout.readline().strip() for _ in range(2)]
            interrupted.kill()
            ended = orca.wait_for(lambda: c.api("GET", "/api/v1/volumes/data?project=shop").json()["last_operation"], message="the move has ended")
        assert ended["error"] == "the client disconnected"
        assert re.search(r"shop/data +n1 +in use +db", c.ctl("volume", "list").stdout) and c.instances("db")[0]["ready"]
        orca.wait_for(lambda: len(inspect(c)["copies"]) == 1, message="n2 has ended what was interrupted")
        writer = Writer(database)
        writer.start()
        try:
            said = c.ctl("volume", "move", "shop/data", "n2", timeout=300).stdout
            orca.wait_for(lambda: [i["node"] for i in c.instances("db") if i["ready"]] == ["n2"], 30, message="the database runs on n2")
            count = len(writer.rows)
            orca.wait_for(lambda: len(writer.rows) > count + 2, 30, message="rows are written on n2")
        finally:
            writer.ending.set()
            writer.join()
        there = set(map(int, database.sql("select number from orders").split()))
        assert set(writer.rows) <= there, f"lost: {sorted(set(writer.rows) - there)}"
        listed = c.ctl("volume", "list").stdout
        assert re.search(r"shop/data +n1 +old", listed) and re.search(r"shop/data +n2 +in use +db", listed), listed
        print(said, f"{len(writer.rows)} rows, longest pause {writer.longest:.1f} s")
        return writer.longest


@pytest.mark.main("services/volumes")
def test_a_database_moves_without_losing_a_row(engine):
    move(20, engine)


@pytest.mark.long
def test_1_gb_moves_within_5_seconds_of_interruption(engine):
    assert move(1024, engine) < 5


@pytest.mark.sanitized
def test_a_volume_moves_between_nodes_with_one_docker():
    with orca.Cluster() as c:
        c.join("n2")
        c.deploy("shop", f'[[service]]\nname = "web"\nimage = "{orca.APP}"\nvolumes = ["data:/data"]\ndeploy = {{ min_ready = "0s" }}')
        other = "n2" if c.instances("web")[0]["node"] == "n1" else "n1"
        c.ctl("volume", "move", "shop/data", other)
        orca.wait_for(lambda: [i["node"] for i in c.instances("web") if i["ready"]] == [other], message="the service has followed")
        assert len({copy["docker_name"] for copy in inspect(c)["copies"]}) == 2


class SlowMoves(FakeEngine):
    """Creates the container of a move only when it is told to."""

    def __init__(self):
        super().__init__()
        self.creating, self.go_on = threading.Event(), threading.Event()

    def changed(self, method, path):
        if path.startswith("/containers/create") and "-move-" in path:
            self.creating.set()
            self.go_on.wait(60)
        return super().changed(method, path)


def test_a_move_that_ends_while_its_container_is_created_leaves_no_copy():
    with SlowMoves() as slow, orca.Cluster() as c:
        c.deploy("shop", f'[[service]]\nname = "web"\nimage = "{orca.APP}"\nvolumes = ["data:/data"]\ndeploy = {{ min_ready = "0s" }}')
        c.join("n2", docker_socket=slow.socket)
        with subprocess.Popen([str(orca.BIN / "orcactl"), "volume", "move", "shop/data", "n2"], env=c.env, stdout=subprocess.DEVNULL) as interrupted:
            began = slow.creating.wait(30)
            interrupted.kill()
        assert began
        orca.wait_for(lambda: c.api("GET", "/api/v1/volumes/data?project=shop").json()["last_operation"], message="the move has ended")
        time.sleep(1)  # for a removal that comes too early
        slow.go_on.set()
        orca.wait_for(lambda: "released volume locks" in (c.workers[0].run / "log/agent.log").read_text(), message="the container has come and gone")
        orca.wait_for(lambda: len(orca.docker("volume", "ls", "-q", "--filter", f"label=orca.cluster={c.id}").split()) == 1, message="n2 has no copy")
        orca.wait_for(lambda: len(inspect(c)["copies"]) == 1, message="no other copy is listed")
