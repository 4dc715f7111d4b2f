"""When each suite last passed on this machine, and on which commit."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import time


@dataclasses.dataclass(frozen=True)
class Pass:
    commit: str
    # In seconds since 1970.
    at: float


class History:
    """One file for each suite, with the commit in it."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder

    def last_pass(self, suite: str) -> Pass | None:
        file = self.folder / suite
        return Pass(file.read_text(), file.stat().st_mtime) if file.exists() else None

    def record(self, suite: str, commit: str, at: float | None = None) -> None:
        """An empty commit records a failure: the suite is then due until it passes."""
        self.folder.mkdir(parents=True, exist_ok=True)
        (self.folder / suite).write_text(commit)
        at = time.time() if at is None else at
        os.utime(self.folder / suite, (at, at))
