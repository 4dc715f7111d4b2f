"""Flights go from one database through three brokers and two workers into another, while workers and brokers are killed.

Debezium reads the same changes from its own slot, into a broker that is not killed."""

from __future__ import annotations

import collections
import contextlib
import random
import time
from collections.abc import Sequence

from support import records
from support.processes import Process, Processes
from support.servers import Ottla

from connecting import events, postgres, workers
from connecting.events import Event
from connecting.gate import Gate
from connecting.inputs import Inputs
from connecting.load import Change, Load
from connecting.postgres import Database
from connecting.workers import Debezium, Worker

PREFIX = "air"
TOPIC = f"{PREFIX}.public.flights"
PARTITIONED = {"topic.creation.default.partitions": 3}
# Less than any flight takes in PostgreSQL's protocol.
ROW_BYTES = 60


class Pipeline:
    def __init__(self, processes: Processes, target: Database, seed: int) -> None:
        self.processes = processes
        self.target = target
        self.draw = random.Random(seed)
        self.cluster = Ottla(processes, "cluster", 3)
        self.workers = [Worker(self.cluster, f"worker-{n}") for n in (1, 2)]

    def owner(self, connector: str) -> Worker:
        address = self.workers[0].task(connector, "RUNNING")["worker_id"]
        return next(worker for worker in self.workers if worker.address == address)

    def wait_for_open_snapshot(self, beyond: int) -> int:
        """Waits until the topic has more records than `beyond` and no more arrive. Returns how many it has."""
        seen = [0]

        def is_held() -> None:
            seen.append(sum(self.cluster.admin.high_watermarks(TOPIC)))
            assert beyond < seen[-1] and len(set(seen[-4:])) == 1, f"the snapshot is not held beyond {beyond}: {seen[-4:]}"

        self.processes.eventually(is_held)
        assert events.count(self.cluster, TOPIC) == 0, "a part of the snapshot is committed"
        return seen[-1]

    def wait_for_target(self, load: Load) -> None:
        """Waits until a row arrives that is yet to be inserted."""
        wanted = load.next_id

        def has_arrived() -> None:
            assert self.target.run("select id from flights where id >= %s limit 1", wanted), f"flight {wanted} does not arrive"

        self.processes.eventually(has_arrived)

    def kill_twice_in_snapshot(self, gate: Gate) -> None:
        written = self.wait_for_open_snapshot(0)
        self.workers[1].put("sink", {**workers.sink(self.target, TOPIC), "tasks.max": 2})
        worker = self.owner("source").process
        worker.kill()
        worker.start()
        # The markers of the abort take offsets too.
        self.wait_for_open_snapshot(written + 20)
        broker = self.draw.choice(self.cluster.nodes)
        broker.kill()
        gate.open()
        broker.start()

    def kill_eight_times(self, load: Load) -> None:
        """A victim is a broker, or the worker that runs a connector's first task."""
        victims: list[str | Process] = ["source", "source", "source", "sink", "sink", *self.cluster.nodes]
        self.draw.shuffle(victims)
        # One worker stays away until the other has taken over its tasks.
        long_absence = victims.index("source")
        for n, victim in enumerate(victims):
            self.cluster.wait_until_whole()
            self.wait_for_target(load)
            load.wants_column = n >= len(victims) // 2
            process = self.owner(victim).process if isinstance(victim, str) else victim
            time.sleep(self.draw.uniform(0, 0.5))
            process.kill()
            if n == long_absence:
                self.wait_for_target(load)
            else:
                time.sleep(self.draw.choice([0, self.draw.uniform(0, 2)]))
            process.start()
        self.cluster.wait_until_whole()
        self.wait_for_target(load)


def changes_of(streamed: Sequence[Event]) -> list[Change]:
    """A tombstone belongs to the transaction of the record before it."""
    changes: list[Change] = []
    for event in streamed:
        transaction = event["value"]["source"]["txId"] if event["value"] else changes[-1].transaction
        changes.append(Change(transaction, events.operation(event), event["key"]["id"]))
    return changes


def split(all_events: Sequence[Event], first: int) -> tuple[list[Event], list[Event]]:
    """The events before the transaction `first`, with the snapshot, and the others."""
    parts: tuple[list[Event], list[Event]] = ([], [])
    is_later = False
    for event in all_events:
        if value := event["value"]:
            is_later = value["op"] != "r" and value["source"]["txId"] >= first
        parts[is_later].append(event)
    return parts


def as_snapshot(history: Sequence[Event]) -> list[Event]:
    """The snapshot that Debezium would take after these events of its own, by id."""
    model = history[0]
    last = {event["key"]["id"]: event for event in history}
    return [
        {**event, "headers": model["headers"], "value": {**model["value"], "after": event["value"]["after"]}}
        for _, event in sorted(last.items())
        if event["value"]
    ]


def assert_once_and_like_debezium(ours: list[Event], theirs: list[Event], committed: list[Change]) -> None:
    """Debezium's snapshot is older than the load. Ours was taken under the load, and must end where our stream begins."""
    snapshot, streamed = split(ours, 0)
    changes = changes_of(streamed)
    first = min(change.transaction for change in changes)
    assert committed[0].transaction < first, "the snapshot was not taken under load"
    wanted = [change for change in committed if change.transaction >= first]
    records.assert_same(TOPIC, sorted(changes, key=lambda change: change.id), sorted(wanted, key=lambda change: change.id))
    in_order = sorted(ours, key=lambda event: (event["partition"], events.operation(event) != "r"))
    assert ours == in_order, "a change comes before the end of the snapshot"

    marks = collections.Counter(event["value"]["source"]["snapshot"] for event in snapshot)
    assert marks == {"first": 1, "true": len(snapshot) - 2, "last": 1}, f"the snapshot's rows are marked {marks}"
    history, later = split(theirs, first)
    for event in (*snapshot, history[0]):
        event["value"]["source"]["snapshot"] = "true"
    snapshot.sort(key=lambda event: event["key"]["id"])
    events.assert_none(
        events.disagreements(TOPIC, snapshot, as_snapshot(history)) + events.disagreements(TOPIC, streamed, later)
    )


def check(processes: Processes, inputs: Inputs) -> str:
    rows = inputs.flights()
    debezium = Debezium(Ottla(processes, "reference"))
    with postgres.started(processes) as server, contextlib.closing(Gate(server.port, len(rows) * ROW_BYTES)) as gate:
        origin, target = server.create("origin"), server.create("target")
        origin.create_flights(rows)
        pipeline = Pipeline(processes, target, inputs.seed)
        debezium.put("source", {**workers.source(origin, PREFIX, "debezium"), **PARTITIONED})
        events.wait_for(debezium.server, TOPIC, len(rows))

        load = Load(origin, rows, inputs.seed)
        try:
            processes.wait("the load does not start", lambda: load.committed)
            pipeline.workers[0].put("source", {**workers.source(origin, PREFIX), **PARTITIONED, "database.port": gate.port})
            pipeline.kill_twice_in_snapshot(gate)
            pipeline.kill_eight_times(load)
        finally:
            load.stop()

        # The last changes may cancel each other out, so equal tables alone would not show that all have arrived.
        position = origin.value("select pg_current_wal_lsn()")
        confirmed = "select confirmed_flush_lsn >= %s from pg_replication_slots where slot_name = %s"
        processes.wait("the slot does not release the write-ahead log", lambda: origin.value(confirmed, position, PREFIX))
        admin = pipeline.cluster.admin
        processes.wait("a transaction stays open", lambda: admin.end_offsets(TOPIC) == admin.high_watermarks(TOPIC))
        processes.eventually(lambda: postgres.assert_equal_tables(origin, target, "flights"))
        assert target.value("select count(gate) from flights"), "the new column has no values"
        theirs = events.wait_for(debezium.server, TOPIC, len(rows) + len(load.committed))
        for worker in pipeline.workers:
            worker.terminate()
        assert_once_and_like_debezium(events.read(pipeline.cluster, TOPIC), theirs, load.committed)
    return f"{len(load.ids)} rows are equal after {len(load.committed)} events and 10 kills with seed {inputs.seed}; Debezium agrees"
