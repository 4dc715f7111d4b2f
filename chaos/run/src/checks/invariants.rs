//! The invariants that must hold at every moment, checked from outside against the logs and metadata of all
//! nodes at once.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use ottla_broker::{
    Running,
    inspect::{QuorumView, ReplicaState},
};
use ottla_chaos_check::{Subject, Violation};
use ottla_core::{
    collect::CollectTree,
    config::is_tiered,
    controller::Image,
    record::BatchView,
    types::{LeaderEpoch, NodeId, Offset, PartitionIndex, Uuid},
};
use ottla_sim::SimEnv;

use super::units::{Unit, is_compacted, units};
use crate::{
    cluster::view::{ClusterView, Replica},
    excuses::Elections,
    workloads::{
        group::generations::{GroupLog, written_in_batch},
        target::OFFSETS_TOPIC,
    },
};

/// A partition's topic id and index.
type PartitionKey = (Uuid, PartitionIndex);

/// The part of a replica's log that its disk must not lose.
pub(crate) struct DurableLog {
    /// The topic's name and the partition's index.
    pub(crate) partition: (String, PartitionIndex),
    pub(crate) topic_id: Uuid,
    /// The log start offset.
    pub(crate) start: Offset,
    /// While a follower truncates its log: the highest log start of any replica, at which it may be restarting.
    pub(crate) restarts_up_to: Option<Offset>,
    /// The end offset of the records that are on disk.
    pub(crate) end: Offset,
    pub(crate) is_compacted: bool,
    /// Whether its disk may lack the records below a local start.
    pub(crate) is_tiered: bool,
    pub(crate) units: Vec<Unit>,
}

/// The part of one replica's log that has been read.
#[derive(Default)]
struct Log {
    /// The index of its partition in [`Invariants::partitions`].
    partition: usize,
    /// The node's incarnation and the log's truncation count when it was read. It is read again when either
    /// changes.
    read_in: (u64, u64),
    units: Vec<Unit>,
    /// The number of units that were compared with the committed log, for REPL-6.
    compared: usize,
    /// The number of units below the high watermark that were compared with the committed log, for REPL-7.
    below_watermark: usize,
    /// A leader epoch, and the number of units that were compared with the log of its leader.
    matched: (LeaderEpoch, usize),
    /// The last observed leader epoch and high watermark.
    watermark: (LeaderEpoch, Offset),
}

/// The committed part of one partition: it never changes.
#[derive(Default)]
struct Committed {
    end: Offset,
    units: Vec<Unit>,
}

/// Everything that was observed of one partition, on any node.
#[derive(Default)]
struct PartitionHistory {
    /// The highest log start offset of any replica.
    log_start: Offset,
    /// A replica that lacked committed records may have led.
    was_unclean: bool,
    committed: Committed,
    leaders: BTreeMap<LeaderEpoch, usize>,
    /// Every batch, and every record of a compacted log, by leader epoch and offset.
    appended: BTreeMap<LeaderEpoch, BTreeMap<Offset, Unit>>,
    /// The last offset of each key in a compacted log, by the key's hash.
    last_written: BTreeMap<u64, Offset>,
    /// The records of the consumer group, by the leader epoch in which they were appended.
    group_logs: BTreeMap<LeaderEpoch, GroupLog>,
}

/// The state that the invariant checks accumulate during a run.
#[derive(Default)]
pub(crate) struct Invariants {
    /// The log of each replica with its node, in the order of the last check.
    logs: Vec<((usize, PartitionKey), Log)>,
    partitions: Vec<PartitionHistory>,
    numbers: BTreeMap<PartitionKey, usize>,
    quorum_leaders: BTreeMap<LeaderEpoch, NodeId>,
    images: BTreeMap<Offset, Arc<Image>>,
    /// Each node's metadata image at its last check.
    compared: BTreeMap<usize, (Offset, Arc<Image>)>,
    /// The newest image, even if no node that has it is up.
    newest: (Offset, Arc<Image>),
    /// The replicas whose data is corrupt on disk. Their contents are not compared.
    pub(crate) corrupt: BTreeSet<(usize, String)>,
    /// Whether the operator changes the `cleanup.policy` of the shared topic.
    changes_cleanup: bool,
    /// The number of checks so far.
    pub(crate) looks: u64,
}

impl Invariants {
    pub(crate) fn new(changes_cleanup: bool) -> Invariants {
        Invariants { changes_cleanup, ..Invariants::default() }
    }

    /// The highest committed end offset that was observed for a partition.
    pub(crate) fn committed_end(&self, topic: &str, index: i32) -> i64 {
        let number =
            self.newest.1.topic(topic).and_then(|topic| self.numbers.get(&(topic.id, PartitionIndex(index))));
        number.map_or(0, |number| self.partitions[*number].committed.end.0)
    }

    /// Returns the logs that a node's disk must not lose now, as far as they were read.
    pub(crate) fn durable_logs(
        &self,
        node: usize,
        incarnation: u64,
        running: &Running<SimEnv>,
    ) -> Vec<DurableLog> {
        let image = running.quorum().image;
        let durable = |state: ReplicaState| {
            let (_, log) = self.logs.iter().find(|(of, _)| *of == (node, (state.topic_id, state.index)))?;
            let topic = image.topic_by_id(state.topic_id)?;
            let partition = (topic.name.to_string(), state.index);
            // Recovery is right to refuse a replica whose corruption the running broker has not detected yet.
            let is_corrupt = self.corrupt.contains(&(node, format!("{}-{}", state.topic, state.index)));
            let is_same = log.read_in == (incarnation, state.cuts) && !is_corrupt;
            let seen = log.units.last().map_or(state.log_start, |unit| unit.end);
            let (end, is_compacted) = (state.kept_end.min(seen), is_compacted(topic, self.changes_cleanup));
            is_same.then(|| DurableLog {
                partition,
                topic_id: state.topic_id,
                start: state.log_start,
                restarts_up_to: state.is_truncating.then_some(self.partitions[log.partition].log_start),
                end,
                is_compacted,
                is_tiered: is_tiered(&topic.configs),
                units: log.units.clone(),
            })
        };
        running.replicas().into_iter().filter_map(durable).collect()
    }

    /// Returns the records of the members' group that were committed, also those that compaction has removed since.
    pub(crate) fn group_log(&self) -> GroupLog {
        let mut committed = GroupLog::new();
        for PartitionHistory { committed: known, group_logs, .. } in &self.partitions {
            for (epoch, log) in group_logs {
                let is_committed = |at: i64| {
                    let found = known.units.binary_search_by_key(&Offset(at), |unit| unit.base);
                    found.is_ok_and(|found| known.units[found].epoch == *epoch)
                };
                committed.extend(log.iter().filter(|(at, _)| is_committed(**at)));
            }
        }
        committed
    }

    /// Checks all nodes that are up.
    ///
    /// # Errors
    /// Returns the first violation. Its message begins with its id.
    pub(crate) fn check(
        &mut self,
        ClusterView { up, views, replicas: states }: &ClusterView<'_>,
        elections: &Elections,
    ) -> Result<(), Violation> {
        self.looks += 1;
        for ((node, ..), view) in up.iter().zip(views) {
            self.check_quorum(*node, view)?;
        }
        self.forget_images(views);
        for view in views {
            if self.newest.0 < view.replayed {
                self.newest = (view.replayed, view.image.clone());
            }
        }

        self.align_logs(states);
        for (number, replica) in states.iter().enumerate() {
            self.read_log(number, replica)?;
        }
        for (number, replica) in states.iter().enumerate() {
            self.check_replica(number, replica)?;
        }
        let newest = self.newest.1.clone();
        for (number, ((leader, ..), state)) in states.iter().enumerate().filter(|(_, (_, state))| state.leads)
        {
            let counts = |node: usize| {
                // A replica that the controller knows to be damaged is rebuilt, whether or not the leader's
                // node knows that yet.
                if newest
                    .partition(state.topic_id, state.index)
                    .is_some_and(|partition| partition.damaged.contains(&(node as i32)))
                {
                    return false;
                }
                let own =
                    up.iter().find(|(other, ..)| *other == node).map(|(.., running)| running.broker_epoch());
                let view = up.iter().zip(views).find(|((node, ..), _)| node == leader);
                view.is_some_and(|(_, view)| is_counted(&view.image, state, NodeId(node as i32), own))
            };
            self.commit(states, number, counts)?;
        }
        for ((_, state), (_, log)) in states.iter().zip(&self.logs).filter(|_| elections.was_any_unclean()) {
            self.partitions[log.partition].was_unclean |=
                elections.was_unclean(&format!("{}-{}", state.topic, state.index));
        }

        self.check_followers(&newest, states)?;
        self.check_convergence(states)?;
        self.check_candidates(&newest, states)
    }

    /// Orders `logs` like `states`, so that one index identifies a replica in both. A replica that was
    /// reassigned away and returns starts with an empty log.
    fn align_logs(&mut self, states: &[Replica<'_>]) {
        let replicas = || states.iter().map(|((node, ..), state)| (*node, (state.topic_id, state.index)));
        if replicas().eq(self.logs.iter().map(|(replica, _)| *replica)) {
            return;
        }
        let mut known: BTreeMap<_, _> = self.logs.drain(..).collect_tree();
        for replica @ (_, place) in replicas() {
            let partition = *self.numbers.entry(place).or_insert(self.partitions.len());
            self.partitions.resize_with(self.numbers.len(), PartitionHistory::default);
            self.logs.push((replica, Log { partition, ..known.remove(&replica).unwrap_or_default() }));
        }
    }

    /// Checks a node's view of the quorum.
    ///
    /// RAFT-2: all nodes agree on one leader for each epoch. META-3: nodes that have replayed up to the same
    /// offset have the same image. ISR-2: no fenced broker is in an in-sync set.
    fn check_quorum(&mut self, node: usize, view: &QuorumView) -> Result<(), Violation> {
        let leads = view.leader.map(|leader| (view.epoch, leader));
        let controls = view.controls.map(|epoch| (epoch, view.replica.node));
        for (epoch, leader) in leads.into_iter().chain(controls) {
            let known = *self.quorum_leaders.entry(epoch).or_insert(leader);
            if known != leader {
                return Err(Violation::new(format!(
                    "RAFT-2: b{known} and b{leader} both lead the quorum in epoch {epoch}, as node {node} shows"
                )).node(node).about(Subject::Quorum));
            }
        }
        let is_known =
            |(at, image): &(Offset, Arc<Image>)| *at == view.replayed && Arc::ptr_eq(image, &view.image);
        if self.compared.get(&node).is_some_and(is_known) {
            return Ok(());
        }
        self.compared.insert(node, (view.replayed, view.image.clone()));
        match self.images.get(&view.replayed) {
            Some(known) if **known != *view.image => Err(Violation::new(format!(
                "META-3: node {node} has a different image at offset {} than another node had",
                view.replayed
            ))
            .node(node)
            .about(Subject::Quorum)),
            Some(_) => Ok(()),
            None => {
                self.images.insert(view.replayed, view.image.clone());
                no_fenced_in_sync(&view.image)
            }
        }
    }

    /// Drops old images that every node that is up has passed.
    fn forget_images(&mut self, views: &[QuorumView]) {
        if 1_000 < self.images.len() {
            let oldest = views.iter().map(|view| view.replayed).min().unwrap_or(Offset(0));
            self.images = self.images.split_off(&oldest);
        }
    }

    /// Reads the new part of a replica's log.
    ///
    /// REPL-2: a batch, or a record in a compacted log, never differs from what was first appended. LOG-8:
    /// compaction does not remove the last record of a key.
    fn read_log(&mut self, number: usize, (up, state): &Replica<'_>) -> Result<(), Violation> {
        let (node, incarnation, running) = **up;
        let (place, log) = ((state.topic_id, state.index), &mut self.logs[number].1);
        let seen = &mut self.partitions[log.partition];
        seen.log_start = seen.log_start.max(state.log_start);
        // A damaged replica is rebuilt from an empty log once the controller knows of the damage.
        let is_replaced = state.log_end < log.watermark.1
            && self.newest.1.partition(place.0, place.1).is_some_and(|p| p.damaged.contains(&(node as i32)));
        if log.read_in != (incarnation, state.cuts) || is_replaced {
            log.read_in = (incarnation, state.cuts);
            log.units.clear();
            (log.compared, log.below_watermark, log.matched.1) = (0, 0, 0);
            log.watermark = (LeaderEpoch(-1), Offset(0));
        }
        if !self.corrupt.is_empty()
            && self.corrupt.contains(&(node, format!("{}-{}", state.topic, state.index)))
        {
            log.units.clear();
            (log.compared, log.below_watermark, log.matched.1) = (0, 0, 0);
            return Ok(());
        }
        let from = log.units.last().map_or(state.log_start, |unit| unit.end);
        if state.readable_end <= from {
            return Ok(());
        }
        let image = running.quorum().image;
        let Some(topic) = image.topic_by_id(place.0) else { return Ok(()) };
        let is_compacted = is_compacted(topic, self.changes_cleanup);
        let local_start = is_tiered(&topic.configs).then(|| running.local_start(place.0, place.1)).flatten();
        let from = local_start.map_or(from, |start| start.max(from));
        let mut wrong = None;
        let PartitionHistory { appended, last_written, group_logs, log_start, .. } =
            &mut self.partitions[log.partition];
        let (is_of_groups, mut gone) = (topic.name.as_str() == OFFSETS_TOPIC, Vec::new());
        let read = running.read_replica(place.0, place.1, from, state.readable_end, |bytes| {
            if is_of_groups {
                let epoch = BatchView::new(bytes).expect("the batch is complete").leader_epoch();
                group_logs.entry(epoch).or_default().extend(written_in_batch(bytes));
            }
            // A compacted batch may begin before the batches that it replaced.
            for unit in units(bytes, is_compacted, *log_start).into_iter().filter(|unit| from < unit.end) {
                let (at, epoch) = (unit.base, unit.epoch);
                let known = appended.entry(epoch).or_default().entry(at).or_insert(unit);
                if !known.agrees(&unit) {
                    wrong = Some(Violation::new(format!(
                        "REPL-2: node {node} has another batch at offset {at} in epoch {epoch} of {}-{} than another node",
                        topic.name, place.1
                    )).node(node).partition_of(&topic.name, place.1).offset(at));
                }
                if known.is_gone() {
                    *known = unit;
                }
                if let Some(key) = known.key {
                    let last = last_written.entry(key).or_insert(at);
                    *last = at.max(*last);
                    gone.extend((known.is_kept && unit.is_gone()).then_some((key, at)));
                }
                log.units.push(unit);
            }
        });
        // The read fails if the replica is offline or has been removed.
        let _ = read;
        if let Some((_, at)) = gone.into_iter().find(|(key, at)| last_written[key] == *at) {
            return Err(Violation::new(format!(
                "LOG-8: node {node} has compacted the last record of a key away, at offset {at} of {}-{}",
                topic.name, place.1
            ))
            .node(node)
            .partition_of(&topic.name, place.1)
            .offset(at));
        }
        wrong.map_or(Ok(()), Err)
    }

    /// REPL-3: each epoch has one leader. REPL-4: a high watermark never decreases within an epoch, and never
    /// exceeds the log end.
    fn check_replica(&mut self, number: usize, (up, state): &Replica<'_>) -> Result<(), Violation> {
        let (node, incarnation, _) = **up;
        let (place, log) = ((state.topic_id, state.index), &mut self.logs[number].1);
        if state.leads {
            let known = *self.partitions[log.partition].leaders.entry(state.epoch).or_insert(node);
            if known != node {
                return Err(Violation::new(format!(
                    "REPL-3: nodes {known} and {node} lead {}-{} in epoch {}",
                    state.topic, place.1, state.epoch
                ))
                .node(node)
                .partition_of(&state.topic, place.1));
            }
        }
        if state.log_end < state.high_watermark {
            return Err(Violation::new(format!(
                "REPL-4: node {node}'s high watermark exceeds its log: {state:?}"
            ))
            .node(node)
            .partition_of(&state.topic, state.index));
        }
        let (epoch, watermark) = log.watermark;
        if log.read_in.0 == incarnation && epoch == state.epoch && state.high_watermark < watermark {
            return Err(Violation::new(format!(
                "REPL-4: node {node}'s high watermark fell from {watermark}: {state:?}"
            ))
            .node(node)
            .partition_of(&state.topic, state.index));
        }
        log.watermark = (state.epoch, state.high_watermark);
        Ok(())
    }

    /// Records the batches that a leader has committed. REPL-5: every in-sync replica that is up has them on
    /// disk.
    ///
    /// A replica that knows a newer epoch is not checked against this leader: it may have been reassigned
    /// away and have returned empty. `counts` selects the nodes to check.
    fn commit(
        &mut self,
        states: &[Replica<'_>],
        number: usize,
        counts: impl Fn(usize) -> bool,
    ) -> Result<(), Violation> {
        let (leader, log) = (&states[number].1, &self.logs[number].1);
        let place = (leader.topic_id, leader.index);
        for (((node, ..), other), (_, others)) in states.iter().zip(&self.logs) {
            let counts = || leader.maximal_in_sync.contains(&(*node as i32)) && counts(*node);
            let is_same = others.partition == log.partition && other.epoch <= leader.epoch;
            if is_same && other.kept_end < leader.high_watermark && counts() {
                return Err(Violation::new(format!(
                    "REPL-5: {}-{} is committed up to {} in epoch {}, and node {node}, which is in sync or proposed, lacks offset {} on disk",
                    leader.topic, place.1, leader.high_watermark, leader.epoch, other.kept_end
                )).node(node).partition_of(&leader.topic, place.1).offset(other.kept_end));
            }
        }
        let committed = &mut self.partitions[log.partition].committed;
        if leader.high_watermark <= committed.end {
            return Ok(());
        }
        let from = log.units.partition_point(|unit| unit.base < committed.end);
        for unit in log.units[from..].iter().take_while(|unit| unit.end <= leader.high_watermark) {
            committed.units.push(*unit);
            committed.end = unit.end;
        }
        Ok(())
    }

    /// REPL-7: the records below a follower's high watermark are committed. The follower serves those
    /// records, and retains them if it becomes the leader.
    fn check_followers(&mut self, image: &Image, states: &[Replica<'_>]) -> Result<(), Violation> {
        for (((node, ..), state), (_, log)) in states
            .iter()
            .zip(&mut self.logs)
            .filter(|((_, state), (_, log))| !state.leads && !self.partitions[log.partition].was_unclean)
        {
            let (committed, end) = (&self.partitions[log.partition].committed, state.high_watermark);
            let violation = |what: String| {
                Err(Violation::new(format!(
                    "REPL-7: node {node} has the high watermark {end} for {}-{}, and {what}",
                    state.topic, state.index
                ))
                .node(node)
                .partition_of(&state.topic, state.index))
            };
            while let Some(unit) =
                log.units.get(log.below_watermark).filter(|unit| unit.end <= end.min(committed.end))
            {
                let known =
                    committed.units.get(committed.units.partition_point(|known| known.end <= unit.base));
                if known.is_some_and(|known| known.base < unit.end && !known.agrees(unit)) {
                    return violation(format!("another record at offset {} than was committed", unit.base));
                }
                log.below_watermark += 1;
            }
            // A leader may have committed more than was observed, just before it went down. All in-sync
            // replicas have those records.
            let same = || {
                states.iter().filter(|(_, other)| {
                    (other.topic_id, other.index, other.epoch) == (state.topic_id, state.index, state.epoch)
                })
            };
            if committed.end < end
                && let Some((_, leader)) = same().find(|(_, other)| other.leads)
                && let Some(partition) = image.partition(state.topic_id, state.index)
                && let Some(((lacking, ..), other)) = same().find(|((other, ..), state)| {
                    let id = *other as i32;
                    state.kept_end < end
                        && partition.in_sync.contains(&id)
                        && leader.maximal_in_sync.contains(&id)
                })
            {
                return violation(format!("b{lacking}, which is in sync, lacks offset {}", other.kept_end));
            }
        }
        Ok(())
    }

    /// REPL-13: after an unclean election, an in-sync follower has the records of its leader. Before one, REPL-7 implies that.
    fn check_convergence(&mut self, states: &[Replica<'_>]) -> Result<(), Violation> {
        for (number, ((node, ..), state)) in states.iter().enumerate() {
            let log = &self.logs[number].1;
            if state.leads || !self.partitions[log.partition].was_unclean {
                continue;
            }
            let is_its_leader = |other: &ReplicaState| {
                (other.topic_id, other.index, other.epoch) == (state.topic_id, state.index, state.epoch)
                    && other.leads
                    && other.maximal_in_sync.contains(&(*node as i32))
            };
            let Some(leader) = states.iter().position(|(_, other)| is_its_leader(other)) else { continue };
            let theirs = &self.logs[leader].1.units;
            let mut matched = if log.matched.0 == state.epoch { log.matched.1 } else { 0 };
            while let Some(unit) = log.units.get(matched).filter(|unit| unit.end <= state.high_watermark)
                && let Some(known) = theirs.get(theirs.partition_point(|known| known.end <= unit.base))
            {
                if known.base < unit.end && !known.agrees(unit) {
                    let words = format!(
                        "REPL-13: node {node} is in sync for {}-{}, and has a batch of epoch {} at offset {} where its leader has one of epoch {}",
                        state.topic, state.index, unit.epoch, unit.base, known.epoch
                    );
                    return Err(Violation::new(words)
                        .node(node)
                        .partition_of(&state.topic, state.index)
                        .offset(unit.base));
                }
                matched += 1;
            }
            self.logs[number].1.matched = (state.epoch, matched);
        }
        Ok(())
    }

    /// REPL-6: every replica that could be elected, whether in sync or eligible, has all committed records on
    /// disk.
    fn check_candidates(&mut self, image: &Image, states: &[Replica<'_>]) -> Result<(), Violation> {
        for (((node, ..), state), (_, log)) in states.iter().zip(&mut self.logs) {
            let place = (state.topic_id, state.index);
            let PartitionHistory { committed, was_unclean, .. } = &self.partitions[log.partition];
            if *was_unclean || committed.end <= state.kept_end && log.compared == log.units.len() {
                continue;
            }
            let Some(partition) = image.partition(place.0, place.1) else { continue };
            let id = *node as i32;
            if !partition.in_sync.contains(&id) && !partition.eligible.contains(&id) {
                continue;
            }
            if state.kept_end < committed.end {
                return Err(Violation::new(format!(
                    "REPL-6: node {node} could lead {}-{} after epoch {}, lacks offset {} on disk, and all below {} was committed; in sync {:?}, eligible {:?}",
                    state.topic,
                    place.1,
                    partition.leader_epoch,
                    state.kept_end,
                    committed.end,
                    partition.in_sync,
                    partition.eligible
                )).node(node).partition_of(&state.topic, place.1).offset(state.kept_end));
            }

            while let Some(unit) = log.units.get(log.compared) {
                // The known committed log may have gaps. A leader is not observed while it stops, and
                // retention may remove what it committed then before its next incarnation is read.
                let at = committed.units.partition_point(|known| known.end <= unit.base);
                let Some(known) = committed.units.get(at) else { break };
                if known.base < unit.end && !known.agrees(unit) {
                    return Err(Violation::new(format!(
                        "REPL-6: node {node} could lead {}-{}, and has a batch of epoch {} at offset {} where one of epoch {} was committed",
                        state.topic, place.1, unit.epoch, unit.base, known.epoch
                    )).node(node).partition_of(&state.topic, place.1).offset(unit.base));
                }
                log.compared += 1;
            }
        }
        Ok(())
    }
}

/// Whether a leader's in-sync set refers to the current incarnation of `node`, which is registered with the
/// broker epoch `own`. An earlier incarnation may have had a different disk.
///
/// The leader's set may be older than the metadata that its own node has replayed. It then has yet to remove
/// the replicas that are out of sync in that metadata. For those it relies on a fetch of an earlier
/// incarnation, which cannot commit anything more.
///
/// A proposal with an earlier broker epoch refers to the earlier incarnation. The controller must refuse it,
/// or REPL-6 fails.
fn is_counted(image: &Image, leader: &ReplicaState, node: NodeId, own: Option<i64>) -> bool {
    let is_known = own.is_some() && image.broker(node).map(|broker| broker.epoch.0) == own;
    let is_decided = image.partition(leader.topic_id, leader.index).is_some_and(|partition| {
        let is_earlier = leader.proposed.iter().any(|(other, epoch)| *other == node.0 && Some(epoch.0) < own);
        leader.partition_epoch == Some(partition.partition_epoch.0) && !is_earlier
            || partition.in_sync.contains(&node.0)
    });
    is_known && is_decided
}

/// ISR-2: no fenced broker is in an in-sync set.
fn no_fenced_in_sync(image: &Image) -> Result<(), Violation> {
    for topic in image.topics() {
        for (index, partition) in topic.partitions.iter().enumerate() {
            let is_fenced = |n: &&i32| image.broker(NodeId(**n)).is_none_or(|broker| broker.is_fenced);
            if let Some(fenced) = partition.in_sync.iter().find(is_fenced) {
                return Err(Violation::new(format!(
                    "ISR-2: broker {fenced} is fenced and in the in-sync set of {}-{index}",
                    topic.name
                ))
                .partition_of(&topic.name, index));
            }
        }
    }
    Ok(())
}
