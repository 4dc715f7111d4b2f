//! The leader compares its manifest with a listing of the store. It uploads again what is missing, and reports what is lost.

use ottla_core::{
    env::Env,
    remote::{
        Entry, Manifest,
        keys::{self, DataKind},
    },
    types::Offset,
};

use super::{
    Failure, Round,
    uploads::{is_compacted, may_upload},
};
use crate::remote::{
    Problem,
    bucket::{BucketError, Listing},
};

/// Records that are neither in the store nor on the leader's disk.
pub(super) struct Loss {
    /// The offset after the last of them.
    pub(super) end: Offset,
    pub(super) problem: Problem,
}

impl<E: Env> Round<'_, E> {
    /// `listing` must be from after the last commit. A `thorough` scrub also reads the objects of the local records.
    pub(super) async fn scrub(&mut self, listing: &Listing, is_thorough: bool) -> Result<(), Failure> {
        let (log, manifest) = self.leading()?;
        let bucket = &self.context.access.bucket;
        let can_rewrite = log.local_start == log.log_start && may_upload(self.partition);
        let mut lost = Vec::new();
        let mut from = log.log_start.max(manifest.log_start());
        for page in manifest.pages() {
            let key = keys::data(manifest.partition(), DataKind::Page, page.id);
            if !listing.contains(&key) {
                if can_rewrite {
                    self.writer()?.needs_rewrite = true;
                    return Ok(());
                }
                lost.push((page.start..page.end, BucketError::missing(bucket.url(), &key)));
                from = from.max(page.end);
            }
        }
        for entry in bucket.entries(&manifest, from..manifest.end()).await? {
            let is_local = entry.start.max(log.log_start) >= log.local_start && may_upload(self.partition);
            if listing.missing(&entry).is_none() && !(is_thorough && is_local) {
                continue;
            }
            let error = match bucket.verify_entry(manifest.partition(), &entry).await {
                Ok(()) => continue,
                Err(error) if error.is_loss() => error,
                Err(error) => return Err(error.into()),
            };
            if !is_local {
                lost.push((entry.start..entry.end, error));
                continue;
            }
            tracing::warn!(
                "{}-{}: {}; uploading it again",
                self.partition.topic,
                self.partition.index,
                error.cause()
            );
            if is_compacted(self.partition) {
                self.writer()?.needs_rewrite = true;
                return Ok(());
            }
            let repaired = self.upload_again(&entry).await?;
            self.commit(repaired).await?;
        }
        let loss = lost.first().zip(lost.last()).map(|((first, error), (last, _))| {
            let cause = format!(
                "{}, so records between offsets {} and {} cannot be read",
                error.cause(),
                first.start,
                last.end + -1
            );
            Loss { end: last.end, problem: Problem::new(cause, error.fix()) }
        });
        if let Some(loss) = loss.as_ref().filter(|_| self.worker.loss.is_none()) {
            tracing::error!(name: "tiering-stopped", "{}-{}: {}", self.partition.topic, self.partition.index, loss.problem);
        }
        self.worker.loss = loss;
        Ok(())
    }

    /// Returns the manifest with new objects for `entry`. This replica's segments may end elsewhere than its uploader's did.
    async fn upload_again(&mut self, entry: &Entry) -> Result<Manifest, Failure> {
        self.commit_log_start().await?;
        let (log, manifest) = self.leading()?;
        self.context.common.replicas.roll_for_upload(self.partition, log.epoch, entry.end + -1).await;
        let now = self.context.common.env.now();
        self.writer()?.sweeps.note_failure(now);
        // The disk may no longer have the trimmed records.
        let mut from = entry.start.max(manifest.log_start());
        if from < log.disk_start.max(log.log_start) || from >= entry.end {
            return Err(Failure::Postponed);
        }
        let mut segments = Vec::new();
        while from < entry.end {
            let unready = || {
                Failure::Transient(Problem::new(
                    format!("offset {from} is missing in the store, and cannot be uploaded again yet"),
                    "this passes once its segment is committed",
                ))
            };
            let segment = self.upload_from(from..entry.end, false).await?.ok_or_else(unready)?.segment;
            from = segment.entry().end;
            segments.push(segment);
        }
        Ok(self
            .context
            .access
            .bucket
            .resolve(manifest.partition(), |pages| manifest.with_replaced(entry, &segments, pages))
            .await?)
    }
}
