"""Cases of `changes` at default settings: the source does no harm, and a copy follows a truncation or a restore."""

import re

from suites.connect import events, workers
from suites.connect.copies import ITEMS, QUICK_COMPARISONS, Copy, assert_rows
from suites.connect.sink_cases import PLAIN_ROWS, numbered

HUNDRED = f"{ITEMS}; insert into items select generate_series(2, 100)"
COUNT = "select count(*) from items"


def writable_tables(copy: Copy) -> None:
    """PostgreSQL refuses the updates of a published table without a key."""
    copy.start(f"{ITEMS}; create table visits (hits int); insert into visits values (1)")
    copy.worker.wait_for_trace(copy.source, "RUNNING", r"would refuse their updates.*public\.visits")
    copy.origin.run("update visits set hits = 2; alter table visits add primary key (hits)")
    copy.wait_for_topic("visits")
    copy.origin.run("alter table visits drop constraint visits_pkey")
    published = "select tablename from pg_publication_tables"
    copy.processes.eventually(lambda: assert_rows(copy.origin, published, [("items",)]))


def excluded_key(copy: Copy) -> None:
    copy.origin.run("create table items (ssn text not null unique); alter table items replica identity full")
    copy.origin.run("insert into items values ('hidden')")
    copy.put_source({"column.exclude.list": "public.items.ssn"})
    copy.worker.wait_for_trace(copy.source, "FAILED", r"public\.items\.ssn would be published")
    assert copy.topic() not in copy.broker.admin.partition_counts(), "the key is published"


def locked_table(copy: Copy) -> None:
    """A table that is locked when it should join the publication is added afterwards."""
    copy.start()
    copy.origin.run(
        """do $$ begin
            create table busy (id int primary key); insert into busy values (1); commit;
            lock busy in share mode; perform pg_sleep(9);
        end $$"""
    )
    copy.wait_for_topic("busy")


def withdrawn_table(copy: Copy) -> None:
    copy.start(f"{ITEMS}; create table more (like items including all); insert into more values (2)")
    copy.wait_for_topic("more")
    copy.put_source({"table.exclude.list": "public.more"})
    published = "select tablename from pg_publication_tables"
    copy.processes.eventually(lambda: assert_rows(copy.origin, published, [("items",)]))


def excluded_heir(copy: Copy) -> None:
    vault = "create table vault (id int primary key); create table heir (primary key (id)) inherits (vault)"
    copy.start(f"{ITEMS}; {vault}; insert into heir values (1)", {"table.exclude.list": "public.vault"})
    assert_rows(copy.origin, "select tablename from pg_publication_tables", [("items",)])


def later_excluded_key(copy: Copy) -> None:
    copy.start(source={"column.exclude.list": "(public.people.ssn)"})
    copy.origin.run("create table people (ssn text primary key); insert into people values ('hidden')")
    copy.worker.wait_for_trace(copy.source, "RUNNING", r"public\.people\.ssn would be published")
    copy.origin.run("insert into people values ('hidden too'); insert into items values (2)")
    copy.changes(2)
    assert copy.topic("people") not in copy.broker.admin.partition_counts(), "the key is published"


def reloaded_table(copy: Copy) -> None:
    """The sink is behind, so its tasks get rows from before and after the truncations in any order."""
    copy.start(HUNDRED, {"topic.creation.default.partitions": 6}, {"tasks.max": 2, "consumer.override.max.poll.records": 7})
    copy.wait_until_equal()
    copy.worker.stop_connector(copy.sink)
    for first in (50, 120):
        copy.origin.run(f"update items set v = 'old'; truncate items; insert into items select generate_series({first}, 150)")
    operations = {events.operation(event) for event in events.wait_for(copy.broker, copy.topic(), 433)}
    assert operations == {"r", "u", "c"}, f"consumers get the operations {operations}"
    copy.resume(copy.sink)
    copy.wait_until_equal()
    copy.worker.wait_until_healthy(copy.source)


def emptied_table(copy: Copy) -> None:
    """No event follows the truncation."""
    copy.start(HUNDRED, sink=QUICK_COMPARISONS)
    copy.wait_until_equal()
    copy.origin.run("truncate items")
    copy.wait_for_rows(COUNT, [(0,)])


def truncated_part(copy: Copy) -> None:
    """The copy has the rows of another table too."""
    copy.origin.run(f"{ITEMS}; create table more (like items including all); insert into more values (2)")
    copy.put_source()
    copy.wait_for_topic("more")
    copy.put_sink({"table.name.format": "items"}, ["items", "more"])
    copy.wait_for_rows(COUNT, [(2,)])
    copy.origin.run("truncate more; insert into more values (3)")
    copy.worker.wait_for_trace(copy.sink, "FAILED", "was truncated", copy.topic("more"))
    assert_rows(copy.target, "select id from items order by id", [(1,), (2,)])


def other_writer(copy: Copy) -> None:
    """The other sink applies no truncations, so it has no stored time of one."""
    copy.start(
        f"{ITEMS}; create table more (like items including all); insert into more values (2)",
        sink={"table.name.format": "items"},
    )
    copy.wait_for_topic("more")
    other = {**workers.sink(copy.target, copy.topic("more")), "table.name.format": "items", "truncate.enabled": "false"}
    copy.worker.put(f"{copy.sink}-other", other)
    copy.processes.wait("the other sink commits nothing", lambda: copy.worker.offsets(f"{copy.sink}-other"))
    copy.wait_for_rows(COUNT, [(2,)])
    copy.origin.run("truncate items, more; insert into items values (3); insert into more values (4)")
    copy.worker.wait_for_trace(copy.sink, "FAILED", "was truncated")
    copy.worker.wait_for_trace(f"{copy.sink}-other", "RUNNING", "keep rows that their source has lost")
    copy.wait_for_rows("select id from items order by id", [(1,), (2,), (4,)])
    copy.worker.ask("DELETE", f"/connectors/{copy.sink}-other")


def retained_log(copy: Copy) -> None:
    copy.origin.run(ITEMS)
    copy.put_source()
    copy.changes(1)
    copy.worker.stop_connector(copy.source)
    copy.origin.run("insert into items select generate_series(2, 20000)")
    status = copy.processes.output(*copy.worker.tool("status", copy.source))
    assert re.search(rf"the slot {copy.source} retains [\d.]+ MiB of WAL", status), status


def failed_source_health(copy: Copy) -> None:
    copy.origin.run(ITEMS)
    copy.put_source()
    copy.changes(1)
    copy.put_source({"column.exclude.list": "public.items.id"})
    copy.worker.wait_for_trace(copy.source, "FAILED")

    def look() -> None:
        done = copy.processes.attempt(copy.processes.programs.ottla, "health", "-b", copy.worker.server.bootstrap, "-o", "json")
        wanted = rf"connector {copy.source} has failed, and its slot retains [\d.]+ \w+ of WAL"
        assert done.returncode == 1 and re.search(wanted, done.stdout), done

    copy.processes.eventually(look)


def earlier_truncation(copy: Copy) -> None:
    """A sink that starts after a truncation leaves the rows that its table has."""
    copy.origin.run(ITEMS)
    copy.put_source()
    copy.changes(1)
    copy.origin.run("truncate items; insert into items values (2)")
    copy.changes(2)
    copy.target.run("create table items (id int primary key, v text); insert into items values (2)")
    copy.broker.admin.delete_records(copy.topic(), 1)
    copy.target.run("insert into items values (9)")
    copy.put_sink({"comparison.budget.percent": 0})
    copy.dismiss_stop("removed before the sink read them")
    copy.origin.run("insert into items values (3)")
    copy.wait_for_rows("select id from items order by id", [(2,), (3,), (9,)])


def restored_target(copy: Copy) -> None:
    """A restore takes back rows and offsets together. An operator's offset still counts."""
    copy.produce(numbered(10))
    copy.put_sink(PLAIN_ROWS)
    copy.processes.wait(
        "the sink commits nothing", lambda: [offset for _, offset in copy.worker.offsets(copy.sink)] == [{"kafka_offset": 10}]
    )
    partition = {"kafka_topic": copy.topic(), "kafka_partition": 0}
    for skips_to, count in [(None, 10), (7, 7)]:
        copy.worker.stop_connector(copy.sink)
        copy.target.run("delete from items where id >= 4; update ottla_connect_offsets set next_offset = 4")
        if skips_to:
            offsets = [{"partition": partition, "offset": {"kafka_offset": skips_to}}]
            copy.worker.ask("PATCH", f"/connectors/{copy.sink}/offsets", {"offsets": offsets})
        copy.resume(copy.sink)
        copy.wait_for_rows(COUNT, [(count,)])


def masked_column(copy: Copy) -> None:
    table = "create table items (id int primary key, rate numeric(10, 2), period interval, owner text)"
    mask = {"transforms": "unwrap,mask", "transforms.mask.type": "MaskField$Value", "transforms.mask.fields": "owner"}
    copy.start(
        f"{table}; insert into items values (1, 'NaN', '1 month', 'ada')",
        {**workers.UNWRAP, **mask},
        {"table.name.format": "items"},
    )
    copy.wait_for_rows("select rate::text, period::text, owner from items", [("NaN", "1 mon", "")])


CASES = (
    reloaded_table,
    emptied_table,
    restored_target,
    writable_tables,
    truncated_part,
    other_writer,
    retained_log,
    failed_source_health,
    earlier_truncation,
    excluded_key,
    masked_column,
    later_excluded_key,
    excluded_heir,
    withdrawn_table,
    locked_table,
)
