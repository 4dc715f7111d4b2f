//! What an image holds about the cluster's object store.

use super::records::{Binding, Record, StoreRecord};
use crate::{
    shared_map::SharedMap,
    types::{Timestamp, Uuid},
};

/// The result of replaying [`StoreRecord`]s. Cloning is cheap.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct StoreState {
    pub(super) binding: Option<Binding>,
    pub(super) backs_up_all: bool,
    pub(super) stale_producers_below: Option<i64>,
    pub(super) deleted: SharedMap<Uuid, Timestamp>,
}

impl StoreState {
    pub(super) fn is_empty(&self) -> bool {
        let StoreState { binding, backs_up_all, stale_producers_below, deleted } = self;
        binding.is_none() && !*backs_up_all && stale_producers_below.is_none() && deleted.is_empty()
    }

    /// The deleted topics with the time of each deletion, in the order of their records' stored names.
    fn deletions(&self) -> Vec<(Uuid, Timestamp)> {
        let mut deletions = Vec::from_iter(self.deleted.iter().map(|(topic, at)| (*topic, *at)));
        deletions.sort_by_cached_key(|(topic, _)| topic.to_string());
        deletions
    }

    pub(super) fn replay(&mut self, record: StoreRecord) {
        match record {
            StoreRecord::Binding(binding) => self.binding = binding,
            StoreRecord::BacksUpAll(is_on) => self.backs_up_all = is_on,
            StoreRecord::StaleProducersBelow(bound) => self.stale_producers_below = bound,
            StoreRecord::Deleted { topic, at } => {
                let deleted = &mut self.deleted;
                match at {
                    Some(at) => deleted.insert(topic, at),
                    None => deleted.remove(&topic),
                };
            }
        }
    }

    pub(super) fn snapshot(&self, records: &mut Vec<Record>) {
        if self.backs_up_all {
            records.push(Record::Store(StoreRecord::BacksUpAll(true)));
        }
        if self.binding.is_some() {
            records.push(Record::Store(StoreRecord::Binding(self.binding)));
        }
        for (topic, at) in self.deletions() {
            records.push(Record::Store(StoreRecord::Deleted { topic, at: Some(at) }));
        }
        if self.stale_producers_below.is_some() {
            records.push(Record::Store(StoreRecord::StaleProducersBelow(self.stale_producers_below)));
        }
    }
}
