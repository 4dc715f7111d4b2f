//! Checks that every client and every background task makes progress after the last fault.
//!
//! This runs before a restart could hide a stalled task.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_broker::inspect::ReplicaState;
use ottla_chaos_check::log::Clock;
use ottla_core::{
    collect::CollectTree,
    types::{Offset, PartitionIndex, Uuid},
};

use super::Checker;
use crate::{
    cluster::Cluster,
    common::hosts::name,
    excuses::Relaxed,
    plan::{BrokerSetting, Fault, Topic},
};

/// Records count as overdue if the reason for their removal is this old. Younger ones would only make each run wait for them.
const OVERDUE: Duration = Duration::from_secs(4);

/// From this latency on, looking up a log start takes a good part of the interval between two retention checks.
const SLOW_LINK_MS: u64 = 50;

/// The positions of the cluster at one moment. Every node must eventually reach them.
pub(crate) struct Marks {
    metadata: Offset,
    /// The highest log start offset and high watermark of each partition.
    partitions: BTreeMap<(Uuid, PartitionIndex), (Offset, Offset)>,
    /// For each partition of the shared topic, the records that compaction must remove, and the offset that retention must pass.
    overdue: BTreeMap<i32, (BTreeSet<i64>, i64)>,
    /// The files that wait for their removal, with their nodes.
    files: Vec<(usize, String)>,
}

impl Checker<'_> {
    pub(crate) fn marks(&self, cluster: &Cluster<'_>) -> Marks {
        let mut partitions = BTreeMap::<_, (Offset, Offset)>::new();
        for (_, state) in cluster.replicas().into_iter().filter(|(_, state)| state.leads) {
            partitions.insert((state.topic_id, state.index), (state.log_start, state.high_watermark));
        }
        let now = self.world.elapsed();
        let age = OVERDUE
            + Duration::from_millis(
                self.plan.shared.map_or(0, |shared| shared.segment_ms + shared.compaction_lag_ms),
            );
        let since = Clock {
            elapsed: now.saturating_sub(age),
            wall_ms: self.world.true_wall_ms() - age.as_millis() as i64,
            wrong_until: None,
        };
        let is_throttled =
            |fault| matches!(fault, Fault::ConfigureBrokers { setting: BrokerSetting::CleanerRate(_), .. });
        let cleans = !self.plan.events.iter().any(|event| is_throttled(event.fault));
        let shared = self.models.partitions.get(Topic::Shared.name()).into_iter().flatten().filter(
            |(_, partition)| cleans && self.watch.lock().excuses.clocks.held_until(&partition.name).is_none(),
        );
        let logs = shared.filter_map(|(index, partition)| Some((*index, partition.log.as_ref()?)));
        let removes_soon = self.plan.setting("log.segment.delete.delay.ms").is_some_and(|ms| ms <= 10_000);
        let files = cluster.members().into_iter().filter(|_| removes_soon).flat_map(|node| {
            let paths = self.world.files(&name(node)).into_iter().map(|(path, _)| path);
            // Recovery keeps a segment that a compacted one covers until the next start, but without its
            // indexes.
            paths
                .filter(|path| path.ends_with("index.deleted") || path.contains("-delete/"))
                // A directory that was set aside must be removed by the operator.
                .filter(|path| !path.contains("-stray/") && !path.contains("-replaced/"))
                .map(move |path| (node, path))
        });
        Marks {
            metadata: cluster.quorum().iter().map(|(_, view)| view.replayed).max().unwrap_or_default(),
            partitions,
            overdue: logs
                .map(|(index, log)| (index, (log.obsolete(since.elapsed), log.expired(since))))
                .collect_tree(),
            files: files.collect(),
        }
    }

    pub(crate) fn lagging_client(&self, before: &BTreeMap<String, u64>) -> Option<String> {
        // An unclean election may leave a transaction open forever, which blocks transactional writers and
        // readers.
        let elections = self.elections();
        let is_owed = |client: &str| match client {
            _ if client.starts_with(['a', 'c', 'r', 's']) => true,
            _ if client.starts_with("the group") => !elections.affects(Topic::Offsets.name()),
            _ if client.starts_with('t') => !elections.affects_writers(),
            _ => !elections.affects_shared(),
        };
        // Over a slow link, retention may move the log start again each time before a reader that has looked it up can fetch.
        let outruns_readers =
            SLOW_LINK_MS <= self.plan.latency_ms && 0 < self.plan.retained_ms + self.plan.retained_bytes;
        if outruns_readers && self.plan.readers > 0 {
            self.watch.lock().excuses.note(Relaxed::OutrunReader);
        }
        let is_outrun = |client: &str| outruns_readers && client.starts_with('r');
        let mut progress =
            self.progress().into_iter().filter(|(client, _)| is_owed(client) && !is_outrun(client));
        progress
            .find(|(client, count)| before.get(client) == Some(count))
            .map(|(client, _)| format!("{client} makes no progress"))
    }

    pub(crate) fn lagging_node(&self, cluster: &Cluster<'_>, marks: &Marks) -> Option<String> {
        let (views, replicas) = (cluster.quorum(), cluster.replicas());
        if let Some((node, view)) = views.iter().find(|(_, view)| view.replayed < marks.metadata) {
            return Some(format!("node {node} has replayed the metadata only up to {}", view.replayed));
        }
        for (node, view) in &views {
            for (topic, (index, partition)) in
                view.image.topics().flat_map(|topic| topic.indexed().map(move |p| (topic, p)))
            {
                let is_held = replicas
                    .iter()
                    .any(|(of, state)| (of, state.topic_id, state.index) == (node, topic.id, index));
                if partition.has_replica(*node as i32) && !is_held {
                    return Some(format!("node {node} has no usable replica of {}-{index}", topic.name));
                }
            }
        }
        let of_replicas = replicas.iter().find_map(|(node, state)| {
            let (_, view) = views.iter().find(|(of, _)| of == node)?;
            let is_assigned = view
                .image
                .partition(state.topic_id, state.index)
                .is_some_and(|p| p.has_replica(*node as i32));
            let lag = if is_assigned {
                self.lag_of(marks, &replicas, *node, state)?
            } else {
                "a replica that is not assigned to it".into()
            };
            Some(format!("node {node} has, of {}-{}, {lag}", state.topic, state.index))
        });
        of_replicas.or_else(|| {
            let (node, path) = marks
                .files
                .iter()
                .find(|(node, path)| self.world.files(&name(*node)).iter().any(|(left, _)| left == path))?;
            Some(format!("node {node} has not removed {path}"))
        })
    }

    /// Describes how a replica lags behind `marks`, if it does.
    fn lag_of(
        &self,
        marks: &Marks,
        replicas: &[(usize, ReplicaState)],
        node: usize,
        state: &ReplicaState,
    ) -> Option<String> {
        let &(start, end) = marks.partitions.get(&(state.topic_id, state.index))?;
        if state.high_watermark < end
            && !self.watch.lock().excuses.elections.was_unclean(&format!("{}-{}", state.topic, state.index))
        {
            return Some(format!("a high watermark that stays at offset {}", state.high_watermark));
        }
        let partition =
            self.models.partitions.get(state.topic.as_str()).and_then(|topic| topic.get(&state.index.0))?;
        let (log, watch) = (partition.log.as_ref()?, self.watch.lock());
        let is_open = log.stable_end(log.end()) < end.0;
        if is_open && watch.excuses.elections.affects(Topic::Transactions.name()) {
            return None;
        } else if state.leads && is_open {
            return Some(format!("a transaction that stays open at offset {}", log.stable_end(log.end())));
        }
        let overdue =
            marks.overdue.get(&state.index.0).filter(|_| state.topic.as_str() == Topic::Shared.name());
        // A new leader may have missed a deletion, so replicas must reach only the current leader's log
        // start.
        let leaders = replicas.iter().filter(|(_, other)| {
            other.leads && (other.topic_id, other.index) == (state.topic_id, state.index)
        });
        let leader_start = leaders.map(|(_, leader)| leader.log_start).fold(start, Offset::min);
        if state.log_start.0 < overdue.map_or(0, |(_, expired)| *expired).max(leader_start.0) {
            return Some(format!("offset {}, which retention should remove", state.log_start));
        }
        let may_rest = watch.excuses.disks.may_delay_compaction(node);
        let (obsolete, _) = overdue.filter(|(obsolete, _)| !obsolete.is_empty() && !may_rest)?;
        let present = match self.models.check_files(self.world, &watch.writes, node, &partition.name) {
            Ok(present) => present,
            Err(violation) => return Some(format!("files that differ from the committed log ({violation})")),
        };
        present
            .intersection(obsolete)
            .next()
            .map(|offset| format!("offset {offset}, which compaction should remove"))
    }
}
