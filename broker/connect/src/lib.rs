//! A worker for connectors, with the REST API and the internal topics of Kafka Connect.
//!
//! A connector is a [`Source`] or a [`Sink`]. This program is a whole worker with one source of its own:
//!
#![doc = concat!("```no_run\n", include_str!("../examples/counter.rs"), "```\n")]
//!
//! Workers have no leader. Any of them changes the configuration topic, in a transaction that fences the others. They share
//! the tasks through a consumer group, and each source task commits its records and its offsets in one transaction.
//!
//! The worker is a client of the cluster, and generic over the environment, so it also runs in the simulator.

#![forbid(unsafe_code)]

mod command;
mod common_settings;
#[doc(hidden)]
pub mod comparison;
mod connector;
pub mod connectors;
pub mod converters;
pub mod data;
mod error;
pub mod json;
mod plugins;
mod probe;
#[cfg(feature = "real")]
#[doc(hidden)]
pub mod real;
mod rest;
mod secrets;
mod settings;
mod store;
mod tasks;
pub mod transforms;
mod unknown_settings;
mod validation;
mod worker;

pub use async_trait::async_trait;
pub use command::{Command, Instance, Outcome};
pub use connector::{
    Connector, Context, Partition, Rejections, Sink, SinkBatch, Source, SourceBatch, TopicInfo,
};
pub use error::{Error, Result};
pub use ottla_client::position::{Continuity, LogPosition};
pub use plugins::Plugins;
pub use settings::{Config, Setting, Type};
pub use worker::{Worker, WorkerConfig};

/// The version of the worker and of its built-in plugins.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
