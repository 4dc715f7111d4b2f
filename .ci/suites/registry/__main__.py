"""The schema registry with confluent-kafka, @confluentinc/schemaregistry, franz-go's sr and Ottla's own commands.

Each client writes flights in Avro, Protobuf and JSON Schema, and all four must read every value back. They evolve the
schema three times, and are refused a breaking change. Needs what .ci/support/install-programs brings. The logs of the
server and the clients are in run/ of the work directory."""

import argparse
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from support import flights, options
from support.checks import conclude, passes, select
from support.ports import Ports
from support.processes import Programs, supervised
from support.servers import OttlaWithRegistry

from suites.registry import schemas
from suites.registry.checks import Checks
from suites.registry.clients import Library
from suites.registry.install import INSTALLERS


def plan(checks: Checks) -> Iterator[tuple[str, Callable[[str], None]]]:
    """The name of a check ends with its first writer, and is also its topic."""
    for kind in schemas.FORMATS:
        for writer in checks.clients:
            yield f"{kind.lower()}-evolution-{writer}", partial(checks.evolution, kind, writer)
            yield f"{kind.lower()}-references-{writer}", partial(checks.references, kind, writer)
        # `ottla produce` always writes the id before the payload.
        for writer in checks.libraries:
            yield f"{kind.lower()}-guid-{writer}", partial(checks.guid_in_header, kind, writer)
    for after in ("string", "map"):
        for writer in checks.clients:
            yield f"protobuf-nested-after-{after}-{writer}", partial(checks.nested, after, writer)


def holds(name: str, check: Callable[[str], None], node: OttlaWithRegistry) -> bool:
    node.ottla("topic", "create", name, "-p", "1")
    has_passed = passes(name, partial(check, name))
    node.processes.assert_alive()
    return has_passed


def main(given: argparse.Namespace, folder: Path) -> bool:
    rows = flights.read(given.flights, given.rows) if given.flights else flights.generate(given.rows)
    print(f"{len(rows)} flights, {sum(None in row.values() for row in rows)} with missing values", flush=True)
    with ThreadPoolExecutor(len(INSTALLERS)) as pool:
        commands = {name: pool.submit(install) for name, install in INSTALLERS.items()}
    with supervised(folder, Programs(given.ottla), Ports.of("registry")) as processes:
        node = OttlaWithRegistry(processes, "server", settings={"group.initial.rebalance.delay.ms": 0})
        planned = dict(
            plan(Checks(node, {name: Library(name, command.result(), node) for name, command in commands.items()}, rows))
        )
        return conclude([holds(name, planned[name], node) for name in select(planned, given.only)])


ask = options.parser(__doc__)
options.add_flights(ask)
ask.add_argument("--rows", type=int, default=400, help="how many flights, at least 4 (%(default)s)")
options.add_ottla(ask)
options.add_only(ask, "avro-.*-npm")
options.add_work(ask)
arguments = ask.parse_args()
with options.run_directory(arguments.work) as directory:
    sys.exit(0 if main(arguments, directory) else 1)
