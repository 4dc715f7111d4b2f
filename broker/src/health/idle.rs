//! Decides when to probe a disk that gets no records. Its failure would otherwise show only at the next write.

/// The number of seconds without records after which a disk is probed, and between two probes.
const PROBE_INTERVAL_S: u32 = 30;

/// For how long one log directory has had neither records nor a probe.
#[derive(Clone, Default)]
pub(super) struct Idleness {
    activity: u64,
    seconds: u32,
}

impl Idleness {
    /// Counts one second, and returns whether a probe is due. `activity` changes with each append.
    pub(super) fn end_second(&mut self, activity: u64) -> bool {
        let is_idle = std::mem::replace(&mut self.activity, activity) == activity;
        ottla_core::planted!("health/skips-idle-disks", return false;);
        self.seconds = if is_idle { self.seconds + 1 } else { 0 };
        is_idle && self.seconds.is_multiple_of(PROBE_INTERVAL_S)
    }
}
