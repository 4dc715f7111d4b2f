//! Retries the logs that could not be created or opened, or that went offline for a while.

use std::sync::Arc;

use ottla_core::{
    controller::{Image, PartitionImage},
    env::{Disk, Env, disk::Trouble},
    log::{Log, recovery::Known},
    types::PartitionId,
};

use super::{EMPTY_LOG_BYTES, ReplicaManager, journal::replay_failed};
use crate::storage::{
    log_dir::LogDir,
    partition::{Offline, Partition},
};

/// The result of one attempt.
enum Attempt<E: Env> {
    /// Another partition has taken the place of the offline one.
    Replaced(Arc<Partition<E>>),
    Failed,
    /// Disk space or file descriptors have run out, so the directory's other logs would fail too.
    DirUnavailable,
}

impl<E: Env> ReplicaManager<E> {
    /// Retries the logs that could not be created or opened, and returns the partitions that replace the
    /// offline ones. The caller must serialize changes to the replicas.
    pub(crate) async fn reopen_offline(self: &Arc<Self>, image: &Arc<Image>) -> Vec<Arc<Partition<E>>> {
        let waiting: Vec<_> = self.offline().into_iter().filter_map(|p| Some((p.unopened()?, p))).collect();
        let uncreated = waiting.iter().filter(|(offline, _)| offline.is_uncreated);
        let assigned = self.assign(|| uncreated.map(|(_, partition)| partition.id()).collect()).await;
        let mut changed = Vec::new();
        for dir in &self.dirs {
            let is_here = |(offline, partition): &&(Offline, Arc<Partition<E>>)| match offline.is_uncreated {
                true => assigned.dir_of(partition.id()) == Some(dir.index),
                false => dir.holds(partition),
            };
            let here: Vec<_> = waiting.iter().filter(is_here).collect();
            // The sync also waits for the writes that the offline logs had in flight.
            if here.is_empty() || !dir.responds().await {
                continue;
            }
            // The primary directory is not probed, but it can also have writes in flight after a segment
            // roll.
            if dir.is_primary() && dir.flusher.sync_opened(&[], &[]).await.is_err() {
                continue;
            }
            // Check the free space only for new logs, which need more than existing ones.
            let (mut may_make, mut is_forgotten) = (None, false);
            for (offline, partition) in here {
                if offline.is_uncreated {
                    if !*may_make.get_or_insert_with(|| dir.disk.has_room(EMPTY_LOG_BYTES)) {
                        continue;
                    }
                    is_forgotten = is_forgotten || self.rewrite_for(dir, partition).await;
                    if !is_forgotten {
                        break;
                    }
                }
                match self.attempt(dir, image, partition, offline).await {
                    Attempt::Replaced(new) => changed.push(new),
                    Attempt::Failed => {}
                    Attempt::DirUnavailable => break,
                }
            }
        }
        if changed.iter().any(|partition| partition.is_damaged()) {
            self.node_wide().alerts.needs_repair.notify_one();
        }
        changed
    }

    /// Removes the entries of earlier partitions from a directory's checkpoints. One rewrite serves
    /// `partition` and all partitions created after it.
    async fn rewrite_for(&self, dir: &LogDir<E>, partition: &Partition<E>) -> bool {
        match dir.holds(partition) {
            true => self.forget_earlier(dir, partition.topic.as_str(), &[partition.index]).await,
            false => dir.rewrite_checkpoints().await,
        }
    }

    async fn attempt(
        self: &Arc<Self>,
        dir: &Arc<LogDir<E>>,
        image: &Arc<Image>,
        waiting: &Partition<E>,
        offline: &Offline,
    ) -> Attempt<E> {
        let index = waiting.index;
        let Some(topic) = image.topic_by_id(waiting.topic_id) else { return Attempt::Failed };
        let Some(partition) = topic.partition(index) else { return Attempt::Failed };
        let opened = dir.unless_offline(async {
            let is_released = if offline.is_uncreated {
                self.release_journal(dir, topic, &[index]).await
            } else {
                let id = Some(waiting.id());
                ottla_core::planted!("buffer/outlives-its-log": id = None);
                dir.flusher.journal.retire_entries_of(id.as_slice()).await.is_ok()
            };
            if !is_released {
                return Err(Attempt::Failed);
            }
            let log = if offline.is_uncreated {
                self.create_logs(dir, image, topic.id, &[index], offline.log_start).await.remove(0)
            } else {
                self.reopen(dir, image, waiting.id(), partition, offline).await
            };
            match &log {
                Ok(log) => tracing::warn!("{} is now online. It was offline: {}", log.dir(), offline.why),
                Err(still) if matches!(still.trouble, Trouble::Exhausted | Trouble::Full) => {
                    return Err(Attempt::DirUnavailable);
                }
                Err(still) if still.may_open && still.why == offline.why => {
                    waiting.still_unopened(partition.in_sync.iter().any(|node| *node != self.node.0));
                    return Err(Attempt::Failed);
                }
                Err(still) => tracing::error!(
                    name: "open-replica",
                    "{}-{index} is offline: {}", topic.name, still.why
                ),
            }
            let mut logs = [log];
            self.sync_opened(dir, logs.iter_mut().collect()).await;
            let [log] = logs;
            if log.is_ok() {
                // After a failure the entries are removed later, and before any truncation.
                let _ = dir.flusher.journal.forget_inherited(&[waiting.id()]).await;
            }
            Ok(log)
        });
        // Check the directory again, because the watcher takes a partition offline only if it is already in
        // the table.
        let log = match opened.await.filter(|_| dir.is_online()) {
            Some(Ok(log)) => log,
            Some(Err(attempt)) => return attempt,
            None => return Attempt::DirUnavailable,
        };
        self.insert(
            topic,
            vec![self.partition(Some(dir), (topic, index), log, waiting.last_high_watermark())],
        );
        self.take_role(image, topic, index, waiting.as_leader().proposal())
            .await
            .map_or(Attempt::Failed, Attempt::Replaced)
    }

    /// Opens a log that has been offline, and replays its pending journal entries.
    async fn reopen(
        self: &Arc<Self>,
        dir: &Arc<LogDir<E>>,
        image: &Arc<Image>,
        id: PartitionId,
        partition: &PartitionImage,
        offline: &Offline,
    ) -> Result<Log<E::Disk>, Offline> {
        let Offline { recovery_point, log_start, .. } = *offline;
        // The offline state does not record whether the page cache can be trusted, so assume that it cannot.
        let known = Known { recovery_point, log_start, clean: false, cache_in_doubt: true };
        let (log, mut report) =
            self.open_in_background(dir, image, id, known, self.may_lack_end(dir, partition)).await?;
        let entries = dir.flusher.journal.pending_entries(id).await;
        let entries = entries.map_err(|e| replay_failed(&e, known))?;
        self.replay(dir, partition, log, &entries, known, &mut report).await
    }
}
