"""Records the responses of a test cluster's API servers with recorder.c, and validates them when the cluster closes.

If ORCA_TEST_SCHEMA_REPORT names a file, mismatches are appended to that file and do not fail the test."""
import functools
import os
import pathlib
import shutil
import struct
import subprocess
import tempfile
from collections.abc import Callable, Iterator

from api_responses.validation import Json, Response, Validator

SOURCE = pathlib.Path(__file__).resolve().with_name("recorder.c")
ROOT = SOURCE.parents[3]
LIBRARY = ROOT / "build/tests/api-recorder.so"
RECORD = struct.Struct("6I")


@functools.cache
def library() -> pathlib.Path:
    """Builds the library on first use, so that pytest needs no additional make target."""
    if LIBRARY.exists() and LIBRARY.stat().st_mtime >= SOURCE.stat().st_mtime:
        return LIBRARY

    LIBRARY.parent.mkdir(parents=True, exist_ok=True)
    new = LIBRARY.with_suffix(f".{os.getpid()}")
    compiler = subprocess.check_output([ROOT / "deploy/local/compiler"], text=True, timeout=30).split()
    # libmicrohttpd is not linked, because the other daemons must not load it. Its functions are bound on first use.
    subprocess.run([*compiler, "-std=gnu23", "-D_GNU_SOURCE", "-O2", "-Wall", "-shared", "-fPIC", "-Wl,-z,lazy", "-o", new, SOURCE], check=True, timeout=120)
    return new.replace(LIBRARY)


def parse(records: bytes) -> Iterator[Response]:
    """Ignores a truncated last record."""
    streams: dict[int, Response] = {}
    offset = 0

    while offset + RECORD.size <= len(records):
        stream, status, *sizes = RECORD.unpack_from(records, offset)
        offset += RECORD.size
        if offset + sum(sizes) > len(records):
            break

        fields = []
        for size in sizes:
            fields.append(records[offset:offset + size])
            offset += size

        method, path, content_type = (field.decode(errors="replace") for field in fields[:3])
        response = Response(method, path, status, content_type, fields[3])
        if not stream:
            yield response
        elif stream in streams:
            streams[stream].body += response.body
        else:
            streams[stream] = response

    yield from streams.values()


class Recording:
    validator: Validator | None = None  # shared by all clusters, so that each process validates a shape once

    def __init__(self) -> None:
        # Responses contain tokens, and tests search the cluster's directory for secrets.
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="orca-test-responses-"))

    def environment(self, base: dict[str, str]) -> dict[str, str]:
        return {**base, "ORCA_TEST_RESPONSES": str(self.directory)}

    @classmethod
    def load_document(cls, fetch: Callable[[], Json]) -> None:
        if not cls.validator:
            cls.validator = Validator(fetch())

    def responses(self) -> Iterator[Response]:
        for file in self.directory.iterdir():
            yield from parse(file.read_bytes())

    def mismatches(self) -> list[str]:
        if not self.validator:  # no API server has started
            return []
        return sorted({mismatch for response in self.responses() for mismatch in self.validator.mismatches(response)})

    def close(self) -> None:
        try:
            report(self.mismatches())
        finally:
            shutil.rmtree(self.directory)


def report(mismatches: list[str]) -> None:
    if not mismatches:
        return

    path = os.environ.get("ORCA_TEST_SCHEMA_REPORT")
    if not path:
        raise AssertionError("API responses do not match orca-apiserver/rest/schemas.yaml:\n" + "\n".join(mismatches))

    test = os.environ.get("PYTEST_CURRENT_TEST", "")
    with open(path, "a") as file:
        file.write("".join(f"{mismatch}\t{test}\n" for mismatch in mismatches))
