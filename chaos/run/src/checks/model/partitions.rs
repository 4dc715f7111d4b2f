//! Keeps the model of each partition up to date, and compares replicas and responses with it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    time::Duration,
};

use ottla_broker::inspect::ReplicaState;
use ottla_chaos_check::Violation;
use ottla_chaos_check::log::{CommittedLog, Response, Rules};
use ottla_core::{
    controller::{Image, TopicImage},
    record::batch::batches,
    share::config::STATE_TOPIC,
    types::NodeId,
};
use ottla_sim::World;

use super::{
    Context, Models, coordinators::Coordinators, groups::Groups, partition::Partition,
    share_state::ShareStates,
};
use crate::{
    checks::writes::{Chain, Writes, Written},
    plan::Topic,
    workloads::{
        effect::Effect,
        notebook::{Confirmation, Reading},
        operator::{SIDE_TOPIC, is_recreated},
    },
};

/// The time that a node may take to apply a topic's configuration to its logs, once its metadata has it.
const APPLIED_WITHIN: Duration = Duration::from_secs(3);

/// Puts the name of a replica's partition into a buffer.
pub(super) fn write_name(buffer: &mut String, state: &ReplicaState) {
    buffer.clear();
    write!(buffer, "{}-{}", state.topic, state.index).expect("writing to memory does not fail");
}

/// The batches in the files of a replica. A compacted segment counts in place of the old ones that it covers.
fn read_files(world: &World, disk: &str, partition: &str) -> Vec<u8> {
    let dir = format!("{partition}/");
    let mut all = Vec::new();
    let mut end = 0;
    for (path, _) in world.files(disk) {
        let base = path.strip_prefix(&dir).and_then(|name| name.strip_suffix(".log")?.parse::<i64>().ok());
        if base.is_some_and(|base| end <= base) {
            let bytes = world.read_file(disk, &path).unwrap_or_default();
            for (at, batch) in batches(&bytes).take_while(|(_, batch)| batch.is_intact()) {
                all.extend_from_slice(&bytes[at..at + batch.size().expect("the batch is complete")]);
                end = batch.last_offset().0 + 1;
            }
        }
    }
    all
}

impl Models {
    fn rules(&self, topic: &TopicImage) -> Rules {
        let config = self.config.log_config(&topic.configs);
        Rules {
            compacts: config.compact,
            retention_ms: config.retention_ms.filter(|_| config.delete),
            retention_bytes: config.retention_bytes.filter(|_| config.delete),
            tombstone_ms: config.delete_retention_ms,
            compaction_lag_ms: config.min_compaction_lag_ms,
            // Coordinators write batches without sequence numbers of their own.
            remembers_producers: !topic.name.as_str().starts_with("__"),
        }
    }

    fn find(&self, partition: &str) -> Option<&Partition> {
        let (topic, index) = partition.rsplit_once('-')?;
        self.partitions.get(topic)?.get(&index.parse().ok()?)
    }

    /// Gives a model to each partition of a topic that has none yet.
    fn add_partitions(&mut self, topic: &TopicImage) {
        let known = self.partitions.get(topic.name.as_str()).map_or(0, BTreeMap::len);
        for (index, _) in topic.indexed().skip(known) {
            let rules = self.rules(topic);
            let name = format!("{}-{index}", topic.name);
            let partition = Partition {
                log: Some(CommittedLog::new(&name, rules)),
                name,
                witness: None,
                is_current: false,
                promised_starts: BTreeMap::new(),
                compacts: rules.compacts,
                was_unclean: false,
                wrong_clock_until: None,
                corrupt_replicas: Vec::new(),
            };
            self.partitions.entry(topic.name.to_string()).or_default().insert(index.0, partition);
        }
    }

    /// Updates the configuration of a topic. Previous configurations still apply until every registered
    /// broker has this one.
    fn follow_rules(&mut self, context: &Context<'_>, newest: &Image, topic: &TopicImage) {
        let rules = self.rules(topic);
        let is_informed =
            |image: &Image| image.topic_by_id(topic.id).is_some_and(|own| own.configs == topic.configs);
        let are_all_informed = context.plan.brokers().all(|node| {
            newest.broker(NodeId(node as i32)).is_none()
                || context.views().any(|(other, view)| other == node && is_informed(&view.image))
        });
        let Some(partitions) = self.partitions.get_mut(topic.name.as_str()) else { return };
        for partition in partitions.values_mut() {
            partition.compacts |= rules.compacts;
            let Some(log) = &mut partition.log else { continue };
            log.follow_rules(rules);
            if are_all_informed {
                log.retire_rules(context.world.elapsed() + APPLIED_WITHIN);
            }
        }
    }

    pub(super) fn advance_partitions(&mut self, context: &Context<'_>) -> Result<(), Violation> {
        let newest = context.views().map(|(_, view)| view).max_by_key(|view| view.replayed);
        for topic in newest.iter().flat_map(|newest| newest.image.topics()) {
            if is_recreated(topic)
                && let Some((node, state)) =
                    context.replicas().find(|(_, state)| state.topic_id == topic.id && 0 < state.log_end.0)
            {
                return Err(Violation::new(format!(
                    "FABRICATED: node {node} has records of a deleted topic in {}-{}",
                    topic.name, state.index
                ))
                .node(node)
                .partition_of(&topic.name, state.index));
            }
            let name = topic.name.as_str();
            if !name.starts_with(SIDE_TOPIC) && context.watch.scope.is_modelled(name) {
                self.add_partitions(topic);
            }
            if let Some(newest) = newest
                && name == Topic::Shared.name()
                && context.plan.changes_cleanup()
            {
                self.follow_rules(context, &newest.image, topic);
            }
        }
        self.partitions
            .values_mut()
            .flat_map(BTreeMap::values_mut)
            .for_each(|partition| partition.begin_check(context));
        let Some(newest) = newest else { return Ok(()) };
        let has_metadata = newest.replayed.0 <= self.metadata.end();
        for ((node, incarnation, _), state) in &context.look.replicas {
            let found =
                self.partitions.get_mut(state.topic.as_str()).and_then(|topic| topic.get_mut(&state.index.0));
            let Some(partition) = found else { continue };
            partition.advance(
                &context.watch.writes,
                *node,
                state,
                &mut self.groups,
                &mut self.share_states,
                &mut self.coordinators,
            )?;
            let own = Some((*node, *incarnation, state.epoch));
            if state.leads && state.high_watermark == state.log_end {
                partition.witness = partition.witness.filter(|(.., epoch)| state.epoch < *epoch).or(own);
            }
            let is_latest = newest
                .image
                .partition(state.topic_id, state.index)
                .is_some_and(|p| p.leader_epoch == state.epoch);
            partition.is_current |= state.leads && partition.witness == own && is_latest && has_metadata;
        }
        for (node, state) in context.replicas() {
            let found =
                self.partitions.get_mut(state.topic.as_str()).and_then(|topic| topic.get_mut(&state.index.0));
            let Some(partition) = found else { continue };
            let clock = partition.clock(context.world);
            let Partition { name, log: Some(log), promised_starts, .. } = partition else { continue };
            if log.start() < state.log_start.0 {
                let trimmed = match state.topic.as_str() {
                    STATE_TOPIC => self.share_states.first_needed(state.index.0),
                    topic => context.trimmed.of(topic).get(&state.index.0).copied().unwrap_or(0),
                };
                let chains = context.watch.writes.chains.get(name).into_iter().flat_map(BTreeMap::values);
                let uncommitted = chains
                    .map(|chain| chain.batches.range(log.end()..).map(|(_, w)| w.bytes.len() as u64).sum())
                    .max();
                log.advance_start(node, state.log_start.0, trimmed, uncommitted.unwrap_or(0), clock)?;
            }
            match promised_starts.get(&node) {
                // The replica is rebuilt, perhaps from one that was down during the removal.
                Some(start)
                    if state.log_end.0 < *start || context.watch.excuses.disks.is_damaged(node, name) =>
                {
                    promised_starts.remove(&node);
                }
                Some(start) if state.log_start.0 < *start => {
                    return Err(Violation::new(format!(
                        "LOG-11: node {node} has offset {} of {name}, whose removal was confirmed",
                        state.log_start
                    ))
                    .node(node)
                    .partition(name)
                    .offset(state.log_start));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Notes the markers that any node has written beyond the committed logs. That node may have served a client, and be down by now.
    pub(super) fn note_markers(&mut self, writes: &Writes) {
        for Partition { name, log, .. } in self.partitions.values_mut().flat_map(BTreeMap::values_mut) {
            let (Some(log), Some(chains)) = (log, writes.chains.get(name)) else { continue };
            let end = log.end();
            let tails = chains.values().flat_map(|chain| chain.batches.range(end..));
            log.note_uncommitted(tails.map(|(_, written)| written.batch()));
        }
    }

    /// Records which replicas must honour a confirmed deletion of records: those that have been active and in
    /// sync since before the request. Each must have checkpointed the new log start by then, or a crash would
    /// restore the records.
    pub(super) fn note_trim(
        &mut self,
        context: &Context<'_>,
        confirmation: &Confirmation,
    ) -> Result<(), Violation> {
        let Effect::Trimmed((topic, index), to) = &confirmation.effect else { return Ok(()) };
        let Some(partition) = self.partitions.get_mut(topic).and_then(|topic| topic.get_mut(index)) else {
            return Ok(());
        };
        let holds = |state: &ReplicaState| state.topic.as_str() == topic && state.index.0 == *index;
        for (node, state) in context.replicas().filter(|(_, state)| holds(state)) {
            let has_promised = self.metadata.was_in_sync(confirmation.asked, node, state);
            if has_promised && *to <= state.log_end.0 {
                let start = confirmation.checkpointed_starts.get(&node).copied().unwrap_or(0);
                if start < *to && !context.watch.excuses.disks.is_damaged(node, &partition.name) {
                    return Err(Violation::new(format!(
                        "LOG-11: node {node} has checkpointed the log start offset {start} for {}, when the removal below {to} is confirmed",
                        partition.name
                    )).node(node).partition(&partition.name));
                }
                partition
                    .promised_starts
                    .entry(node)
                    .and_modify(|start| *start = (*start).max(*to))
                    .or_insert(*to);
            }
        }
        Ok(())
    }

    /// LOG-9: compaction leaves in each replica what the model requires.
    pub(super) fn check_compacted(&self, context: &mut Context<'_>) -> Result<(), Violation> {
        for (node, partition) in std::mem::take(&mut context.watch.writes.compacted) {
            // The replica may have compacted by commits that the model has not seen yet.
            let is_behind = |found: &Partition| {
                found.log.as_ref().is_some_and(|log| !found.is_current || log.has_pending_marker())
            };
            if self.find(&partition).is_some_and(is_behind) {
                context.watch.writes.compacted.insert((node, partition));
            } else {
                self.check_files(context.world, &context.watch.writes, node, &partition)?;
            }
        }
        Ok(())
    }

    /// Compares the files of a replica with the model, and returns the offsets of their records.
    ///
    /// # Errors
    /// Returns a LOG-9 violation if the files differ from the model.
    pub(crate) fn check_files(
        &self,
        world: &World,
        writes: &Writes,
        node: usize,
        partition: &str,
    ) -> Result<BTreeSet<i64>, Violation> {
        let found = self.find(partition).filter(|found| !found.corrupt_replicas.contains(&node));
        let disk = writes.chain(partition, node).and_then(Chain::disk);
        let (Some(found @ Partition { log: Some(log), .. }), Some(disk)) = (found, disk) else {
            return Ok(BTreeSet::new());
        };
        let mut bytes = read_files(world, disk, partition);
        // A follower may have records that it has yet to truncate. They are beyond what it has compacted.
        let diverges = batches(&bytes)
            .find(|(_, batch)| log.has_other_epoch(batch.base_offset().0, batch.leader_epoch().0));
        bytes.truncate(diverges.map_or(bytes.len(), |(at, _)| at));
        let first = batches(&bytes).next().map_or(0, |(_, batch)| batch.base_offset().0);
        log.check_replica(node, &bytes, first.max(log.start()), found.clock(world))
    }

    pub(super) fn check_readings(&mut self, context: &Context<'_>) -> Result<(), Violation> {
        for reading in std::mem::take(&mut self.readings) {
            let Reading { client, partition: name, node, response } = &reading;
            let Some(found @ Partition { log: Some(log), is_current, corrupt_replicas, .. }) =
                self.find(name)
            else {
                continue;
            };
            let is_ahead = log.end() < response.committed_end();
            if node.is_some_and(|node| corrupt_replicas.contains(&node)) {
                continue;
            } else if is_ahead && *is_current {
                return Err(Violation::new(format!(
                    "UNCOMMITTED: {client} has seen offset {} of {name}, which is committed only up to {}",
                    response.committed_end() - 1,
                    log.end()
                ))
                .partition(name)
                .offset(response.committed_end() - 1));
            } else if is_ahead || log.awaits_marker(response) {
                self.readings.push(reading);
            } else {
                log.check(client, response, found.clock(context.world))?;
            }
        }
        Ok(())
    }

    pub(super) fn finish_readings(&self) -> Result<(), Violation> {
        for Reading { client, partition, response, .. } in &self.readings {
            let Some(Partition { log: Some(log), is_current: true, .. }) = self.find(partition) else {
                continue;
            };
            if log.end() < response.committed_end() && !matches!(response, Response::Ended { .. }) {
                let offset = response.committed_end() - 1;
                return Err(Violation::new(format!(
                    "READ AND LOST: {client} has seen offset {offset} of {partition}, which ends at {}",
                    log.end()
                ))
                .partition(partition)
                .offset(offset));
            }
        }
        Ok(())
    }
}

impl Partition {
    fn advance(
        &mut self,
        writes: &Writes,
        node: usize,
        state: &ReplicaState,
        groups: &mut Groups,
        share_states: &mut ShareStates,
        coordinators: &mut Coordinators,
    ) -> Result<(), Violation> {
        let Some(log) = self.log.as_mut().filter(|log| log.end() < state.high_watermark.0) else {
            return Ok(());
        };
        // Only a follower that fetched after compaction has written a batch that lacks records.
        let is_whole = |written: &Written| {
            let batch = written.batch();
            batch.record_count() == batch.last_offset_delta() + 1
        };
        match writes
            .committed(&self.name, node, log.end(), state.high_watermark.0)
            .filter(|all| all.iter().all(is_whole))
        {
            Some(batches) => batches.iter().try_for_each(|written| {
                log.append(&written.batch(), written.at)?;
                coordinators.append(state.topic.as_str(), state.index.0, written);
                if state.topic.as_str() == Topic::Offsets.name() {
                    groups.append(&written.batch())
                } else if state.topic.as_str() == STATE_TOPIC {
                    share_states.append(state.index.0, &written.batch())
                } else {
                    Ok(())
                }
            }),
            None => {
                self.log = None;
                Ok(())
            }
        }
    }
}
