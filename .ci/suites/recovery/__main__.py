"""Makes one node of three sick in turn, and prints how long writes take to recover. Then it overloads all nodes.

The times are figures, and decide nothing. The suite fails if `ottla health` does not name a fault or does not pass after it,
if `ottla check` finds a violation, or if the overload demotes anything. Needs root, cc, ip and nft, and for Kafka also Java
and Maven. All traffic stays in network namespaces of its own."""

import argparse
import importlib
import signal
import sys
from pathlib import Path

from support import checks, install, options
from support.ports import Ports
from support.processes import Programs, supervised

from suites.recovery import faults, network


def main(given: argparse.Namespace, folder: Path, programs: Programs) -> bool:
    # The module imports confluent-kafka, which is only there after the installation.
    recovery = importlib.import_module("suites.recovery.recovery")
    with supervised(folder, programs, Ports(9092)) as processes:
        return checks.passes("recovery", lambda: recovery.run(processes, given), processes.log_ends)


ask = options.parser(__doc__)
options.add_ottla(ask)
ask.add_argument("--servers", nargs="+", choices=["Ottla", "Kafka"], default=["Ottla"], help="what is measured (Ottla)")
ask.add_argument("--faults", nargs="*", choices=list(faults.ALL), default=list(faults.ALL), help="the faults (all)")
ask.add_argument("--seconds", type=int, default=45, help="how long each fault lasts (%(default)s)")
ask.add_argument("--overload", type=int, default=600, metavar="SECONDS", help="how long the overload lasts (%(default)s)")
ask.add_argument("--overload-ms", type=int, default=400, metavar="MS", help="the delay of each sync meanwhile (%(default)s)")
options.add_work(ask)
arguments = ask.parse_args()
signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
class_path = install.kafka_tools() if "Kafka" in arguments.servers else ""
installed = Programs(arguments.ottla, install.importable(install.CONFLUENT_KAFKA), class_path)
network.create()
with options.run_directory(arguments.work) as directory:
    sys.exit(0 if main(arguments, directory, installed) else 1)
