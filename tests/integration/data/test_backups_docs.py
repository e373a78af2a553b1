"""docs/services/backups.md, followed from its first line to its last, with PostgreSQL under write load; and the template of that database."""
import re
import shlex
import subprocess

import pytest
from backups import deploy, local, settings
from doc_pages import fenced_blocks
from docker_images.engine_images import engine_image
from orca import BIN, ROOT, Cluster, destroy_volumes, docker, wait_for
from servers.s3_server import S3Server

# pgbench moves money: all four sums are the same in every consistent copy.
SUMS = "select sum(abalance) from pgbench_accounts union all select sum(tbalance) from pgbench_tellers union all select sum(bbalance) from pgbench_branches union all select sum(delta) from pgbench_history"


def examples():
    blocks = fenced_blocks((ROOT / "docs/services/backups.md").read_text())
    tables = [text for language, text in blocks if language == "toml"]
    commands = [line for language, text in blocks if language == "sh" for line in text.splitlines()]
    return tables, commands


class Reader:
    """Somebody who types the page's commands."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.said = {}

    def types(self, line, keys):
        words = shlex.split(line)[1:]
        name = next((w for w in words if w in keys), None)
        if words[:2] == ["backup", "restore"]:
            words.append("--yes")
        done = subprocess.run([str(BIN / "orcactl"), *words], capture_output=True, text=True, input=keys.get(name), timeout=120, check=False,
                              env={**self.cluster.env, "ORCA_DIR": str(self.cluster.infra)})
        assert done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}"
        self.said[line] = done.stdout


def sql(c, text):
    return docker("exec", c.running("shop/db")[0]["Id"], "psql", "-U", "postgres", "-Atc", text).split()


def answers(c):
    return wait_for(lambda: c.running("shop/db") and docker("exec", c.running("shop/db")[0]["Id"], "pg_isready", check=False).endswith("accepting connections"), 60, message="PostgreSQL answers")


@pytest.mark.long
def test_a_destroyed_database_is_complete_after_following_the_page():
    tables, commands = examples()
    cluster, service = tables[:2]
    with Cluster() as c, S3Server(c.address, c.dir / "s3", "key", "secret") as server:
        (c.dir / "s3/my-backups").mkdir()
        (c.infra / "cluster.toml").write_text(cluster.replace("/mnt/backups", str(c.dir / "disk")).replace("https://s3.example.com", server.endpoint))
        c.write("shop", service.replace("postgres:15", engine_image("postgres")))
        c.ctl("secrets", "set", "DB_PASSWORD", "word", "-p", "shop")
        reader = Reader(c)
        keys = {"S3_ACCESS_KEY": "key", "S3_SECRET_KEY": "secret"}
        setting_up = commands.index("orcactl backup create shop/db")
        for line in commands[:setting_up]:
            reader.types(line, keys)
        answers(c)
        container = c.running("shop/db")[0]["Id"]
        docker("exec", container, "pgbench", "-U", "postgres", "-i", "-q", "postgres")
        with subprocess.Popen(["docker", "exec", container, "pgbench", "-U", "postgres", "-T", "600", "-c", "2", "postgres"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as load:
            wait_for(lambda: int(sql(c, "select count(*) from pgbench_history")[0]) > 100, 60)
            before = int(sql(c, "select count(*) from pgbench_history")[0])
            reader.types(commands[setting_up], keys)
            assert int(sql(c, "select count(*) from pgbench_history")[0]) > before, "it went on writing"
            c.ctl("stop", "shop/db")
            load.wait(30)
        wait_for(lambda: not c.instances("db"))
        for name in ("data", "dump"):  # the disk is gone
            destroy_volumes(f"orca-{c.id[:8]}-shop.{name}")
        wait_for(lambda: "shop/data is lost" in c.ctl("volume", "inspect", "shop/data").stdout + c.ctl("status").stdout, 60, every=0.5)
        c.ctl("start", "shop/db", check=False)
        for line in commands[setting_up + 1:]:
            if "restore-cluster" in line:  # test_restore_cluster.py
                continue
            reader.types(line, keys)
            if "backup restore" in line and "--to" not in line:
                answers(c)
        assert int(sql(c, "select count(*) from pgbench_history")[0]) >= before
        assert len(set(sql(c, SUMS))) == 1
        assert "shop.db.1" in reader.said["orcactl backup list"]
        c.ctl("backup", "verify", "shop.db.1", timeout=300)
        status = c.ctl("status").stdout
        assert re.search(r"^last verified restore: \d+ seconds? ago$", status, re.M), status


@pytest.mark.long
def test_the_template_of_postgresql_loads_its_dump(cluster):
    c = cluster
    template = (ROOT / "orcactl/templates/db/postgres.toml").read_text().replace("postgres:16", engine_image("postgres")).replace("db-name", "db")
    c.ctl("secrets", "set", "DB_NAME_PASSWORD", "word", "-p", "shop")
    deploy(c, settings(local(c.dir / "disk")), template)
    sql(c, "create role app; create table orders (id int primary key); alter table orders owner to app; insert into orders values (1)")
    c.ctl("backup", "create", "shop/db")
    sql(c, "insert into orders values (2); create table later (id int references orders); alter table orders owner to postgres; drop role app")
    c.ctl("backup", "restore", "shop/db", "--yes", timeout=120)
    answers(c)
    assert sql(c, "select id from orders") == ["1"] and sql(c, "select tablename, tableowner from pg_tables where schemaname = 'public'") == ["orders|app"]
    c.ctl("volume", "revert", "shop/db-dump", "--yes")
    answers(c)
    assert sql(c, "select count(*) from orders, (select count(*) from later) as l") == ["2"]
