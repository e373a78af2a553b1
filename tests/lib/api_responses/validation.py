"""Validates API responses against the OpenAPI document. Unlike a client, it rejects fields that the document does not declare."""
import dataclasses
import json
import re
from collections.abc import Hashable, Iterator
from typing import Any

import jsonschema

Json = dict[str, Any]

ERROR_CONTENT = {"application/json": {"schema": {"$ref": "#/components/schemas/Error"}}}
UNKNOWN_ROUTE = {"default": {"content": ERROR_CONTENT}}
# The statuses that the `default` response stands for; docs/reference/rest-api.md lists them.
ERROR_STATUSES = {400, 401, 403, 404, 405, 409, 410, 412, 413, 422, 426, 429, 499, 500, 501, 503, 504, 507}
TIMESTAMP = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)")
FORMATS = jsonschema.FormatChecker(formats=())
FORMATS.checks("date-time")(lambda value: not isinstance(value, str) or bool(TIMESTAMP.fullmatch(value)))


@dataclasses.dataclass
class Response:
    method: str
    path: str
    status: int
    content_type: str
    body: bytes


def closed(schema: Any) -> Any:
    """Returns a copy whose objects allow only the properties that they declare."""
    if isinstance(schema, list):
        return [closed(one) for one in schema]
    if not isinstance(schema, dict):
        return schema

    copy = {key: closed(value) for key, value in schema.items() if key != "properties"}
    if "properties" not in schema:
        return copy
    return {"additionalProperties": False, **copy, "properties": {name: closed(one) for name, one in schema["properties"].items()}}


def enum_values(schema: Any) -> Iterator[str]:
    if isinstance(schema, dict):
        yield from (value for value in schema.get("enum", []) if isinstance(value, str))
        schema = list(schema.values())

    if isinstance(schema, list):
        for one in schema:
            yield from enum_values(one)


def events_of(stream: bytes) -> Iterator[tuple[str, bytes]]:
    """Yields the name and data of each complete server-sent event."""
    for block in stream.split(b"\n\n")[:-1]:
        fields = dict(line.partition(b": ")[::2] for line in block.split(b"\n"))
        if b"data" in fields:
            yield fields.get(b"event", b"message").decode(errors="replace"), fields[b"data"]


def causes(error: Any) -> Iterator[str]:
    """For a failed `anyOf`, yields the errors of the alternative that has the fewest."""
    if not error.context:
        place = "".join("[]" if isinstance(part, int) else f".{part}" for part in error.absolute_path)
        yield f"${place}: {error.message[:200]}"
        return

    alternatives: dict[int, list[Any]] = {}
    for one in error.context:
        alternatives.setdefault(one.relative_schema_path[0], []).append(one)

    of_same_type = [errors for errors in alternatives.values() if not any(one.validator == "type" and not one.relative_path for one in errors)]
    for one in min(of_same_type or alternatives.values(), key=len):
        yield from causes(one)


class Validator:
    def __init__(self, document: Json) -> None:
        self.components = {"schemas": {name: closed(schema) for name, schema in document["components"]["schemas"].items()}}
        self.enum_values = set(enum_values(self.components))
        self.results: dict[Hashable, list[str]] = {}

        # Like the server, prefer a literal segment to {name}.
        paths = sorted(document["paths"].items(), key=lambda item: "{" in item[0])
        self.routes = [(method.upper(), re.compile(re.escape(path).replace(r"\{name\}", "[^/]+")), path, operation["responses"])
                       for path, operations in paths for method, operation in operations.items()]

    def mismatches(self, response: Response) -> list[str]:
        route, responses = self.find_route(response)
        return [f"{route} {response.status}: {problem}" for problem in self.check_response(response, responses)]

    def find_route(self, response: Response) -> tuple[str, Json]:
        wanted = "GET" if response.method == "HEAD" else response.method
        for method, pattern, path, responses in self.routes:
            if method == wanted and pattern.fullmatch(response.path):
                return f"{method} {path}", responses

        return f"{response.method} {response.path!r}", UNKNOWN_ROUTE

    def check_response(self, response: Response, responses: Json) -> list[str]:
        declared = responses.get(str(response.status))
        if not declared and response.status in ERROR_STATUSES:
            declared = responses["default"]
        if not declared:
            return ["undeclared status"]
        if "content" not in declared:
            return ["undeclared body"] if response.body else []

        media_type = response.content_type.partition(";")[0]
        media = declared["content"].get(media_type)
        if not media:
            return [f"undeclared content type {media_type!r}"]

        if media_type == "application/json":
            return self.check_json(response.body, media["schema"])
        if media_type == "text/event-stream":
            return list(self.check_events(response.body, media["x-events"]))
        return []

    def check_events(self, stream: bytes, schemas: Json) -> Iterator[str]:
        for name, data in events_of(stream):
            problems = self.check_json(data, schemas[name]) if name in schemas else ["undeclared event"]
            yield from (f"event {name}: {problem}" for problem in problems)

    def check_json(self, text: bytes, schema: Json) -> list[str]:
        try:
            shape, value = self.reduce(json.loads(text.decode()))
        except ValueError as error:
            return [f"invalid JSON: {error}"]

        key = (repr(schema), shape)
        if key not in self.results:
            validator = jsonschema.Draft202012Validator({**closed(schema), "components": self.components}, format_checker=FORMATS)
            self.results[key] = [cause for error in validator.iter_errors(value) for cause in causes(error)]
        return self.results[key]

    def reduce(self, value: Any) -> tuple[Hashable, Any]:
        """Returns the value's shape (its keys, types, formats and enum values), and a copy whose arrays have one item of each shape."""
        if isinstance(value, dict):
            fields = {key: self.reduce(one) for key, one in value.items()}
            return tuple((key, shape) for key, (shape, _) in fields.items()), {key: one for key, (_, one) in fields.items()}

        if isinstance(value, list):
            items = dict(map(self.reduce, value))
            return frozenset(items), list(items.values())

        if isinstance(value, str) and value in self.enum_values:
            return value, value
        if isinstance(value, str) and TIMESTAMP.fullmatch(value):
            return b"date-time", value
        return type(value).__name__.encode(), value  # bytes never equal an enum value
