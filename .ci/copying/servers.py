"""Starts a cluster of Apache Kafka or of Ottla on free ports."""

import socket

import nodes

from copying.admin import Admin
from copying.processes import Process, Processes

SETTINGS = {
    "process.roles": "broker,controller",
    "controller.listener.names": "CONTROLLER",
    "auto.create.topics.enable": "false",
    "group.initial.rebalance.delay.ms": 0,
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
}


class Server:
    def __init__(self, processes: Processes, name: str, size: int) -> None:
        self.processes = processes
        self.name = name
        self.brokers = {n: processes.free_address() for n in range(1, size + 1)}
        self.controllers = {n: processes.free_address() for n in self.brokers}
        self.bootstrap = ",".join(self.brokers.values())
        self.nodes: list[Process] = []
        self.admin = Admin(self.bootstrap, processes)

    def settings(self, n: int) -> dict[str, object]:
        size = len(self.brokers)
        return {
            **SETTINGS,
            "node.id": n,
            "log.dirs": self.processes.folder / f"{self.name}-{n}",
            "listeners": f"PLAINTEXT://{self.brokers[n]},CONTROLLER://{self.controllers[n]}",
            "controller.quorum.voters": ",".join(f"{voter}@{address}" for voter, address in self.controllers.items()),
            "default.replication.factor": size,
            "offsets.topic.replication.factor": size,
            "transaction.state.log.replication.factor": size,
            "min.insync.replicas": size // 2 + 1,
            "transaction.state.log.min.isr": size // 2 + 1,
        }


class Kafka(Server):
    def __init__(self, processes: Processes, name: str) -> None:
        super().__init__(processes, name, 1)
        file = processes.properties(name, {**self.settings(1), "log.cleaner.backoff.ms": 500})
        processes.output(*processes.java("kafka.tools.StorageTool", "format", "-t", "Y29weWluZy1jaGVja3MhIQ", "-c", file))
        self.nodes = [processes.start(name, processes.java("-Xmx512m", "kafka.Kafka", file))]
        self.wait_until_ready()

    def listens(self) -> bool:
        host, port = self.bootstrap.split(":")
        with socket.socket() as probe:
            return probe.connect_ex((host, int(port))) == 0

    def wait_until_ready(self) -> None:
        self.processes.wait(f"{self.name} does not listen", self.listens)
        self.processes.eventually(self.admin.partition_counts)

    def restart(self) -> None:
        self.nodes[0].terminate()
        self.nodes[0].start()
        self.wait_until_ready()


class Ottla(Server):
    def __init__(self, processes: Processes, name: str, size: int = 1) -> None:
        super().__init__(processes, name, size)
        for n in self.brokers:
            file = processes.properties(f"{name}-{n}", {**self.settings(n), "ottla.http.listener": "", "ottla.cores": 1})
            self.nodes.append(processes.start(f"{name}-{n}", [processes.programs.ottla, "serve", file]))
        self.wait_until_whole()

    def command(self, *arguments: object) -> list[object]:
        return [self.processes.programs.ottla, *arguments, "-b", self.bootstrap]

    def ottla(self, *arguments: object) -> str:
        """Returns what a command prints. The command must succeed."""
        return self.processes.output(*self.command(*arguments))

    def is_whole(self) -> bool:
        done = self.processes.attempt(*self.command("cluster", "status", "-o", "json"))
        return done.returncode == 0 and nodes.is_whole(done.stdout, len(self.nodes))

    def wait_until_whole(self) -> None:
        self.processes.wait(f"{self.name} is not whole", self.is_whole)
