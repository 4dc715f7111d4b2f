//! How a new leader takes a partition's manifest over, and makes it continue with its own log.

use std::ops::{ControlFlow, Range};

use ottla_core::{
    env::Env,
    log::{aborted::Aborted, leader_epochs::LeaderEpochs},
    record::{BatchView, marker::Marker, retain::Gap},
    remote::{
        Entry, Fence, IndexBuilder, Manifest, ReplicaLog, Segment,
        envelope::Damage,
        keys::{self, DataKind},
    },
    types::{Offset, PartitionId},
};

use super::{Bucket, BucketError};

/// The most offsets of one empty batch.
const EMPTY_BATCH_OFFSETS: i64 = 1 << 30;

/// The result of a takeover.
pub(crate) struct Takeover {
    /// The committed manifest. If its log start is above the leader's, the leader's must rise to it.
    pub(crate) manifest: Manifest,
    /// The uploaded offsets that the leader's log does not have, and that were removed.
    pub(crate) removed: Option<Range<Offset>>,
    /// The offsets of the leader's log that are in neither tier any more.
    pub(crate) lost: Option<Range<Offset>>,
}

impl<E: Env> Bucket<E> {
    /// Reconciles the partition's newest manifest, `found`, with the leader's log, and commits it under `fence`. Afterwards no
    /// earlier commit can take effect, so a leader also calls this after a commit has failed.
    pub(crate) async fn take_over(
        &self,
        partition: PartitionId,
        topic: &str,
        fence: Fence,
        log: &ReplicaLog<'_>,
        found: Option<Manifest>,
    ) -> Result<Takeover, BucketError> {
        let found = match found {
            Some(found) => found,
            None if log.local_start <= log.log_start => Manifest::new(partition, topic, fence, log.log_start),
            None => {
                let folder = keys::manifest_folder(partition);
                return Err(BucketError::missing_manifest(&self.url, &folder, log.local_start));
            }
        };
        self.reconcile(&found, fence, log).await
    }

    async fn reconcile(
        &self,
        found: &Manifest,
        fence: Fence,
        log: &ReplicaLog<'_>,
    ) -> Result<Takeover, BucketError> {
        let (partition, now) = (found.partition(), self.env.wall());
        let Some(fenced) = found.with_fence(fence) else {
            return Err(BucketError::fenced(
                &self.url,
                &keys::manifest_folder(partition),
                fence,
                found.fence(),
            ));
        };
        let lacks_epochs = log.log_start < log.local_start && log.epochs.epoch_at(log.log_start).is_none();
        if lacks_epochs && found.agreed_end(log).is_none() {
            return Err(BucketError::corrupt_log(&"it lacks the leader epochs of its uploaded records"));
        }
        let plan = found.reconcile(fence.generation, log);
        if let Some(lost) = &plan.lost {
            // These records were in a committed manifest. Unless a later leader has removed them, this one is out of date.
            let epoch = log.epochs.epoch_at(lost.end + -1).unwrap_or_default();
            if found.truncated_by() <= Some(Fence { epoch, ..fence }) {
                return Err(BucketError::outdated_manifest(
                    &self.url,
                    &keys::manifest_folder(partition),
                    lost,
                ));
            }
        }
        let mut cut = self.cut(&fenced, plan.cut, plan.log_start < plan.cut).await?;
        if cut.uploaded_end() != found.uploaded_end() || plan.log_start < found.log_start() {
            self.supersede(found, &mut cut).await?;
        }
        let mut next =
            self.resolve(partition, |pages| cut.with_log_start(plan.log_start, now, pages)).await?;
        if next.end() < log.local_start {
            let gap = self.upload_gap(&next, log.local_start, log.epochs).await?;
            next = next.with_segment(&gap).expect("the gap begins at the manifest's end");
        }
        next.annotations.is_adopted = false;
        let from = plan.cut.max(found.log_start()).max(log.log_start);
        let removed = (from < found.end()).then_some(from..found.end());
        Ok(Takeover { manifest: self.commit(next).await?, removed, lost: plan.lost })
    }

    /// Stores a copy of a committed manifest for a restore, and notes it in its successor.
    pub(crate) async fn supersede(&self, old: &Manifest, next: &mut Manifest) -> Result<(), BucketError> {
        let copy = self.new_id(next.fence());
        self.create(&keys::data(old.partition(), DataKind::Superseded, copy), vec![old.encode()]).await?;
        next.note_superseded(copy, self.env.wall());
        Ok(())
    }

    /// Returns the manifest, not yet committed, without the records from `end` on. An entry that straddles `end` is
    /// clipped if `clips`, and dropped otherwise.
    pub(crate) async fn cut(
        &self,
        manifest: &Manifest,
        end: Offset,
        clips: bool,
    ) -> Result<Manifest, BucketError> {
        let partition = manifest.partition();
        let next = self.resolve(partition, |pages| manifest.truncated(end, pages)).await?;
        let straddling = self.resolve(partition, |pages| manifest.entry_at(end, pages)).await?;
        let Some(entry) = straddling.filter(|entry| clips && entry.start < end) else { return Ok(next) };
        let Some(clipped) = self.clip(manifest, &entry, end).await? else { return Ok(next) };
        // If the clipped segment ends at or below the log start, it is unreadable.
        Ok(next.with_segment(&clipped).unwrap_or(next))
    }

    /// Stores a new index for the batches of `entry` that end at or before `end`, so that readers need not know that its
    /// `.log` holds more. Returns `None` if there are none.
    async fn clip(
        &self,
        manifest: &Manifest,
        entry: &Entry,
        end: Offset,
    ) -> Result<Option<Segment>, BucketError> {
        let partition = manifest.partition();
        let whole = self.index(partition, entry).await?;
        let mut producers = self.producers_at(manifest, entry.start).await?;
        let (mut builder, mut is_empty) = (IndexBuilder::new(self.block_bytes()), true);
        let mut is_intact = true;
        let mut visit = |bytes: &[u8]| {
            let Some(batch) = BatchView::new(bytes).filter(|batch| batch.last_offset() < end) else {
                return ControlFlow::Break(());
            };
            producers.note(&batch);
            (is_empty, is_intact) = (false, builder.push(bytes).is_ok());
            if is_intact { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        let blocks = whole.blocks.partition_point(|block| block.start < end);
        self.scan(partition, entry, &whole.blocks[..blocks], &mut visit).await?;
        if is_empty {
            return Ok(None);
        }
        let index = builder.finish(whole.aborted, producers.snapshot(&[])).ok().filter(|_| is_intact);
        let Some(index) = index else {
            return Err(self.damaged(&keys::data(partition, DataKind::Log, entry.log), Damage::Malformed));
        };
        let id = self.new_id(manifest.fence());
        let (segment, object) = Segment::new(entry.log, id, &index, entry.uploaded_at, entry.is_gap);
        let segment = segment.with_arrival(entry.arrived_at);
        self.create(&keys::data(partition, DataKind::Index, id), vec![object]).await?;
        Ok(Some(segment))
    }

    /// Uploads empty batches from the manifest's end to `end`. The outcome of the transactions that are open there is lost,
    /// so they count as aborted.
    async fn upload_gap(
        &self,
        manifest: &Manifest,
        end: Offset,
        epochs: &LeaderEpochs,
    ) -> Result<Segment, BucketError> {
        let start = manifest.end();
        let mut producers = self.producers_at(manifest, start).await?;
        let open: Vec<_> = producers.active().filter_map(|p| Some((p.open_since?, p))).collect();
        let mut aborted = Vec::new();
        for (first, producer) in open {
            aborted.push(Aborted { producer: producer.id, first, last: start, last_stable: start });
            let marker = Marker { is_committed: false, coordinator_epoch: producer.coordinator_epoch };
            let batch = marker.batch(producer.id, producer.epoch, self.env.wall());
            producers.note(&BatchView::new(&batch).expect("a marker has a header"));
        }
        let (mut batches, mut first) = (Vec::new(), start);
        while first < end {
            let Some(epoch) = epochs.epoch_at(first) else {
                return Err(BucketError::corrupt_log(&format!(
                    "it lacks the leader epoch of offset {first}"
                )));
            };
            let epoch_end = epochs.end_of(epoch, end).map_or(end, |(_, epoch_end)| epoch_end);
            let after = epoch_end.min(end).min(first + EMPTY_BATCH_OFFSETS);
            let gap = Gap {
                first,
                last: after + -1,
                epoch,
                hides_marker: false,
                hides_deletion: false,
                begins_untimed: true,
            };
            batches.extend_from_slice(&gap.filler());
            first = after;
        }
        let mut upload = self.begin_segment(manifest.partition(), manifest.fence());
        if let Err(error) = upload.push(batches.into()).await {
            upload.abort().await;
            return Err(error);
        }
        upload.finish_as(aborted, producers.snapshot(&[]), true).await
    }
}
