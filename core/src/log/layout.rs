//! A point-in-time view of a log's files, for copying the log to another disk while it is in use.

use super::{Log, recovery::is_leftover, segment};
use crate::{env::Disk, types::Offset};

/// The part of a file in a log's directory that must be copied. Valid until the log is truncated or
/// compacted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needed {
    /// The first `bytes` of a segment, which never change. They end at the offset `end`.
    Prefix {
        /// The length.
        bytes: u64,
        /// The offset after the last record.
        end: Offset,
    },
    /// The whole file, which no longer changes.
    Once,
    /// The whole file, as it is after the log's last checkpoint.
    Last,
    /// The file is not part of the log.
    Nothing,
}

/// The segments and offsets of a log.
#[derive(Clone, Debug)]
pub struct Layout {
    /// See [`Log::generation`].
    pub generation: u64,
    /// The log start offset.
    pub start: Offset,
    /// The log end offset.
    pub end: Offset,
    /// The recovery point.
    pub recovery_point: Offset,
    /// The offset up to which the log is compacted.
    pub compacted_to: Offset,
    /// Each segment's base offset, and the size and end offset of the data in its file.
    segments: Vec<(Offset, u64, Offset)>,
    /// The base offset of the first segment whose indexes may still change.
    unsettled: Offset,
}

impl<D: Disk> Log<D> {
    /// Returns the current layout.
    pub fn layout(&self) -> Layout {
        let settled =
            self.segments.partition_point(|segment| segment.end <= self.durability.recovery_point());
        let extent = |s: &segment::Segment<D>| {
            let (bytes, end) = s.file_extent(self.completed_end);
            (s.base, bytes, end)
        };
        Layout {
            generation: self.durability.generation(),
            start: self.log_start,
            end: self.log_end,
            recovery_point: self.durability.recovery_point(),
            compacted_to: self.compacted_to,
            segments: self.segments.iter().map(extent).collect(),
            unsettled: self.segments[settled.min(self.segments.len() - 1)].base,
        }
    }
}

impl Layout {
    /// Classifies a file by its name.
    pub fn needed(&self, name: &str) -> Needed {
        let Some((base, extension)) = segment::parse_file_name(name) else {
            return match name {
                _ if is_leftover(name) => Needed::Nothing,
                _ if name.ends_with(".stray") => Needed::Once,
                _ => Needed::Last,
            };
        };
        match self.segments.binary_search_by_key(&base, |(base, ..)| *base).map(|at| self.segments[at]) {
            Ok((_, bytes, end)) if extension == "log" => Needed::Prefix { bytes, end },
            Err(_) if segment::EXTENSIONS.contains(&extension) => Needed::Nothing,
            _ if base < self.unsettled => Needed::Once,
            _ => Needed::Last,
        }
    }
}
