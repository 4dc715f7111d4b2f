"""Measures the brokers' CPU for each acknowledged record, and their wake-ups with an idle queue."""

import contextlib
import os
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from suites.queues import groups
from support import install, java, usage
from support.json_lines import JsonProcess
from support.processes import Processes
from support.servers import DEFAULT_SETTINGS, Ottla, Server, start_kafka

TOPIC = "jobs"
WORKERS = (1, 50)
VALUE = b"x" * 100
PHASE_SECONDS = 6
IDLE_SECONDS = 10
# Kafka first repeats the measurements so often, or much of its CPU time would be that of the JVM's compiler.
WARM_UP_ROUNDS = 3
SETTINGS = {**DEFAULT_SETTINGS, **groups.state_topic_settings(1)}
# The suites' own options are for short runs. The heap is that of kafka-server-start.sh.
JAVA_OPTIONS = ["-XX:-UseSerialGC", "-XX:TieredStopAtLevel=4", *java.PRODUCTION_OPTIONS, "-Xms1g", "-Xmx1g"]


def start_brokers(processes: Processes) -> list[Server]:
    kafka = Server(processes, "kafka", 1, SETTINGS)
    kafka.nodes = [start_kafka(processes, "kafka", processes.properties("kafka", kafka.settings(1)), (), JAVA_OPTIONS)]
    own = {**SETTINGS, "ottla.cores": os.cpu_count()}
    synced = Ottla(processes, "ottla", 1, own)
    unsynced = Ottla(processes, "ottla-unsynced", 1, {**own, "log.flush.interval.messages": 2**63 - 1})
    processes.wait_for_listeners(kafka.bootstrap)
    processes.eventually(kafka.admin.partition_counts)
    return [kafka, synced, unsynced]


def start_load(server: Server, *arguments: object) -> contextlib.closing[JsonProcess]:
    """Starts load.go with its arguments after the first."""
    program = install.go_program(Path(__file__).resolve().with_name("load.go"))
    return contextlib.closing(JsonProcess([program, server.bootstrap, *arguments], server.processes.folder / "load.log"))


def acknowledged(load: JsonProcess) -> int:
    return load.ask("count")["acknowledged"]


class Queue:
    """A filled partition on one broker. Each run reads it from its start, in a new group."""

    def __init__(self, server: Server, records: int, batch: int, fetch_bytes: int) -> None:
        self.server = server
        self.records = records
        self.batch = batch
        self.fetch_bytes = fetch_bytes
        self.runs = 0
        server.admin.create(TOPIC, 1)
        settings = {"batch.num.messages": batch, "queue.buffering.max.messages": 0}
        server.admin.write(TOPIC, [({"value": VALUE} for _ in range(records))], **settings)

    @contextlib.contextmanager
    def workers(self, count: int, reset: str) -> Iterator[JsonProcess]:
        self.runs += 1
        group = f"run-{self.runs}"
        groups.configure(self.server, group, {"share.auto.offset.reset": reset, "share.assignment.interval.ms": 0})
        with start_load(self.server, TOPIC, group, count, self.batch, self.fetch_bytes, 0, "share") as load:
            yield load

    def measure(self, workers: int) -> tuple[float, float]:
        """Returns the microseconds of CPU for each record, and the records in a second."""

        def phase(limit: int) -> None:
            until = time.monotonic() + PHASE_SECONDS
            while time.monotonic() < until and acknowledged(load) < limit:
                time.sleep(0.05)

        def sample() -> tuple[float, float, int]:
            return time.monotonic(), usage.cpu_seconds(self.server.node(1)), acknowledged(load)

        with self.workers(workers, "earliest") as load:
            self.server.processes.wait("the workers get no records", lambda: acknowledged(load))
            phase(self.records // 3)
            before = sample()
            phase(self.records * 9 // 10)
            seconds, cpu, count = (now - then for now, then in zip(sample(), before))
        assert count, "the partition was empty before the measurement began: give more --records"
        return 1e6 * cpu / count, count / seconds


def switches(server: Server) -> dict[Path, int]:
    """How often each thread has gone to sleep, and so has been woken."""
    counts = {}
    for status in Path(f"/proc/{server.node(1).child.pid}/task").glob("*/status"):
        with contextlib.suppress(OSError):
            counts[status] = int(status.read_text().partition("\nvoluntary_ctxt_switches:")[2].split()[0])
    return counts


def wake_ups(servers: Sequence[Server]) -> list[str]:
    """Of each broker, in a second. The first wait lets it finish earlier work."""
    time.sleep(IDLE_SECONDS)
    before = [switches(server) for server in servers]
    time.sleep(IDLE_SECONDS)
    after = [switches(server) for server in servers]
    totals = [sum(count - then.get(thread, 0) for thread, count in now.items()) for then, now in zip(before, after)]
    return [f"{total / IDLE_SECONDS:.1f}" for total in totals]


def row(*cells: object) -> None:
    print(f"| {' | '.join(map(str, cells))} |", flush=True)


def run(processes: Processes, records: int, batch: int, fetch_bytes: int) -> None:
    servers = start_brokers(processes)
    print(f"{records} records of {len(VALUE)} bytes, {batch} in each batch and fetch")
    print(f"Fetches of at most {fetch_bytes} bytes; {os.cpu_count()} cores\n")
    row("", "Kafka", "Ottla", "Ottla, unsynced as Kafka is")
    row(*["---"] * 4)
    row("Wake-ups in a second, without a queue", *wake_ups(servers))
    queues = [Queue(server, records, batch, fetch_bytes) for server in servers]
    for _ in range(WARM_UP_ROUNDS):
        warming = [f"{queues[0].measure(workers)[0]:.1f} µs" for workers in WORKERS]
        row(f"Warm-up, {' and '.join(map(str, WORKERS))} working", " and ".join(warming), "", "")
    for workers in WORKERS:
        results = [queue.measure(workers) for queue in queues]
        kafka = results[0][0]
        row(f"CPU for each record, {workers} working", *(f"{cpu:.1f} µs ({cpu / kafka:.0%})" for cpu, _ in results))
        row(f"Records in a second, {workers} working", *(f"{rate:.0f}" for _, rate in results))
    row("Wake-ups in a second, queues without workers", *wake_ups(servers))
    with contextlib.ExitStack() as stack:
        for queue in queues:
            stack.enter_context(queue.workers(1, "latest"))
        row("Wake-ups in a second, one worker waiting", *wake_ups(servers))
    processes.assert_alive()
