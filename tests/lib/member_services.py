"""A service with members, for their tests. Each serves /data by HTTP, is ready unless /data/sick exists, and notes an orderly end."""
import json
from typing import Any

PROGRAMS = ("sh", "cat", "sleep", "httpd", "wget", "test", "touch", "rm", "hostname", "nslookup", "ls", "nc", "timeout")
SCRIPT = ("trap 'echo $ORCA_MEMBER >/data/stopped; exit 0' TERM; echo started $ORCA_MEMBER_NAME; test -e /data/name || hostname >/data/name; "
          "httpd -p 8080 -h /data; while sleep 0.1; do :; done")


def members(image: str, count: int = 3, name: str = "db", more: str = "", ready: str = "test ! -e /data/sick") -> str:
    return f"""[[service]]
name = "{name}"
image = "{image}"
identity = true
replicas = {count}
command = ["sh", "-c", {json.dumps(SCRIPT)}]
volumes = ["data:/data"]
deploy = {{ min_ready = "0s" }}
readiness = {{ exec = ["sh", "-c", {json.dumps(ready)}], interval_secs = 1, failure_threshold = 1 }}
{more}
"""


def by_member(instances: list[dict[str, Any]]) -> dict[int, dict[str, Any]]:
    """The newest instance of each."""
    return {one["member"]: one for one in instances}
