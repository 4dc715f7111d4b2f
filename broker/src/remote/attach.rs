//! Takes a deletion of records back (`ottla topic attach`), as long as the bucket retains them.
//!
//! The leader commits the manifest with a lower log start. Every replica then finds it there, also after a crash or an election.

use std::{ops::Range, sync::Arc, time::Duration};

use ottla_core::{
    env::Env,
    log::retention_clock::RetentionClock,
    remote::{LocalBytes, Manifest},
    types::Offset,
};

use super::{
    POLL_INTERVAL, Remote,
    bucket::{BucketError, BucketErrorKind},
};
use crate::storage::partition::{Partition, tiering::TierState};

/// The time for uploading the deleted records that are still on the disk, and that for lowering the log start.
const STEP_MAX: Duration = Duration::from_secs(20);
/// How often an attachment starts again because the leader has committed an upload meanwhile.
const RESTARTS: u32 = 5;

/// The offsets that a partition gets back, and why it does not get all that were asked for.
pub(crate) struct Attachment {
    pub(crate) offsets: Range<Offset>,
    pub(crate) problem: Option<String>,
}

impl<E: Env> Remote<E> {
    /// Lowers the log start of a partition that this broker leads: to `wanted`, or as far as the bucket and retention allow.
    pub(crate) async fn attach(
        &self,
        partition: &Arc<Partition<E>>,
        wanted: Option<Offset>,
        is_dry_run: bool,
    ) -> Result<Attachment, String> {
        let bucket = self.writable().await?;
        let env = &self.common.env;
        self.flush(vec![partition.clone()], STEP_MAX).await;
        for _ in 0..RESTARTS {
            let manifest = self.newest_manifest(partition).await?;
            let log =
                partition.tier_state().filter(|log| log.leads).ok_or("its leader has changed: try again")?;
            if log.log_start <= wanted.unwrap_or_default() {
                return Ok(Attachment { offsets: log.log_start..log.log_start, problem: None });
            }
            let manifest = manifest
                .filter(|manifest| manifest.fence().epoch == log.epoch)
                .ok_or("its leader has no manifest yet: see `ottla health`")?;
            let attachment = self.plan_attachment(partition, &log, &manifest, wanted).await?;
            let start = attachment.offsets.start;
            if is_dry_run || attachment.offsets.is_empty() {
                return Ok(attachment);
            }
            let now = env.wall();
            let mut next =
                bucket.resolve(partition.id(), |pages| manifest.with_log_start(start, now, pages)).await?;
            next.annotations.attached_below = next.annotations.attached_below.max(log.log_start.0);
            let committed = bucket.commit(next).await;
            self.store()?.scheduler.replica(partition.id()).reload();
            match committed {
                Err(error) if error.kind() == BucketErrorKind::Conflict => continue,
                committed => drop(committed?),
            }
            let deadline = env.now() + STEP_MAX;
            while partition.tier_state().is_none_or(|now| now.log_start >= log.log_start) {
                if env.now() >= deadline {
                    return Err("the records are not served yet: see `ottla health`, and try again".into());
                }
                env.sleep(POLL_INTERVAL).await;
            }
            return Ok(attachment);
        }
        Err("its manifest keeps changing: try again".into())
    }

    async fn plan_attachment(
        &self,
        partition: &Partition<E>,
        log: &TierState,
        manifest: &Manifest,
        wanted: Option<Offset>,
    ) -> Result<Attachment, String> {
        let bucket = self.bucket()?;
        let id = partition.id();
        let lowest = wanted.unwrap_or_default();
        let listing = bucket.listing(id).await?;
        let entries = bucket.entries(manifest, lowest..log.log_start).await?;
        let mut start = log.log_start;
        for entry in entries.iter().rev() {
            if entry.end < start || listing.missing(entry).is_some() {
                break;
            }
            start = entry.start.max(lowest);
        }
        let expected = wanted.or(entries.first().map(|entry| entry.start)).unwrap_or(start);
        let mut problem = (expected < start).then(|| format!("the bucket lacks offset {}, so the records up to it stay deleted. `ottla restore --until --to` may find earlier ones", start + -1));
        let config = partition.config().ok_or("its log is offline")?;
        let now = self.common.clock.wall(&self.common.env);
        let time = RetentionClock::new(self.common.env.now(), now).time(now);
        let local = LocalBytes {
            total: log.local_bytes,
            not_uploaded: partition.uploads().local_bytes_from(manifest.end()),
        };
        let expired = bucket
            .resolve(id, |pages| {
                manifest.with_log_start(start, now, pages)?.expired(&config, local, Some(time), pages)
            })
            .await?;
        if let Some(removal) = expired.filter(|_| start < log.log_start) {
            start = removal.to.min(log.log_start);
            problem = Some(format!(
                "the records below offset {start} stay deleted, because {}. Raise that first if you need them",
                removal.reason
            ));
        }
        Ok(Attachment { offsets: start..log.log_start, problem })
    }
}

impl From<BucketError> for String {
    fn from(error: BucketError) -> String {
        error.to_string()
    }
}
