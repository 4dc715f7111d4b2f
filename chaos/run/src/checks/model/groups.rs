//! The groups as a new coordinator would load them from the committed log.

use std::collections::{BTreeMap, BTreeSet};

use ottla_chaos_check::{Subject, Violation};
use ottla_core::{
    group::{
        records::Record,
        stored::{Change, Current},
    },
    record::{BatchView, batch::records, retain::plain},
};

/// What the committed records of `__consumer_offsets` say about members.
#[derive(Default)]
pub(super) struct Groups {
    /// Every member id that was ever stored.
    ids: BTreeSet<String>,
    /// The current assignments in each group of the consumer protocol, by member.
    currents: BTreeMap<String, BTreeMap<String, Current>>,
}

impl Groups {
    /// Applies a committed batch. GROUP-1: afterwards, no partition is held by two members.
    pub(super) fn append(&mut self, batch: &BatchView<'_>) -> Result<(), Violation> {
        if batch.is_control() {
            return Ok(());
        }
        let mut changed = BTreeSet::new();
        for record in records(&plain(batch).unwrap_or_default()) {
            match Record::decode(record.key.unwrap_or_default(), record.value) {
                Ok(Some(Record::Group(_, Some(stored)))) => {
                    self.ids.extend(stored.members.into_iter().map(|member| member.id))
                }
                Ok(Some(Record::Consumers(group, Change::Current(id, current)))) => {
                    let currents = self.currents.entry(group.clone()).or_default();
                    match current {
                        Some(current) => currents.insert(id.clone(), current),
                        None => currents.remove(&id),
                    };
                    self.ids.insert(id);
                    changed.insert(group);
                }
                _ => {}
            }
        }
        for group in changed {
            let mut holders = BTreeMap::new();
            for (id, current) in &self.currents[&group] {
                for place in current.assigned.keys().chain(current.revoking.keys()) {
                    if let Some(other) = holders.insert(place, id) {
                        return Err(Violation::new(format!(
                            "GROUP-1: in the committed log of group {group}, partition {} is held by both {other} and {id}",
                            place.index
                        )).about(Subject::Group(group.to_string())));
                    }
                }
            }
        }
        Ok(())
    }

    /// A member that was given partitions must be known to the next coordinator.
    pub(super) fn check_stored(&self, client: &str, id: &str) -> Result<(), Violation> {
        match self.ids.contains(id) {
            true => Ok(()),
            false => Err(Violation::new(format!(
                "NOT STORED: {client} has owned partitions as member {id}, which the committed log of its group lacks"
            ))),
        }
    }
}
