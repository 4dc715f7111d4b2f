//! The ended transactions whose markers are not committed yet. They still hold back the last stable offset.

use crate::types::Offset;

#[derive(Default)]
pub(super) struct UnreplicatedTransactions(Vec<Transaction>);

struct Transaction {
    first: Offset,
    marker: Offset,
}

impl UnreplicatedTransactions {
    pub(super) fn add(&mut self, first: Offset, marker: Offset) {
        self.0.push(Transaction { first, marker });
    }

    /// The first offset of the oldest transaction whose marker is not below `high_watermark`.
    pub(super) fn first(&self, high_watermark: Offset) -> Option<Offset> {
        self.0.iter().filter(|ended| ended.marker >= high_watermark).map(|ended| ended.first).min()
    }

    /// Forgets the transactions whose markers are below `high_watermark`.
    pub(super) fn advance(&mut self, high_watermark: Offset) {
        self.0.retain(|ended| ended.marker >= high_watermark);
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }
}
