"""Writes MirrorMaker's file, starts Ottla's mirror, and compares a mirror's copy with its source."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from support import records
from support.processes import Process, Processes
from support.records import Record
from support.servers import Server

MIRROR_MAKER = "org.apache.kafka.connect.mirror.MirrorMaker"
# Ottla's mirror chooses replication factors by itself. MirrorMaker needs these for clusters of one node.
ONE_NODE = {
    **{f"{topic}.storage.replication.factor": 1 for topic in ("config", "offset", "status")},
    **{f"{topic}.topic.replication.factor": 1 for topic in ("checkpoints", "heartbeats", "offset-syncs")},
    "replication.factor": 1,
}
OFTEN = {
    f"{chore}.interval.seconds": 1
    for chore in ("refresh.topics", "refresh.groups", "sync.topic.configs", "emit.checkpoints", "sync.group.offsets")
}
# A translated offset may lag by `offset.lag.max`, which is 100, and by more if the group is behind.
REPEATS_MAX = 300


def write_file(processes: Processes, clusters: Mapping[str, Server], settings: Mapping[str, object]) -> Path:
    addresses = {f"{alias}.bootstrap.servers": server.bootstrap for alias, server in clusters.items()}
    return processes.properties("mm2", {"clusters": ", ".join(clusters), **addresses, **settings})


def start(processes: Processes, name: str, file: Path) -> Process:
    return processes.start(name, [processes.programs.ottla, "mirror", file, "--http", ""])


def stop(mirror: Process) -> None:
    status = mirror.terminate()
    assert status == 0, f"{mirror.name} ends with {status} after SIGTERM"


def wait_for_progress(target: Server, topic: str, count: int) -> None:
    """Waits until the last stable offset of each partition has risen by so many."""
    first: list[int] = []

    def check() -> None:
        ends = target.admin.end_offsets(topic)
        first.extend(ends[len(first) :])
        assert all(end >= begin + count for begin, end in zip(first, ends)), f"{topic} went only from {first} to {ends}"

    target.processes.eventually(check)


def assert_copied(target: Server, topic: str, originals: Sequence[Record]) -> list[Record]:
    """Waits for the last record of each partition, then compares all. Returns the copies."""
    last = records.last_values(originals)

    def has_last() -> None:
        missing = last - {record.value for record in target.admin.read(topic)}
        assert not missing, f"{missing} do not arrive in {topic} on {target.name}"

    target.processes.eventually(has_last)
    copies = target.admin.read(topic)
    records.assert_same(f"{topic} on {target.name}", records.without_offsets(copies), records.without_offsets(originals))
    return copies


def is_translated(
    originals: Sequence[Record], committed: Mapping[int, int], copies: Sequence[Record], translated: Mapping[int, int]
) -> bool:
    """Whether a group would repeat few records on the target. An offset that skips a record fails at once."""
    is_close = True
    for partition, offset in committed.items():
        consumed = sum(record.partition == partition and record.offset < offset for record in originals)
        passed = sum(record.partition == partition and record.offset < translated.get(partition, 0) for record in copies)
        assert passed <= consumed, f"{committed} is translated to {translated}, which skips {passed - consumed} records"
        is_close &= partition in translated and consumed - passed <= REPEATS_MAX
    return is_close
