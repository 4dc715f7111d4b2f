"""Reads files with other implementations. Each gives its rows in the form of values.py, or the text of its error."""

import functools
import json
import os
from collections.abc import Callable, Sequence
from decimal import Decimal
from pathlib import Path
from typing import Any

import duckdb
import fastavro
import pyarrow
from pyarrow import parquet
from support.processes import Processes
from support.waiting import DEADLINE_SECONDS

from suites.files.values import NANOS, Typed, decimal

type Result = list[dict[str, Any]] | str
ZONE = "America/New_York"
# The launcher of Spark gives the JVM these too.
SPARK_OPTIONS = [f"--add-opens=java.base/{package}=ALL-UNNAMED" for package in ("java.nio", "sun.nio.ch", "sun.util.calendar")]
# The kind and the unit of Avro's logical types, under fastavro's names.
AVRO_TYPES = {
    "int-date": ("date", 1),
    "int-time-millis": ("time", NANOS["ms"]),
    "long-time-micros": ("time", NANOS["us"]),
    **{
        f"long-{prefix}timestamp-{name}": (kind, NANOS[unit])
        for prefix, kind in (("", "instant"), ("local-", "local"))
        for name, unit in (("millis", "ms"), ("micros", "us"), ("nanos", "ns"))
    },
}


def from_arrow(scalar: Any) -> Any:
    kind, types = scalar.type, pyarrow.types
    if not scalar.is_valid:
        return None
    if types.is_decimal(kind):
        return decimal(kind.precision, kind.scale, f"{scalar.as_py():f}")
    if types.is_date32(kind):
        return Typed("date", scalar.value)
    if types.is_time(kind):
        return Typed("time", scalar.value * NANOS[kind.unit])
    if types.is_timestamp(kind):
        return Typed("instant" if kind.tz else "local", scalar.value * NANOS[kind.unit])
    if types.is_map(kind):
        return {entry[0].as_py(): from_arrow(entry[1]) for entry in scalar.values}
    if types.is_list(kind):
        return [from_arrow(item) for item in scalar.values]
    if types.is_struct(kind):
        return {name: from_arrow(member) for name, member in scalar.items()}
    return scalar.as_py()


def rows_of(table: Any) -> Result:
    return [{name: from_arrow(table[name][n]) for name in table.column_names} for n in range(table.num_rows)]


def with_pyarrow(file: Path) -> Result:
    try:
        return rows_of(parquet.ParquetFile(file).read())
    except (pyarrow.ArrowException, OSError) as error:
        return str(error)


def with_duckdb(file: Path) -> Result:
    with duckdb.connect(config={"autoinstall_known_extensions": False}) as database:
        database.execute(f"set timezone = '{ZONE}'")
        try:
            return rows_of(database.read_parquet(str(file), hive_partitioning=False).to_arrow_table())
        except (duckdb.Error, OSError) as error:
            return str(error)


def with_fastavro(file: Path) -> Result:
    """Python's own dates end with the year 9999 and have no nanoseconds, so this replaces the readers of logical types."""

    def temporal(kind: str, unit: int, count: int, *_: object) -> Typed:
        return Typed(kind, count * unit)

    def digits(data: bytes, schema: Any, *_: object) -> Typed:
        number = Decimal(f"{int.from_bytes(data, signed=True)}e-{schema['scale']}")
        return decimal(schema["precision"], schema["scale"], f"{number:f}")

    known: dict[str, Any] = fastavro.read.LOGICAL_READERS
    known.update({name: functools.partial(temporal, *meaning) for name, meaning in AVRO_TYPES.items()})
    known["bytes-decimal"] = digits
    with file.open("rb") as content:
        rows: list[Any] = list(fastavro.reader(content))
    return rows


def from_spark(members: dict[str, Any]) -> object:
    match members:
        case {"$kind": "float", "$value": text}:
            return float(text)
        case {"$kind": "bytes", "$value": text}:
            return bytes.fromhex(text)
        case {"$kind": kind, "$value": value}:
            return Typed(kind, value)
    return members


def with_spark(processes: Processes, files: Sequence[Path]) -> dict[Path, Result]:
    """Reads all files in one session."""
    result = processes.folder / "spark.json"
    options = ["-Xmx1g", "-Dlog4j2.level=WARN", f"-Duser.timezone={ZONE}", f"-Djava.io.tmpdir={processes.folder}"]
    command = processes.java(*options, *SPARK_OPTIONS, "SparkReader", result, *files)
    variables = {**os.environ, "SPARK_LOCAL_IP": "127.0.0.1"}
    status = processes.launch("spark", command, cwd=processes.folder, env=variables).wait(3 * DEADLINE_SECONDS)
    assert status == 0, f"Spark ends with {status}\n{processes.log('spark')[-3000:]}"
    return {Path(file): rows for file, rows in json.loads(result.read_text(), object_hook=from_spark).items()}


def by_format(processes: Processes, files: Sequence[Path]) -> dict[str, dict[str, Callable[[Path], Result]]]:
    """The readers of each format. pyarrow reads no Avro, and DuckDB only with an extension that it would have to download."""
    spark = with_spark(processes, files).__getitem__
    return {
        "Parquet": {"Spark": spark, "DuckDB": with_duckdb, "pyarrow": with_pyarrow},
        "Avro": {"Spark": spark, "fastavro": with_fastavro},
    }
