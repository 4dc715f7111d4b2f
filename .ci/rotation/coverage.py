"""Checks that no source file can change without a suite or a step that tests it."""

from __future__ import annotations

from .catalog import STEPS, SUITES
from .git import files

SOURCES = "*.rs *.py *.sh *.java *.go *.js *.mjs *.cjs *.html *.css net/schema .ci"


def mistakes() -> list[str]:
    named = {path for paths in [*(suite.paths for suite in SUITES), *STEPS.values()] for path in paths.split()}
    covered = {path: files(path) for path in sorted(named)}
    unknown = [f"{path} names no file" for path, found in covered.items() if not found]
    return unknown + [f"{file} is in no suite's paths" for file in sorted(files(SOURCES).difference(*covered.values()))]
