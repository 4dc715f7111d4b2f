//! Changes to a share group's state: those that operators ask for, and the driver's reports that they are done.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Progress, Start, Topics,
    step::{Step, check_limits},
};
use crate::{
    collect::CollectTree,
    controller::Image,
    errors::ErrorCode,
    group::{messages::Refused, stored::Change},
    types::{Offset, PartitionId, Uuid},
};

impl Step<'_> {
    /// Resets partitions, and creates the group if it is new. Returns their topics.
    pub(super) fn alter_offsets(
        &mut self,
        starts: &BTreeMap<PartitionId, Option<Offset>>,
        image: &Image,
    ) -> Result<BTreeSet<Uuid>, Refused> {
        self.check_empty()?;
        self.check_alive()?;
        let (mut topics, mut altered) = (self.group.topics.clone(), BTreeSet::new());
        let state_epoch = self.next_state_epoch();
        topics.follow(image, state_epoch);
        for (partition, start) in starts {
            if let Some(topic) = image.topic_by_id(partition.topic) {
                topics.entry(topic, image).initialize(
                    partition.index,
                    state_epoch,
                    start.map_or(Start::Unset, Start::At),
                );
                altered.insert(topic.id);
            }
        }
        check_limits(&topics)?;
        if !altered.is_empty() && !self.group.exists() {
            self.change(Change::Epoch(Some((self.group.stored.epoch, 0))));
        }
        self.set_topics(topics);
        Ok(altered)
    }

    /// Deletes the state of topics. Returns those for which the group has any.
    pub(super) fn delete_offsets(&mut self, mut ids: BTreeSet<Uuid>) -> Result<BTreeSet<Uuid>, Refused> {
        self.check_empty()?;
        let (mut topics, state_epoch) = (self.group.topics.clone(), self.next_state_epoch());
        ids.retain(|id| topics.delete(*id, state_epoch));
        self.set_topics(topics);
        Ok(ids)
    }

    /// Deletes all state, after which the group ends. Returns the topics whose state is still there.
    pub(super) fn delete(&mut self) -> Result<BTreeSet<Uuid>, Refused> {
        self.check_empty()?;
        let (mut topics, state_epoch) = (self.group.topics.clone(), self.next_state_epoch());
        for id in self.group.topics.active.keys() {
            topics.delete(*id, state_epoch);
        }
        topics.awaited.clear();
        topics.is_group_deleted = true;
        self.set_topics_or_end(topics);
        Ok(self.group.topics.deleting.keys().copied().collect_tree())
    }

    /// Notes what the driver has done, and follows the cluster's topics.
    pub(super) fn advance(&mut self, progress: &Progress, image: &Image) {
        let mut topics = self.group.topics.clone();
        let state_epoch = self.next_state_epoch().max(progress.highest_stored_epoch.saturating_add(1));
        let chosen = progress.chosen.iter().map(|entry| (entry, false));
        for ((partition, epoch, start), is_since) in
            chosen.chain(progress.found_since.iter().map(|entry| (entry, true)))
        {
            let topic = topics.active.get_mut(&partition.topic);
            if let Some(due) = topic.and_then(|topic| topic.initializing.get_mut(&partition.index))
                && due.state_epoch == *epoch
                && matches!((due.start, is_since), (Start::Latest, false) | (Start::Since(..), true))
            {
                due.start = *start;
            }
        }
        let done = progress.initialized.iter().map(|entry| (entry, true));
        for ((partition, epoch), is_done) in done.chain(progress.fenced.iter().map(|entry| (entry, false))) {
            let Some(topic) = topics.active.get_mut(&partition.topic) else { continue };
            let Some(due) = topic.initializing.get(&partition.index).copied() else { continue };
            if due.state_epoch == *epoch && is_done {
                topic.initializing.remove(&partition.index);
                topic.initialized.insert(partition.index);
            } else if due.state_epoch == *epoch {
                topic.initialize(partition.index, state_epoch, due.start);
            }
        }
        for partition in progress.missing.iter().flatten() {
            let topic = topics.active.get_mut(&partition.topic);
            if let Some(topic) = topic.filter(|topic| topic.initialized.contains(&partition.index)) {
                topic.initialize(partition.index, state_epoch, Start::Beginning);
            }
        }
        self.group.is_unverified &= progress.missing.is_none();
        for (id, epoch) in &progress.deleted {
            if topics.deleting.get(id).is_some_and(|due| due.state_epoch == *epoch) {
                topics.deleting.remove(id);
            }
        }
        topics.follow(image, state_epoch);
        self.set_topics_or_end(topics);
    }

    fn set_topics_or_end(&mut self, topics: Topics) {
        if !(topics.is_group_deleted && topics.deleting.is_empty()) {
            return self.set_topics(topics);
        }
        self.group.stored.tombstones().into_iter().for_each(|change| self.change(change));
        self.set_topics(Topics::default());
    }

    fn check_empty(&self) -> Result<(), Refused> {
        if self.group.stored.members.is_empty() {
            return Ok(());
        }
        Refused::new(ErrorCode::NonEmptyGroup, "The group is not empty: stop its members first.")
    }
}
