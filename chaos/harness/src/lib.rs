//! The one way for tests and benchmarks to start real processes, talk to them and measure them.
//!
//! Every process is a [`Node`]: it ends when its value is dropped, and a [`Watchdog`] fails its test if that hangs. Functions
//! here panic when something goes wrong, because their callers are tests.
#![allow(clippy::disallowed_methods)]

pub mod cluster;
pub mod kafka;
pub mod load;
pub mod manual;
pub mod mutation;
pub mod offsets;
pub mod pipeline;
pub mod plain;
pub mod promises;
pub mod tokens;

mod extent;
mod node;
mod ports;
mod rounds;
mod server;
mod tool;
mod usage;
mod watchdog;
mod wire;

pub use extent::{by_depth, skipped};
pub use node::{Node, broker};
pub use ports::{neighbouring_ports, port};
pub use rounds::median;
pub use server::{Server, Starting, directory};
pub use tool::{bound_by_permissions, get, ottla, program, refused, run, tool, without_settings};
pub use watchdog::{Watchdog, wait_for};
pub use wire::{ask, assert_accepted, batch, fetch, frame, produce, produce_each, read_answer, repeat};
