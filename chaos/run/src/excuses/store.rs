//! The nodes whose requests to the object store may fail.

use std::{collections::BTreeMap, time::Duration};

/// A request that began during a fault can fail this much later, and its retry can wait as long.
const RECOVERY: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(crate) struct StoreFaults {
    /// By node, or 0 for all.
    until: BTreeMap<usize, Duration>,
}

impl StoreFaults {
    pub(super) fn advance(&mut self, now: Duration) {
        self.until.retain(|_, until| now < *until);
    }

    /// Records that requests fail now: those of `node`, or those of all nodes if it is 0.
    pub(crate) fn note(&mut self, node: usize, now: Duration) {
        self.until.insert(node, now + RECOVERY);
    }

    pub(crate) fn affects(&self, node: usize) -> bool {
        self.until.contains_key(&node) || self.until.contains_key(&0)
    }

    pub(crate) fn affects_any(&self) -> bool {
        !self.until.is_empty()
    }
}
