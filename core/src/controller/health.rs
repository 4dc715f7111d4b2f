//! The health metadata: log directories, verdicts about unhealthy brokers, and data loss conditions.
//!
//! Like ACLs and links, it is stored in configuration records with resource types of its own. Their values
//! are protobuf in base64.

use std::{collections::BTreeMap, sync::Arc};

use base64::{Engine, engine::general_purpose::STANDARD_NO_PAD};
use prost::Message;

use super::records::{Config, Record};
use crate::{
    health::{
        Condition,
        report::{BrokerState, TopicPlacement},
        verdict::{Suspect, Verdict},
    },
    types::{NodeId, Uuid},
};

const BROKER_STATE: i32 = 3_000;
const PLACEMENT: i32 = 3_001;
const VERDICT: i32 = 3_002;
const CONDITION: i32 = 3_003;

/// The health state in an image. Cloning is cheap.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Health {
    pub(super) brokers: Arc<BTreeMap<NodeId, BrokerState>>,
    pub(super) placements: Arc<BTreeMap<(NodeId, Uuid), Arc<TopicPlacement>>>,
    pub(super) verdicts: Arc<BTreeMap<Suspect, Verdict>>,
    /// The stored conditions, keyed by id and subject.
    pub(super) conditions: Arc<BTreeMap<(String, String), Condition>>,
}

fn encode(message: &impl Message) -> String {
    STANDARD_NO_PAD.encode(message.encode_to_vec())
}

fn decode<M: Message + Default>(text: &str) -> M {
    let bytes = STANDARD_NO_PAD.decode(text).ok();
    bytes.and_then(|bytes| M::decode(&bytes[..]).ok()).expect("META-1: a controller has encoded it")
}

fn record(resource_type: i32, resource: String, name: String, value: Option<&impl Message>) -> Record {
    Record::Config(Config { resource_type, resource, name, value: value.map(encode) })
}

pub(super) fn state_record(node: NodeId, state: Option<&BrokerState>) -> Record {
    record(BROKER_STATE, node.to_string(), String::new(), state)
}

pub(super) fn placement_record((node, topic): (NodeId, Uuid), placement: Option<&TopicPlacement>) -> Record {
    record(PLACEMENT, node.to_string(), topic.to_string(), placement)
}

pub(super) fn verdict_record(suspect: &Suspect, verdict: Option<&Verdict>) -> Record {
    record(VERDICT, encode(suspect), String::new(), verdict)
}

/// Stores a condition, in place of any with the same id and subject.
pub fn raise(condition: &Condition) -> Record {
    record(CONDITION, condition.id.clone(), condition.subject.clone(), Some(condition))
}

/// Removes a stored condition.
pub fn clear(condition: &Condition) -> Record {
    record(CONDITION, condition.id.clone(), condition.subject.clone(), None::<&Condition>)
}

fn set<K: Ord + Clone, V: Clone>(map: &mut Arc<BTreeMap<K, V>>, key: K, value: Option<V>) {
    match value {
        Some(value) => Arc::make_mut(map).insert(key, value),
        None => Arc::make_mut(map).remove(&key),
    };
}

impl Health {
    pub(super) fn replay(&mut self, Config { resource_type, resource, name, value }: &Config) {
        let node = || NodeId(resource.parse().expect("META-1: it is a node id"));
        let value = value.as_deref();
        match *resource_type {
            BROKER_STATE => set(&mut self.brokers, node(), value.map(decode)),
            PLACEMENT => {
                let topic = name.parse().expect("META-1: it is a topic id");
                set(&mut self.placements, (node(), topic), value.map(decode).map(Arc::new));
            }
            VERDICT => set(&mut self.verdicts, decode(resource), value.map(decode)),
            _ => set(&mut self.conditions, (resource.clone(), name.clone()), value.map(decode)),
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

pub fn is_about_health(record: &Config) -> bool {
    is_about_brokers(record) || record.resource_type == CONDITION
}

/// Whether `record` describes the current brokers, and so does not apply to a restored cluster.
pub fn is_about_brokers(record: &Config) -> bool {
    matches!(record.resource_type, BROKER_STATE | PLACEMENT | VERDICT)
}

/// Describes a record for a trace.
pub fn describe(Config { resource_type, resource, name, value }: &Config) -> String {
    match (*resource_type, value.as_deref()) {
        (BROKER_STATE, state) => {
            let directories = state.map(decode::<BrokerState>).unwrap_or_default().directories;
            let states = directories.iter().map(|dir| format!("{} {}", dir.path, dir.state().name()));
            format!("broker {resource} has the directories [{}]", Vec::from_iter(states).join(", "))
        }
        (PLACEMENT, _) => format!("broker {resource} has placed its replicas of topic {name}"),
        (VERDICT, Some(verdict)) => {
            let suspect: Suspect = decode(resource);
            decode::<Verdict>(verdict).condition(&suspect, suspect.directory()).cause
        }
        (VERDICT, None) => format!("a verdict about broker {} has ended", decode::<Suspect>(resource).node),
        (_, Some(_)) => format!("{name} has the condition {resource}"),
        (_, None) => format!("{name} no longer has the condition {resource}"),
    }
}
