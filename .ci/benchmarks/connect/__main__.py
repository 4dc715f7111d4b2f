"""Measures the CPU and memory of `ottla connect` beside Kafka Connect with Debezium. Not part of CI.

Both read the same snapshot and then the same backlog of changes from PostgreSQL into a topic of an Ottla broker, exactly
once and with the same converters. Each measurement follows an equal run that warms the workers up, and counts only the
worker's process. Needs Java, Maven, Debian's PostgreSQL, an optimised build, and 30 KB of disk for each row."""

import argparse
import importlib
from pathlib import Path

from suites.connect import install
from suites.connect.inputs import Inputs
from support import options
from support.ports import Ports
from support.processes import supervised


def main(given: argparse.Namespace, folder: Path) -> None:
    with supervised(folder, install.programs(given.ottla), Ports.of("connect-benchmark")) as processes:
        try:
            # The module imports confluent-kafka and psycopg, which are only there after the installation.
            module = "comparison" if given.comparison else "benchmark"
            importlib.import_module(f"benchmarks.connect.{module}").run(processes, Inputs(given.flights, given.rows))
        except AssertionError:
            print(processes.log_ends())
            raise


ask = options.parser(__doc__)
options.add_ottla(ask)
options.add_flights(ask)
ask.add_argument("--rows", type=int, default=100000, help="how many flights, and how many changes (%(default)s)")
ask.add_argument("--comparison", action="store_true", help="measures what comparing a copy costs the databases instead")
options.add_work(ask)
arguments = ask.parse_args()
with options.run_directory(arguments.work) as directory:
    main(arguments, directory)
