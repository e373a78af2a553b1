"""A cluster of one node for a test: the real daemons, real Docker, real sockets, in a folder and on a loopback address of its own."""
import concurrent.futures
import contextlib
import http.client
import io
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import tarfile
import tempfile
import time
import urllib.parse

from cleanup import cluster_ledger
from servers.etcd import Etcd

ROOT = pathlib.Path(__file__).resolve().parents[2]
BIN = pathlib.Path(os.environ.get("ORCA_BIN", ROOT / "build/bin"))
DAEMONS = ["store", "apiserver", "scheduler", "agent", "proxy", "keeper"]
APP = os.environ.get("ORCA_TEST_IMAGE", "orca-test/app:1")
SLOWER_POLLING = 5 if "PYTEST_XDIST_WORKER" in os.environ else 1  # tests that run beside each other need the processors
REMOVAL_SECONDS = 10
_numbers = itertools.count(1)
open_clusters = []  # whose logs a test that fails shows


def wait_for(what, timeout=20.0, every=0.02, message=None):
    """Calls what() until it returns something true, which is returned; AssertionError when the time is over.

    In a long wait its pauses grow from `every` to SLOWER_POLLING times that."""
    began = time.monotonic()
    end = began + timeout
    last = None
    while True:
        try:
            last = what()
            if last:
                return last
        except (OSError, http.client.HTTPException, KeyError, IndexError, json.JSONDecodeError) as error:
            last = error
        if time.monotonic() > end:
            raise AssertionError(f"{message or 'condition'} not met in {timeout} s; last: {last!r}")
        now = time.monotonic()
        time.sleep(max(every, min(every + (now - began) / 10, every * SLOWER_POLLING, end - now)))


def with_preload(env, library):
    """Puts the library first in LD_PRELOAD, and makes AddressSanitizer accept that."""
    libraries = filter(None, [str(library), env.get("LD_PRELOAD")])
    asan_options = filter(None, [env.get("ASAN_OPTIONS"), "verify_asan_link_order=0"])
    return {**env, "LD_PRELOAD": ":".join(libraries), "ASAN_OPTIONS": ":".join(asan_options)}


def docker(*args, check=True):
    done = subprocess.run(["docker", *args], capture_output=True, text=True, check=False, timeout=180)
    if check and done.returncode:
        raise AssertionError(f"docker {' '.join(args)}: {done.stderr.strip()}")
    return done.stdout.strip()


def docker_prune(kind: str, *options: str) -> None:
    """Docker runs one prune at a time, and tests in other processes use the same Docker."""
    def try_prune() -> bool:
        done = subprocess.run(["docker", kind, "prune", "-f", *options], capture_output=True, text=True, check=False, timeout=180)
        if "a prune operation is already running" in done.stderr:
            return False

        assert done.returncode == 0, f"docker {kind} prune: {done.stderr.strip()}"
        return True

    wait_for(try_prune, 60, every=0.2, message="no other prune is running")


def _docker_request(method, path):
    """For what all tests do, or do in a loop: each start of `docker` costs 35 ms of processor time."""
    with contextlib.closing(http.client.HTTPConnection("docker")) as connection:
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.settimeout(180)
        connection.sock.connect("/run/docker.sock")
        connection.request(method, path)
        reply = connection.getresponse()
        return reply.status, reply.read()


def docker_get(path, **filters):
    """Docker's answer, None for what is gone."""
    status, body = _docker_request("GET", path + ("?all=1&filters=" + urllib.parse.quote(json.dumps(filters)) if filters else ""))
    assert status in (200, 404), f"{path}: {body}"
    return json.loads(body) if status == 200 else None


def destroy_volumes(*names):
    """Simulates the loss of volumes, despite their protection from pruning. Fails if any other container uses them."""
    def destroy(name):
        for guard in docker_get("/containers/json", name=["orca-keep-"], volume=[name]):
            _docker_request("DELETE", f"/containers/{guard['Id']}?force=1")
        return _docker_request("DELETE", f"/volumes/{name}")[0] == 204

    for name in names:
        wait_for(lambda name=name: destroy(name), message=f"volume {name} is deleted")


def _remove_once(label):
    listed = docker_get("/containers/json", label=label)
    containers = [f"/containers/{one['Id']}?force=1&v=1" for one in listed]
    unlabelled = [mount for one in listed if "/orca-keep-" in "".join(one["Names"]) for mount in one["Mounts"] if mount["Type"] == "volume"]
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda path: _docker_request("DELETE", path), containers))
    for one in docker_get("/networks", label=label):
        _docker_request("DELETE", f"/networks/{one['Id']}")
    for one in unlabelled + (docker_get("/volumes", label=label)["Volumes"] or []):
        _docker_request("DELETE", f"/volumes/{one['Name']}?force=1")


def remove_from_docker(cluster_id):
    """The containers, networks and volumes of a cluster, as far as Docker lets them go.

    Docker completes the requests of a stopped agent, and refuses to remove a network whose container is still being created or removed."""
    label = [f"orca.cluster={cluster_id}"]
    deadline = time.monotonic() + REMOVAL_SECONDS
    _remove_once(label)
    while docker_get("/containers/json", label=label) or docker_get("/networks", label=label):
        if time.monotonic() > deadline:
            return  # left for remove_leftovers() in the next run

        time.sleep(0.2)
        _remove_once(label)


def remove_leftovers(cluster_ids):
    """Removes those of the clusters that still have something in Docker."""
    label = ["orca.cluster"]
    listed = docker_get("/containers/json", label=label) + docker_get("/networks", label=label) + (docker_get("/volumes", label=label)["Volumes"] or [])
    for cluster_id in cluster_ids & {one["Labels"]["orca.cluster"] for one in listed}:
        remove_from_docker(cluster_id)


def busybox_image(tag, *names):
    """An image of the machine's own busybox, and of links to it by these names; its command sleeps."""
    tar = io.BytesIO()
    with tarfile.open(fileobj=tar, mode="w") as t:
        t.add("/bin/busybox", "bin/busybox")
        for name in names:
            link = tarfile.TarInfo(f"bin/{name}")
            link.type, link.linkname = tarfile.SYMTYPE, "busybox"
            t.addfile(link)
    subprocess.run(["docker", "import", "--change", 'CMD ["/bin/busybox","sleep","1000000"]', "-", tag], input=tar.getvalue(), check=True, stdout=subprocess.DEVNULL)


def loopback_address():
    """One that no other test's process has, so that default ports never clash."""
    slot = os.getpid() % 60000 + 1
    return f"127.{100 + next(_numbers) % 100}.{slot >> 8}.{slot & 255 or 1}"


def has_ipv6():
    """On loopback, where containers often have it turned off."""
    with contextlib.suppress(OSError), socket.create_server(("::1", 0), family=socket.AF_INET6):
        return True
    return False


class Answer:
    def __init__(self, status, headers, body):
        self.status, self.headers, self.body = status, headers, body

    @property
    def text(self):
        return self.body.decode(errors="replace")

    def json(self):
        return json.loads(self.body)


class ProxyConnection(http.client.HTTPConnection):
    """To the apiserver, as the proxy makes them: only here is X-Forwarded-For believed."""

    def __init__(self, cluster, timeout=5):
        super().__init__("orca.test", timeout=timeout)
        self.path = cluster.run / "run/api/rest.sock"

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(str(self.path))


class Worker:
    """A further node of a Cluster, on the same Docker: `with cluster.join("n2") as n2:`."""

    def __init__(self, cluster, name, *role, docker_socket=None):
        self.cluster, self.name = cluster, name
        self.run = cluster.dir / name
        head, _, last = cluster.address.rpartition(".")
        self.address = loopback_address() if cluster.has_own_address else f"{head}.{(int(last) + len(cluster.workers) + 1) % 254 + 1}"
        line = cluster.join_word(*role)
        cluster.ctl("join", line, *role, "--root", str(self.run), "--name", name, "--address", self.address, "--free-ports",
                    *(["--docker", docker_socket] if docker_socket else []))
        if cluster.etcd and "--master" in role:
            with open(self.run / "node.toml", "a") as file:
                file.write(cluster.etcd.toml())
        cluster.workers.append(self)
        self.supervisor = None
        self.start()
        wait_for(lambda: self.state() == "ready", message=f"{name} is ready")

    def start(self):
        self.supervisor = subprocess.Popen([str(ROOT / "deploy/local/supervise"), str(BIN), str(self.run)], start_new_session=True,
                                           env=self.cluster.daemon_env(), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def state(self):
        return next(n["state"] for n in self.cluster.api("GET", "/api/v1/nodes").json()["nodes"] if n["name"] == self.name)

    def cut_power(self):
        """Ends its daemons and containers at once, as a power cut does."""
        os.killpg(self.supervisor.pid, signal.SIGKILL)
        self.supervisor.wait(5)
        self.supervisor = None
        for pid in (self.run / "run").glob("*.pid"):
            with contextlib.suppress(ValueError, ProcessLookupError):
                os.kill(int(pid.read_text()), signal.SIGKILL)
        mine = docker("ps", "-q", "--filter", f"label=orca.cluster={self.cluster.id}", "--filter", f"label=orca.node={self.name}").split()
        if mine:
            docker("kill", *mine, check=False)

    @contextlib.contextmanager
    def frozen(self, *daemons):
        """Their connections stay open, as those of a machine without power do."""
        pids = [int((self.run / f"run/{d}.pid").read_text()) for d in daemons]
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        try:
            yield
        finally:
            for pid in pids:
                os.kill(pid, signal.SIGCONT)

    def stop(self):
        if self.supervisor:
            self.supervisor.terminate()
            self.supervisor.wait(15)
            self.supervisor = None


class Cluster:
    """with Cluster() as c: c.deploy('shop', '[[service]] …'); c.get('shop.test', '/')"""

    def __init__(self, start=True, address=None, docker_socket=None, programs=BIN):
        self.programs = programs
        self.has_own_address = not address
        self.address = address or loopback_address()
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="orca-test-"))
        self.infra = self.dir / "infra"
        self.env = {**os.environ, "ORCA_HOME": str(self.dir / "home"), "NO_COLOR": "1", "LC_ALL": "C.UTF-8"}
        self.env.pop("ORCA_CONTEXT", None)
        self.env.pop("ORCA_URL", None)
        self.env.pop("ORCA_DIR", None)
        self.supervisor = None
        self.recording = None
        self.workers = []
        self.infra.mkdir()
        (self.infra / "cluster.toml").write_text('[cluster]\nname = "test"\n')
        extra = ["--docker", docker_socket] if docker_socket else []
        self.ctl("init", "--root", str(self.dir / "node"), "--name", "n1", "--address", self.address, "--http-port", "8080", "--https-port", "8443", *extra)
        self.run = self.dir / "node"
        text = (self.run / "node.toml").read_text()
        self.id = text.split('id = "')[1].split('"')[0]
        cluster_ledger.record(self.id)
        self.ports = {}
        for line in text.split("[ports]")[1].splitlines():
            if "=" in line:
                name, port = line.split("=")
                self.ports[name.strip()] = int(port)
        self.etcd = None
        open_clusters.append(self)
        if os.environ.get("ORCA_TEST_STORE") == "etcd":  # the whole suite on the other backend
            self.etcd = Etcd(self.address)
            self.etcd.start()
            (self.run / "node.toml").write_text(text + self.etcd.toml())
        if start:
            try:
                self.start()
            except BaseException:
                self.show_logs()
                self.close()
                raise

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        if kind:
            self.show_logs()
        self.close()

    # ---- processes

    def daemon_env(self):
        """Under pytest, records the API's responses for close() to validate. Benchmarks and earlier releases run without the recorder."""
        if "PYTEST_CURRENT_TEST" not in os.environ or self.programs != BIN:
            return self.env

        from api_responses.recording import Recording, library  # only pytest needs jsonschema
        self.recording = self.recording or Recording()
        return with_preload(self.recording.environment(self.env), library())

    def start(self):
        self.supervisor = subprocess.Popen([str(ROOT / "deploy/local/supervise"), str(self.programs), str(self.run)], start_new_session=True,
                                           env=self.daemon_env(), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.wait_healthy()
        if self.recording:
            self.recording.load_document(lambda: self.api("GET", "/api/v1/openapi.json", token=None).json())
        wait_for(lambda: any(n["state"] == "ready" for n in self.api("GET", "/api/v1/nodes").json()["nodes"]), message="node ready")

    def wait_healthy(self, timeout=20):
        wait_for(lambda: self.api("GET", "/api/v1/health", token=None).status == 200, timeout, message="healthy")

    def stop(self):
        if self.supervisor:
            self.supervisor.terminate()
            try:
                self.supervisor.wait(15)
            except subprocess.TimeoutExpired:
                os.killpg(self.supervisor.pid, signal.SIGKILL)
                self.supervisor.wait(5)
                raise AssertionError("the daemons did not end on SIGTERM") from None
            self.supervisor = None

    def env_with_library(self, name, source):
        """Compiles the C source, and returns the cluster's environment with that library in LD_PRELOAD."""
        library = self.dir / f"{name}.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-o", library, "-"], input=source, text=True, check=True, timeout=60)
        return with_preload(self.env, library)

    def pid(self, daemon):
        return int((self.run / "run" / f"{daemon}.pid").read_text())

    def kill(self, daemon, signo=signal.SIGKILL):
        pid = self.pid(daemon)
        os.kill(pid, signo)
        return pid

    def log(self, daemon):
        path = self.run / "log" / f"{daemon}.log"
        return path.read_text(errors="replace") if path.exists() else ""

    def logs(self, last=0):
        """Of all nodes: whole, or the last lines of each."""
        files = [file for node in [self, *self.workers] for file in sorted(node.run.glob("log/*.log"))]
        return "\n".join(f"--- {file.relative_to(self.dir)}\n" + "\n".join(file.read_text(errors="replace").splitlines()[-last:]) for file in files)

    def show_logs(self):
        print(self.logs(40))

    def close(self):
        if self in open_clusters:
            open_clusters.remove(self)
        try:
            for worker in self.workers:
                worker.stop()
            self.stop()
        finally:
            if self.supervisor is None or self.supervisor.poll() is not None:
                self.remove_docker()
            shutil.rmtree(self.dir, ignore_errors=True)
            if self.etcd:
                self.etcd.__exit__()
            recording, self.recording = self.recording, None
            if recording:
                recording.close()

    def remove_docker(self):
        if os.geteuid() == 0:  # leftover egress rules would block the next container that gets the same address
            table = f"table ip orca-{self.id[:8]}-out"
            subprocess.run(["nft", f"add {table}; delete {table}"], check=True, timeout=60)
        with contextlib.suppress(OSError, AssertionError):  # the test has failed already if Docker is away
            remove_from_docker(self.id)
            for ledger in self.dir.rglob("agent/image-volumes"):  # these volumes have no labels
                for name in re.findall(rb"\n@([0-9a-f]{64})", ledger.read_bytes()):
                    _docker_request("DELETE", f"/volumes/{name.decode()}")
        for left in pathlib.Path("/dev/shm").glob(f"orca-{self.id[:8]}-*"):  # files of secrets, of containers that no agent has seen go
            shutil.rmtree(left, ignore_errors=True)

    def join_word(self, *role):
        """TOKEN@HOST for a machine that joins."""
        return next(word for word in self.ctl("token", "create", "--join", *role, "--yes").stdout.split() if "@" in word)

    def join(self, name, *role, docker_socket=None):
        """role: "--master", or nothing. docker_socket: of another engine than the machine's."""
        return Worker(self, name, *role, docker_socket=docker_socket)

    # ---- people

    def ctl(self, *args, check=True, cwd=None, timeout=60):
        done = subprocess.run([str(self.programs / "orcactl"), *args], capture_output=True, text=True, env=self.env, cwd=cwd or self.dir, timeout=timeout, check=False)
        if check and done.returncode:
            raise AssertionError(f"orcactl {' '.join(args)}: exit {done.returncode}\n{done.stdout}\n{done.stderr}")
        return done

    def write(self, project, text):
        folder = self.infra / "services" / project
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "service.toml").write_text(text)

    def deploy(self, project, text, *args, check=True, timeout=90):
        self.write(project, text)
        return self.ctl("-C", str(self.infra), "deploy", *args, check=check, timeout=timeout)

    def token(self):
        return (self.dir / "home/tokens/default").read_text().strip()

    def api(self, method, path, body=None, token="", timeout=10, address=None, headers=None):
        """address: another master's."""
        connection = http.client.HTTPConnection(address or self.address, self.ports["api"], timeout=timeout)
        headers = dict(headers or {})
        if token is not None:
            headers["Authorization"] = f"Bearer {token or self.token()}"
        data = None
        if body is not None:
            data = body if isinstance(body, (bytes, str)) else json.dumps(body)
            headers["Content-Type"] = "application/json"
        with contextlib.closing(connection):
            connection.request(method, path, body=data, headers=headers)
            reply = connection.getresponse()
            return Answer(reply.status, dict(reply.getheaders()), reply.read())

    def get(self, host, path="/", timeout=10, headers=None):
        """Through the proxy."""
        connection = http.client.HTTPConnection(self.address, self.ports["http"], timeout=timeout)
        with contextlib.closing(connection):
            connection.request("GET", path, headers={"Host": host, **(headers or {})})
            reply = connection.getresponse()
            return Answer(reply.status, dict(reply.getheaders()), reply.read())

    def service(self, name):
        return self.api("GET", f"/api/v1/services/{name}").json()

    def instances(self, name):
        return self.service(name)["instances"]

    # ---- Docker

    def containers(self, service=None, everything=True):
        """docker inspect of this cluster's containers, of one service (PROJECT/NAME) or all."""
        labels = [f"orca.cluster={self.id}"]
        if service:
            project, name = service.split("/")
            labels += [f"orca.project={project}", f"orca.service={name}"]
        listed = [one["Id"] for one in docker_get("/containers/json", label=labels) if everything or one["State"] in ("running", "paused", "restarting")]
        return [found for one in listed if (found := docker_get(f"/containers/{one}/json"))]

    def running(self, service):
        return [c for c in self.containers(service) if c["State"]["Running"]]


class Loop:
    """A client that requests in a loop on a thread and keeps count: `with Loop(c, 'hello.test') as loop: …`, then loop.failed, loop.ok."""

    def __init__(self, cluster, host, path="/", pause=0.002):
        import threading
        self.cluster, self.host, self.path, self.pause = cluster, host, path, pause
        self.ok, self.failed, self.texts = 0, [], set()
        self.ending = threading.Event()
        self.thread = threading.Thread(target=self._work)

    def _work(self):
        while not self.ending.is_set():
            began = time.monotonic()
            try:
                answer = self.cluster.get(self.host, self.path, timeout=5)
                if answer.status == 200:
                    self.ok += 1
                    self.texts.add(answer.text.strip())
                else:
                    self.failed.append((began, answer.status, answer.text[:200]))
            except (OSError, http.client.HTTPException) as error:
                self.failed.append((began, repr(error), ""))
            time.sleep(self.pause)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ending.set()
        self.thread.join()

    def outage(self):
        """Seconds between the first and the last failure, 0.0 when none."""
        return self.failed[-1][0] - self.failed[0][0] if self.failed else 0.0
