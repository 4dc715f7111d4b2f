//! Decides which reads of a partition verify their checksums before the records are sent.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

/// The number of reads that are all verified after a send has hit a read error. It is limited because they read
/// the data twice.
const VERIFIED_READS: u32 = 1_000;

/// From this size on, reading the header of each batch is a large part of what a fetch costs.
pub(super) const LONG_BYTES: u64 = 64 * 1024;

/// Why a read's checksums do or do not need verification.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Checksums {
    /// The records may come from the disk, and many clients do not verify them.
    Unverified,
    /// They were verified on arrival a moment ago, and are still in memory.
    JustVerified,
    /// The same, for a long range without markers or gaps. Its batch headers are not read either.
    JustAppended,
    /// The reader is a follower or this broker, and verifies them itself.
    LeftToReader,
}

#[derive(Default)]
pub(super) struct ReadChecks {
    verified_reads_left: AtomicU32,
}

impl ReadChecks {
    /// Counts a read, and returns whether it must read and verify every batch.
    pub(super) fn must_verify(&self, checksums: Checksums) -> bool {
        checksums == Checksums::Unverified
            || self.verified_reads_left.try_update(Relaxed, Relaxed, |left| left.checked_sub(1)).is_ok()
    }

    /// Records that the disk has failed a read.
    pub(super) fn read_failed(&self) {
        self.verified_reads_left.store(VERIFIED_READS, Relaxed);
    }
}
