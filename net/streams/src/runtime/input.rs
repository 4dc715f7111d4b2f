//! The fetched records of one partition that have not been processed yet.

use std::{borrow::Cow, collections::VecDeque};

use bytes::Bytes;
use ottla_base::record::{BatchView, Record, batch::attributes, retain::plain};
use ottla_client::batches::{Fetched, Place};

use crate::{Error, ErrorKind, Result, engine::Input};

/// The records of one batch, decompressed.
#[derive(Default)]
struct Open {
    records: Bytes,
    /// Where the next record begins, and how many are left.
    at: usize,
    left: i32,
    base_offset: i64,
    base_timestamp: i64,
    /// The time of all records, in a topic that sets it.
    append_time: Option<i64>,
}

pub(super) struct Backlog {
    pub(super) place: Place,
    batches: VecDeque<Bytes>,
    open: Open,
    pub(super) bytes: usize,
    /// The offset of the first record that has not been taken.
    pub(super) position: i64,
    /// The offset from which the next fetch continues.
    pub(super) fetched: i64,
}

impl Backlog {
    pub(super) fn new(place: Place, position: i64) -> Backlog {
        Backlog {
            place,
            batches: VecDeque::new(),
            open: Open::default(),
            bytes: 0,
            position,
            fetched: position,
        }
    }

    /// Drops all records, and continues from an offset.
    pub(super) fn seek(&mut self, position: i64) {
        *self = Backlog::new(self.place.clone(), position);
    }

    pub(super) fn add(&mut self, fetched: &Fetched) {
        let from = self.fetched;
        for (_, batch) in fetched.visible().filter(|(batch, _)| batch.last_offset().0 >= from) {
            self.push(fetched.records.slice_ref(batch));
        }
        self.fetched = self.fetched.max(fetched.next_offset());
    }

    pub(super) fn push(&mut self, batch: Bytes) {
        self.bytes += batch.len();
        self.batches.push_back(batch);
    }

    #[cold]
    fn corrupt(&self, why: &dyn std::fmt::Display) -> Error {
        let message = format!(
            "a batch is corrupt ({why}): check the broker's disk, or reset the group's offset past it"
        );
        Error::new(ErrorKind::DataLost, message).at(&self.place.0, self.place.1, self.position)
    }

    /// Moves to the next record. Returns whether there is one.
    pub(super) fn fill(&mut self) -> Result<bool> {
        while self.open.left <= 0 {
            let Some(bytes) = self.batches.pop_front() else {
                // Markers and aborted records need no processing.
                (self.position, self.open) = (self.fetched, Open::default());
                return Ok(false);
            };
            self.bytes -= bytes.len();
            let batch = BatchView::new(&bytes)
                .filter(BatchView::is_intact)
                .ok_or_else(|| self.corrupt(&"its checksum is wrong"))?;
            let records = match plain(&batch).map_err(|why| self.corrupt(&why))? {
                Cow::Borrowed(records) => bytes.slice_ref(records),
                Cow::Owned(records) => records.into(),
            };
            let append_time =
                (batch.attributes() & attributes::LOG_APPEND_TIME != 0).then(|| batch.max_timestamp());
            let (base_offset, base_timestamp) = (batch.base_offset().0, batch.base_timestamp());
            self.open =
                Open { records, at: 0, left: batch.record_count(), base_offset, base_timestamp, append_time };
            // The first batch of a fetch may begin before the position.
            while 0 < self.open.left && base_offset < self.position {
                let (offset, length) = self.with_next(|input| input.offset)?;
                if self.position <= offset {
                    break;
                }
                (self.open.at, self.open.left) = (self.open.at + length, self.open.left - 1);
            }
        }
        Ok(true)
    }

    /// Lends the next record to `look`, after [`fill`](Self::fill). Also returns its length, for [`pass`](Self::pass).
    pub(super) fn with_next<T>(&self, look: impl FnOnce(Input<'_>) -> T) -> Result<(T, usize)> {
        let Open { records, at, base_offset, base_timestamp, append_time, .. } = &self.open;
        let (record, length) =
            Record::read(&records[*at..]).ok_or_else(|| self.corrupt(&"a record is malformed"))?;
        let (offset, timestamp) = (
            base_offset + record.offset_delta,
            append_time.unwrap_or(base_timestamp.wrapping_add(record.timestamp_delta)),
        );
        Ok((
            look(Input { topic: &self.place.0, partition: self.place.1, offset, timestamp, record: &record }),
            length,
        ))
    }

    /// Takes the next record, which has this offset and length.
    pub(super) fn pass(&mut self, offset: i64, length: usize) {
        (self.open.at, self.open.left, self.position) =
            (self.open.at + length, self.open.left - 1, offset + 1);
    }
}
