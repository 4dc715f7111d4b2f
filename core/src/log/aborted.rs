//! The aborted transactions of a log (`.txnindex`): whoever reads what is committed passes over their records.
//!
//! A segment whose markers abort nothing has no such file. The entries of all segments are in memory, 32 bytes each; the files
//! are Kafka's: entries of 34 bytes, by where their markers lie. They are believed below the last snapshot of the producers,
//! from which the rest is found again. That snapshot counts and sums them, so that a start notices a file that is missing, too
//! short or damaged.

use std::io;

use bytes::Bytes;

use super::segment::{self, Segment};
use crate::{
    env::{
        Disk, File, OpenMode,
        disk::{begin_write, read_file},
    },
    types::{Offset, ProducerId},
};

const ENTRY_BYTES: usize = 34;
const VERSION: i16 = 0;

/// A transaction that was aborted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Aborted {
    /// The producer.
    pub producer: ProducerId,
    /// Where its first record lies.
    pub first: Offset,
    /// Where its marker lies.
    pub last: Offset,
    /// The last stable offset once it had ended.
    pub last_stable: Offset,
}

impl Aborted {
    fn write(&self, out: &mut Vec<u8>) {
        out.extend(VERSION.to_be_bytes());
        for number in [self.producer.0, self.first.0, self.last.0, self.last_stable.0] {
            out.extend(number.to_be_bytes());
        }
    }

    fn read(bytes: &[u8]) -> Aborted {
        let number =
            |at: usize| i64::from_be_bytes(*bytes[2 + 8 * at..].first_chunk().expect("an entry is complete"));
        let [first, last, last_stable] = [1, 2, 3].map(|at| Offset(number(at)));
        Aborted { producer: ProducerId(number(0)), first, last, last_stable }
    }
}

/// The aborted transactions of a log, by where their markers lie.
#[derive(Debug, Default)]
pub struct AbortedIndex {
    entries: Vec<Aborted>,
    /// How many of them the files have.
    in_files: usize,
}

impl AbortedIndex {
    /// Reads the files of these segments.
    ///
    /// # Errors
    /// The disk cannot read.
    pub(super) fn load<D: Disk>(disk: &D, dir: &str, bases: &[Offset]) -> io::Result<AbortedIndex> {
        let mut entries: Vec<Aborted> = Vec::new();
        for base in bases {
            let bytes = read_file(disk, &segment::path(dir, *base, segment::TXNINDEX))?.unwrap_or_default();
            for entry in bytes.chunks_exact(ENTRY_BYTES).map(Aborted::read) {
                // A marker lies behind the first record. A loss of power may leave zeros: they would abort what the first producer
                // of all writes.
                let is_one = entry.first < entry.last && *base <= entry.last;
                if !is_one || entries.last().is_some_and(|last| entry.last <= last.last) {
                    break;
                }
                entries.push(entry);
            }
        }
        let in_files = entries.len();
        Ok(AbortedIndex { entries, in_files })
    }

    pub(super) fn push(&mut self, entry: Aborted) {
        assert!(self.entries.last().is_none_or(|last| last.last < entry.last), "LOG-7");
        self.entries.push(entry);
    }

    /// The number of entries before a segment.
    fn before(&self, base: Offset) -> usize {
        self.entries.partition_point(|entry| entry.last < base)
    }

    /// Counts the entries of each segment that has any: its base, end, size and count, 8 bytes each. A second such row has their
    /// checksum, and the base with all bits inverted: earlier releases take it for a segment that is gone.
    pub(super) fn census<D: Disk>(&self, segments: &[Segment<D>]) -> Vec<u8> {
        let rows = segments.iter().filter(|s| 0 < self.count(s.base, s.end)).flat_map(|s| {
            let (base, end, size) = (s.base, s.end, s.size as i64);
            [[base.0, end.0, size, self.count(base, end)], [!base.0, end.0, size, self.sum(base, end)]]
        });
        rows.flatten().flat_map(i64::to_be_bytes).collect()
    }

    /// Whether entries are missing or others than in a census that was taken at an offset. Segments that were removed or
    /// compacted since do not count.
    pub(super) fn lacks<D: Disk>(&self, census: &[u8], taken_at: Offset, segments: &[Segment<D>]) -> bool {
        census.as_chunks().0.as_chunks().0.iter().any(|row| {
            let [first, end, size, noted] = row.map(i64::from_be_bytes);
            let (base, end, size) = (Offset(first.max(!first)), Offset(end), size as u64);
            let Ok(at) = segments.binary_search_by_key(&base, |s| s.base) else { return false };
            // The segment that was active may have grown.
            let is_same = segments[at].size == size || end == taken_at && size < segments[at].size;
            is_same && if first < 0 { self.sum(base, end) != noted } else { self.count(base, end) < noted }
        })
    }

    fn sum(&self, from: Offset, to: Offset) -> i64 {
        let (mut sum, mut bytes) = (crc32fast::Hasher::new(), Vec::with_capacity(ENTRY_BYTES));
        for entry in self.entries[self.before(from)..].iter().take_while(|entry| entry.last < to) {
            bytes.clear();
            entry.write(&mut bytes);
            sum.update(&bytes);
        }
        sum.finalize().into()
    }

    fn count(&self, from: Offset, to: Offset) -> i64 {
        self.before(to) as i64 - self.before(from) as i64
    }

    /// Writes what the files lack; returns those that must be synced. `base_of` tells which segment has an offset.
    ///
    /// # Errors
    /// The disk refuses.
    pub(super) fn persist<D: Disk>(
        &mut self,
        disk: &D,
        dir: &str,
        base_of: impl Fn(Offset) -> Offset,
    ) -> io::Result<Vec<D::File>> {
        let mut files = Vec::new();
        while let Some(next) = self.entries.get(self.in_files) {
            let base = base_of(next.last);
            let at = ((self.in_files - self.before(base)) * ENTRY_BYTES) as u64;
            let new = self.entries[self.in_files..].iter().take_while(|entry| base_of(entry.last) == base);
            let (mut bytes, mut count) = (Vec::new(), 0);
            for entry in new {
                entry.write(&mut bytes);
                count += 1;
            }
            let file = disk.open(&segment::path(dir, base, segment::TXNINDEX), OpenMode::Create)?;
            if file.len()? != at {
                file.set_len(at)?;
            }
            begin_write(disk, &file, at, Bytes::from(bytes))?;
            self.in_files += count;
            files.push(file);
        }
        Ok(files)
    }

    /// Forgets those whose markers lie at `end` or behind: they are no more, or are found again.
    ///
    /// # Errors
    /// The disk refuses.
    pub(super) fn cut<D: Disk>(
        &mut self,
        disk: &D,
        dir: &str,
        end: Offset,
        base_of: impl Fn(Offset) -> Offset,
    ) -> io::Result<()> {
        let kept = self.before(end);
        let gone = self.entries.split_off(kept);
        // A file that keeps them would be believed once the log is long enough again.
        for entry in gone.iter().take(self.in_files.saturating_sub(kept)) {
            let base = base_of(entry.last);
            match disk.open(&segment::path(dir, base, segment::TXNINDEX), OpenMode::Existing) {
                Ok(file) => file.set_len(((kept - self.before(base).min(kept)) * ENTRY_BYTES) as u64)?,
                Err(e) if e.kind() == io::ErrorKind::NotFound => {}
                Err(e) => return Err(e),
            }
        }
        self.in_files = self.in_files.min(kept);
        Ok(())
    }

    /// Forgets those of removed segments: the log begins with the segment at `base`.
    pub(super) fn begins_at(&mut self, base: Offset) {
        let gone = self.before(base);
        self.entries.drain(..gone);
        self.in_files = self.in_files.saturating_sub(gone);
    }

    /// Whether one ended at `from` or later.
    pub(super) fn concerns(&self, from: Offset) -> bool {
        self.entries.last().is_some_and(|last| from <= last.last)
    }

    /// Those that have records between two offsets.
    pub(super) fn between(&self, from: Offset, to: Offset) -> Vec<Aborted> {
        let mut found = Vec::new();
        for entry in &self.entries[self.before(from)..] {
            if entry.first < to {
                found.push(*entry);
            }
            // What ended later began later.
            if to <= entry.last_stable {
                break;
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::env::mem::MemDisk;

    fn entry(producer: i64, first: i64, last: i64, last_stable: i64) -> Aborted {
        let [first, last, last_stable] = [first, last, last_stable].map(Offset);
        Aborted { producer: ProducerId(producer), first, last, last_stable }
    }

    /// One wrong bit made committed records look aborted, and compaction then removed them.
    #[test]
    fn a_census_notices_any_wrong_bit_of_an_entry() {
        let disk = MemDisk::default();
        disk.create_dir("t-0").unwrap();
        let mut segment = Segment::create(&disk, "t-0", Offset(0), crate::types::Timestamp(0)).unwrap();
        segment.end = Offset(100);
        let (segments, mut index) = ([segment], AbortedIndex::default());
        [entry(1, 5, 20, 10), entry(2, 10, 90, 91)].into_iter().for_each(|entry| index.push(entry));
        let (file, census) =
            (index.persist(&disk, "t-0", |_| Offset(0)).unwrap().remove(0), index.census(&segments));
        let whole = read_file(&disk, &segment::path("t-0", Offset(0), segment::TXNINDEX)).unwrap().unwrap();
        for bit in 0..8 * whole.len() {
            let mut bytes = whole.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            begin_write(&disk, &file, 0, bytes.into()).unwrap();
            let read = AbortedIndex::load(&disk, "t-0", &[Offset(0)]).unwrap();
            assert_eq!(
                read.lacks(&census, Offset(100), &segments),
                read.entries != index.entries,
                "bit {bit}"
            );
        }
    }

    #[test]
    fn entries_are_found_by_what_is_read_and_survive_their_files() {
        let disk = MemDisk::default();
        disk.create_dir("t-0").unwrap();
        let base_of = |offset: Offset| Offset(offset.0 / 100 * 100);
        let bases = [Offset(0), Offset(100)];
        let mut index = AbortedIndex::default();
        let entries = [entry(1, 5, 20, 10), entry(2, 10, 90, 91), entry(3, 95, 120, 121)];
        index.push(entries[0]);
        assert_eq!(index.persist(&disk, "t-0", base_of).unwrap().len(), 1);
        entries[1..].iter().for_each(|entry| index.push(*entry));
        assert_eq!(index.persist(&disk, "t-0", base_of).unwrap().len(), 2);
        assert!(index.persist(&disk, "t-0", base_of).unwrap().is_empty());
        let mut index = AbortedIndex::load(&disk, "t-0", &bases).unwrap();
        assert_eq!(index.entries, entries);
        assert_eq!(index.between(Offset(0), Offset(6)), entries[..1]);
        assert_eq!(index.between(Offset(0), Offset(50)), entries[..2]);
        assert_eq!(index.between(Offset(21), Offset(200)), entries[1..]);
        assert!(index.concerns(Offset(120)) && !index.concerns(Offset(121)));
        index.cut(&disk, "t-0", Offset(90), base_of).unwrap();
        index.push(entry(4, 90, 99, 100));
        index.persist(&disk, "t-0", base_of).unwrap();
        let mut index = AbortedIndex::load(&disk, "t-0", &bases).unwrap();
        assert_eq!(index.entries, [entries[0], entry(4, 90, 99, 100)]);
        index.begins_at(Offset(50));
        assert_eq!(index.entries, [entry(4, 90, 99, 100)]);
        let file = disk.open(&segment::path("t-0", Offset(0), segment::TXNINDEX), OpenMode::Create).unwrap();
        begin_write(&disk, &file, 0, Bytes::from(vec![0; 2 * ENTRY_BYTES])).unwrap();
        assert_eq!(AbortedIndex::load(&disk, "t-0", &[Offset(0)]).unwrap().entries, []);
    }
}
