//! The local start of a tiered log: the offset below which its records are only in the object store.
//!
//! ```text
//! log start ≤ local start ≤ log end
//! ```
//!
//! A file in the log's directory stores that offset, and the state that would otherwise be derived from the
//! deleted segments: the leader epochs below the offset and the producer state at it. The file is made
//! durable before a segment is deleted, so a log that is missing segments and has no such file is corrupt.
//!
//! The file is replaced in four steps, and the caller waits for the disk between them:
//!
//! 1. Write and sync the file of [`Log::open_next_local_start`].
//! 2. Call [`Log::rename_local_start`].
//! 3. Sync the log's directory.
//! 4. Call [`Log::advance_local_start`] or [`Log::restart_from`].

use std::io;

use prost::Message as _;

use super::{
    Log, SyncSet, aborted::Aborted, leader_epochs::LeaderEpochs, open_error::OpenError,
    producer_state::ProducerState,
};
use crate::{
    env::{Disk, OpenMode, disk::read_file},
    framed::{frame, unframe},
    record::marker::Marker,
    types::{LeaderEpoch, Offset, Timestamp},
};

/// The file's name.
pub const LOCAL_START_FILE: &str = "local-start";

/// The contents of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalStart {
    /// The log start offset when the file was written. The directory's checkpoint may have a later one.
    pub log_start: Offset,
    /// The local start.
    pub offset: Offset,
    /// The leader epochs from `log_start` to `offset`.
    pub epochs: LeaderEpochs,
    /// The producer state at `offset`.
    pub(super) producers: ProducerState,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Stored {
    #[prost(int64, tag = "1")]
    log_start: i64,
    #[prost(int64, tag = "2")]
    offset: i64,
    #[prost(string, tag = "3")]
    epochs: String,
    #[prost(bytes = "vec", tag = "4")]
    producers: Vec<u8>,
}

impl LocalStart {
    /// Describes a log whose records from `log_start` to `offset` are remote. `snapshot` is the producer
    /// snapshot at `offset`, or empty if there are no producers. Returns `None` if it is corrupt, or the
    /// offsets are out of order.
    pub fn new(
        log_start: Offset,
        offset: Offset,
        mut epochs: LeaderEpochs,
        snapshot: &[u8],
    ) -> Option<LocalStart> {
        let producers =
            if snapshot.is_empty() { ProducerState::default() } else { ProducerState::restore(snapshot)?.0 };
        epochs.truncate_from_end(offset);
        epochs.truncate_from_start(log_start);
        (Offset(0) <= log_start && log_start <= offset).then_some(LocalStart {
            log_start,
            offset,
            epochs,
            producers,
        })
    }

    /// Encodes the file's contents.
    pub fn to_file(&self) -> Vec<u8> {
        let (epochs, producers) = (self.epochs.print(), self.producers.snapshot(&[]));
        frame(
            &Stored { log_start: self.log_start.0, offset: self.offset.0, epochs, producers }.encode_to_vec(),
        )
    }

    fn from_file(bytes: &[u8]) -> Option<LocalStart> {
        let Stored { log_start, offset, epochs, producers } = Stored::decode(unframe(bytes)?).ok()?;
        LocalStart::new(Offset(log_start), Offset(offset), LeaderEpochs::parse(&epochs)?, &producers)
    }

    /// Reads the file of the log in `dir`, if it has one.
    ///
    /// # Errors
    /// The file cannot be read, or is corrupt.
    pub fn read<D: Disk>(disk: &D, dir: &str) -> Result<Option<LocalStart>, OpenError> {
        let file = path(dir);
        let bytes = read_file(disk, &file)
            .map_err(|source| OpenError::Disk { doing: "reading the local start", source })?;
        let Some(bytes) = bytes else { return Ok(None) };
        let damaged = OpenError::Damaged { file, position: 0, why: "its checksum is wrong" };
        LocalStart::from_file(&bytes).map(Some).ok_or(damaged)
    }
}

fn path(dir: &str) -> String {
    format!("{dir}/{LOCAL_START_FILE}")
}

impl<D: Disk> Log<D> {
    /// The first offset that may be read from the segments. It is the log start offset unless earlier records
    /// are only in the object store.
    pub fn local_start(&self) -> Offset {
        self.stored_local_start.map_or(self.log_start, |stored| stored.max(self.log_start))
    }

    /// The first offset in the segments. It is below the log start offset while deleted records are still on
    /// disk.
    pub fn disk_start(&self) -> Offset {
        self.first_base().max(self.stored_local_start.unwrap_or_default())
    }

    /// Adopts a durable local start together with its log start offset, which is lower than the current one.
    ///
    /// # Panics
    /// The offset is above the durable end.
    pub fn lower_log_start(&mut self, start: &LocalStart) {
        self.advance_local_start(start);
        self.log_start = start.log_start;
        self.epochs.truncate_from_start(start.offset);
        self.epochs.replace_below(start.offset, start.epochs.clone());
        self.epochs_dirty = true;
    }

    /// Whether the log depends on a [`LOCAL_START_FILE`]. [`Log::restart_at`] ends that dependency. Its
    /// caller must then call [`Log::remove_local_start`] after the sync, and sync the directory again before
    /// appending.
    pub fn has_local_start(&self) -> bool {
        self.stored_local_start.is_some()
    }

    /// Creates the temporary file for the next [`LocalStart`].
    ///
    /// # Errors
    /// A disk operation fails.
    pub fn open_next_local_start(&self) -> io::Result<D::File> {
        self.disk.open(&format!("{}.tmp", path(&self.dir)), OpenMode::Truncate)
    }

    /// Renames the temporary file to its final name.
    ///
    /// # Errors
    /// A disk operation fails.
    pub fn rename_local_start(&self) -> io::Result<()> {
        self.disk.rename(&format!("{}.tmp", path(&self.dir)), &path(&self.dir))
    }

    /// Removes the file after [`Log::restart_at`].
    ///
    /// # Errors
    /// A disk operation fails.
    pub fn remove_local_start(&self) -> io::Result<()> {
        self.disk.remove(&path(&self.dir))
    }

    /// Adopts a durable local start. [`Log::delete_below_start`] then deletes the segments below it.
    ///
    /// # Panics
    /// The offset is above the durable end.
    pub fn advance_local_start(&mut self, start: &LocalStart) {
        assert!(start.offset <= self.durability.durable_end(), "LOG-1");
        self.stored_local_start = self.stored_local_start.max(Some(start.offset));
    }

    /// Deletes all segments and restarts the log at a durable local start beyond the log end offset. The
    /// caller follows the same steps as for [truncation](super::truncate).
    ///
    /// # Errors
    /// A disk operation fails. The log is then unusable.
    ///
    /// # Panics
    /// Writes are in flight, or the log does not end below `start`.
    pub fn restart_from(&mut self, start: &LocalStart, now: Timestamp) -> io::Result<SyncSet<D>> {
        assert!(self.log_end < start.offset, "LOG-6");
        let log_start = self.log_start.max(start.log_start);
        let set = self.restart_at(start.offset, now)?;
        (self.log_start, self.stored_local_start) = (log_start, Some(start.offset));
        (self.epochs, self.producers) = (start.epochs.clone(), start.producers.clone());
        self.epochs.truncate_from_start(log_start);
        crate::planted!("remote/restart-forgets-producers", self.producers = ProducerState::default(););
        Ok(set)
    }

    /// Stages abort markers for all open transactions, because their real markers were lost. Returns the
    /// number of markers staged.
    ///
    /// # Errors
    /// A segment cannot be opened or created.
    pub fn abort_open(&mut self, epoch: LeaderEpoch, now: Timestamp) -> io::Result<usize> {
        let open: Vec<_> = self.producers.open().collect();
        for (_, producer, producer_epoch) in &open {
            let marker = Marker { is_committed: false, coordinator_epoch: 0 };
            self.stage(marker.batch(*producer, 0.max(*producer_epoch), now), epoch, now)?;
        }
        Ok(open.len())
    }

    /// Returns the aborted transactions that overlap `from..to` and whose markers are in the segments.
    pub fn aborted_between(&self, from: Offset, to: Offset) -> Vec<Aborted> {
        self.aborted.between(from, to)
    }

    /// Returns the earliest offset from which the segments can be replayed, and the producer state at that
    /// offset.
    pub(super) fn first_producers(&self) -> Result<(Offset, ProducerState), OpenError> {
        let first = self.segments[0].base;
        let stored = if self.has_local_start() { LocalStart::read(&self.disk, &self.dir)? } else { None };
        let stored = stored.filter(|stored| (first..=self.log_end).contains(&stored.offset));
        Ok(stored.map_or((first, ProducerState::default()), |stored| (stored.offset, stored.producers)))
    }
}

#[cfg(test)]
mod tests;
