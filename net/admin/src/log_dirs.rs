//! The log directories of a broker, and moves of replicas between them.

use std::collections::BTreeMap;

use ottla_client::{
    ClientError, Env, check,
    cluster_admin::{Outcome, Place},
    messages::{
        ApiKey,
        generated::{
            alter_replica_log_dirs::{
                AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse,
                request::{AlterReplicaLogDir, AlterReplicaLogDirTopic},
            },
            describe_log_dirs::{
                DescribeLogDirsRequest, DescribeLogDirsResponse, response::DescribeLogDirsResult,
            },
        },
    },
};
use ottla_core::health::directory::DirState;

use crate::{health, nodes::Nodes};

/// The broker setting that lists the directories which get no new replicas.
pub(crate) const CORDONED: &str = "cordoned.log.dirs";
/// The controller knows no paths. With this value of [`CORDONED`] it places new partitions on other brokers.
pub(crate) const ALL_DIRS: &str = "*";

/// One log directory of a broker.
#[derive(Clone, Debug, Default)]
pub struct LogDir {
    /// Its absolute path.
    pub path: String,
    /// Whether the broker cannot use it. Its replicas and its size are then unknown.
    pub is_offline: bool,
    /// Whether it gets no new replicas.
    pub is_cordoned: bool,
    /// The free space of its file system.
    pub free: u64,
    /// The size of each replica.
    pub replicas: BTreeMap<Place, u64>,
    /// The replicas that are moving here, each with the bytes that were copied.
    pub incoming: BTreeMap<Place, u64>,
    /// Its state, such as `online`, `opening` or `slow`. Kafka and earlier releases know only `online` and `offline`.
    pub state: &'static str,
    /// The replicas that it holds beside `replicas`, because they are offline or not open yet.
    pub closed: Vec<Place>,
}

impl LogDir {
    fn of(result: &DescribeLogDirsResult) -> LogDir {
        let mut dir = LogDir {
            path: result.log_dir.to_string(),
            is_offline: result.error_code != 0,
            is_cordoned: result.is_cordoned,
            state: if result.error_code == 0 { "online" } else { "offline" },
            free: result.usable_bytes.max(0) as u64,
            ..LogDir::default()
        };
        for topic in &result.topics {
            for replica in &topic.partitions {
                let list = if replica.is_future_key { &mut dir.incoming } else { &mut dir.replicas };
                list.insert(
                    (topic.name.to_string(), replica.partition_index),
                    replica.partition_size.max(0) as u64,
                );
            }
        }
        dir
    }
}

/// Describes the directories of the broker at an address.
///
/// # Errors
/// The broker does not respond, or the client may not describe the cluster.
pub async fn describe<E: Env>(nodes: &Nodes<E>, address: &str) -> Result<Vec<LogDir>, ClientError> {
    let health = health::describe(nodes, address, true).await?.unwrap_or_default();
    let request = DescribeLogDirsRequest { topics: None };
    let response: DescribeLogDirsResponse = nodes.call(address, ApiKey::DescribeLogDirs, &request).await?;
    check(response.error_code, None)?;
    let mut dirs = Vec::from_iter(response.results.iter().map(LogDir::of));
    for dir in &mut dirs {
        let held =
            health.usage.iter().filter(|usage| usage.path == dir.path).flat_map(|usage| &usage.replicas);
        dir.closed = held
            .map(|replica| (replica.topic.clone(), replica.index))
            .filter(|place| !dir.replicas.contains_key(place))
            .collect();
    }
    for known in health.brokers.get(&health.node).iter().flat_map(|own| &own.directories) {
        let state = known.state().name();
        // A new disk may have the path of the absent one.
        if known.state() == DirState::Absent {
            dirs.push(LogDir { path: known.path.clone(), is_offline: true, state, ..LogDir::default() });
        } else if let Some(dir) = dirs.iter_mut().find(|dir| dir.path == known.path) {
            dir.state = state;
        }
    }
    Ok(dirs)
}

/// Asks the broker at an address to move replicas, each to the directory with a path. It copies them in the background.
///
/// # Errors
/// The broker does not respond.
pub async fn move_replicas<E: Env>(
    nodes: &Nodes<E>,
    address: &str,
    moves: &[(Place, String)],
) -> Result<Vec<Outcome>, ClientError> {
    let mut wanted: BTreeMap<&str, BTreeMap<&str, Vec<i32>>> = BTreeMap::new();
    for ((topic, index), path) in moves {
        wanted.entry(path).or_default().entry(topic).or_default().push(*index);
    }
    let topic =
        |(name, partitions): (&str, _)| AlterReplicaLogDirTopic { name: name.to_owned().into(), partitions };
    let dirs = wanted.into_iter().map(|(path, topics)| AlterReplicaLogDir {
        path: path.to_owned().into(),
        topics: topics.into_iter().map(topic).collect(),
    });
    let request = AlterReplicaLogDirsRequest { dirs: dirs.collect() };
    let response: AlterReplicaLogDirsResponse =
        nodes.call(address, ApiKey::AlterReplicaLogDirs, &request).await?;
    let mut outcomes = Vec::new();
    for topic in &response.results {
        let results = topic.partitions.iter();
        outcomes.extend(results.map(|result| {
            ((topic.topic_name.to_string(), result.partition_index), check(result.error_code, None))
        }));
    }
    Ok(outcomes)
}

/// Spreads the replicas of `from` over the other directories that take any: the largest first, each to the one with most space
/// left. Returns `None` if they do not fit.
pub fn plan_drain(dirs: &[LogDir], from: &LogDir) -> Option<Vec<(Place, String)>> {
    let targets = dirs.iter().filter(|dir| dir.path != from.path && !dir.is_offline && !dir.is_cordoned);
    let mut targets: Vec<_> = targets.map(|dir| (dir.free, dir.replicas.len(), &dir.path)).collect();
    let mut replicas: Vec<_> = from.replicas.iter().collect();
    replicas.sort_by_key(|(_, bytes)| std::cmp::Reverse(**bytes));
    let mut moves = Vec::new();
    for (place, bytes) in replicas {
        // Small replicas go by count: free space that differs by less than a gigabyte counts as the same.
        let fitting = targets.iter_mut().filter(|(free, ..)| bytes <= free);
        let (free, count, path) =
            fitting.max_by_key(|(free, count, _)| (*free >> 30, std::cmp::Reverse(*count)))?;
        (*free, *count) = (*free - bytes, *count + 1);
        moves.push((place.clone(), (*path).clone()));
    }
    Some(moves)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drain_uses_the_directories_that_have_room_and_take_replicas() {
        let dir = |path: &str, free| LogDir { path: path.into(), free, ..LogDir::default() };
        let replicas =
            (0..).zip([10, 50, 10]).map(|(index, bytes)| (("t".to_owned(), index), bytes)).collect();
        let from = LogDir { replicas, ..dir("/from", 1_000) };
        let mut dirs = vec![
            from.clone(),
            dir("/a", 55),
            dir("/b", 20),
            LogDir { is_cordoned: true, ..dir("/c", 1_000) },
        ];
        let moves = plan_drain(&dirs, &from).unwrap();
        assert_eq!(
            Vec::from_iter(moves.iter().map(|((_, index), to)| (*index, &**to))),
            [(1, "/a"), (0, "/b"), (2, "/b")]
        );
        dirs[2].is_offline = true;
        assert_eq!(plan_drain(&dirs, &from), None);
    }
}
