//! A new leader compares its log with the manifest, and takes that over.
//!
//! Leader epochs decide the comparison, unless the metadata may be older than the bucket. The bucket can then have later records,
//! and this leader's epochs may have been used for others.

use std::sync::Arc;

use ottla_core::controller::health_view::HealthView;
use ottla_core::{
    config::ALL_TOPICS,
    env::Env,
    remote::{Fence, Manifest, Pages},
};

use super::{Failure, Round, Writer, acquire, garbage::Sweeps, uploads};
use crate::remote::Problem;
use crate::remote::{
    bucket::{BucketErrorKind, Takeover},
    history::History,
    manifests::{self, replica_log},
};
use crate::storage::partition::tiering::TierState;

/// How often a takeover starts again because the previous leader has committed meanwhile.
const RESTARTS: u32 = 3;

/// What this process knows about the age of its replica.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Comparison {
    #[default]
    Pending,
    /// The manifest has a leader epoch that the controller had not reached.
    Outdated,
    /// A takeover has succeeded, or has found no manifest.
    Done,
}

pub(super) fn is_new(log: &TierState) -> bool {
    log.epoch.0 == 0 && log.log_end.0 == 0
}

impl<'a, E: Env> Round<'a, E> {
    fn history<'m>(&self, manifest: &'m Manifest) -> History<'m, E>
    where
        'a: 'm,
    {
        History {
            common: &self.context.common,
            bucket: &self.context.access.bucket,
            partition: self.partition,
            manifest,
        }
    }

    pub(super) async fn take_over(&mut self) -> Result<(), Failure> {
        let _permit = acquire(&self.context.takeovers).await;
        let mut restarts = 0;
        loop {
            match self.try_to_take_over().await {
                Err(Failure::Bucket(error))
                    if error.kind() == BucketErrorKind::Conflict && restarts < RESTARTS =>
                {
                    restarts += 1
                }
                Err(Failure::Bucket(error))
                    if error.kind() == BucketErrorKind::Fenced && self.worker.failures <= 1 =>
                {
                    self.sweep_for_successor().await.ok();
                    return Err(error.into());
                }
                result => return result,
            }
        }
    }

    /// Fails unless this partition's uploads were explicitly turned off. Restored metadata, or one broker's file, may just lack the setting
    /// that turned them on.
    fn check_discarding(&self) -> Result<(), Failure> {
        let common = &self.context.common;
        let (image, settings) = (common.channel.quorum.image(), common.settings.latest());
        let is_tiering_off = image
            .topic_by_id(self.partition.topic_id)
            .is_some_and(|topic| settings.config.topic_tiering(&topic.configs).deletes_on_disable);
        let is_backup_off =
            settings.config.given(ALL_TOPICS).is_some() && !settings.config.boolean(ALL_TOPICS);
        if HealthView::of(&image).pauses_deletion() {
            return Err(Failure::Postponed);
        }
        (is_tiering_off || is_backup_off).then_some(()).ok_or_else(|| {
            Failure::Lasting(Problem::new(
                "it has a backup that is neither continued nor discarded",
                "set ottla.remote.backup.all.topics to true, or to false to discard the backup",
            ))
        })
    }

    async fn try_to_take_over(&mut self) -> Result<(), Failure> {
        let Round { context, partition, .. } = *self;
        let generation = context.access.writable().await.map_err(|_| Failure::Postponed)?;
        let is_enabled = partition.is_uploaded();
        // A takeover without uploads gives records up, so the setting must be the current one.
        if !is_enabled && !context.common.channel.quorum.is_recent() {
            return Err(Failure::Postponed);
        }
        let epoch = partition.epoch();
        let found = context.access.bucket.manifest(partition.id()).await?;
        if found.is_none() && !is_enabled {
            self.worker.unused_in = Some(epoch);
            return Ok(());
        }
        if !is_enabled {
            self.check_discarding()?;
        }
        if found.is_none() && is_new(&self.log()?) {
            self.worker.comparison = Comparison::Done;
            return Ok(());
        }
        let has_diverged =
            match found.as_ref().filter(|found| is_enabled && found.fence().generation == generation) {
                Some(found) => self.compare(found).await?,
                None => false,
            };
        let log = self.log()?;
        if !log.leads || log.epoch != epoch {
            return Err(Failure::Postponed);
        }
        let mut trusted = replica_log(&log);
        let agreed_end = |found: &Manifest| found.agreed_end(&trusted).unwrap_or_default();
        let lacks_keys = |found: &Manifest| {
            found.annotations.compacted_to
                > if agreed_end(found) < found.end() { agreed_end(found).0 } else { log.log_end.0 }
        };
        if found.as_ref().is_some_and(lacks_keys) {
            // The uploaded records were compacted in favour of later ones, which this log lacks.
            trusted.log_end = log.local_start;
        }
        if has_diverged {
            // Equal epochs prove nothing then, so all that the disk has is uploaded again.
            trusted.log_end = log.local_start;
            let cause = format!(
                "the object store had records of {}-{} that its log lacks, as after a start from an old copy of the disk. They are \
                 no longer served, and `ottla restore --until` finds them for ottla.remote.backup.retention.ms",
                partition.topic, partition.index
            );
            partition.report_loss("uploads-discarded", &cause);
        }
        let fence = Fence { generation, epoch };
        let taken = context
            .access
            .bucket
            .take_over(partition.id(), partition.topic.as_str(), fence, &trusted, found)
            .await?;
        self.log_takeover(&taken, is_enabled);
        let manifest = Arc::new(taken.manifest);
        let now = context.common.env.now();
        let sweeps = Sweeps::after_takeover(&manifest, now, context.config.scrub_interval);
        self.known.set_committed(manifest.clone(), now);
        partition.uploads().hold(uploads::hold(context, partition, &manifest));
        self.worker.comparison = Comparison::Done;
        self.worker.writer = Some(Writer {
            manifest,
            is_enabled,
            oldest_pages: Pages::new(),
            sweeps,
            trimmed: Default::default(),
            needs_rewrite: false,
        });
        Ok(())
    }

    /// Attaches what the manifest has beyond the log. Returns whether the two differ in a way that no election explains.
    async fn compare(&mut self, found: &Manifest) -> Result<bool, Failure> {
        let history = self.history(found);
        let log = self.log()?;
        if !log.leads {
            return Err(Failure::Postponed);
        }
        let is_first = self.worker.comparison != Comparison::Done || found.annotations.is_adopted;
        if found.fence().epoch > log.epoch {
            // The controller refuses a leader that has simply been replaced.
            if is_first && history.raise_epoch(log.epoch).await.is_ok() {
                self.worker.comparison = Comparison::Outdated;
                return Err(Failure::Postponed);
            }
            return Ok(false);
        }
        history.lower_log_start(log.clone()).await.map_err(Failure::Transient)?;
        if !is_first || history.resync_offset().is_some() {
            return Ok(false);
        }
        let image = self.context.common.replicas.image();
        let is_sole = image
            .partition(self.partition.topic_id, self.partition.index)
            .is_some_and(|p| p.replicas.len() == 1);
        // Uploaded records are committed, so only an unclean election explains a leader without them.
        let health = HealthView::of(&image);
        let subject = format!("partition {}-{}", self.partition.topic, self.partition.index);
        let is_clean = !health.stored().any(|loss| loss.id == "unclean-election" && loss.subject == subject);
        let may_be_old = is_sole
            || is_clean
            || found.annotations.is_adopted
            || found.fence().epoch == log.epoch
            || self.worker.comparison == Comparison::Outdated;
        if may_be_old && history.continuation(&log).await?.is_some() {
            // Only a replica that does not lead can catch up, so it does before its next epoch.
            history.report_outdated(log.log_end);
            self.partition.manifest_check().set_behind(true);
            let raised = history.raise_epoch(log.epoch).await;
            return Err(raised.map_or_else(
                |why| {
                    Failure::Transient(Problem::new(
                        format!("its log is behind its uploads, and needs a new leader epoch: {why}"),
                        "check that the cluster has a controller",
                    ))
                },
                |()| Failure::Postponed,
            ));
        }
        let agreed_end = found.agreed_end(&replica_log(&log)).unwrap_or(log.log_start.max(found.log_start()));
        // If the manifest lacks what has left the disk, it is the one that is out of date.
        Ok(may_be_old && (log.local_start..found.end()).contains(&agreed_end)
            || history.has_other_last_batch(&log).await)
    }

    /// Lowers a follower's log start to its leader's, if the manifest says that those records were attached.
    pub(super) async fn follow_attachment(&mut self) -> Result<(), Failure> {
        let log = self.log()?;
        let Some(starts) = self.worker.uncompared_starts(&log) else { return Ok(()) };
        let _permit = acquire(&self.context.takeovers).await;
        if let Some(manifest) =
            manifests::load(&self.context.access, self.partition.id()).await.map_err(Failure::Transient)?
        {
            self.history(&manifest).lower_log_start(log).await.map_err(Failure::Transient)?;
        }
        // The same starts can come again after a further deletion.
        self.worker.compared_starts = self.log()?.leader_start.map(|_| starts);
        Ok(())
    }

    fn log_takeover(&self, taken: &Takeover, is_enabled: bool) {
        let name = format!("{}-{}", self.partition.topic, self.partition.index);
        if let Some(removed) = taken.removed.as_ref().filter(|_| is_enabled) {
            tracing::warn!(
                "{name}: removing the uploaded offsets {} to {}, which this leader's log does not have",
                removed.start,
                removed.end + -1
            );
        }
        if let Some(lost) = &taken.lost {
            tracing::error!(
                name: "records-lost",
                "{name}: offsets {} to {} are lost: this replica has deleted them from its disk, and another leader has \
                 removed them from the object store",
                lost.start,
                lost.end + -1
            );
        }
    }
}
