//! Decides which reads of a partition are verified before their records are sent.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

/// One read in this many verifies the checksum of its first batch. A consumer that gets a bad checksum keeps
/// fetching the same batch, so sampling detects the corruption before the next scrub.
const CHECKSUM_SAMPLE_INTERVAL: u32 = 50;
/// The number of reads that check every byte after a send has hit a read error. It is limited because they
/// read the data twice.
const VERIFIED_READS: u32 = 1_000;

#[derive(Default)]
pub(super) struct ReadChecks {
    reads: AtomicU32,
    verified_reads_left: AtomicU32,
}

impl ReadChecks {
    /// Counts a read, and returns whether its first checksum must be verified.
    pub(super) fn next_is_sampled(&self) -> bool {
        self.reads.fetch_add(1, Relaxed).wrapping_add(1).is_multiple_of(CHECKSUM_SAMPLE_INTERVAL)
    }

    /// Counts a read, and returns whether it must check that every byte is readable.
    pub(super) fn next_is_verified(&self) -> bool {
        self.verified_reads_left.fetch_update(Relaxed, Relaxed, |left| left.checked_sub(1)).is_ok()
    }

    /// Records that the disk has failed a read.
    pub(super) fn read_failed(&self) {
        self.verified_reads_left.store(VERIFIED_READS, Relaxed);
    }
}
