"""Measures the CPU and memory of ottla-streams beside Kafka Streams. Not part of CI.

Both process the same filled topics of four partitions on one Ottla broker: exactly once, in a streams group, with one thread
and with state on disk. Java has default JVM flags and RocksDB. It runs once without its cache, which gives the same output as
ottla-streams, and once with the default cache, which merges updates. Only the application's process is counted, from its
start; the rate of the second half leaves out the JVM's start and most of its compilation.

Then ottla-streams alone makes an asynchronous call of 20 ms for each record. Last, it counts more and more
distinct keys, and is restarted after kill -9.

Needs Java, Maven, an optimised build of the broker, and several GB of disk."""

import argparse
import importlib
import subprocess
import sys
from pathlib import Path

from suites.streams import install
from support import options
from support.paths import ROOT, TARGET
from support.ports import Ports
from support.processes import supervised

WORKLOADS = ("count", "windowed", "join", "calls")


def build() -> Path:
    command = ["cargo", "build", "--release", "-p", "ottla-streams", "--example", "workloads", "--target-dir", str(TARGET)]
    subprocess.run(command, cwd=ROOT, check=True)
    return TARGET / "release/examples/workloads"


def main(given: argparse.Namespace, folder: Path) -> bool:
    program = given.program.resolve() if given.program else build()
    programs = install.programs(given.ottla, Path(__file__).with_name("Workloads.java"))
    with supervised(folder, programs, Ports.of("streams-benchmark")) as processes:
        # The module imports confluent-kafka, which is only there after the installation.
        benchmark = importlib.import_module("benchmarks.streams.benchmark")
        try:
            return benchmark.run(processes, program, given.workloads, given.records, given.keys)
        except AssertionError:
            print(processes.log_ends())
            raise


ask = options.parser(__doc__)
options.add_ottla(ask)
ask.add_argument("--program", type=Path, metavar="PATH", help="the example `workloads`; built if absent")
ask.add_argument("--workloads", nargs="*", choices=WORKLOADS, default=WORKLOADS, help="which to compare (all)")
ask.add_argument("--records", type=int, default=4_000_000, help="how many records each workload has (%(default)s)")
ask.add_argument(
    "--keys", type=int, nargs="*", default=[1_000_000, 10_000_000], help="the numbers of distinct keys %(default)s"
)
options.add_work(ask)
arguments = ask.parse_args()
with options.run_directory(arguments.work) as directory:
    sys.exit(0 if main(arguments, directory) else 1)
