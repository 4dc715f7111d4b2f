"""TLS, SASL, ACLs and quotas with the Java client, confluent-kafka, franz-go, kafkajs, kafka-acls and kafka-configs.

One node serves suites/security/server.properties. With --kafka it is Apache Kafka, which shows that the expectations are Kafka's.
Needs openssl and what .ci/support/install-programs brings. Each job and its answer are in the client's log, in run/ of
the work directory."""

import argparse
import re
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from support import install, options, ports, versions
from support.checks import conclude, passes
from support.processes import Programs, supervised

from suites.security import clients
from suites.security.checks import WAYS, Checks
from suites.security.server import Server

Plan = Iterator[tuple[str, Callable[[], None]]]
WITH_STATISTICS = ("java", "confluent-kafka")


def client_plan(checks: Checks, client: clients.Client) -> Plan:
    """These need no other client and change no rule, so all clients run at once."""
    for way in WAYS:
        yield f"{client.name} {way}", partial(checks.login, client, way)
    yield f"{client.name} forbidden topics", partial(checks.forbidden, client)
    if client.name in WITH_STATISTICS:
        yield f"{client.name} re-authentication", partial(checks.reauthentication, client)


def admin_plan(checks: Checks, running: dict[str, clients.Client]) -> Plan:
    for name in WITH_STATISTICS:
        yield f"{name} throttle time", partial(checks.throttle, running[name])
    yield "java transaction", checks.transaction
    yield "kafka-acls rules", checks.acls
    yield "kafka-acls controller", checks.controller
    yield "kafka-configs users", checks.users
    yield "kafka-configs quotas", checks.quotas


def holds(name: str, check: Callable[[], None], server: Server) -> bool:
    has_passed = passes(name, check)
    server.processes.assert_alive()
    return has_passed


def main(given: argparse.Namespace, folder: Path) -> bool:
    with supervised(folder, Programs(given.ottla, class_path=install.kafka_tools()), ports.Ports(given.port)) as processes:
        running = {name: clients.Client(name, processes) for name in clients.NAMES}
        server = Server(processes)
        server.configure()
        if given.kafka:
            server.start_kafka()
        else:
            server.start_ottla()
        checks = Checks(server, running["java"])

        def follow(plan: Plan) -> list[bool]:
            return [holds(name, check, server) for name, check in plan if re.search(given.only, name)]

        held = [holds("topics and first ACLs", partial(checks.prepare, list(running)), server)]
        if all(held):
            with ThreadPoolExecutor(len(running)) as pool:
                for results in pool.map(follow, [client_plan(checks, client) for client in running.values()]):
                    held += results
            held += follow(admin_plan(checks, running))
            assert len(held) > 1, f"no check matches '{given.only}'"
        if not all(held):
            print(f"The end of the server's log:\n{server.log()}")
        return conclude(held)


ask = options.parser(__doc__)
which = ask.add_mutually_exclusive_group()
which.add_argument("--kafka", action="store_true", help=f"runs Apache Kafka {versions.KAFKA} as the server")
options.add_ottla(which)
options.add_only(ask, "kafkajs|mTLS")
ask.add_argument("--port", type=int, default=ports.BLOCKS["security"], help="the first of four ports (%(default)s)")
options.add_work(ask)
arguments = ask.parse_args()
with options.run_directory(arguments.work) as directory:
    sys.exit(0 if main(arguments, directory) else 1)
