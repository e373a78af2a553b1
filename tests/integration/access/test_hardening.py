"""A full disk, a second daemon, garbage on every socket, daemons that freeze: each is told, none ends anything, all of it passes by itself."""
import contextlib
import os
import pathlib
import re
import signal
import socket
import subprocess
import time

import pytest
from orca import APP, BIN, DAEMONS, Cluster, Loop, wait_for


def spec(text="one", more=""):
    return f"""[[service]]
name = "web"
image = "{APP}"
port = 8080
domain = "web.test"
env = {{ TEXT = "{text}" }}
{more}
[service.readiness]
path = "/healthz"
interval_secs = 1
[service.deploy]
min_ready = "100ms"
"""


def pids(c):
    return {d: c.pid(d) for d in DAEMONS}


def open_files(pid):
    return len(list(pathlib.Path(f"/proc/{pid}/fd").iterdir()))


# ---- a second daemon with the same folder


@pytest.mark.parametrize("daemon", DAEMONS)
@pytest.mark.long
def test_a_second_daemon_says_who_is_there(cluster, daemon):
    before = pids(cluster)
    cluster.deploy("shop", spec())
    done = subprocess.run([str(BIN / f"orca-{daemon}"), "-c", str(cluster.run / "node.toml")], capture_output=True, text=True, timeout=10, check=False)
    assert done.returncode == 1
    assert re.search(rf"\b{before[daemon]}\b", done.stderr), done.stderr
    assert pids(cluster) == before
    assert cluster.get("web.test").text == "one\n"
    cluster.deploy("shop", spec("two"))
    assert cluster.get("web.test").text == "two\n"


# ---- a full disk


@contextlib.contextmanager
def small_disk(where, size):
    where.mkdir(exist_ok=True)
    done = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size},mode=0700", "tmpfs", str(where)], capture_output=True, text=True, check=False)
    if done.returncode:
        pytest.skip(f"cannot mount: {done.stderr.strip()}")
    try:
        yield
    finally:
        subprocess.run(["umount", "-l", str(where)], check=False)


def big(text):
    return spec(text) + "[service.labels]\n" + "".join(f'l{n} = "{text}{"x" * 60000}"\n' for n in range(8))


def fill(where):
    with open(where / "filler", "wb", buffering=0) as f:
        for block in (1 << 20, 4096, 512):
            with contextlib.suppress(OSError):
                while f.write(b"x" * block):
                    pass


@pytest.mark.raft
def test_a_full_disk_refuses_writes_and_nothing_else(tmp_path):
    with Cluster(start=False) as c:
        state = pathlib.Path(re.search(r'state_dir = "([^"]+)"', (c.run / "node.toml").read_text()).group(1))
        moved = [(p.name, p) for p in state.iterdir()] if state.exists() else []
        assert not moved, "nothing is there before the daemons start"
        with small_disk(state, "48m"):
            try:
                c.start()
                c.deploy("shop", spec())
                before = pids(c)
                with Loop(c, "web.test") as loop:
                    fill(state)
                    text, done = 0, None
                    for text in range(400):  # the log has room in what it has laid out
                        done = c.deploy("shop", big(f"n{text}"), "--no-wait", check=False)
                        if done.returncode:
                            break
                    assert done.returncode == 1 and re.search(r"no.space|space|full", done.stderr), done.stderr
                    answer = wait_for(lambda: (a := c.api("POST", "/api/v1/deploy", {"services": [{"name": "b", "project": "shop", "image": "x:1", "env": {f"A{n}": "y" * 60000 for n in range(8)}}]}))
                                      and a.status == 507 and a, 20, message="507")
                    assert answer.json()["code"] == "no_space"
                    assert c.api("GET", "/api/v1/status").status == 200
                    assert c.get("web.test").status == 200
                    # Node daemons live on too, and a restarted one comes up.
                    for daemon in ("agent", "proxy", "keeper"):
                        c.kill(daemon)
                        wait_for(lambda daemon=daemon: c.pid(daemon) != before[daemon], message=f"{daemon} is started again")
                    wait_for(lambda: c.get("web.test").status == 200, 20)
                    running = c.running("shop/web")
                    assert running
                    (state / "filler").unlink()
                    wait_for(lambda: c.deploy("shop", spec("after"), check=False).returncode == 0, 60, message="works without a restart")
                    assert c.get("web.test").text == "after\n"
                now = pids(c)
                assert {d: now[d] for d in ("store", "apiserver", "scheduler")} == {d: before[d] for d in ("store", "apiserver", "scheduler")}
                assert loop.ok and len(loop.failed) < loop.ok / 2
                c.stop()
                checked = subprocess.run([str(BIN / "orca-storectl"), "verify", str(state / "store")], capture_output=True, text=True, check=False)
                assert checked.returncode == 0, checked.stdout + checked.stderr
            finally:
                c.stop()


# ---- garbage


def sockets_of(c):
    return {
        "api": lambda: socket.create_connection((c.address, c.ports["api"]), 5),
        "gateway": lambda: socket.create_connection((c.address, c.ports["gateway"]), 5),
        "store": lambda: socket.create_connection((c.address, c.ports["store"]), 5),
        "http": lambda: socket.create_connection((c.address, c.ports["http"]), 5),
        "agent": lambda: unix(c.run / "run/agent.sock"),
    }


def unix(path):
    s = socket.socket(socket.AF_UNIX)
    s.settimeout(5)
    s.connect(str(path))
    return s


OWNER = {"api": "apiserver", "gateway": "apiserver", "store": "store", "http": "proxy", "agent": "agent"}
GREETING = b"\xff\x00\x00\x00\x00\x00\x00\x00\x01\x7f"  # ZMTP
GARBAGE = {
    "half a ZMTP greeting": GREETING,
    "a ZMTP greeting for NULL": GREETING + b"\x03\x00NULL" + b"\x00" * 48,
    "a ZMTP greeting and a huge frame": GREETING + b"\x03\x00CURVE" + b"\x00" * 15 + b"\x00" * 32 + b"\x06" + b"\xff" * 8 + b"A" * 10000,
    "a TLS hello": b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03" + os.urandom(500),
    "HTTP/2": b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"\x00" * 100,
    "a megabyte": os.urandom(1 << 20),
    "zeros": b"\x00" * 100000,
    "a header without an end": b"GET / HTTP/1.1\r\nHost: web.test\r\nX: " + b"a" * 200000,
}


def healthy(c):
    assert wait_for(lambda: c.get("web.test").text == "one\n", 15)
    c.wait_healthy()
    wait_for(lambda: c.api("GET", "/api/v1/nodes").json()["nodes"][0]["state"] == "ready", 15)
    c.ctl("restart", "web")


@pytest.fixture(scope="module")
def shared():
    with Cluster() as c:
        c.deploy("shop", spec())
        yield c


@pytest.mark.parametrize("port", list(OWNER))
def test_garbage(shared, port):
    before, files = pids(shared), open_files(shared.pid(OWNER[port]))
    for data in GARBAGE.values():
        with sockets_of(shared)[port]() as s:
            s.settimeout(0.3)
            with contextlib.suppress(OSError):
                s.sendall(data)
                s.recv(65536)
    assert pids(shared) == before
    healthy(shared)
    wait_for(lambda: open_files(before[OWNER[port]]) <= files + 5, 20, message="file descriptors come back")


@pytest.mark.parametrize("port", list(OWNER))
@pytest.mark.long
def test_two_thousand_connections_left_open(shared, port):
    before, files = pids(shared), open_files(shared.pid(OWNER[port]))
    left, refused = [], 0
    try:
        for i in range(2000):
            try:
                s = sockets_of(shared)[port]()
                left.append(s)
                if i % 2:
                    s.send(b"\xff" if port not in ("api", "http") else b"G")  # slow single bytes
            except OSError:
                refused += 1
                if refused > 20:
                    break
        assert pids(shared) == before
        if port != "api":  # with all of its places taken it serves nobody for a while; the others go on
            assert wait_for(lambda: shared.api("GET", "/api/v1/health", token=None).status == 200, 15)
        wait_for(lambda: shared.get("web.test").status == 200, 15)
        for s in left[:50]:
            with contextlib.suppress(OSError):
                s.send(b"E" if port in ("api", "http") else b"\x00")
    finally:
        for s in left:
            s.close()
    assert pids(shared) == before
    healthy(shared)
    wait_for(lambda: open_files(before[OWNER[port]]) <= files + 8, 45, message="file descriptors come back")


# ---- frozen


@pytest.mark.parametrize("daemon", [pytest.param(name, marks=[pytest.mark.long] if name != "agent" else []) for name in DAEMONS])
def test_a_daemon_that_froze_goes_on(cluster, daemon):
    cluster.deploy("shop", spec(more="replicas = 2"))
    containers = sorted((x["Id"], x["State"]["Pid"]) for x in cluster.running("shop/web"))
    assert len(containers) == 2
    before = pids(cluster)
    with Loop(cluster, "web.test", pause=0.01) as loop:
        time.sleep(0.2)
        os.kill(before[daemon], signal.SIGSTOP)
        try:
            time.sleep(5)
            if daemon == "agent":
                assert cluster.api("GET", "/api/v1/nodes").status == 200
        finally:
            os.kill(before[daemon], signal.SIGCONT)
        time.sleep(1)
    assert pids(cluster) == before, "it was not the same process"
    assert sorted((x["Id"], x["State"]["Pid"]) for x in cluster.running("shop/web")) == containers, "a container was restarted"
    if daemon != "proxy":
        assert not loop.failed, loop.failed[:3]
    else:
        assert len(loop.failed) <= 2, loop.failed[:3]  # a client's patience is 5 s here
    wait_for(lambda: cluster.api("GET", "/api/v1/nodes").json()["nodes"][0]["state"] == "ready", 20)
    cluster.deploy("shop", spec("two", more="replicas = 2"))
    assert cluster.get("web.test").text == "two\n"
    assert "started" not in "".join(e["kind"] for e in cluster.api("GET", "/api/v1/events").json()["events"] if e["kind"] == "node.unreachable")


def test_a_frozen_agent_is_noticed(cluster):
    cluster.deploy("shop", spec())
    container = cluster.running("shop/web")[0]
    pid = cluster.pid("agent")
    os.kill(pid, signal.SIGSTOP)
    try:
        wait_for(lambda: cluster.api("GET", "/api/v1/nodes").json()["nodes"][0]["state"] == "unreachable", 25)
        assert cluster.get("web.test").status == 200
    finally:
        os.kill(pid, signal.SIGCONT)
    wait_for(lambda: cluster.api("GET", "/api/v1/nodes").json()["nodes"][0]["state"] == "ready", 15)
    now = cluster.running("shop/web")
    assert [(x["Id"], x["State"]["StartedAt"]) for x in now] == [(container["Id"], container["State"]["StartedAt"])]


# ---- what lies around


def written(path):
    """What was written into a file: the store's map is 16 GiB of holes."""
    pieces, at = [], 0
    with open(path, "rb", buffering=0) as f:
        size = os.fstat(f.fileno()).st_size
        while at < size:
            try:
                start = os.lseek(f.fileno(), at, os.SEEK_DATA)
            except OSError:
                break
            at = os.lseek(f.fileno(), start, os.SEEK_HOLE)
            pieces.append(os.pread(f.fileno(), min(at - start, 64 << 20), start))
    return b"".join(pieces)


def test_no_secret_in_files_logs_or_arguments(cluster):
    cluster.deploy("shop", spec())
    token = cluster.token()
    secrets = {"token": token.encode()}
    for path in (cluster.run / "keys").rglob("*.key"):
        secrets[path.name] = path.read_bytes().strip()
    cluster.api("GET", "/api/v1/status", token=token + "x")
    cluster.api("GET", f"/api/v1/status?token={token}")
    cluster.ctl("status")
    places = {}
    for root, _, names in os.walk(cluster.run):
        for name in names:
            path = pathlib.Path(root) / name
            if path.is_file() and not path.is_socket():
                places[str(path)] = written(path)
    for daemon in DAEMONS:
        pid = cluster.pid(daemon)
        places[f"argv of {daemon}"] = pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()
        places[f"environment of {daemon}"] = pathlib.Path(f"/proc/{pid}/environ").read_bytes()
    for what, secret in secrets.items():
        found = [p for p, content in places.items() if secret in content and not (what.endswith(".key") and p.endswith(what)) and "/master.key" not in p]
        assert not found, f"{what} lies in {found}"


def test_files_and_sockets_are_the_owners_alone(cluster):
    (cluster.infra / "services/shop").mkdir(parents=True)
    (cluster.infra / "services/shop/secret.conf").write_text("password\n")
    cluster.deploy("shop", spec(more='mounts = ["./services/shop/secret.conf:/etc/secret.conf:ro"]'))
    open_to_others = []
    for root, folders, names in os.walk(cluster.run):
        inside = pathlib.Path(root)
        for name in [*names]:
            path = inside / name
            mode = path.lstat().st_mode
            reachable = all(p.stat().st_mode & 0o001 for p in path.parents if p.is_relative_to(cluster.run))
            if mode & 0o002 or (mode & 0o004 and reachable and path.suffix not in (".pub", ".toml", ".log", ".pid")):
                open_to_others.append((str(path.relative_to(cluster.run)), oct(mode)))
        for name in folders:
            if (inside / name).lstat().st_mode & 0o022:
                open_to_others.append((str((inside / name).relative_to(cluster.run)), "writable folder"))
    assert not open_to_others
    assert (cluster.run / "run/agent.sock").lstat().st_mode & 0o777 == 0o600
    for key in (cluster.run / "keys").rglob("*.key"):
        assert key.lstat().st_mode & 0o777 == 0o400, key
    assert cluster.get("web.test", "/file?/etc/secret.conf").text == "password\n"


# ---- what is as large as it may be


def test_more_files_than_one_transaction_holds(cluster):
    folder = cluster.infra / "services/shop/files"
    folder.mkdir(parents=True)
    for i in range(7):
        (folder / f"large{i}").write_bytes(os.urandom(900000))
    for i in range(500):
        (folder / f"small{i}").write_text(f"{i}\n")
    cluster.deploy("shop", spec(more='mounts = ["./services/shop/files:/files:ro"]'))
    assert cluster.get("web.test", "/file?/files/small499").text == "499\n"
    assert cluster.get("web.test", "/file?/files/large6").body[:1000] == (folder / "large6").read_bytes()[:1000]
