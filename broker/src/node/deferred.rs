//! Opens the logs that the start has left for later. Those that clients ask for come first.

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_core::{
    env::{Disk, Env},
    types::ProducerId,
};

use crate::{
    broker::Broker,
    storage::{log_dir::LogDir, partition::Partition},
};

/// The logs that are opened while metadata changes wait.
const AT_ONCE: usize = 128;
const LINKS_EVERY: Duration = Duration::from_secs(1);
/// The pause after logs were put back because their directory does not respond.
const STALLED_PAUSE: Duration = Duration::from_millis(20);

impl<E: Env> Broker<E> {
    /// After a crash, one sync of a file system saves two for each log. The returned flag is set once it is done.
    fn sync_in_background(&self, dir: &Arc<LogDir<E>>, waiting: &[Arc<Partition<E>>]) -> Arc<AtomicBool> {
        let is_synced = Arc::new(AtomicBool::new(false));
        if waiting.iter().any(|p| dir.holds(p) && p.deferred().is_some_and(|(known, _)| !known.clean)) {
            let (dir, is_synced) = (dir.clone(), is_synced.clone());
            self.env.spawn("sync-deferred", async move {
                let result = dir.blocking(|disk| Ok(disk.try_sync_all())).await;
                is_synced.store(result.unwrap_or(false), Ordering::Relaxed);
            });
        }
        is_synced
    }

    /// `next_producer` is the first producer id that the metadata had not given out at the start.
    pub(super) async fn open_deferred(
        self: Arc<Self>,
        waiting: Vec<Arc<Partition<E>>>,
        next_producer: ProducerId,
    ) {
        let mut synced: Vec<_> =
            self.replicas.dirs.iter().map(|dir| self.sync_in_background(dir, &waiting)).collect();
        let (began, count, mut waiting) = (self.env.now(), waiting.len(), VecDeque::from(waiting));
        tracing::info!("{count} logs are offline until they have been opened in the background");
        let mut links_told = began;
        while !waiting.is_empty() {
            for id in self.replicas.node_wide().alerts.take_asked().into_iter().rev() {
                self.replicas
                    .find_by_id(id.topic, id.index)
                    .into_iter()
                    .for_each(|asked| waiting.push_front(asked));
            }
            let mut some: Vec<_> = waiting.drain(..AT_ONCE.min(waiting.len())).collect();
            some.sort_by_key(|partition| partition.id());
            some.dedup_by_key(|partition| partition.id());
            let (mut last_producer, mut is_stalled) = (None, false);
            {
                let taken_in = self.taken_in.lock().await;
                let Some(image) = taken_in.as_ref().filter(|_| !self.stopping.is_cancelled()) else { return };
                for (dir, is_synced) in self.replicas.dirs.iter().zip(&mut synced) {
                    let opening = self.replicas.open_deferred(dir, &some, image, is_synced);
                    let Some((opened, last)) = opening.await else {
                        // This attempt may have changed files without syncing them.
                        *is_synced = Arc::default();
                        for partition in some.iter().filter(|partition| dir.holds(partition)) {
                            partition.forget_asked();
                            waiting.push_back(partition.clone());
                        }
                        is_stalled = true;
                        continue;
                    };
                    last_producer = last_producer.max(last);
                    self.settle_replicas(&opened, image);
                    opened.iter().for_each(|partition| self.in_sync.enqueue(partition));
                }
                // Links look at all their partitions each time.
                if waiting.is_empty() || LINKS_EVERY <= self.env.now().since(links_told) {
                    links_told = self.env.now();
                    self.links.settle(image);
                }
            }
            if Some(next_producer) <= last_producer {
                self.skip_producer_ids(last_producer).await;
            }
            if is_stalled { self.env.sleep(STALLED_PAUSE).await } else { self.env.yield_now().await }
        }
        self.settle_doubts().await;
        tracing::info!(took_ms = self.env.now().since(began).as_millis(), "all logs are open");
    }
}
