//! Keeps a replaced leader of an ordered queue from delivering a record that its successor has passed.
//!
//! A successor's load makes the share coordinator refuse the former leader's writes. So a stored write proves that there was no
//! successor when it began, and gives its leader a lease from then on. A successor waits until that lease is over. A leader
//! without a lease sends acquired records only after another write.

use std::time::Duration;

use ottla_core::{planted, types::Mono};

const LEASE: Duration = Duration::from_millis(200);
/// How long a new leader waits after it has read the state. The margin covers clocks that run at different rates.
pub(super) const SUCCESSOR_WAIT: Duration = Duration::from_millis(220);

#[derive(Default)]
pub(super) struct Lease {
    until: Mono,
}

impl Lease {
    /// Notes that a write which began at this time is stored.
    pub(super) fn renew(&mut self, began: Mono) {
        self.until = began + LEASE;
    }

    pub(super) fn is_held(&self, now: Mono) -> bool {
        planted!("share/order-ignores-successor", return true;);
        now < self.until
    }
}
