"""Workers in four languages share the flights on three nodes, while brokers and workers are killed."""

import itertools
import json
import random
import time

from support import flights
from support.processes import Processes
from support.records import assert_same
from support.servers import DEFAULT_SETTINGS, Ottla

from suites.queues import groups, verdict
from suites.queues.inputs import Inputs
from suites.queues.workers import GROUP, LANGUAGES, TOPIC, Workers

NODES = 3
PARTITIONS = 3
DEAD_LETTERS = "dlq.flights"
BROKER_SETTINGS = {
    **DEFAULT_SETTINGS,
    **groups.state_topic_settings(NODES),
    # A killed worker keeps its partitions until its session expires.
    "group.share.heartbeat.interval.ms": 500,
    "group.share.min.heartbeat.interval.ms": 500,
    "group.share.session.timeout.ms": 6000,
    "group.share.min.session.timeout.ms": 6000,
    # So that new coordinators load snapshots as well as updates.
    "share.coordinator.snapshot.update.records.per.snapshot": 20,
}
GROUP_SETTINGS = {
    "share.auto.offset.reset": "earliest",
    "share.delivery.count.limit": verdict.DELIVERY_LIMIT,
    "share.record.lock.duration.ms": 15000,
    "errors.deadletterqueue.topic.name": DEAD_LETTERS,
    "errors.deadletterqueue.copy.record.enable": "true",
}


def kind(number: int, row: flights.Row) -> str:
    """What the workers do with a flight. They reject the cancelled ones."""
    if row["dep_time"] is None:
        return "reject"
    return "poison" if number % 500 == 7 else "retry" if number % 10 == 0 else "accept"


class Feed:
    """Writes the flights, each with a key of its own. After the last one it begins again."""

    def __init__(self, server: Ottla, rows: list[flights.Row], batch_size: int) -> None:
        self.server = server
        self.rows = enumerate(itertools.cycle(rows))
        self.batch_size = batch_size
        self.written: list[tuple[bytes, str]] = []

    def record(self, name: bytes, value: str) -> dict[str, object]:
        return {"key": name, "value": value}

    def write(self, count: int) -> None:
        taken = itertools.islice(self.rows, count)
        records = [(f"{number}:{kind(number, row)}".encode(), json.dumps(row)) for number, row in taken]
        batch = [self.record(key, value) for key, value in records]
        settings = {"batch.num.messages": self.batch_size, "queue.buffering.max.messages": 0}
        self.server.admin.write(TOPIC, [batch], **settings)
        self.written += records


def wait_until_all_work(feed: Feed, workers: Workers) -> None:
    """Keeps the workers supplied until each has done something, however long it takes to start."""

    def all_work() -> bool:
        if workers.received() == len(feed.written):
            feed.write(2 * PARTITIONS * workers.records_per_poll)
        return workers.all_work()

    workers.processes.wait("a worker gets no records", all_work)


def kill_during(count: int, feed: Feed, workers: Workers, node: int, languages: list[str]) -> int:
    """Kills a node and workers while so many new flights are under way. Returns the time of the node's death.

    The other nodes must deliver the rest of these flights before it returns."""
    server, processes, before = feed.server, workers.processes, len(feed.written)
    feed.write(count)
    processes.wait("the workers stand still", lambda: before + count // 4 <= workers.received())
    server.node(node).kill()
    killed_at = time.time_ns() // 1000
    for language in languages:
        workers.kill(language)
        workers.start(language)
    processes.wait(f"flights are not delivered without node {node}", lambda: len(feed.written) <= workers.received())
    server.node(node).start()
    server.wait_until_whole()
    return killed_at


def check(processes: Processes, inputs: Inputs) -> str:
    rows = flights.read(inputs.flights, inputs.rows) if inputs.flights else flights.generate(inputs.rows)
    server = Ottla(processes, "broker", NODES, BROKER_SETTINGS)
    server.admin.create(TOPIC, PARTITIONS)
    server.admin.create(DEAD_LETTERS, 2, {"errors.deadletterqueue.group.enable": "true"})
    groups.configure(server, GROUP, GROUP_SETTINGS)
    # A larger run has larger polls, so that it takes minutes and not hours.
    records_per_poll = max(10, len(rows) // 2000)
    workers = Workers(processes, server.bootstrap, inputs.rust_worker, records_per_poll)
    feed = Feed(server, rows, records_per_poll)
    for language in LANGUAGES:
        workers.start(language)

    draw = random.Random(inputs.seed)
    nodes = itertools.cycle(draw.sample(list(server.brokers), NODES))
    victims = itertools.cycle(draw.sample(LANGUAGES, len(LANGUAGES)))
    broker_kills = []
    for _ in range(inputs.kills):
        wait_until_all_work(feed, workers)
        count = len(rows) // (inputs.kills + 1)
        broker_kills.append(kill_during(count, feed, workers, next(nodes), [next(victims), next(victims)]))
    wait_until_all_work(feed, workers)
    feed.write(max(0, len(rows) - len(feed.written)))
    processes.wait("flights are not delivered", lambda: len(feed.written) <= workers.received())
    groups.wait_until_finished(server, GROUP, TOPIC)

    queue, letters = server.admin.read(TOPIC), server.admin.read(DEAD_LETTERS)
    assert_same("the queue", sorted((record.key or b"", record.value) for record in queue), sorted(feed.written))
    processes.assert_alive()
    workers.refresh()
    return verdict.judge(queue, letters, workers.deliveries, broker_kills)
