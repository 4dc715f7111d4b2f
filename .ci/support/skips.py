"""How a suite reports what this machine cannot run, so that it does not count as passed. Shell suites do the same."""

import sys
from typing import NoReturn

# The status with which Automake's and Meson's tests report that they were skipped.
SKIPPED_STATUS = 77
SKIPPED_PREFIX = "SKIPPED: "


def skip_suite(reason: str) -> NoReturn:
    """Ends a suite of which no check can run."""
    print(reason, flush=True)
    sys.exit(SKIPPED_STATUS)


def skip_check(name: str, reason: str) -> None:
    """Reports one check that is left out. One write keeps the line whole beside the output of other threads."""
    print(f"{SKIPPED_PREFIX}{name}: {' '.join(reason.split())}\n", end="", flush=True)
