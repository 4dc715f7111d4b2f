//! The sparse indexes of a segment: offset to position, and timestamp to offset.
//!
//! The active segment's entries are held in memory and written at each full checkpoint. A sealed segment's entries are read
//! from the file on demand, so old data uses no memory. The files have Kafka's format: ascending fixed-size entries
//! without a checksum. Recovery trusts them only below the recovery point, and rebuilds an index whose last entry does
//! not point at a batch.

use std::io;

use bytes::Bytes;

use crate::env::{Disk, File, OpenMode, disk::begin_write};

/// A search reads the remaining entries of a file in one call, once they fit in so many bytes.
const BLOCK_BYTES: usize = 2048;

/// An entry of fixed size with an ascending key.
pub trait Entry: Copy {
    /// The entry's size in bytes.
    const BYTES: usize;
    /// The key that a lookup compares.
    fn key(&self) -> i64;
    /// Appends the encoded entry to `out`.
    fn write(&self, out: &mut Vec<u8>);
    /// Decodes an entry from exactly `BYTES` bytes.
    fn read(bytes: &[u8]) -> Self;
    /// The key and the other field.
    fn fields(&self) -> [i64; 2];
    /// The inverse of [`Entry::fields`].
    fn from_fields(fields: [i64; 2]) -> Self;
}

/// The last entries of an index, in about a third of the space that they take in its file.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct IndexTail {
    /// The number of entries before them.
    #[prost(uint64, tag = "1")]
    skipped: u64,
    /// For each entry, by how much its two fields exceed those of the one before.
    #[prost(int64, repeated, tag = "2")]
    deltas: Vec<i64>,
}

/// The position of the batch whose *last* offset is `base + relative` (`.index`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OffsetEntry {
    /// The batch's last offset, relative to the segment's base offset.
    pub relative: u32,
    /// The batch's position in the segment's file.
    pub position: u32,
}

/// The largest timestamp up to an offset (`.timeindex`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeEntry {
    /// The largest timestamp so far, in milliseconds.
    pub timestamp: i64,
    /// The last offset of the batch with that timestamp, relative to the segment's base offset.
    pub relative: u32,
}

impl Entry for OffsetEntry {
    const BYTES: usize = 8;
    fn key(&self) -> i64 {
        self.relative.into()
    }
    fn write(&self, out: &mut Vec<u8>) {
        out.extend(self.relative.to_be_bytes());
        out.extend(self.position.to_be_bytes());
    }
    fn read(bytes: &[u8]) -> Self {
        let word = |at: usize| u32::from_be_bytes(*bytes[at..].first_chunk().expect("an entry is complete"));
        Self { relative: word(0), position: word(4) }
    }
    fn fields(&self) -> [i64; 2] {
        [self.relative.into(), self.position.into()]
    }
    fn from_fields([relative, position]: [i64; 2]) -> Self {
        Self { relative: relative as u32, position: position as u32 }
    }
}

impl Entry for TimeEntry {
    const BYTES: usize = 12;
    fn key(&self) -> i64 {
        self.timestamp
    }
    fn write(&self, out: &mut Vec<u8>) {
        out.extend(self.timestamp.to_be_bytes());
        out.extend(self.relative.to_be_bytes());
    }
    fn read(bytes: &[u8]) -> Self {
        Self {
            timestamp: i64::from_be_bytes(*bytes.first_chunk().expect("an entry is complete")),
            relative: u32::from_be_bytes(*bytes[8..].first_chunk().expect("an entry is complete")),
        }
    }
    fn fields(&self) -> [i64; 2] {
        [self.timestamp, self.relative.into()]
    }
    fn from_fields([timestamp, relative]: [i64; 2]) -> Self {
        Self { timestamp, relative: relative as u32 }
    }
}

/// An index of one segment.
#[derive(Debug)]
pub struct Index<T> {
    path: String,
    /// `None` once the segment is sealed and the file is complete.
    memory: Option<Vec<T>>,
    count: usize,
    in_file: usize,
    last_key: Option<i64>,
    /// The file may hold stale entries, or has never been synced.
    dirty: bool,
}

impl<T: Entry> Index<T> {
    /// An empty index in memory; an old file of the name is overwritten at the next checkpoint.
    pub fn new(path: String) -> Index<T> {
        Index { path, memory: Some(Vec::new()), count: 0, in_file: 0, last_key: None, dirty: true }
    }

    /// Opens the index of a sealed segment without loading its entries. A missing file counts as empty.
    ///
    /// # Errors
    /// The file's length or last entry cannot be read.
    pub fn sealed<D: Disk>(disk: &D, path: String) -> io::Result<Index<T>> {
        let bytes = match disk.open(&path, OpenMode::Existing) {
            Ok(file) => file.len()?,
            Err(e) if e.kind() == io::ErrorKind::NotFound => 0,
            Err(e) => return Err(e),
        };
        let count = bytes as usize / T::BYTES;
        let mut index = Index { path, memory: None, count, in_file: count, last_key: None, dirty: false };
        index.last_key = index.last(disk)?.map(|entry: T| entry.key());
        Ok(index)
    }

    /// Returns the index with the path that its file is renamed to.
    pub(super) fn renamed(self, path: String) -> Index<T> {
        Index { path, ..self }
    }

    /// Loads entries into memory, stopping at the first that is out of order or that `keep` rejects.
    ///
    /// # Errors
    /// The disk cannot read the file.
    pub fn load<D: Disk>(disk: &D, path: String, mut keep: impl FnMut(&T) -> bool) -> io::Result<Index<T>> {
        let bytes = crate::env::disk::read_file(disk, &path)?.unwrap_or_default();
        let mut entries: Vec<T> = Vec::new();
        for chunk in bytes.chunks_exact(T::BYTES) {
            let entry = T::read(chunk);
            if !keep(&entry) || entries.last().is_some_and(|last| entry.key() <= last.key()) {
                break;
            }
            entries.push(entry);
        }
        let (count, last_key) = (entries.len(), entries.last().map(Entry::key));
        Ok(Index { path, memory: Some(entries), count, in_file: count, last_key, dirty: true })
    }

    /// The path of the index file.
    pub fn path(&self) -> &str {
        &self.path
    }

    /// The number of entries.
    pub fn count(&self) -> usize {
        self.count
    }

    /// The last entry's key.
    pub fn last_key(&self) -> Option<i64> {
        self.last_key
    }

    /// Adds an entry.
    ///
    /// # Panics
    /// The segment is sealed, or the entry does not ascend.
    pub fn push(&mut self, entry: T) {
        let entries = self.memory.as_mut().expect("a sealed segment gets no entries");
        assert!(self.last_key.is_none_or(|last| last < entry.key()), "LOG-4");
        self.last_key = Some(entry.key());
        entries.push(entry);
        self.count += 1;
    }

    /// Writes the entries that are not yet in the file. Returns the file if it must be synced.
    ///
    /// # Errors
    /// A disk operation fails.
    pub fn persist<D: Disk>(&mut self, disk: &D) -> io::Result<Option<D::File>> {
        let Some(entries) = &self.memory else { return Ok(None) };
        if self.in_file == entries.len() && !self.dirty {
            return Ok(None);
        }
        let file = disk.open(&self.path, OpenMode::Create)?;
        let at = (self.in_file * T::BYTES) as u64;
        // Truncate stale entries, such as those that an earlier process wrote past the recovery point.
        if file.len()? != at {
            file.set_len(at)?;
        }
        let mut bytes = Vec::with_capacity((entries.len() - self.in_file) * T::BYTES);
        entries[self.in_file..].iter().for_each(|entry| entry.write(&mut bytes));
        begin_write(disk, &file, at, Bytes::from(bytes))?;
        self.in_file = entries.len();
        self.dirty = false;
        Ok(Some(file))
    }

    /// The number of leading entries that satisfy `is_before`, in an index that is not sealed.
    pub(super) fn partition_point(&self, is_before: impl FnMut(&T) -> bool) -> usize {
        self.memory.as_deref().unwrap_or_default().partition_point(is_before)
    }

    /// Returns the entries from number `from` on, and any earlier ones that the file lacks.
    pub(super) fn tail(&self, from: usize) -> IndexTail {
        let (skipped, mut last) = (from.min(self.in_file), [0; 2]);
        let deltas = self.memory.iter().flat_map(|entries| &entries[skipped..]).flat_map(|entry| {
            let before = std::mem::replace(&mut last, entry.fields());
            [last[0].wrapping_sub(before[0]), last[1].wrapping_sub(before[1])]
        });
        IndexTail { skipped: skipped as u64, deltas: deltas.collect() }
    }

    /// Returns the loaded entries up to the beginning of `tail`, and then those of `tail`. Returns `None` if they do not fit,
    /// because the file is short or corrupt.
    pub(super) fn with_tail(&self, tail: &IndexTail) -> Option<Index<T>> {
        let (in_file, mut last) = (tail.skipped as usize, [0i64; 2]);
        let mut entries = self.memory.as_ref()?.get(..in_file)?.to_vec();
        entries.extend(tail.deltas.as_chunks().0.iter().map(|[key, other]| {
            last = [last[0].wrapping_add(*key), last[1].wrapping_add(*other)];
            T::from_fields(last)
        }));
        let (path, count, last_key) = (self.path.clone(), entries.len(), entries.last().map(Entry::key));
        let ascends = entries.is_sorted_by(|a, b| a.key() < b.key());
        ascends.then_some(Index { path, memory: Some(entries), count, in_file, last_key, dirty: true })
    }

    /// Truncates the index at the first entry that `keep` rejects. The remaining entries are held in memory, because
    /// the segment becomes the active one again.
    ///
    /// # Errors
    /// The disk cannot read the file.
    pub fn cut<D: Disk>(&mut self, disk: &D, mut keep: impl FnMut(&T) -> bool) -> io::Result<()> {
        match &mut self.memory {
            None => *self = Index::load(disk, std::mem::take(&mut self.path), keep)?,
            Some(entries) => {
                let kept = entries.iter().take_while(|entry| keep(entry)).count();
                entries.truncate(kept);
                (self.count, self.last_key) = (kept, entries.last().map(Entry::key));
                self.in_file = self.in_file.min(kept);
                self.dirty = true;
            }
        }
        Ok(())
    }

    /// Frees the in-memory entries if the file has them all. The file must be durable.
    pub fn seal(&mut self) {
        if self.memory.as_ref().is_some_and(|entries| entries.len() == self.in_file) {
            self.memory = None;
        }
    }

    /// The last entry.
    ///
    /// # Errors
    /// The disk cannot read the file.
    pub fn last<D: Disk>(&self, disk: &D) -> io::Result<Option<T>> {
        let Some(last) = self.count.checked_sub(1) else { return Ok(None) };
        Lookup::new(self, disk)?.get(last).map(Some)
    }

    /// The last entry whose key is at most `key`.
    ///
    /// # Errors
    /// The disk cannot read the file.
    pub fn floor<D: Disk>(&self, disk: &D, key: i64) -> io::Result<Option<T>> {
        self.around(disk, key).map(|(floor, _)| floor)
    }

    /// The last entry whose key is at most `key`, and the one after it.
    ///
    /// # Errors
    /// The disk cannot read the file.
    pub fn around<D: Disk>(&self, disk: &D, key: i64) -> io::Result<(Option<T>, Option<T>)> {
        self.search(&Lookup::new(self, disk)?, |entry| entry.key() <= key)
    }

    /// Works like [`Index::around`], but fails like [`File::try_read_at`] instead of waiting for the device.
    pub(super) fn try_around<D: Disk>(&self, disk: &D, key: i64) -> io::Result<(Option<T>, Option<T>)> {
        if self.memory.is_some() || self.count == 0 {
            return self.around(disk, key);
        }
        self.search(&Lookup::Cache(disk.try_open(&self.path)?), |entry| entry.key() <= key)
    }

    /// The size that the entries have in the file.
    pub(super) fn size_bytes(&self) -> u64 {
        (self.count * T::BYTES) as u64
    }

    /// Returns the last entry for which `is_before` holds, and the one after it.
    fn search(
        &self,
        lookup: &Lookup<'_, T, impl File>,
        is_before: impl Fn(&T) -> bool,
    ) -> io::Result<(Option<T>, Option<T>)> {
        let (mut low, mut high) = (0, self.count);
        let (mut floor, mut after, mut block) = (None, None, None);
        while low < high {
            if block.is_none()
                && (high - low) * T::BYTES <= BLOCK_BYTES
                && !matches!(lookup, Lookup::Memory(_))
            {
                let (_, bytes) = block.insert((low, [0; BLOCK_BYTES]));
                lookup.read(low, &mut bytes[..(high - low) * T::BYTES])?;
            }
            let middle = low + (high - low) / 2;
            let entry = match &block {
                Some((first, bytes)) => T::read(&bytes[(middle - first) * T::BYTES..][..T::BYTES]),
                None => lookup.get(middle)?,
            };
            if is_before(&entry) {
                floor = Some(entry);
                low = middle + 1;
            } else {
                after = Some(entry);
                high = middle;
            }
        }
        Ok((floor, after))
    }

    /// Returns the first entry for which `is_before` is false. The predicate must hold for a prefix of the entries.
    ///
    /// # Errors
    /// The disk cannot read the file.
    pub fn behind<D: Disk>(&self, disk: &D, is_before: impl Fn(&T) -> bool) -> io::Result<Option<T>> {
        Ok(self.search(&Lookup::new(self, disk)?, is_before)?.1)
    }
}

/// The source of entries for one lookup: memory, or the file, which is opened once.
enum Lookup<'a, T, F> {
    Memory(&'a [T]),
    File(F),
    /// Only the part of the file that is in the page cache.
    Cache(F),
}

impl<'a, T: Entry, F: File> Lookup<'a, T, F> {
    fn new<D: Disk<File = F>>(index: &'a Index<T>, disk: &D) -> io::Result<Self> {
        match &index.memory {
            Some(entries) => Ok(Lookup::Memory(entries)),
            None if index.count == 0 => Ok(Lookup::Memory(&[])),
            None => disk.open(&index.path, OpenMode::Existing).map(Lookup::File),
        }
    }

    fn get(&self, at: usize) -> io::Result<T> {
        if let Lookup::Memory(entries) = self {
            return Ok(entries[at]);
        }
        let buf = &mut [0; 16][..T::BYTES];
        self.read(at, buf).map(|()| T::read(buf))
    }

    /// Fills `buf` with the file's entries from number `first` on.
    fn read(&self, first: usize, buf: &mut [u8]) -> io::Result<()> {
        let position = (first * T::BYTES) as u64;
        let (read, if_short) = match self {
            Lookup::Memory(_) => unreachable!("entries in memory are not encoded"),
            Lookup::File(file) => (file.read_at(position, buf)?, io::ErrorKind::UnexpectedEof),
            Lookup::Cache(file) => (file.try_read_at(position, buf)?, io::ErrorKind::WouldBlock),
        };
        if read < buf.len() { Err(if_short.into()) } else { Ok(()) }
    }
}
