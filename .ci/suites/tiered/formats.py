"""The S3 sink writes generated values of every type as Parquet and Avro, and other implementations read them back."""

import datetime
import decimal
import json
import random
from pathlib import Path
from typing import Any

import fastavro
from pyarrow import parquet
from support.processes import Processes
from support.servers import Ottla

from suites.connect.workers import JSON, Worker
from suites.tiered.inputs import Inputs

type Schema = dict[str, Any]
LOGICAL = "org.apache.kafka.connect.data."
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
LEAVES: list[Schema] = [
    *({"type": name} for name in ("boolean", "int8", "int16", "int32", "int64", "float", "double", "string", "bytes")),
    {"type": "int32", "name": f"{LOGICAL}Date"},
    {"type": "int64", "name": f"{LOGICAL}Timestamp"},
    {"type": "int64", "name": f"{LOGICAL}Timestamp", "parameters": {"ottla.local.timestamp": "true"}},
    {"type": "int64", "name": "io.debezium.time.MicroTimestamp"},
    {"type": "bytes", "name": f"{LOGICAL}Decimal", "parameters": {"scale": "2"}},
]
CODECS = {"avro": ("null", "deflate", "snappy"), "parquet": ("none", "snappy", "gzip", "zstd")}
SCHEMAS = 8
ROWS_PER_SCHEMA = 25


def generate_struct(draw: random.Random, depth: int) -> Schema:
    def generate(depth: int) -> Schema:
        kind = draw.randrange(6) if depth else None
        own = draw.choice(LEAVES)
        if kind == 0:
            own = {"type": "array", "items": generate(depth - 1)}
        elif kind == 1:
            own = {"type": "map", "keys": {"type": "string"}, "values": generate(depth - 1)}
        elif kind == 2:
            own = generate_struct(draw, depth - 1)
        return {**own, "optional": draw.random() < 0.5}

    return {"type": "struct", "fields": [{**generate(depth), "field": f"f{n}"} for n in range(1 + 2 * depth)]}


def generate_value(draw: random.Random, schema: Schema) -> tuple[Any, Any]:
    """A value as JsonConverter reads it, and as a reader must return it."""
    kind, number = str(schema.get("name", schema["type"])).removeprefix(LOGICAL), draw.randint(-128, 127)
    if schema.get("optional") and draw.random() < 0.25:
        return None, None
    if kind == "Timestamp" and "parameters" in schema:
        return number << 33, EPOCH.replace(tzinfo=None) + datetime.timedelta(milliseconds=number << 33)
    if kind == "io.debezium.time.MicroTimestamp":
        return number << 43, EPOCH.replace(tzinfo=None) + datetime.timedelta(microseconds=number << 43)
    if kind == "array":
        items = [generate_value(draw, schema["items"]) for _ in range(number % 4)]
        return [item[0] for item in items], [item[1] for item in items]
    if kind in ("map", "struct"):
        fields = schema.get("fields") or [{**schema["values"], "field": f"k{n}"} for n in range(number % 3)]
        members = {field["field"]: generate_value(draw, field) for field in fields}
        return {name: pair[0] for name, pair in members.items()}, {name: pair[1] for name, pair in members.items()}
    same = {"boolean": number > 0, "int64": number << 55, "float": number / 4, "double": number / 7, "string": f"é\n{number}"}
    return {
        "bytes": ("AP8=", b"\0\xff"),
        "Date": (number, EPOCH.date() + datetime.timedelta(days=number)),
        "Timestamp": (number << 33, EPOCH + datetime.timedelta(milliseconds=number << 33)),
        "Decimal": (number / 4, decimal.Decimal(number) / 4),
    }.get(kind, (same.get(kind, number), same.get(kind, number)))


def read(path: Path) -> list[Any]:
    with path.open("rb") as file:
        if path.suffix == ".avro":
            return list(fastavro.reader(file))
        return parquet.ParquetFile(file).read().to_pylist(maps_as_pydicts="strict")


def check(processes: Processes, inputs: Inputs) -> str:
    draw, server = random.Random(inputs.seed), Ottla(processes, "node")
    schemas = [generate_struct(draw, 3) for _ in range(SCHEMAS)]
    rows = [(schema, *generate_value(draw, schema)) for schema in schemas for _ in range(ROWS_PER_SCHEMA)]
    server.admin.create("rows", 1)
    server.admin.write("rows", [[{"value": json.dumps({"schema": schema, "payload": value})} for schema, value, _ in rows]])
    worker = Worker(server, "worker", {"ottla.connect.file.roots": processes.folder})
    for container, codecs in CODECS.items():
        for codec in codecs:
            lake = processes.folder / f"{container}-{codec}"
            lake.mkdir()
            config = {
                "connector.class": "S3SinkConnector",
                "topics": "rows",
                "value.converter": JSON,
                "value.converter.schemas.enable": "true",
                "store.url": f"file://{lake}",
                "flush.size": len(rows),
                "format.class": f"io.confluent.connect.s3.format.{container}.{container.title()}Format",
                f"{container}.codec": codec,
                "s3.part.size": 5242880,
            }
            worker.put(lake.name, config)

            def compare(lake: Path = lake) -> None:
                found = [row for path in sorted(lake.glob("topics/rows/*/*")) for row in read(path)]
                assert len(found) == len(rows), f"{lake.name} has {len(found)} of {len(rows)} rows"
                for row, (*_, expected) in zip(found, rows, strict=True):
                    assert row == expected, f"{lake.name} has {row} for {expected}"

            processes.eventually(compare)
    return f"{len(rows)} rows of {SCHEMAS} schemas are read back in each format and codec"
