"""Follows "Move whole applications" of docs/operations/links.md: from east to west and back, and then through a restore."""

import shutil
from pathlib import Path

from support import flights
from support.processes import Processes
from support.servers import Ottla

from suites.clusters.pipeline import SINKS, Pipeline
from suites.connect import postgres
from suites.queues.workers import GROUP, TOPIC
from suites.tiered.cluster import wait_until_restorable

# The flights are written in so many equal parts: one at first, and three in each switch and in the restore.
PARTS = 10
# By default, a backup can take ten minutes to become whole.
QUICK_BACKUP = {"ottla.remote.upload.max.delay.ms": 1000, "ottla.remote.backup.interval.ms": 1000}


def switch(pipeline: Pipeline, target: Ottla, part: int) -> None:
    """Steps 1 to 4. The programs stop in the middle of one part, and have not seen the next."""
    source, before = pipeline.server, len(pipeline.finished())
    target.ottla("link", "create", source.name, "--source", source.bootstrap, "--topics", ".*")
    pipeline.write(part)
    pipeline.processes.wait("the worker stands still", lambda: len(pipeline.finished()) > before)
    pipeline.stop()
    pipeline.write(part)
    promotion = target.ottla("link", "promote", source.name)
    assert "not copied:" not in promotion, promotion
    target.ottla("link", "remove", source.name)
    pipeline.start(target)
    pipeline.write(part)
    pipeline.assert_results()


def restore(pipeline: Pipeline, store: str, part: int) -> None:
    """Step 6, after the loss of the disk. The programs have finished one part that waits in the backup, and one that it lacks."""
    server, node = pipeline.server, pipeline.server.node(1)
    pipeline.stop()
    waiting = pipeline.write(part)
    ends = server.admin.high_watermarks(TOPIC)
    wait_until_restorable(server)
    # With the default delay, the node uploads none of the next part.
    node.terminate()
    settings = {key: value for key, value in server.settings(1).items() if key not in QUICK_BACKUP}
    pipeline.processes.properties(node.name, settings)
    node.start()
    server.wait_until_whole()
    lost = pipeline.write(part)
    pipeline.start(server)
    pipeline.assert_results()
    pipeline.stop()

    node.kill()
    folder = pipeline.processes.folder / node.name
    shutil.rmtree(folder)
    # The plan sees the loss only if the node has written another restore point meanwhile.
    server.ottla("restore", "--from", store, "--take-over", "--dir", folder, "--accept-loss")
    node.start()
    server.wait_until_whole()
    # librdkafka refuses another cluster id.
    del server.admin
    pipeline.repeated, pipeline.lost = waiting, set(lost)

    # These records take the offsets of the lost ones, so the sinks cannot tell the loss from the ends of the partitions.
    pipeline.write(part)
    pipeline.start(server)
    offsets = [rf"{TOPIC}-{partition} \(from offset {end}\)" for partition, end in enumerate(ends)]
    for sink in SINKS:
        pipeline.connect.wait_for_trace(sink, "FAILED", *offsets, f"ottla connect dismiss {sink}")
        pipeline.processes.output(*pipeline.connect.tool("dismiss", sink))
    pipeline.assert_results()


def check(processes: Processes, examples: Path, file: Path | None, count: int) -> str:
    rows = flights.read(file, count) if file else flights.generate(count)
    part, bucket = len(rows) // PARTS, processes.folder / "bucket"
    bucket.mkdir()
    store = {"remote.log.storage.system.enable": "true", "ottla.remote.storage.url": bucket.as_uri()}
    east, west = Ottla(processes, "east", settings={**store, **QUICK_BACKUP}), Ottla(processes, "west", settings={})
    with postgres.started(processes) as database:
        pipeline = Pipeline(east, database, examples, rows)
        pipeline.write(part)
        pipeline.assert_results()
        switch(pipeline, west, part)
        switch(pipeline, east, part)
        restore(pipeline, bucket.as_uri(), part)
        # Nothing may have been repeated since the last comparison.
        pipeline.stop()
        pipeline.assert_results()
    counts, letters = (len(east.admin.read(topic)) for topic in ("word-counts", f"dlq.{GROUP}"))
    return (
        f"{PARTS * part} flights give exact results, with {counts} counts and {letters} dead letters; "
        f"the restore loses {len(pipeline.lost)} flights and repeats {len(pipeline.repeated)} jobs"
    )
