#!/usr/bin/env python3
"""The rules of the house, checked from the includes: no circle among headers or among the folders of a
daemon, no daemon including another's header, nothing in common/ beside common/spec including the model, no common/ including a daemon, generated
code only through proto/. And from the tree: its top level is the designed one, no folder has too many modules, and the apiserver's controllers are
in their table and apart from the rest, as are the agent's subsystems."""
import collections
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
ROOM = re.compile(r"orca-\w+/helpers/\w+(?=/)|orca-\w+(?=/)|orcactl(?=/)")  # the folder of one program
# Which conversations a library of common/ may speak: the bus its own frame, the store's client the store's.
COMMON_PROTO = {"common/bus": {"bus"}, "common/storec": {"store"}, "common/spec": {"model"}}
INCLUDE = re.compile(r'^\s*#\s*include\s+"([^"]+)"', re.M)
TOP_LEVEL = {"Makefile", "README.md", "CONTRIBUTING.md", "SECURITY.md", "LICENSE", "orca-apiserver", "orca-scheduler", "orca-agent", "orca-proxy", "orca-store", "orca-keeper",
             "orcactl", "common", "proto", "deploy", "tests", "docs", "examples"}
MODULES_MAX = 32
SOURCE = re.compile(r"(.*)\.(?:c|h|py|tsx?|js)")
API = "orca-apiserver/rest/api.h"
CONTROLLERS = "orca-apiserver/controllers/"
TABLE = CONTROLLERS + "table.h"
# The headers of controllers that others may include, and from where: for what is only in a controller's memory. orca-apiserver/README.md describes them.
HANDLERS = "orca-apiserver/handlers/"
INTERFACES = {
    "alerts/alerts.h": (HANDLERS,),
    "alerts/notifier.h": (CONTROLLERS + "notices/", CONTROLLERS + "heartbeat/"),
    "backups/backups.h": (HANDLERS,),
    "builds/builds.h": (HANDLERS, CONTROLLERS + "repositories/"),
    "git/infra_sync.h": (HANDLERS,),
    "history/recorder.h": (HANDLERS, CONTROLLERS + "alerts/"),
    "platforms/platforms.h": (CONTROLLERS + "pulls/",),
    "triggers/triggers.h": (HANDLERS,),
}
AGENT_WIRING = {f"orca-agent/{name}" for name in ("main.c", "agent.c", "agent.h", "subsystems.c", "subsystems.h", "master_rpc.c", "master_rpc.h")}


def room_of(path):
    room = ROOM.match(path)
    return room[0] if room else None


def folder_of(path):
    return path.rsplit("/", 1)[0]


def folder_circles(includes):
    """Circles among the folders of one program. Its top folder doesn't count: main.c includes them all, and they share the daemon's state."""
    graph = {}
    for f, targets in includes.items():
        for t in targets:
            if room_of(f) and room_of(f) == room_of(t) and len({folder_of(f), folder_of(t), room_of(f)}) == 3:
                graph.setdefault(folder_of(f), {}).setdefault(folder_of(t), f"{f} includes {t}")
    # A folder is clear once every folder it includes is clear; what remains is in a circle or depends on one.
    left = {folder: set(targets) for folder, targets in graph.items()}
    while clear := {folder for folder, targets in left.items() if not targets & left.keys()}:
        left = {folder: targets for folder, targets in left.items() if folder not in clear}
    return [f"circle of folders: {graph[folder][t]}" for folder, targets in left.items() for t in targets & left.keys()]


def listed(*options):
    files = subprocess.run(["git", "ls-files", "-z", *options], cwd=ROOT, capture_output=True, text=True, check=True).stdout.split("\0")
    return [f for f in files if f and (ROOT / f).exists()]


def top_level_faults():
    """Only what git tracks counts: a user's own files may lie beside it."""
    found = {f.split("/")[0] for f in listed("--cached") if not f.startswith(".")}
    return [f"{name}: is not part of the top level" for name in found - TOP_LEVEL] + [f"{name}: is missing from the top level" for name in TOP_LEVEL - found]


def crowded_folders(files):
    """A .c file and its header are one module. Data has other endings, and so does not count."""
    modules = {source[1] for f in files if not f.startswith("tests/fuzz/corpus/") and (source := SOURCE.fullmatch(f))}
    return [f"{folder}: has {count} modules, more than {MODULES_MAX}" for folder, count in collections.Counter(map(folder_of, modules)).items() if count > MODULES_MAX]


def controller_of(path):
    name, slash, _ = path.removeprefix(CONTROLLERS).partition("/")
    return name if slash and path.startswith(CONTROLLERS) else None


def way_to(target, start, includes, seen):
    """The chain of includes from start to target, or None."""
    if start == target:
        return [start]
    if start in seen:
        return None
    seen.add(start)
    return next(([start] + way for t in includes.get(start, []) if (way := way_to(target, t, includes, seen))), None)


def controller_faults(includes):
    folders = {controller_of(f) for f in includes} - {None}
    lines = set(re.findall(r"^ +X\((\w+)\)", (ROOT / TABLE).read_text(), re.M))
    faults = [f"{CONTROLLERS}{name}: has no line in {TABLE}" for name in folders - lines] + [f"{TABLE}: {name} has no folder" for name in lines - folders]
    faults += [f"{CONTROLLERS}{header}: is listed as an interface, and does not exist" for header in INTERFACES if CONTROLLERS + header not in includes]
    for f, targets in includes.items():
        if not f.startswith("orca-apiserver/"):
            continue
        if f.startswith(CONTROLLERS):
            if way := way_to(API, f, includes, set()):
                faults.append("a controller gets only controller.h: " + " -> ".join(way))
            if re.search(r"\bstruct api(_request|_write)?\b", (ROOT / f).read_text()):
                faults.append(f"{f}: a controller knows neither struct api nor its requests")
        elif TABLE in targets and f != "orca-apiserver/main.c":
            faults.append(f"{f}: includes {TABLE}, which is for main.c and the controllers")
        if (name := controller_of(f)) and (others := set(re.findall(r"\b(\w+)_controller\b", (ROOT / f).read_text())) & folders - {name}):
            faults.append(f"{f}: names the controller {min(others)}: use its records or its interface")
        for t in targets:
            if controller_of(t) not in (None, name) and not f.startswith(INTERFACES.get(t.removeprefix(CONTROLLERS), ())):
                faults.append(f"{f}: includes {t}, which is that controller's own: write a record instead")
    return faults


def agent_faults(includes):
    """The agent's subsystems get narrow contexts. Only the files that link them may know the whole agent."""
    faults = []
    for f in includes:
        if room_of(f) != "orca-agent" or f in AGENT_WIRING:
            continue
        faults += ["a subsystem gets only context.h: " + " -> ".join(way) for header in AGENT_WIRING if (way := way_to(header, f, includes, set()))]
        if re.search(r"\bstruct (agent|subsystems)\b", (ROOT / f).read_text()):
            faults.append(f"{f}: a subsystem knows neither struct agent nor struct subsystems")
    return faults


def main():
    files = listed("--cached", "--others", "--exclude-standard")
    includes = {f: INCLUDE.findall((ROOT / f).read_text()) for f in files if f.endswith((".c", ".h"))}
    faults = top_level_faults() + crowded_folders(files) + controller_faults(includes) + agent_faults(includes)
    for f, targets in includes.items():
        if f.startswith("tests/"):
            continue
        for t in targets:
            generated = re.fullmatch(r"proto/(\w+)\.pb-c\.h", t)
            if not generated and t not in includes:
                faults.append(f"{f}: includes {t}, which is not in the tree (name headers from its root)")
            mine, theirs = room_of(f), room_of(t)
            if theirs and theirs != mine:
                faults.append(f"{f}: includes {t} of another room")
            if f.startswith("common/"):
                if generated and generated[1] not in COMMON_PROTO.get("/".join(f.split("/")[:2]), set()):
                    faults.append(f"{f}: a library of common/ speaks {generated[1]}.proto")
                if t.startswith("common/spec/") and not f.startswith("common/spec/") and "model.pb-c.h" in str(includes.get(t)):
                    faults.append(f"{f}: includes {t}, which brings the model")
    state = {}

    def visit(f, trail):
        if state.get(f) == "done" or f not in includes:
            return
        if f in trail:
            faults.append("circle of includes: " + " -> ".join(trail[trail.index(f):] + [f]))
            return
        for t in includes[f]:
            visit(t, trail + [f])
        state[f] = "done"

    for f in sorted(includes):
        visit(f, [])
    faults += folder_circles(includes)
    for fault in sorted(set(faults)):
        print(fault)
    print(f"house: {len(includes)} files, {len(set(faults))} faults")
    if "--count" in sys.argv:
        print(f"{0 if faults else 1} passed, {1 if faults else 0} failed")
    return 1 if faults else 0


sys.exit(main())
