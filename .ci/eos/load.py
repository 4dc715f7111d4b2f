"""Writes the lines of a file into flights, with their numbers as keys, so many a second.

load.py BOOTSTRAP PARTITIONS RATE FILE"""

import sys
import time

from confluent_kafka import Producer

bootstrap, partitions, rate = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
failed: list = []


def told(error, _):
    if error:
        failed.append(error)


producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 5})
begin = time.time()
with open(sys.argv[4]) as lines:
    for n, line in enumerate(lines):
        at = n % partitions
        producer.produce("flights", line.rstrip("\n"), str(n), at, on_delivery=told)
        producer.poll(max(0, begin + n / rate - time.time()))
if producer.flush(120) or failed:
    sys.exit(f"not all flights are written: {failed[:3]}")
