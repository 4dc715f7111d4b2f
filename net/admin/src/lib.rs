//! What the command line and the console ask a cluster, so that both give the same answers. It works with any Kafka cluster.

#![forbid(unsafe_code)]

pub mod access;
pub mod configuration;
pub mod fallback;
pub mod health;
pub mod log_dirs;
pub mod mirror_status;
pub mod nodes;
pub mod queues;
pub mod reassign;
pub mod redrive;
pub mod reset;
pub mod safe_queue;
pub mod scale;
pub mod schemas;
pub mod shape;
pub mod sizes;
pub mod status;
pub mod stopping;
pub mod store;
pub mod tiers;
pub mod transactions;
pub mod words;
