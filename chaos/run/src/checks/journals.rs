//! What each node has written to the journal of its log directory, as the simulated disk has received it.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use ottla_core::log::journal::{BLOCK_BYTES, FILES, Format};
use ottla_sim::{World, durability::Durability};

use super::position::FilePosition;

type JournalFile = (usize, Arc<str>, Arc<str>);

struct Write {
    place: FilePosition,
    bytes: Bytes,
}

/// Whether a journal file that begins with `start` has parity blocks.
fn has_parity(start: &[u8]) -> bool {
    start.get(19) == Some(&(Format::Parity as u8))
}

/// Leaves out the parity block and the zeros behind a write's record, which later records overwrite.
fn without_growth(position: u64, bytes: &Bytes) -> Bytes {
    let header = if has_parity(bytes) { Format::Parity } else { Format::Plain };
    let record = if position == 0 { header.header_bytes() as usize } else { 0 };
    let body = bytes.get(record + 4..).and_then(<[u8]>::first_chunk).map(|len| u32::from_be_bytes(*len));
    body.map_or_else(|| bytes.clone(), |body| bytes.slice(..record + 16 + body as usize))
}

/// The writes to each journal file since its header was last overwritten, by node, disk and file.
#[derive(Default)]
pub(crate) struct Journals(BTreeMap<JournalFile, Vec<Write>>);

impl Journals {
    /// Notes a write to any file. Returns whether it has invalidated earlier records of a journal file.
    pub(crate) fn written(&mut self, node: usize, place: &FilePosition, bytes: &Bytes) -> bool {
        let FilePosition { ref disk, ref path, position, .. } = *place;
        if !FILES.contains(&&**path) {
            return false;
        }
        let writes = self.0.entry((node, disk.clone(), path.clone())).or_default();
        if position == 0 {
            writes.clear();
        }
        writes.push(Write { place: place.clone(), bytes: without_growth(position, bytes) });
        position == 0
    }

    /// Returns the files with parity that a node's last process has written, each with the number of its blocks in use.
    pub(crate) fn take_used(&mut self, node: usize) -> Vec<(FilePosition, u64)> {
        let used = |(_, writes): (JournalFile, Vec<Write>)| {
            let last = writes.last().filter(|_| has_parity(&writes[0].bytes))?;
            Some((
                last.place.clone(),
                (last.place.position + last.bytes.len() as u64).div_ceil(BLOCK_BYTES as u64) + 1,
            ))
        };
        self.0.extract_if(.., |(of, ..), _| *of == node).filter_map(used).collect()
    }

    pub(crate) fn forget(&mut self, node: usize) {
        self.0.retain(|(of, ..), _| *of != node);
    }

    /// Whether a disk's device has a batch in a journal file, together with that file's header and name.
    pub(crate) fn has(&self, world: &World, disk: &str, batch: &[u8]) -> bool {
        let finder = std::cell::LazyCell::new(|| memchr::memmem::Finder::new(batch));
        self.0.iter().filter(|((_, of, _), _)| **of == *disk).any(|(_, writes)| {
            let is_durable =
                |write: &Write| write.place.durability(world, &write.bytes) == Durability::Durable;
            let has_batch = |write: &&Write| finder.find(&write.bytes).is_some();
            writes.iter().rev().filter(has_batch).any(is_durable) && writes.first().is_some_and(is_durable)
        })
    }
}
