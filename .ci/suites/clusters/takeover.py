"""Ottla's mirror takes over from a running MirrorMaker 2, with the same file."""

from support.processes import Processes
from support.records import Record
from support.servers import Kafka, Ottla

from suites.clusters import install, load, mirrors, remote
from suites.clusters.load import PARTITIONS, Client

SETTINGS = {
    **mirrors.ONE_NODE,
    **mirrors.OFTEN,
    "A->B.enabled": "true",
    "A->B.topics": "orders",
    # Otherwise MirrorMaker itself may repeat the records that are in flight when it stops.
    "B.exactly.once.source.support": "enabled",
    "A.consumer.isolation.level": "read_committed",
    "dedicated.mode.enable.internal.rest": "true",
    "task.shutdown.graceful.timeout.ms": 60000,
    # These shorten MirrorMaker's start.
    "plugin.discovery": "service_load",
    "offset.storage.partitions": 3,
    "status.storage.partitions": 1,
}


def assert_changes_copied(kafka: Kafka, ottla: Ottla) -> None:
    kafka.admin.set_config("orders", "retention.ms", "123456789")
    kafka.admin.grow("orders", PARTITIONS + 2)
    kafka.admin.write("orders", [[{"value": f"added:{n}", "partition": PARTITIONS + n % 2} for n in range(20)]])
    kafka.processes.wait("the new partitions are not copied", lambda: len(ottla.admin.partitions("A.orders")) == PARTITIONS + 2)
    kafka.processes.wait(
        "the new retention is not copied", lambda: ottla.admin.config("A.orders", "retention.ms") == "123456789"
    )


def assert_new_group_translated(kafka: Kafka, ottla: Ottla, originals: list[Record], copies: list[Record]) -> None:
    """MirrorMaker never saw this group, so its checkpoints are Ottla's."""
    committed = {record.partition: record.offset for record in originals}
    kafka.admin.commit("late", "orders", committed)
    kafka.processes.wait(
        f"RemoteClusterUtils does not translate {committed}",
        lambda: mirrors.is_translated(originals, committed, copies, remote.ask(ottla, "A", "late", "A.orders").offsets),
    )


def check(processes: Processes, _seed: int) -> str:
    kafka, ottla = Kafka(processes, "kafka"), Ottla(processes, "ottla")
    kafka.admin.create("orders", PARTITIONS)
    settings = {**SETTINGS, "listeners": f"http://{processes.free_address()}"}
    file = mirrors.write_file(processes, {"A": kafka, "B": ottla}, settings)
    command = processes.java("-Xmx384m", mirrors.MIRROR_MAKER, file, class_path=install.mirror_maker())
    mirror_maker = processes.start("mirror-maker", command)
    producers = [Client(kafka, "Produce", "orders", "java"), Client(kafka, "produce.py", "orders", "python")]
    mirrors.wait_for_progress(ottla, "A.orders", 200)

    mirror = mirrors.start(processes, "mirror", file)
    processes.wait("the mirror does not say that it waits", lambda: "A-mm2 has members" in mirror.log())
    # If the new mirror did not wait, these records would arrive twice.
    mirrors.wait_for_progress(ottla, "A.orders", 200)
    mirror_maker.terminate()
    by_mirror_maker = len(ottla.admin.read("A.orders"))
    mirrors.wait_for_progress(ottla, "A.orders", 200)

    assert_changes_copied(kafka, ottla)
    load.advance(200, *producers)
    load.stop(*producers)
    originals = load.assert_stored(kafka, "orders", producers)
    copies = mirrors.assert_copied(ottla, "A.orders", originals)
    assert_new_group_translated(kafka, ottla, originals, copies)
    mirrors.stop(mirror)
    return f"{len(copies)} records arrive once, about {by_mirror_maker} of them through MirrorMaker"
