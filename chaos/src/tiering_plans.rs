//! Short plans that expose the injected bugs of tiered storage.

use crate::plan::Plan;

const RESTART: (&str, &str) = ("events", "[(at_ms: 3500, fault: Down(node: 1, how: Process, for_ms: 50))]");
const RETENTION: [(&str, &str); 2] = [("retained_bytes", "6000"), ("seconds", "7")];
const SHARED: (&str, &str) =
    ("shared", "Some((compact: false, producers: 0, transactional: 2, members: 0, segment_ms: 200))");

/// For each bug, the number of nodes and the fields that differ from the plan in [`of`].
fn fields(bug: &str) -> (usize, Vec<(&'static str, &'static str)>) {
    let retention = |more: &[(&'static str, &'static str)]| (1, [&RETENTION[..], more].concat());
    match bug {
        "retention-counts-both-tiers" => retention(&[("tiering.local_ms", "0")]),
        "retention-counts-each-epoch" => retention(&[RESTART]),
        "retention-counts-unlisted-objects" => retention(&[]),
        // Each segment has one record. One that is dated years ahead is uploaded, and later ones expire before their upload.
        "retention-ignores-tiering" => (
            1,
            vec![
                ("retained_ms", "1500"),
                ("clients.timestamps", "Mixed"),
                ("clients.every_ms", "400"),
                ("segment_ms", "100"),
                ("seconds", "12"),
                ("tiering.local_ms", "0"),
                ("tiering.local_bytes", "1"),
                ("tiering.upload_delay_ms", "3000"),
                ("tiering.latency_ms", "1"),
            ],
        ),
        // A leader is cut off until its second sweep after the takeover.
        "collects-a-successors-objects" => (
            3,
            vec![
                ("clients.every_ms", "1000"),
                ("segment_ms", "5000"),
                ("tiering.local_ms", "0"),
                ("tiering.upload_delay_ms", "5000"),
                ("tiering.backup_ms", "60000"),
                (
                    "events",
                    "[(at_ms: 2500, fault: At(who: Leader(0), harm: Process, for_ms: 1500)), \
                     (at_ms: 7000, fault: At(who: Leader(0), harm: Cut, for_ms: 120000))]",
                ),
            ],
        ),
        "log-start-is-local-start" => (1, vec![RESTART]),
        "deletes-before-upload" => {
            (1, vec![("tiering.upload_delay_ms", "5000"), ("tiering.latency_ms", "100")])
        }
        "idle-stays-local" => (1, vec![("tiering.local_ms", "0"), ("seconds", "2")]),
        "names-only-local-aborts" => (1, vec![SHARED, ("auditors", "2"), ("seconds", "8")]),
        "serves-damaged-blocks" => {
            (1, vec![("tiering.damage_at_ms", "1"), ("auditors", "1"), ("seconds", "6")])
        }
        "leaders-share-names" => (
            1,
            vec![
                RESTART,
                ("clients.value_bytes", "2000"),
                ("clients.codec", "Uncompressed"),
                ("seconds", "8"),
            ],
        ),
        // The process ends between an upload and its commit.
        "garbage-stays" => (
            1,
            vec![
                ("tiering.awaits_garbage", "true"),
                ("tiering.latency_ms", "150"),
                ("clients.every_ms", "100"),
                RESTART,
            ],
        ),
        // The leader uploads records that its follower lacks, and that follower takes over. Its log must stay shorter than the
        // manifest, or the checksum of the last uploaded batch would show the difference.
        "ignores-epochs" => (
            3,
            vec![
                ("replicas", "2"),
                ("min_in_sync", "1"),
                ("unclean", "true"),
                ("seconds", "20"),
                ("tiering.local_ms", "0"),
                ("tiering.outage_at_ms", "13500"),
                ("tiering.outage_ms", "3500"),
                (
                    "events",
                    "[(at_ms: 2000, fault: At(who: Follower(0, 0), harm: Process, for_ms: 11500)), \
                     (at_ms: 13450, fault: At(who: Leader(0), harm: Process, for_ms: 6000))]",
                ),
            ],
        ),
        "restore-takes-the-newest-point" | "restore-passes-commits" => {
            (1, vec![("transactional", "3"), ("tiering.backup_ms", "100"), ("tiering.restore_at_ms", "3900")])
        }
        // A producer keeps retrying an uploaded batch, until a replica that has restarted at the manifest's end leads.
        "restart-forgets-producers" => (
            3,
            vec![
                ("seconds", "11"),
                ("rebalance_s", "1"),
                (
                    "events",
                    "[(at_ms: 2000, fault: Message(api: \"Produce\", response: true, node: 0, one_in: 1, fate: Drop, for_ms: 9000)), \
                     (at_ms: 5500, fault: At(who: Leader(0), harm: Disk, for_ms: 50))]",
                ),
            ],
        ),
        // Node 3 gets the request for its positions after commits have gone on. The second block keeps that point the newest.
        "restore-point-ignores-commits" => (
            3,
            vec![
                ("replicas", "1"),
                ("min_in_sync", "1"),
                ("seconds", "6"),
                ("transactional", "4"),
                ("clients.every_ms", "500"),
                ("session_ms", "9000"),
                ("tiering.local_ms", "0"),
                ("tiering.restore_at_ms", "8900"),
                (
                    "events",
                    "[(at_ms: 2000, fault: Message(api: \"WriteTxnMarkers\", response: false, node: 0, one_in: 1, \
                     fate: Delay(150), for_ms: 1100)), (at_ms: 3010, fault: Block(from: 1, to: 3, for_ms: 2100)), \
                     (at_ms: 5900, fault: Block(from: 1, to: 3, for_ms: 3100))]",
                ),
            ],
        ),
        _ => (1, Vec::new()),
    }
}

/// Returns the plan for a bug, by its name without `remote/`.
pub(crate) fn of(bug: &str, seed: u64) -> Plan {
    let (nodes, fields) = fields(bug);
    let plan =
        Plan { seed, seconds: 4, members: Vec::new(), readers: 0, segment_ms: 300, ..Plan::short(nodes) };
    let common = [
        ("partitions", "1"),
        ("clients.every_ms", "50"),
        ("tiering.upload_delay_ms", "300"),
        ("tiering.local_ms", "1"),
    ];
    plan.with(common.into_iter().chain(fields)).expect("the fields fit")
}
