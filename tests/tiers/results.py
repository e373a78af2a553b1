"""The shards' results, and the files to which they apply.

A run writes its result to build/test-long. `save()` copies the results to a tracked file, so that other machines can continue from them."""
import dataclasses
import hashlib
import json
import pathlib
import subprocess
from collections.abc import Iterable

ROOT = pathlib.Path(__file__).resolve().parents[2]
LOCAL = ROOT / "build/test-long"
SAVED = pathlib.Path(__file__).resolve().with_name("results.json")


@dataclasses.dataclass(frozen=True)
class Tree:
    version: str
    digest: str  # of every tracked file except SAVED


@dataclasses.dataclass(frozen=True)
class Result:
    """A shard's latest run."""
    version: str
    passed: bool
    seconds: int
    last_passed: str | None  # the version
    digest: str = ""  # Tree.digest
    runs: int = 0  # with this digest; orders results without relying on the machines' clocks


def applies(result: Result, tree: Tree | None) -> bool:
    return tree is not None and result.digest == tree.digest


def has_passed(result: Result | None, tree: Tree | None) -> bool:
    return result is not None and result.passed and applies(result, tree)


def after_run(previous: Result | None, tree: Tree, passed: bool, seconds: int) -> Result:
    last_passed = previous.last_passed if previous else None
    earlier_runs = previous.runs if previous and applies(previous, tree) else 0
    return Result(tree.version, passed, seconds, tree.version if passed else last_passed, tree.digest, earlier_runs + 1)


def choose(candidates: Iterable[Result], tree: Tree | None) -> Result | None:
    """Prefers a result that applies to the tree, then the higher run count. If the counts are equal, a failure wins."""
    return max(candidates, key=lambda result: (applies(result, tree), result.runs, not result.passed), default=None)


def _output(*command: str | pathlib.Path) -> bytes:
    return subprocess.run(command, stdout=subprocess.PIPE, timeout=60, check=True).stdout


def current_tree() -> Tree | None:
    """None if no commit identifies the tree's files."""
    program = ROOT / "deploy/release/version"
    if subprocess.run([program, "--check-tree"], capture_output=True, timeout=60, check=False).returncode:
        return None

    version = _output(program).decode().strip()
    if not (ROOT / ".git").exists():  # a source archive
        return Tree(version, version)

    entries = _output("git", f"--git-dir={ROOT / '.git'}", "ls-tree", "-r", "--full-tree", "HEAD").splitlines(keepends=True)
    saved = f"\t{SAVED.relative_to(ROOT)}\n".encode()
    return Tree(version, hashlib.sha256(b"".join(entry for entry in entries if not entry.endswith(saved))).hexdigest())


def read(shard: str, tree: Tree | None) -> Result | None:
    local = LOCAL / f"{shard}.json"
    records = [json.loads(local.read_text())] if local.exists() else []

    saved = json.loads(SAVED.read_text()) if SAVED.exists() else {}
    if shard in saved:
        records.append(saved[shard])

    return choose((Result(**record) for record in records), tree)


def write(shard: str, result: Result) -> None:
    draft = LOCAL / f"{shard}.new"
    draft.write_text(json.dumps(dataclasses.asdict(result)) + "\n")
    draft.replace(LOCAL / f"{shard}.json")


def save(shards: Iterable[str], tree: Tree) -> int:
    """Replaces SAVED with the results that apply to the tree, and returns their number. One line per shard keeps merges simple."""
    found = {shard: read(shard, tree) for shard in shards}
    lines = [f'  "{shard}": {json.dumps(dataclasses.asdict(result))}' for shard, result in found.items() if result and applies(result, tree)]

    SAVED.write_text("{\n" + ",\n".join(lines) + "\n}\n")
    return len(lines)
