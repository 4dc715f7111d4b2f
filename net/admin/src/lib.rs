//! The operations on a cluster, and the questions to it, that the command line and the console share. They work with any Kafka
//! cluster, and in the simulator. [`operation`] has what all changes have in common.

#![forbid(unsafe_code)]

pub mod access;
pub mod apply;
pub mod blocked_jobs;
pub mod configuration;
pub mod connectors;
pub mod dead_letters;
pub mod dir_moves;
pub mod elections;
mod fallback;
pub mod groups;
pub mod health;
pub mod lag;
pub mod leaders;
pub mod links;
pub mod log_dirs;
pub mod membership;
pub mod mirror_status;
pub mod nodes;
pub mod numbers;
pub mod operation;
pub mod outcomes;
pub mod queues;
pub mod reading;
pub mod reassign;
pub mod redrive;
pub mod reset;
pub mod safe_queue;
pub mod scale;
pub mod schemas;
pub mod settings;
pub mod shape;
pub mod sizes;
pub mod status;
pub mod stopping;
pub mod store;
pub mod tiers;
pub mod topics;
pub mod transactions;
pub mod upgrade;
pub mod words;
