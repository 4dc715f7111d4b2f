"""Runs the tasks. The arguments come from `__main__.py`."""

from __future__ import annotations

import traceback
from collections.abc import Callable
from functools import partial
from pathlib import Path

from playwright.sync_api import Error, sync_playwright
from support import checks
from support.paths import OTTLA
from support.ports import Ports
from support.processes import Programs, supervised

from . import access, groups, operations, records
from .browser import Browser
from .servers import Servers

# The last one kills brokers.
TASKS = [*records.TASKS, *groups.TASKS, *access.TASKS, *operations.TASKS]


def perform(task: Callable[[Browser, Servers], None], browser: Browser, servers: Servers) -> None:
    """Fails if the task does, or if a page that it has visited has a fault."""
    try:
        browser.page.goto(servers.url)
        task(browser, servers)
    except (AssertionError, Error):
        browser.complaints.append(
            f"{traceback.format_exc(limit=3)[-2500:]}\n{browser.page.url}\n{' '.join(browser.page.inner_text('body').split())[:1500]}"
        )
    finally:
        complaints, browser.complaints = browser.complaints, []
    assert not complaints, "\n".join(complaints)


def main(folder: Path, axe: Path, flights: Path | None, screenshots: Path | None, only: str) -> bool:
    tasks = {task.__name__: task for task in TASKS}
    names = checks.select(tasks, only)
    with supervised(folder, Programs(OTTLA), Ports.of("console")) as processes, sync_playwright() as playwright:
        servers = Servers(processes)
        servers.populate(flights)
        browser = Browser(playwright, axe, screenshots.resolve() if screenshots else None)
        return checks.conclude([checks.passes(name, partial(perform, tasks[name], browser, servers)) for name in names])
