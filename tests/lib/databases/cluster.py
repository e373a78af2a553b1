"""A PostgreSQL of `orcactl db create` on three masters, and writers that tell whether it has lost a row."""
import concurrent.futures
import json
import pathlib
import time
from typing import Any, NamedTuple, Optional

from docker_images.debian_image import debian_13_image
from machines import Machines
from orca import wait_for
from systemd_node import SystemdNode

CLUSTER = '[cluster]\nname = "test"\n[policy]\nallow_host_paths = ["/srv/acknowledged", "/mnt/archive", "/srv/own"]\n'
FILE = "/root/infra/services/shop/service.toml"
WRITER = """
[[service]]
name = "writer"
replicas = "per-node"
command = ["python3", "/writer.py"]
user = "0"
stop_grace = "0s"
deploy = { min_ready = "0s" }
mounts = ["services/shop/writer.py:/writer.py", { source = "/srv/acknowledged", target = "/acknowledged", read_only = false, shared = true }]
env = { PGPASSWORD = "${secrets.DB_PASSWORD}" }
build = { in_infra = true, context = "services/shop/db-image", args = { MAJOR = "17" } }
"""


class Row(NamedTuple):
    name: str
    node: str
    host: str
    timeline: int
    began: float
    ended: float


def prepare(nodes: list[SystemdNode]) -> None:
    """No image can be pulled here, so `debian:13` is made of Debian's packages."""
    image = debian_13_image()

    def load(node: SystemdNode) -> None:
        node.load(image)
        node.sh(f"docker tag {image} debian:13 && mkdir -p /srv/acknowledged")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(load, nodes))


def cut_power(node: SystemdNode) -> None:
    """Without the last packets that the host's kernel would send for its processes."""
    node.cut_network()
    node.cut_power()


class Databases:
    """Project `shop` in the infra directory of the first machine."""

    def __init__(self, nodes: list[SystemdNode]) -> None:
        self.nodes = {node.name: node for node in nodes}
        self.first = nodes[0]
        self.away: set[str] = set()  # nodes that commands can't be run on
        prepare(nodes)
        self.first.write("/root/infra/cluster.toml", CLUSTER)

    def ctl(self, words: str, check: bool = True, timeout: int = 900) -> str:
        node = next(node for name, node in self.nodes.items() if name not in self.away)
        return str(node.sh(f"orcactl -C /root/infra {words}", check=check, timeout=timeout))

    def create(self, name: str, options: str) -> None:
        self.ctl(f"db create postgres {name} -p shop {options}")
        self.ctl("secrets import -f /root/infra/services/shop/.env -p shop")

    def edit(self, old: str, new: str) -> None:
        text = self.first.sh(f"cat {FILE}")
        assert old in text, text
        self.first.write(FILE, text.replace(old, new) + "\n")

    def sql(self, statement: str, name: str = "db") -> str:
        return self.ctl(f'db shell shop/{name} -- -XqAt -v ON_ERROR_STOP=1 -c "{statement}"', timeout=120)

    def status(self, name: str = "db") -> Any:
        return json.loads(self.ctl(f"db status shop/{name} -o json", check=False, timeout=120) or "null")

    def primary(self, name: str = "db") -> Any:
        return next(one for one in self.status(name)["members"] if one["role"] == "primary")

    def wait_until_well(self, name: str = "db", seconds: int = 180) -> None:
        def is_well() -> bool:
            said[:] = [self.ctl(f"db status shop/{name} 2>&1; echo exit $?")]
            return (said[0].endswith("exit 0") and "  replica" not in said[0]
                    and all(one["ready"] for one in json.loads(self.ctl(f"inspect shop/{name} -o json"))["instances"]))
        said: list[str] = []
        try:
            wait_for(is_well, seconds, every=1)
        except AssertionError as error:
            raise AssertionError(f"{name} is not well after {seconds} s:\n{said[0]}\n{self.ctl(f'logs shop/{name} --tail 20', check=False)}") from error

    def start_writers(self) -> None:
        self.sql("create table rows (name text primary key)")
        self.first.write("/root/infra/services/shop/writer.py", pathlib.Path(__file__).with_name("writer.py").read_text())
        self.first.write(FILE, self.first.sh(f"cat {FILE}") + "\n" + WRITER)
        self.ctl("deploy shop/writer 2>&1")
        self.wait_for_writes(time.time())

    def rows(self, last: Optional[int] = None) -> list[Row]:
        """That were acknowledged to the nodes which are not away."""
        found = []
        for name in sorted(set(self.nodes) - self.away):
            for line in self.nodes[name].sh(f"tail -n {last or '+1'} /srv/acknowledged/rows", check=False).splitlines():
                row, host, timeline, began, ended = line.split()
                found.append(Row(row, name, host, int(timeline), float(began), float(ended)))
        return found

    def wait_for_writes(self, since: float, seconds: int = 120) -> None:
        """By the name `db`, from every node that is not away."""
        wait_for(lambda: {row.node for row in self.rows(50) if row.host == "db" and row.began > since} == set(self.nodes) - self.away, seconds, every=0.5,
                 message="every node's writer gets rows acknowledged")

    def longest_pause(self, since: float, but_on: Optional[str] = None) -> tuple[float, float]:
        """Its begin and its end, for the writer by `db` that has waited longest."""
        rows = [row for row in self.rows() if row.host == "db" and row.ended > since - 2]
        times = [sorted(row.ended for row in rows if row.node == node) for node in set(self.nodes) - self.away - {but_on}]
        return max((pair for ends in times for pair in zip(ends, ends[1:])), key=lambda pair: pair[1] - pair[0])

    def check_rows(self) -> None:
        rows = self.rows()
        lost = {row.name for row in rows} - set(self.sql("select name from rows").split())
        assert not lost, f"{len(lost)} acknowledged rows are lost: {[row for row in rows if row.name in lost][:5]}"
        first_of = {timeline: min(row.ended for row in rows if row.timeline == timeline) for timeline in {row.timeline for row in rows}}
        late = [row for row in rows if any(timeline > row.timeline and ended < row.began for timeline, ended in first_of.items())]
        assert not late, f"a former primary has acknowledged rows after its successor: {late[:5]}"


def three_members(machines: Machines, options: str = "", edits: Optional[dict[str, str]] = None) -> Databases:
    machines.add_masters()
    databases = Databases(machines.all)
    databases.create("db", f"--replicas 3 {options}")
    for old, new in (edits or {}).items():
        databases.edit(old, new)
    databases.ctl("deploy 2>&1")
    databases.wait_until_well()
    databases.start_writers()
    return databases
