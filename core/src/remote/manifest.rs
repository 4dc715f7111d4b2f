//! A partition's manifest: the only list of its uploaded segments.
//!
//! Entries ascend without overlap, and have no holes from the log start on. Retention only raises the log start. The
//! entries below it stay listed, for a restore to an earlier time, until they are purged.

use std::ops::Range;

use bytes::Bytes;

use super::{
    entry::{Entry, EpochStart, Lookup, PageRef, Pages, StoredEntry, StoredId, StoredPageRef},
    envelope::{self, Damage, Kind},
    index::SegmentIndex,
    keys::{Fence, ObjectId},
};
use crate::{
    log::leader_epochs::LeaderEpochs,
    types::{LeaderEpoch, Offset, PartitionId, Timestamp},
};

/// The most rises of the log start that a manifest remembers.
const RISES_MAX: usize = 64;

/// A segment whose objects are in the bucket, and that a manifest can list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Segment {
    entry: Entry,
    epochs: Vec<EpochStart>,
}

impl Segment {
    /// Describes the `.log` named `log`, and encodes its index, which must be stored under `index_id`.
    pub fn new(
        log: ObjectId,
        index_id: ObjectId,
        index: &SegmentIndex,
        uploaded_at: Timestamp,
        is_gap: bool,
    ) -> (Segment, Bytes) {
        let object = index.encode();
        let entry = Entry {
            start: index.start(),
            end: index.end,
            bytes: index.bytes(),
            max_timestamp: index.blocks.iter().map(|block| block.max_timestamp).fold(-1, i64::max),
            uploaded_at,
            arrived_at: None,
            aborted_from: index.aborted.iter().map(|transaction| transaction.first).min(),
            is_gap,
            log,
            index: index_id,
            index_crc: envelope::checksum(&object),
        };
        (Segment { entry, epochs: index.epochs.clone() }, object)
    }

    /// Sets [`Entry::arrived_at`].
    #[must_use]
    pub fn with_arrival(mut self, arrived_at: Option<Timestamp>) -> Segment {
        self.entry.arrived_at = arrived_at;
        self
    }

    /// Raises [`Entry::start`], for a segment whose first batch has no records below `start`.
    #[must_use]
    pub fn starting_at(mut self, start: Offset) -> Segment {
        self.entry.start = self.entry.start.max(start);
        self
    }

    /// The segment's entry.
    pub fn entry(&self) -> &Entry {
        &self.entry
    }
}

/// The log start rose to `offset` at the time `at`.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(super) struct Rise {
    #[prost(int64, tag = "1")]
    pub(super) offset: i64,
    #[prost(int64, tag = "2")]
    pub(super) at: i64,
}

/// Offsets whose records were lost, and when a leader found that out.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
struct Gap {
    #[prost(int64, tag = "1")]
    start: i64,
    #[prost(int64, tag = "2")]
    end: i64,
    #[prost(int64, tag = "3")]
    at: i64,
}

/// What a manifest's writer tells later leaders and restores.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Annotations {
    /// Compaction may have removed records in favour of others below this offset, so a shorter prefix can lack keys.
    #[prost(int64, tag = "1")]
    pub compacted_to: i64,
    /// An operator has lowered the log start from this offset. Up to it, the manifest's log start overrides a replica's.
    #[prost(int64, tag = "2")]
    pub attached_below: i64,
    /// The records were uploaded under other metadata, and no leader has compared its log with them yet.
    #[prost(bool, tag = "3")]
    pub is_adopted: bool,
    /// The checksum of the last uploaded batch. It shows when old metadata has used a leader epoch for other records.
    #[prost(fixed32, optional, tag = "4")]
    pub last_batch_crc: Option<u32>,
    /// A link has copied transactions. Restore points cannot hold their commits back.
    #[prost(bool, tag = "5")]
    pub has_linked_transactions: bool,
    /// The topic has been compacted since the last rewrite, so the entries may have records that the replicas have erased.
    #[prost(bool, tag = "6")]
    pub may_have_erased: bool,
    /// No rewrite was possible, so consumers may get erased records below this offset.
    #[prost(int64, tag = "7")]
    pub serves_erased_below: i64,
    /// When a leader found that out.
    #[prost(int64, tag = "8")]
    pub serves_erased_since: i64,
    /// How far the log had been compacted when its last rewrite began.
    #[prost(int64, tag = "9")]
    pub rewritten_to: i64,
    /// The earliest delete horizon of the tombstones in the log at that time; 0 if it was unknown.
    #[prost(int64, tag = "10")]
    pub first_delete_horizon: i64,
}

/// The uploaded segments of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    partition: PartitionId,
    topic: String,
    version: u64,
    fence: Fence,
    log_start: Offset,
    /// The size and number of the entries that end after the log start.
    bytes: u64,
    count: u64,
    /// Entries that end at or before this offset are gone, even if the first page still has them.
    pub(super) purged_to: Offset,
    pub(super) pages: Vec<PageRef>,
    /// The entries after the pages.
    pub(super) recent: Vec<Entry>,
    /// The epochs of the entries' batches, by offset. They ascend from the log start on.
    pub(super) epochs: Vec<EpochStart>,
    /// The rises of the log start that have not been purged, by offset.
    pub(super) rises: Vec<Rise>,
    /// Copies of this manifest from before truncations, with their times, oldest first.
    pub(super) superseded: Vec<(ObjectId, Timestamp)>,
    /// The name of the newest such copy, even after it has been purged.
    last_copy: Option<ObjectId>,
    last_gap: Option<Gap>,
    /// What the writer passes on to later leaders and to restores.
    pub annotations: Annotations,
}

impl Manifest {
    /// The manifest of a partition that has none in the bucket.
    pub fn new(partition: PartitionId, topic: &str, fence: Fence, log_start: Offset) -> Manifest {
        Manifest {
            partition,
            topic: topic.to_owned(),
            version: 0,
            fence,
            log_start,
            bytes: 0,
            count: 0,
            purged_to: Offset(0),
            pages: Vec::new(),
            recent: Vec::new(),
            epochs: Vec::new(),
            rises: Vec::new(),
            superseded: Vec::new(),
            last_copy: None,
            last_gap: None,
            annotations: Annotations::default(),
        }
    }

    /// The partition.
    pub fn partition(&self) -> PartitionId {
        self.partition
    }

    /// The topic's name.
    pub fn topic(&self) -> &str {
        &self.topic
    }

    /// The committed version that this manifest is, or was derived from; 0 if there is none.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The writer's fence.
    pub fn fence(&self) -> Fence {
        self.fence
    }

    /// The first offset that clients may read.
    pub fn log_start(&self) -> Offset {
        self.log_start
    }

    /// The offset at which the next upload begins: the last entry's end, or the log start if that is higher.
    pub fn end(&self) -> Offset {
        self.uploaded_end().map_or(self.log_start, |end| end.max(self.log_start))
    }

    /// The last entry's end, even if it is below the log start.
    pub fn uploaded_end(&self) -> Option<Offset> {
        self.recent.last().map(|entry| entry.end).or_else(|| self.pages.last().map(|page| page.end))
    }

    /// The size of the entries that end after the log start.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The number of the entries that end after the log start.
    pub fn segments(&self) -> u64 {
        self.count
    }

    /// The leader epochs from the log start to the end.
    pub fn epochs(&self) -> LeaderEpochs {
        let mut epochs = LeaderEpochs::default();
        for (epoch, offsets) in self.epoch_ranges().filter(|(_, offsets)| self.log_start < offsets.end) {
            epochs.assign(epoch, offsets.start.max(self.log_start));
        }
        epochs
    }

    /// The leader epoch of an uploaded offset, which may be below the log start.
    pub fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epoch_ranges().find(|(_, offsets)| offsets.contains(&offset)).map(|(epoch, _)| epoch)
    }

    /// The first uploaded offset with a leader epoch above `epoch`, from `from` on.
    pub fn first_after_epoch(&self, epoch: LeaderEpoch, from: Offset) -> Option<Offset> {
        let later = self.epoch_ranges().find(|(found, offsets)| epoch < *found && from < offsets.end);
        later.map(|(_, offsets)| offsets.start.max(from))
    }

    pub(super) fn epoch_ranges(&self) -> impl DoubleEndedIterator<Item = (LeaderEpoch, Range<Offset>)> {
        let uploaded_end = self.uploaded_end().unwrap_or_default();
        self.epochs.iter().enumerate().map(move |(at, this)| {
            let end = self.epochs.get(at + 1).map_or(uploaded_end, |next| Offset(next.start));
            (LeaderEpoch(this.epoch), Offset(this.start)..end)
        })
    }

    /// The names of the copies of this manifest from before truncations, newest first.
    pub fn superseded(&self) -> impl Iterator<Item = ObjectId> {
        self.superseded.iter().rev().map(|(id, _)| *id)
    }

    /// The copies that were made after `time`, oldest first.
    pub fn superseded_after(&self, time: Timestamp) -> impl Iterator<Item = ObjectId> {
        self.superseded.iter().filter(move |(_, at)| time < *at).map(|(id, _)| *id)
    }

    /// The fence of the last writer that has removed records from the manifest.
    pub fn truncated_by(&self) -> Option<Fence> {
        self.last_copy.map(|id| id.fence)
    }

    /// The offsets of the newest gap and the time of its upload, unless it is below the log start.
    pub fn last_gap(&self) -> Option<(Range<Offset>, Timestamp)> {
        let gap = self.last_gap.filter(|gap| self.log_start.0 < gap.end)?;
        Some((Offset(gap.start)..Offset(gap.end), Timestamp(gap.at)))
    }

    /// Returns the first entry that ends after `from` and that `wanted` accepts, even below the log start. Skips the
    /// pages that `may_hold` rejects.
    pub(super) fn scan(
        &self,
        from: Offset,
        pages: &Pages,
        may_hold: impl Fn(&PageRef) -> bool,
        mut wanted: impl FnMut(&Entry) -> bool,
    ) -> Lookup<Option<Entry>> {
        let from = from.max(self.purged_to);
        let mut search = |entries: &[Entry]| {
            let first = entries.partition_point(|entry| entry.end <= from);
            entries[first..].iter().copied().find(&mut wanted)
        };
        let first = self.pages.partition_point(|page| page.end <= from);
        for page in self.pages[first..].iter().filter(|page| may_hold(page)) {
            if let Some(found) = search(page.entries(pages)?) {
                return Ok(Some(found));
            }
        }
        Ok(search(&self.recent))
    }

    /// The entry that holds `offset`, even below the log start.
    pub fn entry_at(&self, offset: Offset, pages: &Pages) -> Lookup<Option<Entry>> {
        let found = self.scan(offset, pages, |_| true, |_| true)?;
        Ok(found.filter(|entry| entry.start <= offset))
    }

    /// The first entry that ends after both `from` and the log start, and has a timestamp of at least `timestamp`.
    pub fn entry_by_time(&self, timestamp: i64, from: Offset, pages: &Pages) -> Lookup<Option<Entry>> {
        let may_hold = |page: &PageRef| timestamp <= page.max_timestamp;
        self.scan(from.max(self.log_start), pages, may_hold, |entry| timestamp <= entry.max_timestamp)
    }

    /// The first entry with the largest timestamp, of those that end after both `from` and the log start.
    pub fn entry_with_max_timestamp(&self, from: Offset, pages: &Pages) -> Lookup<Option<Entry>> {
        let from = from.max(self.log_start);
        let whole = self.pages.iter().filter(|page| from <= page.start);
        let mut max = whole.map(|page| page.max_timestamp).fold(-1, i64::max);
        let note = |entry: &Entry| {
            max = max.max(entry.max_timestamp);
            false
        };
        self.scan(from, pages, |page| page.start < from, note)?;
        self.entry_by_time(max, from, pages)
    }

    /// The entries whose indexes may list aborted transactions that overlap `offsets`. Markers at or after
    /// [`Manifest::end`] are in the local log.
    pub fn entries_with_aborts(&self, offsets: Range<Offset>, pages: &Pages) -> Lookup<Vec<Entry>> {
        let reaches = |aborted_from: Option<Offset>| aborted_from.is_some_and(|first| first < offsets.end);
        let mut found = Vec::new();
        let note = |entry: &Entry| {
            found.extend(reaches(entry.aborted_from).then_some(*entry));
            false
        };
        self.scan(offsets.start, pages, |page| reaches(page.aborted_from), note)?;
        Ok(found)
    }

    /// The entries that overlap `offsets`, even below the log start.
    pub fn entries(&self, offsets: Range<Offset>, pages: &Pages) -> Lookup<Vec<Entry>> {
        let mut found = Vec::new();
        let note = |entry: &Entry| {
            found.extend((entry.start < offsets.end).then_some(*entry));
            offsets.end <= entry.end
        };
        self.scan(offsets.start, pages, |page| page.start < offsets.end, note)?;
        Ok(found)
    }

    /// The manifest under `fence`; `None` if it has a higher one.
    pub fn with_fence(&self, fence: Fence) -> Option<Manifest> {
        (self.fence <= fence).then(|| Manifest { fence, ..self.clone() })
    }

    /// The manifest as the version `version`. Its next commit takes the number after that.
    pub fn with_version(self, version: u64) -> Manifest {
        Manifest { version, ..self }
    }

    /// The manifest with one more segment; `None` if that does not continue it. A segment may begin before
    /// [`Manifest::end`] if that is the log start.
    pub fn with_segment(&self, segment: &Segment) -> Option<Manifest> {
        let (end, mut entry) = (self.end(), segment.entry);
        let continues = entry.start == end || entry.start < end && end == self.log_start;
        if !continues || entry.end <= end {
            return None;
        }
        let mut next = self.clone();
        entry.start = entry.start.max(self.uploaded_end().unwrap_or_default());
        next.purged_to = next.purged_to.min(entry.start);
        for epoch in &segment.epochs {
            let start = epoch.start.max(entry.start.0);
            next.epochs.retain(|earlier| earlier.start < start);
            if next.epochs.last().is_none_or(|last| last.epoch != epoch.epoch) {
                next.epochs.push(EpochStart { epoch: epoch.epoch, start });
            }
        }
        if entry.is_gap {
            next.last_gap = Some(Gap { start: entry.start.0, end: entry.end.0, at: entry.uploaded_at.0 });
        }
        next.recent.push(entry);
        next.annotations.last_batch_crc = None;
        next.bytes += entry.bytes;
        next.count += 1;
        Some(next)
    }

    /// The manifest with another log start, which may pass its end. A lower one needs entries without holes from there.
    pub fn with_log_start(&self, log_start: Offset, now: Timestamp, pages: &Pages) -> Lookup<Manifest> {
        let mut next = Manifest { log_start, ..self.clone() };
        if self.log_start < log_start && self.uploaded_end().is_some() {
            next.rises.push(Rise { offset: log_start.0, at: now.0 });
        }
        if log_start.0 >= next.annotations.attached_below {
            next.annotations.attached_below = 0;
        }
        for rise in &mut next.rises {
            rise.offset = rise.offset.min(log_start.0);
        }
        if RISES_MAX < next.rises.len() {
            // Forgetting a rise delays its purge until the next one's. Choose where that leaves the shortest interval.
            let interval = |at: &usize| next.rises[at + 1].at.saturating_sub(next.rises[at - 1].at);
            let shortest = (1..RISES_MAX).min_by_key(interval).expect("there are many rises");
            next.rises.remove(shortest);
        }
        next.recount(pages)
    }

    /// The manifest without the entries that end after `end`. The log start stays.
    pub fn truncated(&self, end: Offset, pages: &Pages) -> Lookup<Manifest> {
        let mut next = self.clone();
        next.recent.retain(|entry| entry.end <= end);
        while let Some(page) = next.pages.pop_if(|page| end < page.end) {
            if page.start < end {
                let stays = |entry: &&Entry| self.purged_to < entry.end && entry.end <= end;
                next.recent = page.entries(pages)?.iter().filter(stays).copied().collect();
            }
        }
        next.last_gap.take_if(|gap| end.0 < gap.end);
        let uploaded_end = next.uploaded_end();
        next.annotations.last_batch_crc.take_if(|_| uploaded_end != self.uploaded_end());
        next.annotations.compacted_to = next.annotations.compacted_to.min(end.0);
        next.annotations.rewritten_to = next.annotations.rewritten_to.min(end.0);
        next.annotations.serves_erased_below = next.annotations.serves_erased_below.min(end.0);
        next.epochs.retain(|epoch| uploaded_end.is_some_and(|end| epoch.start < end.0));
        next.recount(pages)
    }

    /// The manifest with `segments`, which hold the same records, in place of the entry `old`.
    pub fn with_replaced(&self, old: &Entry, segments: &[Segment], pages: &Pages) -> Lookup<Manifest> {
        let mut next = self.clone();
        while let Some(page) = next.pages.pop_if(|page| old.start < page.end) {
            next.recent
                .splice(..0, page.entries(pages)?.iter().filter(|entry| self.purged_to < entry.end).copied());
        }
        if let Some(at) = next.recent.iter().position(|entry| entry == old) {
            let new = segments.iter().map(|new| Entry {
                start: new.entry.start.max(old.start),
                uploaded_at: old.uploaded_at,
                arrived_at: old.arrived_at,
                ..new.entry
            });
            next.recent.splice(at..=at, new);
        }
        next.recount(pages)
    }

    /// The pages that hold the old entries.
    pub fn pages(&self) -> &[PageRef] {
        &self.pages
    }

    /// Notes that `copy` holds the manifest as it was before a truncation. No object of its fence or an earlier one is
    /// garbage until the copy is purged.
    pub fn note_superseded(&mut self, copy: ObjectId, now: Timestamp) {
        self.superseded.push((copy, now));
        self.last_copy = Some(copy);
    }

    /// This copy from before a truncation, as the successor of the partition's `newest` manifest. It lacks what that has
    /// purged since the copy was made.
    pub fn succeeding(&self, newest: &Manifest, pages: &Pages) -> Lookup<Manifest> {
        let mut next =
            Manifest { version: newest.version, superseded: newest.superseded.clone(), ..self.clone() };
        next.forget_to(newest.purged_to);
        next.log_start = next.log_start.max(next.purged_to);
        next.recount(pages)
    }

    /// Drops the entries that end at or before `offset`, and returns the pages that this empties.
    pub(super) fn forget_to(&mut self, offset: Offset) -> Vec<PageRef> {
        self.purged_to = self.purged_to.max(offset);
        self.recent.retain(|entry| offset < entry.end);
        let emptied = self.pages.partition_point(|page| page.end <= offset);
        let emptied = self.pages.drain(..emptied).collect();
        let begun = self.epochs.partition_point(|epoch| epoch.start <= offset.0);
        let unused = if self.uploaded_end().is_some() { begun.saturating_sub(1) } else { self.epochs.len() };
        self.epochs.drain(..unused);
        emptied
    }

    /// Moves the oldest `page_entries` entries into the page `id`, if there are more than that outside pages. Returns the
    /// page's object, which must be stored before the manifest is committed.
    pub fn spill(&mut self, page_entries: usize, id: impl FnOnce() -> ObjectId) -> Option<(PageRef, Bytes)> {
        if page_entries == 0 || self.recent.len() <= page_entries {
            return None;
        }
        let (page, object) = PageRef::seal(id(), &self.recent[..page_entries]);
        self.recent.drain(..page_entries);
        self.pages.push(page);
        Some((page, object))
    }

    fn recount(mut self, pages: &Pages) -> Lookup<Manifest> {
        let from = self.log_start.max(self.purged_to);
        let (mut bytes, mut count) = (0, 0);
        for page in self.pages.iter().filter(|page| from <= page.start) {
            (bytes, count) = (bytes + page.bytes, count + page.count);
        }
        let note = |entry: &Entry| {
            (bytes, count) = (bytes + entry.bytes, count + 1);
            false
        };
        self.scan(from, pages, |page| page.start < from, note)?;
        (self.bytes, self.count) = (bytes, count);
        Ok(self)
    }

    /// Encodes the manifest.
    pub fn encode(&self) -> Bytes {
        let superseded = |(id, at): &(ObjectId, Timestamp)| StoredSuperseded { id: (*id).into(), at: at.0 };
        let stored = StoredManifest {
            topic_id: self.partition.topic.0.to_vec(),
            partition: self.partition.index.0,
            topic: self.topic.clone(),
            version: self.version,
            generation: self.fence.generation,
            leader_epoch: self.fence.epoch.0,
            log_start: self.log_start.0,
            bytes: self.bytes,
            count: self.count,
            purged_to: self.purged_to.0,
            pages: self.pages.iter().map(StoredPageRef::from).collect(),
            recent: self.recent.iter().map(StoredEntry::from).collect(),
            epochs: self.epochs.clone(),
            rises: self.rises.clone(),
            superseded: self.superseded.iter().map(superseded).collect(),
            last_copy: self.last_copy.map(StoredId::from),
            last_gap: self.last_gap,
            annotations: Some(self.annotations).filter(|own| *own != Annotations::default()),
        };
        envelope::seal(Kind::Manifest, &stored)
    }

    /// Decodes a manifest of `partition`.
    ///
    /// # Errors
    /// The object is damaged, or is another partition's.
    pub fn decode(partition: PartitionId, object: &[u8]) -> Result<Manifest, Damage> {
        let stored: StoredManifest = envelope::open(Kind::Manifest, object)?;
        if stored.topic_id != partition.topic.0 || stored.partition != partition.index.0 {
            return Err(Damage::Misplaced);
        }
        let superseded = |copy: &StoredSuperseded| (ObjectId::from(copy.id), Timestamp(copy.at));
        Ok(Manifest {
            partition,
            version: stored.version,
            fence: Fence { generation: stored.generation, epoch: LeaderEpoch(stored.leader_epoch) },
            log_start: Offset(stored.log_start),
            bytes: stored.bytes,
            count: stored.count,
            purged_to: Offset(stored.purged_to),
            pages: stored.pages.iter().map(PageRef::from).collect(),
            recent: stored.recent.iter().map(Entry::from).collect(),
            superseded: stored.superseded.iter().map(superseded).collect(),
            last_copy: stored.last_copy.map(ObjectId::from),
            last_gap: stored.last_gap,
            annotations: stored.annotations.unwrap_or_default(),
            topic: stored.topic,
            epochs: stored.epochs,
            rises: stored.rises,
        })
    }
}

#[derive(Clone, PartialEq, prost::Message)]
struct StoredSuperseded {
    #[prost(message, required, tag = "1")]
    id: StoredId,
    #[prost(int64, tag = "2")]
    at: i64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct StoredManifest {
    #[prost(bytes = "vec", tag = "1")]
    topic_id: Vec<u8>,
    #[prost(int32, tag = "2")]
    partition: i32,
    #[prost(string, tag = "3")]
    topic: String,
    #[prost(uint64, tag = "4")]
    version: u64,
    #[prost(uint32, tag = "5")]
    generation: u32,
    #[prost(int32, tag = "6")]
    leader_epoch: i32,
    #[prost(int64, tag = "7")]
    log_start: i64,
    #[prost(uint64, tag = "8")]
    bytes: u64,
    #[prost(uint64, tag = "9")]
    count: u64,
    #[prost(int64, tag = "10")]
    purged_to: i64,
    #[prost(message, repeated, tag = "11")]
    pages: Vec<StoredPageRef>,
    #[prost(message, repeated, tag = "12")]
    recent: Vec<StoredEntry>,
    #[prost(message, repeated, tag = "13")]
    epochs: Vec<EpochStart>,
    #[prost(message, repeated, tag = "14")]
    rises: Vec<Rise>,
    #[prost(message, repeated, tag = "15")]
    superseded: Vec<StoredSuperseded>,
    #[prost(message, optional, tag = "16")]
    last_copy: Option<StoredId>,
    #[prost(message, optional, tag = "17")]
    last_gap: Option<Gap>,
    #[prost(message, optional, tag = "18")]
    annotations: Option<Annotations>,
}
