"""docs/services/members.md on one machine. tests/cluster/applications/test_role_machines.py has nodes that fail."""
import os
import socket
import subprocess

import pytest
from container_probe import service
from orca import Cluster, busybox_image, docker, wait_for
from servers.role_service import APPLETS, Container, Session, address_in, database, timed, who_answers

# Test clusters have the same service addresses and share the host's connection tracking, so one would reset another's connections to a role.
pytestmark = pytest.mark.xdist_group("roles")
IMAGE = f"orca-test/roles:run-{os.getpid()}"
NODE_PORT = 31432
ARCHIVE = r"""mkdir -p /www/cgi-bin; echo '#!/bin/sh' >/www/cgi-bin/archive; cat >>/www/cgi-bin/archive <<'END'
if test -e /www/broken; then printf 'HTTP/1.0 503 No\r\n\r\nno \033bucket for %s\nsecond line\n' "$WORD"; else printf 'HTTP/1.0 200 OK\r\n\r\n'; fi
END
busybox chmod 755 /www/cgi-bin/archive; exec httpd -f -p 8080 -h /www"""
CHECKED = """port = 8080
env = { WORD = "${secrets.WORD}" }
[[service.checks]]
name = "archive"
path = "/cgi-bin/archive"
interval_secs = 1
failure_threshold = 1
"""


@pytest.fixture(scope="module")
def image():
    busybox_image(IMAGE, *APPLETS)
    yield
    docker("rmi", "-f", IMAGE, check=False)


@pytest.fixture(scope="module")
def plain(image):
    with Cluster() as cluster:
        yield cluster


def containers(c, name):
    found = sorted(c.running(name), key=lambda one: one["Name"])
    return [Container(f"/proc/{one['State']['Pid']}") for one in found]


def status(c):
    return c.ctl("status", check=False).stdout


def alerts(c):
    return c.ctl("alerts").stdout


def test_roles_are_refused_where_docker_answers_for_names(plain):
    refused = plain.deploy("shop", database(IMAGE, ""), check=False)
    assert refused.returncode and "uses Docker's DNS, which does not support roles" in refused.stderr


@pytest.mark.long
def test_a_check_only_reports(plain):
    c = plain
    c.ctl("secrets", "set", "WORD", "open-sesame", "--all-projects")
    c.deploy("shop", service(IMAGE, "db", CHECKED, ARCHIVE))
    db, = containers(c, "shop/db")
    metric = 'orca_service_check_failing_instances{project="shop",service="db",check="archive"} '
    wait_for(lambda: status(c).startswith("Healthy"), message="the check passes")
    assert metric + "0" in c.api("GET", "/metrics").text

    db.set("broken")
    cause = "http 503 from /cgi-bin/archive: no  bucket for [redacted]"
    wait_for(lambda: f"Not healthy: check archive is failing on shop/db.1: {cause}\n" in status(c), every=0.1, message="status names the cause")
    assert f"health check archive is failing: {cause}" in c.ctl("explain", "db").stdout
    assert "check archive is failing on shop/db.1" in c.ctl("doctor", check=False).stdout
    assert metric + "1" in c.api("GET", "/metrics").text
    wait_for(lambda: "check-failed.shop.db.archive" in alerts(c), 40, every=0.2, message="an alert")
    instance, = c.instances("db")
    assert instance["ready"] and not instance["restarts"] and instance["failed_checks"] == [{"name": "archive", "reason": cause}]
    assert "open-sesame" not in c.ctl("events").stdout + alerts(c)

    db.set("broken", False)
    wait_for(lambda: status(c).startswith("Healthy") and "check-failed" not in alerts(c), 40, every=0.2, message="status and alert recover")


class Shop:
    def __init__(self, c):
        self.c = c
        c.deploy("shop", database(IMAGE, f"replicas = 2\nnode_port = {NODE_PORT}\n") + service(IMAGE, "client"))
        self.client, = containers(c, "shop/client")
        self.first, self.second = containers(c, "shop/db")
        self.db, self.read = (wait_for(lambda name=name: self.look_up("client", name)) for name in ("db", "db-read"))

    def look_up(self, asker, name):
        command = ["docker", "exec", self.c.running(f"shop/{asker}")[0]["Id"], "nslookup", "-type=a", name + "."]
        return address_in(subprocess.run(command, capture_output=True, text=True, timeout=30, check=False).stdout)

    def wait_for(self, address, holder):
        name = holder.hostname if holder else ""
        wait_for(lambda: who_answers(self.client.socket(), address) == name, message=f"{address} leads to {name or 'nobody'}")

    def roles(self):
        return [one["roles"] for one in self.c.instances("db")]


@pytest.fixture(scope="module", params=["true", "false"])
def shop(image, request):
    with Cluster(start=False) as c:
        config = c.run / "node.toml"
        config.write_text(config.read_text().replace("[node]\n", "[node]\nlocal_dns = true\n"))
        (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[overlay]\nservice_addresses = {request.param}\n')
        c.start()
        try:
            yield Shop(c)
        finally:
            for db in containers(c, "shop/db"):
                db.set("lingers", False)
            c.stop()
            tables = subprocess.run(["nft", "list", "tables"], capture_output=True, text=True, check=True).stdout
            for table in (line for line in tables.splitlines() if f"orca-{c.id[:8]}" in line):
                subprocess.run(["nft", "delete", *table.split()], check=True)


@pytest.mark.long
def test_names_follow_the_roles(shop):
    c, first, second = shop.c, shop.first, shop.second
    assert shop.db != shop.read and who_answers(shop.client.socket(), shop.db) == ""
    assert "no instance of shop/db has the role db at the moment" in c.ctl("exec", "db", "--role", "db", "hostname", check=False).stderr
    assert "has no such role" in c.ctl("exec", "db", "--role", "boss", "hostname", check=False).stderr
    wait_for(lambda: "Not healthy: no instance of shop/db has the role db" in status(c), every=0.5, message="status names the vacant role")

    first.set("ready", False)
    wait_for(lambda: not c.instances("db")[0]["ready"])
    first.set("primary")
    second.set("replica")
    shop.wait_for(shop.db, first)
    shop.wait_for(shop.read, second)
    wait_for(lambda: shop.roles() == [["db"], ["db-read"]])
    first.set("ready")
    wait_for(lambda: status(c).startswith("Healthy"), every=0.1)
    assert {who_answers(shop.client.socket(), shop.db) for _ in range(6)} == {first.hostname}
    assert {shop.look_up("client", name) for name in ("main", "db.shop")} == {shop.db}
    assert shop.look_up("client", "tasks.db-read") == c.instances("db")[1]["address"]
    assert c.ctl("exec", "db", "--role", "db-read", "sh", "-c", "hostname; nc db 5432 </dev/null").stdout.split() == [second.hostname, first.hostname]
    assert "ROLES" in c.ctl("ps", "db").stdout and "has the role db-read" in c.ctl("explain", "db").stdout

    by_name, by_port = Session(shop.client.socket(), shop.db), Session(socket.socket(), c.address, NODE_PORT)
    direct, reading = Session(shop.client.socket(), c.instances("db")[0]["address"]), Session(shop.client.socket(), shop.read)
    assert by_name.server == by_port.server == direct.server == first.hostname
    with timed("until silent clients have their reset"):
        first.set("primary", False)
        by_name.wait_for_reset()
        by_port.wait_for_reset()
    assert who_answers(shop.client.socket(), shop.db) == ""
    wait_for(lambda: first.sessions() == 1, message="the instance's side ends too")
    with timed("until the name leads to the new holder"):
        second.set("primary")
        shop.wait_for(shop.db, second)
    assert direct.works() and reading.works()
    assert "no longer has the role db: http 404 from /primary?full=yes" in c.ctl("events").stdout


@pytest.mark.long
def test_an_instance_that_stops_keeps_its_role_until_another_has_it(shop):
    c = shop.c
    for db in (shop.first, shop.second):
        db.set("lingers")
        db.set("primary", False)
    shop.wait_for(shop.db, None)
    assert c.api("POST", "/api/v1/services/db/scale", {"replicas": 1}).status == 200
    states = wait_for(lambda: (found := [one["state"] for one in c.instances("db")]) and "stopping" in found and found)
    leaves, stays = (shop.first, shop.second) if states[0] == "stopping" else (shop.second, shop.first)
    leaves.set("primary")
    shop.wait_for(shop.db, leaves)
    session = Session(shop.client.socket(), shop.db)
    stays.set("primary")
    session.wait_for_reset()
    assert {who_answers(shop.client.socket(), shop.db) for _ in range(6)} == {stays.hostname}

    stays.set("primary", False)
    leaves.set("lingers", False)
    wait_for(lambda: len(c.instances("db")) == 1)
    shop.wait_for(shop.db, None)  # a probe may have failed without being reported yet
    stays.set("primary")
    shop.wait_for(shop.db, stays)
    session = Session(shop.client.socket(), shop.db)
    assert c.api("POST", "/api/v1/services/db/stop").status == 200
    wait_for(lambda: c.instances("db")[0]["state"] == "stopping", message="the holder of a role drains")
    assert session.works()
    stays.set("lingers", False)
    wait_for(lambda: not c.instances("db"))
