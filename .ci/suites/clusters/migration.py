"""Apache Kafka moves to Ottla under load by a link, and back by the mirror."""

import json
import time

from support import records
from support.processes import Processes
from support.records import Record
from support.servers import Kafka, Ottla, Server
from support.waiting import DEADLINE_SECONDS

from suites.clusters import load, mirrors
from suites.clusters.load import PARTITIONS, Client

TOPICS = ("orders", "compacted", "trimmed")
GROUPS = {"java-group": "Consume", "python-group": "consume.py"}
TRIMMED_START = 130


def fill_compacted(kafka: Kafka) -> None:
    """Leaves gaps at the start of the log, inside batches and in place of whole batches."""
    kafka.admin.create("compacted", 1, {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "600000"})
    hour_ago = int(time.time() - 3600) * 1000
    keys = [f"once-{n}" if n % 7 == 0 and n // 100 % 2 else f"often-{n % 10}" for n in range(400)]
    old = [{"key": key, "value": f"old:{n}", "timestamp": hour_ago + n} for n, key in enumerate(keys)]
    # The timestamp of the last record rolls the segment, so the cleaner takes all the others.
    kafka.admin.write("compacted", [*(old[n : n + 25] for n in range(0, len(old), 25)), [{"key": "last", "value": "new:0"}]])
    kafka.processes.wait("Kafka does not compact", lambda: len(kafka.admin.read("compacted")) == len(set(keys)) + 1)


def fill_trimmed(kafka: Kafka) -> None:
    """The log starts inside a batch."""
    kafka.admin.create("trimmed", 1)
    kafka.admin.write("trimmed", [[{"value": f"old:{n}"} for n in range(first, first + 50)] for first in range(0, 300, 50)])
    kafka.admin.delete_records("trimmed", TRIMMED_START)


def append_to_small_topics(server: Server, writer: str) -> None:
    for topic in ("compacted", "trimmed"):
        server.admin.write(topic, [[{"key": f"{writer}-{n}", "value": f"{writer}:{n}"} for n in range(20)]])


def start_producers(server: Server) -> list[Client]:
    return [
        Client(server, "Produce", "orders", f"java-{server.name}"),
        Client(server, "produce.py", "orders", f"python-{server.name}"),
    ]


def start_consumers(server: Server) -> list[Client]:
    return [Client(server, program, "orders", group) for group, program in GROUPS.items()]


def assert_healthy(ottla: Ottla) -> None:
    (link,) = json.loads(ottla.ottla("link", "status", "move", "-o", "json"))
    assert link["healthy"] and not link["problems"], link
    assert {topic["name"] for topic in link["topics"]} == set(TOPICS), link
    ottla.ottla("health")


def assert_read_only(ottla: Ottla) -> None:
    try:
        ottla.admin.write("orders", [[{"value": "refused:0"}]])
    except AssertionError as refusal:
        assert "POLICY_VIOLATION" in str(refusal), refusal
    else:
        raise AssertionError("a linked topic takes a record")


def link_under_load(kafka: Kafka, ottla: Ottla, clients: list[Client]) -> None:
    load.advance(300, *clients)
    ottla.ottla("link", "create", "move", "--source", kafka.bootstrap, "--topics", ",".join(TOPICS), "--groups", ".*-group")
    assert_read_only(ottla)
    append_to_small_topics(kafka, "linked")
    mirrors.wait_for_progress(ottla, "orders", 300)
    ottla.processes.eventually(lambda: assert_healthy(ottla))
    ottla.ottla("link", "verify", "move")


def assert_identical(kafka: Kafka, ottla: Ottla) -> None:
    for topic in TOPICS:
        for isolation in ("read_committed", "read_uncommitted"):
            records.assert_same(f"{topic}, {isolation}", ottla.admin.read(topic, isolation), kafka.admin.read(topic, isolation))
        assert ottla.admin.end_offsets(topic) == kafka.admin.end_offsets(topic), f"{topic} ends at other offsets"
    assert any("aborted" in record.value for record in ottla.admin.read("orders", "read_uncommitted")), "nothing was aborted"
    assert ottla.admin.start_offsets("trimmed") == [TRIMMED_START], f"trimmed starts at {ottla.admin.start_offsets('trimmed')}"
    assert ottla.admin.config("compacted", "cleanup.policy") == "compact", "the topic's configuration is not copied"
    for group in GROUPS:
        here, there = ottla.admin.committed(group, "orders"), kafka.admin.committed(group, "orders")
        assert here == there and len(here) == PARTITIONS, f"{group} has {here} on Ottla and {there} on Kafka"


def resume(ottla: Ottla, old_producers: list[Client], old_consumers: list[Client]) -> list[Record]:
    """Restarts the clients on Ottla. Over both clusters, each group must get every order once."""
    producers, consumers = start_producers(ottla), start_consumers(ottla)
    append_to_small_topics(ottla, "promoted")
    load.advance(500, *producers)
    load.stop(*producers)
    orders = load.assert_stored(ottla, "orders", old_producers + producers)
    for old, new in zip(old_consumers, consumers):
        new.wait_for_ends(orders)
        load.stop(new)
        records.assert_same(new.label, records.by_partition(old.records() + new.records()), records.journalled(orders))
    return orders


def go_back(kafka: Kafka, ottla: Ottla) -> None:
    settings = {
        "new->old.enabled": "true",
        "new->old.topics": ", ".join(TOPICS),
        "new->old.ottla.start.at": "target.end",
        "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
    }
    mirror = mirrors.start(
        ottla.processes, "mirror", mirrors.write_file(ottla.processes, {"new": ottla, "old": kafka}, settings)
    )
    for topic in TOPICS:
        mirrors.assert_copied(kafka, topic, ottla.admin.read(topic))
    # Now the ends differ, because the mirror writes its own markers. A restart must use the stored positions.
    mirrors.stop(mirror)
    ottla.admin.write("orders", [[{"value": f"late:{n}", "partition": n % PARTITIONS} for n in range(30)]])
    append_to_small_topics(ottla, "late")
    mirror.start()
    for topic in TOPICS:
        mirrors.assert_copied(kafka, topic, ottla.admin.read(topic))
    mirrors.stop(mirror)


def check(processes: Processes, _seed: int) -> str:
    kafka = Kafka(processes, "kafka")
    kafka.admin.create("orders", PARTITIONS)
    fill_compacted(kafka)
    fill_trimmed(kafka)
    # Batches and committed offsets get higher leader epochs than a new topic has.
    kafka.restart()
    producers, consumers = start_producers(kafka), start_consumers(kafka)
    ottla = Ottla(processes, "ottla", 3)
    link_under_load(kafka, ottla, producers + consumers)

    # The groups stop first, so that they have records left to read on Ottla.
    load.stop(*consumers)
    load.advance(100, *producers)
    load.stop(*producers)
    ottla.ottla("link", "promote", "move", "--timeout", DEADLINE_SECONDS)
    moved = load.assert_stored(kafka, "orders", producers)
    for group, consumer in zip(GROUPS, consumers):
        committed = kafka.admin.committed(group, "orders")
        passed = records.journalled(record for record in moved if record.offset < committed[record.partition])
        records.assert_same(consumer.label, records.by_partition(consumer.records()), passed)
    assert_identical(kafka, ottla)

    orders = resume(ottla, producers, consumers)
    ottla.ottla("link", "remove", "move")
    go_back(kafka, ottla)
    return f"{len(moved)} orders moved, {len(orders) - len(moved)} more written on Ottla and mirrored back"
