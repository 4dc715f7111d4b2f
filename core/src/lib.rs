//! The log, and the broker's state machines: replication, Raft, the controller, groups and transactions.

pub mod acl;
pub mod config;
pub mod controller;
mod fields;
pub mod framed;
pub mod group;
pub mod health;
pub mod link;
pub mod log;
pub mod pattern;
pub mod quota;
pub mod raft;
pub mod remote;
pub mod replica;
pub mod shard;
pub mod share;
pub mod shared_map;
pub mod situations;
pub mod throttle;
pub mod transaction;

pub use ottla_base::relay;
pub use ottla_base::{collect, env, errors, jaas, limits, record, secret, types};
pub use ottla_base::{invariant, planted};
