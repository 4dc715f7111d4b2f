"""Starts and kills a worker in each language, and collects their journals.

A worker's arguments are the bootstrap servers, its journal, and the number of records to ask for. It reads the topic `flights`
in the group `workers`, and holds the records of each poll for 100 ms. A job's name is its header `job`, or else its
key. The end of the name says what the worker does then:

    :accept   accepts it
    :reject   rejects it
    :retry    releases its first delivery, and accepts later ones
    :poison   releases every delivery"""

import collections
import signal
import time
from pathlib import Path

from support import install
from support.processes import Process, Processes

from suites.queues.install import HERE
from suites.queues.journal import Delivery, Journal

TOPIC = "flights"
GROUP = "workers"
HOLD_MICROSECONDS = 100_000
LANGUAGES = ("java", "go", "python", "rust")


class Workers:
    def __init__(self, processes: Processes, bootstrap: str, rust_worker: Path, records_per_poll: int) -> None:
        self.processes = processes
        self.bootstrap = bootstrap
        self.records_per_poll = records_per_poll
        self.commands: dict[str, list[object]] = {
            "java": processes.java("-Dlog4j2.level=WARN", "Worker"),
            "go": [install.go_program(HERE / "worker.go")],
            "python": [processes.programs.python, HERE / "confluent_worker.py"],
            "rust": [rust_worker],
        }
        self.running: dict[str, tuple[Process, Journal]] = {}
        self.journals: list[Journal] = []
        # By key, as of the last `refresh`.
        self.deliveries: dict[str, list[Delivery]] = collections.defaultdict(list)

    def start(self, language: str) -> None:
        name = f"{language}-{len(self.journals)}"
        journal = Journal(self.processes.folder / f"{name}.journal")
        command = [*self.commands[language], self.bootstrap, journal.path, self.records_per_poll]
        self.running[language] = (self.processes.start(name, command), journal)
        self.journals.append(journal)

    def kill(self, language: str) -> None:
        """The decisions on the records that the worker still holds become `none`, because it has not sent them."""
        process, journal = self.running.pop(language)
        process.kill()
        dead_at = time.time_ns() // 1000
        self.refresh()
        for delivery in journal.latest.values():
            if dead_at < delivery.received_at + HOLD_MICROSECONDS:
                delivery.decision = "none"

    def set_hung(self, language: str, is_hung: bool) -> None:
        self.running[language][0].child.send_signal(signal.SIGSTOP if is_hung else signal.SIGCONT)

    def refresh(self) -> None:
        for journal in self.journals:
            for delivery in journal.read():
                self.deliveries[delivery.key].append(delivery)

    def received(self) -> int:
        """How many different flights have reached a worker."""
        self.refresh()
        return len(self.deliveries)

    def all_work(self) -> bool:
        """Whether each running process has had an acknowledgement confirmed."""
        self.refresh()
        return all(journal.has_confirmation for _, journal in self.running.values())
