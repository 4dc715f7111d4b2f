"""A member of a classic group, which reads committed records. load.py describes the arguments."""

import os
import sys
import time
from typing import Any

from confluent_kafka import Consumer

bootstrap, topic, group, journal_path, stop_path, *more = sys.argv[1:]
consumer = Consumer(
    {
        "bootstrap.servers": bootstrap,
        "group.id": group,
        "auto.offset.reset": "earliest",
        # Otherwise `close` may commit the offsets of records that were fetched but never returned.
        "enable.auto.offset.store": False,
        "auto.commit.interval.ms": 200,
        "isolation.level": "read_committed",
        "reconnect.backoff.max.ms": 500,
        **dict(setting.split("=", 1) for setting in more),
    }
)
consumer.subscribe([topic])
with open(journal_path, "a", buffering=1) as journal:
    while not os.path.exists(stop_path):
        message: Any = consumer.poll(0.1)
        if message is not None and message.error():
            print(time.time(), message.error(), flush=True)
        elif message is not None:
            journal.write(f"{message.partition()} {message.offset()} {message.timestamp()[1]} {message.value().decode()}\n")
            consumer.store_offsets(message)
# This commits the last offsets.
consumer.close()
