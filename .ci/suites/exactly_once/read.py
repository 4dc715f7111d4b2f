"""Prints partition, key and value of the committed records of a topic.

read.py BOOTSTRAP TOPIC PARTITIONS"""

import sys

from confluent_kafka import Consumer, KafkaError, TopicPartition

bootstrap, topic, left = sys.argv[1], sys.argv[2], int(sys.argv[3])
consumer = Consumer(
    {
        "bootstrap.servers": bootstrap,
        "group.id": "none",
        "enable.auto.commit": False,
        "isolation.level": "read_committed",
        "enable.partition.eof": True,
    }
)
consumer.assign([TopicPartition(topic, p, 0) for p in range(left)])
while left:
    m = consumer.poll(60)
    if m is None:
        sys.exit(f"{topic} is not read to its end")
    if not m.error():
        print(m.partition(), (m.key() or b"").decode(), m.value().decode(), sep="\t")
    elif m.error().code() == KafkaError._PARTITION_EOF:
        left -= 1
