//! The broker: drivers, handlers and wiring, generic over the environment.
//!
//! Each part uses only what stands below it:
//!
//! | part | what it does |
//! |---|---|
//! | [`node`] | starts, registers, applies metadata, stops |
//! | [`server`] | frames in, answers out |
//! | [`handlers`] | a request in, an answer out |
//! | [`broker`] | the parts below, put together |
//! | [`coordinators`], [`replication`] | groups, transactions, producer ids; copies of partitions |
//! | [`controller`] | what the active controller decides, and the channel to it |
//! | [`quorum`] | who the controller is, and which metadata is committed |
//! | [`storage`] | partitions, their logs, syncs, checkpoints |
//! | [`common`] | errors, metadata, clocks, counters, addresses |
//!
//! The way of one record: [`server`] reads frames, `handlers/produce` checks batches in place and hands them to their
//! partition in [`storage`], which appends them in one write. The flusher syncs, followers fetch ([`replication`]), the high
//! watermark rises, the connection is told and answers.
//!
//! A connection belongs to one thread. No `std::sync::Mutex` is held across an await. A `tokio::sync::Mutex` guards work that
//! awaits, and that one task at a time may do.

mod broker;
mod common;
mod controller;
mod coordinators;
mod handlers;
mod node;
mod quorum;
mod replication;
mod server;
mod storage;

pub use broker::Broker;
pub use common::{
    StartError,
    timing::{PHASES, Timed},
};
pub use coordinators::groups::GroupStats;
#[cfg(feature = "real")]
pub use node::real;
pub use node::{Running, inspect, restore};
