//! The partition that holds the metadata log. The quorum decides its leader and its high watermark.
//!
//! Storage errors leave this log online. A corrupt offset is remembered until a snapshot replaces it, and a
//! write to a full disk waits for space.

use bytes::{Bytes, BytesMut};
use ottla_core::{
    env::Env,
    errors::ErrorCode,
    log::lookup::Slice,
    record::batch::batches,
    types::{LeaderEpoch, Offset},
};

use super::{
    Inner, Partition,
    replication::{FollowerPosition, Role},
};

impl<E: Env> Inner<E> {
    /// Records an unreadable offset of the metadata log, so that a snapshot will replace it.
    pub(super) fn record_corruption(&mut self, at: Offset, why: &str) {
        self.errors.corrupt_offset = self.errors.corrupt_offset.max(Some(at));
        let what = format!("{}: {why}", self.dir());
        self.errors.log(&what);
    }
}

/// The quorum's operations on the metadata log.
pub(crate) struct MetadataReplica<'a, E: Env> {
    partition: &'a Partition<E>,
}

impl<E: Env> Partition<E> {
    /// Returns the operations that only the metadata log has.
    pub(crate) fn as_metadata_log(&self) -> MetadataReplica<'_, E> {
        MetadataReplica { partition: self }
    }
}

impl<E: Env> MetadataReplica<'_, E> {
    /// Marks this partition as the quorum's metadata log.
    pub(crate) fn serve_quorum(&self) {
        self.partition.lock().role = Role::Quorum { leads: false };
    }

    /// Moves the metadata log to `epoch`. If this node `leads`, the epoch starts at the log end offset.
    pub(crate) fn enter_epoch(&self, epoch: LeaderEpoch, leads: bool) {
        let mut inner = self.partition.lock();
        assert!(inner.epoch <= epoch, "REPL-1: the quorum goes from epoch {} to {epoch}", inner.epoch);
        (inner.epoch, inner.leads_since) = (epoch, epoch);
        inner.role = Role::Quorum { leads };
        if let Ok(log) = &mut inner.log {
            if leads {
                log.begin_epoch(epoch);
            } else {
                log.end_epoch();
            }
        }
        inner.waiters.notify_all();
    }

    /// Raises the high watermark to the offset that the quorum has committed.
    pub(crate) fn commit(&self, high_watermark: Offset) {
        let mut inner = self.partition.lock();
        inner.raise_high_watermark(high_watermark);
    }

    /// Advances the log start offset to `to`, if that offset is committed. Returns whether the start moved.
    pub(crate) fn advance_start(&self, to: Offset) -> bool {
        let mut inner = self.partition.lock();
        let is_committed = to <= inner.high_watermark;
        let Ok(log) = &mut inner.log else { return false };
        let is_further = is_committed && log.log_start() < to;
        if is_further {
            log.advance_start(to);
        }
        is_further
    }

    /// Returns the position from which this node fetches the metadata log as a follower.
    pub(crate) fn follower_position(&self) -> Option<FollowerPosition> {
        let inner = self.partition.lock();
        let log = inner.log.as_ref().ok()?;
        Some(FollowerPosition::at_end(log, inner.epoch))
    }

    /// Prevents the durable high watermark from decreasing, starting from its value before the restart.
    pub(crate) fn remember_committed(&self, before: Offset) {
        self.partition.lock().ever_committed = Some(before);
    }

    /// Returns the highest unreadable offset of the metadata log, as long as its segment exists.
    pub(crate) fn corrupt_offset(&self) -> Option<Offset> {
        let inner = self.partition.lock();
        inner
            .errors
            .corrupt_offset
            .filter(|corrupt_offset| inner.log.as_ref().is_ok_and(|log| log.first_base() <= *corrupt_offset))
    }

    /// Reads a slice of the metadata log, starting at `from`, for another node. Verifies the first batch,
    /// because that node would otherwise keep fetching a corrupt one.
    ///
    /// # Errors
    /// The first batch is damaged, or a disk read fails.
    pub(crate) fn read_own(&self, from: Offset, slice: &Slice<E::Disk>) -> Result<Bytes, ErrorCode> {
        let mut bytes = BytesMut::new();
        if let Err(e) = slice.read_into(&mut bytes) {
            // The log may have been truncated meanwhile, so this error does not take it offline.
            self.partition
                .lock()
                .record_corruption(from, &format!("reading from offset {from} on failed: {e}"));
            return Err(ErrorCode::KafkaStorageError);
        }
        if batches(&bytes).next().is_some_and(|(_, first)| !first.is_intact()) {
            self.partition.check_refused(from);
            return Err(ErrorCode::KafkaStorageError);
        }
        Ok(bytes.freeze())
    }

    /// Whether a write to the metadata log is waiting for disk space.
    pub(crate) fn lacks_space(&self) -> bool {
        self.partition.lock().lacks_space()
    }
}
