//! A schema registry with Confluent's REST API and storage format. It is a client of any Kafka cluster.
//!
//! - `model`: subjects, schemas, metadata and settings.
//! - `store`: the records of `_schemas`, and the state that they build.
//! - `operations`: each request as a pure function from that state to a result and new records.
//! - `rest`: routes, query parameters and media types.
//! - [`access`]: who sends a request, and what they may do.
//! - [`Registry`]: runs the operations against the topic.
//!
//! There is no leader. Any instance writes through an [`ottla_client::table::Table`], which puts all changes in one order.

#![forbid(unsafe_code)]

pub mod access;
mod error;
mod gate;
mod metrics;
mod model;
mod operations;
#[cfg(feature = "real")]
pub mod real;
mod registry;
mod responses;
mod rest;
mod storage;
mod store;
#[cfg(test)]
mod tests;

pub use gate::Gate;
pub use model::settings::Level;
pub use registry::Registry;
pub use storage::RegistryConfig;
