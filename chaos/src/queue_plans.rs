//! Short plans that expose the injected bugs of share groups. Generated plans find most of them too, at many times the cost.

use crate::plan::{Plan, SharedPlan};

const CRASHES: &str = "[(at_ms: 2000, fault: Down(node: 1, how: Process, for_ms: 50)), \
    (at_ms: 3000, fault: Down(node: 1, how: Process, for_ms: 50))]";

/// For each bug, the number of nodes and the fields that differ from the plan in [`of`].
fn fields(bug: &str) -> (usize, &'static [(&'static str, &'static str)]) {
    match bug {
        "acquires-while-storing" => (1, &[("queue.release_one_in", "2")]),
        "lock-lost-during-write" => (
            1,
            &[
                ("queue.stall_one_in", "3"),
                ("events", "[(at_ms: 1500, fault: Stall(node: 0, point: Synced, by_ms: 300, for_ms: 2500))]"),
            ],
        ),
        "holes-lost-by-load" => (1, &[("queue.stall_one_in", "3"), ("events", CRASHES)]),
        "acquires-below-start" => (1, &[("queue.record_limit", "true"), ("queue.max_records", "1")]),
        "close-takes-count-back" => (1, &[("queue.restart_ms", "300")]),
        "closed-session-holds-records" | "acquires-after-close" => {
            (1, &[("queue.restart_ms", "200"), ("queue.lock_ms", "600000"), ("shared.every_ms", "200")])
        }
        "write-moves-epoch" => (
            3,
            &[
                ("shared.partitions", "3"),
                (
                    "events",
                    "[(at_ms: 1500, fault: Message(api: \"WriteShareGroupState\", response: false, node: 0, one_in: 1, \
                     fate: Delay(3000), for_ms: 300)), (at_ms: 1800, fault: Pause(node: 1, for_ms: 2000))]",
                ),
            ],
        ),
        "archiving-not-resumed" => (
            1,
            &[
                ("queue.reject_one_in", "2"),
                ("queue.dead_letters", "Late"),
                ("shared.every_ms", "200"),
                ("events", CRASHES),
            ],
        ),
        "confirms-unwritten-letter" => (
            3,
            &[
                ("shared.partitions", "3"),
                ("queue.reject_one_in", "2"),
                ("queue.dead_letters", "On"),
                (
                    "events",
                    "[(at_ms: 2000, fault: Message(api: \"Produce\", response: false, node: 0, one_in: 3, fate: Drop, for_ms: 2000))]",
                ),
            ],
        ),
        "answers-before-stored" => (
            1,
            &[(
                "events",
                "[(at_ms: 1500, fault: AtStep(node: 1, step: Response(\"ShareAcknowledge\"), harm: Power, for_ms: 50, times: 3))]",
            )],
        ),
        "prunes-idle-snapshot" => (
            1,
            &[
                ("shared.every_ms", "10"),
                (
                    "settings",
                    "[(\"queue.workers\", \"3\"), (\"share.coordinator.state.topic.num.partitions\", \"1\"), \
                     (\"share.coordinator.snapshot.update.records.per.snapshot\", \"0\")]",
                ),
            ],
        ),
        "delivers-aborted" | "reads-past-last-stable" => {
            (1, &[("shared.transactional", "2"), ("queue.read_committed", "true")])
        }
        "order-continues-before-stored" => (
            3,
            &[
                ("queue.order", "Key"),
                ("seconds", "6"),
                ("queue.workers", "4"),
                ("queue.lock_ms", "2000"),
                ("queue.max_records", "1"),
                ("shared.producers", "2"),
                ("shared.partitions", "3"),
                ("shared.keys", "3"),
                ("shared.every_ms", "10"),
                (
                    "events",
                    "[(at_ms: 2500, fault: Message(api: \"WriteShareGroupState\", response: false, node: 0, one_in: 1, \
                     fate: Drop, for_ms: 600)), (at_ms: 3000, fault: AllDown(how: Process, for_ms: 50))]",
                ),
            ],
        ),
        "order-forgets-next-record" => (1, &[("queue.order", "Key"), ("shared.keys", "2")]),
        "order-skips-loaded-records" | "order-unblocked-by-load" => (
            1,
            &[
                ("queue.order", "Blocking"),
                ("queue.reject_one_in", "2"),
                ("shared.keys", "2"),
                ("events", CRASHES),
            ],
        ),
        // A backoff ends on the replaced leader, while its successor has not waited for it.
        "order-ignores-successor" => (
            3,
            &[
                ("seconds", "8"),
                ("queue.order", "Key"),
                ("queue.release_one_in", "8"),
                ("queue.backoff_ms", "4000"),
                ("shared.partitions", "3"),
                ("shared.keys", "12"),
                ("events", "[(at_ms: 2500, fault: Cut(node: 1, for_ms: 5400))]"),
            ],
        ),
        "keeps-state-after-reset" => (1, &[("queue.reset_ms", "2500")]),
        // The leader's last records reach only itself, and an out-of-sync replica takes over.
        "keeps-state-of-lost-records" => (
            3,
            &[
                ("shared.partitions", "3"),
                ("replicas", "2"),
                ("min_in_sync", "1"),
                ("unclean", "true"),
                (
                    "events",
                    "[(at_ms: 1500, fault: Down(node: 1, how: Process, for_ms: 3000)), \
                    (at_ms: 4400, fault: Down(node: 2, how: Process, for_ms: 5000))]",
                ),
            ],
        ),
        _ => (1, &[]),
    }
}

/// Returns the plan for a bug, by its name without `share/`.
pub(crate) fn of(bug: &str, seed: u64) -> Plan {
    let (nodes, fields) = fields(bug);
    let shared = SharedPlan { transactional: 0, members: 0, compact: false, ..SharedPlan::default() };
    let plan = Plan {
        seed,
        seconds: 4,
        members: Vec::new(),
        readers: 0,
        shared: Some(shared),
        ..Plan::short(nodes)
    };
    let common =
        [("partitions", "1"), ("clients.every_ms", "500"), ("queue.workers", "3"), ("queue.lock_ms", "1000")];
    plan.with(common.into_iter().chain(fields.iter().copied())).expect("the fields fit")
}
