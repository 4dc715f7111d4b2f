//! The committed metadata, replayed by the simulator from the metadata log's writes.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use ottla_broker::inspect::ReplicaState;
use ottla_chaos_check::{Subject, Violation};
use ottla_core::{
    collect::CollectTree,
    controller::{
        Image, PartitionImage,
        records::{Feature, Record},
        snapshot,
    },
    raft::control::{Control, controls_of},
    record::batch::records,
    types::{LeaderEpoch, NodeId},
};
use ottla_sim::durability::Durability;

use super::{Context, elections::Decision};
use crate::{
    checks::writes::{Writes, Written},
    common::{hosts::name, settings::METADATA_LOG as LOG},
    workloads::{
        effect::{CORDONED, Effect},
        notebook::Confirmation,
    },
};

/// The metadata after one committed batch.
struct Version {
    end: i64,
    epoch: LeaderEpoch,
    image: Arc<Image>,
    /// Empty before the first record of voters.
    voters: BTreeSet<i32>,
    /// When a majority had written the batch, which is before its commit, and when the commit was seen.
    replicated: Duration,
    seen: Duration,
}

/// Every version of the committed metadata.
#[derive(Default)]
pub(super) struct Metadata {
    versions: Vec<Version>,
    /// Whether the model was abandoned, because the writes no longer show what was committed.
    pub(super) is_lost: bool,
    /// How far each node's image was compared.
    compared: [i64; 10],
    /// The number of lost disks when the model was last up to date.
    disk_losses: u64,
    /// When the model learned of the last of them.
    disk_lost_at: Option<Duration>,
}

impl Metadata {
    pub(super) fn end(&self) -> i64 {
        self.versions.last().map_or(0, |version| version.end)
    }

    pub(super) fn image(&self) -> Option<&Image> {
        self.versions.last().filter(|_| !self.is_lost).map(|version| &*version.image)
    }

    /// RAFT-9: what the controller has committed is durable on a majority. META-4: every image is the replay of the log.
    pub(super) fn advance(&mut self, context: &mut Context<'_>) -> Result<(), Violation> {
        // The log of a controller has every committed record. Another node may have skipped some with a snapshot.
        let controllers = context.views().filter(|(_, view)| view.controls.is_some());
        let newest = controllers.map(|(node, view)| (node, view.replayed.0)).max_by_key(|(_, end)| *end);
        if let Some((node, end)) = newest.filter(|_| !self.is_lost) {
            let committed = context.watch.writes.committed(LOG, node, self.end(), end);
            match committed.filter(|batches| !batches.iter().any(|batch| is_ambiguous(context, node, batch)))
            {
                Some(batches) => batches.iter().try_for_each(|batch| self.append(context, node, batch))?,
                None => self.is_lost = true,
            }
            let disk_losses = context.world.counts().disk_losses;
            if std::mem::replace(&mut self.disk_losses, disk_losses) != disk_losses {
                self.disk_lost_at = Some(context.world.elapsed());
            }
        }
        for (node, path) in std::mem::take(&mut context.watch.writes.snapshots) {
            match self.check_snapshot(context, node, &path) {
                Some(result) => context.watch.findings.note(context.world, result),
                None => context.watch.writes.snapshots.push((node, path)),
            }
        }
        for (node, view) in context.views() {
            let end = view.replayed.0;
            if self.compared[node] != end
                && let Ok(at) = self.versions.binary_search_by_key(&end, |version| version.end)
            {
                self.compared[node] = end;
                if *self.versions[at].image != *view.image {
                    return Err(Violation::new(format!(
                        "META-4: the image of node {node} at offset {end} is not the replay of {LOG}"
                    ))
                    .node(node)
                    .about(Subject::Quorum));
                }
            }
        }
        Ok(())
    }

    /// META-5: a snapshot has the committed metadata, voters and epoch of its offset. `None` if the model is not that far yet.
    fn check_snapshot(
        &self,
        context: &Context<'_>,
        node: usize,
        path: &str,
    ) -> Option<Result<(), Violation>> {
        let id = path.rsplit_once('/').and_then(|(_, file)| snapshot::parse_file_name(file));
        let Some(id) = id.filter(|_| !self.is_lost && !context.watch.excuses.disks.is_damaged(node, LOG))
        else {
            return Some(Ok(()));
        };
        let version =
            self.versions.get(self.versions.partition_point(|version| version.end < id.offset.0))?;
        // A later snapshot may have replaced it by now.
        let Some(bytes) = context.world.read_file(&name(node), path) else { return Some(Ok(())) };
        let mismatch = match snapshot::read(&bytes, id) {
            Err(why) => format!("cannot be read: {why}"),
            Ok(_) if (version.end, version.epoch) != (id.offset.0, id.epoch) => {
                format!("should end at offset {} of epoch {}", version.end, version.epoch)
            }
            Ok((image, ..)) if image != *version.image => format!("is not the replay of {LOG}"),
            Ok((_, members, _))
                if !version.voters.is_empty()
                    && !members.voters.nodes().map(|voter| voter.0).eq(version.voters.iter().copied()) =>
            {
                format!("does not have the voters {:?}", version.voters)
            }
            Ok(_) => return Some(Ok(())),
        };
        Some(Err(Violation::new(format!(
            "META-5: node {node} has written the snapshot {path}, which {mismatch}"
        ))
        .node(node)
        .about(Subject::Quorum)))
    }

    fn append(
        &mut self,
        context: &mut Context<'_>,
        controller: usize,
        written: &Written,
    ) -> Result<(), Violation> {
        let (batch, last) = (written.batch(), self.versions.last());
        let before = last.map(|last| last.voters.clone()).unwrap_or_default();
        let (mut image, mut voters) =
            (last.map(|last| Image::clone(&last.image)).unwrap_or_default(), before.clone());
        let unreadable = |why| {
            Violation::new(format!("META-1: offset {} of {LOG} cannot be read: {why}", batch.base_offset()))
                .about(Subject::Quorum)
        };
        if batch.is_control() {
            for (_, control) in controls_of(&batch).map_err(unreadable)? {
                if let Control::Voters(set) = control {
                    voters = set.nodes().map(|node| node.0).collect_tree();
                }
            }
        } else {
            let mut decision = Decision::default();
            for record in records(batch.payload()) {
                decision.replay(
                    &mut image,
                    &Record::decode(record.value.unwrap_or_default()).map_err(unreadable)?,
                );
            }
            if let Err(violation) = decision.check(context, &image) {
                context.watch.findings.add(context.world, written.first_at, violation);
            }
        }
        if last.is_some_and(|last| image.feature(Feature::VERSION) < last.image.feature(Feature::VERSION)) {
            return Err(Violation::new(format!(
                "NOT DONE: offset {} of {LOG} lowers the format version",
                batch.base_offset()
            ))
            .about(Subject::Metadata));
        }
        // A new voter set counts from when it is appended, which may be before this batch is committed. It differs by one voter.
        let fewest = context
            .views()
            .map(|(_, view)| view.members.voters.len())
            .chain([before.len(), voters.len()])
            .min();
        let majority = fewest.unwrap_or_default() / 2 + 1;
        // A voter's confirmation can still be on its way when its disk is lost.
        let has_lost_disks = self.disk_losses != context.world.counts().disk_losses
            || self.disk_lost_at.is_some_and(|lost_at| written.at <= lost_at);
        let holders = self.holders(context, written);
        if holders.len() < majority && !has_lost_disks && 0 < self.end() {
            return Err(Violation::new(format!(
                "RAFT-9: node {controller} has committed offset {} of {LOG}, which is durable only on the nodes {holders:?}",
                batch.base_offset()
            )).node(controller).partition(LOG).offset(batch.base_offset()).about(Subject::Quorum));
        }
        let replicated =
            context.watch.writes.replicated_at(LOG, written, majority).filter(|_| !has_lost_disks);
        let (replicated, seen) = (replicated.unwrap_or(written.at), context.world.elapsed());
        let (end, epoch) = (written.end(), batch.leader_epoch());
        self.versions.push(Version { end, epoch, image: Arc::new(image), voters, replicated, seen });
        Ok(())
    }

    /// The nodes that have a batch on their devices, or had it before a snapshot or a fault removed it.
    fn holders(&self, context: &Context<'_>, batch: &Written) -> Vec<usize> {
        let holds = |node: &usize| {
            let chain = context.watch.writes.chain(LOG, *node);
            let copy = chain.and_then(|chain| chain.batches.get(&batch.batch().base_offset().0));
            let has_copy = copy.filter(|copy| copy.bytes == batch.bytes).is_some_and(|copy| {
                let durability = copy.durability(context.world);
                matches!(durability, Durability::Durable | Durability::Replaced)
            });
            has_copy || context.watch.excuses.disks.is_damaged(*node, LOG)
        };
        (1..=context.plan.nodes).filter(holds).collect()
    }

    /// Whether a batch that the model lacks may have been committed by `time`. The model advances only while the active controller
    /// serves, but a node also controls while its broker starts or stops.
    pub(super) fn is_behind(&self, writes: &Writes, time: Duration) -> bool {
        // The tail of an earlier epoch cannot be committed after the last version.
        let can_follow = |written: &Written| {
            self.versions.last().is_none_or(|last| written.batch().leader_epoch() >= last.epoch)
        };
        let chains = writes.chains.get(LOG).into_iter().flat_map(BTreeMap::values);
        let mut tails = chains.flat_map(|chain| chain.batches.range(self.end()..));
        !self.is_lost && tails.any(|(_, written)| written.first_at <= time && can_follow(written))
    }

    /// Whether a node has been in sync for a replica's partition, with one registration, ever since the time `since`.
    pub(super) fn was_in_sync(&self, since: Duration, node: usize, state: &ReplicaState) -> bool {
        let versions = &self.versions[self.current_at(since)..];
        let epoch = |version: &Version| {
            let partition = version.image.partition(state.topic_id, state.index)?;
            let broker = version.image.broker(NodeId(node as i32)).filter(|broker| broker.is_active())?;
            partition.in_sync.contains(&broker.node.0).then_some(broker.epoch)
        };
        let first = versions.first().and_then(epoch);
        first.is_some() && !self.is_lost && versions.iter().all(|version| epoch(version) == first)
    }

    /// The earliest version that may have been current at a time.
    fn current_at(&self, time: Duration) -> usize {
        self.versions.partition_point(|version| version.seen <= time).saturating_sub(1)
    }

    /// Checks that a confirmed request has its effect in a version that was current while the request was
    /// pending. Returns `Ok(false)` if that cannot be decided yet, which never happens once the run
    /// `has_ended`.
    ///
    /// # Errors
    /// Returns a violation if no such version has the effect.
    pub(super) fn verdict(&self, confirmation: &Confirmation, has_ended: bool) -> Result<bool, Violation> {
        let Confirmation { asked, confirmed, effect, .. } = confirmation;
        let mut candidates = self.versions[self.current_at(*asked)..]
            .iter()
            .filter(|version| version.replicated <= *confirmed);
        if self.is_lost || candidates.any(|version| version.shows(effect)) {
            return Ok(true);
        }
        if !has_ended && self.versions.last().is_none_or(|last| last.replicated <= *confirmed) {
            return Ok(false);
        }
        Err(Violation::new(format!(
            "NOT DONE: at {confirmed:.3?} {effect:?} is confirmed to an operator, and the committed metadata does not have that"
        )).about(Subject::Metadata))
    }
}

impl Version {
    fn shows(&self, effect: &Effect) -> bool {
        let partition = |(topic, index): &(String, i32), is: &dyn Fn(&PartitionImage) -> bool| {
            self.image.topic(topic).and_then(|topic| topic.partitions.get(*index as usize)).is_some_and(is)
        };
        match effect {
            Effect::Created { topic, partitions, replicas } => self.image.topic(topic).is_some_and(|topic| {
                topic.partitions.len() == *partitions
                    && topic.partitions.iter().all(|p| p.replicas.len() == *replicas)
            }),
            Effect::Grown { topic, partitions } => {
                self.image.topic(topic).is_some_and(|topic| topic.partitions.len() == *partitions)
            }
            Effect::Deleted(topic) => self.image.topic(topic).is_none(),
            Effect::Configured { topic, name, value } => {
                self.image.topic(topic).is_some_and(|topic| topic.configs.get(*name) == Some(value))
            }
            Effect::BrokersConfigured { node, name, value } => {
                self.image.broker_configs(node.map(NodeId)).get(*name) == Some(value)
            }
            Effect::Reassigned(place, to) => {
                partition(place, &|p| p.replicas.iter().filter(|node| !p.removing.contains(node)).eq(to))
            }
            Effect::Cancelled(place) => partition(place, &|p| p.adding.is_empty() && p.removing.is_empty()),
            Effect::Replicated(place, count) => {
                partition(place, &|p| p.replicas.len() == count + p.removing.len())
            }
            Effect::Drained(node) => {
                self.image.topics().all(|topic| topic.partitions.iter().all(|p| !p.has_replica(*node)))
            }
            // A drained broker stays empty as long as the others are enough.
            Effect::CreatedAfterDrain { topic, drained } => {
                let is_open = |node: NodeId| !self.image.broker_configs(Some(node)).contains_key(CORDONED);
                let others = self.image.brokers().filter(|b| b.node.0 != *drained && is_open(b.node)).count();
                self.image.topic(topic).is_some_and(|topic| {
                    topic.partitions.iter().all(|p| !p.has_replica(*drained) || others < p.replicas.len())
                })
            }
            Effect::Reset { topic, name } => {
                self.image.topic(topic).is_some_and(|topic| !topic.configs.contains_key(*name))
            }
            Effect::Finalized(level) => self.image.feature(Feature::VERSION) == *level,
            Effect::PreferredElected(place) => {
                partition(place, &|p| p.leader.map(|leader| leader.0) == p.replicas.first().copied())
            }
            Effect::Unregistered(node) => {
                self.image.broker(NodeId(*node)).is_none() && self.shows(&Effect::Drained(*node))
            }
            Effect::VoterAdded(node) => self.voters.contains(node),
            Effect::VoterRemoved(node) => !self.voters.contains(node),
            // This effect is checked against the replicas instead.
            Effect::Trimmed(..) => true,
        }
    }
}

/// Whether a batch that the controller once wrote may not be the committed one. That is so if other nodes have written another at its
/// offset, and the controller's file is gone: a snapshot may have replaced its log without a truncation.
fn is_ambiguous(context: &Context<'_>, controller: usize, batch: &Written) -> bool {
    let (writes, base) = (&context.watch.writes, batch.batch().base_offset().0);
    let copy_of = |node| writes.chain(LOG, node)?.covering(base);
    let is_gone = |own: &Written| own.durability(context.world) == Durability::Replaced;
    (1..=context.plan.nodes).filter_map(copy_of).any(|copy| copy.bytes != batch.bytes)
        && copy_of(controller).is_some_and(is_gone)
}
