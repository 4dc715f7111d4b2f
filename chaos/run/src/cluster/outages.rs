//! The active faults of links and processes.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_core::types::LeaderEpoch;

/// A `SplitVote` fault in progress: two halves of the other nodes compete for the vote of the node `asked`.
pub(crate) struct Split {
    pub(crate) asked: usize,
    /// The epoch in which `asked` was the leader.
    pub(crate) epoch: LeaderEpoch,
    pub(crate) halves: [Vec<usize>; 2],
    pub(crate) for_ms: u64,
    pub(crate) until: Duration,
}

/// The active faults of links and processes.
#[derive(Default)]
pub(crate) struct Outages {
    /// How many faults block each link.
    pub(crate) blocks: BTreeMap<(String, String), u32>,
    /// How many faults hold each member of the group down.
    pub(crate) member_downs: Vec<u32>,
    /// Nodes that are paused, once for each pause.
    pub(crate) held: Vec<usize>,
    /// The incarnation that was last paused on each node. A process that boots during the pause is not
    /// affected.
    pub(crate) held_incarnations: BTreeMap<usize, u64>,
    /// Nodes whose disks or links a scenario has slowed down. The scenario has its own deadlines for them.
    pub(crate) slow: BTreeSet<usize>,
    /// Nodes that have a clone running beside them, started from a copy of their disks.
    pub(crate) copied: BTreeSet<usize>,
    pub(crate) split: Option<Split>,
    /// Until when each node's syncs hang. Healing does not complete those that have begun, but a crash abandons them.
    slow_syncs_end: BTreeMap<usize, Duration>,
    /// When the last `FrozenDisk` fault ends.
    pub(crate) freezes_end: Duration,
    /// The hosts whose messages or tasks aimed faults may delay, drop or duplicate.
    pub(crate) disrupted: BTreeSet<String>,
    /// All faults are over.
    pub(crate) has_healed: bool,
    /// The final restart of all nodes has begun, and every partition had a leader before it.
    pub(crate) is_final_restart: bool,
}

impl Outages {
    pub(crate) fn new(members: usize) -> Outages {
        Outages { member_downs: vec![0; members], ..Outages::default() }
    }

    pub(crate) fn is_blocked(&self, from: &str, to: &str) -> bool {
        self.blocks.get(&(from.to_owned(), to.to_owned())).is_some_and(|count| *count > 0)
    }

    pub(crate) fn delay_syncs(&mut self, node: usize, until: Duration) {
        let end = self.slow_syncs_end.entry(node).or_default();
        *end = until.max(*end);
    }

    pub(crate) fn abandon_syncs(&mut self, node: usize, now: Duration) {
        self.slow_syncs_end.entry(node).and_modify(|end| *end = now.min(*end));
    }

    /// When the last delayed sync completes.
    pub(crate) fn slow_syncs_end(&self) -> Duration {
        self.slow_syncs_end.values().copied().max().unwrap_or_default()
    }
}
