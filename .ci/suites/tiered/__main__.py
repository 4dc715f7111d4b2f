"""Tiered storage with a real object store, SeaweedFS, and with real clients.

    kills     flights go through three nodes into the store while nodes and the store are killed, and Java and librdkafka read
              them from there; then all log directories are deleted, and the cluster is restored from the bucket
    refusals  a wrong key, a missing bucket, a store that ignores conditional writes, and another cluster's prefix
    damage    damaged, shortened and missing objects
    sink      the S3 sink writes each record once, while its worker and the store are killed
    disaster  a cluster with dedicated controllers runs a streams job, a connector and a queue, and loses all its disks
    azure     uploads, a rotated key and a restore with Microsoft's Azurite
    formats   pyarrow and fastavro read the S3 sink's Parquet and Avro

The full run is: .ci/tiered --flights flights.csv.xz --rows 336776 --kills 9

Needs Java, Maven, npm, micromamba for conda-forge's SeaweedFS, and the examples: cargo build -p ottla-streams --examples.
The logs and data of each check are in run/ of the work directory."""

import argparse
import importlib
import sys
from pathlib import Path

from support import checks, options
from support.paths import TARGET
from support.ports import Ports

from suites.tiered import install
from suites.tiered.inputs import Inputs

# The slowest come first.
CHECKS = ("kills", "disaster", "sink", "refusals", "damage", "azure", "formats")


def main(given: argparse.Namespace, folder: Path) -> bool:
    inputs = Inputs(given.flights, given.rows, given.times, given.kills, given.seed, given.examples.resolve())
    names = checks.select(CHECKS, given.only)
    suite = checks.IsolatedChecks(folder, install.programs(given.ottla), Ports.of("tiered"), given.seed)
    # The checks import confluent-kafka and boto3, which are only there after the installation.
    modules = {name: importlib.import_module(f"suites.tiered.{name}") for name in names}
    return suite.run(names, lambda name, processes: modules[name].check(processes, inputs), at_once=2)


ask = options.parser(__doc__)
options.add_ottla(ask)
options.add_only(ask, "damage")
options.add_flights(ask)
ask.add_argument("--rows", type=int, default=10_000, help="how many flights (%(default)s)")
ask.add_argument("--times", type=int, default=10, help="how often each flight is written, at least (%(default)s)")
ask.add_argument("--kills", type=int, default=2, help="rounds that kill a node, then both, then the store (%(default)s)")
ask.add_argument("--seed", type=int, default=1, help="chooses the nodes that are killed (%(default)s)")
ask.add_argument("--examples", type=Path, default=TARGET / "debug/examples", metavar="DIR", help="(target/debug/examples)")
options.add_work(ask)
arguments = ask.parse_args()
with options.run_directory(arguments.work) as directory:
    sys.exit(0 if main(arguments, directory) else 1)
