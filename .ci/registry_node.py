"""One broker with its schema registry, on free ports."""

import contextlib
import os
import socket
import subprocess
from pathlib import Path

import nodes


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


class Node:
    """`cluster` only keeps the files and ends the processes. Its own three nodes are not started."""

    def __init__(self, cluster: nodes.Cluster, program: Path) -> None:
        self.cluster = cluster
        self.program = program.resolve()
        broker_port, self.port = free_ports(2)
        self.bootstrap = f"127.0.0.1:{broker_port}"
        self.url = f"http://127.0.0.1:{self.port}"
        self.environment = dict(os.environ, OTTLA_BOOTSTRAP=self.bootstrap, OTTLA_REGISTRY=self.url)
        settings = {
            "log.dirs": cluster.work / "data",
            "listeners": f"PLAINTEXT://{self.bootstrap}",
            "schema.registry.listeners": self.url,
            "group.initial.rebalance.delay.ms": 0,
            "ottla.http.listener": "",
            "ottla.cores": 1,
        }
        self.process = cluster.launch("server", [self.program, "serve", cluster.write_properties("server", settings)])
        nodes.wait("the server does not listen", lambda: self.listens(broker_port) and self.listens(self.port))

    def listens(self, port: int) -> bool:
        self.assert_alive()
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    def assert_alive(self) -> None:
        assert self.process.poll() is None, f"the server has ended\n{(self.cluster.work / 'server.log').read_text()[-3000:]}"

    def ottla(self, *arguments: str, stdin: str = "") -> str:
        """Returns what a command prints. The command must succeed."""
        command = [str(self.program), *arguments]
        done = subprocess.run(
            command, input=stdin, capture_output=True, text=True, timeout=120, env=self.environment, check=False
        )
        assert done.returncode == 0, f"ottla {' '.join(arguments)}: {done.stdout[-300:]}{done.stderr}"
        return done.stdout
