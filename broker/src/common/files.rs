//! Small files in a log directory that more than one part reads.

use ottla_core::{
    env::{Disk, disk::read_file},
    types::BrokerEpoch,
};

use super::StartError;

/// To whom the directory belongs.
pub const META_FILE: &str = "meta.properties";
/// The broker epoch that the directory was served in last.
pub(crate) const EPOCH_FILE: &str = "broker-epoch";

/// The file that a process locks while it uses a directory.
pub(crate) const LOCK_FILE: &str = ".lock";

/// The broker epoch that a directory has served in last.
///
/// # Errors
/// The disk cannot read.
pub(crate) fn read_epoch<D: Disk>(disk: &D) -> Result<BrokerEpoch, StartError> {
    let found = read_file(disk, EPOCH_FILE).map_err(|e| StartError::disk("reading broker-epoch", e))?;
    let epoch = found.and_then(|bytes| String::from_utf8(bytes).ok()?.trim().parse().ok());
    Ok(epoch.map_or(BrokerEpoch::NONE, BrokerEpoch))
}
