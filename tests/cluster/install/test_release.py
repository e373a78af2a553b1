"""`make release`, served by a local web server: the one-line install on bare servers, and the clients that need no packages."""
import contextlib
import http.cookiejar
import json
import os
import pathlib
import pty
import re
import shutil
import ssl
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterator
from typing import Any

import pytest
from orca import APP, ROOT, wait_for
from pypi_tools import run_python
from servers.package_repo import PackageRepo, rebuild
from systemd_node import BareServer, Network, SystemdNode, host_docker

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

BUSYBOX = "orca-test/release-busybox:1"
DAEMONS = ("store", "apiserver", "scheduler", "agent", "keeper", "proxy")
USER = 4321


def output(*command: Any, **options: Any) -> str:
    done = subprocess.run(command, capture_output=True, text=True, timeout=1500, check=False, **options)
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-2000:]
    return str(done.stdout).strip()


NATIVE = output("dpkg", "--print-architecture")
SOURCE_VERSION = output(ROOT / "deploy/release/version")
VERSION = f"{SOURCE_VERSION}-1"


def make_release(repo: PackageRepo, architecture: str) -> None:
    """An explicit VERSION permits uncommitted changes."""
    output("make", f"-j{os.cpu_count()}", "release", f"URL={repo.url}", f"RELEASE={repo.folder}/www", f"ARCH={architecture}", f"VERSION={SOURCE_VERSION}",
           "UNTESTED=1", cwd=ROOT, env=repo.env)


@pytest.fixture(scope="module")
def released() -> Iterator[PackageRepo]:
    with PackageRepo("127.0.0.1") as repo:
        make_release(repo, NATIVE)
        shutil.copytree(ROOT / "build/release-input", repo.folder / "built")
        yield repo


@contextlib.contextmanager
def new_server(system: str, released: PackageRepo) -> Iterator[tuple[BareServer, PackageRepo]]:
    with BareServer(system) as server, PackageRepo(f"{Network.subnet}.1") as repo:
        assert server.sh("command -v docker ip orcactl", check=False) == ""
        repo.release(released.folder / "built", VERSION)
        yield server, repo
        assert "linux-image" not in server.sh("grep ' install ' /var/log/dpkg.log")


def install(server: SystemdNode, repo: PackageRepo, arguments: str = "", status: int = 0, client: str = "") -> str:
    """As with sudo, only an ancestor of the script has SSH_CONNECTION."""
    line = f"curl -fsS {repo.url}/install.sh | env -u SSH_CONNECTION sh {arguments} 2>&1; exit $?"
    done = server.run("env", f"SSH_CONNECTION={client or repo.address} 50000 {server.address} 22", "sh", "-c", line, check=False, timeout=900)
    printed: str = done.stdout.decode()
    print(printed)
    assert done.returncode == status and (not status or "orca is running" not in printed)
    return printed


def link_in(printed: str) -> str:
    [link] = re.findall(r"https?://\S+/#login=\S+", printed)
    return str(link)


def follow(link: str, server: SystemdNode) -> None:
    """Does what a browser on another computer does. Like NAT, it connects to the server's own address, whichever host the link has."""
    origin, code = link.split("/#login=")
    base = f"https://{server.address}:6880"
    trust = ssl.create_default_context(cadata=server.sh("cat /etc/orca/keys/ca.pem"))
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=trust),
                                          urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))

    def request(method: str, path: str, **more: str) -> bytes:
        headers = {"Host": origin.removeprefix("https://"), "Origin": origin, "Orca-Page": "1", **more}
        return bytes(browser.open(urllib.request.Request(base + path, headers=headers, method=method), timeout=20).read())

    assert b"/web/main-" in request("GET", "/")
    request("POST", "/api/v1/session/by-link", **{"Orca-Link": code})
    assert [node["name"] for node in json.loads(request("GET", "/api/v1/nodes"))["nodes"]] == [server.name]


def write_project(directory: pathlib.Path, name: str) -> None:
    (directory / f"services/{name}").mkdir(parents=True)
    (directory / "cluster.toml").touch()
    (directory / f"services/{name}/service.toml").write_text(f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndomain = "{name}.test"\n')


def serves(server: BareServer, name: str) -> None:
    wait_for(lambda: server.sh(f"curl -s -o /dev/null -w '%{{http_code}}' -H 'Host: {name}.test' http://{server.address}/", check=False) == "200", 30)


def credentials(server: BareServer, printed: str) -> dict[str, str]:
    return {"ORCA_URL": f"https://{server.address}:6880", "ORCA_CA_HASH": re.findall("sha256:[0-9a-f]{64}", printed)[0],
            "ORCA_TOKEN": re.findall(r"orca_\w+", server.sh("orcactl token create --name client --role admin"))[0]}


def check_rerun(server: BareServer, repo: PackageRepo, released: PackageRepo, first: str, tmp_path: pathlib.Path) -> None:
    def state() -> Any:
        return [server.pid(daemon) for daemon in DAEMONS], server.containers(), server.sh("dpkg-query -W 'orca*'; cat /etc/orca/node.toml; orcactl token list -o json | grep -o '\"name\"'")

    rebuild(released.folder / "built" / NATIVE / "deb", tmp_path / "newer", "99-1")
    repo.publish(tmp_path / "newer")
    before = state()

    again = link_in(install(server, repo))
    assert again != link_in(first)
    follow(again, server)
    translated = link_in(install(server, repo, f"-s -- --public-address {Network.subnet}.251"))
    assert translated.startswith(f"https://{Network.subnet}.251:6880/")
    follow(translated, server)
    assert "keeps its version" in install(server, repo, "-s orca-master orca-worker orcactl")

    assert "already initialized" in server.sh(f"orcactl init --address {server.address} && systemctl enable --now orca-master.target")
    assert "orcactl node address 192.0.2.1" in server.sh("! orcactl init --address 192.0.2.1 2>&1")
    assert state() == before

    server.sh("systemctl stop orca-master.target orca-apiserver")
    assert "orca is stopped" in install(server, repo, status=1)
    assert server.pid("apiserver") == 0


def check_standalone(server: BareServer, repo: PackageRepo, variables: dict[str, str], tmp_path: pathlib.Path) -> None:
    """In a container that has only busybox, whose wget stands in for curl."""
    root = tmp_path / "busybox"
    for name in ("bin", "tmp", "work"):
        (root / name).mkdir(parents=True)
    shutil.copy("/bin/busybox", root / "bin")
    for applet in set(output("/bin/busybox", "--list").split()) - {"busybox"}:
        (root / "bin" / applet).symlink_to("busybox")
    (root / "bin/curl").write_text('#!/bin/sh\nexec wget -q -O "$3" "$4"\n')
    (root / "bin/curl").chmod(0o755)
    (root / "ca.pem").write_text(server.sh("cat /etc/orca/keys/ca.pem") + "\n")
    write_project(root / "work", "standalone")
    output("sh", "-c", f"tar -C {root} -c . | docker import - {BUSYBOX}")

    passed = [f"--env={name}" for name in variables]
    container = host_docker("run", "-d", "--network", Network.name, "-w", "/work", *passed, BUSYBOX, "sleep", "900", env={**os.environ, **variables})
    try:
        def sh(script: str) -> str:
            return output("docker", "exec", container, "sh", "-ec", f"exec 2>&1; {script}")

        assert "/usr/local/bin/orcactl" in sh(f"wget -q -O - {repo.url}/install.sh | sh -s orcactl")
        sh("orcactl deploy")
        serves(server, "standalone")
        assert "wordpress" in sh("orcactl template list")
        assert "requires `ssh`" in sh("! orcactl setup root@server.test --domain example.test --email ops@example.test")

        by_name = f"unset ORCA_CA_HASH; export ORCA_URL=https://{server.name}:6880"  # Docker's DNS server resolves the name
        assert "certificate" in sh(f"{by_name}; ! orcactl nodes")
        sh(f"{by_name}; mkdir -p /etc/pki/tls/certs; cp /ca.pem /etc/pki/tls/certs/ca-bundle.crt; orcactl nodes")  # Fedora's path
        assert "certificate" not in sh(f"echo secret | orcactl registry login {server.name}:6880 -u test || true")
        assert int(sh("grep -c BEGIN /usr/local/lib/orcactl/*/share/ca-certificates.crt")) > 100
        check_tui(["docker", "exec", "-it", "-e", "TERM=xterm-256color", container, "orcactl", "tui"], dict(os.environ), tmp_path)
    finally:
        host_docker("rm", "-f", container)
        host_docker("image", "rm", BUSYBOX)


def check_tui(command: list[str], environment: dict[str, str], directory: pathlib.Path) -> None:
    terminal, device = pty.openpty()
    output("stty", "rows", "30", "columns", "120", stdin=device)
    os.set_blocking(terminal, False)
    screen = bytearray()

    def shows(text: bytes) -> bool:
        with contextlib.suppress(BlockingIOError):
            screen.extend(os.read(terminal, 65536))
        return text in screen

    program = subprocess.Popen(command, stdin=device, stdout=device, stderr=device, env=environment, cwd=directory)
    try:
        wait_for(lambda: shows(b"standalone"), 60)
        screen.clear()
        os.write(terminal, b"h")  # starts a second orcactl
        wait_for(lambda: shows(b"Enter") and re.search(b"REV.*Enter", screen, re.S), 30)
        screen.clear()
        os.write(terminal, b"\n")
        wait_for(lambda: shows(b"standalone"), 30)
        os.write(terminal, b"q")
        assert program.wait(30) == 0
    finally:
        program.kill()
        os.close(terminal)
        os.close(device)


def check_wrapper(server: BareServer, repo: PackageRepo, variables: dict[str, str], home: pathlib.Path) -> None:
    """As an unprivileged user, installed as on macOS."""
    tools, project = home / "tools", home / "my project, 1"
    write_project(project, "wrapped")
    tools.mkdir()
    for name in "sh awk cat chmod curl cut dirname docker id mkdir mktemp mv rm shasum tr".split():
        (tools / name).symlink_to(str(shutil.which(name)))
    (tools / "uname").write_text("#!/bin/sh\necho Darwin\n")
    (tools / "uname").chmod(0o755)
    output("chown", "-hR", f"{USER}:{USER}", home)

    environment = {"HOME": str(home), "PATH": f"{home}/.local/bin:{tools}", "TERM": "xterm", **variables}
    as_user = [str(shutil.which("setpriv")), f"--reuid={USER}", f"--regid={USER}", f"--groups={os.stat('/run/docker.sock').st_gid}"]

    def sh(script: str) -> str:
        return output(*as_user, "sh", "-ec", f"exec 2>&1; {script}", env=environment, cwd=project / "services/wrapped")

    image = f"orcactl:{VERSION}-{NATIVE}"
    download = repo.folder / "www/archive" / VERSION / NATIVE / "orcactl-image.tar.gz"
    sh(f"curl -fsS {repo.url}/install.sh | sh -s orcactl")
    try:
        download.rename(home / "original")
        download.write_text("damaged")
        assert "wrong checksum" in sh("! orcactl nodes")
        (home / "original").rename(download)

        assert "Downloading" in sh("orcactl deploy")
        serves(server, "wrapped")
        assert sh("orcactl no-such-command >/dev/null 2>&1 || echo $?") == "2"
        assert "Downloading" not in sh(f'token=$ORCA_TOKEN hash=$ORCA_CA_HASH; unset {" ".join(variables)}; echo "$token" | orcactl login {server.address} --ca-hash "$hash"')
        sh("orcactl template add wordpress --domain blog.test")
        assert list(project.glob("services/wordpress/*")) and list(home.glob(".orca/tokens/*"))
        assert {path.lstat().st_uid for path in home.rglob("*")} == {USER}
        assert "git version" in host_docker("run", "--rm", "--entrypoint", "sh", image, "-ec", "ssh -V; tar --version; git --version")
        check_tui([*as_user, "orcactl", "tui"], environment, project)
    finally:
        host_docker("image", "rm", image, check=False)


def test_the_downloads_are_signed_and_described(released: PackageRepo) -> None:
    files = released.verify()
    assert set(re.findall(r"\$url/([\w./-]+\w)\b(?![/$])", (released.folder / "www/install.sh").read_text())) <= files

    source = released.folder / "www/archive" / VERSION / "orca-source.tar.gz"
    assert output("git", "rev-parse", "HEAD", cwd=ROOT) in output("tar", "-xOf", source, f"orca-{SOURCE_VERSION}/deploy/release/archived-commit")

    path = released.folder / "www/archive" / VERSION / NATIVE / "sbom.cdx.json"
    bill = json.loads(path.read_text())
    parts = {entry["ref"]: " ".join(entry["dependsOn"]) for entry in bill["dependencies"]}
    expected = {"orca-worker": "node-llhttp@", "orca-master": "pkg:npm/preact@", "orca-wasm": "wasmtime@", "orcactl": "libcurl4",
                "orcactl.tar.gz": "libc6@", "orcactl-image.tar.gz": "/git@", "orca.tar.gz": "libzmq5@"}
    assert all(part in parts[product] for product, part in expected.items()) and "eslint" not in parts["orca-master"]

    checksums = (released.folder / "www/SHA256SUMS").read_text()
    assert all(component["hashes"][0]["content"] in checksums for component in bill["components"] if component["type"] == "application")

    validation = ("from cyclonedx.schema import SchemaVersion; from cyclonedx.validation.json import JsonStrictValidator;"
                  f"error = JsonStrictValidator(SchemaVersion.V1_5).validate_str(open('{path}').read()); assert not error, error")
    done = run_python("cyclonedx-python-lib[json-validation]==11.14.0", "-c", validation)
    assert done.returncode == 0, done.stderr


def test_debian_12_behind_nat_after_failed_attempts(released: PackageRepo, tmp_path: pathlib.Path) -> None:
    with new_server("debian12", released) as (server, repo):
        server.sh(f"systemd-run --unit first-attempt sh -c 'curl -fsS {repo.url}/install.sh | sh'")
        wait_for(lambda: server.sh("grep -c 'status unpacked docker.io' /var/log/dpkg.log", check=False) not in ("", "0"), 600, every=0.2)
        server.sh("systemctl kill -s KILL first-attempt")

        server.sh("systemd-run --unit other-server systemd-socket-activate -l 80 true")
        assert "TCP port 80 is in use" in install(server, repo, status=1)
        server.sh("systemctl stop other-server && test ! -e /etc/orca/node.toml")

        server.sh("systemctl mask orca-master.target")
        server.write("/run/cloud-init/instance-data.json", json.dumps({"ds": {"meta-data": {"public-ipv4": f"{Network.subnet}.250"}}}, indent=1))
        install(server, repo, status=1, client="198.51.100.7")
        server.sh("systemctl unmask orca-master.target && test -e /etc/orca/node.toml")

        printed = install(server, repo)
        assert link_in(printed).startswith(f"https://{Network.subnet}.250:6880/")
        follow(link_in(printed), server)

        server.load()
        write_project(tmp_path / "infra", "shop")
        server.copy(tmp_path / "infra", "/root/infra")
        server.sh("orcactl -C /root/infra deploy")
        serves(server, "shop")
        check_rerun(server, repo, released, printed, tmp_path)


def test_debian_13_with_ufw_and_both_clients(released: PackageRepo, tmp_path: pathlib.Path) -> None:
    with new_server("debian13", released) as (server, repo):
        server.apt_install("ufw")
        server.sh("ufw --force enable")
        printed = install(server, repo)
        assert "Added a ufw rule" in printed and link_in(printed).startswith(f"https://{server.address}:6880/")
        follow(link_in(printed), server)

        for_servers, for_overlay = re.findall("ufw allow from SERVER_IP .*", printed)
        server.sh(f"{for_servers} && {for_overlay}".replace("SERVER_IP", f"{Network.subnet}.0/24"))
        server.load()
        variables = credentials(server, printed)
        check_standalone(server, repo, variables, tmp_path)
        with tempfile.TemporaryDirectory() as home:
            check_wrapper(server, repo, variables, pathlib.Path(home))
        check_rerun(server, repo, released, printed, tmp_path)


@pytest.mark.skipif(NATIVE != "amd64", reason="cross-compiles from x86-64")
def test_arm64_is_added_to_the_release(released: PackageRepo, tmp_path: pathlib.Path) -> None:
    output(ROOT / "deploy/local/deps", "emulation")
    make_release(released, "arm64")
    assert {f"pool/stable/orca-{name}_{VERSION}_{of}.deb" for name in ("master", "wasm") for of in ("amd64", "arm64")} <= released.verify()

    output("tar", "-C", tmp_path, "-xf", released.folder / "www/archive" / VERSION / "arm64/orcactl.tar.gz")
    bundle = tmp_path / "orcactl"
    orcactl = ("qemu-aarch64-static", bundle / "libexec/orcactl", "--library-path", bundle / "lib", bundle / "lib/orcactl")
    assert SOURCE_VERSION in output(*orcactl, "--version")
    assert "wordpress" in output(*orcactl, "template", "list")
