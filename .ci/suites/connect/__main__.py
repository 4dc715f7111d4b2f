"""`ottla connect` with real PostgreSQL, beside Kafka Connect with Debezium.

    kills       flights go from one database into another under changes, while workers and brokers are killed ten times
    shapes      column types and kinds of tables give Debezium's events, and arrive through the sink in JSON and Avro
    faults      bad input gives a status with the cause and the fix; odd names arrive intact; TLS
    large       a transaction of a million rows takes bounded memory, and arrives once although the worker is killed
    changes     each known fault of migrations and of the sink gives the right result
    history     failovers, restores and lost publications
    snapshot    a snapshot under changes and kills ends equal
    migrations  after generated migrations on PostgreSQL 15 and 18, each table equals its copy or the sink has stopped for it
    replicas    in generated histories with the source's schema in the target, each difference is reported and repaired
    java        the guide to Java connectors works with MySQL, and Kafka's worker starts on a secured cluster

Needs Java, Maven, Debian's PostgreSQL and PgBouncer, and micromamba for conda-forge's.
The logs of each check are in run/ of the work directory."""

import argparse
import importlib
import sys
from pathlib import Path

from support import checks, options
from support.ports import Ports
from support.processes import Processes

from suites.connect import install
from suites.connect.inputs import Inputs

CHECKS = ("kills", "shapes", "faults", "large", "changes", "history", "snapshot", "migrations", "replicas", "java")


def main(given: argparse.Namespace, folder: Path) -> bool:
    def check(name: str, processes: Processes) -> str:
        # The checks import confluent-kafka and psycopg, which are only there after the installation.
        return importlib.import_module(f"suites.connect.{name}").check(processes, inputs)

    inputs = Inputs(given.flights, given.rows, given.seed, given.histories)
    names = checks.select(CHECKS, given.only)
    suite = checks.IsolatedChecks(folder, install.programs(given.ottla), Ports.of("connect"), given.seed)
    # The checks spend much of their time waiting for sessions to expire.
    return suite.run(names, check, at_once=2)


ask = options.parser(__doc__)
options.add_ottla(ask)
options.add_only(ask, "shapes|faults")
options.add_flights(ask)
ask.add_argument("--rows", type=int, default=5000, help="how many flights, at least 2000 (%(default)s)")
ask.add_argument("--seed", type=int, default=1, help="generates the changes, the kills and the first history (%(default)s)")
ask.add_argument("--histories", type=int, default=Inputs.histories, help="half as many as each check runs (%(default)s)")
options.add_work(ask)
arguments = ask.parse_args()
with options.run_directory(arguments.work) as directory:
    sys.exit(0 if main(arguments, directory) else 1)
