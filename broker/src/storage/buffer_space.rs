//! Disk space for the [write buffer](super::partition::write_buffer). Its batches are acknowledged, so a full disk must still take them.
//!
//! The space is allocated beyond the end of the journal's marker file, which exists whenever the buffer is in use.

use std::{sync::Mutex, time::Duration};

use ottla_core::{
    env::{Disk, File, OpenMode},
    log::journal::{MARKER_BYTES, MARKER_FILE},
    types::Mono,
};

use crate::common::NO_PANIC;

/// The reservation is given up once the disk has less free space than this, and made only if twice as much stays free.
const SPARE_BYTES: u64 = 32 << 20;
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The pause after the disk has refused space that it had reported as free, as it does under a quota.
const REFUSED_PAUSE: Duration = Duration::from_secs(30);

/// The reservation of one directory.
pub(super) struct BufferSpace<D: Disk> {
    disk: D,
    bytes: u64,
    /// The file while it holds the space, and the time of the next check.
    state: Mutex<(Option<D::File>, Mono)>,
}

impl<D: Disk> BufferSpace<D> {
    pub(super) fn new(disk: D, bytes: u64) -> BufferSpace<D> {
        BufferSpace { disk, bytes, state: Mutex::default() }
    }

    /// Makes the reservation or gives it up, as the free space allows, and returns whether it is held.
    pub(super) fn is_held(&self, now: Mono) -> bool {
        let (held, next_check) = &mut *self.state.lock().expect(NO_PANIC);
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
            // A file system that cannot reserve at all has to do without.
            if file.reserve(self.bytes) || !file.reserve(1) {
                *held = Some(file);
            } else {
                free_space(&file);
                *next_check = now + REFUSED_PAUSE;
            }
        }
        held.is_some()
    }

    /// Frees the space for a write that has found the disk full. Returns whether it was held.
    pub(super) fn give_up(&self) -> bool {
        let (held, next_check) = &mut *self.state.lock().expect(NO_PANIC);
        let Some(file) = held.take() else { return false };
        free_space(&file);
        *next_check = *next_check + REFUSED_PAUSE;
        true
    }

    /// Frees the space that an earlier process has reserved, for the replay of what it had buffered.
    pub(super) fn free_inherited(&self) {
        self.disk.open(MARKER_FILE, OpenMode::Existing).iter().for_each(free_space);
    }
}

fn free_space(file: &impl File) {
    // If this fails, the write that needs the space reports it.
    let _ = file.set_len(MARKER_BYTES as u64);
}
