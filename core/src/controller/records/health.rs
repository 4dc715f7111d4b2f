//! The records of the cluster's health. Their stored values are protobuf in base64.

use std::fmt;

use base64::{Engine, engine::general_purpose::STANDARD_NO_PAD};
use prost::Message;

use super::Config;
use crate::{
    health::{
        Condition,
        report::{BrokerState, TopicPlacement},
        verdict::{Suspect, Verdict},
    },
    types::{NodeId, Uuid},
};

pub(super) const BROKER_STATE: i32 = 3_000;
const PLACEMENT: i32 = 3_001;
const VERDICT: i32 = 3_002;
pub(super) const CONDITION: i32 = 3_003;

/// Sets an entry of the health metadata or, without a value, removes it.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs)]
pub enum HealthRecord {
    /// What a broker reports about itself and its log directories.
    BrokerState { node: NodeId, state: Option<BrokerState> },
    /// The secondary log directories in which a broker has replicas of a topic.
    Placement { node: NodeId, topic: Uuid, placement: Option<TopicPlacement> },
    /// The controller's verdict about a broker, a disk or a link between brokers.
    Verdict { suspect: Suspect, verdict: Option<Verdict> },
    /// A condition that stays until it is removed, such as a loss of data.
    Condition { id: String, subject: String, condition: Option<Condition> },
}

impl HealthRecord {
    /// Whether the record describes the current brokers, and so does not apply to a restored cluster.
    pub fn is_about_brokers(&self) -> bool {
        !matches!(self, HealthRecord::Condition { .. })
    }

    pub(super) fn to_config(&self) -> Config {
        match self {
            HealthRecord::BrokerState { node, state } => {
                Config::new(BROKER_STATE, &node.to_string(), "", state.as_ref().map(encode))
            }
            HealthRecord::Placement { node, topic, placement } => {
                Config::new(PLACEMENT, &node.to_string(), &topic.to_string(), placement.as_ref().map(encode))
            }
            HealthRecord::Verdict { suspect, verdict } => {
                Config::new(VERDICT, &encode(suspect), "", verdict.as_ref().map(encode))
            }
            HealthRecord::Condition { id, subject, condition } => {
                Config::new(CONDITION, id, subject, condition.as_ref().map(encode))
            }
        }
    }

    pub(super) fn from_config(config: &Config) -> Option<HealthRecord> {
        let node = || config.resource.parse::<i32>().ok().map(NodeId);
        Some(match config.resource_type {
            BROKER_STATE => {
                HealthRecord::BrokerState { node: node()?, state: config.parse_value(decode::<BrokerState>)? }
            }
            PLACEMENT => HealthRecord::Placement {
                node: node()?,
                topic: config.name.parse().ok()?,
                placement: config.parse_value(decode::<TopicPlacement>)?,
            },
            VERDICT => HealthRecord::Verdict {
                suspect: decode::<Suspect>(&config.resource)?,
                verdict: config.parse_value(decode::<Verdict>)?,
            },
            CONDITION => HealthRecord::Condition {
                id: config.resource.clone(),
                subject: config.name.clone(),
                condition: config.parse_value(decode::<Condition>)?,
            },
            _ => return None,
        })
    }
}

impl fmt::Display for HealthRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            HealthRecord::BrokerState { node, state } => {
                let directories = state.iter().flat_map(|state| &state.directories);
                let states = directories.map(|dir| format!("{} {}", dir.path, dir.state().name()));
                write!(f, "broker {node} has the directories [{}]", Vec::from_iter(states).join(", "))
            }
            HealthRecord::Placement { node, topic, .. } => {
                write!(f, "broker {node} has placed its replicas of topic {topic}")
            }
            HealthRecord::Verdict { suspect, verdict: Some(verdict) } => {
                f.write_str(&verdict.condition(suspect, suspect.directory()).cause)
            }
            HealthRecord::Verdict { suspect, verdict: None } => {
                write!(f, "a verdict about broker {} has ended", suspect.node)
            }
            HealthRecord::Condition { id, subject, condition: Some(_) } => {
                write!(f, "{subject} has the condition {id}")
            }
            HealthRecord::Condition { id, subject, condition: None } => {
                write!(f, "{subject} no longer has the condition {id}")
            }
        }
    }
}

fn encode(message: &impl Message) -> String {
    STANDARD_NO_PAD.encode(message.encode_to_vec())
}

fn decode<M: Message + Default>(text: &str) -> Option<M> {
    let bytes = STANDARD_NO_PAD.decode(text).ok()?;
    M::decode(&bytes[..]).ok()
}
