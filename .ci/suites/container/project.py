"""Plays the engine for a Compose project: Docker Compose reads the files, and buildah runs the services on one network."""

import functools
import json
import os
import re
import shutil
import signal
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from support import install
from support.processes import Process, Processes

from suites.container.buildah import Buildah

type Service = dict[str, Any]


def read(processes: Processes, file: Path) -> dict[str, Any]:
    """The project as Compose sees it, with included files merged and the volumes' full names."""
    return json.loads(processes.output(install.compose(), "--file", file, "config", "--format=json"))


def image_of(service: Service) -> str:
    return service["build"].get("target", "ottla")


def descendants(pid: int) -> list[int]:
    children = [int(child) for file in Path(f"/proc/{pid}/task").glob("*/children") for child in file.read_text().split()]
    return [found for child in children for found in (child, *descendants(child))]


class Container:
    """A container with the image's own command. Each volume is a directory, a path in the container, and `ro` or `rw`."""

    def __init__(
        self,
        buildah: Buildah,
        processes: Processes,
        image: str,
        volumes: Sequence[tuple[Path, str, str]],
        variables: Mapping[str, str] = {},
        hosts: Sequence[str] = (),
    ) -> None:
        self.processes = processes
        self.name = buildah.create(image)
        processes.cleanup.callback(buildah.output, "rm", self.name)
        self.files = buildah.files(self.name)
        for source, target, _ in volumes:
            source.mkdir(parents=True, exist_ok=True)
            # Docker gives an empty volume the owner and mode of the image's directory.
            if (directory := self.files / target[1:]).exists() and not any(source.iterdir()):
                shutil.copymode(directory, source)
                os.chown(source, directory.stat().st_uid, directory.stat().st_gid)
        # buildah would copy the machine's file, and has no name server for the other services.
        (self.files / "etc/hosts").write_text(f"127.0.0.1 {' '.join(['localhost', *hosts])}\n")
        mounts = [f"--volume={source}:{target}:{mode}" for source, target, mode in volumes]
        self.prefix = buildah.run(self.name, variables, ["--no-hosts", *mounts])
        self.command = [*self.prefix, *buildah.settings(image)["Cmd"]]

    def start(self) -> None:
        self.process: Process = self.processes.start(self.name, self.command)
        self.processes.cleanup.callback(self.kill_all, self.process)

    @staticmethod
    def kill_all(process: Process) -> None:
        if process.child.poll() is None:
            for pid in reversed(descendants(process.child.pid)):
                os.kill(pid, signal.SIGKILL)

    def pid(self) -> int:
        """The id of the image's program, which is below the processes of buildah."""
        return descendants(self.process.child.pid)[-1]

    def stop(self, number: signal.Signals = signal.SIGTERM) -> int:
        """Returns the exit status."""
        os.kill(self.pid(), number)
        return self.process.join()

    def ottla(self, *arguments: str, stdin: str = "") -> str:
        return self.processes.output(*self.prefix, "ottla", *arguments, input=stdin)


class Project:
    """Its volumes are in the folder of `processes`, so a later project with the same names finds them."""

    def __init__(self, buildah: Buildah, processes: Processes, file: Path) -> None:
        self.buildah = buildah
        self.processes = processes
        self.model = read(processes, file)
        self.services: dict[str, Service] = self.model["services"]
        self.nodes = sorted(name for name, service in self.services.items() if "healthcheck" in service)
        self.running: list[Container] = []

    def volume(self, key: str) -> Path:
        return self.processes.folder / "volumes" / self.model["volumes"][key]["name"]

    def create(self, name: str) -> Container:
        service = self.services[name]
        volumes = [(self.volume(v["source"]), v["target"], "ro" if v.get("read_only") else "rw") for v in service["volumes"]]
        variables = service.get("environment", {})
        if name in self.nodes:
            # The nodes share a network, so each needs ports of its own: 19092 of the second becomes 19192.
            variables = {key: self.with_own_ports(name, value) for key, value in variables.items()}
            variables["KAFKA_OTTLA_HTTP_LISTENER"] = self.with_own_ports(name, "0.0.0.0:9644")
        return Container(self.buildah, self.processes, image_of(service), volumes, variables, self.nodes)

    def with_own_ports(self, name: str, value: str) -> str:
        for index, node in enumerate(self.nodes):
            value = value.replace(f"@{node}:19093", f"@{node}:{19093 + 100 * index}")
        if "@" in value:
            return value
        return re.sub(r"(?<=:)\d+", lambda port: str(int(port[0]) + 100 * self.nodes.index(name)), value)

    def up(self) -> Container:
        """Runs what the nodes depend on, starts them, and returns the first when all are healthy."""
        needed = {name: need for node in self.nodes for name, need in self.services[node].get("depends_on", {}).items()}
        for name, need in needed.items():
            assert need["condition"] == "service_completed_successfully", need
            self.processes.output(*self.create(name).command)
        self.running = [self.create(node) for node in self.nodes]
        for container in self.running:
            container.start()
        for node, container in zip(self.nodes, self.running):
            test = [*container.prefix, *self.services[node]["healthcheck"]["test"][1:]]
            self.processes.eventually(functools.partial(self.processes.output, *test))
        return self.running[0]

    def down(self) -> None:
        for container in self.running:
            os.kill(container.pid(), signal.SIGTERM)
        for container in self.running:
            assert container.process.join() == 0, container.process.log()
