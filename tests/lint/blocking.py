#!/usr/bin/env python3
"""The agent's event loop never waits for a process, sleeps, walks a directory tree or syncs a disk, except as ALLOWED says.

`blocking.py BUILD_DIR`, after a build. Each function has a section of its own, so the objects' relocations are the graph of calls and callbacks."""
import collections
import pathlib
import re
import subprocess
import sys

ARCHIVES = ("orca-agent.a", "libcommon.a")
ENTRY = "agent_open"  # every callback of the loop is registered from here
BLOCKING = {"wait", "waitpid", "waitid", "system", "popen", "poll", "ppoll", "select", "sleep", "usleep", "nanosleep", "clock_nanosleep", "getaddrinfo", "nftw",
            "fts_open", "fsync", "fdatasync", "syncfs", "sync", "flock", "pthread_join", "subprocess_wait", "file_write", "file_tree_open"}
DURABLE = "a small record of a rare event, which must be on disk before the next step"
# (caller's source, callee): why it may.
ALLOWED = {
    ("subprocess", "waitpid"): "the process has ended, or was just killed",
    ("proxy_check", "poll"): "without a timeout",
    ("background_file", "file_write"): "on its own thread",
    ("background_file", "pthread_join"): "the thread has ended, or the loop has",
    ("log_store", "fsync"): "on the log worker's thread",
    ("log_worker", "pthread_join"): "the thread has ended, or the loop has",
    ("daemon", "flock"): "with LOCK_NB",
    ("seed_sync", "flock"): "with LOCK_NB",
    ("file", "fsync"): "only for file_write(), whose callers are checked",
    ("asset_room", "file_tree_open"): "adds up the sizes of the assets, each of which is one file",
    ("backup_journal", "file_write"): DURABLE,
    ("ledger", "file_write"): DURABLE,
    ("masters", "file_write"): DURABLE,
    ("package_order", "file_write"): DURABLE,
    ("volume_copy", "fsync"): DURABLE,
    ("volume_seed", "file_write"): DURABLE,
    ("wireguard", "file_write"): DURABLE,
}
SECTION = re.compile(r"\.(?:text|data|rodata)(?:\.(?:rel|ro|local|unlikely|hot|startup))*\.(.+)")

Node = tuple[str, str]  # an object file and a function or variable in it


def output(*command: str) -> list[str]:
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()


def name_of(symbol: str) -> str:
    """A static symbol is referred to by its section."""
    symbol = re.sub(r"[-+]0x[0-9a-f]+$", "", symbol)
    section = SECTION.fullmatch(symbol)
    return re.sub(r"^__(\w+)_chk$", r"\1", section[1] if section else symbol)


def read_graph(archives: list[str]) -> tuple[dict[Node, set[str]], dict[str, str]]:
    """Returns what each node refers to, and the object of each global symbol."""
    references: dict[Node, set[str]] = collections.defaultdict(set)
    source = name = ""
    for line in output("objdump", "--reloc", *archives):
        if ".o:" in line and "file format" in line:
            source = line.split(".o:")[0]
        elif line.startswith("RELOCATION RECORDS FOR ["):
            name = name_of(line[line.index("[") + 1:line.rindex("]")])
        elif " R_" in line and not name.startswith("."):
            references[source, name].add(name_of(line.split()[-1]))

    exported = {}
    for line in output("nm", "--print-file-name", "--defined-only", "--extern-only", *archives):
        if found := re.search(r":([^:]+)\.o:\w+ \w (\S+)$", line):
            exported[found[2]] = found[1]
    return references, exported


def main() -> int:
    references, exported = read_graph([str(pathlib.Path(sys.argv[1]) / archive) for archive in ARCHIVES])
    start = (exported[ENTRY], ENTRY)
    paths = {start: ENTRY}
    queue = collections.deque([start])
    used, faults = set(), []

    while queue:
        node = queue.popleft()
        for name in sorted(references[node]):
            callee = (node[0] if (node[0], name) in references else exported.get(name, ""), name)
            if name in BLOCKING and callee[0] != node[0]:
                used.add((node[0], name))
                if (node[0], name) not in ALLOWED:
                    faults.append(f"{node[0]}.c blocks the agent's loop: {paths[node]} -> {name}")
            elif callee not in paths:
                paths[callee] = f"{paths[node]} -> {name}"
                queue.append(callee)

    faults += [f"{source}.c no longer calls {name}: remove it from tests/lint/blocking.py" for source, name in ALLOWED.keys() - used]
    print("\n".join(faults))
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
