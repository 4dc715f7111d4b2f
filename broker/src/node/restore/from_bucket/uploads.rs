//! What a bucket has of one partition, and how much of that belongs to a restore point.

use std::ops::ControlFlow;

use ottla_core::{
    env::Env,
    planted,
    record::{BatchView, marker::Marker},
    remote::{Entry, Fence, Manifest, ObjectId},
    types::{LeaderEpoch, Offset, PartitionId, Timestamp},
};

use crate::{
    backup::point::{Name, PartitionPosition},
    remote::bucket::{Bucket, BucketError, BucketErrorKind},
};

/// A partition's uploaded records.
#[derive(Default)]
pub(super) struct Uploads {
    /// The newest manifest.
    pub(super) newest: Option<Manifest>,
    /// The manifest to restore from: the newest, or a copy from before a truncation or an earlier restore.
    pub(super) manifest: Option<Manifest>,
    /// The highest epoch of a leader that has written any of them.
    pub(super) last_epoch: LeaderEpoch,
    /// The entries of `manifest` whose objects exist, including those below its log start.
    pub(super) entries: Vec<Entry>,
    /// Its other entries.
    pub(super) missing: Vec<Entry>,
    /// What the other manifests have, if the partition is compacted.
    alternatives: Vec<Uploads>,
}

/// How far a partition may continue beyond a restore point.
pub(super) struct Limits {
    /// No record at or after this offset is restored.
    pub(super) end: Offset,
    /// From this offset on, the first batch with a later timestamp ends the partition.
    pub(super) until: Option<(Offset, Timestamp)>,
}

impl Uploads {
    /// Loads the manifest that has most of `position`, which is from `point`. If the restore `goes_back`, it prefers
    /// the one that was in use then.
    pub(super) async fn load<E: Env>(
        bucket: &Bucket<E>,
        partition: PartitionId,
        point: Name,
        position: &PartitionPosition,
        goes_back: bool,
    ) -> Result<Uploads, BucketError> {
        let Some(newest) = bucket.manifest(partition).await? else { return Ok(Uploads::default()) };
        let listing = bucket.listing(partition).await?;
        // What the point's leader or an earlier one has truncated is no part of the point.
        let generation = point.generation;
        let leader = Fence { generation, epoch: LeaderEpoch(position.leader_epoch) };
        let since: Vec<ObjectId> = newest.superseded_after(Timestamp(point.time_ms)).collect();
        let copies: Vec<ObjectId> = newest
            .superseded()
            .filter(|id| leader < id.fence || since.contains(id) || position.is_compacted)
            .collect();
        let mut candidates = vec![newest.clone()];
        for id in copies {
            let copy = match bucket.superseded(&newest, id).await {
                Err(error) if error.kind() == BucketErrorKind::Missing => continue,
                copy => copy?,
            };
            // A node that was put back from a file backup uses leader epochs again, so then only the time tells.
            if goes_back && leader <= copy.fence() && since.contains(&id) {
                candidates.insert(0, copy);
            } else if leader < id.fence || position.is_compacted {
                candidates.push(copy);
            }
        }
        let last_epoch = candidates.iter().map(|manifest| manifest.fence().epoch).max().unwrap_or_default();
        // An earlier generation's manifest was not restored into this one, and a later one's may have been cut.
        candidates.retain(|manifest| generation <= manifest.fence().generation);
        candidates.sort_by_key(|manifest| manifest.fence().generation);
        let mut best = Uploads::default();
        let mut alternatives = Vec::new();
        for manifest in candidates {
            let all =
                bucket.resolve(partition, |pages| manifest.entries(Offset(0)..manifest.end(), pages)).await?;
            let (entries, missing) = all.into_iter().partition(|entry| listing.missing(entry).is_none());
            let mut found = Uploads { manifest: Some(manifest), entries, missing, ..Uploads::default() };
            if best.manifest.is_none() || best.reach(position) < found.reach(position) {
                std::mem::swap(&mut best, &mut found);
            }
            alternatives.extend(position.is_compacted.then_some(found));
        }
        Ok(Uploads { newest: Some(newest), last_epoch, alternatives, ..best })
    }

    pub(super) fn log_start(&self) -> Offset {
        self.manifest.as_ref().map_or(Offset(0), Manifest::log_start)
    }

    /// The lowest end at which no key is missing because compaction has kept only a later record of it.
    pub(super) fn compacted_to(&self) -> Offset {
        Offset(self.manifest.as_ref().map_or(0, |manifest| manifest.annotations.compacted_to))
    }

    fn has(&self, position: &PartitionPosition) -> bool {
        self.compacted_to().0 <= position.end && position.end <= self.reach(position).0
    }

    /// Whether some manifest has the partition as it was at `position`.
    pub(super) fn covers(&self, position: &PartitionPosition) -> bool {
        self.has(position)
            || self.alternatives.iter().any(|other| other.has(position) && other.missing.is_empty())
    }

    /// Switches to a manifest from before a compaction, if `position` needs that.
    pub(super) fn select(mut self, position: &PartitionPosition) -> Uploads {
        let other = std::mem::take(&mut self.alternatives)
            .into_iter()
            .find(|other| other.manifest.is_some() && other.has(position) && other.missing.is_empty());
        match other.filter(|_| !self.has(position)) {
            Some(other) => Uploads { newest: self.newest, last_epoch: self.last_epoch, ..other },
            None => self,
        }
    }

    /// The end of the last entry whose objects exist.
    pub(super) fn end(&self) -> Offset {
        self.entries.last().map_or(Offset(0), |entry| entry.end)
    }

    /// The offset up to which the entries have the records that the leader had at `position`.
    pub(super) fn reach(&self, position: &PartitionPosition) -> Offset {
        let Some(manifest) = &self.manifest else { return Offset(0) };
        let (epoch, end) = (LeaderEpoch(position.leader_epoch), Offset(position.end));
        let before = &self.entries[..self.entries.partition_point(|entry| entry.start < end)];
        let end = before.last().map_or(Offset(0), |entry| entry.end.min(end));
        manifest.first_after_epoch(epoch, Offset(position.start)).map_or(end, |later| later.min(end))
    }

    /// The lowest offset from which there are entries without a hole up to `offset`.
    pub(super) fn contiguous_from(&self, offset: Offset) -> Offset {
        let lower =
            |start: Offset, entry: &Entry| if start <= entry.end { start.min(entry.start) } else { start };
        self.entries.iter().rev().fold(offset, lower)
    }

    /// Reads the batches from `from` on, and returns where the partition ends, and whether that is at a commit marker. A
    /// transaction that commits after the restore point may have records that another partition has not uploaded.
    pub(super) async fn extend<E: Env>(
        &self,
        bucket: &Bucket<E>,
        partition: PartitionId,
        from: Offset,
        limits: &Limits,
    ) -> Result<(Offset, bool), BucketError> {
        let (mut end, mut is_at_commit) = (from, false);
        for entry in &self.entries[self.entries.partition_point(|entry| entry.end <= from)..] {
            if end < entry.start || limits.end <= end {
                break;
            }
            let index = bucket.index(partition, entry).await?;
            let first = index.block_at(end).unwrap_or(0);
            let mut visit = |bytes: &[u8]| {
                let Some(batch) = BatchView::new(bytes) else { return ControlFlow::Break(()) };
                let after = batch.last_offset() + 1;
                if after <= end {
                    return ControlFlow::Continue(());
                }
                let is_late =
                    limits.until.is_some_and(|(from, until)| from < after && until.0 < batch.max_timestamp());
                if limits.end < after || is_late {
                    return ControlFlow::Break(());
                }
                let commits = Marker::of(&batch).is_some_and(|marker| marker.is_committed);
                planted!("remote/restore-passes-commits": commits = false);
                if commits {
                    is_at_commit = true;
                    return ControlFlow::Break(());
                }
                end = after;
                ControlFlow::Continue(())
            };
            bucket.scan(partition, entry, &index.blocks[first..], &mut visit).await?;
            if end < entry.end {
                break;
            }
        }
        Ok((end, is_at_commit))
    }
}
