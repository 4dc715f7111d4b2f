//! What the faults of a run have done so far.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use ottla_sim::{disk::DiskFaults, media::Disks};
use parking_lot::Mutex;

use crate::plan::Harm;

/// A byte that differs from what was written, or cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CorruptByte {
    pub(crate) node: usize,
    pub(crate) path: String,
    pub(crate) at: u64,
    /// `None` if it cannot be read.
    pub(crate) byte: Option<u8>,
}

/// The damage that faults have done to disks and voters, which decides whether the cluster tolerates another
/// loss.
#[derive(Default)]
pub(crate) struct Losses {
    /// Nodes that have lost a disk, and are not voters again yet.
    pub(crate) lost: Vec<usize>,
    /// When a node last lost acknowledged data, or may have.
    pub(crate) last_loss_at: Duration,
    /// When the operator last began to remove a voter.
    pub(crate) removal_at: Option<Duration>,
    /// Corrupt bytes that have not been repaired yet.
    pub(crate) corrupt: Vec<CorruptByte>,
    /// Nodes that have each other's disks.
    pub(crate) swapped: BTreeSet<[usize; 2]>,
    /// Backups of disks, which a later fault restores.
    pub(crate) copies: BTreeMap<usize, Disks>,
    /// The disks that fail across restarts.
    pub(crate) failing: BTreeMap<usize, DiskFaults>,
    /// The nodes with damage that may keep them from starting, each with its number of refused starts since
    /// it last served.
    pub(crate) refusals: BTreeMap<usize, u32>,
}

/// The nodes that faults have hit, and how the faults differed from the plan.
#[derive(Default)]
pub(crate) struct Strikes {
    /// The node on which the `AtEvent` fault has triggered, until the run loop completes the harm.
    pub(crate) hit_at_event: Arc<Mutex<Option<usize>>>,
    /// The nodes that aimed faults have hit, each with the harm and the time when it ends.
    pub(crate) aimed: Vec<(usize, Harm, Duration)>,
    /// Descriptions of the faults that found no target.
    pub(crate) missed: Vec<String>,
    /// The plan's `AtEvent` fault is armed and has not triggered.
    pub(crate) is_event_fault_armed: bool,
    /// Faults that did less harm than the plan says.
    pub(crate) softened: u64,
    pub(crate) softened_at: Option<Duration>,
}
