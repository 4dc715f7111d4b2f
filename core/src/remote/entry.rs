//! The entries of a manifest, and the pages that hold its old ones.

use std::sync::Arc;

use bytes::Bytes;

use super::{
    envelope::{self, Damage, Kind},
    keys::{Fence, ObjectId},
};
use crate::types::{LeaderEpoch, Offset, Timestamp};

/// One uploaded segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The first offset. It may lie inside the first batch.
    pub start: Offset,
    /// The offset after the last. The index ends there too, even if a truncation has left more in the `.log`.
    pub end: Offset,
    /// The size of the batches.
    pub bytes: u64,
    /// The largest timestamp; negative if no record has one.
    pub max_timestamp: i64,
    /// When it was uploaded, by the leader's clock.
    pub uploaded_at: Timestamp,
    /// The time by which its records had first arrived at a leader, if some were older than that by their timestamps.
    pub arrived_at: Option<Timestamp>,
    /// The lowest first offset of the aborted transactions in its index.
    pub aborted_from: Option<Offset>,
    /// Whether it stands for records that unclean elections lost. Its objects then hold only empty batches, and its index
    /// lists the transactions that were open before it as aborted.
    pub is_gap: bool,
    /// The name of the `.log`.
    pub log: ObjectId,
    /// The name of the `.index`.
    pub index: ObjectId,
    /// The checksum of the `.index`.
    pub index_crc: u32,
}

/// What a manifest knows of a page without loading it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageRef {
    /// The name of the `.page`.
    pub id: ObjectId,
    /// The first entry's start.
    pub start: Offset,
    /// The last entry's end.
    pub end: Offset,
    /// The sum of the entries' sizes.
    pub bytes: u64,
    /// The number of entries.
    pub count: u64,
    /// The largest timestamp of the entries.
    pub max_timestamp: i64,
    /// The lowest [`Entry::aborted_from`].
    pub aborted_from: Option<Offset>,
    crc: u32,
}

/// Consecutive entries of a manifest, in an object that never changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    entries: Vec<Entry>,
}

/// The pages that are in memory.
pub type Pages = std::collections::BTreeMap<ObjectId, Arc<Page>>;

/// A result, or the page that must be loaded first.
pub type Lookup<T> = Result<T, PageRef>;

impl Page {
    /// The entries, in order.
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Decodes the page that `reference` names.
    ///
    /// # Errors
    /// The object is damaged, or is another one.
    pub fn decode(reference: &PageRef, object: &[u8]) -> Result<Page, Damage> {
        let stored: StoredPage = envelope::open(Kind::Page, object)?;
        if envelope::checksum(object) != reference.crc {
            return Err(Damage::Misplaced);
        }
        Ok(Page { entries: stored.entries.iter().map(Entry::from).collect() })
    }
}

impl PageRef {
    /// Encodes entries, of which there must be some, as the page `id`.
    pub(super) fn seal(id: ObjectId, entries: &[Entry]) -> (PageRef, Bytes) {
        let stored = StoredPage { entries: entries.iter().map(StoredEntry::from).collect() };
        let object = envelope::seal(Kind::Page, &stored);
        let reference = PageRef {
            id,
            start: entries[0].start,
            end: entries[entries.len() - 1].end,
            bytes: entries.iter().map(|entry| entry.bytes).sum(),
            count: entries.len() as u64,
            max_timestamp: entries.iter().map(|entry| entry.max_timestamp).fold(-1, i64::max),
            aborted_from: entries.iter().filter_map(|entry| entry.aborted_from).min(),
            crc: envelope::checksum(&object),
        };
        (reference, object)
    }

    /// The page's entries, if it is loaded.
    pub(super) fn entries<'a>(&self, pages: &'a Pages) -> Lookup<&'a [Entry]> {
        pages.get(&self.id).map(|page| page.entries()).ok_or(*self)
    }
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(super) struct StoredId {
    #[prost(uint32, tag = "1")]
    generation: u32,
    #[prost(int32, tag = "2")]
    epoch: i32,
    #[prost(fixed64, tag = "3")]
    random: u64,
}

impl From<ObjectId> for StoredId {
    fn from(id: ObjectId) -> StoredId {
        StoredId { generation: id.fence.generation, epoch: id.fence.epoch.0, random: id.random }
    }
}

impl From<StoredId> for ObjectId {
    fn from(id: StoredId) -> ObjectId {
        let fence = Fence { generation: id.generation, epoch: LeaderEpoch(id.epoch) };
        ObjectId { fence, random: id.random }
    }
}

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct StoredEntry {
    #[prost(int64, tag = "1")]
    start: i64,
    #[prost(int64, tag = "2")]
    end: i64,
    #[prost(uint64, tag = "3")]
    bytes: u64,
    #[prost(sint64, tag = "4")]
    max_timestamp: i64,
    #[prost(int64, tag = "5")]
    uploaded_at: i64,
    #[prost(int64, optional, tag = "6")]
    aborted_from: Option<i64>,
    #[prost(bool, tag = "7")]
    is_gap: bool,
    #[prost(message, required, tag = "8")]
    log: StoredId,
    /// Absent if it is the same as `log`.
    #[prost(message, optional, tag = "9")]
    index: Option<StoredId>,
    #[prost(fixed32, tag = "10")]
    index_crc: u32,
    #[prost(int64, optional, tag = "11")]
    arrived_at: Option<i64>,
}

impl From<&Entry> for StoredEntry {
    fn from(entry: &Entry) -> StoredEntry {
        StoredEntry {
            start: entry.start.0,
            end: entry.end.0,
            bytes: entry.bytes,
            max_timestamp: entry.max_timestamp,
            uploaded_at: entry.uploaded_at.0,
            arrived_at: entry.arrived_at.map(|at| at.0),
            aborted_from: entry.aborted_from.map(|offset| offset.0),
            is_gap: entry.is_gap,
            log: entry.log.into(),
            index: (entry.index != entry.log).then(|| entry.index.into()),
            index_crc: entry.index_crc,
        }
    }
}

impl From<&StoredEntry> for Entry {
    fn from(stored: &StoredEntry) -> Entry {
        Entry {
            start: Offset(stored.start),
            end: Offset(stored.end),
            bytes: stored.bytes,
            max_timestamp: stored.max_timestamp,
            uploaded_at: Timestamp(stored.uploaded_at),
            arrived_at: stored.arrived_at.map(Timestamp),
            aborted_from: stored.aborted_from.map(Offset),
            is_gap: stored.is_gap,
            log: stored.log.into(),
            index: stored.index.unwrap_or(stored.log).into(),
            index_crc: stored.index_crc,
        }
    }
}

#[derive(Clone, PartialEq, prost::Message)]
struct StoredPage {
    #[prost(message, repeated, tag = "1")]
    entries: Vec<StoredEntry>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct StoredPageRef {
    #[prost(message, required, tag = "1")]
    id: StoredId,
    #[prost(int64, tag = "2")]
    start: i64,
    #[prost(int64, tag = "3")]
    end: i64,
    #[prost(uint64, tag = "4")]
    bytes: u64,
    #[prost(uint64, tag = "5")]
    count: u64,
    #[prost(sint64, tag = "6")]
    max_timestamp: i64,
    #[prost(int64, optional, tag = "7")]
    aborted_from: Option<i64>,
    #[prost(fixed32, tag = "8")]
    crc: u32,
}

impl From<&PageRef> for StoredPageRef {
    fn from(page: &PageRef) -> StoredPageRef {
        StoredPageRef {
            id: page.id.into(),
            start: page.start.0,
            end: page.end.0,
            bytes: page.bytes,
            count: page.count,
            max_timestamp: page.max_timestamp,
            aborted_from: page.aborted_from.map(|offset| offset.0),
            crc: page.crc,
        }
    }
}

impl From<&StoredPageRef> for PageRef {
    fn from(stored: &StoredPageRef) -> PageRef {
        PageRef {
            id: stored.id.into(),
            start: Offset(stored.start),
            end: Offset(stored.end),
            bytes: stored.bytes,
            count: stored.count,
            max_timestamp: stored.max_timestamp,
            aborted_from: stored.aborted_from.map(Offset),
            crc: stored.crc,
        }
    }
}

/// The offset at which a leader epoch begins.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(super) struct EpochStart {
    #[prost(int32, tag = "1")]
    pub(super) epoch: i32,
    #[prost(int64, tag = "2")]
    pub(super) start: i64,
}
