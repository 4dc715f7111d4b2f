//! Deletes old records. A new log start offset is made durable before any file is deleted.

use std::sync::Arc;

use ottla_core::{env::Env, log::retention_clock::RetentionTime, types::Offset};

use super::ReplicaManager;
use crate::storage::{log_dir::LogDir, partition::Partition};

/// The number of partitions to visit before yielding to other tasks.
const VISITED_AT_ONCE: usize = 16;

impl<E: Env> ReplicaManager<E> {
    /// Applies retention to every partition as of `time`. If `time` is `None`, only retention by size
    /// applies.
    pub(crate) async fn retain(&self, time: Option<RetentionTime>) {
        let expiration_ms = self.settings.latest().producer_expiration_ms;
        for dir in &self.dirs {
            let all: Vec<_> = self.all().into_iter().filter(|p| dir.holds(p)).collect();
            let due = self.visit(dir, all, move |_, p| p.retain(time, expiration_ms).then_some(())).await;
            if due.is_some_and(|due| !due.is_empty()) {
                self.checkpoint_starts(dir).await;
            }
        }
    }

    /// Checkpoints a directory's log start offsets, then deletes the segments below them.
    pub(crate) async fn checkpoint_starts(&self, dir: &LogDir<E>) -> bool {
        let (all, flusher) = (self.all_in(dir), dir.flusher.clone());
        let starts: Vec<Offset> = all.iter().map(|p| p.checkpoint_state().log_start).collect();
        // Only segments below the recovery point can be deleted. This advances it where necessary, without
        // syncing other logs.
        if dir.call(async move { flusher.checkpoint_starts().await }).await != Some(true) {
            return false;
        }
        let now = self.env.wall();
        let deleted = self.visit(dir, all, move |at, partition| {
            let paths = Some(partition.delete_segments(starts[at], now)).filter(|paths| !paths.is_empty())?;
            Some((paths, partition.config().map_or(0, |c| c.file_delete_delay_ms)))
        });
        let Some(deleted) = deleted.await else { return false };
        deleted.into_iter().for_each(|(paths, delay_ms)| self.remove_later(dir, paths, delay_ms));
        true
    }

    /// Collects the results of a step that may wait for the disk. Returns `None` if the directory is offline.
    async fn visit<T: Send + 'static>(
        &self,
        dir: &LogDir<E>,
        partitions: Vec<Arc<Partition<E>>>,
        step: impl Fn(usize, &Arc<Partition<E>>) -> Option<T> + Send + 'static,
    ) -> Option<Vec<T>> {
        let (env, mut results) = (self.env.clone(), Vec::new());
        let visits = async move {
            for (at, partition) in partitions.iter().enumerate() {
                results.extend(step(at, partition));
                if (at + 1).is_multiple_of(VISITED_AT_ONCE) {
                    env.yield_now().await;
                }
            }
            results
        };
        dir.call(visits).await
    }
}
