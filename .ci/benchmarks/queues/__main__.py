"""Measures a queue on one node of Ottla beside one of Apache Kafka. Not part of CI.

1 and 50 workers of franz-go accept the records of one filled partition, and wait for each confirmation. After a warm-up,
the broker's CPU time is divided by the acknowledged records. Ottla runs twice: with its default, which syncs each
acknowledgement to disk, and without syncs, as Kafka does by default.

Kafka's CPU time for a fetch grows with the fetch's size limit, however few records it hands out. With franz-go's default
of 50 MiB it is over 20 times as high, so the workers ask for little more than they take. Raise --fetch-bytes with --batch.

Wake-ups are the voluntary context switches of the broker's threads: before it has a share group, with groups whose workers
have left, and with one worker that polls an empty queue.

Needs Java, Maven, Go, and an optimised build of the broker."""

import argparse
import importlib
from pathlib import Path

from suites.queues import install
from support import options
from support.ports import Ports
from support.processes import supervised


def main(given: argparse.Namespace, folder: Path) -> None:
    with supervised(folder, install.programs(given.ottla), Ports.of("queues-benchmark")) as processes:
        try:
            # The module imports confluent-kafka, which is only there after the installation.
            if given.ordered:
                importlib.import_module("benchmarks.queues.ordered").run(processes, given.records, given.batch)
            else:
                module = importlib.import_module("benchmarks.queues.benchmark")
                module.run(processes, given.records, given.batch, given.fetch_bytes)
        except AssertionError:
            print(processes.log_ends())
            raise


ask = options.parser(__doc__)
options.add_ottla(ask)
ask.add_argument("--records", type=int, default=600_000, help="how many records the partition has (%(default)s)")
ask.add_argument("--batch", type=int, default=10, help="the records in each batch and each fetch (%(default)s)")
ask.add_argument("--fetch-bytes", type=int, default=4096, help="the size limit of each fetch (%(default)s)")
ask.add_argument("--ordered", action="store_true", help="measures an ordered queue with 64 workers instead")
options.add_work(ask)
arguments = ask.parse_args()
with options.run_directory(arguments.work) as directory:
    main(arguments, directory)
