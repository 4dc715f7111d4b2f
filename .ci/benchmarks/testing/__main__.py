"""Measures `ottla test` beside Apache Kafka, and `ottla check`. Not part of CI.

    start    from the start of the process to the first acknowledged record, with one node and with three
    tests    tests that each start a cluster, write a record, read it and end the cluster
    pytest   the same with the pytest plug-in and confluent-kafka, whose own waits are then included
    check    the time and memory to check a million operations

Kafka's times include formatting its storage. Its JVMs get the options that start fastest, and it is killed at the end. Except
in `pytest`, the client is a few lines of Python that retry every 5 ms, so that no client's backoff is measured.

Needs Java, Maven and the release build."""

import argparse
from collections.abc import Callable
from functools import partial
from pathlib import Path

from suites.testing import check
from support import options
from support.checks import select

from benchmarks.testing import benchmark


def check_history(ottla: Path, work: Path) -> None:
    cost = check.benchmark(ottla, work)
    print(
        f"check of {check.BENCHMARK_OPERATIONS:,} operations: {cost['seconds']:.1f} s, {cost['megabytes']:.0f} MB", flush=True
    )


def main(given: argparse.Namespace, folder: Path) -> None:
    parts: dict[str, Callable[[Path], None]] = {
        "start": partial(benchmark.start, given.ottla),
        "tests": partial(benchmark.tests, given.ottla),
        "pytest": partial(benchmark.pytest_tests, given.ottla),
        "check": partial(check_history, given.ottla),
    }
    for name in select(parts, given.only):
        (folder / name).mkdir(parents=True)
        parts[name](folder / name)


ask = options.parser(__doc__)
options.add_ottla(ask)
options.add_only(ask, "start|check")
options.add_work(ask)
arguments = ask.parse_args()
with options.run_directory(arguments.work) as directory:
    main(arguments, directory)
