"""The timelines in the archive, and the one that a restore follows.

A data rollback branches off from an earlier point, so the newest backup may lie on an abandoned branch. The history file of the new timeline records
when the rollback happened. A restore to a time follows the branch that was active at that time."""
import datetime
import json
import os
import re
from typing import Any, NamedTuple, Optional

from .settings import Failure
from .tools import run

ROLLBACK_REASON = "data rollback at "  # followed by the time


class History(NamedTuple):
    forks: dict[int, int]  # for each ancestor timeline, the LSN at which this branch leaves it
    rollback_time: Optional[float] = None  # if a rollback created this timeline


def parse_lsn(text: str) -> int:
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def parse_time(text: str) -> float:
    try:
        return datetime.datetime.fromisoformat(text).timestamp()
    except ValueError:
        raise Failure(f"invalid time {text!r}: use the form 2026-01-31 14:00:00+00") from None


def parse_history(text: str) -> History:
    entries = re.findall(r"(?m)^(\d+)\t(\S+)\t(.*)$", text)
    forks = {int(timeline): parse_lsn(lsn) for timeline, lsn, _ in entries}
    if entries and entries[-1][2].startswith(ROLLBACK_REASON):
        return History(forks, parse_time(entries[-1][2].removeprefix(ROLLBACK_REASON)))
    return History(forks)


def is_abandoned(segment: str, size: int, timeline: int, history: History) -> bool:
    """Whether `timeline` branched off before the end of an earlier timeline's segment, so that a recovery along it does not need the file."""
    segment_timeline = int(segment[:8], 16)
    end = (int(segment[8:16], 16) << 32) + (int(segment[16:24], 16) + 1) * size
    return segment_timeline < timeline and history.forks.get(segment_timeline, 0) < end


def mark_as_rollback(history: str, now: datetime.datetime) -> str:
    if parse_history(history).rollback_time:
        return history
    return history.rpartition("\t")[0] + f"\t{ROLLBACK_REASON}{now.isoformat()}\n"


def choose(histories: dict[int, History], backups: list[Any], time: float) -> tuple[int, str]:
    """Returns the timeline and the backup's label. `backups` is pgBackRest's list, oldest first."""
    def timeline_of(backup: Any) -> int:
        return int(backup["archive"]["stop"][:8], 16)

    later_rollbacks = [timeline for timeline, history in histories.items() if history.rollback_time and history.rollback_time > time]
    known = {1, *histories, *map(timeline_of, backups)}
    target = max(timeline for timeline in known if all(timeline < rollback for rollback in later_rollbacks))
    forks = histories.get(target, History({})).forks

    for backup in reversed(backups):
        is_ancestor = timeline_of(backup) == target or parse_lsn(backup["lsn"]["stop"]) <= forks.get(timeline_of(backup), -1)
        if is_ancestor and backup["timestamp"]["stop"] < time:
            return target, backup["label"]
    raise Failure("because of a data rollback, no backup leads to that time: choose a time after one of the backups in `orcactl db status`")


class Repository:
    def __init__(self, stanza: str) -> None:
        self._env = os.environ | {"PGBACKREST_STANZA": stanza}
        info = json.loads(self._pgbackrest("info", "--output=json"))[0]
        if info["status"]["code"] not in (0, 2):  # 2: no backup yet
            raise Failure(f"the archive can't be read: {' '.join(info['repo'][0]['status']['message'].split())[:400]}")

        self.backups: list[Any] = info["backup"]
        self._path = f"archive/{stanza}/{info['archive'][-1]['id']}"
        self._names = [name for name in self._pgbackrest("repo-ls", self._path).split() if re.match("[0-9A-F]{8}", name)]

    def _pgbackrest(self, *words: str) -> str:
        return run("pgbackrest", "--log-level-console=off", "--log-level-stderr=error", *words, env=self._env)

    def newest_timeline(self) -> int:
        """Also counts a timeline that has WAL but no history file."""
        return max((int(name[:8], 16) for name in self._names), default=1)

    def histories(self) -> dict[int, History]:
        return {int(name[:8], 16): parse_history(self._pgbackrest("repo-get", f"{self._path}/{name}")) for name in self._names if name.endswith(".history")}


def restore_options(stanza: str, moment: str) -> list[str]:
    """Returns options for `pgbackrest restore`. `moment` is a time, or "latest"."""
    repository = Repository(stanza)
    histories = repository.histories()
    if not any(history.rollback_time for history in histories.values()):
        return []

    timeline, label = choose(histories, repository.backups, float("inf") if moment == "latest" else parse_time(moment))
    return [f"--target-timeline={timeline}", f"--set={label}"]
