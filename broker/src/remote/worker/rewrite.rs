//! Replaces a partition's uploaded segments with its whole local log. This is how the backup of a compacted topic shrinks.
//!
//! The old manifest stays as a copy, because restore points from before the compaction need its records.

use std::time::Duration;

use ottla_core::{
    controller::records::Feature,
    env::Env,
    remote::{Annotations, Manifest},
    types::{Offset, Timestamp},
};

use super::{
    Failure, Round,
    uploads::{is_compacted, may_upload},
};
use crate::{remote::Problem, storage::partition::Partition};

/// The most rewrites for size within `ottla.remote.backup.retention.ms`. Each keeps a further copy of the log for that long.
const REWRITES_PER_RETENTION: u32 = 4;
/// Each uploaded segment counts as this much more than its size, because a restore spends two requests on it.
const SEGMENT_OVERHEAD_BYTES: u64 = 32 << 10;

/// Whether compaction has passed the end of the last rewrite. It may have removed records below that end without doing so.
pub(super) fn has_shrunk<E: Env>(partition: &Partition<E>, manifest: &Manifest) -> bool {
    partition.checkpoint_state().compacted_to.0 > manifest.annotations.compacted_to
}

impl<E: Env> Round<'_, E> {
    /// Asks for a rewrite once the bucket has over twice as much of a compacted log as the disk. So that erased records leave
    /// the bucket, any compaction also leads to one, as soon as the copy from the previous rewrite has expired.
    pub(super) fn rewrite_if_due(&mut self) -> Result<(), Failure> {
        let (log, manifest) = self.leading()?;
        let common = &self.context.common;
        let was_rewritten_within = |span: Duration| {
            manifest
                .superseded_after(Timestamp(common.env.wall().0 - span.as_millis() as i64))
                .next()
                .is_some()
        };
        let is_recent = was_rewritten_within(common.backup_retention() / REWRITES_PER_RETENTION);
        let Annotations { rewritten_to, first_delete_horizon, .. } = manifest.annotations;
        let was_compacted =
            rewritten_to < self.partition.checkpoint_state().compacted_to.0.min(manifest.end().0);
        let local_horizon = self.partition.compaction().first_delete_horizon();
        let has_lost_tombstones = 0 < rewritten_to && local_horizon > Some(Timestamp(first_delete_horizon));
        // A leader of an earlier release would drop the annotations, and cause further rewrites.
        let has_erased = common.replicas.image().feature(Feature::VERSION) >= Feature::VERSION_SAFE_DEFAULTS
            && (was_compacted || has_lost_tombstones)
            && manifest.segments() > 0
            && !self.partition.is_tiered()
            && !was_rewritten_within(common.backup_retention());
        let cost = manifest.bytes() + manifest.segments() * SEGMENT_OVERHEAD_BYTES;
        let is_bloated = cost > 2 * log.local_bytes;
        let has_shrunk = has_shrunk(self.partition, &manifest) || log.local_bytes < manifest.bytes();
        self.writer()?.needs_rewrite |=
            has_erased || is_compacted(self.partition) && is_bloated && has_shrunk && !is_recent;
        Ok(())
    }

    pub(super) async fn rewrite(&mut self) -> Result<(), Failure> {
        let (log, old) = self.leading()?;
        if log.local_start > log.log_start || !may_upload(self.partition) {
            self.writer()?.needs_rewrite = false;
            return Ok(());
        }
        // A link's first copy brings compacted segments all the time.
        let recently = Timestamp(
            self.context
                .common
                .env
                .wall()
                .0
                .saturating_sub(self.context.config.upload_max_delay.as_millis() as i64),
        );
        if self.partition.follows_link() && old.superseded_after(recently).next().is_some() {
            return Ok(());
        }
        // A compaction meanwhile could remove the tombstone of a key that is uploaded already.
        self.partition.uploads().hold(Some((log.epoch, log.log_start)));
        // The active segment may have the marker of a transaction whose records have replaced others.
        self.context.common.replicas.roll_for_upload(self.partition, log.epoch, log.log_end + -1).await;
        let uploaded = self.upload_whole(&old, log.log_start).await;
        let now = self.context.common.env.now();
        self.writer()?.sweeps.note_failure(now);
        let mut next = uploaded?;
        self.context.access.bucket.supersede(&old, &mut next).await?;
        self.commit(next).await?;
        self.writer()?.needs_rewrite = false;
        self.worker.loss = None;
        Ok(())
    }

    async fn upload_whole(&mut self, old: &Manifest, start: Offset) -> Result<Manifest, Failure> {
        let rewritten_to = self.partition.checkpoint_state().compacted_to.0;
        let first_delete_horizon = self.partition.compaction().first_delete_horizon();
        let was_compacted = is_compacted(self.partition);
        let empty = self
            .context
            .access
            .bucket
            .resolve(old.partition(), |pages| old.truncated(Offset(0), pages))
            .await?;
        let mut next = self.with_log_start(&empty, start).await?;
        let end = self.log()?.active_base;
        let incomplete = || {
            Failure::Transient(Problem::new(
                "its log cannot be uploaded again as a whole",
                "this passes once its closed segments are committed",
            ))
        };
        while next.end() < end
            && let Some(copied) = self.upload_from(next.end()..end, false).await?
        {
            next = copied.added_to(&next, self.partition.follows_link()).ok_or_else(incomplete)?;
        }
        if next.end() < old.end() {
            return Err(incomplete());
        }
        next.annotations.rewritten_to = rewritten_to;
        next.annotations.first_delete_horizon = first_delete_horizon.map_or(0, |horizon| horizon.0);
        next.annotations.may_have_erased = was_compacted || is_compacted(self.partition);
        // The local log may have got those records from the bucket.
        next.annotations.serves_erased_below = old.annotations.serves_erased_below;
        if is_compacted(self.partition) || has_shrunk(self.partition, &next) {
            // An earlier leader may have compacted further than this replica.
            next.annotations.compacted_to = self.log()?.log_end.0;
        }
        Ok(next)
    }
}
