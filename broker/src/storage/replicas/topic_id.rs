//! Reads the topic id stored in a partition's directory.

use ottla_core::{controller::TopicImage, types::Uuid};

/// Parses the topic id from a partition's metadata file.
pub(crate) fn read_id(file: &[u8]) -> Option<Uuid> {
    let text = std::str::from_utf8(file).ok()?.strip_prefix("version: 0\ntopic_id: ")?;
    text.trim_end().parse().ok()
}

/// Whether the id `read` identifies `topic`. Up to two bytes may differ, because the file has no checksum.
/// One corrupt character changes at most two bytes, and random ids are never that close.
pub(crate) fn is_id_of(read: Uuid, topic: &TopicImage) -> bool {
    read.0.iter().zip(topic.id.0).filter(|(read, own)| **read != *own).count() <= 2
}
