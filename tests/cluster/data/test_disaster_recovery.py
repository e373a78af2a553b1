"""Three servers are destroyed, and the steps of docs/cluster/recovery.md bring everything back from one S3 bucket."""
import contextlib
import json
import re
import subprocess
from typing import NamedTuple

import pytest
from certificates import Authority
from databases.cluster import FILE, Databases
from doc_pages import command_blocks
from docker_images.crafted_images import Image
from docker_images.engine_images import engine_image
from machines import DEBS, Machines
from orca import ROOT, wait_for
from servers.s3_server import S3Server
from systemd_node import SystemdNode

pytestmark = [pytest.mark.long, pytest.mark.timeout(3000)]

RELEASE = "2da409d9"  # its member image knows nothing of restore-cluster
ACCESS_KEY, SECRET_KEY = "access", "a-secret-of-the-test"
CLUSTER = """[cluster]
name = "test"
[backup]
verify = "never"
[[backup.targets]]
type = "s3"
endpoint = "ENDPOINT"
bucket = "backups"
access_key = "${secrets.S3_KEY}"
secret_key = "${secrets.S3_SECRET}"
"""
SERVICES = """
[[service]]
name = "web"
port = 8080
domain = "shop.test"
readiness = { path = "/" }
env = { PGPASSWORD = "${secrets.DB_PASSWORD}" }
build = { in_infra = true, context = "web", node = { builder = "yes" } }
[[service]]
name = "pushed"
image = "shop/pushed:1"
"""
WEB = """import http.server, subprocess
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = subprocess.check_output(["psql", "-h", "db", "-XAtc", "select count(*) from orders"])
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body)
http.server.ThreadingHTTPServer(("", 8080), Handler).serve_forever()
"""
COMPOSE = """services:
  maria:
    image: mariadb:10.11
    environment: {MARIADB_ROOT_PASSWORD: of-the-test, MARIADB_DATABASE: blog}
    volumes: ["data:/var/lib/mysql"]
volumes: {data: {}}
"""


class Remains(NamedTuple):
    bucket: str
    key: str
    ca: str


def trust(node, ca):
    node.write("/usr/local/share/ca-certificates/test.crt", ca)
    node.sh("update-ca-certificates")


def maria(node, statement, check=True):
    return node.sh(f"orcactl exec blog/maria -- mariadb -h127.0.0.1 -uroot -pof-the-test -N blog -e '{statement}'", check=check)


def postgres(node, name, statement):
    return node.sh(f"orcactl db shell shop/{name} -- -XqAt -v ON_ERROR_STOP=1 -c '{statement}'")


def create_databases(databases, bucket, ca):
    databases.create("old", f"--replicas 1 --archive {bucket}/wal")
    databases.edit('[[service.checks]]\nname = "disk"\npath = "/disk"\nport = 8009\n', "")
    databases.edit('[[service.checks]]\nname = "limits"\npath = "/limits"\nport = 8009\ninterval = "1s"', "")
    released = subprocess.run(["git", "archive", f"{RELEASE}:orcactl/templates/postgres/image"], cwd=ROOT, capture_output=True, check=True).stdout
    databases.first.run("sh", "-c", "cd /root/infra/services/shop/old-image && rm -r orca_postgres && tar x", data=released)
    databases.create("db", f"--replicas 3 --archive {bucket}/wal")

    databases.first.write("/root/infra/services/shop/ca.pem", ca)
    databases.edit('PGBACKREST_REPO1_TYPE = "s3"', 'PGBACKREST_REPO1_TYPE = "s3"\nPGBACKREST_REPO1_STORAGE_CA_FILE = "/ca.pem"')
    databases.edit(':/var/lib/postgresql"]', ':/var/lib/postgresql"]\nmounts = ["services/shop/ca.pem:/ca.pem"]')
    databases.edit("in_infra = true", 'in_infra = true\nnode = { builder = "yes" }')
    for name in ("DB", "OLD"):
        databases.ctl(f"secrets set {name}_S3_ACCESS_KEY {ACCESS_KEY} -p shop")
        databases.ctl(f"secrets set {name}_S3_SECRET_KEY {SECRET_KEY} -p shop")
    databases.ctl("deploy 2>&1", timeout=1500)

    for name in ("db", "old"):
        wait_for(lambda: databases.status(name)["archive"]["backups"], 300, every=5, message="the first base backup")
        databases.sql("create table orders as select generate_series(1, 1000) as id", name)


def deploy_applications(databases):
    n1 = databases.first
    n1.sh("cp -r /root/infra/services/shop/db-image /root/infra/web")
    n1.write("/root/infra/web/web.py", WEB)
    n1.write("/root/infra/web/Dockerfile", n1.sh("cat /root/infra/web/Dockerfile") + '\nCOPY web.py /\nCMD ["python3", "/web.py"]\n')
    n1.write(FILE, n1.sh(f"cat {FILE}") + SERVICES)
    n1.write("/root/infra/services/blog/compose.yaml", COMPOSE)

    n1.run("sh", "-c", "cat >/root/pushed.tar", data=Image({"words": b"pushed"}).archive("shop/pushed:1"))
    databases.ctl("image push shop/pushed:1 -p shop --archive /root/pushed.tar 2>&1")
    image = engine_image("mariadb")
    n1.load(image)
    n1.sh(f"docker tag {image} mariadb:10.11 && orcactl image push mariadb:10.11 -p blog 2>&1", timeout=600)
    databases.ctl("deploy 2>&1")
    wait_for(lambda: maria(n1, "select 1", check=False) == "1", 180, every=2)


def run_and_destroy(stack, folder):
    with Machines() as machines:
        n1, authority = machines.n1, Authority(folder)
        gateway = n1.gateway()
        authority.issue(gateway)
        (folder / "s3/backups").mkdir(parents=True)
        s3 = stack.enter_context(S3Server(gateway, folder / "s3", ACCESS_KEY, SECRET_KEY, (folder / f"{gateway}.pem", folder / f"{gateway}.key")))

        machines.join(machines.n2, "--master")
        machines.join(machines.n3)
        for node in machines.all:
            trust(node, authority.pem)
        databases = Databases([n1])
        n1.write("/root/infra/cluster.toml", CLUSTER.replace("ENDPOINT", s3.endpoint))
        n1.sh(f"orcactl node label n1 builder=yes && orcactl secrets set S3_KEY {ACCESS_KEY} --all-projects && orcactl secrets set S3_SECRET {SECRET_KEY} --all-projects")
        create_databases(databases, f"{s3.endpoint}/backups", authority.pem)
        deploy_applications(databases)
        key = databases.ctl("backup key").split()[0]

        # This data is newer than the saved state.
        maria(n1, "create table posts as select 7 as id")
        databases.ctl("backup create blog/maria 2>&1")
        for name, where in (("db", "--role db"), ("old", "")):
            databases.sql("insert into orders values (1001)", name)
            databases.ctl(f"exec shop/{name} {where} -- orca-postgres flush")
        return Remains(f"{s3.endpoint}/backups", key, authority.pem)


def add_server(master, node, command):
    """The script that ssh would run goes to a shell on the server."""
    master.write("/root/bin/ssh", "#!/bin/sh\ncat >/root/line\n")
    master.sh(f"chmod 755 /root/bin/ssh && PATH=/root/bin:$PATH {command}")
    node.sh(master.sh("cat /root/line"), timeout=400)


def recover(stack, remains):
    first, *others = (stack.enter_context(SystemdNode(name)) for name in ("new1", "new2", "n3"))
    for node in (first, *others):
        trust(node, remains.ca)
    first.install(DEBS)
    restore, remove, add, follow = command_blocks("cluster/recovery.md", "All servers are lost", {
        "https://s3.example.com/my-backups": remains.bucket, "ACCESS-KEY": ACCESS_KEY, "SECRET-KEY": SECRET_KEY,
        "192.0.2.20": first.address, "192.0.2.21": others[0].address, "192.0.2.22": others[1].address})[:4]

    command = first.run("sh", "-c", f"exec >/root/output 2>&1\n{restore}", data=remains.key.encode(), check=False, timeout=1500)
    stack.callback(lambda: print(first.sh("cat /root/output; orcactl status", check=False)))
    plan = first.sh("cat /root/output")
    assert command.returncode == 0 and "NOT finished" in plan and re.search("add a server for member [12]", plan), plan

    first.sh("set -e\n" + (remove if "Node n2 is not responding" in plan else remove.replace("n2", "n1")))
    for text in (plan, first.sh("orcactl status", check=False)):
        assert f"{remains.bucket}/wal" in text and "volume reset shop/" not in text and "member replace" not in text, text
    for node, line in zip(others, add.splitlines()):
        add_server(first, node, line)
    operation = json.loads(first.sh("orcactl operations list -o json"))["operations"][0]["id"]
    first.sh("exec >>/root/output 2>&1\n" + follow.replace("restore-cluster-812", operation), timeout=1500)
    return first


def check_applications(node):
    assert node.sh(f"curl -s -m 20 -H 'Host: shop.test' http://{node.address}/") == "1001"
    assert postgres(node, "old", "select count(*) from orders") == "1001"
    assert maria(node, "select id from posts") == "7"
    assert node.sh("orcactl exec shop/pushed -- /busybox cat /words") == "pushed"
    members = json.loads(node.sh("orcactl db status shop/db -o json"))["members"]
    assert len({member["node"] for member in members if member["ready"]}) == 3

    backups = json.loads(node.sh("orcactl backup list -o json"))["backups"]
    for name in ("db", "old"):
        postgres(node, name, "insert into orders values (1002)")
        newest = next(one for one in backups if one["service"] == name and one["newest"])
        node.sh(f"orcactl backup verify {newest['id']} 2>&1", timeout=400)
    wait_for(lambda: node.sh("orcactl status", check=False).startswith("Healthy"), 120, every=2)


def test_everything_comes_back_on_new_servers(tmp_path):
    with contextlib.ExitStack() as stack:
        remains = run_and_destroy(stack, tmp_path)
        check_applications(recover(stack, remains))
