"""`orcactl keys`: daemons get new keys and the cluster a new CA, while services go on."""
import contextlib
import hashlib
import json
import os
import shutil
import socket
import ssl
import subprocess

import pytest
from masters import THREE, Master, stores, three_masters
from orca import APP, BIN, Cluster, Loop, wait_for
from test_api_tls import machine_address, set_listen
from test_https import own_certificate
from test_restore_cluster import lose_master, return_held

WEB = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndomain = "web.test"\nreplicas = 2\n[service.deploy]\nmin_ready = "0s"\n'
OF_A_WORKER = ["agent", "proxy", "keeper"]
OF_A_MASTER = [*OF_A_WORKER, "scheduler", "apiserver", "store", "admin"]


def public_keys(node):
    return {path.stem: path.read_text().strip() for path in (node.run / "keys").glob("*.pub")}


def rotate(c, node, *options, check=True):
    return c.ctl("keys", "rotate", "--root", str(node.run), *options, check=check)


def start_rotation(c, node):
    return subprocess.Popen([str(BIN / "orcactl"), "keys", "rotate", "--root", str(node.run)], stdout=subprocess.PIPE, text=True, env=c.env)


def copy_of_keys(c, node):
    return shutil.copytree(node.run / "keys", c.dir / f"copy-{os.urandom(4).hex()}")


def is_accepted(keys, daemon, at, listener, port):
    """Whether the daemon `listener` of the master `at` answers a ping with this key."""
    half_renamed = at.run / f"keys/{listener}.next.pub"
    shutil.copy(half_renamed if half_renamed.exists() and (at.run / "keys/switched").exists() else at.run / f"keys/{listener}.pub", keys / "server.pub")
    done = subprocess.run([str(BIN.parent / "tests/bus-attack"), str(keys), daemon, f"tcp://{at.address}:{port}", "server", "ping"],
                          capture_output=True, text=True, timeout=20, check=True)
    return json.loads(done.stdout)["heard"]


def started(c):
    return {one["Id"]: one["State"]["StartedAt"] for one in c.containers()}


def shown(c):
    return json.loads(c.ctl("keys", "show", "-o", "json").stdout)


def events(c, kind):
    return c.api("GET", f"/api/v1/events?kind={kind}").json()["events"]


def works(c, replicas):
    """A change reaches the nodes, and their reports the masters."""
    wait_for(lambda: c.ctl("scale", "shop/web", str(replicas), check=False).returncode == 0, 30, every=0.2, message="a change")
    wait_for(lambda: all(n["state"] == "ready" for n in c.api("GET", "/api/v1/nodes").json()["nodes"]), message="all nodes are ready")
    wait_for(lambda: c.api("GET", "/api/v1/status").json()["services"][0]["ready_replicas"] == len(c.running("shop/web")) == replicas, every=0.2, message="all instances are ready")


def is_connected(c, node):
    return node.state() == "ready" and f"the proxy on {node.name} is not connected" not in c.ctl("doctor", check=False).stdout


@pytest.mark.main("cluster/keys")
def test_a_master_gets_new_keys_and_its_worker_follows(cluster):
    c = cluster
    n2 = c.join("n2")
    before = public_keys(c)
    assert "Its old keys are revoked" in rotate(c, c).stdout
    after = public_keys(c)
    assert sorted(after) == sorted(OF_A_MASTER) and not set(after.values()) & set(before.values())
    assert not any(key in (c.run / "node.toml").read_text() for key in before.values())
    wait_for(lambda: (n2.run / "state/agent/masters").read_text().split() == ["n1", c.address, after["apiserver"]], message="the worker has only the new key")
    assert len(events(c, "node.keys_replaced")) == 1 and "node n1" in c.ctl("audit").stdout and not shown(c)["unfinished"]
    assert {path.stat().st_mode & 0o777 for path in (c.run / "keys").glob("*.key")} == {0o400}
    refused = c.api("PUT", "/api/v1/cluster/nodes/n2/next-keys", {"keys": after})
    assert refused.status == 409 and "n1 already uses one of these keys" in refused.text
    assert c.api("PUT", "/api/v1/cluster/nodes/n2/keys", {"keys": {"agent": "short"}}).status == 400


@pytest.mark.long
@pytest.mark.parametrize("backend", ["raft", "etcd"])
def test_old_keys_are_refused_and_no_request_fails(backend, monkeypatch):
    monkeypatch.setenv("ORCA_TEST_STORE", backend)
    with Cluster() as c:
        c.deploy("shop", WEB)  # first: two agents on one Docker would both make its network
        n2 = c.join("n2")
        works(c, 3)
        containers = started(c)
        of_master, of_worker = copy_of_keys(c, c), copy_of_keys(c, n2)
        tries = [(of_worker, "proxy", "apiserver", "gateway"), (of_worker, "agent", "apiserver", "gateway"), (of_master, "scheduler", "apiserver", "gateway"),
                 (of_master, "apiserver", "store", "store"), (of_master, "admin", "store", "store")]
        assert all(is_accepted(keys, daemon, c, listener, c.ports[port]) for keys, daemon, listener, port in tries)
        with Loop(c, "web.test") as loop:
            for node in (n2, c, c):
                assert not rotate(c, node).stderr
        assert loop.ok and not loop.failed, loop.failed[:3]
        assert sorted(public_keys(n2)) == sorted(OF_A_WORKER) and started(c) == containers
        assert not any(is_accepted(keys, daemon, c, listener, c.ports[port]) for keys, daemon, listener, port in tries)
        subprocess.run([str(BIN / "orca-storectl"), "-c", str(c.run / "node.toml"), "status"], check=True, capture_output=True, timeout=20)
        works(c, 4)
        c.write("shop", WEB.replace("replicas = 2", "replicas = 5"))
        assert json.loads(c.ctl("-C", str(c.infra), "plan", "-o", "json").stdout)["steps"], "the scheduler is connected"
        secrets = [path.read_text().strip() for node in (c, n2) for path in (node.run / "keys").glob("*.key")]
        said = "".join(path.read_text(errors="replace") for path in c.dir.glob("*/log/*")) + c.ctl("audit").stdout + c.ctl("events").stdout
        assert not any(secret in said for secret in secrets)


@pytest.mark.long
def test_https_goes_on_while_the_proxy_with_a_new_key_has_no_master(cluster):
    c = cluster
    own_certificate(c.infra / "tls", ["web.test"])
    c.deploy("shop", WEB.replace("replicas = 2", 'tls_cert = "tls/own.pem"\ntls_key = "tls/own.key"'))
    wait_for(lambda: (c.run / "state/proxy/sites").exists() and c.get("web.test").status == 308, message="HTTPS")
    proxy = c.pid("proxy")
    with start_rotation(c, c) as rotation:
        assert "Restarting the daemons" in rotation.stdout.readline()
        with Master(c, c).frozen("apiserver"):
            wait_for(lambda: c.pid("proxy") != proxy and c.log("proxy").count("ready") > 1, message="the proxy has started again")
            assert "failed to load the saved certificates" not in c.log("proxy") and c.get("web.test").status == 308
        assert rotation.wait(60) == 0


@pytest.mark.long
def test_a_node_does_not_trust_a_masters_old_key_of_its_node_toml(cluster):
    c = cluster
    n2 = c.join("n2")
    old = copy_of_keys(c, c)
    rotate(c, c)
    wait_for(lambda: len((n2.run / "state/agent/masters").read_text().split()) == 3)
    n2.stop()
    c.stop()
    shutil.copytree(old, c.run / "keys", dirs_exist_ok=True)  # as after a restore of an earlier backup
    c.start()
    (n2.run / "log/agent.log").unlink()
    n2.start()
    wait_for(lambda: "handshake" in (n2.run / "log/agent.log").read_text(), message="the worker has tried")
    with pytest.raises(AssertionError):
        wait_for(lambda: "reporting to this master" in (n2.run / "log/agent.log").read_text(), 3)
    n2.stop()
    c.ctl("keys", "fetch", "--root", str(n2.run))
    n2.start()
    wait_for(lambda: is_connected(c, n2), every=0.2, message="the worker is back")


@pytest.mark.long
def test_a_worker_that_is_down_stops_the_change_or_fetches_the_keys_later(cluster):
    c = cluster
    n2 = c.join("n2")
    n2.stop()
    before = public_keys(c)
    refused = rotate(c, c, check=False)
    assert refused.returncode == 1 and "cannot be sent to n2" in refused.stderr and "--force" in refused.stderr and public_keys(c) == before
    assert "run `orcactl keys rotate` there again" in c.ctl("keys", "show").stdout
    assert "`orcactl keys fetch`" in rotate(c, c, "--force").stderr
    with Cluster() as other:
        refused = other.ctl("keys", "fetch", "--root", str(n2.run), check=False)
        assert refused.returncode == 1 and "does not belong to the current context's cluster" in refused.stderr
    c.ctl("keys", "fetch", "--root", str(n2.run))
    assert public_keys(c)["apiserver"] in (n2.run / "node.toml").read_text()
    n2.start()
    wait_for(lambda: is_connected(c, n2), every=0.2, message="the worker is back")


@pytest.mark.long
@pytest.mark.parametrize("step", ["announced", "half renamed", "switched"])
@pytest.mark.parametrize("role", ["master", "worker"])
def test_an_interruption_leaves_a_working_cluster(cluster, role, step):
    c = cluster
    c.deploy("shop", WEB)
    n2 = c.join("n2")
    node = c if role == "master" else n2
    keys = node.run / "keys"
    before, old = public_keys(node), copy_of_keys(c, node)
    if step == "switched":
        with start_rotation(c, node) as rotation:
            assert "Restarting the daemons" in rotation.stdout.readline()
            rotation.kill()
    else:  # these last for milliseconds, so the files are made here
        c.ctl("init", "--root", str(c.dir / "new"), "--free-ports", "--context", "other")
        c.ctl("context", "use", "default")
        for name in before:
            for suffix in ("key", "pub"):
                shutil.copy(c.dir / f"new/keys/{name}.{suffix}", keys / f"{name}.next.{suffix}")
        announcement = {"keys": {name: public_keys(node)[f"{name}.next"] for name in before}}
        assert c.api("PUT", f"/api/v1/cluster/nodes/{'n1' if node is c else 'n2'}/next-keys", announcement).json() == {"stores_ready": True, "missed": []}
        c.ctl("keys", "fetch", "--root", str(node.run))  # a rotation does this before it switches: the announcement skips the node itself
    if step == "half renamed":
        (keys / "switched").touch()
        (keys / "agent.next.key").rename(keys / "agent.key")
    if step != "announced":
        wait_for(lambda: c.api("GET", "/api/v1/cluster/keys").json()["unfinished"][0]["switched"], every=0.2, message="the daemons have started again by themselves")
    works(c, 3)
    assert is_accepted(old, "proxy", c, "apiserver", c.ports["gateway"]), "a proxy that starts again later than the apiserver would be cut"
    for one in (n2, c):
        one.stop()
    for one in (c, n2):
        one.start()
    works(c, 4)
    rotate(c, node)
    assert sorted(public_keys(node)) == sorted(before) and not set(public_keys(node).values()) & set(before.values()) and not (keys / "switched").exists()
    assert len(events(c, "node.keys_replaced")) == 1 and not shown(c)["unfinished"]
    assert not is_accepted(old, "proxy", c, "apiserver", c.ports["gateway"])
    works(c, 2)


@pytest.mark.long
def test_three_masters_get_new_keys_one_after_the_other(cluster):
    c = cluster
    c.ctl("secrets", "set", "A", "1", "-p", "shop")
    c.deploy("shop", WEB + '[service.env]\nTEXT = "${secrets.A}"\n')
    three = three_masters(c)
    n4 = c.join("n4")
    works(c, 4)
    old = copy_of_keys(c, three[1])
    with Loop(c, "web.test") as loop:
        for master in three:
            assert not rotate(c, master).stderr
            wait_for(lambda: all(sorted(stores(m)) == THREE for m in three), message="three voting stores")
    assert loop.ok and not loop.failed, loop.failed[:3]
    if THREE[0] != "etcd":
        assert is_accepted(copy_of_keys(c, three[1]), "store", c, "store", c.ports["raft"]) and not is_accepted(old, "store", c, "store", c.ports["raft"])
    c.ctl("secrets", "rotate-key")  # is sealed for the new keys
    wait_for(lambda: len({(m.run / "keys/apiserver/master.key").read_text().strip() for m in three}) == 1, message="all have the new master.key")
    for node in (n4, *(m.node for m in three)):
        node.stop()
    for node in (n4, *(m.node for m in reversed(three))):
        node.start()
    c.join("m5", "--master")  # reads the log from before the change
    wait_for(lambda: len(stores(three[0])) == 4, message="a fourth store")
    works(c, 5)


@pytest.mark.long
def test_a_master_that_was_down_learns_the_leaders_new_key_from_the_third(cluster):
    c = cluster
    c.deploy("shop", WEB)
    three = three_masters(c)
    three[2].node.stop()
    assert "cannot be sent to m3" in rotate(c, c, check=False).stderr
    rotate(c, c, "--force")
    if THREE[0] != "etcd":
        subprocess.run([str(BIN / "orca-storectl"), "-c", str(c.run / "node.toml"), "transfer", "n1"], capture_output=True, timeout=20, check=False)  # it may lead already
        wait_for(lambda: [m["name"] for m in c.api("GET", "/api/v1/cluster/masters").json()["masters"] if m["store"] == "leader"] == ["n1"], message="n1 leads")
    three[2].start()
    wait_for(lambda: sorted(stores(three[2])) == THREE, message="three voting stores")
    works(c, 3)


@pytest.mark.long
def test_one_master_and_then_two(cluster):
    """Of two, the second one has no vote, and hears of nothing that the first one has not told it before."""
    c = cluster
    c.deploy("shop", WEB)
    for name in ("m2", "a3"):  # the second time, the first store's own record has a key that is out of date
        rotate(c, c)
        second = Master(c, c.join(name, "--master"))
        for master in (c, second):
            wait_for(lambda m=second: len(stores(m)) == 2, message="two stores")
            assert not rotate(c, master).stderr
        wait_for(lambda m=second: m.api("POST", "/api/v1/services/web/scale?project=shop", {"replicas": 2}).status == 200, message="the second one takes changes")
        c.ctl("master", "rm", name, "--yes")
        second.node.stop()


# ---- the CA


def ca_of(c):
    """The hash of the CA whose certificate the API serves; it must be the one that the cluster shows."""
    keys = shown(c)
    with socket.create_connection((c.host, c.tls_port), 5) as raw:
        ssl.create_default_context(cadata=keys["ca_pem"]).wrap_socket(raw, server_hostname=c.host).close()
    assert keys["ca_sha256"] == hashlib.sha256(ssl.PEM_cert_to_DER_cert(keys["ca_pem"])).hexdigest()
    return keys["ca_sha256"]


def served_ca(c):
    return wait_for(lambda: ca_of(c), message="a certificate of the cluster's CA")


@contextlib.contextmanager
def on_laptop(c, name):
    home, c.env["ORCA_HOME"] = c.env["ORCA_HOME"], str(c.dir / name)
    try:
        yield
    finally:
        c.env["ORCA_HOME"] = home


def test_a_new_ca_and_contexts_that_pin_the_old_one(cluster):
    c = cluster
    c.host, c.tls_port = machine_address()
    set_listen(c, f"{c.host}:{c.tls_port}")
    first = served_ca(c)
    for name in ("one", "two"):
        with on_laptop(c, name):
            subprocess.run([str(BIN / "orcactl"), "login", f"{c.host}:{c.tls_port}", "--ca-hash", first], input=c.token(), text=True, env=c.env, check=True, timeout=20)
    with on_laptop(c, "one"):
        said = c.ctl("keys", "rotate-ca", "--yes").stdout
    second = served_ca(c)
    assert second != first and f"orcactl context trust sha256:{second}" in said
    with on_laptop(c, "one"):
        c.ctl("nodes")
    with on_laptop(c, "two"):
        assert c.ctl("nodes", check=False).returncode == 3
        assert "unexpected CA" in c.ctl("context", "trust", first, check=False).stderr
        c.ctl("context", "trust", f"sha256:{second}")
        c.ctl("nodes")
    c.ctl("keys", "rotate-ca", "--yes")
    c.ctl("secrets", "rotate-key")
    third = served_ca(c)
    assert third not in (first, second) and (c.run / "keys/ca.pem").read_text() == shown(c)["ca_pem"]
    assert c.api("GET", "/api/v1/cluster/join").json()["ca_sha256"] == third
    assert len(events(c, "cluster.ca_replaced")) == 2 and "the cluster's CA" in c.ctl("audit").stdout
    assert third not in c.ctl("secrets", "list").stdout and "PRIVATE KEY" not in c.logs() + json.dumps(shown(c))


@pytest.mark.long
def test_a_master_that_was_down_has_the_new_ca(cluster):
    c = cluster
    three = three_masters(c)
    three[2].node.stop()
    c.ctl("keys", "rotate-ca", "--yes")
    three[2].start()
    pem = shown(c)["ca_pem"]
    wait_for(lambda: three[2].api("GET", "/api/v1/cluster/keys").json().get("ca_pem") == pem, message="the new CA")
    c.ctl("keys", "fetch", "--root", str(three[2].run))
    assert (three[2].run / "keys/ca.pem").read_text() == pem == (c.join("n4").run / "keys/ca.pem").read_text()


@pytest.mark.long
@pytest.mark.parametrize("backup", ["after", "before"])
def test_a_backup_of_the_cluster_is_restored(cluster, backup):
    c = cluster
    c.host, c.tls_port = machine_address()
    n2 = c.join("n2")
    set_listen(c, f"{c.host}:{c.tls_port}", text=f'[backup]\nenabled = false\n[[backup.targets]]\ntype = "local"\npath = "{c.dir}/disk"\n')
    key, ca = (c.ctl("backup", "key").stdout.split()[0], served_ca(c)) if backup == "before" else (None, None)
    rotate(c, c)
    rotate(c, n2)
    c.ctl("keys", "rotate-ca", "--yes")
    if backup == "after":
        key, ca = c.ctl("backup", "key").stdout.split()[0], served_ca(c)
    lose_master(c)
    return_held(c, key)
    if backup == "before":  # neither knows the other's keys
        assert not rotate(c, n2).stderr
    wait_for(lambda: is_connected(c, n2), every=0.2, message="the worker is back")
    assert served_ca(c) == ca
