//! The [marker file](super::MARKER_FILE) records the position up to which each journal file is known to be
//! synced.
//!
//! A position is written after the journal's sync, and is never synced itself. It may therefore be stale
//! after a power loss, but is never too high. A file whose valid records end before that position has lost
//! records.

use std::io;

use bytes::{Buf, BufMut, Bytes};

use super::FILES;
use crate::{env::File, record::crc32c};

/// The size of a slot: a salt, a position and their checksum.
const SLOT_BYTES: usize = 20;
/// The size of the file once both slots are written.
pub const MARKER_BYTES: usize = FILES.len() * SLOT_BYTES;

/// Encodes the slot that records that the journal file with index `file` is synced up to `end`, in the pass
/// identified by `salt`. Returns the slot's position in the marker file and its bytes.
pub fn marker_slot(file: usize, salt: u64, end: u64) -> (u64, Bytes) {
    let mut slot = Vec::with_capacity(SLOT_BYTES);
    slot.put_u64(salt);
    slot.put_u64(end);
    slot.put_u32(crc32c(&slot));
    ((file * SLOT_BYTES) as u64, slot.into())
}

/// The contents of the marker file, as read during recovery.
pub(super) struct Marker([u8; MARKER_BYTES]);

impl Marker {
    pub(super) fn read(file: &impl File) -> io::Result<Marker> {
        let mut slots = [0; MARKER_BYTES];
        file.read_at(0, &mut slots).map(|_| Marker(slots))
    }

    /// Returns the position up to which the pass identified by `salt` was synced, if known.
    pub(super) fn synced_end(&self, salt: u64) -> Option<u64> {
        self.0.chunks(SLOT_BYTES).find_map(|mut slot| {
            let sum = crc32c(&slot[..SLOT_BYTES - 4]);
            let (own_salt, end) = (slot.get_u64(), slot.get_u64());
            (own_salt == salt && slot.get_u32() == sum).then_some(end)
        })
    }
}
