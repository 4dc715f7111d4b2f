//! Begins the harms, and tells the nodes' supervisors of them.

use ottla_sim::{Crash, World, disk::DiskFaults};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::history::Harm;

const ALWAYS: u64 = 1_000_000;

/// What a supervisor acts on. Those with a number concern that incarnation of the process.
pub(crate) enum Event {
    Start,
    /// A clean stop, unless it is a crash.
    Stop(Option<Crash>),
    Stopped(u64),
    Refused(u64, String),
    Struck(Harm),
}

pub(crate) fn channels(nodes: usize) -> (Vec<UnboundedSender<Event>>, Vec<UnboundedReceiver<Event>>) {
    (0..nodes).map(|_| unbounded_channel()).unzip()
}

/// A disk without long syncs, so that a slow response is the broker's doing.
pub(crate) fn working_disk() -> DiskFaults {
    DiskFaults { sync_hangs: 0, ..DiskFaults::default() }
}

pub(crate) fn set_isolated(world: &World, host: &str, is_isolated: bool) {
    for other in world.nodes().iter().filter(|other| other.starts_with('b') && *other != host) {
        world.block(host, other, is_isolated);
        world.block(other, host, is_isolated);
    }
}

/// Takes effect before the node's next step.
pub(crate) fn begin_harm(world: &World, host: &str, harm: Harm) {
    let faults = match harm {
        Harm::Process | Harm::Power => return world.freeze(host),
        Harm::Pause => return world.hold(host),
        Harm::Isolate => return set_isolated(world, host, true),
        Harm::FailedCall => DiskFaults { fails_at: 1, ..working_disk() },
        Harm::FailedSync => DiskFaults { sync_fails: ALWAYS, ..working_disk() },
        Harm::FullDisk => DiskFaults { capacity_bytes: 0, ..working_disk() },
        Harm::SpaceTaken => DiskFaults { room_taken: ALWAYS, ..working_disk() },
    };
    world.set_disk_faults(host, faults);
}
