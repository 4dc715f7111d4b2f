//! A model of the bucket, built from the changes that the nodes make, and the invariants that each change must keep.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use ottla_chaos_check::Violation;
use ottla_core::{
    collect::CollectTree,
    log::local_start::LocalStart,
    remote::{
        Entry, Lookup, Manifest, ObjectId, Page, Pages,
        keys::{self, DataKind},
    },
    types::{LeaderEpoch, Offset, PartitionId, PartitionIndex},
};
use ottla_sim::objects::{Change, ChangeKind};

use crate::workloads::operator::SIDE_TOPIC;

/// Correct clocks of two nodes differ by less than this.
const CLOCK_ERROR_MS: i64 = 2_200;

/// A commit leaves two versions of a manifest. Failed deletions and late writes add a few, until the next commit.
const VERSIONS_MAX: usize = 16;

pub(super) const POINTS: &str = "backup/points/";

type Name = (DataKind, ObjectId);

/// The objects and manifests of one partition in the bucket.
#[derive(Default)]
pub(super) struct Folder {
    /// The objects of its data folder.
    objects: BTreeMap<Name, Bytes>,
    /// The deleted ones, so that a second write of their keys can be compared.
    deleted: BTreeMap<Name, Bytes>,
    /// The versions of the manifest that exist.
    versions: BTreeSet<u64>,
    /// Each manifest that was the newest when it was written.
    manifests: Vec<Manifest>,
    /// The entries of the last one, and the objects that it needs.
    pub(super) entries: Vec<Entry>,
    listed: BTreeSet<Name>,
    /// When the last manifest was written in which clients could read a segment.
    readable_at: BTreeMap<ObjectId, i64>,
    /// The log start of each manifest, and when that was written.
    log_starts: Vec<(Offset, i64)>,
    /// The `.log` or `.index` that a fault has damaged.
    damaged: Option<ObjectId>,
    /// The local starts that replicas have had, each with the epoch of the record before it.
    local_starts: BTreeSet<(Offset, LeaderEpoch)>,
    /// The highest local start at which a new leader began its log, because the manifest no longer had its earlier records.
    lost_below: i64,
}

/// The bucket.
#[derive(Default)]
pub(super) struct Contents {
    pub(super) folders: BTreeMap<PartitionId, Folder>,
    /// The partitions in which an unclean election has lost uploaded records.
    pub(super) gaps: BTreeSet<String>,
    /// The true time at which each restore point was written, by its key.
    pub(super) points: BTreeMap<String, i64>,
}

fn partition_of(key: &str) -> Option<PartitionId> {
    let mut parts = key.strip_prefix(keys::TOPICS)?.split('/');
    Some(PartitionId {
        topic: parts.next()?.parse().ok()?,
        index: PartitionIndex(parts.next()?.parse().ok()?),
    })
}

/// Whether `new` is a second upload of records of `old`. Such an entry keeps the time of the first upload.
fn replaces(new: &Entry, old: &Entry) -> bool {
    new.log != old.log && new.uploaded_at == old.uploaded_at && new.start < old.end && old.start < new.end
}

impl Contents {
    /// Checks and applies a change. Retired segments must be retained for `retention_ms`.
    ///
    /// # Errors
    /// Returns the invariant that the change violates.
    pub(super) fn apply(
        &mut self,
        change: &Change,
        retention_ms: impl Fn(&str) -> i64,
    ) -> Result<(), Violation> {
        let Change { node, key, .. } = change;
        if change.kind == ChangeKind::Replaced {
            return Err(Violation::new(format!("TIER-2: {node} has replaced the object {key}")));
        }
        if key.starts_with(POINTS) {
            self.points.entry(key.clone()).or_insert(change.at_ms);
        }
        let Some(partition) = partition_of(key) else { return Ok(()) };
        let folder = self.folders.entry(partition).or_default();
        let applied = match keys::parse_data(partition, key) {
            Some(name) => folder.change_data(name, change, retention_ms(&folder.name())),
            None => folder.change_manifest(partition, change),
        };
        self.gaps.extend(folder.entries.iter().any(|entry| entry.is_gap).then(|| folder.name()));
        // The objects of a deleted topic are removed in any order, possibly while a leader that has not
        // learned of the deletion still writes.
        if folder.is_of_side_topic() { Ok(()) } else { applied }
    }

    pub(super) fn note_damage(&mut self, key: &str) {
        let Some(partition) = partition_of(key) else { return };
        if let Some((DataKind::Log | DataKind::Index, id)) = keys::parse_data(partition, key) {
            self.folders.entry(partition).or_default().damaged = Some(id);
        }
    }

    /// Notes that a replica has deleted its records below `start`.
    pub(super) fn note_local_start(&mut self, partition: &str, start: &LocalStart) {
        let Some(epoch) = start.epochs.epoch_at(start.offset + -1) else { return };
        for folder in self.folders.values_mut().filter(|folder| folder.name() == partition) {
            folder.local_starts.insert((start.offset, epoch));
        }
    }

    /// TIER-1: the records below a replica's new local start are in a manifest that was committed, in the replica's epochs.
    pub(super) fn check_local_start(
        &self,
        node: usize,
        partition: &str,
        start: &LocalStart,
    ) -> Result<(), Violation> {
        let last = start.offset + -1;
        let covers = |manifest: &Manifest| {
            last < manifest.log_start()
                || manifest.epoch_at(last).is_some_and(|epoch| start.epochs.epoch_at(last) == Some(epoch))
        };
        let mut folders = self.folders.values().filter(|folder| folder.name() == partition);
        if last < start.log_start
            || partition.starts_with(SIDE_TOPIC)
            || folders.any(|folder| folder.manifests.iter().rev().any(covers))
        {
            return Ok(());
        }
        Err(Violation::new(format!(
            "TIER-1: node {node} deletes offset {last} of {partition} from its disk, and no manifest has had that record"
        )).node(node).partition(partition).offset(last))
    }
}

impl Folder {
    /// The newest manifest.
    pub(super) fn manifest(&self) -> Option<&Manifest> {
        self.manifests.last()
    }

    /// The partition's name, such as `history-0`; empty before its first manifest.
    pub(super) fn name(&self) -> String {
        self.manifest().map_or(String::new(), |m| format!("{}-{}", m.topic(), m.partition().index))
    }

    /// The offset of the first record that must remain if those below `removed` may go. It is higher if unclean elections have
    /// lost the next ones from both tiers.
    pub(super) fn first_remaining(&self, removed: i64) -> i64 {
        let gaps = self.entries.iter().filter(|entry| entry.is_gap);
        gaps.fold(removed.max(self.lost_below), |first, gap| {
            if (gap.start.0..gap.end.0).contains(&first) { gap.end.0 } else { first }
        })
    }

    /// Whether `next` is a takeover that starts at a replica's local start, and the newest manifest lacks the record before it.
    fn gives_up_records(&self, next: &Manifest) -> bool {
        let Some(before) = self.manifest() else { return false };
        let start = next.log_start();
        let is_lost = |(offset, epoch): &(Offset, LeaderEpoch)| {
            *offset == start && before.epoch_at(start + -1) != Some(*epoch)
        };
        before.fence() < next.fence() && before.log_start() < start && self.local_starts.iter().any(is_lost)
    }

    fn is_of_side_topic(&self) -> bool {
        self.manifest().is_some_and(|manifest| manifest.topic().starts_with(SIDE_TOPIC))
    }

    /// Describes garbage that must eventually be deleted from the bucket. An object that a late write has
    /// recreated does not count, because only the daily sweep finds it.
    pub(super) fn garbage(&self, partition: PartitionId, is_deleted: bool) -> Option<String> {
        let is_needed = |name: &Name| !is_deleted && self.listed.contains(name);
        let unneeded = self.objects.keys().find(|name| !is_needed(name) && !self.deleted.contains_key(name));
        match (unneeded, self.manifest()) {
            (Some((kind, id)), _) => {
                Some(format!("{} of {}", keys::data(partition, *kind, *id), self.name()))
            }
            (None, Some(_)) if is_deleted && !self.versions.is_empty() => {
                Some(format!("the manifest of the deleted {}", self.name()))
            }
            (None, Some(manifest)) if !is_deleted && manifest.has_retired() => {
                Some(format!("the records of {} below offset {}", self.name(), manifest.log_start()))
            }
            _ if VERSIONS_MAX < self.versions.len() => {
                Some(format!("{} versions of the manifest of {}", self.versions.len(), self.name()))
            }
            _ => None,
        }
    }

    fn change_data(&mut self, name: Name, change: &Change, retention_ms: i64) -> Result<(), Violation> {
        let Change { node, key, body, at_ms, .. } = change;
        if change.kind != ChangeKind::Deleted {
            self.objects.insert(name, body.clone());
            return match self.deleted.get(&name).filter(|old| *old != body) {
                Some(_) => Err(Violation::new(format!(
                    "TIER-2: {node} has written {key} again, with other contents"
                ))
                .partition(self.name())),
                None => Ok(()),
            };
        }
        self.deleted.extend(self.objects.remove_entry(&name));
        if self.listed.contains(&name) {
            return Err(Violation::new(format!(
                "TIER-3: {node} has deleted {key}, which the manifest of {} lists",
                self.name()
            ))
            .partition(self.name()));
        }
        let readable_at = self.readable_at.get(&name.1).filter(|_| name.0 == DataKind::Log);
        match readable_at.map(|readable_at| at_ms - readable_at) {
            Some(kept_ms) if kept_ms + CLOCK_ERROR_MS < retention_ms => Err(Violation::new(format!(
                "TIER-5: {node} has deleted {key} of {} at most {kept_ms} ms after it could be read, and a restore may need it for \
                 {retention_ms} ms",
                self.name()
            )).partition(self.name())),
            _ => Ok(()),
        }
    }

    fn change_manifest(&mut self, partition: PartitionId, change: &Change) -> Result<(), Violation> {
        let Change { node, key, .. } = change;
        let Some(version) = keys::parse_version(&keys::manifest_folder(partition), key) else {
            return Ok(());
        };
        let newest = self.manifest().map_or(0, Manifest::version);
        if change.kind == ChangeKind::Deleted {
            self.versions.remove(&version);
            return match version == newest {
                true => Err(Violation::new(format!(
                    "TIER-3: {node} has deleted the newest manifest of {}",
                    self.name()
                ))
                .partition(self.name())),
                false => Ok(()),
            };
        }
        self.versions.insert(version);
        // A stale writer has taken a number that was free again. That version is never read.
        if version <= newest {
            return Ok(());
        }
        let manifest = Manifest::decode(partition, &change.body).map_err(|damage| {
            Violation::new(format!("TIER-3: {node} has written {key}, and {damage}")).partition(self.name())
        })?;
        let is_fenced = self.manifest().is_some_and(|before| manifest.fence() < before.fence());
        if self.gives_up_records(&manifest) {
            self.lost_below = self.lost_below.max(manifest.log_start().0);
        }
        let listed = self.list(&manifest, change.at_ms);
        self.manifests.push(manifest);
        match listed {
            Err(what) => Err(Violation::new(format!(
                "TIER-3: {node} has committed a manifest of {} {what}",
                self.name()
            ))
            .partition(self.name())),
            Ok(()) if is_fenced => Err(Violation::new(format!(
                "TIER-3: {node} has lowered the fence of the manifest of {}",
                self.name()
            ))
            .partition(self.name())),
            Ok(()) => Ok(()),
        }
    }

    /// Notes what a new manifest lists.
    ///
    /// # Errors
    /// An object or an offset is missing. The caller adds the start of the message.
    fn list(&mut self, manifest: &Manifest, at_ms: i64) -> Result<(), Violation> {
        let missing =
            |(kind, id): Name| format!("whose {} is missing", keys::data(manifest.partition(), kind, id));
        let is_damaged = |entry: &&Entry| self.damaged.is_some_and(|id| id == entry.log || id == entry.index);
        let damaged = self.entries.iter().find(is_damaged).copied();
        let mut pages = Pages::new();
        let entries =
            |pages: &Pages| -> Lookup<Vec<Entry>> { manifest.entries(Offset(0)..manifest.end(), pages) };
        let new_entries = loop {
            let page = match entries(&pages) {
                Ok(entries) => break entries,
                Err(page) => page,
            };
            let name = (DataKind::Page, page.id);
            let decoded = self.objects.get(&name).and_then(|object| Page::decode(&page, object).ok());
            pages.insert(page.id, Arc::new(decoded.ok_or_else(|| missing(name))?));
        };
        let old_entries = std::mem::replace(&mut self.entries, new_entries);
        // Once its rest has been copied, a restore needs a segment only for its trimmed records.
        for old in &old_entries {
            let is_rest = |new: &&Entry| replaces(new, old) && new.start > old.start && new.end == old.end;
            let Some(rest) = self.entries.iter().find(is_rest) else { continue };
            match self.log_starts.iter().rfind(|(start, _)| *start < rest.start) {
                Some((_, readable_at)) => self.readable_at.insert(old.log, *readable_at),
                None => self.readable_at.remove(&old.log),
            };
        }
        self.log_starts.push((manifest.log_start(), at_ms));
        // No restore needs a damaged segment once its records have been uploaded again.
        if let Some(old) = damaged.filter(|old| self.entries.iter().any(|new| replaces(new, old))) {
            self.readable_at.remove(&old.log);
        }
        let segments = self
            .entries
            .iter()
            .flat_map(|entry| [(DataKind::Log, entry.log), (DataKind::Index, entry.index)]);
        let copies = manifest.superseded().map(|id| (DataKind::Superseded, id));
        self.listed =
            segments.chain(pages.keys().map(|id| (DataKind::Page, *id))).chain(copies).collect_tree();
        if let Some(name) = self.listed.iter().find(|name| !self.objects.contains_key(name)) {
            return Err(missing(*name).into());
        }
        let mut next = manifest.log_start();
        for entry in self.entries.iter().filter(|entry| manifest.log_start() < entry.end) {
            if next < entry.start {
                return Err(format!("that lacks offset {next}").into());
            }
            next = entry.end;
            self.readable_at.insert(entry.log, at_ms);
        }
        Ok(())
    }
}
