"""Reads the built site in Chromium, as a user does."""

import contextlib
import shutil
import threading
from collections.abc import Callable, Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Literal, override

from playwright.sync_api import Browser, ConsoleMessage, Error, Page, Route, expect, sync_playwright
from support import checks

from suites.console.browser import QUIET, WINDOW

# What a user types, and the page that must be among the first results.
SEARCHES = {
    "dead letters": "guides/queues.html",
    "switch over a link": "operations/links.html",
    "switchover": "operations/links.html",
    "ordered queue": "guides/queues.html",
    "decommission": "operations/cluster.html",
    "replication study": "guides/studies.html",
    "drain a disk": "operations/disks.html",
    "failing seed": "guides/failing-seed.html",
    "restore bucket": "operations/backup.html",
    "python client": "guides/produce-consume.html",
    "log.retention.ms": "reference/configuration.html",
}
FIRST_RESULTS = 5
SCHEMES: tuple[Literal["light", "dark"], ...] = ("light", "dark")
TIMEOUT_MS = 60_000


class QuietHandler(SimpleHTTPRequestHandler):
    @override
    def log_message(self, format: str, *args: object) -> None:
        pass


@contextlib.contextmanager
def served(site: Path) -> Iterator[str]:
    """Yields the site's URL. It is below the server's root, so a page that assumes an address of its own fails."""
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(QuietHandler, directory=str(site.parent))) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/{site.name}/"
        finally:
            server.shutdown()


def in_new_window(chromium: Browser, url: str, check: Callable[[Page, str], object]) -> object:
    """Runs a check, which also fails if a page logs an error or requests anything outside `url`. Such a request is not sent."""
    complaints: list[str] = []

    def on_request(route: Route) -> None:
        if route.request.url.startswith(url) and route.request.resource_type != "font":
            route.continue_()
        else:
            complaints.append(f"{page.url} fetches {route.request.url}")
            route.abort()

    def on_message(message: ConsoleMessage) -> None:
        if message.type == "error":
            complaints.append(f"{page.url}: {message.text} ({message.location['url']})")

    summary = None
    with chromium.new_context(viewport=WINDOW) as context:
        context.set_default_timeout(TIMEOUT_MS)
        context.route("**/*", on_request)
        page = context.new_page()
        page.on("console", on_message)
        page.on("pageerror", lambda error: complaints.append(f"{page.url}: {error}"))
        try:
            summary = check(page, url)
        except (AssertionError, Error) as error:
            complaints.append(f"{page.url}: {error}")
    assert not complaints, "\n".join(complaints)
    return summary


def search(words: str, wanted: str, page: Page, url: str) -> str:
    """Searches from the first page, and follows the result to the wanted page."""
    page.goto(f"{url}index.html")
    page.locator("#mdbook-search-toggle").click()
    page.get_by_role("searchbox").press_sequentially(words)
    expect(page.locator("#mdbook-searchresults-header")).to_contain_text(f"'{words}'")
    results = page.locator("#mdbook-searchresults a").all()[:FIRST_RESULTS]
    found = [(result.get_attribute("href") or "").partition("?")[0] for result in results]
    assert wanted in found, f"the first results are {found}"
    with page.expect_navigation(url=lambda opened: opened.startswith(f"{url}{wanted}")):
        results[found.index(wanted)].click()
    expect(page.locator("main mark").first).to_be_visible()
    return f"result {found.index(wanted) + 1}"


def draw_diagrams(site: Path, screenshots: Path | None, page: Page, url: str) -> str:
    """Opens each page with diagrams. All must be drawn, and drawn again when the colours change."""
    counts = {file.relative_to(site): file.read_text().count('class="language-mermaid"') for file in site.rglob("*.html")}
    assert any(counts.values()), "no page has a diagram"
    for path in sorted(path for path, count in counts.items() if count):
        page.emulate_media(color_scheme=SCHEMES[0])
        page.goto(f"{url}{path}")
        for scheme in SCHEMES:
            page.emulate_media(color_scheme=scheme)
            pictures = page.locator(".diagram > svg:not([data-seen])")
            expect(pictures).to_have_count(counts[path])
            for index, picture in enumerate(pictures.all()):
                expect(picture).to_be_visible()
                if screenshots:
                    picture.screenshot(path=screenshots / f"{path.parent.name}-{path.stem}-{index + 1}-{scheme}.png")
            pictures.evaluate_all("pictures => pictures.forEach(picture => picture.dataset.seen = '')")
    return f"{sum(counts.values())} diagrams"


def navigate(page: Page, url: str) -> None:
    """Follows the sidebar and a link out of the manual. A Rust sample must not offer to run on another host."""
    page.goto(f"{url}index.html")
    sidebar = page.get_by_role("navigation", name="Table of contents")
    sidebar.get_by_role("link", name="The Rust client", exact=True).click()
    expect(page.locator("code.language-rust").first).to_be_visible()
    expect(page.locator(".play-button")).to_have_count(0)
    sidebar.get_by_role("link", name="Contents", exact=True).click()
    page.get_by_role("main").get_by_role("link", name="README", exact=True).click()
    expect(page.get_by_role("main")).to_contain_text("cargo install")


def main(site: Path, only: str, screenshots: Path | None) -> bool:
    program = shutil.which("chromium")
    assert program, "chromium is not on the PATH: run .ci/support/install-programs"
    expect.set_options(timeout=TIMEOUT_MS)
    with served(site) as url, sync_playwright() as playwright:
        named: dict[str, tuple[str, Callable[[Page, str], object]]] = {
            "navigation": (url, navigate),
            "diagrams": (url, partial(draw_diagrams, site, screenshots)),
            **{f"search for '{words}'": (url, partial(search, words, wanted)) for words, wanted in SEARCHES.items()},
            "search without a server": (f"{site.as_uri()}/", partial(search, *next(iter(SEARCHES.items())))),
        }
        chromium = playwright.chromium.launch(executable_path=program, args=QUIET)
        names = checks.select(named, only)
        return checks.conclude([checks.passes(name, partial(in_new_window, chromium, *named[name])) for name in names])
