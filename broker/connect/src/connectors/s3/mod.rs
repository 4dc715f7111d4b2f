//! `S3SinkConnector`: writes the records of topics to an object store exactly once, as JSON Lines, CSV, Avro or Parquet.
//!
//! A task collects each partition's records in memory. When they are due, it stores them as a checkpoint, which decides
//! between competing tasks, and then writes the objects that users read.

mod bucket;
mod buffer;
mod checkpoint;
mod container;
mod format;
mod history;
mod layout;
mod settings;
mod sink;

use std::path::PathBuf;

use ottla_base::env::Env;

pub use self::container::{Codec, Container, FileWriter};
use self::{container::NewFile, settings::Options, sink::S3Sink};
use super::file::Roots;
use crate::Connector;

/// The connector `S3SinkConnector`. With a `file://` store, it writes only below these directories.
pub fn s3_sink<E: Env>(env: &E, roots: &[PathBuf]) -> Connector {
    s3_sink_with(env, roots, None)
}

/// The same connector, with what writes Avro and Parquet.
pub fn s3_sink_with<E: Env>(env: &E, roots: &[PathBuf], new_file: Option<NewFile>) -> Connector {
    let (env, roots, for_checks) = (env.clone(), Roots(roots.into()), Roots(roots.into()));
    let start = move |context| S3Sink::start(env.clone(), roots.clone(), new_file, context);
    let connector =
        Connector::sink("io.confluent.connect.s3.S3SinkConnector", settings::definitions(), start)
            .with_check(move |config| Options::new(config, &for_checks, new_file).map(drop))
            .with_own_offsets("topics.dir");
    Connector { refuses_unknown_settings: true, harmless_settings: settings::HARMLESS, ..connector }
}
