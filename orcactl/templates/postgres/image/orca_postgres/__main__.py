"""orca-postgres COMMAND: `run` is the container's process; `orcactl db` and backups run the others in it."""
import json
import sys
import time
from typing import Any

from . import archive, member, patroni, recovery, settings
from .settings import MEMBER_PORT, Failure
from .tools import request, say


def disk_status(name: str) -> dict[str, Any]:
    code, free = request(name, MEMBER_PORT, "/free")
    if code != 200:  # it is down, or still runs an earlier image
        return {"free_bytes": None, "disk_problem": ""}
    return {"free_bytes": free, "disk_problem": request(name, MEMBER_PORT, "/disk")[1]}


def status() -> dict[str, Any]:
    code, cluster = patroni.call("/cluster", timeout=10)
    known = {one["name"]: one for one in cluster["members"]} if code == 200 else {}
    members = []
    for name in settings.load().names:
        one = known.get(name, {})
        code, problem = request(name, MEMBER_PORT, "/ready", timeout=5)
        role = {"leader": "primary", "quorum_standby": "synchronous replica", "replica": "replica"}.get(one.get("role", ""))
        members.append({"name": name, "role": role if code else None, "timeline": one.get("timeline"), "ready": code == 200,
                        "lag_bytes": one["lag"] if isinstance(one.get("lag"), int) and code else None, "problem": problem if code else "not responding"})
        members[-1] |= disk_status(name)
    primary = "".join(name for name, one in known.items() if one["role"] == "leader")
    return {"major": int(settings.variable("PG_MAJOR")), "members": members, "archive": archive_status(primary) if archive.is_wanted() else None}


def archive_status(primary: str) -> dict[str, Any]:
    try:
        backups = [{"name": one["label"], "type": one["type"], "size": one["info"]["size"],
                    "ended": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(one["timestamp"]["stop"] + 1))} for one in archive.backups()]
    except Failure as error:
        return {"problem": str(error), "backups": []}
    return {"problem": request(primary or "127.0.0.1", MEMBER_PORT, "/archive")[1], "backups": backups}


def back_up() -> None:
    made = archive.back_up()
    print(json.dumps({"name": made["label"], "size": made["info"]["size"], "added": made["info"]["repository"]["delta"]}))


def main(words: list[str]) -> int:
    if words[:1] in (["switchover"], ["backup"], ["prove"], ["flush"], ["apply-settings"], ["new-archive"]) and not patroni.is_primary():
        raise Failure("this member is not the primary")
    match words:
        case ["run"]:
            return member.run(settings.load())
        case ["pgbackrest-push", path]:
            return archive.push(path)
        case ["status"]:
            print(json.dumps(status()))
        case ["switchover", *candidate] if len(candidate) <= 1:
            patroni.switch_over(settings.load().name, "".join(candidate), 60)
        case ["backup"]:
            back_up()
        case ["prove"]:
            recovery.prove()
        case ["flush"]:
            archive.flush()
        case ["apply-settings"]:
            patroni.apply_settings(settings.load())
        case ["new-archive"]:
            archive.create()
        case ["accept"] if member.has_data():
            member.ACCEPTED.touch()
        case ["accept"]:
            raise Failure("this member has no data")
        case _:
            raise Failure("expected run, status, switchover [MEMBER], backup, prove, flush, apply-settings, new-archive or accept")
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except Failure as failure:
        say(str(failure))
        sys.exit(1)
