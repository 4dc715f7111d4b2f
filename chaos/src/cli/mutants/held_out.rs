//! Bugs that were written without knowledge of the checks, to measure the detection rate. No test requires that they are found.

/// A bug's name in the code (`planted!`), its effect, and the name of its scenario if it has one.
pub(super) type Entry = (&'static str, &'static str, Option<&'static str>);

pub(super) const ALL: &[Entry] = &[
    (
        "log/truncation-keeps-producers",
        "A truncated log keeps the producer state of the removed batches",
        None,
    ),
    (
        "log/replays-only-the-active-segment",
        "Recovery skips the closed segments after the last producer snapshot",
        None,
    ),
    ("raft/restart-forgets-the-vote", "A restarted voter can vote twice in one epoch", None),
    (
        "controller/lower-minimum-keeps-eligible",
        "Replicas stay eligible when a lower min.insync.replicas lets records commit without them",
        None,
    ),
    (
        "replica/reopening-forgets-the-proposal",
        "A leader that reopens its log stops waiting for a replica that it has proposed to add",
        None,
    ),
    (
        "replica/shrinks-before-the-decision",
        "A leader commits without a lagging follower before the controller has removed it",
        None,
    ),
    (
        "group/open-offset-overrides-a-later-one",
        "A transaction's offset replaces one that was committed or deleted after it",
        None,
    ),
    (
        "transaction/successor-keeps-the-old-epoch-valid",
        "A replaced producer can obtain its successor's epoch",
        None,
    ),
    (
        "share/snapshot-omits-ranges",
        "A snapshot of a share partition loses the acknowledgements above its start",
        None,
    ),
    (
        "remote/omits-aborts-that-span-segments",
        "An upload leaves out aborted transactions that began in an earlier segment",
        None,
    ),
    (
        "acl/removal-hides-other-prefixes",
        "Deleting a prefixed ACL disables the others whose prefix has the same length",
        Some("security"),
    ),
    ("sasl/keeps-the-old-password", "A changed SCRAM password has no effect", Some("security")),
    (
        "registry/stores-no-highest-id",
        "The id of a permanently deleted schema is used again after compaction and a restart",
        Some("registry"),
    ),
    ("registry/reuses-deleted-versions", "A new version overwrites a soft-deleted one", Some("registry")),
    (
        "link/copies-offsets-beyond-the-end",
        "A group's copied offset lies beyond the copy's end, so it skips records after a failover",
        Some("link"),
    ),
    (
        "mirror/translates-by-distance",
        "A translated offset skips records where the source has gaps",
        Some("mirror"),
    ),
    (
        "connect/failed-put-counts-as-stored",
        "A failing sink task commits the offsets of the batch that it could not store",
        Some("connect"),
    ),
    (
        "connect/keeps-only-the-last-polls-offsets",
        "A transaction of several polls commits only the source offsets of the last",
        Some("connect"),
    ),
    (
        "streams/rollback-keeps-the-outbox",
        "Unsent output of an aborted transaction is committed with the next",
        Some("streams"),
    ),
    (
        "streams/rollback-keeps-the-restore-target",
        "A task that starts again runs before it has applied the rest of its changelog",
        Some("streams"),
    ),
    (
        "journal/retires-by-the-first-entry",
        "Retirement syncs a log only as far as its first entry in the journal file",
        None,
    ),
    (
        "buffer/forgets-a-tail-that-grew",
        "Batches that are buffered during a write of their tail are left out of later syncs",
        None,
    ),
    (
        "compaction/filler-forgets-its-marker",
        "A filler reports a removed marker only if that was the last batch in its range",
        None,
    ),
    (
        "log/snapshot-leaves-open-transactions-stable",
        "A transaction that is open in a loaded producer snapshot does not hold back the last stable offset",
        None,
    ),
    ("raft/votes-by-offset-alone", "A voter prefers a longer log to one with a later epoch", None),
    (
        "controller/snapshot-omits-eligible",
        "A metadata snapshot loses the eligible replicas, so a partition can stay without a leader",
        None,
    ),
    (
        "replica/acknowledges-as-a-follower",
        "A former leader acknowledges a truncated append once its high watermark passes that offset",
        None,
    ),
    (
        "shard/loads-to-a-stale-high-watermark",
        "A new coordinator omits the records above the high watermark that it had as a follower",
        None,
    ),
    (
        "transaction/timed-out-marker-counts-as-written",
        "A transaction completes although one of its markers was appended and never committed",
        None,
    ),
    (
        "group/load-starts-no-sessions",
        "A consumer that dies before a coordinator change keeps its partitions for ever",
        None,
    ),
    (
        "share/abort-covers-other-producers",
        "A share group skips committed records that lie within another producer's aborted transaction",
        None,
    ),
    (
        "remote/names-aborts-before-the-fetch",
        "A remote read lists aborts that ended before its offset, so consumers drop committed records",
        None,
    ),
];
