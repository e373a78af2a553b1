"""A service that keeps a file in a volume, for tests of what happens to volumes."""
import json
import os
from typing import Any

from orca import Cluster, busybox_image, docker, wait_for

IMAGE = f"orca-test/volume-user-{os.getpid()}:1"


def make_image() -> None:
    busybox_image(IMAGE, "sh", "cat", "sleep")


def remove_image() -> None:
    docker("rmi", "-f", IMAGE, check=False)


def service(name: str = "db", more: str = 'volumes = ["data:/data"]') -> str:
    return f'[[service]]\nname = "{name}"\nimage = "{IMAGE}"\nstop_grace = "0s"\ndeploy = {{ min_ready = "0s" }}\n{more}\n'


def ready_nodes(c: Cluster, name: str = "db") -> list[str]:
    return sorted(i["node"] for i in c.instances(name) if i["ready"])


def runs_on(c: Cluster, node: str, name: str = "db") -> None:
    wait_for(lambda: ready_nodes(c, name) == [node], 60, message=f"{name} runs on {node}")


def shell(c: Cluster, script: str, name: str = "shop/db") -> str:
    return str(c.ctl("exec", name, "--", "sh", "-c", script).stdout.strip())


def write(c: Cluster, text: str, name: str = "shop/db") -> None:
    shell(c, f"echo {text} >/data/file", name)


def read(c: Cluster, name: str = "shop/db") -> str:
    """The file's text; "" in an empty volume."""
    return shell(c, "cat /data/file 2>/dev/null || true", name)


def inspect(c: Cluster, volume: str = "shop/data") -> dict[str, Any]:
    answer: dict[str, Any] = json.loads(c.ctl("volume", "inspect", volume, "-o", "json").stdout)
    return answer


def deploy_on(c: Cluster, node: str, text: str, project: str = "shop") -> None:
    """Deploys while all other nodes are drained."""
    others = [n["name"] for n in c.api("GET", "/api/v1/nodes").json()["nodes"] if n["name"] != node]
    for other in others:
        c.api("POST", f"/api/v1/cluster/nodes/{other}/drain")
    c.deploy(project, text)
    for other in others:
        c.api("POST", f"/api/v1/cluster/nodes/{other}/undrain")


# ---- members: each serves /data by HTTP, is ready unless /data/sick exists, and notes an orderly end

MEMBER_PROGRAMS = ("sh", "cat", "sleep", "httpd", "wget", "test", "touch", "rm", "hostname", "nslookup", "ls", "nc", "timeout")
MEMBER_SCRIPT = ("trap 'echo $ORCA_MEMBER >/data/stopped; exit 0' TERM; echo started $ORCA_MEMBER_NAME; test -e /data/name || hostname >/data/name; "
                 "httpd -p 8080 -h /data; while sleep 0.1; do :; done")


def members(image: str, count: int = 3, name: str = "db", more: str = "", ready: str = "test ! -e /data/sick") -> str:
    return f"""[[service]]
name = "{name}"
image = "{image}"
identity = true
replicas = {count}
command = ["sh", "-c", {json.dumps(MEMBER_SCRIPT)}]
volumes = ["data:/data"]
deploy = {{ min_ready = "0s" }}
readiness = {{ exec = ["sh", "-c", {json.dumps(ready)}], interval_secs = 1, failure_threshold = 1 }}
{more}
"""


def by_member(instances: list[dict[str, Any]]) -> dict[int, dict[str, Any]]:
    """The newest instance of each."""
    return {one["member"]: one for one in instances}
