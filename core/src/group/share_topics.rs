//! The partitions for which a share group has state in the share coordinator, and the changes to that state that are due.
//!
//! The two coordinators have different logs. So a change is first stored here, then carried out, and then marked as done.
//! A coordinator that takes over in between carries it out again.

use std::collections::{BTreeMap, BTreeSet};

use crate::types::Timestamp;
use crate::{
    controller::{Image, TopicImage},
    types::{LeaderEpoch, Offset, PartitionId, PartitionIndex, Uuid},
};

/// The topics of one share group, including those whose state is being deleted. Names of deleted topics fill what is left.
pub const TOPICS_MAX: usize = 1_000;
/// The partitions of one share group. With [`TOPICS_MAX`], it keeps the record that lists them below 1 MB.
pub const PARTITIONS_MAX: usize = 20_000;

/// Where a share partition starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// At an offset that an operator has chosen.
    At(Offset),
    /// The partition's leader applies `share.auto.offset.reset` at the first fetch.
    Unset,
    /// At the end of the log, which the driver looks up.
    Latest,
    /// At offset 0, because the partition is newer than the group's subscription.
    Beginning,
    /// At the end that the driver has found for [`Start::Latest`], in the log of this leader epoch.
    End(Offset, Option<LeaderEpoch>),
    /// The end for [`Start::Latest`] was unknown at this time, in this leader epoch. The driver looks up where the log ended then.
    Since(Timestamp, LeaderEpoch),
}

/// An initialization that is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Initialization {
    /// The new state epoch.
    pub state_epoch: i32,
    /// The new start.
    pub start: Start,
}

/// A deletion of a topic's state that is due.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deletion {
    /// The topic's name.
    pub name: String,
    /// The partitions below this number may have state.
    pub partitions: i32,
    /// Only states with a lower epoch are deleted. A request that arrives late then spares what was initialized since.
    pub state_epoch: i32,
}

/// A topic that the group consumes, or has consumed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Topic {
    pub(super) name: String,
    /// A [version](Image::topics_version) of the metadata that has the topic. An older image says nothing by lacking it.
    pub(super) known_at: u64,
    /// How many partitions it had then. Later ones are consumed from their beginning.
    pub(super) first_count: i32,
    pub(super) initialized: BTreeSet<PartitionIndex>,
    pub(super) initializing: BTreeMap<PartitionIndex, Initialization>,
}

impl Topic {
    pub(super) fn has(&self, index: PartitionIndex) -> bool {
        self.initialized.contains(&index) || self.initializing.contains_key(&index)
    }

    pub(super) fn count(&self) -> usize {
        self.initialized.len() + self.initializing.len()
    }

    /// Takes a partition out of the assignable ones until it has new state.
    pub(super) fn initialize(&mut self, index: PartitionIndex, state_epoch: i32, start: Start) {
        self.initialized.remove(&index);
        self.initializing.insert(index, Initialization { state_epoch, start });
    }
}

/// The topics of a share group, as Kafka's `ShareGroupStatePartitionMetadata` record has them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topics {
    pub(super) active: BTreeMap<Uuid, Topic>,
    pub(super) deleting: BTreeMap<Uuid, Deletion>,
    /// The names of deleted topics that the group has consumed, oldest first. It consumes their successors from the beginning.
    pub(super) awaited: Vec<String>,
    /// The group ends once the deletions are done.
    pub(super) is_group_deleted: bool,
}

impl Topics {
    /// Returns the entry of a topic of `image`, and adds it if it is new.
    pub(super) fn entry(&mut self, topic: &TopicImage, image: &Image) -> &mut Topic {
        self.awaited.retain(|name| name != topic.name.as_str());
        let active = self.active.len() + usize::from(!self.active.contains_key(&topic.id));
        self.awaited
            .drain(..(active + self.awaited.len()).saturating_sub(TOPICS_MAX).min(self.awaited.len()));
        self.active.entry(topic.id).or_insert_with(|| Topic {
            name: topic.name.to_string(),
            known_at: image.topics_version(),
            first_count: topic.partitions.len() as i32,
            ..Topic::default()
        })
    }

    /// Notes that a topic's state is to be deleted. Returns whether the group has or had state there.
    pub(super) fn delete(&mut self, id: Uuid, state_epoch: i32) -> bool {
        let Some(topic) = self.active.remove(&id) else { return self.deleting.contains_key(&id) };
        let last = topic.initialized.last().max(topic.initializing.keys().next_back());
        let earlier = self.deleting.get(&id).map_or(0, |earlier| earlier.partitions);
        let partitions = last.map_or(0, |last| last.0 + 1).max(earlier);
        self.deleting.insert(id, Deletion { name: topic.name, partitions, state_epoch });
        true
    }

    /// Follows the cluster's topics, whether the group has members or not: deleted ones lose their state, and added partitions
    /// and recreated topics get state at their beginning. Nothing is added beyond the limits; heartbeats report that.
    pub(super) fn follow(&mut self, image: &Image, state_epoch: i32) {
        for id in self.gone(image) {
            let name = self.active[&id].name.clone();
            self.delete(id, state_epoch);
            if !self.awaited.contains(&name) {
                self.awaited.push(name);
            }
        }
        let added = self.added(image);
        if added.is_empty() {
            return;
        }
        let mut grown = self.clone();
        for (found, first) in added {
            let topic = grown.entry(found, image);
            for index in (first..found.partitions.len() as i32).map(PartitionIndex) {
                if !topic.has(index) {
                    topic.initialize(index, state_epoch, Start::Beginning);
                }
            }
        }
        if grown.is_within_limits() {
            *self = grown;
        }
    }

    /// Whether [`Topics::follow`] has something to do.
    pub(super) fn is_behind(&self, image: &Image) -> bool {
        !self.gone(image).is_empty() || !self.added(image).is_empty()
    }

    /// The topics with partitions that are newer than the group's position, each with the first of those.
    fn added<'a>(&self, image: &'a Image) -> Vec<(&'a TopicImage, i32)> {
        let mut added: Vec<_> =
            self.awaited.iter().filter_map(|name| Some((image.topic(name)?, 0))).collect();
        for (id, topic) in &self.active {
            let Some(found) = image.topic_by_id(*id) else { continue };
            if (topic.first_count..found.partitions.len() as i32)
                .any(|index| !topic.has(PartitionIndex(index)))
            {
                added.push((found, topic.first_count));
            }
        }
        added
    }

    /// The topics that have been deleted from the cluster.
    fn gone(&self, image: &Image) -> Vec<Uuid> {
        let is_gone = |id: Uuid, topic: &Topic| {
            topic.known_at <= image.topics_version() && image.topic_by_id(id).is_none()
        };
        self.active.iter().filter(|(id, topic)| is_gone(**id, topic)).map(|(id, _)| *id).collect()
    }

    /// The initialized partitions, each with its topic's name.
    pub(super) fn initialized(&self) -> impl Iterator<Item = (&str, PartitionId)> {
        self.active.iter().flat_map(|(id, topic)| {
            let name = topic.name.as_str();
            topic.initialized.iter().map(move |index| (name, PartitionId { topic: *id, index: *index }))
        })
    }

    /// The initializations that are due.
    pub(super) fn initializing(&self) -> impl Iterator<Item = (PartitionId, Initialization)> {
        self.active.iter().flat_map(|(id, topic)| {
            topic
                .initializing
                .iter()
                .map(move |(index, due)| (PartitionId { topic: *id, index: *index }, *due))
        })
    }

    /// The highest state epoch of the changes that are due.
    pub(super) fn last_state_epoch(&self) -> Option<i32> {
        let deletions = self.deleting.values().map(|due| due.state_epoch);
        self.initializing().map(|(_, due)| due.state_epoch).chain(deletions).max()
    }

    pub(super) fn is_within_limits(&self) -> bool {
        self.active.len() + self.deleting.len() <= TOPICS_MAX
            && self.active.values().map(Topic::count).sum::<usize>() <= PARTITIONS_MAX
    }
}
