"""A worker with confluent-kafka. workers.py describes its arguments, and journal.py what it writes.

After SIGTERM, it finishes the records that it holds and leaves the group."""

import signal
import sys
import threading
import time
from collections.abc import Iterable
from typing import Any, TextIO

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer


def name(message: Any) -> str:
    return dict(message.headers() or ()).get("job", message.key()).decode()


def decide(message: Any) -> AcknowledgeType:
    kind = name(message).partition(":")[2]
    if kind == "reject":
        return AcknowledgeType.REJECT
    fails = kind == "poison" or (kind == "retry" and message.delivery_count() == 1)
    return AcknowledgeType.RELEASE if fails else AcknowledgeType.ACCEPT


def write(journal: TextIO, event: str, messages: Iterable[Any]) -> None:
    for message in messages:
        decision = decide(message).name.lower()
        print(event, time.time_ns() // 1000, name(message), message.delivery_count(), decision, file=journal)
    journal.flush()


def work(consumer: Any, journal: TextIO) -> None:
    messages = list(consumer.poll(1))
    if not messages:
        return
    assert not any(message.error() for message in messages), [message.error() for message in messages]
    write(journal, "received", messages)
    time.sleep(0.1)
    for message in messages:
        consumer.acknowledge(message, decide(message))
    for partition, error in consumer.commit_sync().items():
        if error:
            print("not confirmed:", partition, error, flush=True)
        else:
            write(journal, "confirmed", (message for message in messages if message.partition() == partition.partition))


def main(bootstrap: str, path: str, limit: str) -> None:
    settings = {"group.id": "workers", "share.acknowledgement.mode": "explicit", "max.poll.records": int(limit)}
    consumer = ShareConsumer({"bootstrap.servers": bootstrap, "reconnect.backoff.max.ms": 500, **settings})
    consumer.subscribe(["flights"])
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    with open(path, "w") as journal:
        while not stopping.is_set():
            try:
                work(consumer, journal)
            except KafkaException as error:
                if error.args[0].fatal():
                    raise
                print("goes on after", error, flush=True)
    consumer.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
