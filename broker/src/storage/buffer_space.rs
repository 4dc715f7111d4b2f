//! Reserves disk space for the [write buffer](super::partition::write_buffer). Buffered batches have already
//! been acknowledged, so writing them must succeed even on a full disk.
//!
//! The space is allocated beyond the end of the journal's marker file, which exists whenever the buffer is in
//! use.

use std::time::Duration;

use ottla_core::{
    env::{Disk, File, OpenMode},
    log::journal::{MARKER_BYTES, MARKER_FILE},
    types::Mono,
};
use parking_lot::Mutex;

/// The reservation is released when free space falls below this size. It is made only if twice this size
/// remains free.
const SPARE_BYTES: u64 = 32 << 20;
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The backoff after a failure to allocate space that was reported as free, as happens under a quota.
const REFUSED_PAUSE: Duration = Duration::from_secs(30);

/// The reservation of one directory.
pub(super) struct BufferSpace<D: Disk> {
    disk: D,
    bytes: u64,
    /// The file that holds the reservation, if any, and the time of the next check.
    state: Mutex<(Option<D::File>, Mono)>,
}

impl<D: Disk> BufferSpace<D> {
    pub(super) fn new(disk: D, bytes: u64) -> BufferSpace<D> {
        BufferSpace { disk, bytes, state: Mutex::default() }
    }

    /// Makes or releases the reservation depending on the free space, and returns whether it is held.
    pub(super) fn is_held(&self, now: Mono) -> bool {
        let (held, next_check) = &mut *self.state.lock();
        if now < *next_check || self.bytes == 0 {
            return held.is_some();
        }
        *next_check = now + CHECK_INTERVAL;
        let free = self.disk.volume().map_or(0, |volume| volume.free_bytes);
        if free < SPARE_BYTES {
            held.take().iter().for_each(free_space);
        } else if held.is_none()
            && self.bytes + 2 * SPARE_BYTES <= free
            && let Ok(file) = self.disk.open(MARKER_FILE, OpenMode::Existing)
        {
            // If the file system does not support preallocation, proceed without it.
            if file.reserve(self.bytes) || !file.reserve(1) {
                *held = Some(file);
            } else {
                free_space(&file);
                *next_check = now + REFUSED_PAUSE;
            }
        }
        held.is_some()
    }

    /// Releases the reservation after a write has failed on a full disk. Returns whether it was held.
    pub(super) fn release(&self) -> bool {
        let (held, next_check) = &mut *self.state.lock();
        let Some(file) = held.take() else { return false };
        free_space(&file);
        *next_check = *next_check + REFUSED_PAUSE;
        true
    }

    /// Releases the previous process's reservation, so that there is space to replay its buffered records.
    pub(super) fn free_inherited(&self) {
        self.disk.open(MARKER_FILE, OpenMode::Existing).iter().for_each(free_space);
    }
}

fn free_space(file: &impl File) {
    // If this fails, the write that needs the space reports it.
    let _ = file.set_len(MARKER_BYTES as u64);
}
