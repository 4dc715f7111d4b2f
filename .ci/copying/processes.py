"""The processes, files and ports of one check."""

from __future__ import annotations

import contextlib
import dataclasses
import random
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path

import nodes

from copying.install import Programs

DEADLINE_SECONDS = 180
# Below the ephemeral range, so that no outgoing connection takes the port of a killed broker.
PORTS = range(24000, 32000)


@dataclasses.dataclass
class Process:
    name: str
    command: Sequence[object]
    keeper: nodes.Cluster
    must_run: bool = False

    def start(self) -> None:
        self.child: subprocess.Popen[bytes] = self.keeper.launch(self.name, self.command)
        self.must_run = True

    def kill(self) -> None:
        self.assert_alive()
        self.must_run = False
        self.child.kill()
        self.child.wait()

    def terminate(self) -> int:
        self.assert_alive()
        self.child.terminate()
        return self.join()

    def join(self) -> int:
        self.must_run = False
        nodes.wait(f"{self.name} does not end", lambda: self.child.poll() is not None, DEADLINE_SECONDS)
        return self.child.returncode

    def assert_alive(self) -> None:
        assert not self.must_run or self.child.poll() is None, f"{self.name} has ended with {self.child.returncode}"

    def log(self) -> str:
        return (self.keeper.work / f"{self.name}.log").read_text(errors="replace")


class Processes:
    """`keeper` only keeps the files and ends the processes. Its own three nodes are not started."""

    def __init__(self, keeper: nodes.Cluster, programs: Programs) -> None:
        self.keeper = keeper
        self.programs = programs
        self.folder: Path = keeper.work
        self.all: list[Process] = []
        self.ports = iter(random.sample(PORTS, len(PORTS)))

    def free_address(self) -> str:
        for port in self.ports:
            with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
                return f"127.0.0.1:{port}"
        raise AssertionError("no port is free")

    def properties(self, name: str, settings: Mapping[str, object]) -> Path:
        return self.keeper.write_properties(name, settings)

    def java(self, *arguments: object) -> list[object]:
        return [*nodes.JAVA, "-Dlog4j2.level=INFO", "-cp", self.programs.class_path, *arguments]

    def start(self, name: str, command: Sequence[object]) -> Process:
        process = Process(name, command, self.keeper)
        process.start()
        self.all.append(process)
        return process

    def attempt(self, *command: object) -> subprocess.CompletedProcess[str]:
        """Runs a command to its end. It and its output are kept in commands.log."""
        words = [str(word) for word in command]
        done = subprocess.run(words, capture_output=True, text=True, timeout=2 * DEADLINE_SECONDS, check=False)
        with (self.folder / "commands.log").open("a") as log:
            print(f"$ {' '.join(words)}\n{done.stdout}{done.stderr}", file=log)
        return done

    def output(self, *command: object) -> str:
        done = self.attempt(*command)
        assert done.returncode == 0, f"{' '.join(done.args)}: {done.stdout[-1500:]}{done.stderr[-1500:]}"
        return done.stdout

    def wait(self, what: str, is_so: Callable[[], object]) -> None:
        """Polls, and fails at once if a process ends by itself."""

        def look() -> bool:
            for process in self.all:
                process.assert_alive()
            return bool(is_so())

        nodes.wait(what, look, DEADLINE_SECONDS)

    def eventually(self, check: Callable[[], object]) -> None:
        """Repeats a check until its assertions hold. After the deadline, its own failure is raised."""
        until = time.time() + DEADLINE_SECONDS - 10

        def holds() -> bool:
            try:
                check()
            except AssertionError:
                if until < time.time():
                    raise
                return False
            return True

        self.wait("a check does not hold", holds)

    def log_ends(self) -> str:
        ends = (f"-- the end of {log.name}\n{log.read_text(errors='replace')[-1500:]}" for log in self.folder.glob("*.log"))
        return "\n".join(sorted(ends))


@contextlib.contextmanager
def supervised(folder: Path, programs: Programs) -> Iterator[Processes]:
    """All processes end with the `with` block. The folder is kept."""
    with nodes.Cluster(0, folder, {}) as keeper:
        yield Processes(keeper, programs)
