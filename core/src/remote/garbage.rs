//! Which objects of a partition may be deleted.
//!
//! An object is deleted only after a manifest without it has been committed. A fenced leader's commit fails, so it
//! deletes nothing that its successor lists.

use std::collections::BTreeSet;

use super::{
    entry::{Entry, Lookup, Pages},
    keys::{self, DataKind, Fence, ObjectId},
    manifest::Manifest,
};
use crate::{
    collect::CollectTree,
    log::retention_clock::Expiry,
    planted,
    types::{Offset, PartitionId, Timestamp},
};

/// The objects that a manifest needs.
#[derive(Clone, Debug)]
pub struct Referenced {
    partition: PartitionId,
    fence: Fence,
    objects: BTreeSet<(DataKind, ObjectId)>,
    /// A copy from before a truncation may list any object up to this fence. That includes the copy's own, since
    /// switching tiering off and on truncates within one leader epoch.
    held_up_to: Option<Fence>,
}

impl Referenced {
    /// The keys of the objects.
    pub fn keys(&self) -> impl Iterator<Item = String> {
        self.objects.iter().map(|(kind, id)| keys::data(self.partition, *kind, *id))
    }

    /// Adds what all of the manifest's copies need, so that the other objects of their fences become garbage.
    pub fn include_copies(&mut self, copies: Vec<Referenced>) {
        self.objects.extend(copies.into_iter().flat_map(|copy| copy.objects));
        self.held_up_to = None;
    }

    /// Whether a listed key is an object that no manifest lists or ever will. Unknown keys are left alone.
    ///
    /// The manifest must be a committed one. `is_idle` says that the caller holds its fence, committed it last without a
    /// failed attempt since, and has had no upload under way since before the listing. Only then can it judge objects of
    /// its own fence.
    pub fn is_garbage(&self, key: &str, is_idle: bool) -> bool {
        let Some((kind, id)) = keys::parse_data(self.partition, key) else { return false };
        let is_settled = id.fence < self.fence || id.fence == self.fence && is_idle;
        planted!("remote/collects-a-successors-objects": is_settled = id.fence != self.fence || is_idle);
        planted!("remote/garbage-stays": is_settled = is_settled && id.fence == self.fence);
        is_settled
            && self.held_up_to.is_none_or(|fence| fence < id.fence)
            && !self.objects.contains(&(kind, id))
    }
}

fn objects_of(entry: &Entry) -> [(DataKind, ObjectId); 2] {
    [(DataKind::Log, entry.log), (DataKind::Index, entry.index)]
}

impl Manifest {
    /// The objects that the manifest needs, including those below its log start.
    pub fn referenced(&self, pages: &Pages) -> Lookup<Referenced> {
        // Ask for every page first, so that the set is built only once.
        self.pages.iter().try_for_each(|page| page.entries(pages).map(drop))?;
        let entries = self.entries(Offset(0)..self.end(), pages)?;
        let mut objects: BTreeSet<_> = entries.iter().flat_map(objects_of).collect_tree();
        objects.extend(self.pages.iter().map(|page| (DataKind::Page, page.id)));
        objects.extend(self.superseded().map(|id| (DataKind::Superseded, id)));
        let held_up_to = self.superseded().map(|id| id.fence).max();
        Ok(Referenced { partition: self.partition(), fence: self.fence(), objects, held_up_to })
    }

    /// Whether anything waits for [`Manifest::purged`].
    pub fn has_retired(&self) -> bool {
        !self.rises.is_empty() || !self.superseded.is_empty()
    }

    /// The offset below which clients have been unable to read for `retention_ms`, as far as the manifest still knows.
    pub fn unrestorable_below(&self, now: Expiry, retention_ms: i64) -> Offset {
        let due = self.rises.iter().take_while(|rise| now.is_over(Timestamp(rise.at), retention_ms)).last();
        if self.rises.is_empty() {
            self.log_start()
        } else {
            due.map_or(Offset(0), |rise| Offset(rise.offset))
        }
    }

    /// Drops what clients have been unable to read for `retention_ms`. Returns the new manifest, and the keys to delete
    /// once it is committed; `None` if nothing is due.
    ///
    /// The objects that only a dropped copy from before a truncation listed are not among the keys. They become garbage.
    pub fn purged(
        &self,
        now: Expiry,
        retention_ms: i64,
        pages: &Pages,
    ) -> Lookup<Option<(Manifest, Vec<String>)>> {
        let is_due = |at: Timestamp| now.is_over(at, retention_ms);
        let rises = self.rises.iter().take_while(|rise| is_due(Timestamp(rise.at))).count();
        let copies = self.superseded.iter().take_while(|(_, at)| is_due(*at)).count();
        if rises == 0 && copies == 0 {
            return Ok(None);
        }
        let to = self.rises[..rises].last().map_or(Offset(0), |rise| Offset(rise.offset));
        let mut entries = self.entries(Offset(0)..to, pages)?;
        entries.retain(|entry| entry.end <= to);
        let mut gone: Vec<_> = entries.iter().flat_map(objects_of).collect();
        let mut next = self.clone();
        next.rises.drain(..rises);
        gone.extend(next.superseded.drain(..copies).map(|(id, _)| (DataKind::Superseded, id)));
        if let Some(last) = entries.last() {
            gone.extend(next.forget_to(last.end).iter().map(|page| (DataKind::Page, page.id)));
        }
        let key = |(kind, id): (DataKind, ObjectId)| keys::data(self.partition(), kind, id);
        Ok(Some((next, gone.into_iter().map(key).collect())))
    }
}
