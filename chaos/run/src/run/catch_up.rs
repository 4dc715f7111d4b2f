//! After the last fault, and before any restart could hide it: every client and every background task makes progress.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_broker::{Running, inspect::ReplicaState};
use ottla_core::types::{Offset, PartitionIndex, Uuid};

use super::{Run, heal::HEAL, monitor::errors::Ailment, name};
use crate::{
    NO_PANIC,
    plan::{BrokerSetting, Fault, Oracle, Topic},
};

/// Records count as overdue if the reason for their removal is this old. Younger ones would only make each run wait for them.
const OVERDUE: Duration = Duration::from_secs(4);

/// From this latency on, looking up a log start takes a good part of the interval between two retention checks.
const SLOW_LINK_MS: u64 = 50;

/// The state of the cluster at one moment, which all of it must pass.
struct Marks {
    metadata: Offset,
    /// The highest log start offset and high watermark of each partition.
    partitions: BTreeMap<(Uuid, PartitionIndex), (Offset, Offset)>,
    /// For each partition of the shared topic, the records that compaction must remove, and the offset that retention must pass.
    overdue: BTreeMap<i32, (BTreeSet<i64>, i64)>,
    /// The files that wait for their removal, with their nodes.
    files: Vec<(usize, String)>,
}

impl Run<'_> {
    /// Waits until all has caught up. `progress` is that of the clients at the last fault.
    pub(super) async fn catches_up(&mut self, progress: &BTreeMap<String, u64>) -> Result<(), String> {
        if self.plan.oracle == Oracle::Everything {
            return Ok(());
        }
        let (marks, until) = (self.marks(), self.world.elapsed() + HEAL);
        loop {
            let Some(lag) = self.lagging_client(progress).or_else(|| self.lagging_node(&marks)) else {
                return Ok(());
            };
            if until < self.world.elapsed() {
                return Err(format!("STUCK: {HEAL:?} after the last fault was repaired {lag}"));
            }
            self.watch_until(self.world.elapsed() + Duration::from_millis(100)).await?;
        }
    }

    fn replicas(&self) -> Vec<(usize, ReplicaState)> {
        let of = |node: usize| {
            self.nodes[node].served.lock().expect(NO_PANIC).as_ref().map_or_else(Vec::new, Running::replicas)
        };
        (1..=self.plan.nodes).flat_map(|node| of(node).into_iter().map(move |state| (node, state))).collect()
    }

    fn marks(&self) -> Marks {
        let mut partitions = BTreeMap::<_, (Offset, Offset)>::new();
        for (_, state) in self.replicas().into_iter().filter(|(_, state)| state.leads) {
            partitions.insert((state.topic_id, state.index), (state.log_start, state.high_watermark));
        }
        let mut since = self.models.clock(self.world);
        let age = OVERDUE
            + Duration::from_millis(
                self.plan.shared.map_or(0, |shared| shared.segment_ms + shared.compaction_lag_ms),
            );
        (since.elapsed, since.wall_ms) =
            (since.elapsed.saturating_sub(age), since.wall_ms.map(|now| now - age.as_millis() as i64));
        let is_throttled =
            |fault| matches!(fault, Fault::ConfigureBrokers { setting: BrokerSetting::CleanerRate(_), .. });
        let cleans =
            since.wall_ms.is_some() && !self.plan.events.iter().any(|event| is_throttled(event.fault));
        let shared =
            self.models.partitions.get(Topic::Shared.name()).into_iter().flatten().filter(|_| cleans);
        let logs = shared.filter_map(|(index, partition)| Some((*index, partition.log.as_ref()?)));
        let removes_soon = self.plan.setting("log.segment.delete.delay.ms").is_some_and(|ms| ms <= 10_000);
        let files = (1..=self.plan.nodes).filter(|_| removes_soon).flat_map(|node| {
            let paths = self.world.files(&name(node)).into_iter().map(|(path, _)| path);
            // Recovery keeps a segment that a compacted one covers until the next start, without its indexes.
            paths
                .filter(|path| path.ends_with("index.deleted") || path.contains("-delete/"))
                // A directory that was set aside is the operator's to remove.
                .filter(|path| !path.contains("-stray/") && !path.contains("-replaced/"))
                .map(move |path| (node, path))
        });
        Marks {
            metadata: self.quorum().iter().map(|(_, view)| view.replayed).max().unwrap_or_default(),
            partitions,
            overdue: logs
                .map(|(index, log)| (index, (log.obsolete(since.elapsed), log.expired(since))))
                .collect(),
            files: files.collect(),
        }
    }

    fn lagging_client(&self, before: &BTreeMap<String, u64>) -> Option<String> {
        // An unclean election may leave a transaction open for ever, which holds up writers and readers of transactions.
        let is_owed = |client: &str| !self.plan.unclean || client.starts_with(['a', 'c', 'r', 's']);
        // Over a slow link, retention may move the log start again each time before a reader that has looked it up can fetch.
        let outruns_readers =
            SLOW_LINK_MS <= self.plan.latency_ms && 0 < self.plan.retained_ms + self.plan.retained_bytes;
        let is_outrun = |client: &str| outruns_readers && client.starts_with('r');
        let mut progress =
            self.progress().into_iter().filter(|(client, _)| is_owed(client) && !is_outrun(client));
        progress
            .find(|(client, count)| before.get(client) == Some(count))
            .map(|(client, _)| format!("{client} makes no progress"))
    }

    fn lagging_node(&self, marks: &Marks) -> Option<String> {
        let (views, replicas) = (self.quorum(), self.replicas());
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

    /// What a replica still has that it should have left behind.
    fn lag_of(
        &self,
        marks: &Marks,
        replicas: &[(usize, ReplicaState)],
        node: usize,
        state: &ReplicaState,
    ) -> Option<String> {
        let &(start, end) = marks.partitions.get(&(state.topic_id, state.index))?;
        if state.high_watermark < end && !self.plan.unclean {
            return Some(format!("a high watermark that stays at offset {}", state.high_watermark));
        }
        let partition =
            self.models.partitions.get(state.topic.as_str()).and_then(|topic| topic.get(&state.index.0))?;
        let (log, watch) = (partition.log.as_ref()?, self.monitor.watch());
        if state.leads && log.stable_end(log.end()) < end.0 {
            return Some(format!("a transaction that stays open at offset {}", log.stable_end(log.end())));
        }
        let overdue =
            marks.overdue.get(&state.index.0).filter(|_| state.topic.as_str() == Topic::Shared.name());
        // A new leader may have missed a removal, so only the present leader's start is owed.
        let leaders = replicas.iter().filter(|(_, other)| {
            other.leads && (other.topic_id, other.index) == (state.topic_id, state.index)
        });
        let leader_start = leaders.map(|(_, leader)| leader.log_start).fold(start, Offset::min);
        if state.log_start.0 < overdue.map_or(0, |(_, expired)| *expired).max(leader_start.0) {
            return Some(format!("offset {}, which retention should remove", state.log_start));
        }
        // A log whose compaction has failed rests for a minute or longer.
        let may_rest =
            [Ailment::DiskErrors, Ailment::FullDisk].iter().any(|ailment| watch.errors.has(node, *ailment));
        let (obsolete, _) = overdue.filter(|(obsolete, _)| !obsolete.is_empty() && !may_rest)?;
        let present =
            self.models.check_files(self.world, &watch.writes, node, &partition.name).unwrap_or_default();
        let chain = watch.writes.chain(&partition.name, node)?;
        present
            .intersection(obsolete)
            .find(|offset| log.is_known_obsolete(**offset, |later| chain.had(later)))
            .map(|offset| format!("offset {offset}, which compaction should remove"))
    }
}
