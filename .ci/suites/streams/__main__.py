"""The library ottla-streams and the broker's streams groups, beside Kafka Streams.

    flights     the example on two instances, with ten kills of instances and brokers, gives the results of Kafka Streams
    topologies  generated topologies with disordered input give the same outputs as in Kafka Streams' TopologyTestDriver
    kafka       the examples give the same results against Apache Kafka, although the instances are killed
    planes      a backlog from confluent-kafka joins and counts in full, with its own partitioner and with Java's
    tools       Apache Kafka's tools list, describe, reset, delete and decode the streams group of a Java application

Needs Java, Maven, and the examples: cargo build -p ottla-streams --examples. The logs of each check are in run/ of the work
directory."""

import argparse
import importlib
import sys
from pathlib import Path

from support import checks, options
from support.paths import TARGET
from support.ports import Ports
from support.processes import Processes

from suites.streams import install, topologies
from suites.streams.inputs import Inputs

# The module and function of each check. The longest comes first, so that the others run beside it.
CHECKS = {
    "flights": ("examples", "on_ottla"),
    "topologies": ("topologies", "check"),
    "kafka": ("examples", "on_kafka"),
    "planes": ("planes", "check"),
    "tools": ("tools", "check"),
}


def main(given: argparse.Namespace, folder: Path) -> bool:
    inputs = Inputs(given.examples.resolve(), given.seed, given.count, given.save, given.data, given.rows)
    if given.replay:
        print(topologies.replay(inputs.examples / "interpret", given.replay))
        return True

    def check(name: str, processes: Processes) -> str:
        # The checks import confluent-kafka, which is only there after the installation.
        module, function = CHECKS[name]
        return getattr(importlib.import_module(f"suites.streams.{module}"), function)(processes, inputs)

    names = checks.select(CHECKS, given.only)
    suite = checks.IsolatedChecks(folder, install.programs(given.ottla), Ports.of("streams"), given.seed)
    # The checks with kills spend much of their time waiting for sessions to expire.
    return suite.run(names, check, at_once=2)


ask = options.parser(__doc__)
options.add_ottla(ask)
ask.add_argument("--examples", type=Path, default=TARGET / "debug/examples", metavar="DIR", help="(target/debug/examples)")
options.add_only(ask, "flights|tools")
ask.add_argument("--seed", type=int, default=1, help="generates the topologies, the flights and the kills (%(default)s)")
ask.add_argument("--count", type=int, default=150, help="how many topologies (%(default)s)")
ask.add_argument(
    "--save", type=Path, metavar="FILE", help="writes each topology with its input and Java's outputs as JSON lines"
)
ask.add_argument("--replay", type=Path, metavar="FILE", help="only compares with the outputs in such a file, without Java")
ask.add_argument("--data", type=Path, metavar="DIR", help="has the flights, weather and planes of nycflights13; else generated")
ask.add_argument("--rows", type=int, default=20000, help="how many flights (%(default)s)")
options.add_work(ask)
arguments = ask.parse_args()
with options.run_directory(arguments.work) as directory:
    sys.exit(0 if main(arguments, directory) else 1)
