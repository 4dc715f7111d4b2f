//! Tells whether a log directory may have been replaced by a snapshot of its volume since it was last compared with the object
//! store. A snapshot looks exactly like the original, but putting it in place takes a new mount.

use std::io;

use ottla_core::{
    env::{
        Disk,
        disk::{read_file, replace_file},
    },
    types::Uuid,
};

/// The file has the [`cache_id`](ottla_core::log::unsynced::cache_id) of the last comparison.
const FILE: &str = ".ottla-compared";

/// How a directory's mount relates to that of its last comparison.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum LastMount {
    /// The directory has never been compared.
    #[default]
    None,
    Same,
    /// It is another mount, or the file system does not identify its mounts.
    Other,
}

impl LastMount {
    pub(crate) fn read<D: Disk>(disk: &D, cache_id: Uuid) -> LastMount {
        match read_file(disk, FILE) {
            Ok(None) => LastMount::None,
            Ok(Some(bytes)) if bytes == cache_id.0 && disk.mount_id() != 0 => LastMount::Same,
            _ => LastMount::Other,
        }
    }

    pub(crate) async fn write<D: Disk>(disk: &D, cache_id: Uuid) -> io::Result<()> {
        replace_file(disk, FILE, cache_id.0.to_vec().into()).await
    }
}
