"""WebAssembly modules are deployed, answered and limited like containers."""
import functools
import hashlib
import http.client
import http.server
import io
import shutil
import ssl
import subprocess
import tarfile
import threading

import pytest
from servers.git_host import Checkout, GitHost
from orca import BIN, ROOT, Cluster, wait_for
from servers.registry import Registry

pytestmark = pytest.mark.xdist_group("wasm")
SOURCE = ROOT / "tests/lib/wasm/function.c"


@pytest.fixture(scope="module", autouse=True)
def library():
    if not (BIN / "libwasmtime.so").exists():
        subprocess.run([ROOT / "deploy/wasm/fetch", BIN], check=True)


@pytest.fixture(scope="module")
def module(tmp_path_factory):
    out = tmp_path_factory.mktemp("wasm") / "function.wasm"
    subprocess.run(["clang", "--target=wasm32-wasi", "--sysroot=/usr", "-O1", "-o", str(out), str(SOURCE)], check=True)
    return out.read_bytes()


@pytest.fixture(scope="module")
def shared():
    with Cluster() as c:
        yield c


def deploy(cluster, binary, name, extra="", tables="", **options):
    folder = cluster.infra / "modules"
    folder.mkdir(exist_ok=True)
    (folder / f"{name}.wasm").write_bytes(binary)
    return cluster.deploy(name, f'[[service]]\nname = "{name}"\nruntime = "wasm"\nmodule = "./modules/{name}.wasm"\ndomain = "{name}.test"\n{extra}\n'
                                f'[service.deploy]\nmin_ready = "0s"\ntimeout = "20s"\n{tables}', name, **options)


def post(cluster, host, path, body):
    connection = http.client.HTTPConnection(cluster.address, cluster.ports["http"], timeout=10)
    connection.request("POST", path, body=body, headers={"Host": host})
    reply = connection.getresponse()
    return reply.status, reply.read().decode()


@pytest.mark.main("services/wasm")
def test_a_module_answers_through_the_proxy_within_its_limits(shared, module):
    shared.ctl("secrets", "set", "WORD", "secret-word", "--project", "fn")
    (shared.infra / "page.txt").write_text("a file\n")
    limits = '[service.env]\nTEXT = "${secrets.WORD}"\n[service.wasm]\nmemory = "8Mi"\ntimeout = "300ms"\n'
    deploy(shared, module, "fn", 'command = ["argument"]\ntriggers = ["http:/*"]', limits)
    answer = shared.get("fn.test", "/a%20b?c=d")
    assert (answer.status, answer.text) == (200, "secret-word /a b?c=d argument\n")
    assert answer.headers["X-Method"] == "GET"
    assert post(shared, "fn.test", "/", "x" * 100_000) == (200, "secret-word /? argument\n" + "x" * 100_000)
    client = shared.get("fn.test", "/client", headers={"X-Real-IP": "203.0.113.9", "X-Forwarded-Proto": "https"}).text
    assert client.startswith("127.") and client.endswith(" http\n")
    assert shared.get("fn.test", "/missing").status == 404
    # Each is ended with its cause in the log; the others go on.
    assert shared.get("fn.test", "/loop").status == 504
    assert shared.get("fn.test", "/sleep").status == 504
    for path in ("/recurse", "/memory", "/exit", "/no-headers"):
        answer = shared.get("fn.test", path)
        assert (answer.status, "secret-word" in answer.text) == (500, False), path
    assert shared.get("fn.test").status == 200
    assert shared.instances("fn")[0]["restarts"] == 0
    causes = ["timed out: see [service.wasm] timeout", "call stack exhausted", "no memory after 7 MiB", "exited with code 9", "exited with code 3", "has no headers"]
    wait_for(lambda: all(cause in shared.ctl("logs", "fn").stdout for cause in causes), message=f"{causes} in the log")
    container = shared.containers("fn/fn")[0]
    assert container["HostConfig"]["ReadonlyRootfs"] and container["HostConfig"]["CapDrop"] == ["ALL"] and container["Config"]["User"] == "65534:65534"
    # Changed, it is replaced like a container; unchanged, it stays.
    assert "Nothing to change" in deploy(shared, module, "fn", 'command = ["argument"]\ntriggers = ["http:/*"]', limits).stdout
    deploy(shared, module, "fn", 'triggers = ["http:/api/*"]\nmounts = ["./page.txt:/file/page.txt"]', '[service.wasm]\nfuel = 100000000\n')
    assert shared.get("fn.test", "/").status == 404
    assert shared.get("fn.test", "/api/x").text == "- /api/x? -\n"


def test_a_component_handles_requests_within_its_limits(shared):
    component = subprocess.run([str(BIN / "orca-wasm"), "binary", str(ROOT / "tests/lib/wasm/handler.wat")], check=True, capture_output=True).stdout
    deploy(shared, component, "component", 'triggers = ["http:/*", "queue:parts"]', '[service.wasm]\ntimeout = "300ms"\n')
    answer = shared.get("component.test", "/a?b")
    assert (answer.status, answer.text, answer.headers["x-kind"]) == (201, "/a?b", "component")
    assert [shared.get("component.test", path).status for path in ("/loop", "/nothing", "/trap", "/x")] == [504, 500, 500, 201]
    shared.ctl("queue", "push", "component/parts", "one")
    wait_for(lambda: "parts" not in shared.ctl("queue", "list").stdout, message="the message is taken")
    causes = ["timed out: see [service.wasm] timeout", "exited without a response", "unreachable"]
    wait_for(lambda: all(cause in shared.ctl("logs", "component").stdout for cause in causes), message=f"{causes} in the log")
    (shared.infra / "page.txt").write_text("a file\n")
    with_files = deploy(shared, component, "component", 'mounts = ["./page.txt:/file/page.txt"]', check=False)
    assert "components cannot access files" in with_files.stdout + with_files.stderr


def test_what_is_no_module_is_refused_with_the_reason(shared, module):
    def said(binary, extra="", tables=""):
        done = deploy(shared, binary, "bad", extra, tables, check=False)
        assert done.returncode == 1
        return done.stdout + done.stderr

    assert "not a WebAssembly module" in said(b"#!/bin/sh\n")
    assert "image: has no effect" in said(module, 'image = "x"')
    named = {"name": "bad", "project": "bad", "runtime": "wasm", "module": "oci://registry.test/hello:1", "domains": ["bad.test"]}
    assert "the module is missing from the request" in shared.api("POST", "/api/v1/deploy", {"services": [named]}).text
    assert "must be between" in said(module, tables='[service.wasm]\nmemory = "1Ki"\n')
    shutil.rmtree(shared.infra / "services/bad")


def test_what_can_not_run_says_why(shared, module, tmp_path):
    def said(binary):
        (tmp_path / "x.wasm").write_bytes(binary)
        done = shared.ctl("wasm", "run", str(tmp_path / "x.wasm"), check=False)
        assert done.returncode == 1 and not done.stdout
        return done.stderr

    def assembled(text):
        (tmp_path / "x.wat").write_text(text)
        return subprocess.run([str(BIN / "orca-wasm"), "binary", str(tmp_path / "x.wat")], check=True, capture_output=True).stdout

    assert "failed to compile the module" in said(module[:-2000])
    assert "has imports that WASI preview 1 does not provide" in said(assembled('(module (import "env" "alert" (func)) (func (export "_start")))'))
    assert "no function _start" in said(assembled("(module (memory 1))"))
    # Every pointer that a module gives is checked: 21 is WASI's errno for one that leads out of its memory.
    wild = [("fd_write", "1 -16 9 0"), ("fd_write", "1 0 1 -2"), ("fd_read", "0 -4 1 0"), ("environ_get", "-1 -1"), ("environ_sizes_get", "65533 0"),
            ("args_get", "0 -5"), ("random_get", "-16 -1"), ("clock_time_get", "0 I0 65530"), ("poll_oneoff", "0 0 2147483647 0"), ("fd_fdstat_get", "1 65520")]

    def numbers(text):
        return " ".join(f"(i64.const {n[1:]})" if n[0] == "I" else f"(i32.const {n})" for n in text.split())

    def types(text):
        return " ".join("i64" if n[0] == "I" else "i32" for n in text.split())

    imports = "".join(f'(import "wasi_snapshot_preview1" "{name}" (func $f{i} (param {types(args)}) (result i32)))' for i, (name, args) in enumerate(wild))
    calls = "".join(f"(if (i32.ne (call $f{i} {numbers(args)}) (i32.const 21)) (then (call $exit (i32.const {i + 100}))))" for i, (_, args) in enumerate(wild))
    (tmp_path / "wild.wasm").write_bytes(assembled(f'''(module {imports} (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
        (memory (export "memory") 1) (data (i32.const 0) "\\f0\\ff\\ff\\ff\\ff\\00\\00\\00") (func (export "_start") {calls}))'''))
    assert shared.ctl("wasm", "run", str(tmp_path / "wild.wasm"), "-e", "A=b", check=False).returncode == 0
    assert "exceeds the limit" in said(assembled('(module (memory 1000) (func (export "_start")))'))


def test_a_module_of_a_url_must_have_its_hash(shared, module, tmp_path, monkeypatch):
    certificate, key = tmp_path / "cert.pem", tmp_path / "key.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2", "-subj", "/CN=localhost",
                    "-addext", "subjectAltName=DNS:localhost", "-keyout", str(key), "-out", str(certificate)], check=True, capture_output=True)
    (tmp_path / "f.wasm").write_bytes(module)
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    monkeypatch.setitem(shared.env, "SSL_CERT_FILE", str(certificate))
    text = (f'[[service]]\nname = "remote"\nruntime = "wasm"\nmodule = "https://localhost:{server.server_port}/f.wasm"\nmodule_sha256 = "{{}}"\n'
            'domain = "remote.test"\n[service.deploy]\nmin_ready = "0s"\n')
    done = shared.deploy("remote", text.format("0" * 64), "remote", check=False)
    assert done.returncode == 1 and "does not match module_sha256" in done.stderr
    shared.deploy("remote", text.format(hashlib.sha256(module).hexdigest()), "remote")
    assert shared.get("remote.test").text == "- /? -\n"
    server.shutdown()
    shutil.rmtree(shared.infra / "services/remote")


def test_a_module_of_a_registry_is_fetched_by_the_clusters_login(shared, module):
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w:gz") as tar:
        for name, content in (("readme.txt", b"a text"), ("f.wasm", module)):
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))

    def deploy_from(name, extra="", check=True):
        return shared.deploy("stored", f'[[service]]\nname = "stored"\nruntime = "wasm"\nmodule = "{name}"\ndomain = "stored.test"\n{extra}\n'
                                       '[service.deploy]\nmin_ready = "0s"\n', "stored", check=check)

    def refused(*args):
        done = deploy_from(*args, check=False)
        assert done.returncode == 1 and registry.password not in done.stderr
        return done.stderr

    with Registry() as registry:
        first = registry.push_artifact("fn/stored:1", [("application/vnd.oci.image.layer.v1.tar+gzip", archive.getvalue())])
        assert "orcactl registry login" in refused(first)
        subprocess.run([str(BIN / "orcactl"), "registry", "login", registry.name, "-u", registry.user, "-p", "stored"], input=registry.password, text=True,
                       env=shared.env, capture_output=True, check=True)
        deploy_from(first)
        assert shared.get("stored.test").text == "- /? -\n"
        # The same content, as another kind of artifact.
        registry.push_artifact("fn/stored:1", [("text/plain", b"a text"), ("application/wasm", module)])
        assert "Nothing to change" in deploy_from(first).stdout
        assert "does not match module_sha256" in refused(first, f'module_sha256 = "{"0" * 64}"')
        assert "not found in the registry" in refused(first + "2")
        assert "has 2 layers, but none of type application/wasm" in refused(registry.push_artifact("fn/other:1", [("text/plain", b"a")] * 2))
    shutil.rmtree(shared.infra / "services/stored")


@pytest.mark.long
def test_the_infra_repository_may_name_a_module_of_a_registry(module, tmp_path):
    with Cluster() as c, Registry() as registry, GitHost() as host:
        subprocess.run([str(BIN / "orcactl"), "registry", "login", registry.name, "-u", registry.user], input=registry.password, text=True, env=c.env,
                       capture_output=True, check=True)
        name = registry.push_artifact("fn/pushed:1", [("application/vnd.wasm.content.layer.v1+wasm", module)])
        url = host.create("acme/infra")
        settings = f'[cluster]\nname = "test"\n[git]\nrepo = "{url}"\n'
        Checkout(host, "acme/infra", tmp_path / "infra").push({"cluster.toml": settings, "services/pushed/service.toml": (
            f'[[service]]\nname = "pushed"\nruntime = "wasm"\nmodule = "{name}"\ndomain = "pushed.test"\n[service.deploy]\nmin_ready = "0s"\n')}, "first")
        (c.infra / "cluster.toml").write_text(settings)
        c.ctl("-C", str(c.infra), "deploy")
        git = wait_for(lambda: (s := c.api("GET", "/api/v1/git").json())["result"] in ("deployed", "failed") and s)
        assert git["result"] == "deployed", git
        assert c.get("pushed.test").text == "- /? -\n"
        # The registry is gone, and a new instance has the module.
        registry.process.terminate()
        registry.process.wait(10)
        c.ctl("scale", "pushed", "2")
        wait_for(lambda: sum(one["ready"] for one in c.instances("pushed")) == 2, message="a second instance that is ready")


@pytest.mark.long
def test_the_example_of_a_component_greets(tmp_path):
    command = ["cargo", "build", "-q", "--release", "--target", "wasm32-wasip2", "--target-dir", str(tmp_path)]
    done = subprocess.run(command, cwd=ROOT / "examples/wasm/rust-http", capture_output=True, text=True, check=False) if shutil.which("cargo") else None
    if not done or "wasm32-wasip2" in done.stderr:
        pytest.skip("no cargo with the target wasm32-wasip2")
    assert done.returncode == 0, done.stderr
    said = subprocess.run([str(BIN / "orcactl"), "wasm", "run", str(tmp_path / "wasm32-wasip2/release/hello.wasm"), "/?orca"], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, check=True)
    assert (said.stdout, said.stderr) == ("Status: 200\ncontent-type: text/plain\n\nHello, orca!\n", "greeted somebody\n")


@pytest.mark.parametrize("source", ["c/hello.c", pytest.param("rust/hello.rs", marks=pytest.mark.long)])
def test_the_examples_greet(source, tmp_path):
    out, path = tmp_path / "hello.wasm", ROOT / "examples/wasm" / source
    c = ["clang", "--target=wasm32-wasi", "--sysroot=/usr", "-O2", "-o", str(out), str(path)]
    done = subprocess.run(c if source.endswith(".c") else ["rustc", "--target", "wasm32-wasip1", "-O", "-o", str(out), str(path)],
                          capture_output=True, text=True, check=False) if shutil.which(c[0] if source.endswith(".c") else "rustc") else None
    if not source.endswith(".c") and (not done or done.returncode):
        pytest.skip("no rustc with the target wasm32-wasip1")
    assert done.returncode == 0, done.stderr
    said = subprocess.run([str(BIN / "orcactl"), "wasm", "run", str(out), "/?orca"], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=True)
    assert (said.stdout, said.stderr) == ("Content-Type: text/plain\n\nHello, orca!\n", "greeted somebody\n")


@pytest.mark.long
def test_a_damaged_module_fails_its_rollout_with_the_reason(shared, module):
    done = deploy(shared, module[:-2000], "damaged", check=False)
    assert done.returncode == 1 and "failed to compile the module" in done.stdout + done.stderr


@pytest.mark.sanitized
def test_schedules_events_and_messages_start_a_module(shared, module):
    folder = shared.infra / "modules"
    folder.mkdir(exist_ok=True)
    (folder / "worker.wasm").write_bytes(module)
    shared.deploy("work", """[[service]]
name = "worker"
runtime = "wasm"
module = "./modules/worker.wasm"
triggers = ["cron:* * * * * *", "event:service.scaled", "queue:orders"]
[service.deploy]
min_ready = "0s"
""", "worker")
    shared.ctl("queue", "push", "orders", "one")
    shared.ctl("queue", "push", "work/orders", "fail")
    shared.ctl("scale", "worker", "2")
    done = shared.ctl("queue", "push", "order", "x", check=False)
    assert done.returncode == 1 and 'no service has the trigger "queue:order"' in done.stderr
    lines = ["queue:orders attempt 1: one", "queue:orders attempt 3: fail", "cron:* * * * * * attempt 1: ", 'event:service.scaled attempt 1: {"time"']
    try:
        wait_for(lambda: all(line in shared.ctl("logs", "worker").stdout for line in lines), message=f"{lines} in the log")
    finally:
        print(shared.ctl("logs", "worker").stdout)  # pytest shows it after a failure
    wait_for(lambda: "orders" not in shared.ctl("queue", "list").stdout, message="taken messages are gone")
    lines = [line.split() for line in shared.api("GET", "/metrics").text.splitlines()]
    delivered, failed, seconds = (next(float(value) for name, *_, value in lines if name == f'orca_trigger_{what}_total{{project="work",service="worker"}}')
                                  for what in ("deliveries", "failures", "duration_seconds"))
    assert delivered >= 6 and failed >= 2 and 0 < seconds < delivered  # "fail" is taken at its third attempt
