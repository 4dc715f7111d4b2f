//! Creates the replicas that the metadata has newly assigned to this broker.

use std::{collections::BTreeMap, sync::Arc};

use ottla_core::{
    collect::CollectTree,
    controller::{Image, TopicImage},
    env::Env,
    log::Log,
    types::{LeaderEpoch, Offset, PartitionIndex, Uuid},
};

use super::{MADE_AT_ONCE, ReplicaManager, placing::Assigned, uncreated, unforgotten};
use crate::storage::{log_dir::LogDir, partition::Offline};

impl<E: Env> ReplicaManager<E> {
    pub(super) async fn create_missing(
        self: &Arc<Self>,
        image: &Arc<Image>,
        topic: &TopicImage,
        assigned: &Assigned,
    ) {
        let mut by_dir: BTreeMap<Option<usize>, Vec<PartitionIndex>> = BTreeMap::new();
        for id in self.missing(topic) {
            by_dir.entry(assigned.dir_of(id)).or_default().push(id.index);
        }
        let mut made = Vec::new();
        for (at, indexes) in by_dir {
            let dir = at.map(|at| &self.dirs[at]);
            let is_forgotten = match dir {
                Some(dir) => {
                    self.forget_earlier(dir, topic.name.as_str(), &indexes).await
                        && self.release_journal(dir, topic, &indexes).await
                }
                None => false,
            };
            let (count, mut logs) = (indexes.len(), Vec::new());
            for some in indexes.chunks(MADE_AT_ONCE) {
                match dir.filter(|dir| dir.is_online()) {
                    Some(dir) if is_forgotten => {
                        logs.extend(self.create_logs(dir, image, topic.id, some, Offset(0)).await)
                    }
                    Some(_) => logs.extend(some.iter().map(|_| Err(unforgotten()))),
                    None => logs.extend(some.iter().map(|_| Err(uncreated("no log directory can take it")))),
                }
            }
            for (index, log) in indexes.into_iter().zip(logs) {
                self.pause_after_many(made.len() + 1).await;
                if let Err(offline) = &log {
                    tracing::error!(
                        name: "open-replica",
                        "{}-{index} cannot be created: {}", topic.name, offline.why
                    );
                }
                let partition = self.partition(dir.map(Arc::as_ref), (topic, index), log, Offset(0));
                if topic.partition(index).is_some_and(|image| image.leader_epoch == LeaderEpoch(0)) {
                    partition.manifest_check().set_new();
                }
                made.push(partition);
            }
            if at.is_some() {
                self.node_wide().descriptors.count(at, |before| before + count);
            }
        }
        self.insert(topic, made);
    }

    /// Rewrites a directory's checkpoints if they may have entries for earlier partitions with these names.
    /// After a crash, such entries would be applied to the new partitions. Returns whether no stale entries
    /// remain.
    pub(super) async fn forget_earlier(
        &self,
        dir: &LogDir<E>,
        topic: &str,
        indexes: &[PartitionIndex],
    ) -> bool {
        let is_named = |index: &PartitionIndex| dir.checkpointed.lock().contains(&(topic.to_owned(), *index));
        if !indexes.iter().any(is_named) {
            return true;
        }
        let all = self.all_in(dir);
        let is_rewritten = dir.rewrite_checkpoints().await;
        if is_rewritten {
            *dir.checkpointed.lock() = all.iter().map(|p| (p.topic.to_string(), p.index)).collect_tree();
        }
        is_rewritten
    }

    /// Creates an empty log for each index, on the directory's own thread (THREAD-1).
    pub(super) async fn create_logs(
        self: &Arc<Self>,
        dir: &Arc<LogDir<E>>,
        image: &Arc<Image>,
        topic: Uuid,
        indexes: &[PartitionIndex],
        start: Offset,
    ) -> Vec<Result<Log<E::Disk>, Offline>> {
        let (this, own, image, wanted) = (self.clone(), dir.clone(), image.clone(), indexes.to_vec());
        let created = dir.call(async move {
            let topic = image.topic_by_id(topic).expect("the caller has the topic from this image");
            // After a stall, the partitions may have been deleted or placed elsewhere.
            let wanted = wanted.into_iter().take_while(|_| own.is_online());
            wanted.map(|index| this.create_empty_log(&own, topic, index, start)).collect()
        });
        let mut logs: Vec<_> = created.await.unwrap_or_default();
        logs.resize_with(indexes.len(), || Err(uncreated("its log directory went offline")));
        logs
    }
}
