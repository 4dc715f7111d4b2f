"""A steady producer with librdkafka's default timeouts, and the latencies that it sees."""

import collections
import functools
import statistics
import threading
import time
from typing import NamedTuple

from confluent_kafka import Producer

TOPIC = "latency"
PARTITIONS = 6
INTERVAL_SECONDS = 0.1
# A partition is slow in a second if the median of that many seconds from then on is.
WINDOW_SECONDS = 2


class Write(NamedTuple):
    partition: int
    began: float
    took: float


class Load:
    def __init__(self, bootstrap: str) -> None:
        self.producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "log_level": 0})
        self.writes: list[Write] = []
        self.errors: list[object] = []
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self) -> None:
        while not self.stopping.is_set():
            began = time.monotonic()
            for partition in range(PARTITIONS):
                report = functools.partial(self.delivered, partition, began)
                self.producer.produce(TOPIC, bytes(100), partition=partition, on_delivery=report)
            while (left := began + INTERVAL_SECONDS - time.monotonic()) > 0.001:
                self.producer.poll(left)
        self.producer.flush()

    def delivered(self, partition: int, began: float, error: object, _: object) -> None:
        self.writes.append(Write(partition, began, time.monotonic() - began))
        if error:
            self.errors.append(error)

    def stop(self) -> None:
        self.stopping.set()
        self.thread.join()
        assert not self.errors, f"writes have failed: {self.errors[:3]}"

    def latencies(self, start: float, end: float) -> list[float]:
        return [write.took for write in self.writes if start <= write.began < end]

    def slow_until(self, start: float, seconds: int, limit: float) -> int:
        """The seconds from `start` after which no partition is slow any more."""
        windows = collections.defaultdict(list)
        for write in self.writes:
            for back in range(WINDOW_SECONDS if 0 <= write.began - start < seconds else 0):
                windows[int(write.began - start) - back, write.partition].append(write.took)
        return max((second + 1 for (second, _), took in windows.items() if statistics.median(took) > limit), default=0)
