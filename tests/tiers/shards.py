"""The shards of tests/tiers/shards.toml, and which of them a test belongs to."""
import dataclasses
import fnmatch
import pathlib
import shlex
import tomllib
from typing import Any

DEFINITION = pathlib.Path(__file__).with_name("shards.toml")
KEYS = {"run", "env", "parts", "slices", "release_only", "minutes"}
BUDGET_MINUTES = 20


@dataclasses.dataclass(frozen=True)
class Shard:
    name: str
    arguments: list[str]  # of tests/run
    env: dict[str, str]
    release_only: bool
    minutes: int  # the budget
    patterns: list[str] = dataclasses.field(default_factory=lambda: ["*"])
    earlier_patterns: list[str] = dataclasses.field(default_factory=list)  # of the parts that take precedence

    def has(self, test: str) -> bool:
        """test: pytest's id, without the directory of its suite."""
        return matches(test, self.patterns) and not matches(test, self.earlier_patterns)


def matches(text: str, patterns: list[str]) -> bool:
    return any(fnmatch.fnmatchcase(text, pattern) for pattern in patterns)


def _parts(whole: Shard, parts: dict[str, list[str]]) -> list[Shard]:
    if list(parts.values())[-1:] != [["*"]]:
        raise ValueError(f'[{whole.name}.parts] could leave tests out: end it with a part whose patterns are ["*"]')

    shards = []
    earlier: list[str] = []
    for part, patterns in parts.items():
        name = f"{whole.name}-{part}"
        shards.append(dataclasses.replace(whole, name=name, env={**whole.env, "ORCA_TEST_SHARD": name}, patterns=patterns, earlier_patterns=earlier))
        earlier = earlier + patterns
    return shards


def _slices(whole: Shard, count: int) -> list[Shard]:
    return [dataclasses.replace(whole, name=f"{whole.name}-{n}", env={**whole.env, "ORCA_TEST_SLICE": f"{n}/{count}"}) for n in range(1, count + 1)]


def _divide(name: str, table: dict[str, Any]) -> list[Shard]:
    if "run" not in table or set(table) - KEYS or {"parts", "slices"} <= set(table):
        raise ValueError(f"[{name}] has the keys {', '.join(table)}: set run, and optionally env, release_only, minutes and either parts or slices")

    whole = Shard(name, shlex.split(table["run"]), table.get("env", {}), table.get("release_only", False), table.get("minutes", BUDGET_MINUTES))
    if "parts" in table:
        return _parts(whole, table["parts"])
    if "slices" in table:
        return _slices(whole, table["slices"])
    return [whole]


def parse(text: str) -> list[Shard]:
    return [shard for name, table in tomllib.loads(text).items() for shard in _divide(name, table)]


def load() -> list[Shard]:
    return parse(DEFINITION.read_text())
