//! Removing old records: the new start of a log is durable before a file goes.

use ottla_core::{env::Env, log::retention_clock::RetentionTime, types::Offset};

use super::ReplicaManager;
use crate::storage::log_dir::LogDir;

impl<E: Env> ReplicaManager<E> {
    /// Lets retention act on every partition, by this `time`; where none is given, by size alone.
    pub(crate) async fn retain(&self, time: Option<RetentionTime>) {
        let expiration_ms = self.settings.latest().producer_expiration_ms;
        for dir in &self.dirs {
            let all = self.all_in(dir);
            let due = dir.call(async move { all.iter().filter(|p| p.retain(time, expiration_ms)).count() });
            if Some(0) < due.await {
                self.checkpoint_starts(dir).await;
            }
        }
    }

    /// Makes the log starts of a directory durable, then removes what lies below them.
    pub(crate) async fn checkpoint_starts(&self, dir: &LogDir<E>) -> bool {
        let (all, flusher) = (self.all_in(dir), dir.flusher.clone());
        let starts: Vec<Offset> = all.iter().map(|p| p.checkpoint_state().log_start).collect();
        let env = self.env.clone();
        let deleted = dir.call(async move {
            // Segments go only below the recovery point. This advances it where that is needed, and syncs no other log.
            flusher.checkpoint_starts().await.then_some(())?;
            let paths =
                all.into_iter().zip(starts).map(|(p, start)| (p.delete_segments(start, env.wall()), p));
            Some(paths.filter(|(paths, _)| !paths.is_empty()).collect::<Vec<_>>())
        });
        let Some(deleted) = deleted.await.flatten() else { return false };
        for (paths, partition) in deleted {
            self.remove_later(dir, paths, partition.config().map_or(0, |c| c.file_delete_delay_ms));
        }
        true
    }
}
