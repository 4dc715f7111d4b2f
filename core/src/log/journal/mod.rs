//! The journal of a log directory, which makes records of many partitions durable with a single sync.
//!
//! Records go to their segments, or to the [write buffer](super::buffer), first. Instead of syncing each
//! segment, the flusher copies the new bytes of each log (a [`Range`]) into one journal record, and syncs
//! only that. The segments are synced later, and the journal file is then *retired*. After a power loss,
//! recovery appends the batches that the segments have lost ([`Log::replay`]).
//!
//! Two rules keep replay simple (invariants JOURNAL-1 and JOURNAL-2):
//!
//! - A file is retired only after the segments that it covers have been synced.
//! - A log is truncated or replaced only after all files with entries for it have been retired. An entry
//!   therefore always describes the current log.
//!
//! `docs/internals/storage-format.md` has the layout of the files.
//!
//! [`Log::replay`]: super::Log::replay

mod completion;
mod entry;
mod marker;
mod range;
mod record;
mod recovered;
mod replay;
mod scan;
#[cfg(test)]
mod tests;

pub use self::marker::{MARKER_BYTES, marker_slot};
pub use self::{
    completion::complete_sealed,
    entry::Entry,
    range::Range,
    record::{BLOCK_BYTES, Format, RECORD_BYTES, RecordBuilder, header},
    recovered::Recovered,
};

/// The two journal files, which are written alternately. Their names must not look like a partition's
/// directory.
pub const FILES: [&str; 2] = ["ottla-journal.0", "ottla-journal.1"];
/// The marker file, which exists only while both [`FILES`] have a durable header. It proves that a missing or
/// blank journal file was lost. Its name is chosen so that a backup that excludes the journal files, or
/// hidden files, still includes it.
pub const MARKER_FILE: &str = "journal-in-use";
/// The file with the entries of logs that could not be opened at startup.
pub const PENDING_FILE: &str = "ottla-journal.pending";
/// The file that lists the partitions in [`PENDING_FILE`]. It exists only while the pending file does.
pub const PENDING_LIST_FILE: &str = "journal-pending-list";
