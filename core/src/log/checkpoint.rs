//! Kafka's per-directory checkpoints: text files with one offset for each partition
//! (`recovery-point-offset-checkpoint`, `log-start-offset-checkpoint`).
//!
//! The format has no checksum, and a corrupt offset that is too large would delete records or make an intact log look
//! corrupt. Each line is therefore followed by a duplicate with `#` after the topic name. Earlier releases read the
//! duplicate as a partition that no longer exists.
//!
//! If a line and its duplicate differ, the smaller offset is used. If a log's first segment begins between the two
//! offsets, the log starts at that segment.

use std::collections::BTreeMap;

use crate::{
    collect::CollectTree,
    types::{Offset, PartitionIndex},
};

/// The recovery points: below them all data and indexes are durable.
pub const RECOVERY_POINT_FILE: &str = "recovery-point-offset-checkpoint";
/// The log start offsets that are above the first segment's.
pub const LOG_START_FILE: &str = "log-start-offset-checkpoint";

/// The high watermarks, capped at the durable end of each log.
pub const HIGH_WATERMARK_FILE: &str = "replication-offset-checkpoint";

/// The offset up to which each log is compacted. If the file is missing, all logs are compacted again.
pub const COMPACTED_FILE: &str = "cleaner-offset-checkpoint";

/// The suffix that marks a duplicate line. Topic names cannot contain this character.
const DUPLICATE_MARK: char = '#';

/// An offset for each partition, by topic and partition number.
pub type Offsets = BTreeMap<(String, PartitionIndex), Offset>;

/// Formats the file: version 0, the line count, then `topic partition offset` lines, each with its duplicate.
pub fn print(offsets: &Offsets) -> String {
    let twice = |((topic, partition), offset): (&(String, PartitionIndex), &Offset)| {
        format!("{topic} {partition} {offset}\n{topic}{DUPLICATE_MARK} {partition} {offset}\n")
    };
    format!("0\n{}\n{}", 2 * offsets.len(), offsets.iter().map(twice).collect::<String>())
}

/// Returns the sum of all offsets in the file, including duplicates, or 0 if the file is malformed.
pub fn sum(text: &str) -> i64 {
    parse_lines(text).unwrap_or_default().values().fold(0, |sum, offset| sum.wrapping_add(offset.0))
}

/// The result of comparing each line of a checkpoint with its duplicate.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Compared {
    /// The smaller offset of each line and its duplicate.
    pub certain: Offsets,
    /// The larger offset, for the partitions whose two lines differ.
    pub doubtful: Offsets,
}

/// Parses the file, taking the smaller offset of each pair of lines. Returns `None` if it is malformed or truncated.
pub fn parse(text: &str) -> Option<Offsets> {
    compare(text).map(|compared| compared.certain)
}

/// Parses the file and compares each line with its duplicate. A file with no duplicates at all is trusted as it is.
/// Returns `None` if the file is malformed or truncated.
pub fn compare(text: &str) -> Option<Compared> {
    let (duplicates, lines): (Offsets, Offsets) =
        parse_lines(text)?.into_iter().partition(|((topic, _), _)| topic.ends_with(DUPLICATE_MARK));
    if duplicates.is_empty() {
        return Some(Compared { certain: lines, doubtful: Offsets::new() });
    }
    let unmarked = |((topic, partition), offset): ((String, PartitionIndex), Offset)| {
        ((topic.replace(DUPLICATE_MARK, ""), partition), offset)
    };
    let duplicates: Offsets = duplicates.into_iter().map(unmarked).collect_tree();
    let mut compared = Compared::default();
    for key in lines.keys().chain(duplicates.keys()) {
        let [line, duplicate] = [&lines, &duplicates].map(|of| of.get(key).copied().unwrap_or(Offset(0)));
        compared.certain.insert(key.clone(), line.min(duplicate).max(Offset(0)));
        compared.doubtful.extend((line != duplicate).then(|| (key.clone(), line.max(duplicate))));
    }
    Some(compared)
}

fn parse_lines(text: &str) -> Option<Offsets> {
    let mut lines = text.lines();
    if lines.next()? != "0" {
        return None;
    }
    let count: usize = lines.next()?.parse().ok()?;
    let mut offsets = Offsets::new();
    for line in lines {
        let mut words = line.split(' ');
        let (topic, partition, offset) = (words.next()?, words.next()?, words.next()?);
        offsets.insert((topic.to_owned(), partition.parse().ok()?), Offset(offset.parse().ok()?));
    }
    (offsets.len() == count).then_some(offsets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_printed_is_read_and_a_cut_file_is_not() {
        let offsets = Offsets::from([
            (("a.b".to_owned(), PartitionIndex(3)), Offset(17)),
            (("c".to_owned(), PartitionIndex(0)), Offset(0)),
        ]);
        let text = print(&offsets);
        assert_eq!(text, "0\n4\na.b 3 17\na.b# 3 17\nc 0 0\nc# 0 0\n");
        assert_eq!(parse("0\n2\na.b 3 17\nc 0 0\n").as_ref(), Some(&offsets), "as earlier releases wrote it");
        assert_eq!(parse(&text), Some(offsets));
        assert_eq!(parse("0\n2\na.b 3 17\n"), None);
    }

    #[test]
    fn no_flipped_bit_raises_a_duplicated_offset() {
        let offsets = Offsets::from([
            (("a".to_owned(), PartitionIndex(1)), Offset(1000)),
            (("c".to_owned(), PartitionIndex(0)), Offset(4)),
        ]);
        let text = print(&offsets);
        assert_eq!(compare(&text), Some(Compared { certain: offsets.clone(), doubtful: Offsets::new() }));
        for bit in 0..8 * text.len() {
            let mut bytes = text.clone().into_bytes();
            bytes[bit / 8] ^= 1 << (bit % 8);
            let read = std::str::from_utf8(&bytes).ok().and_then(parse).unwrap_or_default();
            let was = |key| offsets.get(key).copied().unwrap_or(Offset(0));
            assert!(read.iter().all(|(key, offset)| *offset <= was(key)), "bit {bit}: {read:?}");
        }
    }
}
