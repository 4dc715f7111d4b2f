"""Lets the S3 sink write every case in both formats, and compares what the readers return with what was written."""

import contextlib
import functools
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path

from support import checks
from support.processes import Processes
from support.servers import OttlaWithRegistry

from suites.connect import postgres, workers
from suites.connect.workers import Worker
from suites.files import from_avro, from_postgres, readers
from suites.files.readers import Result
from suites.files.values import Case

FORMATS = ("Parquet", "Avro")


def start_sinks(server: OttlaWithRegistry, worker: Worker, cases: Sequence[Case]) -> None:
    """A bad record is logged and skipped, so that it hides no other case."""
    for prefix in (*from_postgres.MODES, from_avro.PREFIX):
        is_avro = prefix in (*from_postgres.WITH_AVRO, from_avro.PREFIX)
        for form in FORMATS:
            config = {
                "connector.class": "S3SinkConnector",
                "topics": ",".join(case.topic for case in cases if case.topic.startswith(f"{prefix}.")),
                "store.url": f"file://{server.processes.folder / form}",
                "format.class": f"{form}Format",
                "flush.size": 2,
                "errors.tolerance": "all",
                "errors.log.enable": "true",
                **(workers.avro(server) if is_avro else {}),
            }
            worker.put(f"{prefix}-{form}", config)


def write_files(processes: Processes) -> tuple[list[Case], dict[tuple[str, str], Path]]:
    """Returns the cases, and the files that have appeared, by topic and format."""
    files: dict[tuple[str, str], Path] = {}

    def has_all() -> bool:
        for form in FORMATS:
            found = (processes.folder / form).glob(f"topics/*/partition=0/*.{form.lower()}")
            files.update({(file.parents[1].name, form): file for file in found})
        return len(files) == len(cases) * len(FORMATS)

    for form in FORMATS:
        (processes.folder / form).mkdir()
    server = OttlaWithRegistry(processes, "node")
    worker = Worker(server, "worker", {"ottla.connect.file.roots": processes.folder})
    with postgres.started(processes, settings={"timezone": "Asia/Kolkata"}) as database:
        cases = [*from_postgres.write(database.create("origin"), server, worker), *from_avro.write(server)]
        start_sinks(server, worker, cases)
        # A missing file fails only its own case.
        with contextlib.suppress(AssertionError):
            processes.wait("files are missing", has_all)
        worker.terminate()
    return cases, files


def differences(case: Case, result: Result) -> Iterator[str]:
    if isinstance(result, str):
        yield f"refuses the file: {result[:300]}"
        return
    rows = [row[case.within] if case.within else row for row in result]
    if len(rows) != 2:
        yield f"finds {len(rows)} rows"
        return
    for row, wanted in zip(rows, (case.values, dict.fromkeys(case.values))):
        for name, value in wanted.items():
            # Unlike ==, this tells 1 from 1.0, and takes NaN for itself.
            if repr(found := row.get(name, "no such column")) != repr(value):
                yield f"reads {name} as {found!r} instead of {value!r}"


def compare(case: Case, file: Path | None, its_readers: Mapping[str, Callable[[Path], Result]]) -> str:
    assert file, "there is no file: see worker.log"
    fit = [name for name in its_readers if name not in case.unfit_readers]
    wrong = [f"{name} {difference}" for name in fit for difference in differences(case, its_readers[name](file))]
    assert not wrong, "\n".join(["the values differ:", *wrong])
    return ", ".join(fit)


def run(processes: Processes) -> bool:
    cases, files = write_files(processes)
    results = []
    for form, its_readers in readers.by_format(processes, list(files.values())).items():
        for case in cases:
            check = functools.partial(compare, case, files.get((case.topic, form)), its_readers)
            results.append(checks.passes(f"{case.topic} in {form}", check))
    return checks.conclude(results)
