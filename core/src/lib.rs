//! The log and what keeps it right.

pub mod config;
pub mod controller;
pub mod env;
pub mod errors;
mod fields;
pub mod framed;
pub mod gather;
pub mod group;
pub mod limits;
pub mod log;
pub mod pattern;
pub mod planted;
pub mod raft;
pub mod record;
pub mod replica;
pub mod shard;
pub mod situations;
pub mod throttle;
pub mod transaction;
pub mod types;
