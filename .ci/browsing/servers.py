"""A three-node cluster with a registry, a Connect worker, flights and steady traffic."""

from __future__ import annotations

import json
import os
import subprocess
import threading
import time
from pathlib import Path
from typing import Any

import nodes
from confluent_kafka import Producer
from registry_node import free_ports
from serdes import flights

PORT = 27_392
GENERATED_FLIGHTS = 60_000


class Servers(nodes.Cluster):
    def __init__(self, work: Path) -> None:
        super().__init__(PORT, work, {"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 6})
        *http, registry, connect = free_ports(5)
        self.http = dict(zip(self.NODES, http))
        self.url = f"http://127.0.0.1:{http[0]}/"
        self.registry, self.connect = f"http://127.0.0.1:{registry}", f"http://127.0.0.1:{connect}"
        self.rows: list[flights.Row] = []
        self.is_stopping = threading.Event()

    def __exit__(self, *error: object) -> None:
        self.is_stopping.set()
        super().__exit__(*error)

    def settings(self, n: int) -> dict[str, Any]:
        own = {"ottla.http.listener": f"127.0.0.1:{self.http[n]}", "ottla.console.connect.url": self.connect}
        return {**super().settings(n), **own, **({"schema.registry.listeners": self.registry} if n == 1 else {})}

    def shell(self, line: str, stdin: str = "") -> str:
        """Runs a command line as a user would paste it."""
        variables = {"OTTLA_BOOTSTRAP": self.bootstrap, "OTTLA_REGISTRY": self.registry, "OTTLA_CONNECT": self.connect}
        environment = dict(os.environ, **variables, PATH=f"{Path(nodes.OTTLA).parent}:{os.environ['PATH']}")
        done = subprocess.run(
            ["bash", "-c", line],
            input=stdin,
            capture_output=True,
            text=True,
            timeout=300,
            env=environment,
            cwd=self.work,
            check=False,
        )
        assert done.returncode == 0, f"{line}: {done.stderr}"
        return done.stdout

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
        self.launch("connect", [nodes.OTTLA, "connect", "-b", self.bootstrap, *(f"--set={setting}" for setting in worker)])
        self.launch(
            "shipping", [nodes.OTTLA, "consume", "orders", "-b", self.bootstrap, "-g", "shipping", "-f", "--template", "."]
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
