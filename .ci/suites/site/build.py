"""Builds the site with mdBook, from a copy of the manual to which it adds a list of pages and the files that pages link to."""

import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from support import install
from support.paths import ROOT

from . import links

MDBOOK = "mdbook=0.5.2"
MERMAID = "mermaid@13.0.0"
HERE = Path(__file__).resolve().parent
DOCS = ROOT / "docs"
OUTLINE = DOCS / "README.md"
PICTURES = (".png", ".svg")
# The site's folder for what lies outside the manual.
REPOSITORY = Path("repository")
# Matches a code block or a code span, so that its contents are skipped, or else the path of a relative link.
LINK = re.compile(r"^ *(?P<fence>`{3,})(?s:.*?)^ *(?P=fence)$|`[^`]*`|\]\((?P<path>[^#:)\s]+)(?=[#)])", re.MULTILINE)
OUTLINE_ROW = re.compile(r"\| \[(?P<title>.+?)\]\((?P<path>[^#)]+)\) \|")


def is_in_manual(file: Path) -> bool:
    return file.is_relative_to(DOCS) and file.suffix in (".md", *PICTURES)


def site_path(file: Path) -> Path:
    """Returns the path in mdBook's sources of a file or folder of the repository."""
    if file == OUTLINE:
        return Path("index.md")
    if is_in_manual(file):
        return file.relative_to(DOCS)
    # Some web servers hide folders whose names begin with a dot.
    path = REPOSITORY.joinpath(*(part.removeprefix(".") for part in file.relative_to(ROOT).parts))
    return path if file.suffix in (".md", *PICTURES) else path.with_name(f"{path.name}.md")


def markdown(file: Path) -> str:
    """Returns a page's text. A source file becomes a page with its code, and a folder one with the names of its files."""
    if file.suffix == ".md":
        return file.read_text()
    name = file.relative_to(ROOT)
    if file.is_dir():
        listed = install.output("git", "-C", str(file), "ls-files").splitlines()
        return f"# `{name}`\n\nThis folder of the repository has:\n\n" + "".join(f"- `{path}`\n" for path in listed)
    # Without `noplayground`, mdBook would wrap a Rust file that lacks a `main` in one.
    language = "rust,noplayground" if file.suffix == ".rs" else file.suffix.removeprefix(".")
    return f"# `{name}`\n\n``````{language}\n{file.read_text()}``````\n"


def copy_page(file: Path, sources: Path) -> list[Path]:
    """Copies a page with its links adjusted to the site's layout, and returns the files that it links to."""
    linked = []

    def adjust(match: re.Match[str]) -> str:
        if not match["path"]:
            return match[0]
        target = (file.parent / match["path"]).resolve()
        assert target.exists() and target.is_relative_to(ROOT), f"{file.relative_to(ROOT)}: broken link to {match['path']}"
        linked.append(target)
        return f"]({site_path(target).relative_to(site_path(file).parent, walk_up=True)}"

    (sources / site_path(file)).write_text(LINK.sub(adjust, markdown(file)))
    return linked


def copy_manual(sources: Path) -> list[Path]:
    """Copies the manual and whatever it links to, directly or not, and returns the files that have become pages."""
    waiting, copied = list(DOCS.rglob("*.md")), set()
    while waiting:
        if (file := waiting.pop()) in copied:
            continue
        copied.add(file)
        (sources / site_path(file)).parent.mkdir(parents=True, exist_ok=True)
        if file.suffix in PICTURES:
            shutil.copy(file, sources / site_path(file))
        else:
            waiting += copy_page(file, sources)
    return sorted(file for file in copied if file.suffix not in PICTURES)


def summary(pages: list[Path]) -> str:
    """Returns mdBook's list of pages: the headings of the outline, and the first link of each row of its tables."""
    lines = ["[Contents](index.md)", f"[Install and start]({site_path(ROOT / 'README.md')})"]
    listed, indent = {OUTLINE, ROOT / "README.md"}, ""
    for line in OUTLINE.read_text().splitlines():
        if line.startswith("## "):
            lines.append(f"\n# {line.removeprefix('## ')}\n")
            indent = ""
        elif line.startswith("### "):
            lines.append(f"- [{line.removeprefix('### ')}]()")
            indent = "  "
        elif row := OUTLINE_ROW.match(line):
            page = (DOCS / row["path"]).resolve()
            lines.append(f"{indent}- [{row['title']}]({site_path(page)})")
            listed.add(page)
    others = [page for page in pages if page not in listed]
    unlisted = [str(page.relative_to(DOCS)) for page in others if is_in_manual(page)]
    assert not unlisted, f"the tables of docs/README.md lack {', '.join(unlisted)}"
    lines += ["\n# Repository\n", "- [Linked files]()"]
    lines += [f"  - [`{page.relative_to(ROOT)}`]({site_path(page)})" for page in others]
    return "\n".join(lines) + "\n"


def build(site: Path) -> None:
    """Replaces the folder `site`. Fails at a broken link, a page that the outline lacks, or a warning of mdBook."""
    mdbook = install.conda_prefix("mdbook", MDBOOK) / "bin/mdbook"
    mermaid = install.node_modules(MERMAID) / "mermaid"
    with tempfile.TemporaryDirectory() as temporary:
        book = Path(temporary)
        sources = book / "src"
        (sources / "mermaid").mkdir(parents=True)
        (sources / "SUMMARY.md").write_text(summary(copy_manual(sources)))
        for name in ("dist/mermaid.min.js", "LICENSE"):
            shutil.copy(mermaid / name, sources / "mermaid")
        for name in ("book.toml", "diagrams.js", "manual.css"):
            shutil.copy(HERE / name, book)
        # This replaces mdBook's web fonts by those of the reader's system. mdBook would link to an empty file, but not copy it.
        (book / "theme/fonts").mkdir(parents=True)
        (book / "theme/fonts/fonts.css").write_text("/* No web fonts. */\n")
        command = [str(mdbook), "build", "--dest-dir", str(site), str(book)]
        done = subprocess.run(command, env={**os.environ, "MDBOOK_LOG": "warn"}, capture_output=True, text=True, check=False)
    assert done.returncode == 0 and not done.stderr, f"mdBook reports:\n{done.stderr}"
    broken = links.broken(site)
    assert not broken, "\n".join(["these links are broken, or load from another host:", *broken])
