"""The company outside its cluster: the admin's workstation, the Git host and orca's package repository."""
import contextlib
import http.client
import json
import pathlib
import shlex
import shutil
import ssl
import subprocess
import time
from typing import Any, Iterator, NamedTuple, Sequence

from orca import Answer
from servers.git_host import GitHost
from servers.package_repo import PackageRepo
from workstation import Workstation
from year.checks import Violation, clock
from year.ledger import Status
from year.server import Server

GIT_PORT, PACKAGES_PORT = 18801, 18802  # on the gateway of the servers' own network


class Result(NamedTuple):
    code: int
    text: str


class Office:
    def __init__(self, directory: pathlib.Path, gateway: str, stack: contextlib.ExitStack) -> None:
        self.directory = directory / "workstation"
        self.directory.mkdir(exist_ok=True)
        self.transcript = directory / "commands.log"
        self.git = stack.enter_context(GitHost(gateway, GIT_PORT, directory / "git"))
        self.packages = stack.enter_context(PackageRepo(gateway, PACKAGES_PORT, directory / "packages"))
        self.env: dict[str, str] = {}

    def connect(self, servers: Sequence[Server]) -> None:
        """Gives the workstation SSH access to these servers."""
        shutil.rmtree(self.directory / "bin", ignore_errors=True)
        env = Workstation(self.directory, servers).env
        self.env = {**env, "PATH": f"{self.directory}/orcactl/usr/bin:{env['PATH']}", "ORCA_DIR": str(self.directory / "infra"),
                    "XDG_CACHE_HOME": str(self.directory / "cache")}

    def install_orcactl(self, packages: pathlib.Path) -> None:
        """Switches atomically, because the monitor runs orcactl all the time."""
        package, = packages.glob("orcactl_*.deb")
        subprocess.run(["dpkg-deb", "-x", package, packages / "files"], check=True, timeout=120)
        (packages / "link").symlink_to(packages / "files")
        (packages / "link").replace(self.directory / "orcactl")

    def log(self, text: str) -> None:
        with open(self.transcript, "a", encoding="utf-8") as file:
            print(clock(time.time()), text, file=file)

    @contextlib.contextmanager
    def start(self, command: str, where: str = ".") -> Iterator[subprocess.Popen[str]]:
        env = {name: value for name, value in self.env.items() if name != "ORCA_DIR" or where == "."}
        with subprocess.Popen(shlex.split(command), cwd=self.directory / where, env=env, text=True, errors="replace", stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
            try:
                yield process
            finally:
                process.kill()

    def attempt(self, command: str, where: str = ".", stdin: str = "", timeout: float = 1200, quiet: bool = False) -> Result:
        """`where` is a Compose project's directory. By default, commands use the infra directory."""
        if not quiet:
            self.log(f"$ {command}")

        with self.start(command, where) as process:
            try:
                text = process.communicate(stdin, timeout)[0]
            except subprocess.TimeoutExpired:
                process.kill()
                text = f"{process.communicate()[0]}\n(killed after {timeout} s)"

        if not quiet:
            self.log(f"exit code {process.returncode}\n{text}")
        return Result(process.returncode, text.strip())

    def run(self, command: str, where: str = ".", stdin: str = "") -> str:
        code, text = self.attempt(command, where, stdin)
        if code:
            raise Violation(f"commands succeed: `{command}` exited with {code}:\n{text[-3000:]}")
        return text

    def query(self, command: str) -> Any:
        """Raises JSONDecodeError, which wait_for() tolerates, if the cluster does not respond."""
        text = self.attempt(f"{command} -o json", timeout=60, quiet=True).text
        return json.JSONDecoder().raw_decode(text, max(text.find("{"), 0))[0]

    def status(self) -> Status:
        asked = time.time()
        summary = self.attempt("orcactl status", timeout=30, quiet=True).text.partition("\n")[0]
        return Status(asked, summary.startswith("Healthy"), summary)

    def exchange(self, server: Server, method: str, path: str, headers: dict[str, str], body: str | None = None) -> Answer:
        """Calls the REST API on a master."""
        trust = ssl.create_default_context(cadata=server.sh("cat /etc/orca/keys/ca.pem"))
        with contextlib.closing(http.client.HTTPSConnection(str(server.address), 6880, timeout=120, context=trust)) as connection:
            connection.request(method, f"/api/v1/{path}", body, {"Content-Type": "application/json", **headers})
            response = connection.getresponse()
            return Answer(response.status, dict(response.getheaders()), response.read())

    def request(self, server: Server, method: str, path: str, headers: dict[str, str], body: str | None = None) -> Any:
        response = self.exchange(server, method, path, headers, body)
        text = response.text
        self.log(f"{method} {path} on {server.name}: {response.status} {text[:600]}")
        if response.status >= 300:
            raise Violation(f"commands succeed: {method} {path} on {server.name} returned {response.status}: {text}")
        return json.loads(text)
