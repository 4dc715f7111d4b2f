//! The difference between two images of the metadata.

use std::collections::{BTreeMap, BTreeSet};

use ottla_core::{
    collect::CollectTree,
    config::is_inherited_by_topics,
    controller::{
        Image,
        records::{HealthRecord, Record, StoreRecord, uuid},
    },
    health::METADATA_OUTDATED,
    types::{PartitionIndex, Uuid},
};

/// The difference between two images.
#[derive(Default)]
pub(crate) struct Delta {
    /// Topics that no longer exist.
    pub(crate) removed: Vec<Uuid>,
    /// The changed topics, each with its changed partitions, or `None` for all partitions.
    pub(crate) touched: BTreeMap<Uuid, Option<BTreeSet<PartitionIndex>>>,
}

impl Delta {
    /// Returns the changes that `records` made; `image` is the image after them.
    pub(crate) fn of(records: &[Record], image: &Image) -> Delta {
        let mut delta = Delta::default();
        for record in records {
            match record {
                Record::Partition(p) => delta.touch(uuid(&p.topic_id), PartitionIndex(p.index)),
                Record::PartitionChange(p) => delta.touch(uuid(&p.topic_id), PartitionIndex(p.index)),
                Record::RemoveTopic(r) => delta.removed.push(uuid(&r.id)),
                _ => {}
            }
        }
        for record in records {
            match record {
                Record::TopicConfig(c) => drop(delta.touched.insert(uuid(&c.topic_id), None)),
                Record::Health(HealthRecord::Condition { id, .. }) if id == METADATA_OUTDATED => {
                    delta.touch_all(image)
                }
                Record::Config(c) if !c.is_about_brokers() || !is_inherited_by_topics(&c.name) => {}
                // Registrations start new leader epochs, and the other records change what topics inherit.
                Record::RegisterBroker(_)
                | Record::Defaults(_)
                | Record::Config(_)
                | Record::Retention(_)
                | Record::Store(StoreRecord::BacksUpAll(_)) => delta.touch_all(image),
                // Links need no arm: a topic that begins or ceases to follow one also gets new leader epochs.
                _ => {}
            }
        }
        delta
    }

    /// Returns all differences between two images. `here` has the ids of the topics that this broker holds.
    pub(crate) fn whole(here: Vec<Uuid>, before: &Image, after: &Image) -> Delta {
        let mut delta = Delta::default();
        let known: BTreeSet<Uuid> = before.topics().map(|topic| topic.id).chain(here).collect_tree();
        delta.removed.extend(known.into_iter().filter(|id| after.topic_by_id(*id).is_none()));
        ottla_core::planted!("controller/snapshot-keeps-deleted-topics", delta.removed.clear(););
        delta.touch_all(after);
        delta
    }

    fn touch(&mut self, id: Uuid, index: PartitionIndex) {
        if let Some(some) = self.touched.entry(id).or_insert_with(|| Some(BTreeSet::new())) {
            some.insert(index);
        }
    }

    fn touch_all(&mut self, image: &Image) {
        image.topics().for_each(|topic| drop(self.touched.insert(topic.id, None)));
    }
}

#[cfg(test)]
mod tests {
    use ottla_core::controller::records::{Config, Topic};

    use super::*;

    #[test]
    fn only_a_setting_that_topics_inherit_touches_them() {
        let mut image = Image::default();
        image.replay(&Record::Topic(Topic { id: vec![7; 16], name: "t".into() }));
        let touched = |resource_type: i32, name: &str| {
            let record = Record::Config(Config { resource_type, name: name.to_owned(), ..Config::default() });
            Delta::of(&[record], &image).touched.len()
        };
        let broker = 4;
        let group = 32;
        for name in ["log.retention.ms", "min.insync.replicas", "ottla.remote.backup.all.topics"] {
            assert_eq!(touched(broker, name), 1, "{name}");
            assert_eq!(touched(group, name), 0, "{name}");
        }
        assert_eq!(touched(broker, "log.cleaner.backoff.ms"), 0);
    }
}
