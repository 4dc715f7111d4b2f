//! The kinds of node crash, and counters for injected faults and their effects.

/// How a node goes down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Crash {
    /// The process ends: the kernel keeps the page cache and resets connections.
    Process,
    /// The node loses power: unsynced data may be lost or torn, and peers are not notified.
    Power,
}

/// Counts of the faults in a run, and of their effects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Processes that crashed.
    pub process_crashes: u64,
    /// Nodes that lost power.
    pub power_losses: u64,
    /// Files in which only some of the unsynced data survived.
    pub torn_files: u64,
    /// Directory entries that were lost.
    pub lost_entries: u64,
    /// Syncs that failed.
    pub failed_syncs: u64,
    /// Reads and writes that failed.
    pub failed_operations: u64,
    /// Links that were blocked, and connections that were reset.
    pub network_faults: u64,
    /// Nodes that were paused.
    pub pauses: u64,
    /// Clocks that jumped.
    pub clock_jumps: u64,
    /// Nodes that lost their disks.
    pub disk_losses: u64,
}

impl std::ops::AddAssign for Counts {
    fn add_assign(&mut self, other: Counts) {
        self.process_crashes += other.process_crashes;
        self.power_losses += other.power_losses;
        self.torn_files += other.torn_files;
        self.lost_entries += other.lost_entries;
        self.failed_syncs += other.failed_syncs;
        self.failed_operations += other.failed_operations;
        self.network_faults += other.network_faults;
        self.pauses += other.pauses;
        self.clock_jumps += other.clock_jumps;
        self.disk_losses += other.disk_losses;
    }
}
