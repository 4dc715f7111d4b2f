"""Share groups with real clients, and with Apache Kafka's tools.

    kills   workers in Java, Go, Python and Rust share flights on three nodes while brokers and workers are killed; each
            flight is accepted or becomes a dead letter, and none returns after its acknowledgement was confirmed
    safe    the same workers share twelve partitions of a queue from `ottla queue create`, with hangs, kills and two redrives;
            every good flight is accepted, and only poison has letters
    ordered the same workers get the flights keyed by aircraft from an ordered queue, with hangs and kills; their journals
            have each aircraft's flights in order
    tools   Apache Kafka's tools consume, list, describe, reset, delete and decode a share group

The full run is: .ci/queues --flights flights.csv.xz --rows 336776 --kills 10

Needs Java, Maven, Go, and the Rust worker: cargo build -p ottla-client --examples. The logs and journals of each check are in
run/ of the work directory."""

import argparse
import importlib
import sys
from pathlib import Path

from support import checks, options
from support.paths import TARGET
from support.ports import Ports
from support.processes import Processes

from suites.queues import install
from suites.queues.inputs import Inputs

CHECKS = ("kills", "safe", "ordered", "tools")


def main(given: argparse.Namespace, folder: Path) -> bool:
    inputs = Inputs(given.examples.resolve() / "flights_worker", given.flights, given.rows, given.kills, given.seed)

    def check(name: str, processes: Processes) -> str:
        # The checks import confluent-kafka, which is only there after the installation.
        return importlib.import_module(f"suites.queues.{name}").check(processes, inputs)

    names = checks.select(CHECKS, given.only)
    suite = checks.IsolatedChecks(folder, install.programs(given.ottla), Ports.of("queues"), given.seed)
    return suite.run(names, check, at_once=2)


ask = options.parser(__doc__)
options.add_ottla(ask)
ask.add_argument("--examples", type=Path, default=TARGET / "debug/examples", metavar="DIR", help="(target/debug/examples)")
options.add_only(ask, "tools")
options.add_flights(ask)
ask.add_argument("--rows", type=int, default=4000, help="how many flights, at least (%(default)s)")
ask.add_argument("--kills", type=int, default=3, help="how often a broker and two workers are killed (%(default)s)")
ask.add_argument("--seed", type=int, default=1, help="chooses the order of the victims (%(default)s)")
options.add_work(ask)
arguments = ask.parse_args()
with options.run_directory(arguments.work) as directory:
    sys.exit(0 if main(arguments, directory) else 1)
