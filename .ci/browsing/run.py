"""Runs the tasks. The arguments come from `.ci/console`."""

from __future__ import annotations

import re
import shutil
import sys
import time
import traceback
from collections.abc import Callable
from pathlib import Path

from playwright.sync_api import Error, sync_playwright

from . import access, groups, operations, records
from .browser import Browser
from .servers import Servers

# The last one kills brokers.
TASKS = [*records.TASKS, *groups.TASKS, *access.TASKS, *operations.TASKS]


def passes(task: Callable[[Browser, Servers], None], browser: Browser, servers: Servers) -> bool:
    began = time.monotonic()
    try:
        browser.page.goto(servers.url)
        task(browser, servers)
    except (AssertionError, Error):
        browser.complaints.append(
            f"{traceback.format_exc(limit=3)[-2500:]}\n{browser.page.url}\n{' '.join(browser.page.inner_text('body').split())[:1500]}"
        )
    complaints, browser.complaints = browser.complaints, []
    print(
        f"{task.__name__}: {'FAILS' if complaints else 'works'}, {time.monotonic() - began:.0f} s",
        *complaints,
        sep="\n",
        flush=True,
    )
    return not complaints


def main(work: Path, flights: Path | None, screenshots: Path | None, only: str) -> bool:
    shutil.rmtree(work / "run", ignore_errors=True)
    with Servers(work / "run") as servers, sync_playwright() as playwright:
        servers.start()
        servers.populate(flights)
        browser = Browser(playwright, work / "node_modules/axe-core/axe.min.js", screenshots)
        results = [passes(task, browser, servers) for task in TASKS if re.search(only, task.__name__)]
    assert results, f"no task matches '{only}'"
    print(f"{sum(results)} of {len(results)} tasks work")
    return all(results)


if __name__ == "__main__":
    file, pictures = (Path(path) if path else None for path in sys.argv[2:4])
    sys.exit(0 if main(Path(sys.argv[1]), file, pictures, sys.argv[4]) else 1)
