"""An idempotent producer of compressed batches. load.py describes the arguments."""

import os
import sys
import time
from functools import partial
from typing import Any

from confluent_kafka import Producer

PARTITIONS = 3
RECORDS_PER_SECOND = 200

bootstrap, topic, name, journal_path, stop_path, *more = sys.argv[1:]
settings = {"enable.idempotence": True, "compression.type": "zstd", "linger.ms": 50, "reconnect.backoff.max.ms": 500}
producer = Producer({"bootstrap.servers": bootstrap, **settings, **dict(setting.split("=", 1) for setting in more)})
with open(journal_path, "a", buffering=1) as journal:
    # The response to a retried batch has the batch's last timestamp, which would replace the record's in `message`.
    def acknowledged(timestamp: int, error: Any, message: Any) -> None:
        assert not error, error
        offset = -1 if message.offset() is None else message.offset()
        journal.write(f"{message.partition()} {offset} {timestamp} {message.value().decode()}\n")

    n = 0
    while not os.path.exists(stop_path):
        headers: Any = [("writer", name.encode())]
        now = int(time.time() * 1000)
        report = partial(acknowledged, now)
        producer.produce(
            topic, f"{name}:{n}", str(n), partition=n % PARTITIONS, timestamp=now, headers=headers, on_delivery=report
        )
        producer.poll(0)
        time.sleep(1 / RECORDS_PER_SECOND)
        n += 1
    assert producer.flush(120) == 0, "not all records are acknowledged"
