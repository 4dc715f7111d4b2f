"""Measures an ordered queue beside an unordered one, and beside Kafka's consumer group and share group."""

import dataclasses
import itertools
import random
import time

from suites.queues import groups
from support import usage
from support.processes import Processes
from support.servers import Server

from benchmarks.queues.benchmark import VALUE, acknowledged, row, start_brokers, start_load

WORKERS = 64
KEYS = 1000
FETCH_RECORDS = 50
# What an ordered queue gives each of these workers at a time.
SHARED_RECORDS = 6
FETCH_BYTES = 65536
# With half of the jobs on one key, the window lasts for about six seconds.
WARM_UP_SECONDS = 1.5
MEASURED_SECONDS = 4
RUNS = itertools.count()


@dataclasses.dataclass(frozen=True)
class Group:
    title: str
    server: Server
    kind: str = "share"
    is_ordered: bool = False
    fetch_records: int = FETCH_RECORDS

    def measure(self, topic: str, job_ms: int, records: int) -> tuple[float, float]:
        """Returns the jobs in a second, and the broker's microseconds of CPU for each."""

        def sample(seconds: float, limit: int) -> tuple[float, float, int]:
            until = time.monotonic() + seconds
            while time.monotonic() < until and acknowledged(load) < limit:
                time.sleep(0.05)
            return time.monotonic(), usage.cpu_seconds(self.server.node(1)), acknowledged(load)

        name = f"run-{next(RUNS)}"
        settings = {"share.auto.offset.reset": "earliest", "share.assignment.interval.ms": 0}
        groups.configure(self.server, name, settings | ({"ottla.share.ordered": "true"} if self.is_ordered else {}))
        with start_load(self.server, topic, name, WORKERS, self.fetch_records, FETCH_BYTES, job_ms, self.kind) as load:
            self.server.processes.wait("the workers get no records", lambda: acknowledged(load))
            before = sample(WARM_UP_SECONDS, records // 3)
            seconds, cpu, count = (now - then for now, then in zip(sample(MEASURED_SECONDS, records * 9 // 10), before))
        return count / seconds, 1e6 * cpu / max(count, 1)


def fill(server: Server, topic: str, records: int, batch: int, hot_share: float) -> None:
    chosen = random.Random(1)
    keys = (b"hot" if chosen.random() < hot_share else b"%d" % chosen.randrange(KEYS) for _ in range(records))
    server.admin.create(topic, 1)
    settings = {"batch.num.messages": batch, "queue.buffering.max.messages": 0}
    server.admin.write(topic, [({"key": key, "value": VALUE} for key in keys)], **settings)


def run(processes: Processes, records: int, batch: int) -> None:
    kafka, ottla, _ = start_brokers(processes)
    for server in (kafka, ottla):
        fill(server, "even", records, batch, 0)
        fill(server, "skewed", records, batch, 0.5)
    compared = [
        Group("Kafka, consumer group", kafka, "consumer"),
        Group("Kafka, share group", kafka, fetch_records=SHARED_RECORDS),
        Group("Ottla, unordered", ottla, fetch_records=SHARED_RECORDS),
        Group("Ottla, ordered", ottla, is_ordered=True),
    ]
    for _ in range(2):
        compared[1].measure("even", 0, records)
    print(f"{WORKERS} workers, {KEYS} keys, one partition, {batch} records in each batch. Jobs a second; CPU µs for each\n")
    row("", *(group.title for group in compared))
    row(*["---"] * (1 + len(compared)))
    for title, topic, job_ms in (
        ("Jobs of 10 ms", "even", 10),
        ("The same with half on one key, which is not counted", "skewed", 10),
        ("Jobs that take no time", "even", 0),
    ):
        results = [group.measure(topic, job_ms, records) for group in compared]
        row(title, *(f"{rate:.0f}; {cpu:.1f}" for rate, cpu in results))
    processes.assert_alive()
