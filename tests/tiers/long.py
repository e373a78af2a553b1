"""`make test-long`: runs the shards that have not passed on this tree, and reports the state of all shards.

Results are kept in build/test-long, with each shard's output. A tree with uncommitted changes runs every selected shard and records nothing."""
import argparse
import os
import pathlib
import signal
import subprocess
import sys
import time

import results
from results import LOCAL, ROOT, Result, Tree, applies, current_tree, has_passed
from shards import Shard, load, matches

TIMEOUT_BUDGETS = 3  # a shard's first run may also build images and earlier releases
CLEANUP_SECONDS = 180


def describe_run(shard: Shard, passed: bool, seconds: int) -> str:
    text = f"{'passed' if passed else 'FAILED'} in {seconds // 60}:{seconds % 60:02}"
    if seconds > shard.minutes * 60:
        return f"{text}, over the budget of {shard.minutes} minutes"
    return text


def describe(shard: Shard, result: Result | None, tree: Tree | None) -> str:
    if result is None:
        return "not run"

    text = describe_run(shard, result.passed, result.seconds) if applies(result, tree) else "not run"
    if has_passed(result, tree) or not result.last_passed:
        return text
    return f"{text}; last passed at {result.last_passed}"


def stop(process: subprocess.Popen[bytes]) -> None:
    """Tests remove their containers on SIGTERM."""
    os.killpg(process.pid, signal.SIGTERM)
    try:
        process.wait(CLEANUP_SECONDS)
    except subprocess.TimeoutExpired:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait(CLEANUP_SECONDS)


def execute(shard: Shard, log: pathlib.Path) -> bool:
    # The caller's options could narrow a shard, or point it at other programs.
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("ORCA_", "PYTEST_", "MAKEFLAGS"))}
    env = inherited | shard.env | {"ORCA_TEST_LOGS": str(LOCAL / shard.name), "ORCA_TEST_REQUIRE_HISTORY": "1"}
    with log.open("w") as output:
        process = subprocess.Popen([ROOT / "tests/run", *shard.arguments], env=env, stdin=subprocess.DEVNULL, stdout=output,
                                   stderr=subprocess.STDOUT, start_new_session=True)

    try:
        return process.wait(TIMEOUT_BUDGETS * shard.minutes * 60) == 0
    except subprocess.TimeoutExpired:
        print(f"{shard.name}: timeout after {TIMEOUT_BUDGETS * shard.minutes} minutes")
        return False
    finally:
        if process.poll() is None:
            stop(process)


def run(shard: Shard) -> bool:
    tree = current_tree()  # results may have been saved and committed since the previous shard
    log = LOCAL / f"{shard.name}.log"
    print(f"{shard.name}: running, with output in {log.relative_to(ROOT)}", flush=True)
    began = time.monotonic()
    passed = execute(shard, log)
    seconds = round(time.monotonic() - began)

    summary = log.read_text(errors="replace").splitlines()[-(1 if passed else 12):]
    print(f"{shard.name}: {describe_run(shard, passed, seconds)}", *summary, sep="\n    ", flush=True)

    if tree and current_tree() == tree:
        results.write(shard.name, results.after_run(results.read(shard.name, tree), tree, passed, seconds))
    else:
        print(f"{shard.name}: not recorded, because the tree has uncommitted changes or changed during the run")
    return passed


def report(shards: list[Shard], tree: Tree | None) -> bool:
    """True if all shards have passed with the tree's files."""
    latest = [results.read(shard.name, tree) for shard in shards]
    width = max(len(shard.name) for shard in shards)
    for shard, result in zip(shards, latest):
        print(f"{shard.name:{width}}  {describe(shard, result, tree)}")

    passed = sum(has_passed(result, tree) for result in latest)
    print(f"{passed} of {len(shards)} shards have passed at {tree.version if tree else 'this tree, which has uncommitted changes'}")
    return passed == len(shards)


def save(tree: Tree | None) -> int:
    if tree is None:
        print("cannot save results, because the tree has uncommitted changes: commit or revert them, then retry", file=sys.stderr)
        return 1

    count = results.save((shard.name for shard in load()), tree)
    print(f"saved the results of {count} shards: commit {results.SAVED.relative_to(ROOT)}")
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--status", action="store_true", help="only report; exit with 0 if all shards have passed on this tree")
    parser.add_argument("--save", action="store_true", help="only copy the results to a tracked file, for other machines")
    parser.add_argument("--release", action="store_true", help="include the shards that only a release requires")
    parser.add_argument("--again", action="store_true", help="also run the shards that have passed")
    parser.add_argument("patterns", nargs="*", default=["*"], help="names of shards, with * as a wildcard")
    options = parser.parse_args()

    shards = [shard for shard in load() if options.release or not shard.release_only]
    tree = current_tree()
    if options.save:
        return save(tree)
    if options.status:
        return 0 if report(shards, tree) else 1

    for pattern in options.patterns:
        if not any(matches(shard.name, [pattern]) for shard in shards):
            parser.error(f"no shard matches {pattern}: list the shards with `make test-long-status`")

    LOCAL.mkdir(parents=True, exist_ok=True)
    selected = [shard for shard in shards if matches(shard.name, options.patterns)]
    pending = [shard for shard in selected if options.again or not has_passed(results.read(shard.name, tree), tree)]
    failed = sum(not run(shard) for shard in pending)

    report(shards, current_tree())
    print(f"{len(selected) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    for signal_number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(signal_number, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit("interrupted: run the same command again to resume")
