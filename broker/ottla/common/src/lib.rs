//! What the commands of `ottla` share. This crate is a part of that program, and its items are no interface for others.

pub mod complete;
mod connect;
pub mod locate;
pub mod private_file;
pub mod profiles;
pub mod terminal;
pub mod topics;

use std::time::Duration;

use clap::ValueEnum;

pub use self::connect::{Connect, name_unreachable};

/// The default directory of a local cluster's data.
pub const CLUSTER_DIR: &str = "./ottla-cluster";

/// The time after which a command that waits says why.
pub const SAID_AFTER: Duration = Duration::from_secs(5);

/// Why a command failed, as a sentence.
pub type Failure = Box<dyn std::error::Error>;

/// The format in which a command prints its result.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
#[expect(missing_docs, reason = "clap would add the variants' comments to the help of every command")]
pub enum Output {
    Text,
    Json,
}
