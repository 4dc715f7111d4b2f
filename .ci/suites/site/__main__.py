"""Builds the manual as a site in target/site, and reads it in Chromium: searches for tasks, and opens the pages with diagrams.

The build fails at a broken link, and at a page that docs/README.md does not list. No page may log an error or fetch from
another address. The build needs micromamba and npm, which install mdBook and Mermaid, and the checks need chromium."""

import importlib
import sys
from pathlib import Path

from support import install, options
from support.paths import TARGET

from suites.site.build import build

PLAYWRIGHT = "playwright==1.66.1"
SITE = TARGET / "site"

ask = options.parser(__doc__)
ask.add_argument("--build", action="store_true", help="only builds the site")
options.add_only(ask, "search")
ask.add_argument("--screenshots", type=Path, metavar="DIR", help="saves a picture of each diagram, in light and dark")
arguments = ask.parse_args()
try:
    build(SITE)
except AssertionError as error:
    sys.exit(str(error))
print(f"built {SITE / 'index.html'}", flush=True)
if not arguments.build:
    install.importable(PLAYWRIGHT)
    # The checks import Playwright, which is only there after the installation.
    reading = importlib.import_module("suites.site.reading")
    sys.exit(0 if reading.main(SITE, arguments.only, arguments.screenshots) else 1)
