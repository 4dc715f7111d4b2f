"""Writes the lines of a file into flights, with their numbers as keys, so many a second. A second file grows by the same lines.

load.py BOOTSTRAP PARTITIONS RATE LINGER_MS FILE GROWING"""

import sys
import time

from confluent_kafka import Producer

bootstrap, partitions, rate = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
failed: list = []


def told(error, _):
    if error:
        failed.append(error)


producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": sys.argv[4]})
begin = time.time()
with open(sys.argv[5]) as lines, open(sys.argv[6], "a", buffering=1) as growing:
    for n, line in enumerate(lines):
        growing.write(line)
        at = n % partitions
        producer.produce("flights", line.rstrip("\n"), str(n), at, on_delivery=told)
        producer.poll(max(0, begin + n / rate - time.time()))
if producer.flush(120) or failed:
    sys.exit(f"not all flights are written: {failed[:3]}")
