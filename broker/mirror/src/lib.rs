//! Copies topics, their configuration and ACLs, and group offsets between Kafka clusters. It reads the file of MirrorMaker 2
//! and writes its internal topics, so either can take over from the other.
//!
//! A *flow* is one direction between two clusters. Its partitions are divided among a fixed number of *lanes*, each with a
//! transactional id of its own, and the running instances share the lanes through a consumer group on the target. A lane commits
//! records and its positions in one transaction. The owner of lane 0 also does what is needed only once: checkpoints,
//! heartbeats, configuration and ACLs.
//!
//! The mirror is a client of both clusters, and generic over the environment, so it also runs in the simulator.

#![forbid(unsafe_code)]

mod acls;
mod checkpoints;
mod config;
mod entries;
mod flow;
mod formats;
mod heartbeats;
mod http;
mod lane;
mod loops;
mod membership;
mod mirror;
#[cfg(feature = "real")]
pub mod real;
mod records;
mod report;
mod retention;
mod selection;
mod settings_sync;
mod shortfalls;
mod syncs;
mod topics;
mod translation;
pub mod way_back;

pub use config::{Config, FlowConfig};
pub use mirror::Mirror;
#[doc(inline)]
pub use ottla_admin::mirror_status::{FlowStatus, flows_into};
