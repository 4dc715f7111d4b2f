"""Measures tiered storage. Not part of CI.

    cpu        the broker's CPU for each GB uploaded and read back, beside Apache Kafka with its LocalTieredStorage
    seaweedfs  the requests for each GB, and a consumer that catches up beside plain downloads with curl
    moves      moving a replica of a 1 GB topic, and of a 10 GB topic
    memory     the broker's memory with 500 and with 5,000 remote segments

Needs Java, Maven, Go, curl, micromamba for conda-forge's SeaweedFS, and an optimised build of the broker. It writes
about 45 GB, and needs 15 GB at a time. If the disk is slow and there is enough memory, use --work /dev/shm/tiered."""

import argparse
import importlib
import shutil
import time
from pathlib import Path

from suites.tiered import install
from support import checks, options
from support.ports import Ports
from support.processes import supervised

PARTS = ("cpu", "seaweedfs", "moves", "memory")


def main(given: argparse.Namespace, folder: Path) -> None:
    programs, ports, began = install.programs(given.ottla, has_kafka=True), Ports.of("tiered-benchmark"), time.monotonic()
    # The module imports confluent-kafka and boto3, which are only there after the installation.
    benchmark = importlib.import_module("benchmarks.tiered.benchmark")
    for name in checks.select(PARTS, given.only):
        with supervised(folder / name, programs, ports) as processes:
            try:
                getattr(benchmark, name)(processes, given.scale)
            except AssertionError:
                print(processes.log_ends())
                raise
        # The next part needs the space. The logs stay.
        for data in filter(Path.is_dir, (folder / name).iterdir()):
            shutil.rmtree(data)
    print(f"\nThe run has taken {time.monotonic() - began:.0f} s.")


ask = options.parser(__doc__)
options.add_ottla(ask)
options.add_only(ask, "cpu")
ask.add_argument("--scale", type=float, default=1, help="multiplies all sizes; 0.05 is enough to try it (%(default)s)")
options.add_work(ask)
arguments = ask.parse_args()
with options.run_directory(arguments.work) as directory:
    main(arguments, directory)
