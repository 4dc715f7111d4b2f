"""Starts and stops the producers and consumers that keep a cluster busy.

Each takes the arguments BOOTSTRAP TOPIC NAME JOURNAL STOP, and ends cleanly when the file STOP exists. NAME is a consumer's
group, or the start of a producer's values. The journal gets a line with partition, offset, timestamp and value for each
record that was acknowledged and committed, or consumed. The offset is -1 if the acknowledgement had none.

Consume.java and the Python programs take further client settings as arguments KEY=VALUE."""

from collections.abc import Sequence

from support import records
from support.processes import Processes
from support.records import Record
from support.servers import Server

from suites.clusters.install import HERE

# The producers write to so many.
PARTITIONS = 3


class Client:
    def __init__(
        self, server: Server, program: str, topic: str, name: str, settings: Sequence[str] = (), label: str = ""
    ) -> None:
        """`program` is a Python file or a Java class of this directory. `label` names the client's files."""
        self.processes: Processes = server.processes
        self.label = label or f"{name}-on-{server.name}"
        self.journal = self.processes.folder / f"{self.label}.journal"
        self.stop_file = self.processes.folder / f"{self.label}.stop"
        self.journal.touch()
        is_python = program.endswith(".py")
        command = [self.processes.programs.python, HERE / program] if is_python else self.processes.java(program)
        arguments = [server.bootstrap, topic, name, self.journal, self.stop_file, *settings]
        self.process = self.processes.start(self.label, [*command, *arguments])

    def records(self) -> list[Record]:
        # The last line is empty, or still being written.
        rows = (line.split() for line in self.journal.read_text().split("\n")[:-1])
        return [Record(int(partition), int(offset), int(timestamp), value) for partition, offset, timestamp, value in rows]

    def count(self) -> int:
        return self.journal.read_text().count("\n")

    def wait_for(self, count: int) -> None:
        self.processes.wait(f"{self.label} does not reach {count} records", lambda: self.count() >= count)

    def wait_for_ends(self, stored: list[Record]) -> None:
        last = records.last_values(stored)
        self.processes.wait(f"{self.label} does not reach {last}", lambda: last <= {record.value for record in self.records()})


def advance(count: int, *clients: Client) -> None:
    """Waits until each client has handled so many more records."""
    for client, goal in [(client, client.count() + count) for client in clients]:
        client.wait_for(goal)


def stop(*clients: Client) -> None:
    for client in clients:
        client.stop_file.touch()
    for client in clients:
        assert client.process.join() == 0, f"{client.label} has failed"


def _with_offsets(journalled: list[Record], stored: list[Record]) -> list[Record]:
    """Finds the missing offsets by value.

    If a later batch succeeds while an earlier one waits for its retry, librdkafka acknowledges that one too, without offsets."""
    offsets = {record.value: record.offset for record in stored}
    last = {record.partition: record.offset for record in sorted(journalled)}
    found = {record: offsets.get(record.value, -1) for record in journalled if record.offset == -1}
    for record, offset in found.items():
        assert offset < last[record.partition], f"{record} has no offset, though no later batch has one"
    return [record._replace(offset=found.get(record, record.offset)) for record in journalled]


def assert_stored(server: Server, topic: str, producers: list[Client]) -> list[Record]:
    """Returns a topic's records. In the producers' partitions, they must be exactly those that were acknowledged."""
    journalled = [record for producer in producers for record in producer.records()]

    def check() -> None:
        stored = [record for record in server.admin.read(topic) if record.partition < PARTITIONS]
        acknowledged = sorted(_with_offsets(journalled, stored))
        records.assert_same(f"{topic} on {server.name}", records.journalled(stored), acknowledged)
        records.assert_in_order_of_writing(f"{topic} on {server.name}", acknowledged)

    # The markers of the last transaction are written after its commit has returned.
    server.processes.eventually(check)
    return server.admin.read(topic)
