//! The individual actions that faults consist of.

use std::time::Duration;

use ottla_sim::{Crash, disk::DiskFaults};

use crate::{
    plan::{Damage, Fault, File, Harm, Plan, Who},
    workloads::operator::Operation,
};

/// The links between a node and all clients.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClientLinks {
    pub(crate) node: usize,
    /// From the node to the clients.
    pub(crate) outward: bool,
    /// From the clients to the node.
    pub(crate) inward: bool,
}

/// One step of a fault, which is applied at a single point in time.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    Down(usize, Crash),
    Up(usize),
    Hold(usize),
    Release(usize),
    Block(usize, usize),
    Unblock(usize, usize),
    BlockClients(ClientLinks),
    UnblockClients(ClientLinks),
    Reset(usize),
    Jump(usize, i64),
    Disk(usize, DiskFaults),
    Operate(Operation),
    /// Crashes a node, and erases its disk if the cluster tolerates that loss.
    LoseDisk(usize),
    /// Resolves a role to a node, and harms that node for the given milliseconds.
    Aim(Who, Harm, u64),
    /// Lowers the capacity of a node's disk so that it is full.
    FillDisk(usize),
    /// Delays all syncs of a node for the given milliseconds.
    SlowSyncs(usize, u64),
    /// Like `SlowSyncs`, but calls that change the disk also block their thread. Node 0 means the active
    /// controller.
    FreezeDisk(usize, u64),
    /// Corrupts a byte of an old batch, or makes it unreadable, if the cluster tolerates that loss.
    Rot {
        node: usize,
        partition: i32,
        is_readable: bool,
    },
    /// Starts a clone of a node beside the original.
    StartCopy(usize),
    EndCopies,
    /// Begins a graceful shutdown of a node.
    Stop(usize),
    /// Crashes two nodes, swaps their disks, and boots them.
    SwapDisks(usize, usize),
    /// Gives two nodes their own disks back.
    SwapBack(usize, usize),
    /// Takes a backup of a node's disks.
    CopyDisks(usize),
    /// Crashes a node, and replaces its disks with the backup from `CopyDisks`.
    StaleDisks(usize),
    MemberDown(usize),
    MemberUp(usize),
    MemberHold(usize),
    MemberRelease(usize),
    MemberReset(usize),
    /// Crashes two nodes, and damages the first node's partition logs if the cluster tolerates that loss.
    Damage(usize, usize),
    /// Restarts the active controller, which then votes for a node in one half of the others. It then loses
    /// power, and with it a vote that was not durable, and the other half asks for its vote. The links
    /// recover after the given milliseconds.
    SplitVote(u64),
    /// Begins a fault if it can take effect, and otherwise postpones it. The duration is its planned start
    /// time.
    Try(Fault, Duration),
    /// Resolves the roles of the event with this index in a scripted plan, and begins its fault.
    Begin(usize),
    /// Arms a fault, which then waits for its step, message or race point.
    Arm(Fault),
    /// Makes a disk fail until `EndFailure`, even across restarts.
    FailDisk(usize, DiskFaults),
    EndFailure(usize),
    /// Crashes a node, and damages one of its files.
    Corrupt(usize, File, Damage),
}

impl Action {
    /// Returns the nodes that the action may disturb, or `None` if it affects only clients.
    pub(crate) fn nodes(self, plan: &Plan) -> Option<Vec<usize>> {
        Some(match self {
            Action::Operate(_)
            | Action::MemberDown(_)
            | Action::MemberUp(_)
            | Action::MemberHold(_)
            | Action::MemberRelease(_)
            | Action::MemberReset(_) => return None,
            Action::FreezeDisk(0, _) => (1..=plan.nodes).collect(),
            Action::Down(node, _)
            | Action::Up(node)
            | Action::Hold(node)
            | Action::Release(node)
            | Action::BlockClients(ClientLinks { node, .. })
            | Action::UnblockClients(ClientLinks { node, .. })
            | Action::Reset(node)
            | Action::Disk(node, _)
            | Action::LoseDisk(node)
            | Action::FillDisk(node)
            | Action::SlowSyncs(node, _)
            | Action::FreezeDisk(node, _)
            | Action::Rot { node, .. }
            | Action::Stop(node)
            | Action::StaleDisks(node)
            | Action::FailDisk(node, _)
            | Action::EndFailure(node)
            | Action::Corrupt(node, ..) => vec![node],
            Action::Block(one, other)
            | Action::Unblock(one, other)
            | Action::SwapDisks(one, other)
            | Action::SwapBack(one, other)
            | Action::Damage(one, other) => vec![one, other],
            Action::Jump(..)
            | Action::Aim(..)
            | Action::Try(..)
            | Action::Begin(_)
            | Action::CopyDisks(_)
            | Action::StartCopy(_)
            | Action::EndCopies => Vec::new(),
            Action::SplitVote(_) | Action::Arm(_) => (1..=plan.nodes).collect(),
        })
    }
}

/// The kinds of faults that coverage distinguishes, indexed by kind number.
pub const FAULT_NAMES: [&str; 12] = [
    "nothing",
    "a node is down",
    "a node stands still",
    "links are cut",
    "a clock jumped",
    "a disk fails",
    "a disk was lost",
    "an operator acts",
    "a member is away",
    "a copy is there",
    "messages or tasks were held up",
    "a fault was aimed at a step",
];

/// Returns the kind of fault that begins (`true`) or ends (`false`) with an action. A kind that never ends
/// counts for the rest of the run.
pub(crate) fn kind(action: &Action) -> Option<(usize, bool)> {
    Some(match action {
        Action::Down(..) | Action::Damage(..) | Action::SplitVote(_) | Action::Stop(_) => (1, true),
        Action::SwapDisks(..) | Action::StaleDisks(_) | Action::Corrupt(..) => (1, true),
        Action::Arm(Fault::Message { .. } | Fault::NextMessage { .. } | Fault::Stall { .. }) => (10, true),
        Action::Arm(_) => (11, true),
        Action::FailDisk(..) | Action::FreezeDisk(..) => (5, true),
        Action::SwapBack(..) => (1, false),
        Action::Up(_) => (1, false),
        Action::Hold(_) => (2, true),
        Action::Release(_) => (2, false),
        Action::Block(..) | Action::BlockClients(..) | Action::Reset(_) => (3, true),
        Action::Unblock(..) | Action::UnblockClients(..) => (3, false),
        Action::Jump(..) => (4, true),
        Action::Disk(..) | Action::FillDisk(_) | Action::SlowSyncs(..) | Action::Rot { .. } => (5, true),
        Action::LoseDisk(_) => (6, true),
        Action::Operate(_) => (7, true),
        Action::MemberDown(_) | Action::MemberHold(_) | Action::MemberReset(_) => (8, true),
        Action::MemberUp(_) | Action::MemberRelease(_) => (8, false),
        Action::StartCopy(_) => (9, true),
        Action::EndCopies => (9, false),
        Action::Aim(..)
        | Action::CopyDisks(_)
        | Action::Try(..)
        | Action::Begin(_)
        | Action::EndFailure(_) => return None,
    })
}
