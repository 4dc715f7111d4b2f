"""Runs suites side by side. Each has a log of its own, which is printed when it ends."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import signal
import subprocess
import time
from collections.abc import Callable

from .catalog import Suite

# Suites mostly wait for real processes. One background suite runs beside these.
AT_ONCE = 3
TIMEOUT = "25m"
BACKGROUND_TIMEOUT = "45m"


@dataclasses.dataclass(frozen=True)
class Job:
    suite: Suite
    process: subprocess.Popen[bytes]
    began: float


class Runner:
    """`ended` gets each suite and whether it has passed."""

    def __init__(self, logs: pathlib.Path, seed: int, ended: Callable[[Suite, bool], None]) -> None:
        logs.mkdir(parents=True, exist_ok=True)
        self.logs, self.seed, self.ended = logs, seed, ended
        self.jobs: dict[int, Job] = {}

    def close(self) -> None:
        """Ends whatever still runs."""
        for pid in self.jobs:
            end_group(pid, signal.SIGTERM)
        while self.jobs:
            self.wait_for_one()

    def has_room_for(self, suite: Suite) -> bool:
        same_kind = sum(job.suite.is_background == suite.is_background for job in self.jobs.values())
        return same_kind < (1 if suite.is_background else AT_ONCE)

    def start(self, suite: Suite, reason: str) -> None:
        print(f"-- {suite.name} starts, because {reason}: {suite.command}", flush=True)
        # At the lowest priority, a background suite would get almost no time, and then run alone at the end.
        priority, timeout = ("3", BACKGROUND_TIMEOUT) if suite.is_background else ("0", TIMEOUT)
        with self.log_of(suite).open("wb") as log:
            # `timeout` puts the suite into a process group of its own.
            process = subprocess.Popen(
                ["nice", "-n", priority, "timeout", "--verbose", "--kill-after=30s", timeout, "bash", "-c", suite.command],
                env=os.environ | {"SEED": str(self.seed)},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        self.jobs[process.pid] = Job(suite, process, time.monotonic())

    def wait_for_one(self) -> None:
        pid, status, usage = os.wait4(-1, 0)
        job = self.jobs.pop(pid)
        job.process.returncode = os.waitstatus_to_exitcode(status)
        end_group(pid, signal.SIGKILL)
        verdict = "FAILED" if status else "passed"
        seconds, cpu = time.monotonic() - job.began, usage.ru_utime + usage.ru_stime
        print(f"\n-- {job.suite.name} {verdict} after {seconds:.0f} s, with {cpu:.0f} s of CPU")
        print(self.log_of(job.suite).read_text(errors="replace"), flush=True)
        self.ended(job.suite, status == 0)

    def log_of(self, suite: Suite) -> pathlib.Path:
        return self.logs / f"{suite.name}.log"


def end_group(leader: int, how: signal.Signals) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(leader, how)
