//! What a start would say about a configuration and its directories. Nothing here changes anything.

use ottla_core::{
    config::BrokerConfig,
    env::{Env, ReadFile},
    types::Timestamp,
};

use super::{checks, directory::find_directory, survey::survey};
pub use crate::common::files::META_FILE;
use crate::{
    common::{StartError, error::Mistakes, topology::Topology},
    security::setup::NodeSecurity,
};

/// Checks a broker's settings. `is_new` says whether a log directory has no data yet.
///
/// # Errors
/// A setting does not fit the others.
pub fn check(
    config: &BrokerConfig,
    is_new: &dyn Fn(&str) -> bool,
    files: ReadFile<'_>,
) -> Result<(), StartError> {
    let mut mistakes = Mistakes::default();
    mistakes.take(checks::check(config, is_new));
    if let Some(topology) = Topology::read(config, &mut mistakes) {
        mistakes.take(NodeSecurity::load(config, &topology, files));
    }
    mistakes.end()
}

/// The ways in which a configuration leaves a node open, and its certificates that expire soon, each as `finding: remedy`.
///
/// # Errors
/// As [`check`].
pub fn security_warnings(
    config: &BrokerConfig,
    files: ReadFile<'_>,
    now: Timestamp,
) -> Result<Vec<String>, StartError> {
    let (topology, _) = checks::check(config, &|_| false)?;
    let security = NodeSecurity::load(config, &topology, files)?;
    Ok(security.expiring(now).into_iter().chain(security.exposures).collect())
}

/// Checks that a start would accept the log directories.
///
/// # Errors
/// A directory belongs to another program, node or cluster, or cannot be read.
pub fn check_directory<E: Env>(env: &E, config: &BrokerConfig) -> Result<(), StartError> {
    let (topology, dirs) = checks::check(config, &|_| false)?;
    let dir = survey(env, config, &topology, dirs, &[])?.primary.name;
    let disk = env.open_disk(&dir).map_err(|e| StartError::disk(&format!("opening log.dirs {dir}"), e))?;
    find_directory(&disk, &topology, config, &dir).map(drop)
}
