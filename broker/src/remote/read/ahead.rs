//! Decides how much to download, and how far ahead of a reader.
//!
//! Readers are not tracked. A chunk inherits a *streak* from the chunk before it, and both sizes and read-ahead grow with that.
//! So a single read costs one block, and a catch-up read has several large downloads under way. Both shrink when claims fill
//! half of the cache, which leaves the other half to readers that are waiting.

use std::sync::Arc;

use ottla_core::{env::Env, remote::Manifest, types::Offset};

use super::{Reads, cache::Known, failures::Target, plan::Demand};
use crate::storage::partition::Partition;

/// The size of a sequential reader's downloads: 128 requests for each GiB.
const CHUNK_MAX_BYTES: u64 = 8 << 20;
/// How many chunks of that size may lie ahead of a reader.
const LARGE_CHUNKS_AHEAD: u64 = 4;
/// How many chunks of any size may. Small segments have a chunk each.
const CHUNKS_AHEAD: u32 = 32;

impl<E: Env> Reads<E> {
    fn chunk_max_bytes(&self) -> u64 {
        CHUNK_MAX_BYTES.min(self.capacity() / 16).min(self.rate().map_or(u64::MAX, |rate| rate / 4))
    }

    /// What claims have left of their half of the cache.
    fn spare_bytes(&self) -> u64 {
        let half = self.capacity() / 2;
        half.saturating_sub(self.cache.lock().claimed_bytes(self.common.env.now()))
    }

    /// The size that the next chunk should reach, after `streak` bytes in sequence.
    pub(super) fn chunk_bytes(&self, streak: u64, wanted: u64) -> u64 {
        streak.max(wanted).min(self.chunk_max_bytes()).min(self.spare_bytes() / 4)
    }

    /// Starts to load the missing chunks after the reader's, as far as they lie within its window and below `end`.
    pub(super) fn read_ahead(
        self: &Arc<Self>,
        partition: &Arc<Partition<E>>,
        manifest: &Manifest,
        reader: &Known,
        is_stable: bool,
        end: Offset,
    ) {
        let whole = reader.streak.saturating_mul(2).min(LARGE_CHUNKS_AHEAD * self.chunk_max_bytes());
        let mut window = whole;
        let mut from = reader.end;
        for _ in 0..CHUNKS_AHEAD {
            if window == 0 || end <= from {
                return;
            }
            let Some(next) = self.find(manifest, from, None) else {
                let target = Target { from, is_stable };
                if self.chunk_max_bytes() <= self.spare_bytes()
                    && self.fresh_failure(partition.id(), target).is_none()
                {
                    self.start(
                        partition,
                        Demand {
                            target,
                            max_bytes: 0,
                            ahead: Some(reader.key.1),
                            streak: reader.streak.saturating_add(whole - window).saturating_add(reader.bytes),
                        },
                        None,
                    );
                } else {
                    return;
                }
                // Only its index tells where a chunk ends, unless it is a whole small segment.
                let entry =
                    self.remote.bucket().ok().and_then(|bucket| bucket.small_entry_at(manifest, from));
                let Some(entry) = entry else { return };
                (from, window) = (entry.end, window.saturating_sub(entry.bytes));
                continue;
            };
            (from, window) = (next.end, window.saturating_sub(next.bytes));
        }
    }
}
