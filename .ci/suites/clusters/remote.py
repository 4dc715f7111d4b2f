"""Asks Apache Kafka's RemoteClusterUtils about a target cluster."""

import dataclasses

from support.servers import Server

from suites.clusters import install


@dataclasses.dataclass(frozen=True)
class Answer:
    # For each upstream cluster.
    hops: dict[str, int]
    # The group's translated offset for each partition.
    offsets: dict[int, int]


def ask(target: Server, source_alias: str, group: str, topic: str) -> Answer:
    command = target.processes.java(
        "-Dlog4j2.level=ERROR", "Remote", target.bootstrap, source_alias, group, class_path=install.mirror_maker()
    )

    rows = [line.split() for line in target.processes.output(*command).splitlines()]
    return Answer(
        hops={row[1]: int(row[2]) for row in rows if row[:1] == ["hops"]},
        offsets={int(row[2]): int(row[3]) for row in rows if row[:2] == ["offset", topic]},
    )
