"""What the service's variables say, and where things are."""
import hashlib
import hmac
import os
import pathlib
import re
from dataclasses import dataclass

VOLUME = pathlib.Path("/var/lib/postgresql")
DATA = VOLUME / "data"
RUN = pathlib.Path("/tmp/orca-postgres")
SOCKETS = pathlib.Path("/var/run/postgresql")
PATRONI_PORT = 8008
MEMBER_PORT = 8009


class Failure(Exception):
    """Its text is for people: the cause, and what to do."""


@dataclass(frozen=True)
class Settings:
    service: str
    number: int
    count: int
    parameters: dict[str, str]

    @property
    def name(self) -> str:
        return f"{self.service}-{self.number}"

    @property
    def names(self) -> list[str]:
        return [f"{self.service}-{number}" for number in range(1, self.count + 1)]

    @property
    def peers(self) -> list[str]:
        return [name for name in self.names if name != self.name]


def variable(name: str) -> str:
    if not os.environ.get(name):
        raise Failure(f"the variable {name} is not set: compare the service with one that `orcactl db create postgres NAME --replicas 3` writes")
    return os.environ[name]


def _parse_value(name: str, text: str) -> str:
    """Unlike in postgresql.conf, a value without quotes can contain spaces and punctuation."""
    quoted = re.fullmatch(r"'((?:[^']|'')*)'\s*(?:#.*)?", text)
    if quoted:
        return quoted[1].replace("''", "'")
    if text.startswith("'"):
        raise Failure(f"POSTGRES_PARAMETERS has invalid quotes in {name}: quote the whole value, and double each quote inside it")
    return re.split(r"\s#", text)[0].rstrip()


def parse_parameters(text: str) -> dict[str, str]:
    parameters = {}
    for line in filter(None, map(str.strip, text.splitlines())):
        if line.startswith("#"):
            continue

        name, equals, value = map(str.strip, line.partition("="))
        if not equals or not re.fullmatch(r"[\w.]+", name) or not value or value.startswith("#"):
            raise Failure(f"POSTGRES_PARAMETERS has an invalid line {line!r}: expected NAME = VALUE")
        parameters[name] = _parse_value(name, value)
    return parameters


def load() -> Settings:
    service, _, number = variable("ORCA_MEMBER_NAME").rpartition("-")
    count = variable("POSTGRES_MEMBERS")
    if not count.isdigit() or int(count) == 2 or int(count) < int(number):
        raise Failure(f"this is member {number}, but POSTGRES_MEMBERS is {count}: it must equal `replicas` (1, or at least 3)")
    return Settings(service, int(number), int(count), parse_parameters(os.environ.get("POSTGRES_PARAMETERS", "")))


def derived(purpose: str) -> bytes:
    """A secret that all members share, and no client has."""
    return hmac.digest(variable("POSTGRES_MEMBER_KEY").encode(), purpose.encode(), hashlib.sha256)
