//! Reads uploaded segments: their indexes, their batches and the producers at their ends.

use std::ops::ControlFlow;

use bytes::Bytes;
use ottla_core::{
    env::Env,
    log::producer_state::ProducerState,
    record::batch::batches,
    remote::{
        Block, Entry, Manifest, SegmentIndex,
        envelope::Damage,
        keys::{self, DataKind},
    },
    types::{Offset, PartitionId},
};

use super::{Bucket, BucketError};

/// The blocks that a scan reads with one request.
pub(crate) const SCANNED_BLOCKS: usize = 8;

impl<E: Env> Bucket<E> {
    /// An entry's index.
    pub(crate) async fn index(
        &self,
        partition: PartitionId,
        entry: &Entry,
    ) -> Result<SegmentIndex, BucketError> {
        let key = keys::data(partition, DataKind::Index, entry.index);
        self.get_verified(&key, |object| SegmentIndex::decode(entry, object)).await
    }

    /// Reads consecutive blocks of an entry with one request, and verifies them.
    pub(crate) async fn blocks(
        &self,
        partition: PartitionId,
        entry: &Entry,
        blocks: &[Block],
    ) -> Result<Bytes, BucketError> {
        let (Some(first), Some(last)) = (blocks.first(), blocks.last()) else { return Ok(Bytes::new()) };
        let key = keys::data(partition, DataKind::Log, entry.log);
        for _ in 0..2 {
            let bytes = self.get_range(&key, first.position..last.range().end).await?;
            let is_intact = |block: &Block| {
                block.matches(&bytes[(block.position - first.position) as usize..][..block.bytes as usize])
            };
            if blocks.iter().all(is_intact) {
                return Ok(bytes);
            }
        }
        Err(self.damaged(&key, Damage::Checksum))
    }

    /// Passes the batches of these blocks of an entry to `visit`, in order, until it breaks.
    pub(crate) async fn scan(
        &self,
        partition: PartitionId,
        entry: &Entry,
        blocks: &[Block],
        visit: &mut (dyn FnMut(&[u8]) -> ControlFlow<()> + Send),
    ) -> Result<(), BucketError> {
        for run in blocks.chunks(SCANNED_BLOCKS) {
            let bytes = self.blocks(partition, entry, run).await?;
            for (at, batch) in batches(&bytes) {
                if visit(&bytes[at..][..batch.size().unwrap_or(0)]).is_break() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// The producers after the entry that ends at `end`. There are none if the manifest has no such entry, which is so
    /// only at or below its log start.
    pub(crate) async fn producers_at(
        &self,
        manifest: &Manifest,
        end: Offset,
    ) -> Result<ProducerState, BucketError> {
        let partition = manifest.partition();
        let entry = self.resolve(partition, |pages| manifest.entry_at(end + -1, pages)).await?;
        let Some(entry) = entry.filter(|entry| entry.end == end) else { return Ok(ProducerState::default()) };
        let index = self.index(partition, &entry).await?;
        match ProducerState::restore(&index.producers) {
            Some((producers, _)) => Ok(producers),
            None => {
                Err(self.damaged(&keys::data(partition, DataKind::Index, entry.index), Damage::Malformed))
            }
        }
    }
}
