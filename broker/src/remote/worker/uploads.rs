//! The leader uploads its closed segments, from exactly the manifest's end.

use std::ops::Range;
use std::{pin::pin, time::Duration};

use ottla_core::types::LeaderEpoch;
use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
    planted,
    remote::Manifest,
    types::Offset,
};

use super::{Context, Failure, Round};
use crate::remote::copier::Copied;
use crate::{
    remote::{bucket::BucketErrorKind, copier::CopyError, status::Problem},
    storage::partition::{Partition, tiering::TierState},
};

/// Segments that are ready share a commit, until they have taken this long.
const COMMIT_INTERVAL: Duration = Duration::from_secs(5);
/// How often a partition that waits for its turn to upload checks its role. The takeover of a new epoch must not wait so long.
const ROLE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The most segments of one commit.
const COMMIT_SEGMENTS_MAX: usize = 64;

/// How much longer than `ottla.remote.upload.max.delay.ms` records are held for their upload.
const HOLD_GRACE: Duration = Duration::from_secs(60);
const REPAIR: &str = "if this lasts, move the leadership to another replica, and check this broker's disk (docs/operations/repair.md)";

/// Whether a closed segment waits for its upload, or the active one has waited long enough.
pub(super) fn is_due<E: Env>(
    context: &Context<E>,
    partition: &Partition<E>,
    log: &TierState,
    manifest: &Manifest,
) -> bool {
    let from = manifest.end().max(log_start(partition, log, manifest));
    may_upload(partition) && from < log.high_watermark && from < log.active_base
        || is_overdue(context, partition, log, from)
}

pub(super) fn may_upload<E: Env>(partition: &Partition<E>) -> bool {
    partition.is_uploaded() && !partition.tiering().is_copy_disabled
}

pub(super) fn is_compacted<E: Env>(partition: &Partition<E>) -> bool {
    partition.config().is_some_and(|config| config.compact)
}

/// The log start that the manifest should have. It does not pass deleted records that can still be uploaded, because a restore to
/// an earlier time needs them.
pub(super) fn log_start<E: Env>(partition: &Partition<E>, log: &TierState, manifest: &Manifest) -> Offset {
    let can_continue = may_upload(partition) && log.disk_start <= manifest.end();
    if can_continue { log.log_start.min(manifest.end()) } else { log.log_start }
}

/// The records that compaction and retention should leave for their upload. Late uploads hold nothing, or the disk would fill.
pub(super) fn hold<E: Env>(
    context: &Context<E>,
    partition: &Partition<E>,
    manifest: &Manifest,
) -> Option<(LeaderEpoch, Offset)> {
    let is_late = |since| {
        context.common.env.now().since(since) > context.config.upload_max_delay.saturating_add(HOLD_GRACE)
    };
    (may_upload(partition) && !partition.uploads().waiting_since(manifest.end()).is_some_and(is_late))
        .then(|| (manifest.fence().epoch, manifest.end()))
}

/// Whether the record at `from` is in the active segment, and has waited for `ottla.remote.upload.max.delay.ms` or is
/// wanted at once.
fn is_overdue<E: Env>(context: &Context<E>, partition: &Partition<E>, log: &TierState, from: Offset) -> bool {
    planted!("remote/idle-stays-local", return false;);
    let has_waited = |since| context.config.upload_max_delay <= context.common.env.now().since(since);
    (log.active_base..log.log_end).contains(&from)
        && may_upload(partition)
        && (from < log.flush_to || partition.uploads().waiting_since(from).is_some_and(has_waited))
}

impl<E: Env> Round<'_, E> {
    /// Uploads the segments that are ready, and commits them together with the log start.
    pub(super) async fn upload(&mut self) -> Result<(), Failure> {
        if self.writer()?.needs_rewrite {
            return self.rewrite().await;
        }
        let ((log, committed), context) = (self.leading()?, self.context);
        if !is_due(context, self.partition, &log, &committed) {
            return Ok(());
        }
        let mut next = Manifest::clone(&committed);
        next.annotations.may_have_erased |= is_compacted(self.partition);
        let start = log_start(self.partition, &log, &committed);
        if next.log_start() < start {
            next = self.with_log_start(&next, start).await?;
        }
        let (began, mut count, mut result) = (context.common.env.now(), 0, Ok(()));
        let mut is_full = false;
        while !is_full {
            match self.upload_from(next.end()..Offset(i64::MAX), count == 0).await {
                Ok(None) => break,
                // Compaction may have removed the tombstone of a key that the bucket has.
                Ok(Some(copied)) if copied.is_sparse && is_compacted(self.partition) => {
                    self.writer()?.needs_rewrite = true;
                    break;
                }
                // This replica has erased trimmed records before their upload, so they cannot be restored.
                Ok(Some(copied)) if copied.is_sparse && next.end() < self.log()?.log_start => {
                    self.writer()?.sweeps.note_failure(context.common.env.now());
                    next = self.with_log_start(&next, self.log()?.log_start).await?;
                    count += 1;
                }
                Ok(Some(copied)) => {
                    let Some(longer) = copied.added_to(&next, self.partition.follows_link()) else {
                        let (start, end) = (copied.segment.entry().start, next.end());
                        let cause = format!(
                            "the batch at offset {start} does not continue the uploaded records, which end at {end}"
                        );
                        result = Err(Failure::Lasting(Problem::new(cause, REPAIR)));
                        break;
                    };
                    (next, count) = (longer, count + 1);

                    is_full = COMMIT_SEGMENTS_MAX <= count
                        || COMMIT_INTERVAL <= context.common.env.now().since(began);
                }
                Err(failure) => {
                    result = Err(failure);
                    break;
                }
            }
        }
        if 0 < count {
            // A leader that was replaced meanwhile commits too: its records are committed ones, and its successor's fence decides.
            context.common.env.race("segments are uploaded, and not committed").await;
            result = self.commit(next).await.and(result);
        }
        match (&result, &mut self.worker.writer) {
            (Ok(()), _) => self.has_more = is_full,
            (Err(_), Some(writer)) => writer.sweeps.note_failure(context.common.env.now()),
            (Err(Failure::Bucket(error)), None) if error.kind() == BucketErrorKind::Conflict => {
                self.sweep_for_successor().await.ok();
            }
            // The next takeover sweeps.
            (Err(_), None) => {}
        }
        result
    }

    /// Uploads the part of `offsets` that is in their first segment, if that is ready.
    pub(super) async fn upload_from(
        &mut self,
        offsets: Range<Offset>,
        is_first: bool,
    ) -> Result<Option<Copied>, Failure> {
        let from = offsets.start;
        let (context, partition) = (self.context, self.partition);
        let (log, manifest) = self.leading()?;
        if is_first && is_overdue(context, partition, &log, from) {
            context.common.replicas.roll_for_upload(partition, log.epoch, from).await;
        } else if log.active_base <= from || !may_upload(partition) {
            return Ok(None);
        }
        let mut slot = pin!(context.copier.slot());
        let _slot = loop {
            match until(context.common.env.next_tick(ROLE_CHECK_INTERVAL), &mut slot).await {
                Some(permit) => break permit,
                None => drop(self.leading()?),
            }
        };
        partition.load(from, 0).await;
        let range = match partition.next_upload(log.epoch, offsets) {
            Ok(Some(range)) => range,
            // In the second case the log start has risen meanwhile.
            Ok(None) | Err(ErrorCode::OffsetOutOfRange) => return Ok(None),
            Err(ErrorCode::NotLeaderOrFollower) => return Err(Failure::Postponed),
            // The replica was deleted during the wait, or its log has gone offline and reports that itself.
            Err(_) if partition.tier_state().is_none() => return Err(Failure::Postponed),
            Err(code) => {
                let cause = format!("offset {from} cannot be read from the disk for its upload ({code})");
                return Err(Failure::Lasting(Problem::new(cause, REPAIR)));
            }
        };
        self.check_owner().await?;
        let bucket = context.access.bucket.clone();
        match context.copier.copy(bucket, partition.clone(), manifest.fence(), range).await {
            Ok(copied) => {
                let segment = copied.segment.starting_at(copied.first_record.min(from));
                Ok(Some(Copied { segment, ..copied }))
            }
            Err(CopyError::Obsolete) => Err(Failure::Postponed),
            Err(CopyError::Bucket(error)) => Err(error.into()),
            Err(CopyError::Disk(e)) => {
                let cause =
                    format!("the segment at offset {from} cannot be read from the disk for its upload: {e}");
                // The producers' state may be replayed from earlier segments, which retention can delete meanwhile.
                let failure = if e.kind() == std::io::ErrorKind::NotFound {
                    Failure::Transient
                } else {
                    Failure::Lasting
                };
                Err(failure(Problem::new(cause, REPAIR)))
            }
        }
    }
}
