"""Cases of `changes` for excluded tables and columns that have another name."""

from suites.connect import events
from suites.connect.copies import ITEMS, Copy

SECRETS = {"column.exclude.list": "public.items.v", "table.exclude.list": "public.vault"}
MISSING = "these excluded names match no table or column"
STILL_EXCLUDED = (r"items\.w \(was public\.items\.v\)", r"safe \(was public\.vault\)")


def renamed_secrets(copy: Copy) -> None:
    """While the source is stopped, the column has a name that it never sees in the catalog."""
    copy.origin.run(f"{ITEMS}; create table vault (like items including all); insert into vault values (1, 'hidden')")
    copy.origin.run("update items set v = 'hidden'")
    copy.put_source(SECRETS)
    copy.changes(1)
    copy.worker.stop_connector(copy.source)
    copy.origin.run("alter table vault rename to safe; insert into safe values (2, 'hidden')")
    for key, rename in enumerate(["v to w", "w to x"], 2):
        copy.origin.run(f"alter table items rename {rename}; insert into items values ({key}, 'hidden')")
    copy.origin.run("alter table items rename to goods")
    copy.resume(copy.source)
    copy.changes(3, "goods")
    copy.worker.wait_for_trace(copy.source, "RUNNING", r"goods\.x \(was public\.items\.v\)", r"safe \(was public\.vault\)")
    assert_no_secret(copy)
    copy.snapshot("safe")
    copy.changes(2, "safe")


def rename_secrets(copy: Copy) -> None:
    """Renames an excluded table and an excluded column, and stops the source once it has stored that."""
    copy.origin.run(f"{ITEMS}; create table vault (like items including all); insert into vault values (1, 'hidden')")
    copy.put_source(SECRETS)
    copy.changes(1)
    copy.origin.run("alter table vault rename to safe; alter table items rename v to w")
    copy.worker.wait_for_trace(copy.source, "RUNNING", *STILL_EXCLUDED)
    copy.origin.run("insert into items values (2, 'hidden')")
    copy.processes.eventually(lambda: assert_has_event(copy, copy.topic()))
    copy.worker.stop_connector(copy.source)


def assert_has_event(copy: Copy, topic: str, key: int = 2) -> None:
    assert topic in copy.broker.admin.partition_counts(), f"there is no {topic}"
    assert any(f'"id":{key}'.encode() in own.key() for own in events.messages(copy.broker, topic)), f"{topic} lacks {key}"


def assert_no_secret(copy: Copy) -> None:
    for topic in copy.broker.admin.partition_counts():
        if topic.startswith(f"{copy.source}."):
            assert all(b"hidden" not in own.value() for own in events.messages(copy.broker, topic)), f"{topic} has the secret"


def secrets_with_new_prefix(copy: Copy) -> None:
    rename_secrets(copy)
    copy.put_source({**SECRETS, "topic.prefix": f"{copy.source}.new"})
    copy.resume(copy.source)
    copy.processes.eventually(lambda: assert_has_event(copy, f"{copy.source}.new.public.items"))
    assert_no_secret(copy)
    copy.worker.wait_for_trace(copy.source, "RUNNING", *STILL_EXCLUDED)


def load_dump(copy: Copy) -> None:
    """Resumes the stopped source as after the load of a dump: the tables have other oids, and there is no slot."""
    copy.origin.run(
        """drop table items, safe; create table items (id int primary key, w text); create table safe (like items including all);
        insert into items values (3, 'hidden'); insert into safe values (3, 'hidden')"""
    )

    def drop_slot() -> None:
        query = f"select pg_drop_replication_slot(slot_name) from pg_replication_slots where slot_name = '{copy.source}' and not active"
        assert copy.origin.run(query), "the slot is in use"

    copy.processes.eventually(drop_slot)
    copy.put_source({**SECRETS, "snapshot.mode": "when_needed"})
    copy.resume(copy.source)


def secrets_after_a_dump(copy: Copy) -> None:
    rename_secrets(copy)
    load_dump(copy)
    copy.processes.eventually(lambda: assert_has_event(copy, copy.topic(), 3))
    assert_no_secret(copy)
    copy.worker.wait_for_trace(copy.source, "RUNNING", *STILL_EXCLUDED)


def unseen_renames_before_a_dump(copy: Copy) -> None:
    copy.origin.run(f"{ITEMS}; create table vault (like items including all)")
    copy.put_source(SECRETS)
    copy.changes(1)
    copy.worker.stop_connector(copy.source)
    copy.origin.run("alter table vault rename to safe")
    load_dump(copy)
    copy.worker.wait_for_trace(copy.source, "FAILED", MISSING, r"public\.vault \(table", r"public\.items\.v \(column")
    copy.put_source(
        {"column.exclude.list": "public.items.w", "table.exclude.list": "public.safe", "snapshot.mode": "when_needed"}
    )
    copy.processes.eventually(lambda: assert_has_event(copy, copy.topic(), 3))
    assert_no_secret(copy)


def missing_excluded_names(copy: Copy) -> None:
    """A view often keeps the old name of a renamed table."""
    copy.origin.run(
        f"""{ITEMS}; create view vault as select * from items;
        create table whole (id int primary key) partition by range (id); create table part partition of whole default"""
    )
    columns = ["public.items.ssn", "public.whole.ssn", "public.people.ssn", "public.ssn"]
    missing = {"schema": ["audit"], "table": ["public.vault"], "column": columns}
    for level, names in missing.items():
        copy.put_source({f"{level}.exclude.list": ",".join(names)})
        copy.worker.wait_for_trace(copy.source, "FAILED", MISSING, *(rf"{name} \({level}" for name in names))
    assert copy.topic() not in copy.broker.admin.partition_counts(), "a table is published"
    copy.put_source(
        {
            "schema.exclude.list": "(audit),pg_catalog",
            "table.exclude.list": "(public.vault),public.tmp_.*",
            "column.exclude.list": "(public.items.ssn)",
        }
    )
    copy.changes(1)


CASES = (renamed_secrets, secrets_with_new_prefix, secrets_after_a_dump, unseen_renames_before_a_dump, missing_excluded_names)
