//! The modules that all others use: errors, names of files, settings, the committed metadata, clocks, counters, and where
//! nodes are reached.

pub(crate) mod clock;
pub(crate) mod conditions;
pub(crate) mod connections;
pub(crate) mod cores;
pub(crate) mod error;
pub(crate) mod files;
pub(crate) mod loggers;
pub(crate) mod metrics;
pub(crate) mod peers;
pub(crate) mod published;
mod security_metrics;
pub(crate) mod settings;
pub(crate) mod timing;
pub(crate) mod topology;

pub use error::StartError;
