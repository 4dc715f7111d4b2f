//! Summarizes the records in a range from its batch headers.

use std::ops::Range;

use crate::types::Offset;

/// A consumer's range ends after this many runs of empty batches, because each run costs a separate read.
pub(super) const RUNS_MAX: usize = 256;

/// A batch's position and the properties read from its header.
#[derive(Clone, Copy)]
pub(super) struct BatchSummary {
    pub(super) position: u64,
    pub(super) size: u64,
    pub(super) base_offset: Offset,
    pub(super) last_offset: Offset,
    pub(super) is_empty: bool,
    pub(super) is_control: bool,
    /// Whether some of the batch's offsets have no record.
    pub(super) is_sparse: bool,
}

/// A summary of the whole batches in a range.
#[derive(Clone, Default)]
pub(super) struct Contents {
    pub(super) first: Option<BatchSummary>,
    pub(super) last: Option<BatchSummary>,
    /// Whether any batch after the first has data records.
    pub(super) has_later_records: bool,
    /// The positions of runs of empty batches, each without its last batch.
    pub(super) runs: Vec<Range<u64>>,
    pub(super) omits_runs: bool,
}

impl Contents {
    pub(super) fn add(&mut self, batch: BatchSummary) {
        if RUNS_MAX < self.runs.len() {
            return;
        }
        let Some(last) = self.last.replace(batch) else { return self.first = Some(batch) };
        self.has_later_records |= !batch.is_empty && !batch.is_control;
        if last.is_empty && batch.is_empty {
            match self.runs.last_mut().filter(|run| run.end == last.position) {
                Some(run) => run.end = batch.position,
                None => self.runs.push(last.position..batch.position),
            }
        }
    }
}
