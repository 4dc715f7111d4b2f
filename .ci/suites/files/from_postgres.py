"""Tables with every type of the PostgreSQL source, which it reads in each of its modes for decimals and times."""

import dataclasses
import struct
from collections.abc import Mapping
from typing import Any

from support.servers import OttlaWithRegistry

from suites.connect import columns, workers
from suites.connect.columns import UUID
from suites.connect.postgres import Database, quoted
from suites.connect.workers import Config, Worker
from suites.files.values import NANOS, Case, Typed, date, decimal, instant, local, time

# By topic prefix.
MODES: dict[str, Config] = {
    "json": {},
    "avro": {},
    "strings": {"decimal.handling.mode": "string", "time.precision.mode": "adaptive", "interval.handling.mode": "string"},
    "doubles": {"decimal.handling.mode": "double", "time.precision.mode": "connect"},
}
WITH_AVRO = ("avro", "strings")
LATEST_MICROS = (2**63 - 1) * NANOS["us"]
LATEST_MILLIS = LATEST_MICROS - LATEST_MICROS % NANOS["ms"]
WIDE = "-12345678901234567890123456789012345678901234567890.0123456789"
TEXT = "Zürich 🛫 \"a\" 'b' \\ \t\n\x01"


@dataclasses.dataclass(frozen=True)
class Column:
    type: str
    literal: str
    # What the files have in the default modes.
    value: object
    # What they have in other modes, unless `in_mode` derives it.
    by_mode: Mapping[str, object] = dataclasses.field(default_factory=dict)


def text(kind: str, literal: str) -> Column:
    return Column(kind, literal, literal)


def unscaled(literal: str) -> Column:
    """Neither format has a decimal without a fixed scale."""
    return Column("numeric", literal, literal, {"doubles": float(literal)})


TABLES: dict[str, dict[str, Column]] = {
    "others": {
        "bool": Column("boolean", "true", True),
        "int2": Column("smallint", "-32768", -32768),
        "int4": Column("integer", "2147483647", 2147483647),
        "int8": Column("bigint", "9007199254740993", 9007199254740993),
        "oid": Column("oid", "4000000000", 4000000000),
        "float4": Column("real", "1.25", 1.25),
        "float4_nan": Column("real", "NaN", float("nan")),
        "float8": Column("double precision", "1.2345678901234567e100", 1.2345678901234567e100),
        "float8_infinity": Column("double precision", "-Infinity", float("-inf")),
        "text": text("text", TEXT),
        "varchar": text("varchar(9)", ""),
        "char": Column("char(3)", "c", "c  "),
        "citext": text("citext", "Ab"),
        "bytea": Column("bytea", r"\x00ff5c", b"\x00\xff\x5c"),
        "uuid": text("uuid", UUID),
        "json": text("json", '{"a": 1}'),
        "jsonb": text("jsonb", '{"a": [1, null, "b"]}'),
        "hstore": Column("hstore", "a=>1", '{"a":"1"}'),
        "xml": text("xml", "<a/>"),
        "enum": text("mood", "ok"),
        "domain": Column("positive", "5", 5),
        "inet": text("inet", "10.0.0.1"),
        "cidr": text("cidr", "10.0.0.0/8"),
        "macaddr": text("macaddr", "08:00:2b:01:02:03"),
        "bit1": Column("bit(1)", "1", True),
        "bit10": Column("bit(10)", "1000000011", b"\x03\x02"),
        "varbit": Column("varbit", "101", b"\x05"),
        "point": Column("point", "(1.5,2)", {"x": 1.5, "y": 2.0, "wkb": struct.pack("<BIdd", 1, 1, 1.5, 2), "srid": None}),
        "int4range": text("int4range", "[1,5)"),
        "tstzrange": Column("tstzrange", "[2013-01-01 00:00+02,)", '["2012-12-31 22:00:00+00",)'),
        "tsvector": text("tsvector", "'a' 'b'"),
        "ltree": text("ltree", "a.b"),
        "timetz": Column("timetz", "01:02:03.45+02", "23:02:03.45Z"),
        "interval": Column("interval", "-00:00:01.5", -1_500_000, {"strings": "PT-1.5S"}),
        "int_array": Column("integer[]", "{1,NULL}", [1, None]),
        "text_array": Column("text[]", "{}", []),
        "uuid_array": Column("uuid[]", f"{{{UUID}}}", [UUID]),
        "enum_array": Column("mood[]", "{ok,sad}", ["ok", "sad"]),
    },
    "decimals": {
        "scaled": Column("numeric(10, 2)", "-123.4", decimal(10, 2, "-123.40")),
        "zero": Column("numeric(10, 2)", "0", decimal(10, 2, "0.00")),
        "whole": Column("numeric(5)", "128", decimal(5, 0, "128")),
        "longest": Column("numeric(38, 10)", f"-{'9' * 28}.{'9' * 10}", decimal(38, 10, f"-{'9' * 28}.{'9' * 10}")),
        "not_a_number": Column("numeric(10, 2)", "NaN", None, {"strings": "NAN", "doubles": float("nan")}),
        "money": Column("money", "-1234.56", decimal(38, 2, "-1234.56")),
        "domain": Column("price", "1.5", decimal(6, 2, "1.50")),
        "array": Column("numeric(5, 2)[]", "{1.5,NULL}", [decimal(5, 2, "1.50"), None]),
        "unscaled": unscaled("-0.000000012"),
        "unscaled_wide": unscaled(WIDE),
    },
    "odd_scales": {
        "negative": Column("numeric(3, -2)", "-99900", decimal(5, 0, "-99900")),
        "negative_zero": Column("numeric(3, -2)", "0", decimal(5, 0, "0")),
        "beyond_precision": Column("numeric(3, 5)", "0.00999", decimal(5, 5, "0.00999")),
    },
    "wide": {"wide": Column("numeric(60, 10)", WIDE, decimal(60, 10, WIDE))},
    "times": {
        "time": Column("time", "01:02:03.456789", time("01:02:03.456789")),
        "time3": Column("time(3)", "23:59:59.999", time("23:59:59.999")),
        "time0": Column("time(0)", "00:00", time("00:00:00")),
        "array": Column("time(3)[]", "{12:00,NULL}", [time("12:00:00"), None]),
    },
    "timestamps": {
        "date": Column("date", "2026-01-31", date("2026-01-31")),
        "date_old": Column("date", "1969-12-31", date("1969-12-31")),
        "timestamp": Column("timestamp", "2026-01-31 12:00:00.123456", local("2026-01-31 12:00:00.123456")),
        "timestamp3": Column("timestamp(3)", "2026-01-31 12:00:00.123", local("2026-01-31 12:00:00.123")),
        "timestamp_old": Column("timestamp", "1969-12-31 23:59:59.5", local("1969-12-31 23:59:59.5")),
        # Clocks in the readers' time zone skip this hour.
        "timestamp0": Column("timestamp(0)", "2026-03-08 02:30", local("2026-03-08 02:30:00")),
        "timestamptz": Column("timestamptz", "2026-01-31 12:00:00.123456+02", instant("2026-01-31 10:00:00.123456")),
        "timestamptz3": Column("timestamptz(3)", "1969-12-31 23:59:59.5+00", instant("1969-12-31 23:59:59.5")),
        # They show this hour twice.
        "timestamptz0": Column("timestamptz(0)", "2026-11-01 01:30-04", instant("2026-11-01 05:30:00")),
        "date_array": Column("date[]", "{2026-01-31,NULL}", [date("2026-01-31"), None]),
        "timestamp_array": Column("timestamp[]", "{2026-01-31 12:00}", [local("2026-01-31 12:00:00")]),
        "timestamptz_array": Column("timestamptz[]", "{2026-01-31 12:00+01,NULL}", [instant("2026-01-31 11:00:00"), None]),
    },
    "extremes": {
        "date_bc": Column("date", "0044-03-15 BC", date("-43-03-15")),
        "date_far": Column("date", "20231-01-05", date("20231-01-05")),
        "date_last": Column("date", "infinity", Typed("date", 2**31 - 1)),
        "date_first": Column("date", "-infinity", Typed("date", 1 - 2**31)),
        "timestamp_bc": Column("timestamp", "0044-03-15 01:02:03 BC", local("-43-03-15 01:02:03")),
        "timestamp_far": Column("timestamp", "20231-01-05 01:02:03", local("20231-01-05 01:02:03")),
        "timestamp_last": Column("timestamp", "infinity", Typed("local", LATEST_MICROS)),
        "timestamp_first": Column("timestamp", "-infinity", Typed("local", -LATEST_MICROS)),
        "timestamp3_last": Column("timestamp(3)", "infinity", Typed("local", LATEST_MILLIS)),
        "timestamp3_first": Column("timestamp(3)", "-infinity", Typed("local", -LATEST_MILLIS)),
        "timestamptz_bc": Column("timestamptz", "0044-03-15 01:02:03+00 BC", instant("-43-03-15 01:02:03")),
        "timestamptz_far": Column("timestamptz", "9999-12-31 23:59:59-05", instant("10000-01-01 04:59:59")),
        "timestamptz_last": Column("timestamptz", "infinity", Typed("instant", LATEST_MICROS)),
        "timestamptz_first": Column("timestamptz", "-infinity", Typed("instant", -LATEST_MICROS)),
    },
    "end_of_day": {"time": Column("time", "24:00", time("24:00:00"))},
}


def in_mode(mode: str, value: Any) -> object:
    match mode, value:
        case _, list():
            return [in_mode(mode, item) for item in value]
        case "strings", Typed(kind, digits) if kind.startswith("decimal"):
            return digits
        case "doubles", Typed(kind, digits) if kind.startswith("decimal"):
            return float(digits)
        # Connect's own types have milliseconds, and its only timestamp is in UTC.
        case "doubles", Typed("time" | "local" as kind, int(nanos)):
            whole = abs(nanos) - abs(nanos) % NANOS["ms"]
            return Typed("time" if kind == "time" else "instant", whole if nanos > 0 else -whole)
    return value


def unfit_readers(mode: str, table: str) -> tuple[str, ...]:
    if table == "wide" and "decimal.handling.mode" not in MODES[mode]:
        return ("Spark", "DuckDB")
    return ("Spark",) if table == "end_of_day" else ()


def create_tables(database: Database) -> None:
    """The types include all that the suite `connect` has."""
    own = {column.type for table in TABLES.values() for column in table.values()}
    missing = {column.type for column in columns.COLUMNS.values()} - own
    assert not missing, f"no table has the types {missing}"
    database.run(columns.DEFINITIONS)
    for name, table in TABLES.items():
        definitions = ", ".join(f"{quoted(name)} {column.type}" for name, column in table.items())
        database.run(f"create table {name} (id int primary key, {definitions})")
        database.run(f"insert into {name} values (1{', %s' * len(table)})", *(column.literal for column in table.values()))
        database.run(f"insert into {name} (id) values (2)")


def write(database: Database, server: OttlaWithRegistry, worker: Worker) -> list[Case]:
    """Starts a source for each mode."""
    create_tables(database)
    cases = []
    for mode, settings in MODES.items():
        converters = workers.avro(server) if mode in WITH_AVRO else {}
        worker.put(mode, {**workers.source(database, mode), **settings, **converters})
        for name, table in TABLES.items():
            values = {name: column.by_mode.get(mode, in_mode(mode, column.value)) for name, column in table.items()}
            cases.append(Case(f"{mode}.public.{name}", values, unfit_readers(mode, name), within="after"))
    return cases
