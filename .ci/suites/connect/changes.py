"""After a change to a table, a topic or a configuration, the copy equals its database, or a status says why it does not."""

from collections.abc import Callable
from functools import partial

from support.processes import Processes
from support.servers import OttlaWithRegistry

from suites.connect import (
    command_cases,
    default_cases,
    exclusion_cases,
    jdbc_cases,
    notice_cases,
    postgres,
    sink_cases,
    source_cases,
    stop_cases,
    target_cases,
)
from suites.connect.copies import Copy, run_cases, run_on_copy
from suites.connect.inputs import Inputs
from suites.connect.workers import Worker

MODULES = (
    default_cases,
    exclusion_cases,
    jdbc_cases,
    command_cases,
    target_cases,
    source_cases,
    sink_cases,
    notice_cases,
    stop_cases,
)
ON_15 = [case for module in MODULES for case in module.CASES]
ON_18 = (source_cases.published_generated, source_cases.failover_slot, sink_cases.narrow_domain)


def crash_target(worker: Worker) -> None:
    """The crash would disturb the other cases, so it has its own server."""
    with postgres.started(worker.processes, settings={"wal_writer_delay": "10s"}) as server:
        copy = Copy(worker, "asynchronous", server)
        sink_cases.asynchronous_commit(copy, server)
        copy.delete_connectors()


def check(processes: Processes, _: Inputs) -> str:
    worker = Worker(OttlaWithRegistry(processes, "broker"), "worker")
    slots = {"max_replication_slots": len(ON_15)}
    with postgres.started(processes, settings=slots) as older, postgres.started(processes, version=18) as newer:
        cases: dict[str, Callable[[], None]] = {"asynchronous_commit": partial(crash_target, worker)}
        older.add_locale("ja_JP")
        cases["pooled"] = partial(run_on_copy, partial(target_cases.pooled_schema, server=older), worker, "pooled", older)
        for server, own in ((older, ON_15), (newer, ON_18)):
            for case in own:
                name = f"{case.__name__}_{server.version}"
                cases[name] = partial(run_on_copy, case, worker, name, server)
        run_cases(cases)
        worker.terminate()
    return f"{len(cases)} cases of migrations, resets, JDBC sinks and commands"
