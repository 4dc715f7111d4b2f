"""What the command line gives to the checks."""

from __future__ import annotations

import dataclasses
from pathlib import Path


@dataclasses.dataclass(frozen=True)
class Inputs:
    examples: Path
    seed: int
    count: int
    save: Path | None
    data: Path | None
    rows: int
