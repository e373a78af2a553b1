#!/usr/bin/env python3
"""Prints the C files that differ from those of a commit in more than their place and their includes: `changed.py COMMIT`.

A tree without that commit, such as a shallow clone, has only changed files."""
import io
import pathlib
import re
import subprocess
import sys
import tarfile

ROOT = pathlib.Path(__file__).resolve().parents[2]


def code(source: bytes) -> bytes:
    return re.sub(rb'^(#include ".*)?\n', b"", source, flags=re.M)


def code_at(commit: str) -> set[bytes]:
    archive = subprocess.run(["git", "archive", commit, "*.c"], cwd=ROOT, capture_output=True, check=False)
    if archive.returncode:
        print(f"changed.py: all files count as changed: {archive.stderr.decode().strip()}", file=sys.stderr)
        return set()
    with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as tar:
        return {code(file.read()) for member in tar if (file := tar.extractfile(member))}


def main() -> None:
    old = code_at(sys.argv[1])
    listed = subprocess.run(["git", "ls-files", "--cached", "--others", "--exclude-standard", "*.c"], cwd=ROOT, capture_output=True, text=True, check=True)
    for name in listed.stdout.split():
        if (ROOT / name).exists() and code((ROOT / name).read_bytes()) not in old:
            print(name)


main()
