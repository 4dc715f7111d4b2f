//! Lets a log directory that may come from a backup or an old volume image catch up, before anything is served.
//!
//! The original may have uploaded more since the backup, and used later leader epochs. A sole replica that led as it is would
//! remove those records from its manifest, and give their offsets and epochs to others.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use ottla_core::types::NodeId;
use ottla_core::{
    controller::PartitionImage, env::until, log::unsynced::cache_id, remote::Manifest, types::Mono,
};
use ottla_core::{env::Env, remote::keys, types::Uuid};
use tokio_util::sync::CancellationToken;

use super::empty_replicas;
use crate::health::Reporter;
use crate::quorum::Quorum;
use crate::remote::Remote;
use crate::storage::replicas::ReplicaManager;
use crate::storage::{
    last_mount::LastMount, log_dir::LogDir, partition::tiering::TierState, replicas::Checkpoints,
};
use crate::{broker::Broker, storage::partition::Partition};

const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// How long a start waits for the manifests, unless its directory is known to be a copy.
const COMPARISON_MAX: Duration = Duration::from_secs(2);
const MANIFESTS_AT_ONCE: usize = 32;
const APPLY_PAUSE: Duration = Duration::from_millis(10);

/// Compares the replicas of a starting node with the object store.
#[derive(Clone)]
pub(super) struct StoreCatchUp<E: Env> {
    env: E,
    node: NodeId,
    health: Arc<Reporter<E>>,
    quorum: Arc<Quorum<E>>,
    remote: Arc<Remote<E>>,
    replicas: Arc<ReplicaManager<E>>,
    stopping: CancellationToken,
}

impl<E: Env> StoreCatchUp<E> {
    pub(super) fn of(broker: &Broker<E>) -> Self {
        StoreCatchUp {
            env: broker.env.clone(),
            node: broker.node,
            health: broker.health.clone(),
            quorum: broker.quorum.clone(),
            remote: broker.remote.clone(),
            replicas: broker.replicas.clone(),
            stopping: broker.stopping.clone(),
        }
    }

    /// Returns whether every sole replica of a tiered topic has what its manifest has. Only a stop ends the attempts.
    pub(super) async fn catch_up_with_store(&self) -> bool {
        while !self.stopping.is_cancelled() {
            let Err(why) = self.try_to_catch_up(None).await else { return true };
            if self.remote.needs_adoption() {
                // `ottla cluster adopt-store` needs a broker that serves.
                self.replicas
                    .all()
                    .iter()
                    .for_each(|partition| partition.manifest_check().set_behind(partition.is_uploaded()));
                return true;
            }
            tracing::warn!(
                "log.dirs is a copy, and is not served until it has been compared with the object store: {why}"
            );
            self.env.sleep(RETRY_PAUSE).await;
        }
        false
    }

    /// Does the same for as long as the store responds quickly, since an old image of a volume looks like the original. If it
    /// does not, the partitions of a directory that may be such an image lead only after their comparison.
    pub(super) async fn compare_with_store(&self, checkpoints: &[Checkpoints]) {
        for (dir, found) in self.replicas.dirs.iter().zip(checkpoints).filter(|(dir, _)| dir.is_online()) {
            let candidates = if found.clean { self.replicas.all_in(dir) } else { Vec::new() };
            empty_replicas::load(&dir.disk, &candidates);
        }
        let compared = self.try_to_catch_up(Some(self.env.now() + COMPARISON_MAX)).await;
        let image = self.quorum.image();
        for (dir, found) in self.replicas.dirs.iter().zip(checkpoints).filter(|(dir, _)| dir.is_online()) {
            // A store that is another cluster's has nothing to compare with.
            let may_be_snapshot = found.last_mount == LastMount::Other && !self.remote.needs_adoption();
            // One of several replicas is done once it has caught up with a leader. If all volumes were put back, it may be
            // elected before that.
            let is_pending = |p: &Arc<Partition<E>>| {
                let is_sole =
                    image.partition(p.topic_id, p.index).is_some_and(|listed| listed.replicas.len() == 1);
                p.is_uploaded() && (compared.is_err() || !is_sole)
            };
            if may_be_snapshot {
                self.replicas
                    .all_in(dir)
                    .into_iter()
                    .filter(is_pending)
                    .for_each(|p| p.manifest_check().set_behind(true));
            }
            match &compared {
                Err(why) if may_be_snapshot => tracing::warn!(
                    "a log directory has been mounted again and may be an old snapshot, so its partitions lead only once they \
                     have been compared with the object store: {why}"
                ),
                Err(why) => tracing::info!("the logs will be compared with the object store later: {why}"),
                Ok(()) => {}
            }
            if may_be_snapshot {
                let (this, dir) = (self.clone(), dir.clone());
                self.env.spawn("note-compared", async move { this.note_once_compared(&dir).await });
            } else if found.last_mount == LastMount::None {
                self.note_compared(dir).await;
            }
        }
    }

    /// Only the process knows which replicas are behind, so until none is, a restart must suspect the directory again.
    async fn note_once_compared(&self, dir: &Arc<LogDir<E>>) {
        let is_behind = |p: &Arc<Partition<E>>| p.is_uploaded() && p.manifest_check().is_behind();
        while self.replicas.all_in(dir).iter().any(is_behind) {
            if self.stopping.run_until_cancelled(self.env.sleep(RETRY_PAUSE)).await.is_none() {
                return;
            }
        }
        self.note_compared(dir).await;
    }

    async fn note_compared(&self, dir: &LogDir<E>) {
        let (disk, cache) = (dir.disk.clone(), cache_id(&self.env, &dir.disk));
        if let Some(Err(e)) = dir.call(async move { LastMount::write(&disk, cache).await }).await {
            tracing::warn!("the comparison with the object store cannot be recorded: {e}");
        }
    }

    async fn try_to_catch_up(&self, deadline: Option<Mono>) -> Result<(), String> {
        let image = self.quorum.image();
        // A replica with a leader gets its records from there.
        let is_candidate = |partition: &Arc<Partition<E>>| {
            let listed = image.partition(partition.topic_id, partition.index);
            partition.is_uploaded() && listed.is_some_and(|p| p.replicas.len() == 1 || p.leader.is_none())
        };
        for some in self
            .replicas
            .filter_map(|partition| is_candidate(partition).then(|| partition.clone()))
            .chunks(MANIFESTS_AT_ONCE)
        {
            let loads =
                join_all(Vec::from_iter(some.iter().map(|partition| self.remote.newest_manifest(partition))));
            let manifests = match deadline {
                Some(deadline) => {
                    until(self.env.sleep_until(deadline), loads).await.ok_or("it responds slowly")?
                }
                None => loads.await,
            };
            for (partition, manifest) in some.iter().zip(manifests) {
                if let Some(manifest) = manifest? {
                    self.catch_up(partition, &manifest).await?;
                }
            }
        }
        if deadline.is_none() && image.brokers().count() == 1 {
            self.name_later_topics().await?;
        }
        Ok(())
    }

    async fn catch_up(&self, partition: &Arc<Partition<E>>, manifest: &Manifest) -> Result<(), String> {
        let listed = || self.quorum.image().partition(partition.topic_id, partition.index).cloned();
        // An eligible replica should have all that was committed. It lacks some if every disk has been put back.
        let is_first_leader = |p: &PartitionImage| {
            p.replicas.len() == 1
                || p.leader.is_none()
                    && (manifest.annotations.is_adopted || p.eligible.contains(&self.node.0))
        };
        let (Some(mut image), Some(log)) = (listed().filter(is_first_leader), partition.tier_state()) else {
            return Ok(());
        };
        let history = self.remote.history(partition, manifest)?;
        let end = history.continuation(&log).await?;
        // This comes first: a start refuses metadata that is older than a log.
        let used = image.leader_epoch.max(manifest.fence().epoch);
        if end.is_some() || image.leader_epoch < used {
            history.raise_epoch(image.leader_epoch).await?;
            while image.leader_epoch <= used {
                self.stopping
                    .run_until_cancelled(self.env.sleep(APPLY_PAUSE))
                    .await
                    .ok_or("the node stops")?;
                image = listed().ok_or("a topic has been deleted")?;
            }
        }
        let Some(end) = end else { return Ok(()) };
        history.report_outdated(log.log_end);
        self.health.flush().await;
        let epoch = partition.epoch().max(manifest.fence().epoch);
        partition
            .become_leaderless(self.node, &PartitionImage { leader: None, leader_epoch: epoch, ..image })
            .await;
        Ok(history.catch_up(&TierState { epoch, ..log }, end).await?)
    }

    /// Warns of the topics that have objects, but are not tiered in this copy's metadata.
    async fn name_later_topics(&self) -> Result<(), String> {
        let bucket = self.remote.bucket().map_err(|problem| problem.to_string())?;
        let folders = bucket.list_folders(keys::TOPICS).await.map_err(|e| e.to_string())?;
        let image = self.quorum.image();
        for id in folders.iter().filter_map(|name| name.parse::<Uuid>().ok()) {
            if image.topic_by_id(id).is_none_or(|topic| !self.remote.uploads(topic)) {
                tracing::warn!(
                    "{}/{} belongs to no tiered topic of this copy. If the topic was created or tiered after the backup, get its \
                     records back with `ottla topic attach` or `ottla restore --until --to`",
                    bucket.url(),
                    keys::topic_folder(id)
                );
            }
        }
        Ok(())
    }
}
