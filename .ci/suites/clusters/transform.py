"""Copies a topic to `invoices` in transactions, and aborts some. load.py describes the arguments. It writes no journal."""

import itertools
import os
import sys
from typing import Any

from confluent_kafka import Consumer, Producer

bootstrap, topic, group, _, stop_path, *more = sys.argv[1:]
settings = {"bootstrap.servers": bootstrap, **dict(setting.split("=", 1) for setting in more)}
consumer = Consumer({**settings, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False})
producer = Producer({**settings, "transactional.id": group})
producer.init_transactions()
consumer.subscribe([topic])
for turn in itertools.takewhile(lambda _: not os.path.exists(stop_path), itertools.count()):
    messages: list[Any] = consumer.consume(500, 0.2)
    assert not any(message.error() for message in messages), [message.error() for message in messages]
    if not messages:
        continue
    if turn % 3 == 0:
        producer.begin_transaction()
        producer.produce("invoices", f"aborted:{turn}", partition=messages[0].partition())
        producer.flush()
        producer.abort_transaction()
    producer.begin_transaction()
    for message in messages:
        producer.produce("invoices", message.value(), partition=message.partition())
    producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata())
    producer.commit_transaction()
consumer.close()
