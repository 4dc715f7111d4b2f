"""Measures the CPU and memory of `ottla mirror` beside MirrorMaker 2, and of a link. Not part of CI.

Both mirrors copy the same backlog between the same two Ottla brokers, with their default delivery modes. The first half
warms them up, and CPU time is counted for the rest. Idle costs are measured with 500 and 5,000 partitions. Needs Java,
Maven, an optimised build, and eight times --gigabytes of disk."""

import argparse
import importlib
from pathlib import Path

from suites.clusters import install
from support import options
from support.ports import Ports
from support.processes import supervised


def main(given: argparse.Namespace, folder: Path) -> None:
    with supervised(folder, install.programs(given.ottla), Ports.of("mirror-benchmark")) as processes:
        try:
            # The module imports confluent-kafka, which is only there after the installation.
            importlib.import_module("benchmarks.mirror.benchmark").run(processes, given.gigabytes)
        except AssertionError:
            print(processes.log_ends())
            raise


ask = options.parser(__doc__)
options.add_ottla(ask)
ask.add_argument("--gigabytes", type=float, default=1, help="how much is measured (%(default)s)")
options.add_work(ask)
arguments = ask.parse_args()
with options.run_directory(arguments.work) as directory:
    main(arguments, directory)
