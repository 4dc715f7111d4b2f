"""Links and mirrors between real clusters, with Apache Kafka, MirrorMaker 2, the Java client and confluent-kafka.

    migration     Kafka moves to Ottla under load by a link, and back by the mirror
    secured       a Kafka with SCRAM, ACLs, transactions, Streams and Connect moves in two stages, and back by `link reverse`
    aggregation   two regions are mirrored into a third cluster while mirrors and brokers are killed
    takeover      Ottla's mirror takes over from a running MirrorMaker
    formats       RemoteClusterUtils reads the mirror's heartbeats and checkpoints
    applications  a streams application, a queue and PostgreSQL sinks keep exact results in a switch, its return and a restore

Needs Java, Maven, Debian's PostgreSQL, and the examples: cargo build -p ottla-streams --examples. The logs of each check are in
run/ of the work directory."""

import argparse
import importlib
import sys
from pathlib import Path

from support import checks, options
from support.paths import TARGET
from support.ports import Ports
from support.processes import Processes

from suites.clusters import install

CHECKS = ("migration", "secured", "aggregation", "takeover", "formats", "applications")


def main(given: argparse.Namespace, folder: Path) -> bool:
    def check(name: str, processes: Processes) -> str:
        # The checks import confluent-kafka and psycopg, which are only there after the installation.
        module = importlib.import_module(f"suites.clusters.{name}")
        if name == "applications":
            return module.check(processes, given.examples.resolve(), given.flights, given.rows)
        return module.check(processes, given.seed)

    names = checks.select(CHECKS, given.only)
    return checks.IsolatedChecks(folder, install.programs(given.ottla), Ports.of("clusters"), given.seed).run(names, check)


ask = options.parser(__doc__)
options.add_ottla(ask)
ask.add_argument("--examples", type=Path, default=TARGET / "debug/examples", metavar="DIR", help="(target/debug/examples)")
options.add_only(ask, "takeover|formats")
options.add_flights(ask)
ask.add_argument("--rows", type=int, default=5000, help="how many flights the applications get (%(default)s)")
ask.add_argument("--seed", type=int, default=1, help="draws who is killed, and for how long (%(default)s)")
options.add_work(ask)
arguments = ask.parse_args()
with options.run_directory(arguments.work) as directory:
    sys.exit(0 if main(arguments, directory) else 1)
