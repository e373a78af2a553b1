"""The company's servers, what it expects of its applications, and the actions that several steps share."""
import concurrent.futures
import dataclasses
import hashlib
import hmac
import json
import pathlib
import re
import secrets
import time
from typing import Callable, Iterable

from accounts.totp import TotpApp
from machines import DEBS, version_of
from orca import wait_for
from servers.git_host import git
from servers.package_repo import rebuild
from year import images
from year.checks import Violation
from year.ledger import STATEFUL, Ledger, Window
from year.office import Office
from year.server import Server

WEBHOOK_SECRET = "the-secret-of-the-git-host"


@dataclasses.dataclass
class Colleague:
    name: str
    token: str
    app: TotpApp
    cookie: str = ""
    recovery_codes: list[str] = dataclasses.field(default_factory=list)
    employed: bool = True


@dataclasses.dataclass
class State:
    """Everything that a later run needs to continue on the same servers."""
    servers: list[Server] = dataclasses.field(default_factory=list)
    dns: list[Server] = dataclasses.field(default_factory=list)  # the servers that clients use
    gateway: str = ""
    ledger: Ledger = dataclasses.field(default_factory=Ledger)
    counters: dict[str, int] = dataclasses.field(default_factory=dict)

    release: str = ""  # of all the shop's processes
    help_version: str = ""  # the help site's release and commit
    api_key: str = ""
    greeting: str = ""
    theme: str = ""
    audited: str = ""  # the values above, at the last audit
    audited_at: float = 0
    changes: list[Window] = dataclasses.field(default_factory=list)  # the periods between two audits in which those values changed

    token: str = ""
    colleagues: list[Colleague] = dataclasses.field(default_factory=list)
    recovery_key: str = ""
    backed_up: dict[str, float] = dataclasses.field(default_factory=dict)  # by service: when its latest backup was requested

    def note_changes(self) -> None:
        values, now = repr((self.release, self.api_key, self.greeting, self.theme)), time.time()
        if values != self.audited:
            self.changes.append(Window(self.audited_at, now))
        self.audited, self.audited_at = values, now

    def employees(self) -> list[Colleague]:
        return [colleague for colleague in self.colleagues if colleague.employed]

    def next_name(self, prefix: str) -> str:
        self.counters[prefix] = self.counters.get(prefix, 0) + 1
        return f"{prefix}{self.counters[prefix]}"


def on_each(servers: Iterable[Server], action: Callable[[Server], object]) -> None:
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(action, servers))


def eventually(check: str, seconds: float, violations: Callable[[], list[str]]) -> None:
    """Waits until a check has no violations."""
    last: list[str] = []

    def passes() -> bool:
        last[:] = violations()
        return not last

    try:
        wait_for(passes, seconds, every=2)
    except Violation:
        raise
    except AssertionError as error:
        raise Violation(f"{check} (waited {seconds:.0f} s): " + "\n  ".join(last or [str(error)])) from None


def rent_servers(state: State, directory: pathlib.Path, count: int) -> list[Server]:
    """Bare servers. They have the base images for builds, because they cannot reach a registry."""
    def prepare(server: Server) -> None:
        server.load(images.PYTHON)
        server.load(images.DEBIAN)
        server.sh(f"docker tag {images.DEBIAN} debian:13 && sync -f /var/lib/docker")

    servers = [Server(state.next_name("n"), directory) for _ in range(count)]
    state.servers += servers
    for server in servers:  # in turn, because they take addresses from one network
        server.create()
    on_each(servers, prepare)
    return servers


class Company:
    def __init__(self, directory: pathlib.Path, state: State, office: Office) -> None:
        self.directory, self.state, self.office, self.ledger = directory, state, office, state.ledger
        self.run = office.run
        office.connect(state.servers)

    def new_servers(self, count: int) -> list[Server]:
        servers = rent_servers(self.state, self.directory, count)
        self.office.connect(self.state.servers)
        return servers

    def log_in(self, server: Server) -> None:
        ca_hash = re.findall(r"sha256:[0-9a-f]{64}", server.sh("orcactl keys show"))[0]
        login = f"orcactl --context company login {server.address} --ca-hash {ca_hash} --yes"
        eventually("the admin can log in", 60, lambda: [result.text for result in [self.office.attempt(login, stdin=self.state.token)] if result.code])

    def add_master(self, server: Server) -> None:
        self.run(f"orcactl node add --master root@{server.address} --yes")

    def cut_power(self, servers: Iterable[Server]) -> None:
        """The load balancer's health check notices at once."""
        victims = list(servers)
        self.state.dns[:] = [server for server in self.state.dns if server not in victims]
        on_each(victims, Server.lose_power)

    def discard(self, server: Server) -> None:
        server.destroy()
        self.state.servers.remove(server)

    def server_of(self, volume: str) -> Server:
        node = self.office.query(f"orcactl volume inspect {volume}")["node"]
        return next(server for server in self.state.servers if server.name == node)

    def commit(self, prefix: str = "release-", branch: str = "main", project: str = "shop") -> str:
        """Pushes a commit, and returns the name that its processes report."""
        checkout, release = self.office.directory / project, self.state.next_name(prefix)
        (checkout / "release").write_text(release)
        git("add", "--all", cwd=checkout)
        git("commit", "--quiet", "-m", release, cwd=checkout)
        git("push", "--quiet", "--force", "origin", f"HEAD:refs/heads/{branch}", cwd=checkout)
        return release

    def head(self, project: str) -> str:
        return str(git("rev-parse", "HEAD", cwd=self.office.directory / project))

    def commit_help(self) -> None:
        self.state.help_version = f"{self.commit(project='help')} {self.head('help')}"

    def deliver_webhook(self, server: Server, project: str = "shop") -> None:
        body = json.dumps({"repo": f"acme/{project}", "ref": "refs/heads/main", "sha": self.head(project), "run": secrets.token_hex(4)})
        signature = hmac.new(WEBHOOK_SECRET.encode(), body.encode(), hashlib.sha256).hexdigest()
        self.office.request(server, "POST", "webhooks/generic", {"X-Hub-Signature-256": f"sha256={signature}"}, body)

    def change_theme(self) -> None:
        """Edits the blog's .env file, without deploying it."""
        self.state.theme = self.state.next_name("theme-")
        (self.office.directory / "blog/.env").write_text(f"DB_PASSWORD=the-password-of-the-blog\nTHEME={self.state.theme}\n")

    def set_api_key(self) -> str:
        """Returns orcactl's output."""
        return self.run("orcactl secrets set API_KEY -p shop", stdin=self.state.api_key)

    def edit_greeting(self, server: Server) -> None:
        """Sends the requests of the web UI's form for variables, and follows the deploy."""
        headers = {"Authorization": f"Bearer {self.state.token}"}
        service = self.office.request(server, "GET", "services/web?project=shop", headers)
        service["spec"]["env"]["GREETING"] = self.state.greeting

        headers["If-Match"], body = service["etag"], json.dumps({"services": [service["spec"]]})
        self.office.request(server, "POST", "deploy?dry_run=true&edit=true", headers, body)
        deploy = self.office.request(server, "POST", "deploy?edit=true", headers, body).get("deploy")
        if deploy:  # absent if the variable already had this value
            self.run(f"orcactl deploys {deploy} --wait")

    def back_up(self) -> None:
        """Stands for the nightly schedule."""
        for service in (*(stream.service for stream in STATEFUL), "_/cluster"):
            self._back_up(service)

    def back_up_state(self) -> None:
        """Stands for the automatic backup that follows a change within 15 minutes."""
        self._back_up("_/cluster")

    def _back_up(self, service: str) -> None:
        requested = time.time()
        self.run(f"orcactl backup create {service}")
        self.state.backed_up[service] = requested

    def publish_orca(self) -> str:
        """Publishes this tree's packages with a higher version, installs orcactl from them, and returns that version."""
        version = version_of(DEBS).rpartition("-")[0] + self.state.next_name("-")
        rebuild(DEBS, self.directory / version, version)
        self.office.packages.publish(self.directory / version)
        self.office.install_orcactl(self.directory / version)
        return version
