//! The parts of a run's state: its processes, the faults in force, what clients saw, and its statistics.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, atomic::AtomicBool},
    time::Duration,
};

use ottla_broker::{GroupStats, Running};
use ottla_core::types::LeaderEpoch;
use ottla_sim::{SimEnv, disk::DiskFaults, media::Disks};
use tokio_util::sync::CancellationToken;

use super::spent::Spent;
use crate::{
    check::Misplaced,
    group::{GroupHistory, check::Seen},
    operator::Trimmed,
    plan::{Harm, Plan},
    readers::Readings,
    transactions::Transactions,
    workload::{Histories, histories},
};

/// The process of one node.
#[derive(Default)]
pub(super) struct Process {
    /// The broker, while it serves.
    pub(super) served: Arc<Mutex<Option<Running<SimEnv>>>>,
    /// Cancelled to stop the node before it serves.
    pub(super) starting: CancellationToken,
    /// Its start was refused, so the process ends.
    pub(super) refused: Arc<AtomicBool>,
    /// When its disk failed its metadata log, which ends the process too.
    pub(super) ended: Option<Duration>,
    /// How often it was started.
    pub(super) incarnation: u64,
    /// How many faults hold it down.
    pub(super) downs: u32,
}

/// A node that is asked for its vote by two halves of the others.
pub(super) struct Split {
    pub(super) asked: usize,
    /// The epoch in which it led.
    pub(super) epoch: LeaderEpoch,
    pub(super) halves: [Vec<usize>; 2],
    pub(super) for_ms: u64,
    pub(super) until: Duration,
}

/// The faults of links and processes that are in force.
#[derive(Default)]
pub(super) struct Outages {
    /// How many faults block each link.
    pub(super) blocks: BTreeMap<(String, String), u32>,
    /// How many faults hold each member of the group down.
    pub(super) member_downs: Vec<u32>,
    /// Nodes that are paused, once for each pause.
    pub(super) held: Vec<usize>,
    /// The last process of each node that was paused. One that boots during the pause is not affected.
    pub(super) held_incarnations: BTreeMap<usize, u64>,
    /// Nodes of which a copy was started.
    pub(super) copied: BTreeSet<usize>,
    pub(super) split: Option<Split>,
    /// When the last `SlowSyncs` fault ends. Healing does not complete the syncs that have begun.
    pub(super) slow_syncs_end: Duration,
}

/// A byte that differs from what was written, or cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Rotten {
    pub(super) node: usize,
    pub(super) path: String,
    pub(super) at: u64,
    /// `None` if it cannot be read.
    pub(super) byte: Option<u8>,
}

/// What faults have done to disks and to the voters. It decides whether the cluster survives another loss.
#[derive(Default)]
pub(super) struct Losses {
    /// Nodes that have lost a disk, and are not voters again yet.
    pub(super) lost: Vec<usize>,
    /// When a node last lost something that it had acknowledged, or may have.
    pub(super) harmed_at: Duration,
    /// When the operator last began to remove a voter.
    pub(super) removal_at: Option<Duration>,
    /// Bytes that changed on disks and were not repaired.
    pub(super) rotten: Vec<Rotten>,
    /// Nodes that have each other's disks.
    pub(super) swapped: BTreeSet<[usize; 2]>,
    /// Backups of disks, which a later fault restores.
    pub(super) copies: BTreeMap<usize, Disks>,
    /// The disks that fail across restarts.
    pub(super) failing: BTreeMap<usize, DiskFaults>,
    /// The nodes with damage that may keep them from starting, and how often each has refused since it last served.
    pub(super) refusals: BTreeMap<usize, u32>,
}

/// Whom the faults have hit, and how they differed from the plan.
#[derive(Default)]
pub(super) struct Strikes {
    /// A node that has met a harm at its event.
    pub(super) trapped: Arc<Mutex<Option<usize>>>,
    /// The nodes that aimed faults have hit, each with its harm and the end of that.
    pub(super) aimed: Vec<(usize, Harm, Duration)>,
    /// Aimed faults that found no target.
    pub(super) missed: u64,
    /// Faults that did less harm than the plan says.
    pub(super) softened: u64,
    pub(super) softened_at: Option<Duration>,
}

/// What the clients have sent and received.
pub(super) struct Clients {
    pub(super) histories: Histories,
    pub(super) group: GroupHistory,
    pub(super) readings: Readings,
    pub(super) transactions: Transactions,
    /// How far the operator had records removed.
    pub(super) trimmed: Trimmed,
}

impl Clients {
    pub(super) fn of(plan: &Plan) -> Clients {
        Clients {
            histories: histories(&plan.clients),
            group: GroupHistory::default(),
            readings: Arc::new((0..plan.readers).map(|_| Mutex::default()).collect()),
            transactions: Transactions::default(),
            trimmed: Trimmed::default(),
        }
    }
}

/// The counts that a verdict reports.
#[derive(Default)]
pub(super) struct Stats {
    pub(super) groups: GroupStats,
    pub(super) seen: Seen,
    pub(super) misplaced: Misplaced,
    pub(super) events_under_load: u64,
    pub(super) spent: Spent,
}
