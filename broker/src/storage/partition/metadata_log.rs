//! Storage errors that leave the metadata log online. A corrupt offset is remembered until a snapshot
//! replaces it, and a write to a full disk waits for space.

use bytes::{Bytes, BytesMut};
use ottla_core::{env::Env, errors::ErrorCode, log::lookup::Slice, record::batch::batches, types::Offset};

use super::{Inner, Partition};

impl<E: Env> Partition<E> {
    /// Returns the highest unreadable offset of the metadata log, as long as its segment exists.
    pub(crate) fn corrupt_offset(&self) -> Option<Offset> {
        let inner = self.lock();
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
            self.lock().record_corruption(from, &format!("reading from offset {from} on failed: {e}"));
            return Err(ErrorCode::KafkaStorageError);
        }
        if batches(&bytes).next().is_some_and(|(_, first)| !first.is_intact()) {
            self.check_refused(from);
            return Err(ErrorCode::KafkaStorageError);
        }
        Ok(bytes.freeze())
    }

    /// Whether a write to the metadata log is waiting for disk space.
    pub(crate) fn lacks_space(&self) -> bool {
        self.lock().lacks_space()
    }
}

impl<E: Env> Inner<E> {
    /// Records an unreadable offset of the metadata log, so that a snapshot will replace it.
    pub(super) fn record_corruption(&mut self, at: Offset, why: &str) {
        self.errors.corrupt_offset = self.errors.corrupt_offset.max(Some(at));
        let what = format!("{}: {why}", self.dir());
        self.errors.log(&what);
    }
}
