//! Leaves most logs of a large broker unopened at startup, and opens them while it serves.
//!
//! The controller must learn of a damaged replica before relying on it. A log is therefore deferred only if
//! the controller does not rely on it yet, or has no other replica to choose.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use futures_util::future::try_join_all;
use ottla_core::{
    controller::{Image, PartitionImage, TopicImage},
    env::{Env, disk::Trouble},
    log::{
        Log,
        recovery::{Known, Report},
    },
    types::{PartitionIndex, ProducerId, is_internal},
};

use super::{Checkpoints, PARTITION_FILE, ReplicaManager};
use crate::storage::{
    log_dir::LogDir,
    partition::{Offline, Partition, storage_errors::Checkpointed},
};

/// Opening a log that is not cached mostly waits for the device, so more threads help even with few cores.
const OPENERS_MIN: usize = 8;

impl<E: Env> ReplicaManager<E> {
    /// Whether a directory's logs may be deferred. A directory that is a copy, or whose page cache is
    /// untrusted, is checked in full.
    pub(super) fn opens_lazily(&self, image: &Image, checkpoints: &Checkpoints) -> bool {
        let Checkpoints { is_copy, was_used_elsewhere, is_cache_untrusted, has_lost_starts, .. } =
            *checkpoints;
        // The metadata may have been replaced by an older copy.
        let lacks_metadata =
            self.metadata.ends().is_ok_and(|(end, _)| end < checkpoints.applied_metadata_offset);
        let is_suspect =
            lacks_metadata || is_copy || was_used_elsewhere || is_cache_untrusted || has_lost_starts;
        let mut mine = image.topics().flat_map(|topic| self.assigned_partitions(topic));
        !is_suspect && mine.nth(self.settings.latest().disks.lazy_above).is_some()
    }

    pub(super) fn may_defer(&self, topic: &TopicImage, partition: &PartitionImage) -> bool {
        let node = &self.node.0;
        let is_counted_on = partition.leader.is_none()
            || partition.in_sync.contains(node)
            || partition.eligible.contains(node);
        !is_internal(topic.name.as_str()) && (partition.replicas.len() == 1 || !is_counted_on)
    }

    /// Opens the partitions in `waiting` that are in `dir` and still deferred. Returns their replacements and
    /// the largest producer id in their logs, or `None` if the directory does not respond.
    ///
    /// The caller must serialize changes to the replicas. `is_synced` is set once all files that previous
    /// processes left in the directory are durable.
    pub(crate) async fn open_deferred(
        self: &Arc<Self>,
        dir: &Arc<LogDir<E>>,
        waiting: &[Arc<Partition<E>>],
        image: &Arc<Image>,
        is_synced: &AtomicBool,
    ) -> Option<(Vec<Arc<Partition<E>>>, Option<ProducerId>)> {
        let is_current = |old: &Arc<Partition<E>>| {
            self.find_by_id(old.topic_id, old.index).is_some_and(|p| Arc::ptr_eq(&p, old))
        };
        let waiting = waiting.iter().filter(|old| dir.holds(old) && is_current(old));
        let waiting: Vec<_> = waiting.filter_map(|old| Some((old.clone(), old.deferred()?))).collect();
        if waiting.is_empty() {
            return Some((Vec::new(), None));
        }
        dir.responds().await.then_some(())?;
        let opened = waiting.chunks(waiting.len().div_ceil(self.env.cores().max(OPENERS_MIN))).map(|some| {
            let (this, own, known_image, wanted) = (self.clone(), dir.clone(), image.clone(), some.to_vec());
            dir.blocking(move |_| {
                let open = |(old, (known, _)): (Arc<Partition<E>>, _)| {
                    let topic = known_image.topic_by_id(old.topic_id).expect("the partition is current");
                    this.open_late(&own, (topic, old.index), known)
                };
                Ok(wanted.into_iter().map(open).collect::<Vec<_>>())
            })
        });
        let (mut logs, reports): (Vec<_>, Vec<_>) =
            try_join_all(opened).await.ok()?.into_iter().flatten().unzip();
        let is_synced = is_synced.load(Ordering::Relaxed);
        let are_durable: Vec<bool> =
            logs.iter_mut().map(|log| is_synced && log.as_mut().is_ok_and(Log::found_durable)).collect();
        dir.unless_offline(self.sync_opened(dir, logs.iter_mut().collect())).await?;
        dir.flusher.shared.queues.count(reports.iter().map(|report| report.scanned_bytes).sum());
        let mut opened = Vec::new();
        for (((old, (known, compacted_to)), log), is_durable) in
            waiting.into_iter().zip(logs).zip(are_durable)
        {
            let partition = image.partition(old.topic_id, old.index).expect("the partition is current");
            let mut log = log.and_then(|log| {
                self.refuse_emptied(dir, partition, log, known, old.last_high_watermark()).inspect_err(
                    |offline| {
                        tracing::error!(
                            name: "open-replica",
                            "{}-{} is offline: {}{}",
                            old.topic,
                            old.index,
                            offline.why,
                            offline.remedy
                        );
                    },
                )
            });
            if let Ok(log) = &mut log {
                log.compacted(compacted_to);
                if !is_durable {
                    log.doubt_creation(Some(PARTITION_FILE));
                }
            }
            let topic = image.topic_by_id(old.topic_id).expect("the partition is current");
            let new = self.partition(Some(dir), (topic, old.index), log, old.last_high_watermark());
            if new.ends_before(old.last_high_watermark(), || self.is_being_rebuilt(&new))
                && partition.replicas.len() == 1
            {
                self.report_sole_suspect(&new, true);
            }
            self.insert(topic, vec![new]);
            opened.extend(self.take_role(image, topic, old.index, old.as_leader().proposal()).await);
            old.leave("it has been opened");
        }
        if opened.iter().any(|partition| partition.is_damaged()) {
            self.node_wide().alerts.needs_repair.notify_one();
        }
        Some((opened, reports.iter().filter_map(|report| report.last_producer).max()))
    }

    /// Opens a deferred log. Rejects a log that is newer than the metadata, because its records would be
    /// truncated as corrupt.
    fn open_late(
        &self,
        dir: &LogDir<E>,
        (topic, index): (&TopicImage, PartitionIndex),
        known: Known,
    ) -> (Result<Log<E::Disk>, Offline>, Report) {
        let (log, report) = self.open(dir, (topic, index), known, false);
        let latest = log.as_ref().ok().and_then(|log| log.epochs().latest());
        if latest <= topic.partition(index).map(|partition| partition.leader_epoch) {
            return (log, report);
        }
        let why = "its log has a later leader epoch than the metadata";
        tracing::error!("{}-{index} is offline: {why} (docs/operations/backup.md)", topic.name);
        let checkpointed = Checkpointed { recovery_point: known.recovery_point, log_start: known.log_start };
        (Err(Offline::new(why, Trouble::Damaged, checkpointed)), report)
    }
}
