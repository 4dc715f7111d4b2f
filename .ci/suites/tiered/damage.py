"""A damaged or missing object stops its readers and is named in the status. They go on once it is put back."""

import re
from collections.abc import Callable
from typing import Any

from confluent_kafka import KafkaError, TopicPartition
from support.processes import Processes
from support.records import assert_same
from support.servers import Ottla

from suites.tiered import cluster, numbered
from suites.tiered.inputs import Inputs
from suites.tiered.seaweed import Seaweed

PREFIX = "damage"
TOPIC = "large"
# More than two parts of an upload.
VALUES = [b"%010d" % number * 1000 for number in range(2000)]


def flipped(body: bytes) -> bytes:
    middle = len(body) // 2
    return body[:middle] + bytes([body[middle] ^ 1]) + body[middle + 1 :]


# The ending of the object's key, what happens to it, and the cause that the status must give.
CASES: tuple[tuple[str, Callable[[bytes], bytes | None], str], ...] = (
    (".log", flipped, "is damaged"),
    (".log", lambda body: body[: len(body) // 2], "is damaged"),
    (".log", lambda _: None, "is missing"),
    (".index", flipped, "is damaged"),
    (".index", lambda _: None, "is missing"),
)


def read_across(server: Ottla, cause: str, repair: Callable[[], None]) -> None:
    """One consumer reads the topic. It must not get past the damage until `repair` has run."""
    got: list[bytes] = []
    with numbered.consumer(server) as reader:
        reader.assign([TopicPartition(TOPIC, 0, 0)])

        def take() -> int:
            messages: list[Any] = reader.consume(len(VALUES), 0.1)
            # A corrupt object gives CORRUPT_MESSAGE, after which librdkafka retries.
            others = (
                message for message in messages if not message.error() or message.error().code() != KafkaError.INVALID_MSG
            )
            got.extend(message.error() or message.value() for message in others)
            return len(got)

        cluster.wait_for_problem(server, cause, "put the object back")
        is_corrupt = cause.endswith("is damaged")
        if is_corrupt:
            cluster.wait_for_problem(server, "object-corrupt", "--acknowledge")
        assert take() < len(VALUES), f"all records are served although {cause}"
        repair()
        server.processes.wait(f"the reader does not go on after {cause}", lambda: len(VALUES) <= take())
    assert_same(f"after {cause}", got, VALUES)
    if is_corrupt:
        server.ottla("health", "--acknowledge", "object-corrupt")
    cluster.wait_until_healthy(server)


def check(processes: Processes, _: Inputs) -> str:
    store = Seaweed(processes)
    server = Ottla(processes, "node", 1, {**cluster.SETTINGS, **store.settings(PREFIX)})
    # A topic that is tiered later has one segment, however slowly it was written.
    server.admin.create(TOPIC, 1)
    server.admin.write(TOPIC, [[{"value": value} for value in VALUES]])
    server.ottla("topic", "alter", TOPIC, *(f"--config={name}={value}" for name, value in cluster.TIERED.items()))
    cluster.wait_until_only_remote(server, TOPIC)
    for ending, change, cause in CASES:
        # An attempt that has timed out leaves an object that nobody reads, so all of them are changed.
        bodies = {key: store.get(key) for key in store.sizes(f"{PREFIX}/topics/", ending)}
        for key, body in bodies.items():
            changed = change(body)
            store.delete(key) if changed is None else store.put(key, changed)
        # This empties the cache.
        server.node(1).terminate()
        server.node(1).start()
        server.wait_until_whole()

        def repair(bodies: dict[str, bytes] = bodies) -> None:
            for key, body in bodies.items():
                store.put(key, body)

        read_across(server, f"({'|'.join(map(re.escape, bodies))}) {cause}", repair)
    return f"{len(CASES)} kinds of damage"
