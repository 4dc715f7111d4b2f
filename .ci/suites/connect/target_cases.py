"""Cases of `changes` for what the sink knows about its target, and for what must not reach it."""

from concurrent.futures import ThreadPoolExecutor

from suites.connect import events, pooler
from suites.connect.copies import ITEMS, QUICK_COMPARISONS, Copy, assert_rows
from suites.connect.postgres import PASSWORD, Postgres
from suites.connect.sink_cases import IDS, PLAIN_ROWS, numbered

UNCOMPARED = {"comparison.budget.percent": 0}
HUNDRED = f"{ITEMS}; insert into items select generate_series(2, 100)"


def restart_sink(copy: Copy) -> None:
    copy.worker.stop_connector(copy.sink)
    copy.resume(copy.sink)


def pooled_schema(copy: Copy, server: Postgres) -> None:
    copy.target.run("create schema east; create table east.items (id int primary key); create table items (like east.items)")
    copy.produce(numbered(5))
    url = f"postgresql://127.0.0.1:{pooler.start(server)}/{copy.target.name}?currentSchema=east"
    copy.put_sink({**PLAIN_ROWS, "connection.url": url, "offsets.table": "offsets"})
    copy.wait_for_rows("select (select count(*) from east.items), (select count(*) from items)", [(5, 0)])


def yen(copy: Copy) -> None:
    """The server has been given this locale."""
    copy.origin.run(f"alter database {copy.origin.name} set lc_monetary = 'ja_JP.UTF-8'")
    copy.start("create table items (id int primary key, price money); insert into items values (1, 1500)")
    copy.origin.run("insert into items values (2, -7)")
    copy.wait_for_rows("select price::text from items order by id", [("1500",), ("-7",)])
    copy.target.run("update items set price = 15 where id = 1")
    assert "repaired 1 row" in copy.repair()
    assert_rows(copy.target, "select price::text from items where id = 1", [("1500",)])


def emptied_target(copy: Copy) -> None:
    """Without any comparison, the sink stops, also after a restart, and goes on after the repair."""
    copy.start(HUNDRED, sink=UNCOMPARED)
    copy.wait_until_equal()
    for key, (damage, words) in enumerate([("truncate items", "emptied"), ("drop table items", "replaced")], 101):
        copy.target.run(damage)
        copy.origin.run(f"insert into items values ({key})")
        copy.worker.wait_for_trace(copy.sink, "FAILED", words, '"items"')
        restart_sink(copy)
        copy.worker.wait_for_trace(copy.sink, "FAILED", words, '"items"')
        # The sink continues during the repair, and may write the last row first.
        report = copy.repair()
        assert any(f"repaired {count} rows" in report for count in (key - 1, key)), report
        copy.wait_until_equal()
        copy.worker.wait_until_healthy(copy.sink)


def edited_target(copy: Copy) -> None:
    """A dismissed difference remains a warning. Once the copy has been equal, the next one stops the sink again."""
    copy.start(sink=QUICK_COMPARISONS)
    copy.wait_until_equal()
    copy.target.run("update items set v = 'wrong'")
    copy.dismiss_stop("the copy differs", copy.topic())
    copy.wait_for_comparison("DIFFERENT")
    copy.worker.wait_for_trace(copy.sink, "RUNNING", "the copy differs")
    copy.origin.run("update items set v = 'new'")
    copy.wait_for_comparison("EQUAL")
    copy.target.run("insert into items values (2)")
    copy.worker.wait_for_trace(copy.sink, "FAILED", "the copy differs", "ottla connect dismiss")
    copy.repair("--delete")
    copy.wait_until_equal()
    copy.worker.wait_until_healthy(copy.sink)


def late_sink(copy: Copy) -> None:
    copy.origin.run(HUNDRED)
    copy.put_source()
    copy.changes(100)
    copy.broker.admin.delete_records(copy.topic(), 60)
    copy.put_sink(UNCOMPARED)
    copy.dismiss_stop("removed before the sink read them", "0 to 59")
    copy.wait_for_rows("select count(*) from items", [(40,)])
    copy.worker.wait_until_healthy(copy.sink)


def truncate_on_partitions(copy: Copy) -> None:
    copy.start(HUNDRED, {"topic.creation.default.partitions": 6}, {"truncate.enabled": "true", **QUICK_COMPARISONS})
    copy.wait_until_equal()
    copy.target.run("insert into items values (0)")
    copy.wait_for_comparison("DIFFERENT")
    refusals = {
        ("status", copy.sink): "the copy differs",
        ("snapshot", copy.source, "--truncate"): "has 6 partitions",
        ("repair", copy.source, copy.sink): "--delete removes",
    }
    for command, words in refusals.items():
        done = copy.processes.attempt(*copy.worker.tool(*command))
        assert done.returncode and words in done.stdout + done.stderr, f"{command} ends with {done}"
    assert_rows(copy.target, "select count(*) from items", [(101,)])


def shared_copy(copy: Copy) -> None:
    """The rows of one table are neither reported nor deleted as strangers in the copy of the other."""
    copy.origin.run(f"{ITEMS}; create table more (like items including all); insert into more values (2)")
    copy.put_source()
    copy.wait_for_topic("more")
    copy.put_sink({"table.name.format": "items", **QUICK_COMPARISONS}, ["items", "more"])
    copy.wait_for_comparison("NOT_COMPARED", "several tables")
    done = copy.processes.attempt(*copy.worker.tool("repair", copy.source, copy.sink, "--delete"))
    assert done.returncode and "also has the rows of" in done.stdout, f"the repair ends with {done}"
    assert_rows(copy.target, IDS, [(1,), (2,)])


def triggers_without_the_right(copy: Copy) -> None:
    role = copy.source
    copy.target.run(
        f"""create table items (id int primary key, v text);
        create function shout() returns trigger language plpgsql as 'begin new.v = upper(new.v); return new; end';
        create trigger shout before insert on items for each row execute function shout();
        create role {role} login password '{PASSWORD}'; grant all on items to {role}"""
    )
    copy.start(sink={"connection.username": role})
    copy.worker.wait_for_trace(copy.sink, "FAILED", 'shout on "items"', "session_replication_role")
    assert_rows(copy.target, IDS, [])
    copy.target.run(f"grant set on parameter session_replication_role to {role}")
    copy.wait_until_equal()


def uncaptured_child(copy: Copy) -> None:
    """The list has its name from Debezium 1."""
    copy.start(f"{ITEMS}; create table old (primary key (id)) inherits (items)", {"table.whitelist": "public.items"})
    copy.worker.wait_for_trace(copy.source, "RUNNING", r"inherit from a captured one.*public\.old")
    copy.wait_until_equal()
    assert copy.verify()[0], "verify succeeds"
    copy.snapshot("old")
    copy.worker.wait_until_healthy(copy.source)


def briefly_without_updates(copy: Copy) -> None:
    copy.start()
    copy.wait_until_equal()
    copy.origin.run(
        f"""alter publication {copy.source} set (publish = 'insert'); update items set v = 'two';
        alter publication {copy.source} set (publish = 'insert, update, delete, truncate')"""
    )
    copy.dismiss_stop("without events")
    copy.wait_until_equal()


def briefly_renamed_label(copy: Copy) -> None:
    copy.start(
        "create type mood as enum ('ok'); create table items (id int primary key, v mood); insert into items values (1, 'ok')"
    )
    copy.wait_until_equal()
    copy.worker.stop_connector(copy.source)
    copy.origin.run("alter type mood rename value 'ok' to 'fine'")
    copy.origin.run("insert into items values (2, 'fine')")
    copy.origin.run("alter type mood rename value 'fine' to 'ok'")
    copy.resume(copy.source)
    copy.wait_until_equal()


def briefly_unlogged(copy: Copy) -> None:
    copy.start(source={"publication.autocreate.mode": "all_tables"})
    copy.wait_until_equal()
    copy.origin.run("alter table items set unlogged; insert into items values (2); alter table items set logged")
    copy.dismiss_stop("without events")
    copy.wait_until_equal()


def guessed_values(copy: Copy) -> None:
    copy.target.run(
        f"""create type price as (amount numeric(10, 2)); alter database {copy.target.name} set array_nulls = off;
        create table items (id int primary key, p price, d date, list text[])"""
    )
    copy.produce(['{"id":1,"p":"(1.2345)"}', '{"id":2,"d":"03/04/2024"}', '{"id":3,"p":"(1.2)","list":[null]}'])
    copy.put_sink({**PLAIN_ROWS, "errors.tolerance": "all"})
    copy.wait_for_rows("select id, p::text, list[1] from items", [(3, "(1.20)", None)])


def unique_values(copy: Copy) -> None:
    """A repair puts the rows ahead of the sink's backlog, and another has to swap two values."""
    table = "create table items (id int primary key, v text unique)"
    copy.target.run(f"{table}; alter table items add own serial")
    copy.start(f"{table}; insert into items values (1, 'a')")
    copy.wait_for_rows(IDS, [(1,)])
    copy.worker.stop_connector(copy.sink)
    copy.origin.run(
        "insert into items values (2, 'm'); update items set v = 'n' where id = 2; update items set v = 'm' where id = 1"
    )
    copy.repair()
    copy.origin.run("insert into items values (3, 'z')")
    copy.resume(copy.sink)
    copy.wait_for_rows("select string_agg(v, '' order by id) from items", [("mnz",)])
    right = copy.target.run("select * from items order by id")
    copy.target.run("update items set v = id where id < 3; update items set v = translate(v, '12', 'nm')")
    copy.repair()
    assert_rows(copy.target, "select * from items order by id", right)


def deleted_during_repair(copy: Copy) -> None:
    """The source deletes a wrong row while the repair waits for its lock. That is left to the sink, and is no failure."""
    copy.start(f"{ITEMS}, (2, 'two')", sink=UNCOMPARED)
    copy.wait_until_equal()
    copy.worker.stop_connector(copy.sink)
    waiting = "select count(*) from pg_locks where relation = 'items'::regclass and not granted"
    with ThreadPoolExecutor(1) as pool, copy.target.connect() as writer:
        copy.target.run("update items set v = 'wrong' where id = 2")
        writer.execute("begin; lock table items in row exclusive mode")
        repair = pool.submit(copy.repair, "--delete")
        copy.processes.wait("the repair does not ask for its lock", lambda: copy.target.value(waiting) > 0)
        copy.origin.run("delete from items where id = 2")
        writer.execute("commit")
        repair.result()
    copy.resume(copy.sink)
    copy.wait_until_equal()


def unusual_types(copy: Copy) -> None:
    """The composite key takes several pages, and the update several batches."""
    table = """create extension hstore; create type pair as (a int, b text);
        create table items (id pair primary key, h hstore, n int unique deferrable initially deferred)"""
    copy.target.run(table)
    rows = "insert into items select (n, 'x')::pair, 'a=>b, \"c d\"=>NULL', n from generate_series(1, 150) n"
    copy.start(f"{table}; {rows}", sink={"consumer.override.max.poll.records": 50})
    copy.origin.run("update items set n = n + 1")
    copy.wait_until_equal()
    assert copy.verify()[0] == 0, "verify fails"


def excluded_parents(copy: Copy) -> None:
    for parent, partition in [("whole", "items"), ("vault", "box")]:
        copy.origin.run(
            f"""create table {parent} (id int primary key, v text) partition by range (id);
            create table {partition} partition of {parent} default; insert into {parent} values (1, 'hidden')"""
        )
    copy.put_source({"column.exclude.list": "public.whole.v", "table.exclude.list": "public.vault"})
    copy.changes(1)
    copy.origin.run("insert into vault values (2); insert into whole values (2, 'hidden')")
    copy.changes(2)
    assert all(b"hidden" not in own.value() for own in events.messages(copy.broker, copy.topic())), "the column is published"
    assert copy.topic("box") not in copy.broker.admin.partition_counts(), "the table is published"


CASES = (
    unique_values,
    deleted_during_repair,
    unusual_types,
    excluded_parents,
    emptied_target,
    edited_target,
    late_sink,
    truncate_on_partitions,
    shared_copy,
    triggers_without_the_right,
    uncaptured_child,
    briefly_without_updates,
    briefly_renamed_label,
    briefly_unlogged,
    guessed_values,
    yen,
)
