"""Copies flights into copy-python. Each transaction has records and the offsets up to which they were read.

copy_flights.py BOOTSTRAP INSTANCE HOLD_MS"""

import faulthandler
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

bootstrap, instance, hold_ms = sys.argv[1], sys.argv[2], int(sys.argv[3])
batch: list = []
member: list = []


def assigned(consumer, _):
    member[:] = [consumer.consumer_group_metadata()]


def revoked(*_):
    batch.clear()


def send_offsets(ends):
    # librdkafka 2.16 can wait for ever for a coordinator that has left the metadata (its issue 5511).
    # The call ignores its time-out (issue 5456), so the process ends instead.
    faulthandler.dump_traceback_later(30, exit=True)
    try:
        producer.send_offsets_to_transaction([TopicPartition("flights", *end) for end in ends.items()], member[0])
    finally:
        faulthandler.cancel_dump_traceback_later()


def copy():
    ends = {m.partition(): m.offset() + 1 for m in batch}
    try:
        producer.begin_transaction()
        for m in batch:
            producer.produce("copy-python", m.value(), m.key(), m.partition())
        send_offsets(ends)
        time.sleep(hold_ms / 1000)
        producer.commit_transaction()
    except KafkaException as e:
        if not e.args[0].txn_requires_abort():
            raise
        print("aborts after", e, flush=True)
        producer.abort_transaction()
        # Goes back to what is committed: the consumer has read on.
        for p in consumer.committed(consumer.assignment()):
            consumer.seek(TopicPartition(p.topic, p.partition, max(p.offset, 0)))
    batch.clear()


consumer = Consumer(
    {
        "bootstrap.servers": bootstrap,
        "group.id": "copy-python",
        "auto.offset.reset": "earliest",
        "isolation.level": "read_committed",
        "enable.auto.commit": False,
        "session.timeout.ms": 6000,
    }
)
producer = Producer(
    {
        "bootstrap.servers": bootstrap,
        "transactional.id": f"copy-python-{instance}",
        "transaction.timeout.ms": 10000,
    }
)
producer.init_transactions()
consumer.subscribe(["flights"], on_assign=assigned, on_revoke=revoked)
while True:
    m = consumer.poll(0.05)
    if m is not None and not m.error():
        batch.append(m)
    elif m is not None and "Failed to fetch committed offsets" in m.error().str():
        # librdkafka 2.16 does not retry this request if the coordinator has moved.
        consumer.assign(consumer.assignment())
    if batch and (m is None or len(batch) == 100 + hold_ms):
        copy()
