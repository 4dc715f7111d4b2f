"""The CPU time and memory of a process, from /proc."""

import os
import time
from pathlib import Path

from support.processes import Process

SETTLE_SECONDS = 5
IDLE_SECONDS = 15


def cpu_seconds(process: Process) -> float:
    """User and system time of all threads."""
    fields = Path(f"/proc/{process.child.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def megabytes(process: Process, field: str) -> float:
    """VmRSS is the resident memory, and VmHWM its peak."""
    status = Path(f"/proc/{process.child.pid}/status").read_text()
    return int(status.partition(f"{field}:")[2].split()[0]) * 1024 / 1e6


def idle_percent(process: Process) -> float:
    """The share of one core that a process uses while nothing is written."""
    time.sleep(SETTLE_SECONDS)
    begin, before = time.monotonic(), cpu_seconds(process)
    time.sleep(IDLE_SECONDS)
    process.assert_alive()
    return 100 * (cpu_seconds(process) - before) / (time.monotonic() - begin)
