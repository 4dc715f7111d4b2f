//! The list of the broker's injected bugs.

use super::{Mutant, Plans};

/// A bug that loses records in plans of several nodes. No test has to find it, unless it gets a number of seeds.
const fn mutant(name: &'static str, source: &'static str) -> Mutant {
    Mutant {
        name,
        source,
        plans: Plans::Several,
        within: None,
        breaks: RECORDS,
        besides: &[],
        schedule: None,
    }
}

impl Mutant {
    const fn in_plans(self, plans: Plans) -> Mutant {
        Mutant { plans, ..self }
    }

    const fn found_within(self, seeds: usize) -> Mutant {
        Mutant { within: Some(seeds), ..self }
    }

    /// Plans find the bug too rarely for a test.
    const fn rare(self) -> Mutant {
        Mutant { within: None, ..self }
    }

    const fn breaking(self, breaks: &'static [&'static str]) -> Mutant {
        Mutant { breaks, ..self }
    }

    const fn besides(self, besides: &'static [&'static str]) -> Mutant {
        Mutant { besides, ..self }
    }

    const fn scheduled(self, schedule: &'static str) -> Mutant {
        Mutant { schedule: Some(schedule), ..self }
    }
}

/// Replicas that disagree, or records that are lost.
const RECORDS: &[&str] = &["REPL", "LOST", "CHANGED"];

/// A bug that shows on a single node.
const fn local(name: &'static str, source: &'static str) -> Mutant {
    mutant(name, source).in_plans(Plans::One)
}

/// A bug of transactions.
const fn transaction(name: &'static str, source: &'static str) -> Mutant {
    mutant(name, source).in_plans(Plans::Transactions).breaking(TRANSACTIONS)
}

/// A bug of share groups. Its plan finds it under most schedules.
const fn queue(name: &'static str, source: &'static str, breaks: &'static [&'static str]) -> Mutant {
    mutant(name, source).found_within(12).breaking(breaks)
}

/// A bug of tiered storage, which has a plan of its own too.
const fn tiering(name: &'static str, source: &'static str, breaks: &'static [&'static str]) -> Mutant {
    mutant(name, source).found_within(24).breaking(breaks)
}

/// Transactions that are there in part, or not at all, or never end.
const TRANSACTIONS: &[&str] =
    &["LOST", "ABORTED", "TORN", "TWICE", "COPIED", "ZOMBIE", "READ OPEN", "STUCK", "TXN", "EARLY RESPONSE"];

/// All of them.
pub const ALL: &[Mutant] = &[
    // A marker that is cut leaves its transaction open.
    mutant("replica/cuts-at-high-watermark", "followers before KIP-101 (KAFKA-1211)")
        .found_within(300)
        .breaking(&["REPL", "LOST", "RAFT", "CHANGED"])
        .besides(&["STUCK"]),
    mutant("replica/proposed-do-not-count", "KIP-497's maximal ISR (KAFKA-8836)").found_within(1_000),
    mutant("replica/commits-with-too-few", "KIP-966: the last replica standing").found_within(300),
    mutant("replica/one-copy-is-enough", "a leader that waits for its fastest follower"),
    mutant("replica/joins-below-epoch", "KAFKA-7128: in sync by a stale high watermark"),
    mutant("replica/counts-what-diverges", "KAFKA-13141"),
    mutant("replica/sees-no-divergence", "KAFKA-6857: no epoch, no truncation"),
    // A follower may append an earlier leader's batches while it truncates its log for the next. Such a log counts as
    // damaged at the next start: if all copies do, nobody can read the partition.
    mutant("replica/appends-of-older-epochs", "KAFKA-7786: a response from an earlier epoch")
        .breaking(&["REPL", "LOST", "CHANGED", "LOG-6", "UNREADABLE"])
        .scheduled("chaos/tests/interleavings/response-of-an-earlier-leader.ron"),
    mutant("replica/notes-no-epoch", "KAFKA-7415: no epoch's start at an election"),
    mutant("replica/waits-for-no-write", "KAFKA-13207: a role that changes under a write"),
    local("partition/acknowledges-before-sync", "etcd #14370"),
    mutant("fetcher/fetches-before-sync", "a follower whose fetch vouches for its page cache"),
    local("flusher/believes-failed-syncs", "fsyncgate (PostgreSQL, 2018)"),
    local("flusher/syncs-no-directories", "KAFKA-3968, etcd #6368"),
    local("producer/appends-duplicates", "KIP-98: retries that nobody recognises"),
    local("producer/loses-snapshots", "KAFKA-9892"),
    local("producer/notes-nothing", "KIP-98: a producer that nobody remembers"),
    mutant("health/hides-unclean-elections", "an unclean election that only a counter shows")
        .breaking(&["HEALTH"]),
    mutant("controller/elects-anybody", "Kafka 0.8 (Jepsen, 2013)"),
    mutant("controller/trusts-doubted", "KIP-966: an unclean shutdown that is known and ignored")
        .in_plans(Plans::PageCache),
    mutant("controller/keeps-eligible", "KAFKA-18635: eligible replicas that are never let go"),
    mutant("controller/knows-no-eligible", "before KIP-966"),
    mutant("controller/completes-moves-early", "KAFKA-15665").in_plans(Plans::Moves),
    mutant("controller/takes-stale-proposals", "KAFKA-12367").scheduled("core/tests/injected/proposals.rs"),
    mutant("raft/votes-before-disk", "A voter sends its vote before it is on disk")
        .in_plans(Plans::SplitVotes)
        .scheduled("core/tests/injected/mutants.rs"),
    mutant(
        "controller/refusal-keeps-the-epoch",
        "A late duplicate of a refused AlterPartition request is accepted",
    )
    .scheduled("chaos/model/tests/injected.rs"),
    mutant("controller/adds-fenced", "KIP-841 (KAFKA-13916)"),
    mutant("controller/adds-earlier-lives", "KIP-903 (KAFKA-14617)")
        .in_plans(Plans::LostDisks)
        .scheduled("core/tests/injected/proposals.rs"),
    mutant("controller/trusts-other-disks", "a swapped disk (FoundationDB's simulation)")
        .in_plans(Plans::LostDisks),
    mutant("broker/doubts-nothing", "KIP-966: an unclean shutdown that nobody notices")
        .in_plans(Plans::PageCache)
        .found_within(500),
    // A damaged copy that nobody knows of may be elected before it is begun anew: then nobody serves it.
    mutant("broker/doubts-nothing", "Protocol-aware recovery (FAST '18): corrupt replicas are reset")
        .in_plans(Plans::Damages)
        .found_within(300)
        .besides(&["STUCK"]),
    // The file of the vote may be cut off, too: then the node does not start.
    mutant("quorum/votes-before-disk", "a vote that is told before it is on disk (Raft §5.2)")
        .in_plans(Plans::SplitVotes)
        .found_within(300)
        .breaking(&["RAFT-2", "RAFT-10", "RAFT-11", "STUCK"]),
    mutant("raft/commits-alone", "openraft #1802: progress without a majority"),
    mutant("raft/commits-earlier-epochs", "Raft, figure 8 (LogCabin #44)")
        .scheduled("core/tests/injected/mutants.rs"),
    mutant("raft/elects-shorter-logs", "openraft #1220"),
    mutant("raft/checks-no-quorum", "KAFKA-15489").scheduled("core/tests/injected/mutants.rs"),
    mutant("raft/needs-no-majority", "two leaders of one epoch (Raft §5.2)"),
    mutant("group/commits-of-anybody", "a coordinator that does not look who commits")
        .in_plans(Plans::SilentMembers)
        .breaking(&["TWO OWNERS"])
        .scheduled("chaos/tests/interleavings/commit-of-an-evicted-member.ron"),
    transaction("group/commits-aborted-offsets", "offsets without the records that were made of them"),
    transaction("transaction/aborts-without-fencing", "KAFKA-6119, KAFKA-5231"),
    transaction("transaction/begins-before-the-end", "KAFKA-18575: the next begins before the markers"),
    transaction("transaction/believes-any-epoch", "KAFKA-9600: a zombie ends a transaction").found_within(30),
    transaction(
        "transaction/forgets-what-is-prepared",
        "Redpanda #6018: the next coordinator writes no markers",
    ),
    transaction("transaction/keeps-the-epoch", "KAFKA-17754: before KIP-890 (Jepsen, Bufstream, 2024)")
        .found_within(30),
    transaction("transaction/late-markers", "KAFKA-19446: a late marker ends the next transaction")
        .found_within(30),
    transaction("transaction/lets-anybody-write", "KAFKA-14402: a record between verification and marker"),
    transaction("transaction/markers-of-old-coordinators", "KAFKA-9144: a coordinator of before"),
    transaction("transaction/names-nothing-aborted", "KAFKA-5376: a fetch without its aborted transactions"),
    transaction("transaction/reads-one-too-many", "Redpanda #3036: the last stable offset is off by one")
        .found_within(30),
    transaction("transaction/reads-what-is-open", "KAFKA-9807: reads beyond the last stable offset"),
    transaction("transaction/refuses-a-second-commit", "Redpanda #3616: a commit is reported as refused")
        .found_within(30),
    transaction("transaction/refuses-a-second-marker", "KAFKA-19999: a marker's retry never succeeds"),
    transaction("transaction/revives-the-replaced", "an abort gives a replaced producer a new epoch")
        .found_within(30),
    transaction("transaction/verifies-nothing", "KIP-890, part 1: a coordinator that agrees to all")
        .found_within(30),
    mutant("compaction/removes-the-last", "compaction that leaves no record of a key")
        .in_plans(Plans::Group)
        .found_within(20)
        .breaking(&["LOG-8", "LOG-9", "GROUP"]),
    mutant("compaction/expires-values", "delete.retention.ms for records that are no tombstones")
        .in_plans(Plans::Group),
    mutant("compaction/fills-across-epochs", "an empty batch that hides where an epoch begins")
        .in_plans(Plans::Group),
    mutant("compaction/leaves-gaps", "offsets that no batch stands for, which recovery takes for damage")
        .in_plans(Plans::Group),
    transaction("compaction/counts-what-was-aborted", "aborted offsets take the place of committed ones"),
    transaction("compaction/passes-what-is-open", "KAFKA-13194: compaction beyond the last stable offset"),
    local("compaction/passes-the-checkpoint", "compaction of segments that recovery reads again"),
    local("compaction/syncs-nothing", "KAFKA-15312: a rename before the sync of the content"),
    mutant("compaction/forgets-stale-indexes", "a .txnindex that outlives its markers")
        .in_plans(Plans::Transactions)
        .scheduled("core/tests/injected/aborts.rs"),
    mutant("compaction/syncs-no-index-removal", "a power loss restores a .txnindex without its markers")
        .in_plans(Plans::Transactions)
        .scheduled("core/tests/injected/aborts.rs"),
    transaction("compaction/forgets-markers", "KAFKA-8351: transactions that never end, by compaction"),
    mutant("group/waits-for-nobody", "KIP-848: partitions in two hands (KAFKA-16147)")
        .in_plans(Plans::Group)
        .found_within(100)
        .breaking(&["GROUP-1", "BOTH OWN"]),
    mutant("group/keeps-its-generation", "a rebalance that fences nobody").in_plans(Plans::Group),
    // A transaction whose start a crash has taken back stays open in its partitions.
    // The coordinator of transactions is a shard too: a crash takes back an abort that it has confirmed.
    mutant("shard/replies-before-commit", "a coordinator that responds before its log is committed")
        .in_plans(Plans::Group)
        .found_within(100)
        .breaking(&[
            "COMMIT LOST",
            "LOST",
            "SKIPPED",
            "TWO OWNERS",
            "COPIED",
            "ABORTED",
            "NOT STORED",
            "EARLY RESPONSE",
            "TXN-3",
        ])
        .besides(&["STUCK"]),
    // Bugs that the simulator found in Ottla.
    mutant("client/fetches-in-fixed-order", "without a fetch session, one partition starves the others"),
    mutant("client/trusts-idle-leader", "a consumer stays with a leader that was replaced"),
    local("log/trusts-unwritten-directory", "a clean stop does not sync an empty partition"),
    mutant("replica/takes-a-rebuild-for-damage", "a crash early in a rebuild is reported as a damaged file")
        .breaking(&["ERROR LOGGED"]),
    local(
        "log/trusts-unsynced-topic-id",
        "a restart does not repeat the interrupted sync of partition.metadata",
    ),
    local(
        "journal/completes-no-copy",
        "a file backup counts as corrupt although its journal has the end of a sealed segment",
    ),
    mutant("partition/stays-listed-unsynced", "a reset of flush.messages has no effect on an idle topic"),
    local("compaction/ignores-the-pause", "a large coordinator log is compacted during a file backup"),
    local("journal/acknowledges-before-sync", "a journal record counts once it is written"),
    local("journal/syncs-no-directory", "the name of a new journal file is not synced"),
    local("journal/ignores-failed-syncs", "fsyncgate, in the journal"),
    local("journal/counts-as-synced", "a segment counts as synced once the journal has its records"),
    local("journal/retires-unsynced-segments", "a journal file is reused before its segments are synced"),
    local(
        "journal/forgets-offline-logs",
        "the segments of an offline log are not synced before its entries go",
    ),
    local("journal/replays-nothing", "recovery ignores the journal"),
    local("journal/drops-unopened-logs", "the entries of a log that cannot be opened at startup are dropped"),
    mutant("journal/outlives-truncation", "replay restores truncated records in place of their successors"),
    mutant("journal/outlives-its-replica", "replay appends the records of an earlier replica to a new one"),
    local("journal/takes-damage-for-retirement", "a journal file with a damaged header counts as retired"),
    local("journal/takes-damage-for-a-torn-write", "a damaged last record of the journal is dropped"),
    mutant("journal/trusts-replicas-after-damage", "a replica whose journal is lost may be elected"),
    local("checkpoint/syncs-no-segment", "a log's state is stored although its segment is not synced"),
    local("checkpoint/omits-time-entries", "a log's state lacks the new entries of its time index"),
    local("checkpoint/forgets-producers", "recovery ignores the producers in a log's state"),
    local(
        "checkpoint/advances-the-recovery-point",
        "recovery trusts the derived files up to the end of a log's state",
    ),
    local("checkpoint/stays-light", "a log that gets no more records never gets its derived files"),
    mutant("checkpoint/state-outlives-truncation", "a stored state describes records that were truncated"),
    local("buffer/is-left-out-of-syncs", "a segment is synced without its buffered batches"),
    local(
        "buffer/is-left-out-of-retirement",
        "a journal file is retired while its batches are only in memory",
    ),
    local("buffer/is-overtaken", "a large write drops the buffered batches before it"),
    local("buffer/drops-what-it-cannot-write", "buffered batches are freed although their write has failed"),
    local("buffer/holds-page-cache-topics", "records are acknowledged from the memory of the process"),
    local("buffer/outlives-its-log", "a log is reopened without its buffered batches"),
    local("fetch/reads-cold-records", "a serving thread reads what the page cache lacks"),
    local("log/rolls-on-the-serving-thread", "a serving thread creates a segment"),
    mutant("quorum/truncates-twice", "a late truncation cuts what the next follower task has appended"),
    mutant("quorum/long-poll-outlasts-timeout", "a short fetch timeout ends every long poll"),
    mutant(
        "node/ignores-blocked-cores",
        "a controller whose disk blocks a core still responds as the leader",
    ),
    mutant(
        "broker/holds-producers-while-isolated",
        "a leader that reaches no other node lets its producers wait",
    )
    .breaking(&["UNSERVED"]),
    mutant(
        "controller/counts-abandoned-connections",
        "the late close of an old connection fences a healthy broker",
    )
    .breaking(&["NEEDLESS FENCING"]),
    mutant("client/asks-one-broker", "a client asks only a broker whose metadata is outdated"),
    local("log/removes-merged-segment", "recovery takes a compacted segment for a removed one"),
    mutant(
        "replica/keeps-high-watermark-above-cut",
        "a crash after an unclean election looks like corruption",
    ),
    mutant("replica/passes-removed-tombstones", "an old replica keeps a key that was deleted")
        .breaking(&["LOG-9", "WRONG FETCH"]),
    mutant(
        "client/reuses-sequence-after-failure",
        "a record is acknowledged as the duplicate of a failed one",
    )
    .in_plans(Plans::Transactions),
    mutant(
        "broker/ignores-late-damage-report",
        "a rebuilt replica stays marked as damaged, and never rejoins the in-sync set",
    ),
    mutant(
        "controller/trusts-an-unheard-copy",
        "a copy of a running broker's disk takes its place before a new controller has heard from it",
    )
    .breaking(&["APART"])
    .scheduled("chaos/tests/interleavings/copy-at-a-new-controller.ron"),
    local(
        "client/pauses-after-a-reset",
        "a consumer backs off after each reset of its position, and retention passes it again",
    )
    .breaking(&["STUCK"])
    .scheduled("chaos/tests/interleavings/consumer-behind-retention.ron"),
    // The simulated workers confirm each redelivery, and drop one that has no lock.
    queue(
        "share/acquires-while-storing",
        "KAFKA-18084: a record is acquired while its release is being stored",
        &["WRONG COUNT", "TWO HOLDERS"],
    )
    .rare()
    .scheduled("core/tests/injected/share/mod.rs"),
    queue(
        "share/lock-lost-during-write",
        "KAFKA-19476: a lock that expires during a write is never released",
        &["QUEUE-2"],
    ),
    queue(
        "share/cancelled-timer-fires",
        "KAFKA-19476: the timer of an accepted record fires",
        &["QUEUE-1", "QUEUE-2", "QUEUE-3", "QUEUE-4"],
    ),
    queue(
        "share/holes-lost-by-load",
        "KAFKA-18494: offsets between stored ranges count as finished",
        &["UNPROCESSED"],
    ),
    queue(
        "share/start-not-stored",
        "Kafka 4.3 stores a group's start only with its first change of state",
        &["NO START"],
    ),
    queue(
        "share/acquires-below-start",
        "KAFKA-19954: the start offset is inside a batch",
        &["RETURNED", "DELETED", "WRONG COUNT"],
    ),
    queue(
        "share/close-takes-count-back",
        "KAFKA-19972: a client that keeps crashing gets a record for ever",
        &["WRONG COUNT"],
    ),
    queue(
        "share/closed-session-holds-records",
        "KAFKA-17396: a session is removed before its records are released",
        &["STUCK"],
    ),
    queue(
        "share/acquires-after-close",
        "a waiting fetch acquires records after its session has closed",
        &["STUCK"],
    ),
    queue(
        "share/write-moves-epoch",
        "KAFKA-19456: a former leader's write is stored, with its epoch",
        &["EPOCH FELL"],
    ),
    queue(
        "share/archiving-not-resumed",
        "KAFKA-20672: a new leader writes no pending dead letters",
        &["STUCK"],
    ),
    queue(
        "share/confirms-unwritten-letter",
        "a record is archived although the write of its dead letter has failed",
        &["UNPROCESSED"],
    ),
    queue("share/lag-unknown-after-reset", "KAFKA-20034", &["WRONG LAG"]),
    queue(
        "share/answers-before-stored",
        "an acknowledgement is confirmed before its state is committed",
        &["RETURNED", "WRONG COUNT"],
    ),
    queue(
        "share/prunes-idle-snapshot",
        "the log of the states is truncated past an idle group's snapshot",
        &["LOG-10"],
    ),
    queue("share/delivers-aborted", "a group with read_committed gets aborted records", &["ABORTED"]),
    queue(
        "share/reads-past-last-stable",
        "a group with read_committed gets records of open transactions",
        &["ABORTED"],
    ),
    queue(
        "share/keeps-state-after-reset",
        "a leader goes on from its memory after the group's offsets were reset",
        &["UNPROCESSED", "STUCK", "RETURNED", "WRONG COUNT", "TWO HOLDERS"],
    ),
    queue(
        "share/keeps-state-of-lost-records",
        "after an unclean election, new records at finished offsets are skipped",
        &["UNPROCESSED"],
    ),
    queue(
        "share/order-continues-before-stored",
        "a key's next record is delivered before the end of the last one is stored",
        &["KEY ORDER"],
    ),
    queue(
        "share/order-skips-loaded-records",
        "after a load, records that cannot be delivered now do not hold their keys",
        &["KEY ORDER"],
    ),
    queue("share/order-forgets-next-record", "a key's next record keeps waiting", &["STUCK"]),
    queue(
        "share/order-unblocked-by-load",
        "a new leader delivers a blocked record again",
        &["WRONG COUNT", "RETURNED"],
    ),
    queue(
        "share/order-ignores-successor",
        "a replaced leader delivers a record that its successor has passed",
        &["KEY ORDER"],
    ),
    tiering(
        "remote/deletes-before-upload",
        "redpanda#29674: local segments go before their upload",
        &["TIER-1"],
    ),
    tiering("remote/leaders-share-names", "redpanda#3272: two leaders upload under one name", &["TIER-2"]),
    tiering(
        "remote/collects-a-successors-objects",
        "a replaced leader deletes its successor's objects as garbage",
        &["TIER-3"],
    ),
    tiering(
        "remote/commits-without-listing",
        "a commit neither looks for later versions nor deletes earlier ones",
        &["TIER"],
    )
    .rare(),
    tiering(
        "remote/ignores-epochs",
        "after an unclean election, the manifest keeps records that the leader lacks",
        &["TIER-4"],
    ),
    tiering("remote/idle-stays-local", "KAFKA-15272", &["TIER-6"]),
    tiering("remote/garbage-stays", "KAFKA-16511", &["TIER-7"]),
    tiering("remote/retention-counts-both-tiers", "KAFKA-20732", &["LOG-10"]),
    tiering("remote/retention-counts-each-epoch", "KAFKA-15479", &["LOG-10"]),
    tiering("remote/retention-counts-unlisted-objects", "KAFKA-17062", &["LOG-10"]),
    tiering(
        "remote/retention-ignores-tiering",
        "an old local segment takes younger remote records with it",
        &["LOG-10"],
    ),
    tiering("remote/log-start-is-local-start", "KAFKA-15351", &["LOG-10"]),
    tiering(
        "remote/restart-forgets-producers",
        "a replica that restarts at the manifest's end has no producer state",
        &["SEQUENCE", "WRONG FETCH", "ABORTED", "FILE-3", "FILE-4"],
    ),
    tiering("remote/names-only-local-aborts", "redpanda#7819", &["WRONG FETCH", "ABORTED"]),
    tiering(
        "remote/serves-damaged-blocks",
        "a remote read does not verify its checksums",
        &["WRONG FETCH", "ERROR LOGGED", "STUCK"],
    ),
    tiering(
        "remote/restore-point-ignores-commits",
        "a restore point is taken between the markers of a transaction",
        &["TIER-8"],
    ),
    tiering(
        "remote/restore-takes-the-newest-point",
        "a restore uses a point whose transactions are not all uploaded",
        &["TIER-8"],
    ),
    tiering(
        "remote/restore-passes-commits",
        "a restore includes commit markers from after its point",
        &["TIER-8"],
    ),
    // Bugs that were written without knowledge of the checks, to measure the detection rate.
    mutant("log/syncs-only-the-last-segment", "A sync skips the unsynced tail of a segment that just rolled"),
    mutant(
        "log/abort-entry-ignores-open-transactions",
        "An abort index entry's stable offset ignores open transactions",
    ),
    mutant("log/forgets-a-failed-sync", "A failed sync is not noted, so a restart trusts the page cache"),
    mutant(
        "log/fetched-epochs-are-not-checkpointed",
        "An epoch learned from a fetched batch does not dirty the file",
    ),
    mutant(
        "compaction/skips-the-overflowing-batch",
        "The batch that overflows the key map counts as compacted",
    )
    .breaking(&["LOG-9"])
    .scheduled("chaos/tests/interleavings/compaction-with-a-full-table.ron"),
    mutant(
        "retention/drops-aborts-of-a-kept-segment",
        "Deleting segments drops abort entries of the first kept one",
    ),
    mutant(
        "retention/reports-start-before-checkpoint",
        "A follower reports its log start before it is checkpointed",
    ),
    mutant(
        "replica/drops-an-overtaken-proposal",
        "A stale-epoch answer to AlterPartition is taken for a refusal",
    )
    .breaking(&["REPL"])
    .scheduled("chaos/tests/interleavings/overtaken-proposal.ron"),
    mutant("replica/cuts-at-the-leaders-epoch-end", "Truncation ignores where the epoch ends in the own log"),
    mutant(
        "replica/follower-end-never-falls",
        "The leader keeps a follower's highest fetch offset, not its last",
    ),
    mutant(
        "replica/tells-a-stale-latest-offset",
        "A new leader answers ListOffsets before its watermark catches up",
    ),
    mutant("raft/counts-own-unsynced-log", "The quorum leader counts its own log end, not its synced end"),
    mutant(
        "controller/answers-no-ops-before-commit",
        "A request that writes no record is answered without waiting",
    ),
    mutant(
        "controller/snapshot-keeps-deleted-topics",
        "Applying a metadata snapshot does not remove deleted topics",
    ),
    mutant(
        "producer/acknowledges-duplicates-early",
        "A duplicate waits for its last offset, not the one after it",
    ),
    mutant(
        "transaction/skips-leaderless-partitions",
        "A partition without a leader counts as having its marker",
    )
    .breaking(&["TXN-4", "LOST", "ABORTED"])
    .scheduled("chaos/tests/interleavings/marker-without-a-leader.ron"),
    mutant(
        "transaction/no-timeout-after-loading",
        "A loaded coordinator sets no timers for open transactions",
    ),
    mutant("admin/drain-leaves-replicas", "A drain neither cordons its broker nor checks that it is empty")
        .breaking(&["NOT DONE"])
        .scheduled("chaos/tests/interleavings/topic-during-a-drain.ron"),
    mutant(
        "controller/places-on-a-drained-broker",
        "A new topic uses a cordoned broker while another one is down",
    )
    .breaking(&["NOT DONE"])
    .scheduled("chaos/tests/interleavings/topic-after-a-drain.ron"),
    mutant("group/static-rejoin-is-not-stored", "A static member's new id is not written to the log"),
    mutant("group/first-open-offset-is-stable", "A pending offset is only unstable if an earlier one exists"),
    mutant(
        "group/load-frees-revoking-partitions",
        "A loaded group does not count partitions being revoked as held",
    ),
];
