//! The contents of the [marker file](super::MARKER_FILE): up to where each journal file is known to be synced.
//!
//! A position is written after the journal's sync, and is never synced itself. It may thus be outdated after a power loss, but is
//! never too high. A file whose valid records end before it has lost some.

use std::io;

use bytes::{Buf, BufMut, Bytes};

use super::FILES;
use crate::{env::File, record::crc32c};

/// A salt, a position and their checksum.
const SLOT_BYTES: usize = 20;
/// The size of the file once both slots are written.
pub const MARKER_BYTES: usize = FILES.len() * SLOT_BYTES;

/// Returns what to write where, once the pass with this salt in the file with this index is synced up to `end`.
pub fn marker_slot(file: usize, salt: u64, end: u64) -> (u64, Bytes) {
    let mut slot = Vec::with_capacity(SLOT_BYTES);
    slot.put_u64(salt);
    slot.put_u64(end);
    slot.put_u32(crc32c(&slot));
    ((file * SLOT_BYTES) as u64, slot.into())
}

/// A marker file as recovery has found it.
pub(super) struct Marker([u8; MARKER_BYTES]);

impl Marker {
    pub(super) fn read(file: &impl File) -> io::Result<Marker> {
        let mut slots = [0; MARKER_BYTES];
        file.read_at(0, &mut slots).map(|_| Marker(slots))
    }

    /// The position up to which the pass with this salt was synced, if that is known.
    pub(super) fn synced_end(&self, salt: u64) -> Option<u64> {
        self.0.chunks(SLOT_BYTES).find_map(|mut slot| {
            let sum = crc32c(&slot[..SLOT_BYTES - 4]);
            let (own_salt, end) = (slot.get_u64(), slot.get_u64());
            (own_salt == salt && slot.get_u32() == sum).then_some(end)
        })
    }
}
