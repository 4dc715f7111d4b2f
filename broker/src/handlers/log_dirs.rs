//! DescribeLogDirs, with the size of each partition and the room beside them; AlterReplicaLogDirs, which moves replicas between
//! the directories of a broker.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use ottla_core::{
    controller::Image,
    env::{Disk, Env},
    errors::ErrorCode,
    types::PartitionIndex,
};
use ottla_net::{
    messages::generated::{
        alter_replica_log_dirs::{
            AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse,
            response::{AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult},
        },
        describe_log_dirs::{
            DescribeLogDirsRequest, DescribeLogDirsResponse,
            response::{DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic},
        },
    },
    wire::Str,
};

use crate::{
    broker::Broker,
    storage::{log_dir::LogDir, partition::Partition, replicas::ReplicaManager},
};

/// Longest name of a file or directory.
const FILE_NAME_MAX: usize = 255;
/// A dot, an id of 32 characters and `-future`.
const MOVING_SUFFIX_BYTES: usize = 40;

/// The parts of a broker that the handlers of log directories use.
pub(super) struct LogDirApis<'a, E: Env> {
    replicas: &'a ReplicaManager<E>,
    taken_in: &'a tokio::sync::Mutex<Option<Arc<Image>>>,
}

impl<'a, E: Env> LogDirApis<'a, E> {
    pub(super) fn of(broker: &'a Broker<E>) -> Self {
        let Broker { replicas, taken_in, .. } = broker;
        LogDirApis { replicas, taken_in }
    }
}

fn offline(path: &str) -> DescribeLogDirsResult {
    let (log_dir, error_code) = (Str::from(path.to_owned()), ErrorCode::KafkaStorageError.code());
    DescribeLogDirsResult { log_dir, error_code, ..DescribeLogDirsResult::default() }
}

impl<E: Env> LogDirApis<'_, E> {
    pub(super) fn describe_log_dirs(&self, request: &DescribeLogDirsRequest) -> DescribeLogDirsResponse {
        let mut wanted: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
        for topic in request.topics.iter().flatten() {
            wanted.entry(&topic.topic).or_default().extend(&topic.partitions);
        }
        let is_wanted = |partition: &Partition<E>| {
            let indexes = wanted.get(partition.topic.as_str());
            request.topics.is_none() || indexes.is_some_and(|indexes| indexes.contains(&partition.index.0))
        };
        // A directory for the metadata alone is listed only if replicas are kept there.
        let dirs =
            self.replicas.dirs.iter().filter(|dir| dir.takes_replicas || 1 < self.replicas.all_in(dir).len());
        let described = dirs.map(|dir| self.describe(dir, is_wanted));
        let results = described.chain(self.replicas.unusable.iter().map(|dir| offline(&dir.name))).collect();
        DescribeLogDirsResponse { results, ..DescribeLogDirsResponse::default() }
    }

    fn describe(&self, dir: &LogDir<E>, is_wanted: impl Fn(&Partition<E>) -> bool) -> DescribeLogDirsResult {
        let unknown = |e: &std::io::Error| tracing::warn!("cannot read the free space of {}: {e}", dir.name);
        let Some(volume) = dir.is_online().then(|| dir.disk.volume().inspect_err(unknown).ok()).flatten()
        else {
            return DescribeLogDirsResult {
                is_cordoned: self.replicas.is_cordoned(dir),
                ..offline(&dir.path)
            };
        };
        // In this order, a replica that arrives meanwhile is in at least one of the lists.
        let coming = self.replicas.incoming(dir);
        let held =
            self.replicas.filter_map(|partition| dir.holds(partition).then(|| (partition.clone(), false)));
        let mut topics: BTreeMap<String, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
        for (partition, is_future_key) in
            held.into_iter().chain(coming.into_iter().map(|partition| (partition, true)))
        {
            let size_and_lag = match is_future_key {
                false => partition.size_and_lag(),
                true => {
                    let (bytes, copied) = self.replicas.move_progress(partition.id());
                    Some((bytes, partition.ends().map_or(0, |(end, _)| (end.0 - copied.0).max(0))))
                }
            };
            let Some((size, offset_lag)) = size_and_lag.filter(|_| is_wanted(&partition)) else { continue };
            topics.entry(partition.topic.to_string()).or_default().push(DescribeLogDirsPartition {
                partition_index: partition.index.0,
                partition_size: size as i64,
                offset_lag,
                is_future_key,
            });
        }
        let topic = |(name, partitions)| DescribeLogDirsTopic { name: Str::from(name), partitions };
        let bytes = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
        DescribeLogDirsResult {
            error_code: 0,
            log_dir: Str::from(volume.path),
            topics: topics.into_iter().map(topic).collect(),
            total_bytes: bytes(volume.total_bytes),
            // Without a free inode, say, nothing of it can be used.
            usable_bytes: if dir.room().check(0).is_err() { 0 } else { bytes(volume.free_bytes) },
            is_cordoned: self.replicas.is_cordoned(dir),
        }
    }

    /// Begins to move replicas. Kafka's tool for reassignments asks this for every replica whose directory its file names.
    pub(super) async fn alter_replica_log_dirs(
        &self,
        request: &AlterReplicaLogDirsRequest,
    ) -> AlterReplicaLogDirsResponse {
        // Of a partition that stands twice, the last directory counts.
        let mut wanted: BTreeMap<&str, BTreeMap<i32, &str>> = BTreeMap::new();
        for directory in &request.dirs {
            for topic in directory.topics.iter().filter(|topic| !topic.partitions.is_empty()) {
                wanted
                    .entry(&topic.name)
                    .or_default()
                    .extend(topic.partitions.iter().map(|index| (*index, &*directory.path)));
            }
        }
        let _turn = self.taken_in.lock().await;
        let mut results = Vec::new();
        for (topic, paths) in wanted {
            let request = |(index, path): (i32, &str)| {
                // Kafka gives the directory of a partition that moves a longer name for the time.
                let is_too_long = FILE_NAME_MAX < format!("{topic}-{index}").len() + MOVING_SUFFIX_BYTES;
                let requested = match is_too_long {
                    true => Err(ErrorCode::InvalidTopicException),
                    false => self.replicas.request_move(topic, PartitionIndex(index), path),
                };
                AlterReplicaLogDirPartitionResult {
                    partition_index: index,
                    error_code: requested.err().map_or(0, ErrorCode::code),
                }
            };
            let partitions = paths.into_iter().map(request).collect();
            results
                .push(AlterReplicaLogDirTopicResult { topic_name: Str::from(topic.to_owned()), partitions });
        }
        if let Err(e) = Box::pin(self.replicas.save_placement(|_| false)).await {
            tracing::error!(name: "write-file", "recording the moves of replicas failed: {e}");
            let accepted = results
                .iter_mut()
                .flat_map(|topic| &mut topic.partitions)
                .filter(|result| result.error_code == 0);
            accepted.for_each(|result| result.error_code = ErrorCode::KafkaStorageError.code());
        }
        AlterReplicaLogDirsResponse { results, ..AlterReplicaLogDirsResponse::default() }
    }
}
