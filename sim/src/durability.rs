//! Reports whether written data would survive a power loss, based on the simulated device and not on the
//! node's own state.

use ottla_base::env::disk::parent;

use crate::{
    image::{DiskState, Entry, is_of},
    world::World,
};

/// The state of some bytes that were written to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// The bytes and the file's name survive any power loss.
    Durable,
    /// Some of the bytes are not on the device.
    Unsynced,
    /// The bytes are on the device, but the directory entry of the file or of its parent is not.
    Unnamed,
    /// The path now refers to a different file, or no longer exists.
    Replaced,
}

impl DiskState {
    fn durability(&self, path: &str, inode: usize, at: usize, bytes: &[u8]) -> Durability {
        let file = Some(&Entry::File(inode));
        let has_directory = parent(path).is_empty() || self.durable_names.contains_key(parent(path));
        if self.names.get(path) != file {
            Durability::Replaced
        } else if self.inodes[inode].durable.get(at..at + bytes.len()) != Some(bytes) {
            Durability::Unsynced
        } else if self.durable_names.get(path) != file || !has_directory {
            Durability::Unnamed
        } else {
            Durability::Durable
        }
    }
}

impl World {
    /// Returns the durable contents of the file at `path`, which are the minimum that would survive a power
    /// loss.
    pub fn durable_file(&self, node: &str, path: &str) -> Option<Vec<u8>> {
        let now = self.now_ns();
        let mut state = self.state();
        state.disks.iter_mut().filter(|(key, _)| is_of(key, node)).find_map(|(_, disk)| {
            disk.complete_syncs(now);
            let Entry::File(inode) = disk.durable_names.get(path)? else { return None };
            let has_directory = parent(path).is_empty() || disk.durable_names.contains_key(parent(path));
            has_directory.then(|| disk.inodes[*inode].durable.clone())
        })
    }

    /// Returns the state of a write that [`Step::Write`](crate::observer::Step::Write) has reported.
    pub fn durability(&self, node: &str, path: &str, inode: usize, at: u64, bytes: &[u8]) -> Durability {
        let (now, mut state) = (self.now_ns(), self.state());

        let own = state.disks.iter_mut().filter(|(key, _)| is_of(key, node));
        let mut found = own.map(|(_, disk)| {
            disk.complete_syncs(now);
            disk.durability(path, inode, at as usize, bytes)
        });
        found.find(|found| *found != Durability::Replaced).unwrap_or(Durability::Replaced)
    }
}
