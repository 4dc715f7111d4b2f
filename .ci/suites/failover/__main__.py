"""Two clusters of three nodes with TLS fail over and back twice by links, under load. Not part of CI: it takes minutes.

The load has plain and compacted topics, tombstones, committed and aborted transactions, and groups of both protocols. The
second switch is a forced promotion after the source was killed, and is followed by a resync. The others are planned. Only
what confluent-kafka reads decides the result. Needs openssl and keytool. The logs are in run/ of the work directory."""

import argparse
import importlib
import signal
import sys
from pathlib import Path

from support import checks, install, options
from support.ports import Ports
from support.processes import Programs, supervised


def main(given: argparse.Namespace, folder: Path) -> bool:
    programs = Programs(given.ottla, install.importable(install.CONFLUENT_KAFKA))
    # The module imports confluent-kafka, which is only there after the installation.
    failover = importlib.import_module("suites.failover.failover")
    with supervised(folder, programs, Ports.of("failover")) as processes:
        return checks.passes("failover", lambda: failover.check(processes), processes.log_ends)


ask = options.parser(__doc__)
options.add_ottla(ask)
options.add_work(ask)
arguments = ask.parse_args()
signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
with options.run_directory(arguments.work) as directory:
    sys.exit(0 if main(arguments, directory) else 1)
