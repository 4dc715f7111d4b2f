"""The S3 sink's Parquet and Avro files mean the same to Spark, DuckDB, pyarrow and fastavro as to those who wrote the values.

Every type comes from PostgreSQL, in each mode of the source, and from an Avro producer. The readers are in New York's time zone.

Needs Java, Maven and Debian's PostgreSQL. The files and the logs are in run/ of the work directory."""

import importlib
import os
import sys
import time
from pathlib import Path

from support import install, options
from support.ports import Ports
from support.processes import Programs, supervised

from suites.connect.install import PSYCOPG
from suites.tiered.install import READERS

SPARK = [f"org.apache.spark:spark-{name}_2.13:4.3.0" for name in ("sql", "avro")]
DUCKDB = "duckdb==2.0.1"


def main(ottla: Path, folder: Path) -> bool:
    python = install.importable(install.CONFLUENT_KAFKA, PSYCOPG, DUCKDB, *READERS)
    classes = install.java_classes([Path(__file__).with_name("SparkReader.java")], install.jars(*SPARK))
    # These import the readers, which are only there after the installation.
    comparison, readers = (importlib.import_module(f"suites.files.{name}") for name in ("comparison", "readers"))
    os.environ["TZ"] = readers.ZONE
    time.tzset()
    with supervised(folder, Programs(ottla, python, classes), Ports.of("files")) as processes:
        return bool(comparison.run(processes))


ask = options.parser(__doc__)
options.add_ottla(ask)
options.add_work(ask)
arguments = ask.parse_args()
with options.run_directory(arguments.work) as directory:
    sys.exit(0 if main(arguments.ottla, directory) else 1)
