"""Records with every type of Avro, which fastavro encodes for a schema in the registry."""

import http.client
import io
import json
import uuid
from decimal import Decimal
from typing import Any, NamedTuple

import fastavro
from support.servers import OttlaWithRegistry

from suites.connect.columns import UUID
from suites.files.values import NANOS, Case, Typed, date, decimal, instant, local, time

PREFIX = "producer"
MOMENT = "2026-01-31 12:00:00.123456789"
UNITS = {"millis": NANOS["ms"], "micros": NANOS["us"], "nanos": NANOS["ns"]}


class Field(NamedTuple):
    type: Any
    written: object
    # What the files have.
    value: object


def same(kind: Any, value: object) -> Field:
    return Field(kind, value, value)


def number(precision: int, scale: int, digits: str, **base: object) -> Field:
    kind = {"type": "bytes", **base, "logicalType": "decimal", "precision": precision, "scale": scale}
    return Field(kind, Decimal(digits), decimal(precision, scale, digits))


def temporal(logical: str, value: Typed) -> Field:
    """`value` is truncated to the type's unit."""
    unit = UNITS.get(logical.rpartition("-")[2], 1)
    count = int(value.value) // unit
    kind = {"type": "int" if logical in ("date", "time-millis") else "long", "logicalType": logical}
    return Field(kind, count, Typed(value.kind, count * unit))


def nested(item: Field) -> Field:
    """A map of arrays of records."""
    record = {"type": "record", "name": f"Of{item.type['type']}", "fields": [{"name": "item", "type": item.type}]}
    kind = {"type": "map", "values": {"type": "array", "items": record}}
    return Field(kind, {"key": [{"item": item.written}]}, {"key": [{"item": item.value}]})


RECORDS: dict[str, dict[str, Field]] = {
    "others": {
        "boolean": same("boolean", True),
        "int": same("int", -(2**31)),
        "long": same("long", 2**63 - 1),
        "float": same("float", 1.25),
        "double": same("double", 1.2345678901234567e100),
        "string": same("string", "Zürich 🛫"),
        "bytes": same("bytes", b"\0\xff"),
        "fixed": same({"type": "fixed", "name": "Two", "size": 2}, b"\0\xff"),
        "enum": same({"type": "enum", "name": "Mood", "symbols": ["sad", "ok"]}, "ok"),
        "uuid": same({"type": "string", "logicalType": "uuid"}, UUID),
        "uuid_fixed": Field({"type": "fixed", "name": "Id", "size": 16, "logicalType": "uuid"}, uuid.UUID(UUID).bytes, UUID),
        "duration": same({"type": "fixed", "name": "Span", "size": 12, "logicalType": "duration"}, bytes(range(12))),
    },
    "decimals": {
        "price": number(10, 2, "19.99"),
        "whole": number(1, 0, "0"),
        "fraction": number(38, 38, f"-0.{'9' * 38}"),
        "fixed": number(18, 4, "-1.5000", type="fixed", name="Eight", size=8),
        "nested": nested(number(5, 1, "-12.8")),
    },
    "wide": {"wide": number(76, 38, f"1.5{'0' * 37}"), "like_the_default": number(64, 0, "9" * 64)},
    "times": {unit: temporal(f"time-{unit}", time("23:59:59.999999")) for unit in ("millis", "micros")},
    "timestamps": {
        "date": temporal("date", date("2026-01-31")),
        **{unit: temporal(f"timestamp-{unit}", instant(MOMENT)) for unit in ("millis", "micros")},
        **{f"local_{unit}": temporal(f"local-timestamp-{unit}", local(MOMENT)) for unit in ("millis", "micros")},
        "old": temporal("timestamp-micros", instant("1969-12-31 23:59:59.999999")),
        "nested": nested(temporal("timestamp-micros", instant(MOMENT))),
    },
    "nanoseconds": {
        "nanos": temporal("timestamp-nanos", instant(MOMENT)),
        "local_nanos": temporal("local-timestamp-nanos", local(MOMENT)),
    },
    "extremes": {"first": temporal("date", date("1-01-01")), "far": temporal("date", date("20231-01-05"))},
}


def register(server: OttlaWithRegistry, topic: str, schema: object) -> int:
    connection = http.client.HTTPConnection(server.registry.removeprefix("http://"), timeout=100)
    try:
        body = json.dumps({"schema": json.dumps(schema)})
        connection.request("POST", f"/subjects/{topic}-value/versions", body, {"Content-Type": "application/json"})
        response = json.load(connection.getresponse())
    finally:
        connection.close()
    assert "id" in response, f"the registry refuses the schema of {topic}: {response}"
    return int(response["id"])


def encode(schema_id: int, schema: Any, row: object) -> bytes:
    out = io.BytesIO()
    fastavro.schemaless_writer(out, schema, row)
    return b"\0" + schema_id.to_bytes(4) + out.getvalue()


def write(server: OttlaWithRegistry) -> list[Case]:
    cases = []
    for name, fields in RECORDS.items():
        topic = f"{PREFIX}.{name}"
        members = [{"name": name, "type": ["null", field.type]} for name, field in fields.items()]
        schema = {"type": "record", "name": "Row", "fields": members}
        schema_id = register(server, topic, schema)
        rows = [{name: field.written for name, field in fields.items()}, dict.fromkeys(fields)]
        server.admin.create(topic, 1)
        server.admin.write(topic, [[{"value": encode(schema_id, schema, row)} for row in rows]])
        unfit = ("Spark", "DuckDB") if name == "wide" else ()
        cases.append(Case(topic, {name: field.value for name, field in fields.items()}, unfit))
    return cases
