//! Reads the topic id stored in a partition's directory.

use std::io;

use ottla_core::{
    controller::TopicImage,
    env::{Disk, disk::read_file},
    types::Uuid,
};

use super::PARTITION_FILE;

/// Reads the topic id in the partition's directory `dir`. Returns `None` if its metadata file is missing or malformed.
pub(crate) fn stored_id<D: Disk>(disk: &D, dir: &str) -> io::Result<Option<Uuid>> {
    Ok(read_file(disk, &format!("{dir}/{PARTITION_FILE}"))?.and_then(|file| read_id(&file)))
}

/// Parses the topic id from a partition's metadata file.
pub(super) fn read_id(file: &[u8]) -> Option<Uuid> {
    let text = std::str::from_utf8(file).ok()?.strip_prefix("version: 0\ntopic_id: ")?;
    text.trim_end().parse().ok()
}

/// Whether the id `read` identifies `topic`. Up to two bytes may differ, because the file has no checksum.
/// One corrupt character changes at most two bytes, and random ids are never that close.
pub(crate) fn is_id_of(read: Uuid, topic: &TopicImage) -> bool {
    read.0.iter().zip(topic.id.0).filter(|(read, own)| **read != *own).count() <= 2
}
