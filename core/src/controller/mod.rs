//! The controller: a shard that decides about topics, partitions and brokers.
//!
//! A command is handled against the image and answered with records; only [`Image::replay`] changes
//! state, on the controller and on every broker alike. What the controller knows beside the log, who was heard of
//! and when, is in [`Sessions`].

pub mod access;
mod access_changes;
pub mod balancer;
pub mod brokers;
mod client_metrics;
mod clocks;
mod configs;
pub mod demotion;
mod diagnosis;
pub mod elections;
mod features;
pub mod health;
pub mod health_changes;
pub mod health_view;
pub mod image;
pub mod link_access;
pub mod link_changes;
pub mod links;
pub mod partitions;
pub mod placement;
pub mod planner;
mod racks;
pub mod reassign;
pub mod records;
pub mod restore;
pub mod retention_defaults;
pub mod routing;
pub mod sessions;
pub mod snapshot;
pub mod store;
mod store_state;
mod tiering;
mod topics;
pub mod version;

pub use access_changes::{alter_credential, alter_quotas, create_acl};
pub use client_metrics::CLIENT_METRICS;
pub use configs::{ConfigChange, Subject, alter_configs, check_inherited_policy, replace_configs};
pub use features::{FeatureChange, update_features};
pub use image::{BrokerImage, Image, PartitionImage, TopicImage, supported_features};
pub use sessions::Sessions;
pub use tiering::{check_tiering, raise_leader_epoch};
pub use topics::{
    METADATA_TOPIC, NewTopic, REPLICAS_DEFAULT, TopicDefaults, allocate_producer_ids, create_partitions,
    create_topics, delete_topic,
};

use crate::errors::ErrorCode;

/// Why a command was refused: what the client is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The code.
    pub code: ErrorCode,
    /// The sentence.
    pub message: String,
}

/// Refuses.
///
/// # Errors
/// Always.
pub fn refuse<T>(code: ErrorCode, message: impl Into<String>) -> Result<T, Refusal> {
    Err(Refusal { code, message: message.into() })
}
