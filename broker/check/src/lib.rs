//! `ottla check`: finds out whether a Kafka cluster keeps its guarantees while it fails.
//!
//! [`run()`] puts producers, consumers and transactions on a cluster, and records their requests and responses as a *history*.
//! [`judge_file`] reads a history that any program has written; docs/reference/history.md has the format. Both give the same [`Report`]
//! for the same history. Records are compared by `ottla-chaos-check`, as in the simulator.
//!
//! This crate is a Kafka client, and does not depend on the broker.

#![forbid(unsafe_code)]

mod event;
mod file;
mod history;
mod judge;
#[cfg(feature = "real")]
pub mod real;
mod report;
mod run;

pub use file::judge_file;
pub use judge::Criteria;
pub use report::{Report, Verdict};
pub use run::{Config, Operator, run};
