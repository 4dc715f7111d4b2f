//! Chooses the log directories of new replicas, and keeps the [placement](crate::storage::placement) on disk.
//!
//! Once the broker is serving, the caller must serialize changes to the replicas.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use ottla_core::{
    collect::CollectTree,
    env::{Disk, Env, disk::replace_file},
    planted,
    types::{BrokerEpoch, PartitionId, Uuid},
};
use parking_lot::{Mutex, MutexGuard};

use super::ReplicaManager;
use crate::storage::{
    log_dir::LogDir,
    placement::{PLACEMENT_FILE, Placement, ReplicaLocation, SecondaryDir},
};

/// The placement, in memory and on disk.
pub(super) struct Placer {
    placement: Mutex<Placement>,
    /// The contents of the file, or `None` after a failed write.
    written: Mutex<Option<Placement>>,
    /// The number of times the file has been written.
    pub(super) version: AtomicU64,
    /// The directories that an operator has asked for, for replicas that are not here yet.
    pub(super) preferred: Mutex<BTreeMap<PartitionId, usize>>,
}

impl Placer {
    pub(super) fn new(placement: Placement) -> Placer {
        Placer {
            written: Mutex::new(Some(placement.clone())),
            placement: Mutex::new(placement),
            preferred: Mutex::default(),
            version: 0.into(),
        }
    }

    pub(super) fn placement(&self) -> MutexGuard<'_, Placement> {
        self.placement.lock()
    }
}

/// The directories of replicas that are about to be created.
pub(super) enum Assigned {
    Primary,
    /// The directory index of each replica. A replica is absent if no directory can take it.
    Each(BTreeMap<PartitionId, usize>),
}

impl Assigned {
    pub(super) fn dir_of(&self, partition: PartitionId) -> Option<usize> {
        match self {
            Assigned::Primary => Some(0),
            Assigned::Each(dirs) => dirs.get(&partition).copied(),
        }
    }
}

/// The disk usage of a directory.
#[derive(Default)]
struct Load {
    free_bytes: u64,
    stored_bytes: u64,
    replicas: u64,
    /// The replicas without records, which will share the free space.
    empty: u64,
}

impl Load {
    /// Returns a sort key that is greatest for the emptiest directory. Free space is rounded, so that
    /// directories on one file system have the same value.
    fn emptiness(&self) -> (u64, Reverse<u64>, Reverse<u64>) {
        let unit = 1 << self.free_bytes.max(1).ilog2().saturating_sub(5);
        (self.free_bytes / unit * unit / (self.empty + 1), Reverse(self.stored_bytes), Reverse(self.replicas))
    }

    fn add(&mut self, bytes: u64) {
        self.stored_bytes += bytes;
        self.replicas += 1;
        self.empty += u64::from(bytes == 0);
    }
}

impl<E: Env> ReplicaManager<E> {
    /// Whether all replicas are in the primary directory, and no other can take any.
    pub(super) fn has_one_dir(&self) -> bool {
        self.dirs.len() == 1 && self.placer.placement().places().next().is_none()
    }

    pub(super) fn dir_by_id(&self, id: Uuid) -> Option<&Arc<LogDir<E>>> {
        self.dirs.iter().find(|dir| dir.id == id)
    }

    pub(crate) fn is_cordoned(&self, dir: &LogDir<E>) -> bool {
        self.settings.latest().disks.cordoned.iter().any(|entry| entry == "*" || dir.is_at(entry))
    }

    /// The online directories in which replicas may be kept.
    pub(super) fn usable_dirs(&self) -> Vec<&Arc<LogDir<E>>> {
        self.dirs.iter().filter(|dir| dir.takes_replicas && dir.is_online()).collect()
    }

    /// Whether no usable directory has free space for records.
    pub(crate) fn is_full(&self) -> bool {
        // Do not short-circuit, because the check also detects that a directory has free space again.
        self.usable_dirs().iter().filter(|dir| dir.room().check(0).is_ok()).count() == 0
    }

    /// Chooses a directory for each of the `missing` replicas, and makes that choice durable.
    pub(super) async fn assign(&self, missing: impl FnOnce() -> Vec<PartitionId>) -> Assigned {
        if self.has_one_dir() {
            return Assigned::Primary;
        }
        let (missing, mut assigned) = (missing(), BTreeMap::new());
        if missing.is_empty() {
            return Assigned::Each(assigned);
        }
        let mut loads = self.candidates().await;
        for id in missing {
            let preferred = self.placer.preferred.lock().remove(&id);
            let best =
                loads.iter_mut().rev().max_by_key(|(dir, load)| (Some(**dir) == preferred, load.emptiness()));
            let Some((dir, load)) = best else { break };
            load.add(0);
            assigned.insert(id, *dir);
            self.placer.placement().set(id, ReplicaLocation::at(self.dirs[*dir].id));
        }
        planted!("dirs/creates-before-placement", return Assigned::Each(assigned););
        if let Err(e) = self.save_placement(|id| assigned.contains_key(&id)).await {
            tracing::error!(name: "write-file", "writing {PLACEMENT_FILE} failed: {e}");
            assigned.clear();
        }
        Assigned::Each(assigned)
    }

    /// The directories that can take new replicas now, by index.
    async fn candidates(&self) -> BTreeMap<usize, Load> {
        let mut dirs = Vec::new();
        for dir in self.usable_dirs() {
            dirs.extend(dir.responds().await.then_some(dir));
        }
        dirs.retain(|dir| dir.is_online());
        if dirs.iter().any(|dir| !self.is_cordoned(dir)) {
            dirs.retain(|dir| !self.is_cordoned(dir));
        } else if !dirs.is_empty() {
            tracing::warn!(
                "cordoned.log.dirs: new replicas go to cordoned directories, because there is no other"
            );
        }
        let load = |dir: &Arc<LogDir<E>>| {
            let volume = dir.disk.volume().ok().filter(|_| dir.room().check(0).is_ok());
            (dir.index, Load { free_bytes: volume.map_or(0, |volume| volume.free_bytes), ..Load::default() })
        };
        let mut loads: BTreeMap<_, _> = dirs.into_iter().map(load).collect_tree();
        for (dir, bytes) in self.filter_map(|partition| Some((partition.dir()?, partition.size_bytes()))) {
            loads.entry(dir).and_modify(|load| load.add(bytes));
        }
        loads
    }

    /// Records the secondary directories with their current broker epochs, and the replicas found in them.
    /// The controller must already know which of those replicas are suspect.
    ///
    /// # Errors
    /// The primary disk fails.
    pub(crate) async fn enroll(&self, epochs: &BTreeMap<Uuid, BrokerEpoch>) -> io::Result<()> {
        {
            let mut placement = self.placer.placement();
            placement.retain(|id| self.find_by_id(id.topic, id.index).is_some());
            let gone =
                placement.members.keys().filter(|id| self.dir_by_id(**id).is_none() && !placement.uses(**id));
            for id in gone.copied().collect::<Vec<_>>() {
                placement.members.remove(&id);
            }
            for dir in &self.dirs[1..] {
                let known = placement.members.get(&dir.id).map_or(BrokerEpoch::NONE, |member| member.epoch);
                let epoch = epochs.get(&dir.id).copied().unwrap_or(known);
                placement.members.insert(dir.id, SecondaryDir { epoch, path: dir.name.clone() });
            }
        }
        self.save_placement(|_| false).await
    }

    /// Makes the placement durable. It keeps the replicas that are here, and those that `is_coming` selects.
    ///
    /// # Errors
    /// The primary disk fails. The file may then have the old placement or the new.
    pub(crate) async fn save_placement(&self, is_coming: impl Fn(PartitionId) -> bool) -> io::Result<()> {
        let placement = {
            let mut placement = self.placer.placement();
            placement.retain(|id| is_coming(id) || self.find_by_id(id.topic, id.index).is_some());
            placement.clone()
        };
        let written = || self.placer.written.lock();
        if written().as_ref() != Some(&placement) {
            *written() = None;
            replace_file(&self.primary().disk, PLACEMENT_FILE, placement.print().into()).await?;
            *written() = Some(placement);
            self.placer.version.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(mut loads: Vec<Load>, count: usize) -> Vec<u64> {
        for _ in 0..count {
            loads.iter_mut().max_by_key(|load| load.emptiness()).unwrap().add(0);
        }
        loads.iter().map(|load| load.empty).collect()
    }

    #[test]
    fn new_replicas_spread_in_proportion_to_free_space() {
        let load = |free_bytes, stored_bytes| Load { free_bytes, stored_bytes, ..Load::default() };
        assert_eq!(place(vec![load(10 << 30, 0), load(100 << 30, 0)], 5), [0, 5]);
        assert_eq!(place(vec![load(10 << 30, 0), load(100 << 30, 0)], 110), [10, 100]);
        // Two directories share a file system, and another program writes to it between the two measurements.
        let shared = || vec![load((65 << 30) + 4096, 500), load(65 << 30, 100)];
        assert_eq!((place(shared(), 1), place(shared(), 8)), (vec![0, 1], vec![4, 4]));
    }
}
