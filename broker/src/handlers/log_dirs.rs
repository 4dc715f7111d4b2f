//! DescribeLogDirs, with the size of each partition and the room beside them; AlterReplicaLogDirs, on the one directory that a
//! broker has.

use std::collections::{BTreeMap, BTreeSet};

use ottla_core::{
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
            request::DescribableLogDirTopic,
            response::{DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic},
        },
    },
    wire::Str,
};

use crate::{broker::Broker, storage::replicas::ReplicaManager};

/// Longest name of a file or directory.
const FILE_NAME_MAX: usize = 255;
/// A dot, an id of 32 characters and `-future`.
const MOVING_SUFFIX_BYTES: usize = 40;

/// The parts of a broker that the handlers of log directories use.
pub(super) struct LogDirApis<'a, E: Env> {
    disk: &'a E::Disk,
    replicas: &'a ReplicaManager<E>,
}

impl<'a, E: Env> LogDirApis<'a, E> {
    pub(super) fn of(broker: &'a Broker<E>) -> Self {
        let Broker { disk, replicas, .. } = broker;
        LogDirApis { disk, replicas }
    }
}

impl<E: Env> LogDirApis<'_, E> {
    pub(super) fn describe_log_dirs(&self, request: &DescribeLogDirsRequest) -> DescribeLogDirsResponse {
        let wanted = request.topics.as_ref().map(|topics| {
            let places = |topic: &DescribableLogDirTopic| {
                let name = topic.topic.to_string();
                topic
                    .partitions
                    .iter()
                    .map(move |index| (name.clone(), PartitionIndex(*index)))
                    .collect::<Vec<_>>()
            };
            topics.iter().flat_map(places).collect::<BTreeSet<(String, PartitionIndex)>>()
        });
        let mut topics: BTreeMap<String, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
        for partition in self.replicas.all() {
            let place = (partition.topic.to_string(), partition.index);
            let Some((size, lag)) = partition.size_and_lag() else { continue };
            if wanted.as_ref().is_none_or(|wanted| wanted.contains(&place)) {
                topics.entry(place.0).or_default().push(DescribeLogDirsPartition {
                    partition_index: place.1.0,
                    partition_size: size as i64,
                    offset_lag: lag,
                    is_future_key: false,
                });
            }
        }
        let topics = topics.into_iter();
        let mut result = DescribeLogDirsResult {
            topics: topics
                .map(|(name, partitions)| DescribeLogDirsTopic { name: Str::from(name), partitions })
                .collect(),
            ..DescribeLogDirsResult::default()
        };
        match self.disk.volume() {
            Ok(volume) => {
                result.log_dir = Str::from(volume.path);
                let bytes = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
                // Without a free inode, say, nothing of it can be used.
                let is_full = self.replicas.room().check(0).is_err();
                result.total_bytes = bytes(volume.total_bytes);
                result.usable_bytes = if is_full { 0 } else { bytes(volume.free_bytes) };
            }
            Err(e) => {
                tracing::warn!("cannot read the free space of the log directory: {e}");
                result.error_code = ErrorCode::KafkaStorageError.code();
            }
        }
        DescribeLogDirsResponse { results: vec![result], ..DescribeLogDirsResponse::default() }
    }

    /// Moves partitions to a directory: each is there already, or the directory is none of this broker's. Kafka's tool for
    /// reassignments asks this for every replica whose directory its file names.
    pub(super) fn alter_replica_log_dirs(
        &self,
        request: &AlterReplicaLogDirsRequest,
    ) -> AlterReplicaLogDirsResponse {
        let own = self.disk.volume().map(|volume| volume.path);
        // Kafka gives the directory of a partition that moves a longer name for the time.
        let is_too_long =
            |topic: &str, index: i32| FILE_NAME_MAX < format!("{topic}-{index}").len() + MOVING_SUFFIX_BYTES;
        let code = |path: &str, topic: &str, index: i32| match &own {
            _ if is_too_long(topic, index) => ErrorCode::InvalidTopicException,
            Err(_) => ErrorCode::KafkaStorageError,
            Ok(own) if own != path => ErrorCode::LogDirNotFound,
            Ok(_) => match self.replicas.find(topic, PartitionIndex(index)) {
                Some(partition) if partition.size_and_lag().is_none() => ErrorCode::KafkaStorageError,
                Some(_) => ErrorCode::None,
                None => match self.replicas.absence(topic, PartitionIndex(index)) {
                    // The replica may be on its way: a client asks again.
                    ErrorCode::NotLeaderOrFollower => ErrorCode::ReplicaNotAvailable,
                    code => code,
                },
            },
        };
        // Of a partition that stands twice, the last directory counts.
        let mut topics: BTreeMap<&str, BTreeMap<i32, ErrorCode>> = BTreeMap::new();
        for directory in &request.dirs {
            for topic in &directory.topics {
                let codes = topics.entry(&topic.name).or_default();
                codes.extend(topic.partitions.iter().map(|p| (*p, code(&directory.path, &topic.name, *p))));
            }
        }
        topics.retain(|_, codes| !codes.is_empty());
        let partition = |(partition_index, code): (i32, ErrorCode)| AlterReplicaLogDirPartitionResult {
            partition_index,
            error_code: code.code(),
        };
        let results = topics.into_iter().map(|(name, codes)| AlterReplicaLogDirTopicResult {
            topic_name: Str::from(name.to_owned()),
            partitions: codes.into_iter().map(partition).collect(),
        });
        AlterReplicaLogDirsResponse { results: results.collect(), ..AlterReplicaLogDirsResponse::default() }
    }
}
