//! The backup of a compacted topic has records that compaction has since erased. If the topic is tiered later, consumers must not
//! get those back. So the manifest is marked while the topic is compacted, no replica deletes local segments while it is marked,
//! and the leader of the tiered topic removes the mark with a rewrite.
//!
//! Offsets alone could not tell: a compaction that is interrupted erases records, and records no progress.

use ottla_core::{env::Env, remote::Manifest};

use super::{
    Failure, Round,
    rewrite::has_shrunk,
    uploads::{is_compacted, may_upload},
};
use crate::storage::partition::{Partition, tiering::TierState};

/// What the leader has to do about erased records.
pub(super) enum Step {
    Mark,
    Rewrite,
    /// The leader has only a part of the log, as after a lost disk, and cannot rewrite it. Its status reports that.
    Unmark,
}

/// Whether the uploads may have records that are erased on the leader's disk.
pub(super) fn are_uploaded<E: Env>(partition: &Partition<E>, log: &TierState, manifest: &Manifest) -> bool {
    // A short time of compaction may have ended before the mark was committed.
    let has_shrunk = || log.local_start <= log.log_start && has_shrunk(partition, manifest);
    0 < manifest.segments() && (manifest.annotations.may_have_erased || has_shrunk())
}

/// Returns the step that is due. This makes no request.
pub(super) fn next_step<E: Env>(
    partition: &Partition<E>,
    log: &TierState,
    manifest: &Manifest,
) -> Option<Step> {
    if is_compacted(partition) {
        (0 < manifest.segments() && !manifest.annotations.may_have_erased).then_some(Step::Mark)
    } else if !partition.is_tiered() || !are_uploaded(partition, log, manifest) {
        None
    } else if log.log_start < log.local_start {
        Some(Step::Unmark)
    } else {
        may_upload(partition).then_some(Step::Rewrite)
    }
}

impl<E: Env> Round<'_, E> {
    /// Takes the step that is due. A rewrite is left to the upload that follows.
    pub(super) async fn track_erased(&mut self) -> Result<(), Failure> {
        let (log, manifest) = self.leading()?;
        let Some(step) = next_step(self.partition, &log, &manifest) else { return Ok(()) };
        let mut next = Manifest::clone(&manifest);
        match step {
            Step::Mark => next.annotations.may_have_erased = true,
            Step::Rewrite => {
                self.writer()?.needs_rewrite = true;
                return Ok(());
            }
            Step::Unmark => {
                tracing::warn!(
                    "{}-{} may serve records that compaction had erased, below offset {}: this replica has only \
                     their backup. Trim the topic to remove them",
                    self.partition.topic,
                    self.partition.index,
                    manifest.end()
                );
                next.annotations.may_have_erased = false;
                next.annotations.serves_erased_below = manifest.end().0;
                next.annotations.serves_erased_since = self.context.common.env.wall().0;
            }
        }
        self.commit(next).await
    }
}
