#!/usr/bin/env python3
"""Names that say nothing to somebody who sees only one line. Each has a plain one: what the function does, what the value is."""
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
VAGUE = """tell elder full_up flying landed tame let_go fate hopeless patient sched_where settle turn_away look may_say graveyard bury shaking upkeep
api_heads TOLD NEWS SENT keeper_try WORDS""".split()
VAGUE_NAME = re.compile(rf"\b(?:{'|'.join(VAGUE)})\b")
NOT_CODE = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"', re.S)


def main() -> int:
    files = subprocess.run(["git", "ls-files", "--cached", "--others", "--exclude-standard", "*.c", "*.h"], cwd=ROOT, capture_output=True, text=True, check=True).stdout.split()
    faults = []
    for f in files:
        if not (ROOT / f).exists():
            continue
        code = NOT_CODE.sub(lambda found: "\n" * found[0].count("\n"), (ROOT / f).read_text())
        for number, line in enumerate(code.splitlines(), 1):
            faults += [f"{f}:{number}: `{name}` is too vague for a name" for name in VAGUE_NAME.findall(line)]
    print("\n".join(faults))
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
