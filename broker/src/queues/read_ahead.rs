//! The batches that one acquisition leaves for the next.

use std::ops::{Range, RangeInclusive};

use bytes::Bytes;
use ottla_core::{record::BatchView, share::partition::Contents, types::Offset};

/// A batch whose header was read.
pub(super) struct Found {
    /// The index of its read, and its place in that.
    pub(super) read: usize,
    pub(super) place: Range<u64>,
    pub(super) first: Offset,
    pub(super) last: Offset,
    pub(super) crc: u32,
    pub(super) contents: Contents,
    pub(super) is_control: bool,
    pub(super) is_sparse: bool,
}

impl Found {
    pub(super) fn new(read: usize, place: Range<u64>, view: &BatchView<'_>, contents: Contents) -> Found {
        Found {
            read,
            place,
            first: view.base_offset(),
            last: view.last_offset(),
            crc: view.crc(),
            contents,
            is_control: view.is_control(),
            is_sparse: view.is_sparse(),
        }
    }
}

/// One read in memory, with at least one batch. Committed batches stay valid within a queue's leader epoch.
pub(super) struct ReadAhead {
    pub(super) bytes: Bytes,
    pub(super) found: Vec<Found>,
    pub(super) is_stable: bool,
}

impl ReadAhead {
    pub(super) fn offsets(&self) -> RangeInclusive<Offset> {
        self.found[0].first..=self.found[self.found.len() - 1].last
    }
}
