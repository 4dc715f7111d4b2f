//! Trouble that the metadata log outlasts. A damaged place is noted until a snapshot replaces it. A write without room waits.

use bytes::{Bytes, BytesMut};
use ottla_core::{env::Env, errors::ErrorCode, log::lookup::Slice, record::batch::batches, types::Offset};

use super::{Inner, Partition};

impl<E: Env> Partition<E> {
    /// The last offset of the metadata log that could not be read, for as long as its segment is there.
    pub(crate) fn flaw(&self) -> Option<Offset> {
        let inner = self.lock();
        inner.troubles.flaw.filter(|flaw| inner.log.as_ref().is_ok_and(|log| log.first_base() <= *flaw))
    }

    /// Reads what was found in the metadata log from `from` on for another node, which asks for a damaged batch again and again.
    ///
    /// # Errors
    /// The first batch is damaged, or the disk cannot read.
    pub(crate) fn read_own(&self, from: Offset, slice: &Slice<E::Disk>) -> Result<Bytes, ErrorCode> {
        let mut bytes = BytesMut::new();
        if let Err(e) = slice.read_into(&mut bytes) {
            // The log may have been cut meanwhile, so this is no verdict on it.
            self.lock().note_flaw(from, &format!("reading from offset {from} on failed: {e}"));
            return Err(ErrorCode::KafkaStorageError);
        }
        if batches(&bytes).next().is_some_and(|(_, first)| !first.is_intact()) {
            self.check_refused(from);
            return Err(ErrorCode::KafkaStorageError);
        }
        Ok(bytes.freeze())
    }

    /// Whether a write of the metadata log had no room, and waits for some.
    pub(crate) fn lacks_room(&self) -> bool {
        self.lock().lacks_room()
    }
}

impl<E: Env> Inner<E> {
    /// Notes a place in the metadata log that a snapshot is to replace.
    pub(super) fn note_flaw(&mut self, at: Offset, why: &str) {
        self.troubles.flaw = self.troubles.flaw.max(Some(at));
        let what = format!("{}: {why}", self.dir());
        self.troubles.log(&what);
    }
}
