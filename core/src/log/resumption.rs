//! Where a replica has resumed following. The leader may have compacted transaction markers away meanwhile.

use crate::types::Offset;

/// After this many truncations for missing markers, a follower refetches its whole log.
const MARKER_TRUNCATIONS_MAX: u32 = 16;

pub(super) struct Resumption {
    /// The log end offset when the log was opened or resumed following. Truncation lowers it.
    end: Offset,
    /// The number of truncations for a possibly missing marker since then.
    marker_truncations: u32,
}

impl Resumption {
    pub(super) fn at(end: Offset) -> Resumption {
        Resumption { end, marker_truncations: 0 }
    }

    /// Whether the log had this offset before the interruption.
    pub(super) fn is_after(&self, offset: Offset) -> bool {
        offset < self.end
    }

    pub(super) fn truncate(&mut self, end: Offset) {
        self.end = self.end.min(end);
    }

    /// Returns where to truncate for the transaction that begins at `first`. When transactions overlap, each
    /// truncation reopens an earlier one. So after some rounds, the whole log is fetched again.
    pub(super) fn next_truncation(&mut self, first: Offset, log_start: Offset) -> Offset {
        self.marker_truncations += 1;
        if self.marker_truncations <= MARKER_TRUNCATIONS_MAX { first } else { first.min(log_start) }
    }
}
