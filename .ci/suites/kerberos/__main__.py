"""Kerberos with MIT's KDC on loopback, and with Java, librdkafka and Ottla's own client.

    migration  Apache Kafka with Kerberos and ACLs moves to three nodes over a link. Clients change only their address
    reasons    a wrong keytab, a skewed clock, an expired ticket and other mistakes each get their reason
    renewal    a client outlives its tickets, its sessions and the broker's key

Needs what .ci/support/install-programs brings."""

import sys

from support import checks, install, options
from support.ports import Ports
from support.processes import Programs

from suites.kerberos import logins, migration
from suites.kerberos.realm import Realm

CHECKS = {"migration": migration.check, "reasons": logins.check_reasons, "renewal": logins.check_renewal}

ask = options.parser(__doc__)
options.add_ottla(ask)
options.add_only(ask, "reasons")
options.add_work(ask)
given = ask.parse_args()
with options.run_directory(given.work) as directory:
    programs = Programs(given.ottla, class_path=install.kafka_tools())
    runner = checks.IsolatedChecks(directory, programs, Ports.of("kerberos"), seed=0)
    sys.exit(0 if runner.run(checks.select(CHECKS, given.only), lambda name, processes: CHECKS[name](Realm(processes))) else 1)
