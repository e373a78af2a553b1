"""../python -m compose.compare [-v] FOLDER...: compares orca with `docker compose config` on each Compose project below the folders. Run it in tests/lib.

A project is a folder with a Compose file, or any other YAML file with `services`, as Coolify's templates are; one of Dokploy gets
the variables and files of its template.toml. Exit code 1: one differs silently."""
import collections
import concurrent.futures
import dataclasses
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from typing import Any

import yaml

from . import reference
from .differences import differences

SPECS = reference.ROOT / "build/tests/compose-specs"
NAMES = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"]
VERDICTS = {
    "same": "whole, and every key means the same",
    "named": "whole, with a difference that a note names",
    "left out": "a key has no effect, and a warning names it",
    "refused": "orca refuses it",
    "silent": "differs, and nothing says so",
    "invalid": "Compose refuses it, so it is not counted",
}
# The keys under which a note may name a difference, beside its own.
NOTED_AS = {"volumes": ("volumes_from",), "deploy": ("gpus",), "image": ("build",), "ports": ("node_ports", "extra_ports"), "scale": ("replicas",), "labels": ("domain",)}
SAID_ONCE = {"logging", "networks"}  # for a project


@dataclasses.dataclass
class Result:
    verdict: str
    details: list[str]


def is_noted(notes: list[dict[str, Any]], service: str, key: str, theirs: dict[str, Any]) -> bool:
    """The note of every project with ports, that they are open on all nodes, excuses nothing."""
    keys = (key, *NOTED_AS.get(key, ()))
    owners = {service, *(other.split(":")[0] for other in theirs.get("volumes_from", []))}
    return any(note["key"].split(".")[0] in keys and (note["service"] in owners or not note["service"] or key in SAID_ONCE or "copy of Docker volume" in note["meaning"])
               and "published on every node" not in note["meaning"] for note in notes)


def compare(folder: pathlib.Path, files: list[str], variables: dict[str, str], their_files: list[str] | None = None) -> Result:
    variables = {"PATH": os.environ["PATH"], "HOME": "/home/user", "PWD": str(folder), **variables}
    theirs = reference.config(folder, their_files or files, variables)
    ours = json.loads(subprocess.run([SPECS, folder, *files], env=variables, capture_output=True, timeout=60, check=True).stdout)
    if isinstance(theirs, str):
        return Result("invalid", [theirs, *ours.get("faults", ["orca takes it"])])
    if "faults" in ours:
        return Result("refused", ours["faults"])
    different = differences(ours, theirs, str(folder))
    if silent := [(name, key) for name, key in different if not key or not is_noted(ours["notes"], name, key, theirs["services"][name])]:
        return Result("silent", [f"{name}.{key}: {json.dumps(theirs['services'].get(name, {}).get(key))[:600]}" for name, key in silent])
    if left_out := [note for note in ours["notes"] if note["left_out"]]:
        return Result("left out", [f"{note['service']}.{note['key']}: {note['meaning']}" for note in left_out])
    return Result("named" if different else "same", [f"{name}.{key}" for name, key in different])


def variables_for(text: str) -> dict[str, str]:
    """What a user would have to set, and what Coolify generates, so that both programs get the same."""
    required = re.findall(r"\$\{(\w+):?\?", text)
    generated = re.findall(r"\$\{?(SERVICE_[A-Z0-9]+_\w+)", text)
    return {name: f"{len(name)}.example.com" if "FQDN" in name else f"https://{len(name)}.example.com" if "_URL" in name else f"Value{len(name)}" for name in required + generated}


def without_coolify_keys(text: str, folder: pathlib.Path) -> str:
    """As Coolify hands a template to Compose: a mount's `content` is in its file, and volumes are declared."""
    lines, kept, source = text.splitlines(), [], ""
    while lines:
        line = lines.pop(0)
        key, _, value = line.strip().removeprefix("- ").partition(":")
        source = value.strip(" '\"") if key == "source" else source
        if key == "content" and source:
            block = [line.lstrip()]
            while lines and (not lines[0].strip() or lines[0].startswith(" " * (len(line) - len(line.lstrip()) + 1))):
                block.append(lines.pop(0))
            if not source.startswith("/"):
                (folder / source).parent.mkdir(parents=True, exist_ok=True)
                (folder / source).write_text(yaml.safe_load("\n".join(block) + "\n")["content"] or "")
        elif not (key in ("exclude_from_hc", "is_directory", "isDirectory") or (key == "mode" and value.strip(" '\"").isdigit())):
            kept.append(line)
    volumes = set(re.findall(r"^\s+(?:- |source: )['\"]?([\w][\w.-]*)['\"]?(?::/|:\$|$)", text, re.M))
    return "\n".join(kept) + "\n---\n" + json.dumps({"volumes": {name: {} for name in volumes}}) + "\n"


def as_dokploy_writes_it(template: pathlib.Path, folder: pathlib.Path) -> None:
    """The variables and files of a template.toml, with fixed values in place of generated ones."""
    text = re.sub(r"(\\[btnfr\"\\uU\n])|\\", lambda found: found[1] or "\\\\", template.read_text().replace("\nmounts = []", "\n"))
    table = tomllib.loads(text)
    helpers = {"domain": "app.example.com", "randomPort": "23456", "email": "a@example.com"}

    def filled(value: Any, depth: int = 0) -> str:
        def one(found: re.Match[str]) -> str:
            if found[1] in table.get("variables", {}) and depth < 4:
                own = str(table["variables"][found[1]])
                return f"{found[1]}.example.com".replace("_", "-").lower() if own == "${domain}" else filled(own, depth + 1)
            return helpers.get(found[1], "Value7") if re.fullmatch(r"[a-z][a-zA-Z0-9]*(:[^-].*)?", found[1]) else found[0]
        return re.sub(r"\$\{([^${}]+)\}", one, json.dumps(value) if isinstance(value, bool) else str(value))

    env = table.get("config", {}).get("env", [])
    lines = [f"{name}={filled(value)}" for name, value in env.items()] if isinstance(env, dict) else [filled(line) for line in env if isinstance(line, str)]
    (folder / ".env").write_text("".join(line.replace("\n", " ") + "\n" for line in lines))
    for mount in table.get("config", {}).get("mounts", []):
        if "filePath" in mount:
            path = folder.parent / "files" / os.path.normpath("/" + mount["filePath"]).lstrip("/")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(filled(mount["content"]))


def unset_variables(path: pathlib.Path) -> dict[str, str]:
    known = (path.parent / ".env").read_text(errors="replace") if (path.parent / ".env").is_file() else ""
    return {name: value for name, value in variables_for(path.read_text(errors="replace")).items() if not re.search(rf"^{name}=.", known, re.M)}


def compare_file(path: pathlib.Path) -> Result:
    template = path.with_name("template.toml")
    if path.name in NAMES and not template.exists():
        return compare(path.parent, [], unset_variables(path))
    with tempfile.TemporaryDirectory() as top:
        folder = pathlib.Path(top).resolve() / "project"
        folder.mkdir()
        copy = pathlib.Path(shutil.copy(path, folder / "compose.yaml"))
        if template.exists():
            as_dokploy_writes_it(template, folder)
            return compare(folder, [], unset_variables(copy))
        (folder / "plain.yaml").write_text(without_coolify_keys(copy.read_text(), folder))
        return compare(folder, ["compose.yaml"], unset_variables(copy), ["plain.yaml"])


def find_projects(top: pathlib.Path) -> list[pathlib.Path]:
    found = []
    for folder, folders, files in os.walk(top.resolve()):
        folders[:] = [name for name in folders if not name.startswith(".")]
        paths = [pathlib.Path(folder, name) for name in [name for name in NAMES if name in files][:1] or files if name.endswith((".yaml", ".yml"))]
        found += [path for path in paths if path.name in NAMES or re.search(r"^services:\s*\n(\s*#.*\n|\s*\n)* +[\w.-]+:\s*\n", path.read_text(errors="replace"), re.M)]
    return sorted(found)


def report(results: dict[str, Result], verbose: bool) -> None:
    for name, result in results.items():
        if result.verdict in ("silent", "refused", "left out") or (verbose and result.verdict != "same"):
            print(f"{result.verdict}: {name}", *result.details[:6], sep="\n    ")
    counts = collections.Counter(result.verdict for result in results.values())
    for verdict, meaning in VERDICTS.items():
        print(f"{counts[verdict]:6} {meaning}")
    print(f"{100 * (counts['same'] + counts['named']) / max(len(results) - counts['invalid'], 1):6.1f} % are whole")


def main() -> int:
    paths = [path for top in sys.argv[1:] if top != "-v" for path in find_projects(pathlib.Path(top))]
    if not paths:
        sys.exit(__doc__)
    reference.program()
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        results = dict(zip(map(str, paths), pool.map(compare_file, paths)))
    report(results, "-v" in sys.argv)
    return any(result.verdict == "silent" for result in results.values())


if __name__ == "__main__":
    sys.exit(main())
