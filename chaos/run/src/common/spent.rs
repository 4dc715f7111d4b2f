//! The real time that a run takes, by activity.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// Real time by activity. It differs from run to run.
#[derive(Clone, Copy, Debug, Default)]
pub struct Spent {
    /// The whole run.
    pub total: Duration,
    /// Checking the invariants.
    pub invariants: Duration,
    /// Recovering crash images.
    pub images: Duration,
    /// Reading everything back at the end, and checking it.
    pub checking: Duration,
}

/// Always equal, so that two runs compare as equal regardless of the time that they took.
impl PartialEq for Spent {
    fn eq(&self, _: &Spent) -> bool {
        true
    }
}

impl Eq for Spent {}

impl std::ops::AddAssign for Spent {
    fn add_assign(&mut self, other: Spent) {
        self.total += other.total;
        self.invariants += other.invariants;
        self.images += other.images;
        self.checking += other.checking;
    }
}

impl std::fmt::Display for Spent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let share =
            |part: Duration| 100.0 * part.as_secs_f64() / self.total.as_secs_f64().max(f64::MIN_POSITIVE);
        let (invariants, images, checking) =
            (share(self.invariants), share(self.images), share(self.checking));
        let rest = 100.0 - invariants - images - checking;
        write!(
            f,
            "of the time, {rest:.0} % went to nodes, clients and their world, {invariants:.0} % to invariants, {images:.0} % to \
             images of disks, {checking:.0} % to reading back and checking"
        )
    }
}

/// Reads the machine's monotonic clock instead of the simulated one.
pub(crate) fn now() -> Duration {
    let now = clock_gettime(ClockId::Monotonic);
    Duration::new(now.tv_sec as u64, now.tv_nsec as u32)
}
