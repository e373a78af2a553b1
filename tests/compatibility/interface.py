#!/usr/bin/env -S sh -c 'exec "$(dirname "$0")/../python" -B "$0" "$@"'
"""Checks that the released interface still exists, or adds a release to the list of it.

released.txt has one item per line, a tab, and the first release that had the item. Never delete a line. If an item is gone for a good reason,
add it to exceptions.txt with a tab and the reason."""
import argparse
import pathlib
import shutil
import subprocess
import sys

from extract import interface_of

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
RELEASED = HERE / "released.txt"
EXCEPTIONS = HERE / "exceptions.txt"

# Early releases have no program that prints the document. This one replaces the API server's main().
OPENAPI_PRINTER = """#include <jansson.h>
json_t *api_openapi(void);
int main(void) { return json_dumpf(api_openapi(), stdout, 0) < 0; }
"""
FAST_BUILD = "CFLAGS=$(STD) -O0 -w -ffunction-sections -fdata-sections"  # before C23, the default standard applies


def read_list(path: pathlib.Path) -> dict[str, str]:
    entries = {}

    for number, line in enumerate(path.read_text().splitlines(), 1):
        item, _, value = line.partition("\t")
        if not item or not value:
            sys.exit(f"{path}:{number}: expected two columns, separated by a tab")
        entries[item] = value

    return entries


def find_faults(released: dict[str, str], exceptions: dict[str, str], current: set[str]) -> list[str]:
    missing = released.keys() - current
    unexplained = {item for item in missing - exceptions.keys() if item.partition(": ")[0] not in exceptions}  # a field's exception covers its type
    faults = [f"`{item}` was released in {released[item]} and is missing: restore it" for item in sorted(unexplained)]
    faults += [f"`{item}` is not a missing released item: remove it from {EXCEPTIONS.name}" for item in sorted(exceptions.keys() - missing)]
    return faults


def check(build: pathlib.Path) -> int:
    released = read_list(RELEASED)
    faults = find_faults(released, read_list(EXCEPTIONS), interface_of(ROOT, build.resolve()))

    for fault in faults:
        print(f"compatibility: {fault}", file=sys.stderr)
    print(f"compatibility: {len(released)} released items, {len(faults)} faults")
    return 1 if faults else 0


def interface_of_release(commit: str) -> set[str]:
    sys.path.insert(0, str(ROOT / "tests/lib"))
    import earlier_release  # imports pytest, which the check does not need

    source = ROOT / "build/releases" / commit / "interface"
    earlier_release.unpack(commit, source)
    (source / "orca-apiserver/main.c").write_text(OPENAPI_PRINTER)
    earlier_release.make(source, FAST_BUILD, "build/bin/orcactl", "build/bin/orca-apiserver", "build/tests/spec-reference")

    with open(source / "build/openapi.json", "wb") as document:
        subprocess.run([source / "build/bin/orca-apiserver"], stdout=document, timeout=30, check=True)

    items = interface_of(source, source / "build")
    shutil.rmtree(source)
    return items


def add(commit: str) -> int:
    name = subprocess.run(["git", "rev-parse", "--verify", "--short=8", f"{commit}^{{commit}}"], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    if name.returncode:
        sys.exit(f"this clone has no commit {commit}: if it is shallow, run `git fetch --unshallow`")

    release = name.stdout.strip()
    known = read_list(RELEASED)
    released = dict.fromkeys(interface_of_release(release), release) | known

    RELEASED.write_text("".join(f"{item}\t{released[item]}\n" for item in sorted(released)))
    print(f"{release} adds {len(released) - len(known)} items")
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("check", help="compare a build with the list").add_argument("build", type=pathlib.Path)
    commands.add_parser("add", help="build a release and add its new items; add the oldest release first").add_argument("commit")
    arguments = parser.parse_args()

    return check(arguments.build) if arguments.command == "check" else add(arguments.commit)


if __name__ == "__main__":
    sys.exit(main())
