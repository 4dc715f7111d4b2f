//! Copies the progress of the source's share groups, for those that this broker coordinates.
//!
//! Progress is added to the state here, as a leader's write would be. The group is reset first if it has no state, or if that state
//! has finished records which the source has not. A promotion starts a new leader epoch, in which each queue loads its state again.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_client::{ClientError, link::PartitionProgress, share::admin::ShareOffset};
use ottla_core::{
    collect::FromItems,
    controller::Image,
    env::Env,
    errors::ErrorCode,
    group::{
        messages::{Answer, Request},
        share::Work,
    },
    share::state::{DeliveryState, EpochHistory, ShareKey, StateBatch, StateWrite, StoredState, Totals},
    types::{LeaderEpoch, Offset, PartitionId, PartitionIndex},
};

use super::{
    link::{Copied, Link},
    source::Source,
};
use crate::coordinators::{groups::Groups, share_groups::ShareGroups, share_state::StateClient};

const RESET_WITHIN: Duration = Duration::from_secs(5);
const BATCHES_PER_WRITE: usize = 20_000;
const UNAVAILABLE: &str = "its coordinator here is unavailable";
const HAS_MEMBERS: &str = "it has members here, and other progress than in the source: stop them";

/// The coordinators that store share groups.
pub(crate) struct QueueStore<E: Env> {
    pub(crate) groups: Arc<Groups<E>>,
    pub(crate) share_groups: Arc<ShareGroups<E>>,
    pub(crate) states: Arc<StateClient<E>>,
}

impl<E: Env> QueueStore<E> {
    /// Returns a group's progress in a topic, for another cluster's link.
    ///
    /// # Errors
    /// The topic does not exist, or a share coordinator is unavailable.
    pub(crate) async fn progress(
        &self,
        image: &Image,
        group: &str,
        topic: &str,
    ) -> Result<Vec<PartitionProgress>, ErrorCode> {
        let (topic, mut all) = (image.topic(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?, Vec::new());
        for (index, partition) in topic.indexed() {
            let key = ShareKey { group: group.into(), partition: PartitionId { topic: topic.id, index } };
            let Some((state, _)) = self.read(&key, partition.leader_epoch).await? else { continue };
            let range = |batch: &StateBatch| {
                [batch.first.0, batch.last.0, batch.state as i64, batch.delivery_count.into()]
            };
            let ranges = state.batches.iter().map(range).collect();
            all.extend(state.start.map(|start| PartitionProgress { index: index.0, start: start.0, ranges }));
        }
        Ok(all)
    }

    async fn read(
        &self,
        key: &ShareKey,
        epoch: LeaderEpoch,
    ) -> Result<Option<(StoredState, Totals)>, ErrorCode> {
        match self.states.read(key, epoch).await {
            Err(ErrorCode::GroupIdNotFound) => Ok(None),
            read => read.map(|(state, _, totals)| Some((state, totals))),
        }
    }

    async fn has_members(&self, group: &str) -> Result<bool, String> {
        let coordinator = self.groups.coordinator(group).map_err(|_| UNAVAILABLE)?;
        Ok(coordinator.inspect(|shard| shard.has_share_members(group)).ok_or(UNAVAILABLE)?)
    }

    async fn reset(
        &self,
        group: &str,
        starts: BTreeMap<PartitionId, Option<Offset>>,
        image: Arc<Image>,
    ) -> Result<(), String> {
        let coordinator = self.groups.coordinator(group).map_err(|_| UNAVAILABLE)?;
        let answer = coordinator.ask(Request::AlterShareOffsets(group.to_owned(), starts, image)).await;
        // Even without a response, the change may be committed.
        self.share_groups.start(group);
        match answer {
            Ok(Answer::Accepted(accepted)) => drop(accepted.map_err(|refused| refused.why.to_string())?),
            _ => return Err(UNAVAILABLE.into()),
        }
        let is_done =
            self.share_groups.wait(group, RESET_WITHIN, &|work: &Work| work.initialize.is_empty()).await;
        if is_done { Ok(()) } else { Err(UNAVAILABLE.into()) }
    }

    /// Adds `theirs` to the stored state.
    async fn add(
        &self,
        key: &ShareKey,
        leader_epoch: LeaderEpoch,
        theirs: &StoredState,
    ) -> Result<(), ErrorCode> {
        let (ours, _) = self.read(key, leader_epoch).await?.ok_or(ErrorCode::GroupIdNotFound)?;
        let stored = BTreeMap::from_items(ours.batches.iter().map(|batch| (batch.first, *batch)));
        let new = Vec::from_iter(
            theirs.batches.iter().copied().filter(|batch| stored.get(&batch.first) != Some(batch)),
        );
        if new.is_empty() && theirs.start <= ours.start {
            return Ok(());
        }
        for batches in new.chunks(BATCHES_PER_WRITE).chain(new.is_empty().then_some(&[][..])) {
            let write = StateWrite {
                state_epoch: ours.state_epoch,
                leader_epoch,
                start: theirs.start,
                batches: batches.to_vec(),
                skipped: 0,
                truncate_to: None,
            };
            self.states.write(key, write, EpochHistory::default(), Totals::default()).await?;
        }
        Ok(())
    }
}

/// One round for one share group.
pub(super) struct QueueCopy<'a, E: Env> {
    pub(super) link: &'a Link<E>,
    pub(super) source: &'a Source<E>,
    pub(super) store: &'a QueueStore<E>,
    pub(super) group: &'a str,
    /// A promotion follows, so nothing may be left to a later round.
    pub(super) is_final: bool,
}

impl<E: Env> QueueCopy<'_, E> {
    /// Returns the source's states that may have changed, in the topics that follow. Only a Kafka or an older Ottla cannot report
    /// which records after the start are finished.
    pub(super) async fn read(
        &self,
        copied: &BTreeMap<PartitionId, Copied>,
    ) -> Result<BTreeMap<(String, i32), (ShareOffset, StoredState)>, String> {
        let (client, image) = (&self.source.client, self.link.common.replicas.image());
        let explain = |e: ClientError| self.source.explain(&e);
        let mut summaries = client.share_offsets(self.group).await.map_err(explain)?;
        summaries.retain(|(topic, index), summary| {
            let id = self
                .link
                .followed(&image, topic)
                .map(|entry| PartitionId { topic: entry.id(), index: PartitionIndex(*index) });
            id.is_some_and(|id| {
                self.is_final || copied.get(&id).is_none_or(|copied| copied.summary != Some(*summary))
            })
        });
        let (mut states, mut topics) = (BTreeMap::new(), BTreeMap::new());
        for ((topic, index), summary) in summaries {
            let Some(start) = summary.start else { continue };
            if !topics.contains_key(&topic) {
                topics
                    .insert(topic.clone(), client.share_progress(self.group, &topic).await.map_err(explain)?);
            }
            let state = match &topics[&topic] {
                Some(all) => all.iter().find(|progress| progress.index == index).map(state_of),
                None => {
                    let start = self.start_by_summary(&(topic.clone(), index), start, summary.lag).await?;
                    Some(StoredState { start: Some(Offset(start)), ..StoredState::default() })
                }
            };
            states.extend(state.map(|state| ((topic, index), (summary, state))));
        }
        Ok(states)
    }

    /// The first unfinished offset in a source that reports only a start and a lag. Kafka's start can trail the finished records.
    async fn start_by_summary(
        &self,
        place: &(String, i32),
        start: i64,
        lag: Option<i64>,
    ) -> Result<i64, String> {
        if !self.is_final && lag != Some(0) {
            return Ok(start);
        }
        let (client, (topic, index)) = (&self.source.client, place);
        let explain = |e: ClientError| self.source.explain(&e);
        let end = client.list_offset(topic, *index, ottla_client::offsets::LATEST).await.map_err(explain)?;
        if end <= start || lag == Some(end - start) {
            return Ok(start);
        }
        // Only a lag from after that lookup covers all records below `end`.
        match client.share_offsets(self.group).await.map_err(explain)?.get(place).and_then(|now| now.lag) {
            Some(0) => Ok(end),
            _ if self.is_final => Err(format!(
                "the source does not report which records of {topic}-{index} after offset {start} are finished: let the \
                 group finish them all"
            )),
            _ => Ok(start),
        }
    }

    /// Stores the source's `states`, as far as the partitions reach here: their `ends`. Returns whether none was left out.
    pub(super) async fn store(
        &self,
        states: BTreeMap<(String, i32), (ShareOffset, StoredState)>,
        ends: &BTreeMap<(String, i32), i64>,
        copied: &mut BTreeMap<PartitionId, Copied>,
    ) -> Result<bool, String> {
        let image = self.link.common.replicas.image();
        let failed = |code: ErrorCode| ClientError::Broker(code, String::new()).to_string();
        let has_members = self.store.has_members(self.group).await?;
        let (mut due, mut resets, mut is_complete) = (Vec::new(), BTreeMap::new(), true);
        for (place @ (topic, index), (summary, state)) in &states {
            let (entry, index) = (self.link.followed(&image, topic), PartitionIndex(*index));
            let partition = entry.and_then(|entry| image.partition(entry.id(), index));
            let (Some(entry), Some(partition), Some(end)) = (entry, partition, ends.get(place)) else {
                is_complete = false;
                match self.is_final {
                    true => return Err(format!("{topic}-{index} is not following")),
                    false => continue,
                }
            };
            let key =
                ShareKey { group: self.group.into(), partition: PartitionId { topic: entry.id(), index } };
            let mut theirs = state.clone();
            // After a failover, state beyond the end would skip the records that are written here next.
            theirs.truncate(Offset(*end));
            // Such a record is delivered again here, since only the source can write its letter for now.
            theirs.batches.retain(|batch| batch.state != DeliveryState::Archiving);
            if self.is_final && theirs != *state {
                return Err(format!(
                    "records of {topic}-{index} still wait for their dead letters, or have not been copied"
                ));
            }
            let ours = self.store.read(&key, partition.leader_epoch).await.map_err(failed)?;
            let ours = ours.filter(|(ours, _)| ours.start.is_some());
            if has_members {
                match self.is_final && !ours.is_some_and(|(ours, _)| ours.has_finished_all_of(&theirs)) {
                    true => return Err(HAS_MEMBERS.into()),
                    false => continue,
                }
            }
            let needs_reset = ours.is_none_or(|(ours, totals)| match copied.get(&key.partition) {
                // The group was reset in the source.
                Some(copied) => !theirs.has_finished_all_of(&copied.state),
                // What workers have finished here stays so, unless a resync has replaced those records.
                None => {
                    (totals.accepted == 0 || entry.divergence(index).is_some())
                        && !theirs.has_finished_all_of(&ours)
                }
            });
            if needs_reset {
                resets.insert(key.partition, theirs.start);
            }
            let summary = (theirs == *state).then_some(*summary);
            due.push((key, partition.leader_epoch, Copied { summary, state: theirs }));
        }
        if !resets.is_empty() {
            self.store.reset(self.group, resets, image).await?;
        }
        for (key, leader_epoch, copy) in due {
            self.store.add(&key, leader_epoch, &copy.state).await.map_err(failed)?;
            copied.insert(key.partition, copy);
        }
        Ok(is_complete)
    }
}

fn state_of(progress: &PartitionProgress) -> StoredState {
    let batch = |&[first, last, state, count]: &[i64; 4]| {
        let state = DeliveryState::of(state.try_into().ok()?)?;
        Some(StateBatch {
            first: Offset(first),
            last: Offset(last),
            state,
            delivery_count: count.try_into().ok()?,
        })
    };
    let batches = progress.ranges.iter().filter_map(batch).collect();
    StoredState { start: Some(Offset(progress.start)), batches, ..StoredState::default() }
}
