#!/usr/bin/env python3
"""What points to a page or a source file finds it: the links of Markdown files, the index of docs/, pages that other files name, and source
files that Markdown names in backquotes."""
import fnmatch
import functools
import pathlib
import posixpath
import re
import subprocess
import sys
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
INDEX = "docs/README.md"
FENCE = re.compile(r"^ *```.*?^ *```", re.M | re.S)
CODE = re.compile(r"`([^`\n]+)`")
LINK = re.compile(r"\]\(([^)\s]+)(?: \"[^\"]*\")?\)")
PAGE = re.compile(r"(?<![\w/.-])docs/[\w/-]+\.(?:md|svg|png)\b(?:#[\w-]+)?")
SOURCE = re.compile(r"[\w*][\w*/.-]*\.(?:c|h|\[ch\]|py|ts|proto|mk)")
PLACEHOLDER = re.compile(r"\b[A-Z]{3,}\b(?!\.md)")

Fault = tuple[int, str]  # where in the text, and what


def git_files() -> set[str]:
    """Files that are not yet added count too, so that a new page is checked before its commit."""
    listed = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT, capture_output=True, text=True, check=True)
    return {name for name in listed.stdout.split("\0") if (ROOT / name).is_file()}


FILES = git_files()
PATHS = FILES | {str(folder) for name in FILES for folder in pathlib.PurePosixPath(name).parents}
TOP_FOLDERS = {name.split("/")[0] for name in FILES if "/" in name}


def read(name: str) -> str:
    return (ROOT / name).read_text(encoding="utf-8", errors="replace")


def blank(pattern: re.Pattern[str], text: str) -> str:
    """The text with spaces in place of the matches: all else keeps its offset."""
    return pattern.sub(lambda found: " " * len(found[0]), text)


@functools.cache
def anchors(page: str) -> set[str]:
    """As GitHub makes them of the headings; a repeated one gets -1, -2 and so on."""
    found: set[str] = set()
    for heading in re.findall(r"^#+ +(.*)", blank(FENCE, read(page)), re.M):
        anchor = first = re.sub(r"[^\w -]", "", LINK.sub("", heading).strip().lower()).replace(" ", "-")
        repeats = 0
        while anchor in found:
            repeats += 1
            anchor = f"{first}-{repeats}"
        found.add(anchor)
    return found


def links(page: str) -> Iterator[tuple[int, str]]:
    """The offset of each relative link, and its target from the root of the tree."""
    for link in LINK.finditer(blank(CODE, blank(FENCE, read(page)))):
        if not re.match(r"[a-z]+:", link[1]):
            path, mark, anchor = link[1].partition("#")
            yield link.start(), (posixpath.normpath(posixpath.join(posixpath.dirname(page), path)) if path else page) + mark + anchor


def check_target(at: int, target: str) -> Iterator[Fault]:
    path, _, anchor = target.partition("#")
    if path not in PATHS:
        yield at, f"{path} does not exist"
    elif anchor and path.endswith(".md") and anchor not in anchors(path):
        yield at, f"{path} has no heading #{anchor}"


def check_source_paths(page: str) -> Iterator[Fault]:
    """A path that begins with a folder of the top is from the root. The name of a source file may leave out the folders before it; in the README of
    a folder it is then one of that folder, of tests/ or of proto/. `*`, `[ch]` and a word in capitals are wildcards."""
    own_folder = "" if page.startswith("docs/") else posixpath.dirname(page)
    for code in CODE.finditer(blank(FENCE, read(page))):
        if "/" in code[1] and code[1].split("/")[0] in TOP_FOLDERS and " " not in code[1]:
            starts = ["", f"{own_folder}/"]
        elif SOURCE.fullmatch(code[1]):
            starts = [f"{own_folder}/", f"{own_folder}/*/", "tests/*/", "proto/"] if own_folder else ["*/"]
        else:
            continue
        patterns = [start + PLACEHOLDER.sub("*", code[1].rstrip("/")) for start in starts]
        if PATHS.isdisjoint(patterns) and not any(fnmatch.filter(PATHS, pattern) for pattern in patterns):
            yield code.start(), f"`{code[1]}` is not in the tree"


def check_file(name: str) -> Iterator[Fault]:
    if name.endswith(".md"):
        for at, target in links(name):
            yield from check_target(at, target)
        yield from check_source_paths(name)
    elif "docs/" in (text := read(name)):
        for page in PAGE.finditer(text):
            yield from check_target(page.start(), page[0])


def main() -> int:
    faults = []
    for name in sorted(FILES):
        if not name.startswith("tests/fuzz/corpus/"):
            for at, what in check_file(name):
                line = read(name).count("\n", 0, at) + 1
                faults.append(f"{name}:{line}: {what}")
    indexed = {INDEX} | {target.partition("#")[0] for _, target in links(INDEX)}
    faults += [f"{INDEX}: has no link to {page}" for page in sorted(fnmatch.filter(FILES - indexed, "docs/*.md"))]
    for fault in faults:
        print(fault)
    return 1 if faults else 0


sys.exit(main())
