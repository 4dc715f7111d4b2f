"""Starts nodes and clusters of Ottla and of Apache Kafka on 127.0.0.1."""

import functools
import json
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from support.processes import Process, Processes
from support.waiting import DEADLINE_SECONDS

if TYPE_CHECKING:
    from support.admin import Admin

type Settings = Mapping[str, object]
# What a cluster gets unless its creator gives other settings.
DEFAULT_SETTINGS: Settings = {
    "auto.create.topics.enable": "false",
    "group.initial.rebalance.delay.ms": 0,
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
}
KAFKA_CLUSTER_ID = "Y29weWluZy1jaGVja3MhIQ"


def start_ottla(processes: Processes, name: str, file: Path, options: Sequence[str] = ()) -> Process:
    """Starts a node with the configuration in `file`, and does not wait for it."""
    return processes.start(name, [processes.programs.ottla, "serve", file, *options])


def start_kafka(
    processes: Processes, name: str, file: Path, format_options: Sequence[str] = (), java_options: Sequence[str] = ()
) -> Process:
    """Formats the storage of a node with the configuration in `file`, starts it, and does not wait for it."""
    processes.output(*processes.java("kafka.tools.StorageTool", "format", "-t", KAFKA_CLUSTER_ID, "-c", file, *format_options))
    return processes.start(name, processes.java("-Xmx512m", *java_options, "kafka.Kafka", file))


def is_whole(status: str | None, brokers: int) -> bool:
    """Whether there are so many brokers, none is fenced, and every partition has a leader and all replicas in sync.

    `status` is the output of `ottla cluster status --output json`, or None if that has failed."""
    if not status:
        return False
    cluster = json.loads(status)
    return (
        len(cluster["brokers"]) == brokers
        and not any(broker["fenced"] for broker in cluster["brokers"])
        and cluster["without_leader"] == 0
        and cluster["under_replicated"] == 0
    )


class Server:
    """A cluster whose nodes are both brokers and controllers. Node ids count from 1, and node N keeps its data in NAME-N."""

    def __init__(self, processes: Processes, name: str, size: int, settings: Settings) -> None:
        self.processes = processes
        self.name = name
        self.shared_settings = settings
        self.brokers = {n: processes.free_address() for n in range(1, size + 1)}
        self.controllers = {n: processes.free_address() for n in self.brokers}
        self.bootstrap = ",".join(self.brokers.values())
        self.nodes: list[Process] = []

    @functools.cached_property
    def admin(self) -> Admin:
        """Imports confluent-kafka on first use, because not every suite installs it."""
        from support.admin import Admin

        return Admin(self.bootstrap, self.processes)

    def node(self, n: int) -> Process:
        return self.nodes[n - 1]

    def quorum_settings(self) -> Settings:
        return {"controller.quorum.voters": ",".join(f"{n}@{address}" for n, address in self.controllers.items())}

    def settings(self, n: int) -> dict[str, object]:
        """The configuration of one node."""
        size = len(self.brokers)
        return {
            "node.id": n,
            "process.roles": "broker,controller",
            "log.dirs": self.processes.folder / f"{self.name}-{n}",
            "listeners": f"PLAINTEXT://{self.brokers[n]},CONTROLLER://{self.controllers[n]}",
            "controller.listener.names": "CONTROLLER",
            **self.quorum_settings(),
            "default.replication.factor": size,
            "offsets.topic.replication.factor": size,
            "transaction.state.log.replication.factor": size,
            "min.insync.replicas": size // 2 + 1,
            "transaction.state.log.min.isr": size // 2 + 1,
            **self.shared_settings,
        }


class Kafka(Server):
    """One node of Apache Kafka, which is ready when the constructor returns."""

    def __init__(self, processes: Processes, name: str, format_options: Sequence[str] = ()) -> None:
        super().__init__(processes, name, 1, {**DEFAULT_SETTINGS, "log.cleaner.backoff.ms": 500})
        self.nodes = [start_kafka(processes, name, processes.properties(name, self.settings(1)), format_options)]
        self.wait_until_ready()

    def wait_until_ready(self) -> None:
        self.processes.wait_for_listeners(self.bootstrap)
        self.processes.eventually(self.admin.partition_counts)

    def restart(self) -> None:
        self.nodes[0].terminate()
        self.nodes[0].start()
        self.wait_until_ready()


class Ottla(Server):
    """A cluster of Ottla, which is whole when the constructor returns."""

    def __init__(self, processes: Processes, name: str, size: int = 1, settings: Settings = DEFAULT_SETTINGS) -> None:
        super().__init__(processes, name, size, settings)
        for n in self.brokers:
            self.nodes.append(start_ottla(processes, f"{name}-{n}", processes.properties(f"{name}-{n}", self.settings(n))))
        self.wait_until_whole()

    def settings(self, n: int) -> dict[str, object]:
        # The HTTP listener is off because all nodes would use the same default port.
        return {"ottla.http.listener": "", "ottla.cores": 1, **super().settings(n)}

    def environment(self) -> dict[str, str]:
        """The environment in which `ottla` commands find this cluster."""
        return {**os.environ, "OTTLA_BOOTSTRAP": self.bootstrap}

    def ottla(self, *arguments: object, stdin: str = "") -> str:
        """Returns what a command prints. The command must succeed."""
        return self.processes.output(self.processes.programs.ottla, *arguments, input=stdin, env=self.environment())

    def try_ottla(self, *arguments: object) -> str | None:
        """Returns what a command prints, or None if it fails."""
        done = self.processes.attempt(self.processes.programs.ottla, *arguments, env=self.environment())
        return done.stdout if done.returncode == 0 else None

    def is_whole(self) -> bool:
        return is_whole(self.try_ottla("cluster", "status", "--output", "json"), len(self.nodes))

    def wait_until_whole(self, seconds: float = DEADLINE_SECONDS) -> None:
        self.processes.wait(f"{self.name} is not whole", self.is_whole, seconds)


class OttlaWithRegistry(Ottla):
    """A cluster whose first node also serves the schema registry, at the URL `registry`."""

    def __init__(self, processes: Processes, name: str, size: int = 1, settings: Settings = DEFAULT_SETTINGS) -> None:
        self.registry = f"http://{processes.free_address()}"
        super().__init__(processes, name, size, settings)
        processes.wait_for_listeners(self.registry)

    def settings(self, n: int) -> dict[str, object]:
        return {**super().settings(n), **({"schema.registry.listeners": self.registry} if n == 1 else {})}

    def environment(self) -> dict[str, str]:
        return {**super().environment(), "OTTLA_REGISTRY": self.registry}
