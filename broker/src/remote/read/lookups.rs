//! Lookups across both tiers: records by time, the end of the uploads, and when a record arrived.

use std::{ops::Range, sync::Arc, time::Duration};

use ottla_core::{
    env::Env,
    errors::ErrorCode,
    limits::{DECOMPRESSED_SIZE_MAX_BYTES, LOOKUP_VAIN_MAX_BYTES},
    log::lookup::{FoundRecord, search_batch},
    record::batch::batches,
    remote::{Entry, Lookup, Manifest, Pages},
    types::Offset,
};

use super::{
    Reads,
    failures::{LoadError, Target, UNREADABLE},
};
use crate::storage::{
    partition::Partition,
    time_search::{find_latest, find_timestamp},
};

/// How long a lookup waits for one block.
const BLOCK_WITHIN: Duration = Duration::from_secs(60);
/// How long a lookup waits for a new leader to take its manifest over, in steps.
const TAKEOVER_STEPS: u32 = 30;
const TAKEOVER_STEP: Duration = Duration::from_millis(100);

impl<E: Env> Reads<E> {
    /// Works like [`find_timestamp`], and begins in the object store.
    pub(crate) async fn find_timestamp(
        self: &Arc<Self>,
        partition: &Arc<Partition<E>>,
        timestamp: i64,
        vain_bytes: &mut usize,
    ) -> Result<Option<FoundRecord>, ErrorCode> {
        let mut positions = partition.positions()?;
        let mut remote = positions.log_start..positions.local_start;
        loop {
            if !remote.is_empty()
                && let Some(found) =
                    Box::pin(self.search(partition, timestamp, remote.clone(), vain_bytes)).await?
            {
                return Ok(Some(found));
            }
            let found = find_timestamp(&self.common.env, partition, timestamp, vain_bytes).await?;
            // Segments may have left the disk before they were searched.
            positions = partition.positions()?;
            remote = positions.log_start.max(remote.end)..positions.local_start;
            if remote.is_empty() {
                return Ok(found);
            }
        }
    }

    /// The first record with the largest timestamp of both tiers (KIP-734).
    pub(crate) async fn find_latest(
        self: &Arc<Self>,
        partition: &Arc<Partition<E>>,
    ) -> Result<Option<FoundRecord>, ErrorCode> {
        let local = find_latest(&self.common.env, partition).await?;
        let positions = partition.positions()?;
        let offsets = positions.log_start..positions.local_start;
        if offsets.is_empty() {
            return Ok(local);
        }
        let least = local.map_or(0, |local| local.timestamp);
        let Some(remote) = Box::pin(self.search_latest(partition, least, offsets)).await? else {
            return Ok(local);
        };
        // The local search finds nothing while its best record is still being written. An older record is no answer then.
        if local.is_none() {
            let (after, mut vain_bytes) = (remote.timestamp.saturating_add(1), LOOKUP_VAIN_MAX_BYTES);
            if Box::pin(find_timestamp(&self.common.env, partition, after, &mut vain_bytes)).await?.is_some()
            {
                return Ok(None);
            }
        }
        Ok(Some(remote))
    }

    /// Finds the first record with the largest timestamp in `offsets`, if no other record has a larger one and it is at least `least`.
    async fn search_latest(
        self: &Arc<Self>,
        partition: &Arc<Partition<E>>,
        least: i64,
        offsets: Range<Offset>,
    ) -> Result<Option<FoundRecord>, ErrorCode> {
        let from = offsets.start;
        let view = self.view_to(partition, offsets.end).await.map_err(self.failing(partition, from))?;
        if view.end < view.manifest.end() {
            // A new leader has yet to remove entries that contradict its log.
            return Err(ErrorCode::OffsetNotAvailable);
        }
        let manifest = &*view.manifest;
        let best = self
            .entry(partition, manifest, from, |pages| manifest.entry_with_max_timestamp(from, pages))
            .await?;
        let Some(best) = best.filter(|best| least <= best.max_timestamp && best.start < offsets.end) else {
            return Ok(None);
        };
        // The maximum of an entry, and of a batch, may be that of a deleted record.
        let (mut of_whole_batches, mut of_first_batch) = (best.max_timestamp, -1);
        if best.start < from {
            let later = self
                .entry(partition, manifest, from, |pages| manifest.entry_with_max_timestamp(best.end, pages));
            of_whole_batches = later.await?.map_or(-1, |later| later.max_timestamp);
            let index = self.index(partition.id(), &best).await.map_err(self.failing(partition, from))?;
            let first = index.block_at(from).ok_or(UNREADABLE)?;
            of_whole_batches =
                index.blocks[first + 1..].iter().map(|b| b.max_timestamp).fold(of_whole_batches, i64::max);
            let (mut next, end) = (from, index.block_end(first).min(offsets.end));
            while next < end {
                let bytes =
                    self.read_some(partition, next..end, index.blocks[first].bytes, BLOCK_WITHIN).await?;
                for (_, batch) in batches(&bytes) {
                    let max =
                        if batch.base_offset() < from { &mut of_first_batch } else { &mut of_whole_batches };
                    (*max, next) = (batch.max_timestamp().max(*max), batch.last_offset() + 1);
                }
            }
        }
        let mut vain_bytes = LOOKUP_VAIN_MAX_BYTES;
        if of_whole_batches.max(least) < of_first_batch
            && let Some(found) =
                self.search(partition, of_first_batch, offsets.clone(), &mut vain_bytes).await?
        {
            return Ok(Some(found));
        }
        self.search(partition, of_whole_batches.max(least), offsets, &mut vain_bytes).await
    }

    /// Finds the first record in `offsets` whose timestamp is at least `timestamp`. Only blocks that claim one are read.
    async fn search(
        self: &Arc<Self>,
        partition: &Arc<Partition<E>>,
        timestamp: i64,
        offsets: Range<Offset>,
        vain_bytes: &mut usize,
    ) -> Result<Option<FoundRecord>, ErrorCode> {
        let (mut from, mut first_bytes) = (offsets.start, Some(DECOMPRESSED_SIZE_MAX_BYTES));
        while let Some((block, max_bytes)) =
            self.block_by_time(partition, timestamp, from..offsets.end).await?
        {
            from = block.start;
            while from < block.end {
                let bytes = match self.read_some(partition, from..block.end, max_bytes, BLOCK_WITHIN).await {
                    // The records were deleted just now. The client tries again.
                    Err(ErrorCode::OffsetOutOfRange) => return Err(ErrorCode::OffsetNotAvailable),
                    bytes => bytes?,
                };
                for (at, batch) in batches(&bytes) {
                    if timestamp <= batch.max_timestamp() {
                        // In an honest log the first such batch has the record.
                        let mut own = first_bytes.take();
                        let budget = own.as_mut().unwrap_or(&mut *vain_bytes);
                        let found =
                            search_batch(&bytes[at..][..batch.size().unwrap_or(0)], timestamp, from, budget);
                        if let Some(found) = partition.searched(found)? {
                            return Ok(Some(found));
                        }
                        self.common.env.yield_now().await;
                    }
                    from = batch.last_offset() + 1;
                }
            }
        }
        Ok(None)
    }

    /// Returns what lies within `offsets` of the first block there that claims a timestamp of at least `timestamp`, and
    /// that block's size.
    async fn block_by_time(
        &self,
        partition: &Arc<Partition<E>>,
        timestamp: i64,
        offsets: Range<Offset>,
    ) -> Result<Option<(Range<Offset>, u64)>, ErrorCode> {
        let mut from = offsets.start;
        while from < offsets.end {
            let view = self.view_to(partition, offsets.end).await.map_err(self.failing(partition, from))?;
            let manifest = &*view.manifest;
            let entry = self
                .entry(partition, manifest, from, |pages| manifest.entry_by_time(timestamp, from, pages))
                .await?;
            let Some(entry) = entry.filter(|entry| entry.start < offsets.end) else { break };
            from = from.max(entry.start);
            let index = self.index(partition.id(), &entry).await.map_err(self.failing(partition, from))?;
            if let Some(number) = index.block_by_time(timestamp, from) {
                let block = from.max(index.blocks[number].start)..index.block_end(number).min(offsets.end);
                return Ok((!block.is_empty()).then_some((block, index.blocks[number].bytes)));
            }
            from = entry.end;
        }
        Ok(None)
    }

    async fn entry(
        &self,
        partition: &Partition<E>,
        manifest: &Manifest,
        from: Offset,
        mut lookup: impl FnMut(&Pages) -> Lookup<Option<Entry>> + Send,
    ) -> Result<Option<Entry>, ErrorCode> {
        let bucket = self.bucket().map_err(self.failing(partition, from))?;
        // A failure is recorded at an offset whose read needs the same page.
        let mut needed = from;
        let noting = |pages: &Pages| lookup(pages).inspect_err(|page| needed = page.start.max(from));
        let found = bucket.resolve(manifest.partition(), noting).await;
        found.map_err(self.failing(partition, needed))
    }

    fn failing<T: Into<LoadError>>(
        &self,
        partition: &Partition<E>,
        from: Offset,
    ) -> impl FnOnce(T) -> ErrorCode {
        move |error| {
            self.fail(partition, Target { from, is_stable: false }, &error.into());
            UNREADABLE
        }
    }

    /// The offset at which the next upload begins, or `None` if the topic is not tiered.
    ///
    /// # Errors
    /// The manifest cannot be read, or this broker has only just become the leader.
    pub(crate) async fn uploaded_end(
        &self,
        partition: &Arc<Partition<E>>,
    ) -> Result<Option<Offset>, ErrorCode> {
        if !partition.is_tiered() {
            return Ok(None);
        }
        for _ in 0..TAKEOVER_STEPS {
            let positions = partition.positions()?;
            match self.remote.view(partition) {
                Some(view) if view.is_own => return Ok(Some(view.end)),
                // A partition gets its manifest with its first record.
                _ if positions.log_start == positions.high_watermark => return Ok(Some(positions.log_start)),
                _ if self.remote.problem(partition).is_some() => return Err(UNREADABLE),
                _ => self.common.env.sleep(TAKEOVER_STEP).await,
            }
        }
        Err(ErrorCode::OffsetNotAvailable)
    }

    /// Works like [`Partition::arrival_of`]. For a remote record it gives a time by which that had been uploaded: that of its own
    /// segment, or of the first later one that needs no request.
    pub(crate) fn arrival_of(&self, partition: &Partition<E>, offset: i64) -> Option<i64> {
        let local = partition.arrival_of(offset);
        if partition.local_start() <= Offset(offset) {
            return local;
        }
        let Some(view) = self.remote.view(partition) else { return local };
        let mut from = Offset(offset).max(view.manifest.log_start());
        let entry = loop {
            match view.manifest.entry_at(from, &Pages::new()) {
                Ok(entry) => break entry,
                Err(page) => from = page.end,
            }
        };
        local.into_iter().chain(entry.map(|entry| entry.uploaded_at.0)).min()
    }
}
