//! The leader deletes the objects that have been retired for `ottla.remote.backup.retention.ms`, and those that no manifest lists.

use std::time::Duration;

use ottla_core::remote::Referenced;
use ottla_core::{env::Env, remote::Manifest, types::Mono};

use super::{Failure, Round, acquire};
use crate::remote::bucket::{BucketError, Listing};
use crate::remote::deletion::delete_all;

/// A write that has timed out may still take effect. A sweep this much later finds it.
const LATE_WRITES: Duration = Duration::from_secs(120);
/// The first and the longest pause before lost objects are looked for again.
const LOSS_PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(300)];

/// When a leader lists its partition's objects, to find garbage and to scrub. A listing costs a request for every 500 segments.
pub(super) struct Sweeps {
    is_wanted: bool,
    /// An object of a local segment has failed its check.
    is_thorough: bool,
    again_at: Option<Mono>,
    next_at: Mono,
    loss_pause: Duration,
}

impl Sweeps {
    /// Nothing is uploaded before the first version of a manifest.
    pub(super) fn after_takeover(manifest: &Manifest, now: Mono, interval: Duration) -> Sweeps {
        let is_wanted = 1 < manifest.version();
        Sweeps {
            is_wanted,
            is_thorough: false,
            again_at: is_wanted.then(|| now + LATE_WRITES),
            next_at: now + interval,
            loss_pause: LOSS_PAUSES[0],
        }
    }

    pub(super) fn note_failure(&mut self, now: Mono) {
        self.again_at = Some(now + LATE_WRITES);
    }

    pub(super) fn note_bad_object(&mut self) {
        self.is_wanted = true;
        self.is_thorough = true;
    }

    pub(super) fn is_due(&self, now: Mono) -> bool {
        self.is_wanted || self.next_at <= now || self.again_at.is_some_and(|at| at <= now)
    }

    fn note_sweep(&mut self, began: Mono, interval: Duration, has_loss: bool) {
        self.is_wanted = false;
        self.is_thorough = false;
        self.again_at.take_if(|at| *at <= began);
        self.next_at = began + if has_loss { interval.min(self.loss_pause) } else { interval };
        self.loss_pause = if has_loss { LOSS_PAUSES[1].min(self.loss_pause * 3 / 2) } else { LOSS_PAUSES[0] };
    }
}

impl<E: Env> Round<'_, E> {
    /// Commits a manifest without the entries that a restore can no longer ask for, and then deletes their objects.
    pub(super) async fn purge(&mut self) -> Result<(), Failure> {
        let ((_, manifest), context) = (self.leading()?, self.context);
        if !manifest.has_retired() {
            return Ok(());
        }
        let _permit = acquire(&context.cleanups).await;
        let (expiry, retention_ms) =
            (context.common.clock.expiry(), context.common.backup_retention().as_millis() as i64);
        let purged = context
            .access
            .bucket
            .resolve(manifest.partition(), |pages| manifest.purged(expiry, retention_ms, pages));
        let Some((next, keys)) = purged.await? else { return Ok(()) };
        let drops_copy = next.superseded().count() < manifest.superseded().count();
        self.commit(next).await?;
        let deleted = delete_all(&context.access, &keys).await;
        self.writer()?.sweeps.is_wanted |= drops_copy || deleted.is_err();
        deleted.map_err(Failure::Transient)
    }

    pub(super) async fn sweep_if_due(&mut self) -> Result<(), Failure> {
        let ((_, manifest), context) = (self.leading()?, self.context);
        if !self.writer()?.sweeps.is_due(context.common.env.now()) {
            return Ok(());
        }
        let _permit = acquire(&context.cleanups).await;
        self.check_owner().await?;
        let began = context.common.env.now();
        if context
            .access
            .bucket
            .manifest(manifest.partition())
            .await?
            .is_none_or(|stored| stored.version() < manifest.version())
        {
            // The copy in memory may be the last one.
            self.commit(Manifest::clone(&manifest)).await?;
            return Ok(());
        }
        let listing = context.access.bucket.listing(manifest.partition()).await?;
        let swept = self.sweep(&manifest, &listing, true).await;
        let is_thorough = self.writer()?.sweeps.is_thorough;
        self.scrub(&listing, is_thorough).await?;
        swept?;
        let has_loss = self.worker.loss.is_some();
        self.writer()?.sweeps.note_sweep(began, context.config.scrub_interval, has_loss);
        Ok(())
    }

    /// Deletes what this broker has uploaded after its successor's takeover. That one may have swept already.
    pub(super) async fn sweep_for_successor(&self) -> Result<(), Failure> {
        match self.context.access.bucket.manifest(self.partition.id()).await? {
            Some(manifest) => {
                self.sweep(&manifest, &self.context.access.bucket.listing(manifest.partition()).await?, false)
                    .await
            }
            None => Ok(()),
        }
    }

    /// Deletes the objects that a committed manifest does not list, and that no later one can.
    async fn sweep(&self, manifest: &Manifest, listing: &Listing, is_own: bool) -> Result<(), Failure> {
        let (access, partition) = (&self.context.access, manifest.partition());

        let listed_at = self.context.common.env.now();
        let mut referenced = access.bucket.resolve(partition, |pages| manifest.referenced(pages)).await?;
        // A compacted log may never be without a copy, so its garbage cannot wait for that.
        if manifest.annotations.compacted_to > 0
            && let Ok(copies) = self.referenced_by_copies(manifest).await
        {
            referenced.include_copies(copies);
        }
        let garbage =
            Vec::from_iter(listing.keys().filter(|key| referenced.is_garbage(key, is_own)).cloned());
        if garbage.is_empty() {
            return Ok(());
        }
        access.checked_since(listed_at).await.map_err(|_| Failure::Postponed)?;
        delete_all(access, &garbage).await.map_err(Failure::Transient)
    }

    async fn referenced_by_copies(&self, manifest: &Manifest) -> Result<Vec<Referenced>, BucketError> {
        let bucket = &self.context.access.bucket;
        let mut all = Vec::new();
        for id in Vec::from_iter(manifest.superseded()) {
            let copy = bucket.superseded(manifest, id).await?;
            all.push(bucket.resolve(manifest.partition(), |pages| copy.referenced(pages)).await?);
        }
        Ok(all)
    }
}
