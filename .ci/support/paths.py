"""Where the repository, its build and the cache are."""

import os
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()
# The program under test, unless a script's --ottla names another.
OTTLA = Path(os.environ.get("OTTLA") or TARGET / "release/ottla").absolute()
CACHE = Path.home() / ".cache/ottla"
