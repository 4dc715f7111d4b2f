//! Kafka's per-directory checkpoints: a text file with an offset for each partition
//! (`recovery-point-offset-checkpoint`, `log-start-offset-checkpoint`).
//!
//! The format has no checksum. A number that is too large would remove records, or make a sound log look damaged. So each
//! line has an *echo*: the same line with a mark behind the topic's name. Earlier releases take an echo for a partition that is
//! gone.
//!
//! If a line and its echo differ, the smaller offset counts. A log starts at its first segment if that lies between the two.

use std::collections::BTreeMap;

use crate::types::{Offset, PartitionIndex};

/// The recovery points: below them all data and indexes are durable.
pub const RECOVERY_POINT_FILE: &str = "recovery-point-offset-checkpoint";
/// The log start offsets that are above the first segment's.
pub const LOG_START_FILE: &str = "log-start-offset-checkpoint";

/// The high watermarks, as far as what they cover was durable.
pub const HIGH_WATERMARK_FILE: &str = "replication-offset-checkpoint";

/// Up to where each log was compacted.
/// Without it, all logs are compacted once more.
pub const COMPACTED_FILE: &str = "cleaner-offset-checkpoint";

/// The mark of an echo, which no topic's name has.
const ECHO: char = '#';

/// An offset for each partition, by topic and partition number.
pub type Offsets = BTreeMap<(String, PartitionIndex), Offset>;

/// Prints the file: version 0, the count, then `topic partition offset` lines, each with its echo.
pub fn print(offsets: &Offsets) -> String {
    let twice = |((topic, partition), offset): (&(String, PartitionIndex), &Offset)| {
        format!("{topic} {partition} {offset}\n{topic}{ECHO} {partition} {offset}\n")
    };
    format!("0\n{}\n{}", 2 * offsets.len(), offsets.iter().map(twice).collect::<String>())
}

/// Returns the sum of all offsets in the file, echoes included; 0 if it is malformed.
pub fn sum(text: &str) -> i64 {
    parse_lines(text).unwrap_or_default().values().fold(0, |sum, offset| sum.wrapping_add(offset.0))
}

/// The lines of a file, compared with their echoes.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Compared {
    /// The smaller offset of each line and its echo.
    pub certain: Offsets,
    /// The larger one, where they differ.
    pub doubtful: Offsets,
}

/// Reads the file as far as its echoes agree; `None` if it is malformed or cut off.
pub fn parse(text: &str) -> Option<Offsets> {
    compare(text).map(|compared| compared.certain)
}

/// Reads the file with its echoes; `None` if it is malformed or cut off. A file without any echo is believed.
pub fn compare(text: &str) -> Option<Compared> {
    let (echoes, lines): (Offsets, Offsets) =
        parse_lines(text)?.into_iter().partition(|((topic, _), _)| topic.ends_with(ECHO));
    if echoes.is_empty() {
        return Some(Compared { certain: lines, doubtful: Offsets::new() });
    }
    let unmarked = |((topic, partition), offset): ((String, PartitionIndex), Offset)| {
        ((topic.replace(ECHO, ""), partition), offset)
    };
    let echoes: Offsets = echoes.into_iter().map(unmarked).collect();
    let mut compared = Compared::default();
    for key in lines.keys().chain(echoes.keys()) {
        let [line, echo] = [&lines, &echoes].map(|of| of.get(key).copied().unwrap_or(Offset(0)));
        compared.certain.insert(key.clone(), line.min(echo).max(Offset(0)));
        compared.doubtful.extend((line != echo).then(|| (key.clone(), line.max(echo))));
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
    fn no_wrong_bit_raises_an_offset_that_has_an_echo() {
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
