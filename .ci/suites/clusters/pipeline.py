"""A streams application, a queue's worker and two PostgreSQL sinks that work on flights, and their expected results."""

import collections
import json
import signal
from pathlib import Path

from support import flights
from support.records import assert_same
from support.servers import Ottla

from suites.connect import workers
from suites.connect.postgres import Postgres
from suites.queues import install, verdict
from suites.queues.journal import Journal
from suites.queues.kills import Feed
from suites.queues.workers import GROUP, TOPIC
from suites.streams.servers import start_application

PARTITIONS = 3
RECORDS_PER_POLL = 50
# Each has a database of its name. The second fails if it gets a row twice, which an upsert would hide.
SINKS: dict[str, workers.Config] = {"upserts": {}, "inserts": {"insert.mode": "insert", "offsets.table": "offsets"}}
ROWS: workers.Config = {
    "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    "value.converter.schemas.enable": "false",
    "table.name.format": "flights",
    "primary.key.mode": "record_value",
    "primary.key.fields": "id",
}

# The key and value of a record in the queue, which the sinks read too.
type Job = tuple[bytes, str]


def line(job: Job) -> str:
    """The input of the example `count_words`, which repartitions by word."""
    return "{carrier} {origin} {dest}".format(**json.loads(job[1]))


class Pipeline:
    """The programs run against one cluster at a time. The streams application keeps its state directory throughout."""

    def __init__(self, server: Ottla, postgres: Postgres, examples: Path, rows: list[flights.Row]) -> None:
        self.server, self.processes, self.postgres, self.examples = server, server.processes, postgres, examples
        self.feed = Feed(server, [{"id": n, **row} for n, row in enumerate(rows)], RECORDS_PER_POLL)
        self.journals: list[Path] = []
        # A restore removes some jobs from the cluster, and makes others run again.
        self.lost: set[Job] = set()
        self.repeated: list[Job] = []
        for topic in ("lines", "word-counts"):
            server.admin.create(topic, PARTITIONS)
        # With the default backoff, a job that always fails would take 30 s to become a dead letter.
        server.ottla("queue", "create", TOPIC, "--group", GROUP, "--partitions", PARTITIONS, "--backoff", "200ms")
        self.start(server)
        for name, settings in SINKS.items():
            database = postgres.create(name)
            database.create_flights([])
            self.connect.put(name, {**workers.sink(database, TOPIC), **ROWS, **settings})

    def start(self, server: Ottla) -> None:
        self.server = self.feed.server = server
        self.streams = start_application(server, "streams", [self.examples / "count_words", server.bootstrap])
        # The queue has the group `workers`.
        self.connect = workers.Worker(server, "connect", {"group.id": "connect"})
        self.journals.append(self.processes.folder / f"worker-{len(self.journals)}.journal")
        worker = [self.processes.programs.python, install.HERE / "confluent_worker.py"]
        self.worker = self.processes.start("worker", [*worker, server.bootstrap, self.journals[-1], RECORDS_PER_POLL])

    def stop(self) -> None:
        self.processes.assert_alive()
        self.streams.child.send_signal(signal.SIGINT)
        assert self.worker.terminate() == 0, "the worker does not end cleanly"
        assert self.streams.join() == 0, "the streams application does not end cleanly"
        self.connect.terminate()

    def write(self, count: int) -> list[Job]:
        self.feed.write(count)
        jobs = self.feed.written[-count:]
        self.server.admin.write("lines", [[{"value": line(job)} for job in jobs]], **{"sticky.partitioning.linger.ms": 0})
        return jobs

    def finished(self) -> list[tuple[str, str]]:
        """The key and decision of each delivery that a worker has accepted or rejected."""
        deliveries = (delivery for journal in self.journals for delivery in Journal(journal).read())
        return sorted((delivery.key, delivery.decision) for delivery in deliveries if delivery.decision != "release")

    def assert_counts(self, kept: list[Job]) -> None:
        """Each word's count must rise in steps of one."""
        totals = collections.Counter(word for job in kept for word in line(job).lower().split())
        wanted = [(word.encode(), n) for word, total in sorted(totals.items()) for n in range(1, total + 1)]
        updates = [(record.key or b"", int(record.value)) for record in self.server.admin.read("word-counts")]
        assert_same("the counts", sorted(updates, key=lambda update: update[0]), wanted)

    def assert_jobs(self, kept: list[Job]) -> None:
        keys = [key.decode() for key, _ in (*self.feed.written, *self.repeated) if not key.endswith(b":poison")]
        wanted = sorted((key, "reject" if key.endswith(":reject") else "accept") for key in keys)
        assert_same("the finished jobs", self.finished(), wanted)
        queue, letters = self.server.admin.read(TOPIC), self.server.admin.read(f"dlq.{GROUP}")
        assert_same("the queue", sorted((record.key or b"", record.value) for record in queue), sorted(kept))
        causes = {b"reject": {verdict.REJECTED}, b"poison": {verdict.EXHAUSTED}}
        dead = {key.decode(): causes[kind] for key, _ in kept if (kind := key.partition(b":")[2]) in causes}
        assert_same("the dead letters", sorted((letter.key or b"").decode() for letter in letters), sorted(dead))
        assert verdict.reasons_by_key(queue, letters) == dead, "a dead letter has the wrong reason"

    def assert_rows(self) -> None:
        """A table also keeps the rows of lost records."""
        query = "select row_to_json(flights) from flights order by id"
        for database in SINKS:
            rows = self.postgres.run_program("psql", "--no-psqlrc", "-At", "-d", database, "-c", query).splitlines()
            assert_same(database, [json.dumps(json.loads(row)) for row in rows], [value for _, value in self.feed.written])

    def assert_results(self) -> None:
        """Compares all results with a batch computation over the flights written so far."""
        kept = [job for job in self.feed.written if job not in self.lost]
        self.processes.eventually(lambda: self.assert_jobs(kept))
        self.processes.eventually(lambda: self.assert_counts(kept))
        self.processes.eventually(self.assert_rows)
