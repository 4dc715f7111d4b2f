//! Where a node has written some bytes.

use std::sync::Arc;

use ottla_sim::{World, durability::Durability};

/// A position in a file of one disk.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct FilePosition {
    /// The disk's name in the world, such as `b1:data`.
    pub(crate) disk: Arc<str>,
    pub(crate) path: Arc<str>,
    pub(crate) inode: usize,
    pub(crate) position: u64,
}

impl FilePosition {
    /// Whether the device has these bytes here.
    pub(crate) fn durability(&self, world: &World, bytes: &[u8]) -> Durability {
        world.durability(&self.disk, &self.path, self.inode, self.position, bytes)
    }
}
