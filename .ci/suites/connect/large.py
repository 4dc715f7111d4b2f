"""One transaction of a million rows passes through a worker whose memory does not grow with it.

The worker is killed early on, and must resume in the middle of the transaction."""

from functools import partial

from support import usage
from support.processes import Processes
from support.servers import Ottla

from suites.connect import events, postgres, workers
from suites.connect.inputs import Inputs
from suites.connect.workers import Worker

ROWS = 1_000_000
TOPIC = "large.public.items"
# The transaction takes about 130 MB in PostgreSQL's protocol, and several times as much as events.
PADDING_BYTES = 80
GROWTH_MAX_MEGABYTES = 100


def check(processes: Processes, _: Inputs) -> str:
    broker = Ottla(processes, "broker")
    worker = Worker(broker, "worker")
    with postgres.started(processes) as server:
        origin = server.create("origin")
        origin.run("create table items (id int primary key, v text); insert into items values (0)")
        worker.put("large", {**workers.source(origin, "large"), **workers.WITHOUT_SCHEMAS})
        processes.eventually(lambda: assert_reached(broker, 1))
        before = usage.megabytes(worker.process, "VmHWM")
        origin.run("insert into items select n, repeat('v', %s) from generate_series(1, %s) n", PADDING_BYTES, ROWS)
        processes.eventually(lambda: assert_reached(broker, ROWS // 20))
        peak = usage.megabytes(worker.process, "VmHWM")
        worker.process.kill()
        assert broker.admin.end_offsets(TOPIC)[0] < ROWS, "the kill comes after the transaction"
        worker.process.start()
        # Each part has its own deadline, so a busy machine does not look like a hang.
        for part in range(1, 11):
            processes.eventually(partial(assert_reached, broker, part * ROWS // 10 + 1))
        processes.eventually(lambda: assert_once_in_order(broker))
        peak = max(peak, usage.megabytes(worker.process, "VmHWM"))
        assert peak - before < GROWTH_MAX_MEGABYTES, f"the worker's memory grows from {before:.0f} to {peak:.0f} MB"
        worker.terminate()
    return f"{ROWS} rows of one transaction raise the worker's peak memory from {before:.0f} to {peak:.0f} MB"


def assert_reached(broker: Ottla, offset: int) -> None:
    (end,) = broker.admin.end_offsets(TOPIC)
    assert end >= offset, f"{TOPIC} reaches only {end} of {offset}"


def assert_once_in_order(broker: Ottla) -> None:
    count = 0
    for message in events.messages(broker, TOPIC):
        assert message.key() == b'{"id":%d}' % count, f"{message.key()} is where row {count} should be"
        count += 1
    assert count == ROWS + 1, f"{TOPIC} has {count} records"
