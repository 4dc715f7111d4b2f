"""`ottla test` and `ottla check`, as their users run them.

    python, java, go, node   an application of broker/testing/examples passes its test on a quiet cluster, fails with one line
                             of faults, and passes once corrected; the fixture reports refused and unused faults
    guide                    the guides show the code that runs here, and its real failures
    check                    `ottla check` finds the loss on Apache Kafka with acks=1, and nothing on Ottla

Needs what .ci/support/install-programs brings. The output of each check is in run/ of the work directory."""

import argparse
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from support import options
from support.checks import conclude, passes, select

from suites.testing import check, examples, guide


def main(given: argparse.Namespace, folder: Path) -> bool:
    # The longest comes first, so that the others run beside it.
    checks: dict[str, Callable[[Path], object]] = {
        "check": partial(check.run, given.ottla),
        **{name: partial(examples.run, name, given.ottla) for name in examples.EXAMPLES},
        "guide": lambda _: guide.run(),
    }

    def run(name: str) -> bool:
        (folder / name).mkdir(parents=True)
        return passes(name, partial(checks[name], folder / name))

    with ThreadPoolExecutor(2) as pool:
        return conclude(list(pool.map(run, select(checks, given.only))))


ask = options.parser(__doc__)
options.add_ottla(ask)
options.add_only(ask, "java|guide")
options.add_work(ask)
arguments = ask.parse_args()
with options.run_directory(arguments.work) as directory:
    sys.exit(0 if main(arguments, directory) else 1)
