"""Decides which suites must run, and in which order the others take their turn."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable

from .catalog import Suite
from .history import History


@dataclasses.dataclass(frozen=True)
class Choice:
    # Each with the reason, longest first.
    required: list[tuple[Suite, str]]
    # These run while time is left. The one that has waited longest is first.
    optional: list[Suite]


def choose(
    suites: list[Suite], history: History, has_changed: Callable[[Suite, str], bool], assumed_base: str, seed: int
) -> Choice:
    """Changes count from a suite's last pass, or from `assumed_base` if it has none. `seed` orders those that have none."""
    required, waiting = [], []
    first = seed % len(suites)
    for suite in suites[first:] + suites[:first]:
        last = history.last_pass(suite.name)
        base = last.commit if last else assumed_base
        if suite.always_runs:
            required.append((suite, "it always runs"))
        elif last and not last.commit:
            required.append((suite, "it failed last time"))
        elif has_changed(suite, base):
            required.append((suite, f"its paths have changed since {base[:8] or 'an unknown commit'}"))
        else:
            waiting.append((last.at if last else 0, suite))
    optional = [suite for _, suite in sorted(waiting, key=lambda pair: pair[0])]
    if optional:
        required.append((optional.pop(0), "it has waited longest"))
    return Choice(sorted(required, key=lambda pair: -pair[0].minutes), optional)
