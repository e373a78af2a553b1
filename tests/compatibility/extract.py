"""Extracts the public interface from a built tree, as one line of text per item."""
import dataclasses
import json
import pathlib
import re
import subprocess
import tempfile
from collections.abc import Iterable, Iterator
from typing import Any

Json = dict[str, Any]
Aliases = set[tuple[str, str]]  # a word, and the verb that it stands for

# Many routes contain these schemas, so their fields are listed once.
SHARED_SCHEMAS = ("ServiceSpec", "JobSpec", "ClusterSpec", "Error")
# The paths of their members already imply objects and arrays, and a field may stop being null.
IMPLIED_TYPES = ("object", "array", "null")
HIDDEN_FLAGS = (["--version"], ["--man"], ["--markdown"], ["--complete", ""])
USAGE = re.compile(r"(?:Usage: )?orcactl ([a-z][a-z0-9-]*(?: [a-z][a-z0-9-]*)?)\s")
OPTION = re.compile(r"^  (?:(-\w), |    )(--[\w-]+)", re.M)


def schema_fields(schema: object, schemas: Json, path: str = "", parents: tuple[str, ...] = ()) -> Iterator[str]:
    """Yields paths such as `services[].name`, and types such as `services[].name: string`. They omit the names of schemas, which clients never see."""
    if not isinstance(schema, dict):
        return

    types = schema.get("type", [])
    yield from (f"{path}: {one}" for one in ([types] if isinstance(types, str) else types) if path and one not in IMPLIED_TYPES)

    if "$ref" in schema:
        name = schema["$ref"].rsplit("/", 1)[1]
        if name in SHARED_SCHEMAS:
            yield f"{path}<{name}>"
        elif name not in parents:
            yield from schema_fields(schemas[name], schemas, path, (*parents, name))

    prefix = f"{path}." if path else ""
    for name, field in schema.get("properties", {}).items():
        yield prefix + name
        yield from schema_fields(field, schemas, prefix + name, parents)

    yield from schema_fields(schema.get("items"), schemas, f"{path}[]", parents)
    yield from schema_fields(schema.get("additionalProperties"), schemas, f"{prefix}*", parents)
    for keyword in ("allOf", "anyOf", "oneOf"):
        for variant in schema.get(keyword, []):
            yield from schema_fields(variant, schemas, path, parents)


def operation_items(route: str, operation: Json, schemas: Json) -> Iterator[str]:
    yield f"route {route}"

    for parameter in operation.get("parameters", []):
        if parameter["in"] != "path":
            yield f"route {route} {parameter['in']} {parameter['name']}"

    bodies = [("request", operation.get("requestBody", {}))]
    bodies += [("response", response) for status, response in operation["responses"].items() if status != "default"]
    for direction, body in bodies:
        schema = body.get("content", {}).get("application/json", {}).get("schema")
        yield from (f"route {route} {direction} {field}" for field in schema_fields(schema, schemas))


def rest_items(document: Json) -> Iterator[str]:
    schemas = document["components"]["schemas"]

    for name in SHARED_SCHEMAS:
        yield from (f"schema {name} {field}" for field in schema_fields(schemas[name], schemas))

    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            yield from operation_items(f"{method.upper()} {path}", operation, schemas)


def key_items(reference: str) -> Iterator[str]:
    """`reference` is the Markdown of the configuration reference."""
    file = table = ""

    for line in reference.splitlines():
        names = []
        if found := re.fullmatch(r"## (\w+\.toml)", line):
            file, table = found[1], ""
        elif found := re.match(r"(?:### |Set these keys in )`\[+([\w.]+)\]", line):
            table = f"{found[1]}."
            yield f"key {file} {found[1]}"
        elif found := re.match(r"\| `(\w+)` \|", line):
            names = [found[1], *re.findall(r"Alias: `(\w+)`", line)]
        elif line.startswith("A job also accepts"):
            names = re.findall(r"`(\w+)`", line)

        yield from (f"key {file} {table}{name}" for name in names)


def synonym_items(source: str) -> Iterator[str]:
    """The reference omits accepted synonyms such as `environment`, so they come from the table in spec_synonyms.c."""
    macros = dict(re.findall(r'^#define (\w+) (".*")$', source, re.M))

    for heading, key in re.findall(r'\.table = ([^,]+),\s+\.key = "([\w-]+)",\s+\.same =', source):
        table = macros.get(heading, heading).strip('"[]')
        yield f"synonym {table}.{key}"


@dataclasses.dataclass(frozen=True)
class Help:
    verb: str  # differs from the words that were typed if they are an alias
    flags: frozenset[str]
    subcommands: frozenset[str]


@dataclasses.dataclass(frozen=True)
class Orcactl:
    program: pathlib.Path
    home: str

    def run(self, *arguments: str) -> str:
        """Returns an empty string for a usage error."""
        result = subprocess.run([self.program, *arguments], env={"HOME": self.home}, cwd=self.home, stdin=subprocess.DEVNULL,
                                capture_output=True, text=True, timeout=30, check=False)
        return "" if result.returncode else result.stdout

    def verbs(self) -> set[str]:
        return {line.split("\t")[0] for line in self.run("--complete", "").splitlines()}

    def help(self, spelling: str) -> Help | None:
        text = self.run(*spelling.split(), "--help")
        usage = USAGE.match(text)
        if not usage:
            return None

        flags = frozenset(flag for pair in OPTION.findall(text) for flag in pair if flag)
        return Help(usage[1], flags, frozenset(re.findall(rf"^  {usage[1]} ([a-z][a-z0-9-]*)", text, re.M)))


def find_verbs(orcactl: Orcactl, aliases: Aliases) -> dict[str, Help]:
    """Maps each spelling that the program accepts to its help."""
    verbs = {}

    for word in orcactl.verbs() | {alias for alias, _ in aliases}:
        parent = orcactl.help(word)
        if not parent:
            continue
        verbs[word] = parent

        for second in parent.subcommands | {alias for alias, target in aliases if target in parent.subcommands}:
            child = orcactl.help(f"{word} {second}")
            if child and child.verb != parent.verb:  # otherwise, the second word was an argument
                verbs[f"{word} {second}"] = child

    return verbs


def cli_items(orcactl: Orcactl, aliases: Aliases) -> Iterator[str]:
    verbs = find_verbs(orcactl, aliases)
    global_flags = frozenset.intersection(*(one.flags for one in verbs.values()))

    yield from (f"orcactl {flag}" for flag in global_flags)
    yield from (f"orcactl {arguments[0]}" for arguments in HIDDEN_FLAGS if orcactl.run(*arguments))

    for spelling, one in verbs.items():
        yield f"orcactl {spelling}"
        yield from (f"orcactl {spelling} {flag}" for flag in one.flags - global_flags)


def alias_candidates(sources: Iterable[pathlib.Path]) -> Aliases:
    """Completion omits aliases, so they come from rows such as `{"up", "deploy"}`. The program then confirms each one."""
    return {pair for source in sources for pair in re.findall(r'\{"([a-z-]+)", "([a-z -]+)"(?:, NULL)?\}', source.read_text())}


def interface_of(tree: pathlib.Path, build: pathlib.Path) -> set[str]:
    """`build` must contain bin/orcactl, openapi.json and tests/spec-reference."""
    reference = subprocess.run([build / "tests/spec-reference"], capture_output=True, text=True, timeout=30, check=True).stdout
    items = {*rest_items(json.loads((build / "openapi.json").read_text())), *key_items(reference)}
    for source in tree.glob("common/spec/**/spec_synonyms.c"):
        items.update(synonym_items(source.read_text()))

    with tempfile.TemporaryDirectory() as home:
        candidates = alias_candidates(tree.glob("orcactl/**/foreign_verbs.c"))
        return items | set(cli_items(Orcactl(build / "bin/orcactl", home), candidates))
