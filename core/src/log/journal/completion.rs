//! Restores the ends of a copied log's sealed segments from the journal.
//!
//! After a crash, recovery truncates a log at its first gap, and replay appends the rest. In a copy a gap may also be a
//! segment that was not copied, so recovery refuses it. The gaps that the journal can fill are therefore filled first.

use std::{collections::BTreeSet, io};

use super::entry::{Entry, EntryReader};
use crate::{
    env::{Disk, OpenMode},
    log::{recovery::intact_end, segment},
    planted,
    record::batch::batches,
    types::Offset,
};

/// Writes the batches that a sealed segment in `dir` lacks, if `entries` have all of them up to the next segment. Recovery
/// then validates and syncs them.
///
/// # Errors
/// A disk operation fails.
pub async fn complete_sealed<D: Disk>(disk: &D, dir: &str, entries: &[Entry]) -> io::Result<()> {
    planted!("journal/completes-no-copy", return Ok(()););
    let mut bases = BTreeSet::new();
    for name in disk.list(dir)? {
        if let Some((base, "log")) = segment::parse_file_name(&name) {
            bases.insert(base);
        }
    }
    if bases.len() < 2 {
        return Ok(());
    }
    let mut reader = EntryReader::new(disk);
    // Only the segments whose last batch is in the journal are read.
    let mut journaled_ends = BTreeSet::<Offset>::new();
    for entry in entries.iter().filter(|entry| !entry.is_uncertain) {
        let bytes = reader.read(entry)?;
        let ends = batches(&bytes).map(|(_, batch)| batch.last_offset() + 1);
        journaled_ends.extend(ends.filter(|end| bases.contains(end)));
    }
    for next in journaled_ends {
        let Some(&base) = bases.range(..next).next_back() else { continue };
        let file = disk.open(&segment::path(dir, base, "log"), OpenMode::Existing)?;
        let (position, mut end) = intact_end(&file, base)?;
        if end >= next {
            continue;
        }
        let mut missing = Vec::new();
        for entry in entries.iter().filter(|entry| !entry.is_uncertain) {
            let bytes = reader.read(entry)?;
            for (at, batch) in batches(&bytes) {
                if end < next && batch.base_offset() == end {
                    let size = batch.size().expect("the batch is complete");
                    missing.push(bytes.slice(at..at + size));
                    end = batch.last_offset() + 1;
                }
            }
        }
        if end == next {
            disk.submit(&file, position, &mut vec![missing.concat().into()]).await?;
        }
    }
    Ok(())
}
