//! Attaches a partition's uploaded history to a replica, after comparing the log, the manifest and the objects.
//!
//! A log can lack the end of that history: its disk was lost, it comes from a backup, or its topic was deleted. It can also lack
//! the beginning, when an operator takes a deletion of records back.

use std::sync::Arc;

use bytes::Bytes;
use ottla_core::record::{BatchView, retain::is_filler};
use ottla_core::{
    controller::store::{Change, RaiseEpoch},
    env::Env,
    log::late_arrivals::Arrival,
    log::local_start::LocalStart,
    record::batch::batches,
    remote::Manifest,
    types::{LeaderEpoch, Offset},
};

use super::{
    Problem,
    bucket::{Bucket, BucketError, SCANNED_BLOCKS},
    manifests::replica_log,
};
use crate::{
    controller::Common,
    storage::partition::{Partition, tiering::TierState},
};

/// A replica, and a committed manifest of this cluster's generation.
pub(crate) struct History<'a, E: Env> {
    pub(super) common: &'a Common<E>,
    pub(super) bucket: &'a Bucket<E>,
    pub(super) partition: &'a Arc<Partition<E>>,
    pub(super) manifest: &'a Manifest,
}

fn changed(what: impl std::fmt::Display) -> Problem {
    Problem::new(
        format!("its log cannot take the uploaded records: {what}"),
        "if this lasts, check this broker's disk",
    )
}

impl<E: Env> History<'_, E> {
    /// The offset from which an operator has had a link's records deleted since they were uploaded.
    pub(super) fn resync_offset(&self) -> Option<Offset> {
        let image = self.common.channel.quorum.image();
        let resync = image
            .links()
            .topic(self.partition.topic.as_str(), self.partition.topic_id)?
            .resync(self.partition.index)?;
        (resync.truncates_before > Some(self.manifest.fence().epoch)).then_some(resync.offset)
    }

    /// Returns the offset up to which the store continues `log`. There is none if the log has all of the records, or has others,
    /// or if objects are missing that would replace its segments.
    pub(crate) async fn continuation(&self, log: &TierState) -> Result<Option<Offset>, BucketError> {
        let manifest = self.manifest;
        let mut end = manifest.end();
        if let Some(offset) = self.resync_offset().filter(|offset| *offset < end) {
            let kept = self.bucket.entries(manifest, manifest.log_start()..offset).await?;
            end = kept.iter().map(|entry| entry.end).rfind(|end| *end <= offset).unwrap_or_default();
        }
        let is_prefix = log.log_end <= log.log_start.max(manifest.log_start())
            || manifest.agreed_end(&replica_log(log)) == Some(log.log_end);
        // Without tiering, a manifest that has no records was switched off, and says nothing about deletions.
        if end <= log.log_end
            || !is_prefix
            || !self.partition.is_tiered() && manifest.segments() == 0 && log.log_start < log.log_end
        {
            return Ok(None);
        }
        if log.local_start == log.log_end {
            return Ok(Some(end));
        }
        let needed_end = if self.partition.is_tiered() { log.log_end } else { end };
        let verified = async {
            self.bucket.verify(manifest, log.local_start.max(manifest.log_start())..needed_end).await?;
            self.has_last_batch_of(log).await
        };
        match verified.await {
            Err(error) if error.is_loss() => Ok(None),
            is_same => Ok(is_same?.then_some(end)),
        }
    }

    /// Whether the log's last batch is the uploaded one. Old metadata may have used its leader epoch for other records.
    async fn has_last_batch_of(&self, log: &TierState) -> Result<bool, BucketError> {
        let id = self.partition.id();
        let last = log.log_end + -1;
        let entry =
            self.bucket.entries(self.manifest, last.max(self.manifest.log_start())..log.log_end).await?.pop();
        let Some(entry) = entry else { return Ok(true) };
        let index = self.bucket.index(id, &entry).await?;
        let block = index.block_at(last).unwrap_or(0);
        let uploaded = self.bucket.blocks(id, &entry, &index.blocks[block..=block]).await?;
        let local = self.local_batch(last, log).await;
        let theirs = batches(&uploaded).map(|(_, batch)| batch).find(|batch| batch.last_offset() >= last);
        let Some((ours, theirs)) = BatchView::new(&local).zip(theirs) else { return Ok(false) };
        // Compaction and trimming change a batch's records, but not where it comes from.
        let origin = |batch: &BatchView<'_>| {
            (batch.base_offset(), batch.last_offset(), batch.producer_id(), batch.base_sequence())
        };
        Ok(ours.crc() == theirs.crc()
            || (self.is_compacted() || ours.is_sparse() || theirs.is_sparse())
                && (is_filler(&ours) || is_filler(&theirs) || origin(&ours) == origin(&theirs)))
    }

    fn is_compacted(&self) -> bool {
        self.partition.config().is_some_and(|config| config.compact)
    }

    /// The batch that has `offset`, or nothing. A failed read reports itself.
    async fn local_batch(&self, offset: Offset, log: &TierState) -> Bytes {
        self.partition.load(offset, 1).await;
        let mut found = None;
        self.partition
            .read_some(offset, log.log_end, 1, |batch| _ = found.get_or_insert_with(|| batch.clone()))
            .ok();
        found.unwrap_or_default()
    }

    /// Asks the controller for a leader epoch after both `current` and the manifest's.
    pub(crate) async fn raise_epoch(&self, current: LeaderEpoch) -> Result<(), String> {
        let raise = RaiseEpoch {
            topic_id: self.partition.topic_id.0.to_vec(),
            index: self.partition.index.0,
            current: current.0,
            used: current.max(self.manifest.fence().epoch).0,
        };
        self.common.channel.change_store(&Change { raise_epoch: Some(raise), ..Change::default() }).await
    }

    /// Extends a log that has no leader to its [`History::continuation`].
    pub(crate) async fn catch_up(&self, log: &TierState, end: Offset) -> Result<(), Problem> {
        let Partition { topic, index, .. } = &**self.partition;
        if self.partition.is_tiered() {
            self.restart(log.epoch, Offset(0), end).await?
        } else {
            self.download(log, end).await?
        }
        tracing::warn!(
            "{topic}-{index} ended at offset {}, and continues at {end}, after its uploaded records",
            log.log_end
        );
        Ok(())
    }

    pub(crate) fn is_sole_replica(&self) -> bool {
        let image = self.common.replicas.image();
        image.partition(self.partition.topic_id, self.partition.index).is_some_and(|p| p.replicas.len() == 1)
    }

    /// Reports that the replica has been put back to an earlier state, in which it ends at `log_end`.
    pub(crate) fn report_outdated(&self, log_end: Offset) {
        let Partition { topic, index, .. } = &**self.partition;
        let cause = format!(
            "{topic}-{index} ended at offset {log_end} on broker {}, as in an old copy of its disk, and continues from the object \
             store. Any records from offset {} on are lost, and transactions may be incomplete",
            self.common.channel.node,
            self.manifest.end()
        );
        self.partition.report_loss("replica-outdated", &cause);
    }

    /// Empties a tiered log, and has it continue at `end`, the end of an entry.
    pub(crate) async fn restart(
        &self,
        epoch: LeaderEpoch,
        log_start: Offset,
        end: Offset,
    ) -> Result<(), Problem> {
        let start = self.local_start(log_start, end).await?;
        self.common.replicas.restart_from(self.partition, epoch, start).await.map_err(changed)?;
        let Partition { topic, index, .. } = &**self.partition;
        tracing::info!(
            "{topic}-{index} restarts at offset {end}: the earlier records are in the object store"
        );
        self.common.env.remark(format_args!("{topic}-{index}: restarts at offset {end}, from its manifest"));
        Ok(())
    }

    async fn local_start(&self, log_start: Offset, offset: Offset) -> Result<LocalStart, Problem> {
        let producers = self.bucket.producers_at(self.manifest, offset).await?.snapshot(&[]);
        LocalStart::new(log_start.max(self.manifest.log_start()), offset, self.manifest.epochs(), &producers)
            .ok_or_else(|| changed("the manifest ends before the log start offset"))
    }

    /// Copies the records of a topic without tiering back to the disk.
    async fn download(&self, log: &TierState, end: Offset) -> Result<(), Problem> {
        let History { common, bucket, partition, manifest } = *self;
        let mut start = log.log_start.max(manifest.log_start());
        let listing = bucket.listing(partition.id()).await?;
        if let Some((after, key)) = bucket
            .entries(manifest, start..end)
            .await?
            .iter()
            .rev()
            .find_map(|entry| Some((entry.end, listing.missing(entry)?)))
        {
            start = after;
            partition.report_loss("uploads-discarded", &format!("{}-{} comes back from the object store only from offset {start} on, because {key} is missing", partition.topic, partition.index));
        }
        if end.0 < manifest.annotations.compacted_to && self.is_compacted() && !partition.follows_link() {
            let cause = format!(
                "{}-{} may lack keys: its uploads were compacted in favour of records from offset {end} on",
                partition.topic, partition.index
            );
            partition.report_loss("uploads-discarded", &cause);
        }
        if !manifest.annotations.is_adopted {
            // After a crash, the next leader must not take a part of the records for all of them.
            let mut marked = manifest.clone();
            marked.annotations.is_adopted = true;
            bucket.commit(marked).await?;
        }
        // A log that ends within the compacted part could keep a key whose tombstone is gone.
        let mut must_reset = log.log_end <= start || log.log_end.0 < manifest.annotations.compacted_to;
        let from = if must_reset { start } else { log.log_end };
        partition.manifest_check().set_behind(true);
        for entry in bucket.entries(manifest, from..end).await? {
            let index = bucket.index(partition.id(), &entry).await?;
            for blocks in index.blocks[index.block_at(from).unwrap_or(0)..].chunks(SCANNED_BLOCKS) {
                let records = bucket.blocks(partition.id(), &entry, blocks).await?;
                let Some((at, base)) = batches(&records)
                    .find(|(_, batch)| batch.last_offset() >= from)
                    .map(|(at, batch)| (at, batch.base_offset()))
                else {
                    continue;
                };
                if std::mem::take(&mut must_reset) {
                    common.replicas.truncate(partition, log.epoch, base, true).await.map_err(changed)?;
                }
                let reached = partition
                    .as_follower()
                    .append_fetched(
                        log.epoch,
                        &records.slice(at..),
                        entry.arrived_at.map(Arrival::at),
                        end,
                        common.env.wall(),
                    )
                    .map_err(changed)?;
                partition.wait_until_persisted(reached).await.map_err(changed)?;
            }
        }
        if must_reset {
            common.replicas.truncate(partition, log.epoch, end, true).await.map_err(changed)?;
        }
        if partition.ends().map_err(changed)?.0 < end {
            return Err(changed("a batch was not appended"));
        }
        partition.as_follower().follow_log_start(start);
        partition.manifest_check().note_downloaded();
        partition.manifest_check().set_behind(false);
        Ok(())
    }

    /// Lowers the log start to the manifest's, if an operator has attached those records.
    pub(super) async fn lower_log_start(&self, log: TierState) -> Result<(), Problem> {
        let manifest = self.manifest;
        let start = manifest.log_start().max(log.leader_start.unwrap_or_default());
        if !self.partition.is_tiered()
            || log.log_start <= start
            || log.log_start.0 > manifest.annotations.attached_below
        {
            return Ok(());
        }
        // Only the end of an entry has a producer snapshot.
        let last = self.bucket.entries(manifest, log.local_start + -1..log.local_start).await?.pop();
        let agreed_end = manifest.agreed_end(&replica_log(&log)).unwrap_or(log.log_start);
        let Some(last) = last.filter(|last| last.end <= agreed_end) else { return Ok(()) };
        self.bucket.verify(manifest, log.local_start..last.end).await?;
        let local_start = self.local_start(start, last.end).await?;
        if !self.common.replicas.lower_log_start(self.partition, local_start, log).await {
            return Err(changed("it has changed meanwhile"));
        }
        tracing::info!(
            "{}-{} starts at offset {start} again, in the object store",
            self.partition.topic,
            self.partition.index
        );
        Ok(())
    }

    /// Whether the log has another batch than the manifest's last, in the same leader epoch.
    pub(super) async fn has_other_last_batch(&self, log: &TierState) -> bool {
        let end = self.manifest.end();
        let is_comparable = log.local_start < end
            && self.manifest.agreed_end(&replica_log(log)) == Some(end)
            && !self.is_compacted();
        let Some(uploaded) = self.manifest.annotations.last_batch_crc.filter(|_| is_comparable) else {
            return false;
        };
        let local = self.local_batch(end + -1, log).await;
        BatchView::new(&local).is_some_and(|batch| !batch.is_sparse() && batch.crc() != uploaded)
    }
}
