//! Reads the batches that one acquisition asks for. Only their headers are read, unless the group has a delay header
//! or is ordered, or a small part of a batch is acquired.
//!
//! A read of the log checks every header in its range, and clients allow ranges of many megabytes for a few records. So the
//! reader begins with about as much as the last fetch has needed, and reads on if that was too little.

use std::{io, ops::Range, sync::Arc};

use bytes::{Bytes, BytesMut};
use ottla_core::record::retain::plain;
use ottla_core::{
    env::Env,
    errors::ErrorCode,
    record::BatchView,
    share::partition::{Acquired, Contents, Keys, LogBatch},
    types::{LeaderEpoch, Offset},
};

use super::read_ahead::{Found, ReadAhead};
use super::{
    decoded::{Decoded, DecodedCache, PART_OF_MIN_BYTES},
    due::DueTimes,
    limits::{HEADERS_MAX, READS_MAX, SEARCHED_MAX_BYTES},
    queue::Queue,
};
use crate::{
    remote::read::{ReadRequest, Records, TieredRead},
    storage::partition::{Partition, ReadMode},
};

const READ_MIN_BYTES: u64 = 16 * 1024;
const READ_MAX_BYTES: u64 = 1 << 20;

/// While fetches take no more than this, the batches of the next ones are read with theirs. That saves several system calls each.
const SMALL_FETCH_BYTES: u64 = 4 * 1024;
const READ_AHEAD_BYTES: u64 = 32 * 1024;

/// What an acquisition may read.
pub(super) struct Bounds {
    pub(super) epoch: LeaderEpoch,
    pub(super) is_stable: bool,
    /// No batch is read for this offset or a later one.
    pub(super) end: Offset,
    pub(super) bytes_max: u64,
    /// The first batch may exceed `bytes_max`, because the response has no other (KIP-74).
    pub(super) allows_oversized: bool,
    pub(super) expected_bytes: u64,
    /// The offset that was just loaded into the page cache. A read there goes ahead in any case.
    pub(super) loaded: Option<Offset>,
    /// Batches with this offset or later ones are returned with their keys.
    pub(super) keys_from: Option<Offset>,
}

/// Why a reader has given up early.
#[derive(Clone, Copy)]
pub(super) enum Obstacle {
    /// The read at this offset would wait for the disk.
    Cold(Offset),
    /// The records are being loaded from the object store.
    Pending,
    Failed(ErrorCode),
}

pub(super) struct Reader<'a, E: Env> {
    queue: &'a Queue<E>,
    bounds: Bounds,
    reads: Vec<Records<E>>,
    read_bytes: u64,
    found: Vec<Found>,
    /// How many of `found` were returned or passed over.
    passed: usize,
    /// The remaining parts of a compacted batch.
    runs: std::vec::IntoIter<LogBatch>,
    pub(super) due_times: Option<DueTimes<'a>>,
    buffer: BytesMut,
    cache: &'a mut DecodedCache,
    /// The uncompressed size of the batches that were decoded, other than for due times.
    decoded_bytes: usize,
    /// How many of `reads` have come from the cache.
    cached_reads: usize,
    /// What an earlier acquisition has left, until this one gets to it.
    ahead: Option<ReadAhead>,
    pub(super) obstacle: Option<Obstacle>,
}

impl<'a, E: Env> Reader<'a, E> {
    pub(super) fn new(
        queue: &'a Queue<E>,
        bounds: Bounds,
        due_times: Option<DueTimes<'a>>,
        cache: &'a mut DecodedCache,
    ) -> Reader<'a, E> {
        Reader {
            queue,
            read_bytes: bounds.expected_bytes + bounds.expected_bytes / 8,
            bounds,
            reads: Vec::new(),
            found: Vec::new(),
            passed: 0,
            runs: Vec::new().into_iter(),
            due_times,
            buffer: BytesMut::new(),
            cache,
            decoded_bytes: 0,
            cached_reads: 0,
            ahead: None,
            obstacle: None,
        }
    }

    /// Takes the batches that an earlier acquisition has left. They save a read if this one gets to them.
    pub(super) fn resume(&mut self, ahead: Option<ReadAhead>) {
        self.ahead = ahead.filter(|ahead| ahead.is_stable == self.bounds.is_stable);
    }

    /// Adds the batches that were left from `offset` on to `found`, if they include it. Returns whether they do.
    fn read_ahead(&mut self, offset: Offset) -> bool {
        let Some(ahead) = self.ahead.take_if(|ahead| ahead.offsets().contains(&offset)) else { return false };
        let later = ahead.found.into_iter().skip_while(|batch| batch.last < offset);
        self.found.extend(later.map(|batch| Found { read: self.reads.len(), ..batch }));
        self.reads.push(Records::Remote(ahead.bytes));
        true
    }

    /// Returns a small read with offsets from `next` on: the one that was left and not reached, or else the last.
    pub(super) fn take_ahead(&mut self, next: Offset) -> Option<ReadAhead> {
        if let Some(ahead) = self.ahead.take_if(|ahead| *ahead.offsets().end() >= next) {
            return Some(ahead);
        }
        let Some(Records::Remote(bytes)) = self.reads.pop().filter(|_| self.reads_ahead()) else {
            return None;
        };
        let mut found = std::mem::take(&mut self.found);
        found.retain(|batch| batch.read == self.reads.len());
        (found.last()?.last >= next && bytes.len() as u64 <= READ_AHEAD_BYTES).then_some(ReadAhead {
            bytes,
            found,
            is_stable: self.bounds.is_stable,
        })
    }

    fn reads_ahead(&self) -> bool {
        (1..=SMALL_FETCH_BYTES).contains(&self.bounds.expected_bytes)
    }

    /// Returns the batch that contains `offset`, or the next one if compaction has emptied that. Offsets must ascend.
    pub(super) fn batch_at(&mut self, offset: Offset) -> Option<LogBatch> {
        self.try_batch_at(offset).unwrap_or_else(|obstacle| {
            self.obstacle = Some(obstacle);
            None
        })
    }

    fn try_batch_at(&mut self, offset: Offset) -> Result<Option<LogBatch>, Obstacle> {
        if let Some(run) = self.runs.find(|run| run.last >= offset) {
            return Ok(Some(run));
        }
        let has_searched_enough = |due_times: &DueTimes<'_>| SEARCHED_MAX_BYTES <= due_times.searched_bytes;
        let is_full = self.bounds.bytes_max == 0 && !self.bounds.allows_oversized;
        if self.bounds.end <= offset
            || is_full
            || self.decoded_bytes >= SEARCHED_MAX_BYTES
            || self.due_times.as_ref().is_some_and(has_searched_enough)
        {
            return Ok(None);
        }
        self.passed += self.found[self.passed..].partition_point(|batch| batch.last < offset);
        if self.passed == self.found.len()
            && self.found.len() < HEADERS_MAX
            && !self.read_ahead(offset)
            && !self.read_cached(offset)
            && self.reads.len() - self.cached_reads < READS_MAX
        {
            self.read(offset)?;
        }
        let Some(batch) = self.found.get_mut(self.passed) else { return Ok(None) };
        if batch.contents == Contents::Aborted {
            self.buffer.clear();
            self.reads[batch.read]
                .part(batch.place.clone())
                .read_into(&mut self.buffer)
                .map_err(|e| unreadable(&self.queue.log, &e))?;
            let plain = BatchView::new(&self.buffer).and_then(|view| plain(&view).ok());
            self.decoded_bytes += plain.as_ref().map_or(SEARCHED_MAX_BYTES, |plain| plain.len());
            if plain.is_some_and(|plain| super::redriven::are_marked(&plain, self.queue.log.topic.as_str())) {
                batch.contents = Contents::Records;
            }
        }
        let mut whole = LogBatch {
            first: batch.first,
            last: batch.last,
            contents: batch.contents,
            due: Vec::new(),
            keys: Keys::None,
        };
        if batch.contents == Contents::Records {
            let bytes = batch.place.end - batch.place.start;
            if self.bounds.bytes_max < bytes && !self.bounds.allows_oversized {
                return Ok(None);
            }
            self.bounds.bytes_max = self.bounds.bytes_max.saturating_sub(bytes);
            self.bounds.allows_oversized = false;
            if !batch.is_control && self.bounds.keys_from.is_some_and(|from| batch.last >= from) {
                whole.keys = self.cached(self.passed).map_or_else(|| self.decode(self.passed), Ok)?.keys();
            }
            let batch = &self.found[self.passed];
            if !batch.is_control && (batch.is_sparse || self.due_times.is_some()) {
                self.buffer.clear();
                let read = self.reads[batch.read].part(batch.place.clone()).read_into(&mut self.buffer);
                read.map_err(|e| unreadable(&self.queue.log, &e))?;
                let view =
                    BatchView::new(&self.buffer).ok_or(Obstacle::Failed(ErrorCode::KafkaStorageError))?;
                whole.due = self.due_times.as_mut().map(|due_times| due_times.of(&view)).unwrap_or_default();
                if batch.is_sparse {
                    self.runs = super::sparse::split(&view, &whole).unwrap_or_default().into_iter();
                }
            }
        }
        self.passed += 1;
        Ok(self.runs.find(|run| run.last >= offset).or(Some(whole)))
    }

    /// Adds the batch that contains `offset` to `found`, if an ordered queue has it in its cache. Returns whether it has.
    fn read_cached(&mut self, offset: Offset) -> bool {
        let Some(batch) = self.bounds.keys_from.and_then(|_| self.cache.get(offset)) else { return false };
        let place = 0..batch.stored.len() as u64;
        self.found.push(Found::new(self.reads.len(), place, &batch.view(), Contents::Records));
        self.reads.push(Records::Remote(batch.stored.clone()));
        self.cached_reads += 1;
        true
    }

    /// Returns the batch with this index in `found`, if the cache has it. Compaction may have rewritten it since.
    fn cached(&self, index: usize) -> Option<Arc<Decoded>> {
        let Found { last, crc, .. } = self.found[index];
        self.cache.get(last).filter(|batch| batch.view().crc() == crc).cloned()
    }

    /// Reads the records of the batch with this index in `found`, and adds them to the cache.
    fn decode(&mut self, index: usize) -> Result<Arc<Decoded>, Obstacle> {
        let (batch, log) = (&self.found[index], &self.queue.log);
        let records = self.reads[batch.read].part(batch.place.clone());
        let mut stored = BytesMut::with_capacity(records.len() as usize);
        records.read_into(&mut stored).map_err(|e| unreadable(log, &e))?;
        let corrupt =
            || unreadable(log, &io::Error::new(io::ErrorKind::InvalidData, "a batch fails its checksum"));
        let decoded = Arc::new(Decoded::new(stored.freeze()).ok_or_else(corrupt)?);
        self.decoded_bytes += decoded.cost_bytes();
        self.cache.insert(batch.last, &decoded);
        Ok(decoded)
    }

    /// Adds the batches from `from` on to `found`.
    fn read(&mut self, from: Offset) -> Result<(), Obstacle> {
        self.read_bytes = match self.found.last() {
            None => self.read_bytes,
            Some(last) if last.last + 1 == from => 2 * self.read_bytes,
            // Records that are delivered again lie apart.
            Some(_) => 0,
        }
        .clamp(READ_MIN_BYTES, READ_MAX_BYTES);
        let bytes_max = self.read_bytes.min(self.bounds.bytes_max).max(if self.reads_ahead() {
            READ_AHEAD_BYTES
        } else {
            0
        });
        if self.bounds.loaded != Some(from) && self.queue.log.is_cold(from, bytes_max) {
            return Err(Obstacle::Cold(from));
        }
        let mode = ReadMode { is_stable: self.bounds.is_stable, needs_record: false };
        let request =
            ReadRequest { from, max_bytes: bytes_max, at_least_one: true, mode, allows_follower: false };
        let Queue { context, log, has_loaded, .. } = self.queue;
        let TieredRead { positions, records, aborted, is_pending, .. } =
            context.reads.read(log, request, Some(has_loaded)).map_err(Obstacle::Failed)?;
        if positions.epoch != self.bounds.epoch {
            return Err(Obstacle::Failed(ErrorCode::NotLeaderOrFollower));
        }
        if is_pending {
            return Err(Obstacle::Pending);
        }
        let Some(mut records) = records else { return Ok(()) };
        if self.reads_ahead() && records.len() <= READ_AHEAD_BYTES {
            let mut bytes = BytesMut::new();
            records.read_into(&mut bytes).map_err(|e| unreadable(log, &e))?;
            records = Records::Remote(bytes.freeze());
        }
        let (read, found) = (self.reads.len(), &mut self.found);
        let visited = records.visit_headers(&mut |place, view| {
            let first = view.base_offset();
            let is_aborted = view.is_transactional()
                && aborted.iter().any(|transaction| {
                    let is_same_producer = Some(transaction.producer) == view.producer_id();
                    ottla_core::planted!("share/abort-covers-other-producers": is_same_producer = true);
                    is_same_producer && (transaction.first..transaction.last).contains(&first)
                });
            let contents = match view.record_count() {
                0 => Contents::Empty,
                _ if is_aborted => Contents::Aborted,
                _ => Contents::Records,
            };
            found.push(Found::new(read, place, view, contents));
        });
        self.reads.push(records);
        visited.map_err(|e| unreadable(&self.queue.log, &e))
    }

    /// Whether the offsets `first..=last`, which were read, are all transaction markers.
    pub(super) fn are_markers(&self, first: Offset, last: Offset) -> bool {
        let later = &self.found[self.found.partition_point(|batch| batch.last < first)..];
        later.iter().take_while(|batch| batch.first <= last).all(|batch| batch.is_control)
    }

    /// Returns the batches of the `acquired` records. One of which little is acquired is replaced by a batch of only those records.
    pub(super) fn parts(&mut self, acquired: &[Acquired]) -> Vec<Records<E>> {
        let mut parts = Vec::new();
        // Whole batches that lie together.
        let mut span: Option<(usize, Range<u64>)> = None;
        for index in 0..self.passed {
            let Found { read, ref place, first, last, .. } = self.found[index];
            let place = place.clone();
            let later = &acquired[acquired.partition_point(|range| range.last < first)..];
            let inside = &later[..later.partition_point(|range| range.first <= last)];
            if inside.is_empty() {
                continue;
            }
            let part = self.part_of(index, inside);
            match &mut span {
                Some((in_read, span)) if part.is_none() && (*in_read, span.end) == (read, place.start) => {
                    span.end = place.end
                }
                _ => {
                    let ended = std::mem::replace(&mut span, part.is_none().then_some((read, place)));
                    parts.extend(ended.map(|(read, place)| self.reads[read].part(place)));
                    parts.extend(part.map(Records::Remote));
                }
            }
        }
        parts.extend(span.map(|(read, place)| self.reads[read].part(place)));
        parts
    }

    /// Returns a batch with only the `acquired` records of the one with this index in `found`, if that saves much.
    fn part_of(&mut self, index: usize, acquired: &[Acquired]) -> Option<Bytes> {
        let Found { ref place, first, last, .. } = self.found[index];
        let records: i64 =
            acquired.iter().map(|range| range.last.min(last) - range.first.max(first) + 1).sum();
        if 2 * records > last - first + 1 {
            return None;
        }
        let may_decode =
            place.end - place.start >= PART_OF_MIN_BYTES && self.decoded_bytes < 2 * SEARCHED_MAX_BYTES;
        // A corrupt batch is sent whole, for the client to detect.
        self.cached(index).or_else(|| may_decode.then(|| self.decode(index).ok())?)?.part(acquired)
    }
}

/// Lets the partition's next reads find out what is damaged.
fn unreadable<E: Env>(log: &Partition<E>, e: &io::Error) -> Obstacle {
    log.cannot_send(e);
    Obstacle::Failed(ErrorCode::KafkaStorageError)
}
