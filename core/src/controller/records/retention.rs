//! The records of the retention defaults.

use super::Config;
use crate::types::NodeId;

pub(super) const RETENTION: i32 = 5_000;
const CLUSTER: &str = "cluster";

/// Sets or removes the retention defaults of the cluster, or those that a broker has stated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetentionRecord {
    /// The broker, or `None` for the cluster.
    pub broker: Option<NodeId>,
    /// A list of `NAME=VALUE`. It is text, so that a node preserves the settings that a later release has added.
    pub values: Option<String>,
}

impl RetentionRecord {
    /// The name in the stored form.
    pub(in crate::controller) fn name(&self) -> String {
        self.broker.map_or_else(|| CLUSTER.to_owned(), |node| node.to_string())
    }

    pub(super) fn to_config(&self) -> Config {
        Config::new(RETENTION, "", &self.name(), self.values.clone())
    }

    pub(super) fn from_config(config: &Config) -> Option<RetentionRecord> {
        let broker = match config.name.as_str() {
            CLUSTER => None,
            id => Some(NodeId(id.parse().ok()?)),
        };
        Some(RetentionRecord { broker, values: config.value.clone() })
    }
}
