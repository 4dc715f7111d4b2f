//! The list of the broker's injected bugs.

use super::{Mutant, Plans};

const fn mutant(name: &'static str, source: &'static str, plans: Plans, within: usize) -> Mutant {
    let within = if within == 0 { None } else { Some(within) };
    Mutant { name, source, plans, within, near: 1, breaks: RECORDS, besides: &[], schedule: None }
}

const fn breaking(mutant: Mutant, breaks: &'static [&'static str]) -> Mutant {
    Mutant { breaks, ..mutant }
}

const fn scheduled(mutant: Mutant, schedule: &'static str) -> Mutant {
    Mutant { schedule: Some(schedule), ..mutant }
}

/// Replicas that disagree, or records that are lost.
const RECORDS: &[&str] = &["REPL", "LOST", "CHANGED"];

/// A bug of transactions, which a test gives so many seeds.
const fn transaction(name: &'static str, source: &'static str, within: usize) -> Mutant {
    breaking(mutant(name, source, Plans::Transactions, within), TRANSACTIONS)
}

/// A bug of share groups. Its plan finds it under most schedules.
const fn queue(name: &'static str, source: &'static str, breaks: &'static [&'static str]) -> Mutant {
    breaking(mutant(name, source, Plans::Several, 12), breaks)
}

/// A bug of tiered storage, which has a plan of its own too.
const fn tiering(name: &'static str, source: &'static str, breaks: &'static [&'static str]) -> Mutant {
    breaking(mutant(name, source, Plans::Several, 24), breaks)
}

/// A bug of tiered storage that plans find too rarely for a test.
const fn rare_tiering(name: &'static str, source: &'static str, breaks: &'static [&'static str]) -> Mutant {
    Mutant { within: None, ..tiering(name, source, breaks) }
}

/// Transactions that are there in part, or not at all, or never end.
const TRANSACTIONS: &[&str] =
    &["LOST", "ABORTED", "TORN", "TWICE", "COPIED", "ZOMBIE", "READ OPEN", "STUCK", "TXN", "EARLY RESPONSE"];

/// All of them.
pub const ALL: &[Mutant] = &[
    // A marker that is cut leaves its transaction open.
    Mutant {
        besides: &["STUCK"],
        ..breaking(
            mutant(
                "replica/cuts-at-high-watermark",
                "followers before KIP-101 (KAFKA-1211)",
                Plans::Several,
                300,
            ),
            &["REPL", "LOST", "RAFT", "CHANGED"],
        )
    },
    mutant("replica/proposed-do-not-count", "KIP-497's maximal ISR (KAFKA-8836)", Plans::Several, 1_000),
    mutant("replica/commits-with-too-few", "KIP-966: the last replica standing", Plans::Several, 300),
    mutant("replica/one-copy-is-enough", "a leader that waits for its fastest follower", Plans::Several, 0),
    mutant("replica/joins-below-epoch", "KAFKA-7128: in sync by a stale high watermark", Plans::Several, 0),
    mutant("replica/counts-what-diverges", "KAFKA-13141", Plans::Several, 0),
    mutant("replica/sees-no-divergence", "KAFKA-6857: no epoch, no truncation", Plans::Several, 0),
    scheduled(
        breaking(
            mutant(
                "replica/appends-of-older-epochs",
                "KAFKA-7786: a response from an earlier epoch",
                Plans::Several,
                0,
            ),
            // A follower may append an earlier leader's batches while it truncates its log for the next. Such a log counts as
            // damaged at the next start: if all copies do, nobody can read the partition.
            &["REPL", "LOST", "CHANGED", "LOG-6", "UNREADABLE"],
        ),
        "chaos/tests/interleavings/response-of-an-earlier-leader.ron",
    ),
    mutant("replica/notes-no-epoch", "KAFKA-7415: no epoch's start at an election", Plans::Several, 0),
    mutant("replica/waits-for-no-write", "KAFKA-13207: a role that changes under a write", Plans::Several, 0),
    mutant("partition/acknowledges-before-sync", "etcd #14370", Plans::One, 0),
    mutant(
        "fetcher/fetches-before-sync",
        "a follower whose fetch vouches for its page cache",
        Plans::Several,
        0,
    ),
    mutant("flusher/believes-failed-syncs", "fsyncgate (PostgreSQL, 2018)", Plans::One, 0),
    mutant("flusher/syncs-no-directories", "KAFKA-3968, etcd #6368", Plans::One, 0),
    mutant("producer/appends-duplicates", "KIP-98: retries that nobody recognises", Plans::One, 0),
    mutant("producer/loses-snapshots", "KAFKA-9892", Plans::One, 0),
    mutant("producer/notes-nothing", "KIP-98: a producer that nobody remembers", Plans::One, 0),
    breaking(
        mutant(
            "health/hides-unclean-elections",
            "an unclean election that only a counter shows",
            Plans::Several,
            0,
        ),
        &["HEALTH"],
    ),
    mutant("controller/elects-anybody", "Kafka 0.8 (Jepsen, 2013)", Plans::Several, 0),
    mutant(
        "controller/trusts-doubted",
        "KIP-966: an unclean shutdown that is known and ignored",
        Plans::PageCache,
        0,
    ),
    mutant(
        "controller/keeps-eligible",
        "KAFKA-18635: eligible replicas that are never let go",
        Plans::Several,
        0,
    ),
    mutant("controller/knows-no-eligible", "before KIP-966", Plans::Several, 0),
    mutant("controller/completes-moves-early", "KAFKA-15665", Plans::Moves, 0),
    scheduled(
        mutant("controller/takes-stale-proposals", "KAFKA-12367", Plans::Several, 0),
        "core/tests/injected/proposals.rs",
    ),
    scheduled(
        mutant("raft/votes-before-disk", "A voter sends its vote before it is on disk", Plans::SplitVotes, 0),
        "core/tests/injected/mutants.rs",
    ),
    scheduled(
        mutant(
            "controller/refusal-keeps-the-epoch",
            "A late duplicate of a refused AlterPartition request is accepted",
            Plans::Several,
            0,
        ),
        "chaos/model/tests/injected.rs",
    ),
    mutant("controller/adds-fenced", "KIP-841 (KAFKA-13916)", Plans::Several, 0),
    scheduled(
        mutant("controller/adds-earlier-lives", "KIP-903 (KAFKA-14617)", Plans::LostDisks, 0),
        "core/tests/injected/proposals.rs",
    ),
    mutant(
        "controller/trusts-other-disks",
        "a swapped disk (FoundationDB's simulation)",
        Plans::LostDisks,
        0,
    ),
    mutant(
        "broker/doubts-nothing",
        "KIP-966: an unclean shutdown that nobody notices",
        Plans::PageCache,
        500,
    ),
    Mutant {
        // A damaged copy that nobody knows of may be elected before it is begun anew: then nobody serves it.
        besides: &["STUCK"],
        ..mutant(
            "broker/doubts-nothing",
            "Protocol-aware recovery (FAST '18): corrupt replicas are reset",
            Plans::Damages,
            300,
        )
    },
    breaking(
        mutant(
            "quorum/votes-before-disk",
            "a vote that is told before it is on disk (Raft §5.2)",
            Plans::SplitVotes,
            300,
        ),
        // The file of the vote may be cut off, too: then the node does not start.
        &["RAFT-2", "RAFT-10", "RAFT-11", "STUCK"],
    ),
    mutant("raft/commits-alone", "openraft #1802: progress without a majority", Plans::Several, 0),
    scheduled(
        mutant("raft/commits-earlier-epochs", "Raft, figure 8 (LogCabin #44)", Plans::Several, 0),
        "core/tests/injected/mutants.rs",
    ),
    mutant("raft/elects-shorter-logs", "openraft #1220", Plans::Several, 0),
    scheduled(
        mutant("raft/checks-no-quorum", "KAFKA-15489", Plans::Several, 0),
        "core/tests/injected/mutants.rs",
    ),
    mutant("raft/needs-no-majority", "two leaders of one epoch (Raft §5.2)", Plans::Several, 0),
    scheduled(
        breaking(
            mutant(
                "group/commits-of-anybody",
                "a coordinator that does not look who commits",
                Plans::SilentMembers,
                0,
            ),
            &["TWO OWNERS"],
        ),
        "chaos/tests/interleavings/commit-of-an-evicted-member.ron",
    ),
    transaction("group/commits-aborted-offsets", "offsets without the records that were made of them", 0),
    transaction("transaction/aborts-without-fencing", "KAFKA-6119, KAFKA-5231", 0),
    transaction("transaction/begins-before-the-end", "KAFKA-18575: the next begins before the markers", 0),
    transaction("transaction/believes-any-epoch", "KAFKA-9600: a zombie ends a transaction", 30),
    transaction(
        "transaction/forgets-what-is-prepared",
        "Redpanda #6018: the next coordinator writes no markers",
        0,
    ),
    transaction("transaction/keeps-the-epoch", "KAFKA-17754: before KIP-890 (Jepsen, Bufstream, 2024)", 30),
    transaction("transaction/late-markers", "KAFKA-19446: a late marker ends the next transaction", 30),
    transaction("transaction/lets-anybody-write", "KAFKA-14402: a record between verification and marker", 0),
    transaction("transaction/markers-of-old-coordinators", "KAFKA-9144: a coordinator of before", 0),
    transaction(
        "transaction/names-nothing-aborted",
        "KAFKA-5376: a fetch without its aborted transactions",
        0,
    ),
    transaction("transaction/reads-one-too-many", "Redpanda #3036: the last stable offset is off by one", 30),
    transaction("transaction/reads-what-is-open", "KAFKA-9807: reads beyond the last stable offset", 0),
    transaction("transaction/refuses-a-second-commit", "Redpanda #3616: a commit is reported as refused", 30),
    transaction("transaction/refuses-a-second-marker", "KAFKA-19999: a marker's retry never succeeds", 0),
    transaction("transaction/revives-the-replaced", "an abort gives a replaced producer a new epoch", 30),
    transaction("transaction/verifies-nothing", "KIP-890, part 1: a coordinator that agrees to all", 30),
    breaking(
        mutant("compaction/removes-the-last", "compaction that leaves no record of a key", Plans::Group, 20),
        &["LOG-8", "LOG-9", "GROUP"],
    ),
    mutant(
        "compaction/expires-values",
        "delete.retention.ms for records that are no tombstones",
        Plans::Group,
        0,
    ),
    mutant(
        "compaction/fills-across-epochs",
        "an empty batch that hides where an epoch begins",
        Plans::Group,
        0,
    ),
    mutant(
        "compaction/leaves-gaps",
        "offsets that no batch stands for, which recovery takes for damage",
        Plans::Group,
        0,
    ),
    transaction("compaction/counts-what-was-aborted", "aborted offsets take the place of committed ones", 0),
    transaction("compaction/passes-what-is-open", "KAFKA-13194: compaction beyond the last stable offset", 0),
    mutant(
        "compaction/passes-the-checkpoint",
        "compaction of segments that recovery reads again",
        Plans::One,
        0,
    ),
    mutant("compaction/syncs-nothing", "KAFKA-15312: a rename before the sync of the content", Plans::One, 0),
    scheduled(
        mutant(
            "compaction/forgets-stale-indexes",
            "a .txnindex that outlives its markers",
            Plans::Transactions,
            0,
        ),
        "core/tests/injected/aborts.rs",
    ),
    scheduled(
        mutant(
            "compaction/syncs-no-index-removal",
            "a power loss restores a .txnindex without its markers",
            Plans::Transactions,
            0,
        ),
        "core/tests/injected/aborts.rs",
    ),
    transaction("compaction/forgets-markers", "KAFKA-8351: transactions that never end, by compaction", 0),
    breaking(
        mutant("group/waits-for-nobody", "KIP-848: partitions in two hands (KAFKA-16147)", Plans::Group, 100),
        &["GROUP-1", "BOTH OWN"],
    ),
    mutant("group/keeps-its-generation", "a rebalance that fences nobody", Plans::Group, 0),
    // A transaction whose start a crash has taken back stays open in its partitions.
    Mutant {
        besides: &["STUCK"],
        ..breaking(
            mutant(
                "shard/replies-before-commit",
                "a coordinator that responds before its log is committed",
                Plans::Group,
                100,
            ),
            // The coordinator of transactions is a shard too: a crash takes back an abort that it has confirmed.
            &[
                "COMMIT LOST",
                "LOST",
                "SKIPPED",
                "TWO OWNERS",
                "COPIED",
                "ABORTED",
                "NOT STORED",
                "EARLY RESPONSE",
                "TXN-3",
            ],
        )
    },
    // Bugs that the simulator found in Ottla.
    mutant(
        "client/fetches-in-fixed-order",
        "without a fetch session, one partition starves the others",
        Plans::Several,
        0,
    ),
    mutant(
        "client/trusts-idle-leader",
        "a consumer stays with a leader that was replaced",
        Plans::Several,
        0,
    ),
    mutant("log/trusts-unwritten-directory", "a clean stop does not sync an empty partition", Plans::One, 0),
    mutant("journal/acknowledges-before-sync", "a journal record counts once it is written", Plans::One, 0),
    mutant("journal/syncs-no-directory", "the name of a new journal file is not synced", Plans::One, 0),
    mutant("journal/ignores-failed-syncs", "fsyncgate, in the journal", Plans::One, 0),
    mutant(
        "journal/counts-as-synced",
        "a segment counts as synced once the journal has its records",
        Plans::One,
        0,
    ),
    mutant(
        "journal/retires-unsynced-segments",
        "a journal file is reused before its segments are synced",
        Plans::One,
        0,
    ),
    mutant(
        "journal/forgets-offline-logs",
        "the segments of an offline log are not synced before its entries go",
        Plans::One,
        0,
    ),
    mutant("journal/replays-nothing", "recovery ignores the journal", Plans::One, 0),
    mutant(
        "journal/drops-unopened-logs",
        "the entries of a log that cannot be opened at startup are dropped",
        Plans::One,
        0,
    ),
    mutant(
        "journal/outlives-truncation",
        "replay restores truncated records in place of their successors",
        Plans::Several,
        0,
    ),
    mutant(
        "journal/outlives-its-replica",
        "replay appends the records of an earlier replica to a new one",
        Plans::Several,
        0,
    ),
    mutant(
        "journal/takes-damage-for-retirement",
        "a journal file with a damaged header counts as retired",
        Plans::One,
        0,
    ),
    mutant(
        "journal/takes-damage-for-a-torn-write",
        "a damaged last record of the journal is dropped",
        Plans::One,
        0,
    ),
    mutant(
        "journal/trusts-replicas-after-damage",
        "a replica whose journal is lost may be elected",
        Plans::Several,
        0,
    ),
    mutant("buffer/is-left-out-of-syncs", "a segment is synced without its buffered batches", Plans::One, 0),
    mutant(
        "buffer/is-left-out-of-retirement",
        "a journal file is retired while its batches are only in memory",
        Plans::One,
        0,
    ),
    mutant("buffer/is-overtaken", "a large write drops the buffered batches before it", Plans::One, 0),
    mutant(
        "buffer/drops-what-it-cannot-write",
        "buffered batches are freed although their write has failed",
        Plans::One,
        0,
    ),
    mutant(
        "buffer/holds-page-cache-topics",
        "records are acknowledged from the memory of the process",
        Plans::One,
        0,
    ),
    mutant("buffer/outlives-its-log", "a log is reopened without its buffered batches", Plans::One, 0),
    mutant("fetch/reads-cold-records", "a serving thread reads what the page cache lacks", Plans::One, 0),
    mutant("log/rolls-on-the-serving-thread", "a serving thread creates a segment", Plans::One, 0),
    mutant(
        "quorum/truncates-twice",
        "a late truncation cuts what the next follower task has appended",
        Plans::Several,
        0,
    ),
    mutant(
        "quorum/long-poll-outlasts-timeout",
        "a short fetch timeout ends every long poll",
        Plans::Several,
        0,
    ),
    mutant(
        "client/asks-one-broker",
        "a client asks only a broker whose metadata is outdated",
        Plans::Several,
        0,
    ),
    mutant(
        "log/removes-merged-segment",
        "recovery takes a compacted segment for a removed one",
        Plans::One,
        0,
    ),
    mutant(
        "replica/keeps-high-watermark-above-cut",
        "a crash after an unclean election looks like corruption",
        Plans::Several,
        0,
    ),
    mutant(
        "replica/overlooks-its-pause",
        "a suspended follower misses a marker that was compacted away",
        Plans::Several,
        0,
    ),
    mutant(
        "client/reuses-sequence-after-failure",
        "a record is acknowledged as the duplicate of a failed one",
        Plans::Transactions,
        0,
    ),
    mutant(
        "broker/ignores-late-damage-report",
        "a rebuilt replica stays marked as damaged, and never rejoins the in-sync set",
        Plans::Several,
        0,
    ),
    scheduled(
        breaking(
            mutant(
                "controller/trusts-an-unheard-copy",
                "a copy of a running broker's disk takes its place before a new controller has heard from it",
                Plans::Several,
                0,
            ),
            &["APART"],
        ),
        "chaos/tests/interleavings/copy-at-a-new-controller.ron",
    ),
    scheduled(
        breaking(
            mutant(
                "client/pauses-after-a-reset",
                "a consumer backs off after each reset of its position, and retention passes it again",
                Plans::One,
                0,
            ),
            &["STUCK"],
        ),
        "chaos/tests/interleavings/consumer-behind-retention.ron",
    ),
    // The simulated workers confirm each redelivery, and drop one that has no lock.
    scheduled(
        Mutant {
            within: None,
            ..queue(
                "share/acquires-while-storing",
                "KAFKA-18084: a record is acquired while its release is being stored",
                &["WRONG COUNT", "TWO HOLDERS"],
            )
        },
        "core/tests/injected/share/mod.rs",
    ),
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
    rare_tiering(
        "remote/commits-without-listing",
        "a commit neither looks for later versions nor deletes earlier ones",
        &["TIER"],
    ),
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
    mutant(
        "log/syncs-only-the-last-segment",
        "A sync skips the unsynced tail of a segment that just rolled",
        Plans::Several,
        0,
    ),
    mutant(
        "log/abort-entry-ignores-open-transactions",
        "An abort index entry's stable offset ignores open transactions",
        Plans::Several,
        0,
    ),
    mutant(
        "log/forgets-a-failed-sync",
        "A failed sync is not noted, so a restart trusts the page cache",
        Plans::Several,
        0,
    ),
    mutant(
        "log/fetched-epochs-are-not-checkpointed",
        "An epoch learned from a fetched batch does not dirty the file",
        Plans::Several,
        0,
    ),
    scheduled(
        breaking(
            mutant(
                "compaction/skips-the-overflowing-batch",
                "The batch that overflows the key map counts as compacted",
                Plans::Several,
                0,
            ),
            &["LOG-9"],
        ),
        "chaos/tests/interleavings/compaction-with-a-full-table.ron",
    ),
    mutant(
        "retention/drops-aborts-of-a-kept-segment",
        "Deleting segments drops abort entries of the first kept one",
        Plans::Several,
        0,
    ),
    mutant(
        "retention/reports-start-before-checkpoint",
        "A follower reports its log start before it is checkpointed",
        Plans::Several,
        0,
    ),
    scheduled(
        breaking(
            mutant(
                "replica/drops-an-overtaken-proposal",
                "A stale-epoch answer to AlterPartition is taken for a refusal",
                Plans::Several,
                0,
            ),
            &["REPL"],
        ),
        "chaos/tests/interleavings/overtaken-proposal.ron",
    ),
    mutant(
        "replica/cuts-at-the-leaders-epoch-end",
        "Truncation ignores where the epoch ends in the own log",
        Plans::Several,
        0,
    ),
    mutant(
        "replica/follower-end-never-falls",
        "The leader keeps a follower's highest fetch offset, not its last",
        Plans::Several,
        0,
    ),
    mutant(
        "replica/tells-a-stale-latest-offset",
        "A new leader answers ListOffsets before its watermark catches up",
        Plans::Several,
        0,
    ),
    mutant(
        "raft/counts-own-unsynced-log",
        "The quorum leader counts its own log end, not its synced end",
        Plans::Several,
        0,
    ),
    mutant(
        "controller/answers-no-ops-before-commit",
        "A request that writes no record is answered without waiting",
        Plans::Several,
        0,
    ),
    mutant(
        "controller/snapshot-keeps-deleted-topics",
        "Applying a metadata snapshot does not remove deleted topics",
        Plans::Several,
        0,
    ),
    mutant(
        "producer/acknowledges-duplicates-early",
        "A duplicate waits for its last offset, not the one after it",
        Plans::Several,
        0,
    ),
    scheduled(
        breaking(
            mutant(
                "transaction/skips-leaderless-partitions",
                "A partition without a leader counts as having its marker",
                Plans::Several,
                0,
            ),
            &["TXN-4", "LOST", "ABORTED"],
        ),
        "chaos/tests/interleavings/marker-without-a-leader.ron",
    ),
    mutant(
        "transaction/no-timeout-after-loading",
        "A loaded coordinator sets no timers for open transactions",
        Plans::Several,
        0,
    ),
    mutant(
        "group/static-rejoin-is-not-stored",
        "A static member's new id is not written to the log",
        Plans::Several,
        0,
    ),
    mutant(
        "group/first-open-offset-is-stable",
        "A pending offset is only unstable if an earlier one exists",
        Plans::Several,
        0,
    ),
    mutant(
        "group/load-frees-revoking-partitions",
        "A loaded group does not count partitions being revoked as held",
        Plans::Several,
        0,
    ),
];
