"""Checks the links of the built site, which mdBook does not."""

from html.parser import HTMLParser
from pathlib import Path
from typing import override
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    """The anchors of an HTML file, and the addresses that it names."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        # Each with the name of its element.
        self.addresses: list[tuple[str, str]] = []
        self.feed(file.read_text())

    @override
    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and name in ("href", "src") and tag != "base":
                self.addresses.append((tag, value))


def broken(site: Path) -> list[str]:
    """Describes each address that leads to no file or section of the site. Only a link may lead to another host."""
    pages = {file.resolve(): Page(file) for file in sorted(site.rglob("*.html"))}

    def is_valid(file: Path, tag: str, address: str) -> bool:
        url = urlsplit(address)
        if url.scheme or url.netloc:
            return tag == "a"
        target = (file.parent / unquote(url.path)).resolve() if url.path else file
        if url.fragment:
            return target in pages and unquote(url.fragment) in pages[target].anchors
        return target.is_file() and target.is_relative_to(site.resolve())

    return [
        f"{file.relative_to(site.resolve())}: {address}"
        for file, page in pages.items()
        for tag, address in page.addresses
        if not is_valid(file, tag, address)
    ]
