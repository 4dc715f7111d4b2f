//! The health metadata: log directories, verdicts about unhealthy brokers, and data loss conditions.

use std::{collections::BTreeMap, sync::Arc};

use super::records::{HealthRecord, Record};
use crate::{
    health::{
        Condition,
        report::{BrokerState, TopicPlacement},
        verdict::{Suspect, Verdict},
    },
    types::{NodeId, Uuid},
};

/// The health state in an image. Cloning is cheap.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Health {
    pub(super) brokers: Arc<BTreeMap<NodeId, BrokerState>>,
    pub(super) placements: Arc<BTreeMap<(NodeId, Uuid), Arc<TopicPlacement>>>,
    pub(super) verdicts: Arc<BTreeMap<Suspect, Verdict>>,
    /// The stored conditions, keyed by id and subject.
    pub(super) conditions: Arc<BTreeMap<(String, String), Condition>>,
}

pub(super) fn state_record(node: NodeId, state: Option<&BrokerState>) -> Record {
    Record::Health(HealthRecord::BrokerState { node, state: state.cloned() })
}

pub(super) fn placement_record((node, topic): (NodeId, Uuid), placement: Option<&TopicPlacement>) -> Record {
    Record::Health(HealthRecord::Placement { node, topic, placement: placement.cloned() })
}

pub(super) fn verdict_record(suspect: &Suspect, verdict: Option<&Verdict>) -> Record {
    Record::Health(HealthRecord::Verdict { suspect: suspect.clone(), verdict: verdict.cloned() })
}

fn condition_record(condition: &Condition, is_raised: bool) -> Record {
    Record::Health(HealthRecord::Condition {
        id: condition.id.clone(),
        subject: condition.subject.clone(),
        condition: is_raised.then(|| condition.clone()),
    })
}

/// Stores a condition, in place of any with the same id and subject.
pub fn raise(condition: &Condition) -> Record {
    condition_record(condition, true)
}

/// Removes a stored condition.
pub fn clear(condition: &Condition) -> Record {
    condition_record(condition, false)
}

fn set<K: Ord + Clone, V: Clone>(map: &mut Arc<BTreeMap<K, V>>, key: K, value: Option<V>) {
    match value {
        Some(value) => Arc::make_mut(map).insert(key, value),
        None => Arc::make_mut(map).remove(&key),
    };
}

impl Health {
    pub(super) fn replay(&mut self, record: &HealthRecord) {
        match record.clone() {
            HealthRecord::BrokerState { node, state } => set(&mut self.brokers, node, state),
            HealthRecord::Placement { node, topic, placement } => {
                set(&mut self.placements, (node, topic), placement.map(Arc::new));
            }
            HealthRecord::Verdict { suspect, verdict } => set(&mut self.verdicts, suspect, verdict),
            HealthRecord::Condition { id, subject, condition } => {
                set(&mut self.conditions, (id, subject), condition)
            }
        }
    }

    pub(super) fn snapshot(&self, records: &mut Vec<Record>) {
        records.extend(self.brokers.iter().map(|(node, state)| state_record(*node, Some(state))));
        records
            .extend(self.placements.iter().map(|(key, placement)| placement_record(*key, Some(placement))));
        records.extend(self.verdicts.iter().map(|(suspect, verdict)| verdict_record(suspect, Some(verdict))));
        records.extend(self.conditions.values().map(raise));
    }
}
