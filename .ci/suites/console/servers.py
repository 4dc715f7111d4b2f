"""A three-node cluster with a registry, a Connect worker, flights and steady traffic."""

from __future__ import annotations

import json
import os
import threading
import time
from pathlib import Path

from confluent_kafka import Producer
from support import flights
from support.paths import OTTLA
from support.processes import Processes
from support.servers import OttlaWithRegistry

GENERATED_FLIGHTS = 60_000


class Servers(OttlaWithRegistry):
    def __init__(self, processes: Processes) -> None:
        self.work = processes.folder
        self.http = {n: processes.ports.take() for n in (1, 2, 3)}
        self.url = f"http://127.0.0.1:{self.http[1]}/"
        self.connect = f"http://{processes.free_address()}"
        self.rows: list[flights.Row] = []
        self.is_stopping = threading.Event()
        super().__init__(processes, "node", 3, {"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 6})
        processes.cleanup.callback(self.is_stopping.set)

    def settings(self, n: int) -> dict[str, object]:
        own = {"ottla.http.listener": f"127.0.0.1:{self.http[n]}", "ottla.console.connect.url": self.connect}
        return {**super().settings(n), **own}

    def shell(self, line: str, stdin: str = "") -> str:
        """Runs a command line as a user would paste it."""
        environment = dict(self.environment(), OTTLA_CONNECT=self.connect, PATH=f"{OTTLA.parent}:{os.environ['PATH']}")
        return self.processes.output("bash", "-c", line, input=stdin, env=environment, cwd=self.work)

    def offsets(self, group: str) -> list[int]:
        return [one["offset"] for one in json.loads(self.shell(f"ottla group describe {group} -o json"))["partitions"]]

    def producer(self, **settings: object) -> Producer:
        return Producer(
            {"bootstrap.servers": self.bootstrap, "log_level": 0, **{k.replace("_", "."): v for k, v in settings.items()}}
        )

    def populate(self, file: Path | None) -> None:
        self.rows = flights.read(file, 1_000_000) if file else flights.generate(GENERATED_FLIGHTS)
        for row in self.rows:
            row["tailnum"] = row["tailnum"] or "unknown"
        self.shell("ottla topic create flights -p 6 -c retention.ms=-1 && ottla topic create orders payments -p 3")
        self.shell("ottla produce flights --format csv --key-field tailnum --to-json", flights.to_csv(self.rows))
        worker = [f"listeners={self.connect}", f"ottla.connect.file.roots={self.work}"]
        self.processes.launch("connect", [OTTLA, "connect", "-b", self.bootstrap, *(f"--set={setting}" for setting in worker)])
        self.processes.launch(
            "shipping", [OTTLA, "consume", "orders", "-b", self.bootstrap, "-g", "shipping", "-f", "--template", "."]
        )
        threading.Thread(target=self.write_steadily, daemon=True).start()

    def write_steadily(self) -> None:
        producer, count = self.producer(linger_ms=50), 0
        while not self.is_stopping.wait(0.1):
            for _ in range(20 + int(time.time() / 3) % 5 * 4):
                count += 1
                order = {"order": count, "customer": f"c{count % 97}", "cents": count * 37 % 20_000}
                producer.produce("payments" if count % 4 == 0 else "orders", json.dumps(order), f"c{count % 97}")
            producer.poll(0)
