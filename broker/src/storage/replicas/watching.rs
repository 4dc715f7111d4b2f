//! Checks the active segments in turn, because records are lost if their file is removed or emptied
//! externally.

use std::{ops::Bound, sync::Arc};

use ottla_core::{env::Env, types::PartitionIndex};

use super::ReplicaManager;
use crate::storage::{log_dir::LogDir, partition::Partition};

/// The number of logs checked per step.
const LOGS_AT_ONCE: usize = 100;

/// The segment checker of one directory. It runs continuously, so it reuses its buffers.
pub(crate) struct LogWatch<E: Env> {
    /// The partition that was checked last.
    last: (String, PartitionIndex),
    partitions: Vec<Arc<Partition<E>>>,
    path: String,
}

impl<E: Env> LogWatch<E> {
    pub(crate) fn new() -> LogWatch<E> {
        let (last, path) = ((String::with_capacity(256), PartitionIndex(0)), String::with_capacity(512));
        LogWatch { last, partitions: Vec::with_capacity(LOGS_AT_ONCE + 1), path }
    }

    /// Checks the next logs. This may wait for the disk, but holds no lock meanwhile.
    pub(crate) fn step(&mut self, replicas: &ReplicaManager<E>, dir: &LogDir<E>) {
        self.select(replicas);
        self.partitions.push(replicas.metadata.clone());
        for partition in self.partitions.drain(..).filter(|partition| dir.holds(partition)) {
            let _under_way = dir.watch.begin(0, 0);
            partition.check_active_segment(&dir.disk, &mut self.path);
        }
    }

    fn select(&mut self, replicas: &ReplicaManager<E>) {
        let (table, (topic, index)) = (replicas.table.read(), &mut self.last);
        let topics = table.by_name.range::<str, _>((Bound::Included(topic.as_str()), Bound::Unbounded));
        let later = topics.flat_map(|(name, partitions)| {
            partitions.range((
                if name == topic { Bound::Excluded(*index) } else { Bound::Unbounded },
                Bound::Unbounded,
            ))
        });
        self.partitions.extend(later.take(LOGS_AT_ONCE).map(|(_, partition)| partition.clone()));
        topic.clear();
        if let Some(last) = self.partitions.get(LOGS_AT_ONCE - 1) {
            topic.push_str(last.topic.as_str());
            *index = last.index;
        }
    }
}
