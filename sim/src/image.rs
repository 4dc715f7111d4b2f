//! The cached and durable images of a simulated disk, and the effect of each kind of crash on them (see
//! [`crate::disk`]).

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use bytes::Bytes;
use ottla_base::{collect::CollectTree, env::disk::parent};

use crate::{
    crash::{Counts, Crash},
    draw::{Draws, Stream},
    trace::hash,
};

pub(crate) const SECTOR: usize = 512;

/// The fault settings of a disk. Probabilities are per million operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskFaults {
    /// A sync fails.
    pub sync_fails: u64,
    /// A write fails.
    pub write_fails: u64,
    /// A read fails.
    pub read_fails: u64,
    /// Fails the nth operation from now, not counting syncs. 0 disables this fault.
    pub fails_at: u64,
    /// Whether `fails_at` counts only reads.
    pub fails_reading: bool,
    /// A write to a segment, the journal or a checkpoint finds the disk full although space was free, because
    /// another program has used that space and the reserve for metadata.
    pub room_taken: u64,
    /// A write stays in flight for a while.
    pub write_delayed: u64,
    /// Longest sync, in microseconds.
    pub sync_max_us: u64,
    /// A sync takes a hundred times as long.
    pub sync_hangs: u64,
    /// The simulated time before which no sync completes, in nanoseconds.
    pub syncs_from_ns: u64,
    /// The simulated time until which a call that changes the disk blocks its thread, in nanoseconds.
    pub blocks_until_ns: u64,
    /// The disk's capacity in bytes.
    pub capacity_bytes: u64,
}

impl Default for DiskFaults {
    fn default() -> Self {
        DiskFaults {
            sync_fails: 0,
            write_fails: 0,
            read_fails: 0,
            fails_at: 0,
            fails_reading: false,
            room_taken: 0,
            write_delayed: 200_000,
            sync_max_us: 2_000,
            sync_hangs: 1_000,
            syncs_from_ns: 0,
            blocks_until_ns: 0,
            capacity_bytes: u64::MAX,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Inode {
    /// The file's path in the cached image, or empty once the file is unlinked.
    pub(crate) path: Arc<str>,
    pub(crate) cached: Vec<u8>,
    pub(crate) durable: Vec<u8>,
    /// The modified sectors that the next sync would write to the device.
    pub(crate) dirty: BTreeSet<usize>,
    pub(crate) len_dirty: bool,
    /// The sectors that the device cannot read until they are rewritten.
    pub(crate) unreadable: BTreeSet<usize>,
    pub(crate) residency: crate::cache::Residency,
    /// The end position of the bytes reported as buffered, and the node incarnation that reported them.
    pub(crate) buffered_end: (u64, u64),
    /// The creation time in simulated nanoseconds, plus the inode number to make it unique.
    pub(crate) made_at: u64,
    /// The time of the last write, by the node's wall clock.
    pub(crate) modified_ms: i64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Entry {
    Dir,
    File(usize),
}

/// An unsynced change to a directory entry.
#[derive(Clone, Debug)]
pub(crate) enum NameChange {
    Set(String, Option<Entry>),
    Rename(String, String),
}

#[derive(Clone)]
pub(crate) struct PendingWrite {
    pub(crate) number: u64,
    pub(crate) inode: usize,
    pub(crate) at: usize,
    pub(crate) bytes: Bytes,
    pub(crate) due_ns: u64,
}

#[derive(Clone)]
pub(crate) struct PendingSync {
    /// The time at which the sync completes.
    due_ns: u64,
    fails: bool,
    /// The dirty sectors. They and `lengths` are captured when the sync starts.
    pub(crate) sectors: Vec<(usize, usize, Vec<u8>)>,
    pub(crate) lengths: Vec<(usize, usize)>,
    pub(crate) dirs: Vec<String>,
    pub(crate) names: Vec<NameChange>,
}

/// A disk with its cached and durable images.
#[derive(Clone)]
pub(crate) struct DiskState {
    pub(crate) faults: DiskFaults,
    /// The inodes, indexed by number. An inode that has no directory entry after a power loss is empty.
    pub(crate) inodes: Vec<Inode>,
    pub(crate) names: BTreeMap<String, Entry>,
    pub(crate) durable_names: BTreeMap<String, Entry>,
    pub(crate) changes: Vec<NameChange>,
    pub(crate) writes: VecDeque<PendingWrite>,
    pub(crate) syncs: VecDeque<PendingSync>,
    pub(crate) next_number: u64,
    pub(crate) last_due_ns: u64,
    pub(crate) locked_by: Option<u64>,
    /// The number of times that the disk has lost its page cache.
    pub(crate) mounts: u64,
    /// The completion time of the latest sync. Syncs complete in call order, like commits of a file system
    /// journal.
    pub(crate) last_sync_ns: u64,
    /// The incarnation in which a sync failed. All its later syncs fail too.
    pub(crate) failed_for: Option<u64>,
    /// The disk space used by other programs.
    pub(crate) foreign_bytes: u64,
    pub(crate) draws: Stream,
    pub(crate) crash_random: Stream,
}

/// Whether `name` selects the disk `key`. `name` is either a node or a single disk, such as `b1:data`.
pub(crate) fn is_of(key: &str, name: &str) -> bool {
    key.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with(':'))
}

/// Returns `root` and all paths below it.
fn tree(names: &BTreeMap<String, Entry>, root: &String) -> Vec<String> {
    let alike =
        names.range::<String, _>(root..).map(|(path, _)| path).take_while(|path| path.starts_with(root));
    alike.filter(|path| matches!(path.as_bytes().get(root.len()), None | Some(b'/'))).cloned().collect()
}

/// Writes into the image of a file, which grows as needed.
fn put(image: &mut Vec<u8>, at: usize, bytes: &[u8]) {
    if image.len() < at {
        image.resize(at, 0);
    }
    let (inside, behind) = bytes.split_at(bytes.len().min(image.len() - at));
    image[at..at + inside.len()].copy_from_slice(inside);
    image.extend_from_slice(behind);
}

pub(crate) fn apply_change(names: &mut BTreeMap<String, Entry>, change: &NameChange) {
    match change {
        NameChange::Set(path, Some(entry)) => {
            names.insert(path.clone(), entry.clone());
        }
        NameChange::Set(path, None) => {
            for path in tree(names, path) {
                names.remove(&path);
            }
        }
        NameChange::Rename(from, to) => {
            for path in tree(names, from) {
                let entry = names.remove(&path).expect("the path exists");
                names.insert(format!("{to}{}", &path[from.len()..]), entry);
            }
        }
    }
}

/// Updates the `earlier` unsynced changes when `change` renames or removes their directory, so that its
/// entries move or disappear with it. Another directory may reuse the path before those entries are synced.
fn rebase_changes(earlier: Vec<NameChange>, change: &NameChange) -> Vec<NameChange> {
    let (from, to) = match change {
        NameChange::Rename(from, to) => (from, Some(to)),
        NameChange::Set(path, None) => (path, None),
        NameChange::Set(_, Some(_)) => return earlier,
    };
    let inside = format!("{from}/");
    let moved = |path: String| match (path.strip_prefix(&inside), to) {
        (None, _) => Some(path),
        (Some(name), Some(to)) => Some(format!("{to}/{name}")),
        (Some(_), None) => None,
    };
    let follows = |earlier| match earlier {
        NameChange::Set(path, entry) => Some(NameChange::Set(moved(path)?, entry)),
        NameChange::Rename(one, other) => {
            let other = moved(other)?;
            Some(NameChange::Rename(moved(one.clone()).unwrap_or(one), other))
        }
    };
    earlier.into_iter().filter_map(follows).collect()
}

pub(crate) fn change_dir(change: &NameChange) -> &str {
    match change {
        NameChange::Set(path, _) | NameChange::Rename(_, path) => parent(path),
    }
}

impl Inode {
    /// Whether no sector of the range is bad.
    pub(crate) fn is_readable(&self, at: u64, len: usize) -> bool {
        let sectors = at as usize / SECTOR..(at as usize + len).div_ceil(SECTOR);
        len == 0 || self.unreadable.range(sectors).next().is_none()
    }

    pub(crate) fn write(&mut self, at: usize, bytes: &[u8]) {
        let end = at + bytes.len();
        self.len_dirty |= self.cached.len() < end;
        put(&mut self.cached, at, bytes);
        self.dirty.extend(at / SECTOR..end.div_ceil(SECTOR));
        // A write remaps an unreadable sector to a spare one.
        self.unreadable.retain(|sector| !(at / SECTOR..end.div_ceil(SECTOR)).contains(sector));
    }

    pub(crate) fn set_len(&mut self, len: usize) {
        let old = self.cached.len();
        self.cached.resize(len, 0);
        self.len_dirty = true;
        // Shrinking a file changes its last sector, and growing it adds zeroed sectors.
        self.dirty.extend(len.min(old) / SECTOR..len.max(old).div_ceil(SECTOR));
    }

    pub(crate) fn sector(image: &[u8], sector: usize) -> Vec<u8> {
        let start = (sector * SECTOR).min(image.len());
        image[start..(start + SECTOR).min(image.len())].to_vec()
    }

    /// Writes a sector to the durable image, extending it if necessary. The exact length is persisted
    /// separately.
    pub(crate) fn put_durable(&mut self, sector: usize, bytes: &[u8]) {
        put(&mut self.durable, sector * SECTOR, bytes);
    }
}

impl DiskState {
    pub(crate) fn new(draws: Draws, entity: u64) -> DiskState {
        DiskState {
            faults: DiskFaults::default(),
            inodes: vec![Inode::default()],
            names: BTreeMap::new(),
            durable_names: BTreeMap::new(),
            changes: Vec::new(),
            writes: VecDeque::new(),
            syncs: VecDeque::new(),
            next_number: 1,
            last_due_ns: 0,
            locked_by: None,
            mounts: 0,
            last_sync_ns: 0,
            failed_for: None,
            foreign_bytes: 0,
            draws: draws.long_stream("disk", entity),
            crash_random: draws.stream("disk crash", entity),
        }
    }

    /// Creates an empty, unlinked file and returns its inode number.
    pub(crate) fn new_inode(&mut self) -> usize {
        self.inodes.push(Inode::default());
        self.inodes.len() - 1
    }

    /// The files and their sizes in the cached image.
    pub(crate) fn files(&self) -> Vec<(String, u64)> {
        let size = |id: &usize| self.inodes[*id].cached.len() as u64;
        self.names
            .iter()
            .filter_map(|(p, e)| if let Entry::File(id) = e { Some((p.clone(), size(id))) } else { None })
            .collect()
    }

    /// A hash of names and contents, for the trace.
    pub(crate) fn digest(&self) -> String {
        let mut all = String::new();
        for (path, entry) in &self.names {
            let contents = if let Entry::File(id) = entry { hash(&self.inodes[*id].cached) } else { 0 };
            all.push_str(&format!("{path}={contents:x};"));
        }
        format!("files={} hash={:016x}", self.names.len(), hash(all.as_bytes()))
    }

    pub(crate) fn corrupt(&mut self, path: &str, at: u64) -> bool {
        let Some(Entry::File(id)) = self.names.get(path) else { return false };
        let inode = &mut self.inodes[*id];
        let mut found = false;
        for image in [&mut inode.cached, &mut inode.durable] {
            if let Some(byte) = image.get_mut(at as usize) {
                *byte ^= 0x40;
                found = true;
            }
        }
        found
    }

    pub(crate) fn zero(&mut self, path: &str, at: usize, len: usize) -> bool {
        let Some(Entry::File(id)) = self.names.get(path) else { return false };
        let Inode { cached, durable, .. } = &mut self.inodes[*id];
        [cached, durable]
            .into_iter()
            .flat_map(|image| image.iter_mut().skip(at).take(len))
            .for_each(|byte| *byte = 0);
        true
    }

    fn sector_of(&mut self, path: &str, at: u64) -> Option<(&mut BTreeSet<usize>, usize)> {
        let Some(Entry::File(id)) = self.names.get(path) else { return None };
        let inode = self.inodes.get_mut(*id).filter(|inode| at < inode.cached.len() as u64)?;
        Some((&mut inode.unreadable, at as usize / SECTOR))
    }

    pub(crate) fn break_sector(&mut self, path: &str, at: u64) -> bool {
        self.sector_of(path, at).map(|(unreadable, sector)| unreadable.insert(sector)).is_some()
    }

    pub(crate) fn is_broken(&mut self, path: &str, at: u64) -> bool {
        self.sector_of(path, at).is_some_and(|(unreadable, sector)| unreadable.contains(&sector))
    }

    pub(crate) fn read(&self, path: &str) -> Option<Vec<u8>> {
        let Some(Entry::File(id)) = self.names.get(path) else { return None };
        Some(self.inodes[*id].cached.clone())
    }

    pub(crate) fn byte(&self, path: &str, at: u64) -> Option<u8> {
        let Some(Entry::File(id)) = self.names.get(path) else { return None };
        self.inodes[*id].cached.get(at as usize).copied()
    }

    pub(crate) fn empty(&mut self, path: &str) -> bool {
        let Some(Entry::File(id)) = self.names.get(path) else { return false };
        let inode = &mut self.inodes[*id];
        (inode.cached, inode.durable) = (Vec::new(), Vec::new());
        inode.dirty.clear();
        inode.len_dirty = false;
        true
    }

    pub(crate) fn lose_dir(&mut self, path: &str) -> bool {
        let below = format!("{path}/");
        let found = self.names.contains_key(path);
        for names in [&mut self.names, &mut self.durable_names] {
            names.retain(|name, _| name != path && !name.starts_with(&below));
        }
        found
    }

    pub(crate) fn change(&mut self, change: NameChange) {
        let (NameChange::Set(path, _) | NameChange::Rename(_, path)) = &change;
        self.set_paths(path, false);
        apply_change(&mut self.names, &change);
        self.set_paths(path, true);
        self.changes.push(change);
    }

    /// Sets `path` in the inodes at and below `root`, or clears it if `is_named` is false.
    fn set_paths(&mut self, root: &String, is_named: bool) {
        for path in tree(&self.names, root) {
            if let Entry::File(id) = self.names[&path] {
                self.inodes[id].path = if is_named { path.into() } else { Arc::default() };
            }
        }
    }

    /// Stops the device at this moment: syncs that are not due yet never complete.
    pub(crate) fn freeze(&mut self, now_ns: u64) {
        self.complete_syncs(now_ns);
        self.syncs.iter_mut().for_each(|sync| sync.due_ns = u64::MAX);
    }

    /// Completes the syncs that are due, in time order, whether or not a task is waiting for them.
    pub(crate) fn complete_syncs(&mut self, now_ns: u64) {
        while let Some(sync) = self.syncs.pop_front_if(|sync| sync.due_ns <= now_ns) {
            self.end_sync(sync);
        }
    }

    /// Applies pending writes to the cached image if they are due by `now_ns` or numbered up to `through`.
    pub(crate) fn settle(&mut self, now_ns: u64, through: u64) {
        while self.writes.front().is_some_and(|w| w.due_ns <= now_ns || w.number <= through) {
            let write = self.writes.pop_front().expect("a write is pending");
            self.inodes[write.inode].write(write.at, &write.bytes);
        }
    }

    pub(crate) fn crash(&mut self, how: Crash, now_ns: u64, counts: &mut Counts) {
        self.complete_syncs(now_ns);
        (self.locked_by, self.last_sync_ns) = (None, 0);
        // The kernel completes a random prefix of the writes in flight.
        let kept = self.crash_random.below(self.writes.len() as u64 + 1) as usize;
        let through = if kept == 0 { 0 } else { self.writes[kept - 1].number };
        self.settle(0, through);
        self.writes.clear();
        self.mounts += u64::from(how == Crash::Power);
        match how {
            Crash::Process => self.abandon_syncs(),
            Crash::Power => self.lose_power(counts),
        }
    }

    /// Cancels the syncs in flight. An incomplete sync guarantees nothing, so its data becomes dirty again.
    pub(crate) fn abandon_syncs(&mut self) {
        for sync in std::mem::take(&mut self.syncs).into_iter().rev() {
            for (id, sector, _) in sync.sectors {
                self.inodes[id].dirty.insert(sector);
                self.inodes[id].len_dirty = true;
            }
            for (id, _) in sync.lengths {
                self.inodes[id].len_dirty = true;
            }
            let later = std::mem::take(&mut self.changes);
            self.changes = sync.names;
            self.changes.extend(later);
        }
    }

    pub(crate) fn lose_power(&mut self, counts: &mut Counts) {
        // The sectors of syncs in flight survive at random, like all other dirty sectors.
        self.abandon_syncs();
        // Vary the severity: a power loss may discard all unsynced data, little of it or, most often, a part.
        let keep_percent = [0, 0, 50, 50, 50, 90, 100][self.crash_random.below(7) as usize];
        for inode in &mut self.inodes {
            let (mut kept, mut lost) = (0u64, 0u64);
            for sector in std::mem::take(&mut inode.dirty) {
                if self.crash_random.below(100) < keep_percent {
                    let bytes = Inode::sector(&inode.cached, sector);
                    inode.put_durable(sector, &bytes);
                    kept += 1;
                } else {
                    lost += 1;
                }
            }
            if std::mem::take(&mut inode.len_dirty) && self.crash_random.below(100) < keep_percent.max(20) {
                inode.durable.resize(inode.cached.len(), 0);
            }
            if 0 < kept && 0 < lost {
                counts.torn_files += 1;
            }
            inode.cached.clone_from(&inode.durable);
        }
        for change in std::mem::take(&mut self.changes) {
            if self.crash_random.below(100) < keep_percent.max(30) {
                apply_change(&mut self.durable_names, &change);
            } else {
                counts.lost_entries += 1;
            }
        }
        // A file is lost if its directory is lost.
        let dirs: BTreeSet<String> = self
            .durable_names
            .iter()
            .filter(|(_, e)| **e == Entry::Dir)
            .map(|(p, _)| p.clone())
            .collect_tree();
        self.durable_names.retain(|p, _| parent(p).is_empty() || dirs.contains(parent(p)));
        self.names = self.durable_names.clone();
        let used: BTreeSet<usize> = self
            .names
            .values()
            .filter_map(|e| if let Entry::File(id) = e { Some(*id) } else { None })
            .collect_tree();
        for id in (0..self.inodes.len()).filter(|id| !used.contains(id)) {
            self.inodes[id] = Inode::default();
        }
        for (path, entry) in &self.names {
            if let Entry::File(id) = entry {
                self.inodes[*id].path = path.as_str().into();
            }
        }
    }

    /// Starts a sync that completes or fails at `due_ns`.
    pub(crate) fn begin_sync(&mut self, inodes: &[usize], dirs: &[&str], due_ns: u64, fails: bool) {
        self.settle(0, self.next_number);
        let mut sync = PendingSync {
            due_ns,
            fails,
            sectors: Vec::new(),
            lengths: Vec::new(),
            dirs: dirs.iter().map(|d| (*d).to_owned()).collect(),
            names: Vec::new(),
        };
        for id in inodes {
            let inode = &mut self.inodes[*id];
            for sector in std::mem::take(&mut inode.dirty) {
                sync.sectors.push((*id, sector, Inode::sector(&inode.cached, sector)));
            }
            inode.len_dirty = false;
            sync.lengths.push((*id, inode.cached.len()));
        }
        let changes = if dirs.is_empty() { Vec::new() } else { std::mem::take(&mut self.changes) };
        for change in changes {
            if sync.dirs.iter().any(|dir| dir == change_dir(&change)) {
                self.changes = rebase_changes(std::mem::take(&mut self.changes), &change);
                sync.names.push(change);
            } else {
                self.changes.push(change);
            }
        }
        self.syncs.insert(self.syncs.partition_point(|earlier| earlier.due_ns <= due_ns), sync);
    }

    /// Makes every change durable at once.
    pub(crate) fn sync_all(&mut self, now_ns: u64) {
        self.complete_syncs(u64::MAX);
        self.begin_sync(&Vec::from_iter(0..self.inodes.len()), &[], now_ns, false);
        self.complete_syncs(now_ns);
        self.changes.clear();
        self.durable_names = self.names.clone();
    }

    fn end_sync(&mut self, sync: PendingSync) {
        if sync.fails {
            // The pages are marked clean although they are not on the device. Directory entries belong to the
            // file system's journal instead, and stay pending until its next commit. If that commit cannot be
            // written, the file system shuts down.
            let later = std::mem::replace(&mut self.changes, sync.names);
            self.changes.extend(later);
            return;
        }
        for (id, sector, bytes) in sync.sectors {
            self.inodes[id].put_durable(sector, &bytes);
        }
        for (id, len) in sync.lengths {
            self.inodes[id].durable.resize(len, 0);
        }
        for change in &sync.names {
            apply_change(&mut self.durable_names, change);
        }
    }

    pub(crate) fn used_bytes(&self) -> u64 {
        self.foreign_bytes + self.inodes.iter().map(|i| i.cached.len() as u64).sum::<u64>()
    }

    /// Whether a file is a segment, the journal or a checkpoint of the directory. Other files are small, so
    /// the `room_taken` fault does not affect them.
    pub(crate) fn is_large_file(&self, inode: usize) -> bool {
        let is_large = |path: &str| {
            path.ends_with(".log")
                || path.ends_with("-offset-checkpoint.tmp")
                || path.starts_with("ottla-journal.")
        };
        self.names.iter().any(|(path, entry)| *entry == Entry::File(inode) && is_large(path))
    }
}
