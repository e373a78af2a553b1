"""Runs a simulated year, and ends with `N passed, N failed`."""
import argparse
import contextlib
import fcntl
import os
import pathlib
import pickle
import random
import shutil
import sys
import time
import traceback

from cleanup.interrupts import take_sigterm
from orca import ROOT
from systemd_node import Network
from year import accidents, daily, data_changes, founding  # noqa: F401  (importing registers the steps)
from year.audit import audit
from year.checks import Violation, clock
from year.clients import Clients
from year.company import Company, State, rent_servers
from year.office import Office
from year.plan import Entry, parse_entries, plan_year
from year.steps import STEPS

REPORTS = ("status", "doctor", "nodes", "ps", "volume list", "backup list", "operations list", "events")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/run year", description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--plan", action="store_true", help="print the seed's steps, and exit")
    parser.add_argument("--steps", nargs="*", metavar="STEP[:SEED]", help=f"run only these steps: {', '.join(sorted(STEPS))}")
    parser.add_argument("--keep", action="store_true", help="keep the servers afterward")
    parser.add_argument("--resume", action="store_true", help="continue on the kept servers")
    parser.add_argument("--directory", type=pathlib.Path, default=ROOT / "build/year", help="for disks, journals and the transcript")
    return parser.parse_args()


def load(directory: pathlib.Path) -> State:
    state, Network.name, Network.subnet, Network.used = pickle.loads((directory / "state").read_bytes())
    assert isinstance(state, State)
    return state


def save(directory: pathlib.Path, state: State) -> None:
    (directory / "state").write_bytes(pickle.dumps((state, Network.name, Network.subnet, Network.used)))


def remove_servers(directory: pathlib.Path, state: State) -> None:
    """Leaves only the logs."""
    for server in state.servers:
        server.destroy()

    (directory / "state").unlink(missing_ok=True)
    for path in directory.iterdir():
        if path.is_dir() and path.name != "journals":
            shutil.rmtree(path)


def fresh_state(directory: pathlib.Path) -> State:
    if (directory / "state").exists():
        remove_servers(directory, load(directory))
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir()
    return State()


def report_failure(company: Company, seed: int, where: str, error: Exception) -> None:
    print(f"FAILED seed {seed}, {where}: {error if isinstance(error, Violation) else traceback.format_exc()}", flush=True)
    for report in REPORTS:
        company.office.attempt(f"orcactl {report}", timeout=60)
    for server in company.state.servers:
        server.save_journal()
    print(f"The journals and commands.log are in {company.directory}")


def live(company: Company, seed: int, entries: list[Entry], resumed: bool) -> tuple[int, int]:
    """Returns the numbers of passed and failed steps. The year ends at the first failure."""
    passed, where = 0, "setup"
    try:
        if not resumed:
            founding.found(company)

        with Clients(company.ledger, company.state.dns, company.office.status) as clients:
            print(f"{clock(time.time())} {where}: {audit(company, clients)}", flush=True)
            for number, entry in enumerate(entries, 1):
                began, where = time.time(), f"step {number} of {len(entries)}, {entry}"
                company.office.log(f"==== {where}")
                STEPS[entry.step].action(company, random.Random(entry.seed))
                effect = audit(company, clients)
                print(f"{clock(time.time())} {where}: {effect} ({time.time() - began:.0f} s)", flush=True)
                passed += 1
    except Exception as error:
        report_failure(company, seed, where, error)
        return passed, 1
    return passed, 0


def main() -> int:
    options = parse_options()
    entries = plan_year(options.seed, {name: step.frequent for name, step in STEPS.items()})
    if options.steps is not None:
        entries = parse_entries(options.steps, options.seed)
    if unknown := [entry.step for entry in entries if entry.step not in STEPS]:
        sys.exit(f"unknown step {unknown[0]}: choose from {', '.join(sorted(STEPS))}")
    if options.plan:
        print(*entries, sep="\n")
        return 0

    take_sigterm()
    directory = options.directory.resolve()
    if options.resume and not (directory / "state").exists():
        sys.exit(f"{directory} has no kept servers: run with --keep first")
    if directory.exists() and os.listdir(directory) and not (directory / "commands.log").exists():
        sys.exit(f"{directory} has other files: specify a new directory")

    with contextlib.ExitStack() as stack:
        directory.parent.mkdir(parents=True, exist_ok=True)
        try:
            fcntl.flock(stack.enter_context(open(directory.with_suffix(".lock"), "wb")), fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit(f"another year is running in {directory}: specify a different --directory")

        state = load(directory) if options.resume else fresh_state(directory)
        stack.callback(save if options.keep else remove_servers, directory, state)
        (directory / "commands.log").touch()
        state.ledger.requests.clear()
        if not options.resume:
            founding.prepare_host(directory)
            state.gateway = rent_servers(state, directory, 3)[0].gateway()

        company = Company(directory, state, Office(directory, state.gateway, stack))
        passed, failed = live(company, options.seed, entries, options.resume)

    print(f"{passed} passed, {failed} failed")
    return failed


if __name__ == "__main__":
    sys.exit(main())
