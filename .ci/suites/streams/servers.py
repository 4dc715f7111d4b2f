"""Brokers whose streams groups notice a killed member quickly, and the applications that run against them."""

from collections.abc import Iterable, Sequence

from confluent_kafka import Consumer, TopicPartition
from support import servers
from support.admin import REQUEST_SECONDS, asserted
from support.processes import Process

PARTITIONS = 4
SESSION_SECONDS = 3
DAY_MS = 86_400_000
SETTINGS = {
    "group.streams.session.timeout.ms": SESSION_SECONDS * 1000,
    "group.streams.min.session.timeout.ms": SESSION_SECONDS * 1000,
    "group.streams.heartbeat.interval.ms": 300,
    "group.streams.min.heartbeat.interval.ms": 300,
    "group.streams.initial.rebalance.delay.ms": 0,
    "group.streams.assignment.interval.ms": 0,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 500,
    # A window's changelog has the timestamps of its input, so retention would delete the state of flights of 2013 at once.
    "log.retention.check.interval.ms": DAY_MS,
}
# The partitioner of Java's producer.
PRODUCER = {"partitioner": "murmur2_random"}


class Ottla(servers.Ottla):
    def settings(self, n: int) -> dict[str, object]:
        return {**super().settings(n), **SETTINGS}


class Kafka(servers.Kafka):
    def settings(self, n: int) -> dict[str, object]:
        # The delay is that of the first retention check.
        return {**super().settings(n), **SETTINGS, "log.initial.task.delay.ms": DAY_MS}


def create_topics(server: servers.Server, topics: Iterable[str]) -> None:
    for topic in topics:
        server.admin.create(topic, PARTITIONS, {"retention.ms": "-1"})


def start_application(server: servers.Server, name: str, command: Sequence[object]) -> Process:
    """Each application has its own working directory, which keeps its state and the library that RocksDB unpacks."""
    folder = server.processes.folder / name
    folder.mkdir(exist_ok=True)
    return server.processes.start(name, ["env", "--chdir", folder, f"ROCKSDB_SHAREDLIB_DIR={folder}", *command])


class Progress:
    """How many records of its input topics a group has processed. The input must have been written without transactions."""

    def __init__(self, server: servers.Server, group: str, topics: Iterable[str]) -> None:
        self.server = server
        self.group = group
        self.partitions = [TopicPartition(topic, partition) for topic in topics for partition in range(PARTITIONS)]
        # librdkafka's admin client crashes if it lists offsets while the coordinator is not ready. This consumer never joins
        # the group, and with read_uncommitted it does not wait for open transactions.
        reading = {"group.id": group, "enable.auto.commit": False, "isolation.level": "read_uncommitted"}
        self.consumer = Consumer({**server.admin.settings, **reading})

    def records(self) -> int:
        with asserted(f"fetching the offsets of {self.group}"):
            positions = self.consumer.committed(self.partitions, REQUEST_SECONDS)
        assert not any(position.error for position in positions), f"fetching the offsets of {self.group}: {positions}"
        return sum(max(position.offset, 0) for position in positions)

    def wait_for(self, records: int) -> None:
        """Fails if the group stalls, however long it takes otherwise."""
        done = -1

        def advances() -> None:
            nonlocal done
            before, done = done, self.records()
            assert done != before, f"{self.group} stays at {done} of {records} committed records"

        while done != records:
            self.server.processes.eventually(advances)


def wait_until_stable(server: servers.Server, topic: str) -> None:
    """A transaction's offsets can be visible before its records are."""

    def is_stable() -> None:
        assert server.admin.high_watermarks(topic) == server.admin.end_offsets(topic), f"{topic} has an open transaction"

    server.processes.eventually(is_stable)
