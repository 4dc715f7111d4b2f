//! The state and contents of the log directories, for the controller, health checks and metrics.

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
};

use ottla_core::{
    collect::FromItems,
    env::{Disk, Env},
    health::{
        Condition, Severity,
        directory::{self, DirState, Directory},
        report::{DirUsage, Placement, ReplicaSize},
    },
    types::Uuid,
};

use super::ReplicaManager;
use crate::storage::{
    log_dir::{Health, LogDir},
    partition::Partition,
    placement::PRIMARY,
};

/// The maximum number of replicas listed in the state of a missing directory.
const NAMED_MAX: usize = 5;

/// The id by which the controller knows a directory.
pub(crate) fn reported_id(id: Uuid) -> String {
    if id == PRIMARY { directory::PRIMARY.to_owned() } else { id.to_string() }
}

/// The state of an open directory, with its error. `offline` are the broker's offline replicas.
fn state_of<E: Env>(dir: &LogDir<E>, offline: &[Arc<Partition<E>>]) -> (DirState, String) {
    let held = || offline.iter().filter(|partition| dir.holds(partition));
    let describe = |partition: &Partition<E>| {
        format!("{}-{}: {}", partition.topic, partition.index, partition.offline().unwrap_or_default())
    };
    let state = match dir.health() {
        Health::Failed(why) => return (DirState::Failed, why),
        Health::Stalled => DirState::Hung,
        _ if dir.flusher.failed.is_cancelled() => return (DirState::Failed, "a sync has failed".to_owned()),
        _ if let Some(failed) =
            held().find(|partition| partition.failing().is_some_and(|offline| !offline.may_open)) =>
        {
            return (DirState::Failed, describe(failed));
        }
        _ if dir.is_hung.load(Ordering::Relaxed) => DirState::Hung,
        _ if dir.room().is_full() && dir.room().check(0).is_err() => DirState::Full,
        _ if held().any(|partition| partition.deferred().is_some()) => DirState::Opening,
        _ if let Some(damaged) = held().find(|partition| partition.is_damaged()) => {
            return (DirState::Suspect, describe(damaged));
        }
        Health::Online => DirState::Online,
    };
    (state, String::new())
}

impl<E: Env> ReplicaManager<E> {
    /// All directories, including those that are not configured any more and still have replicas.
    pub(crate) fn directories(&self) -> Vec<Directory> {
        let offline = self.offline();
        let entry = |id, path: &str, (state, detail): (DirState, _)| Directory {
            id,
            path: path.to_owned(),
            state: state.into(),
            detail,
        };
        let mut all = Vec::from_iter(
            self.dirs.iter().map(|dir| entry(reported_id(dir.id), &dir.path, state_of(dir, &offline))),
        );
        let mut unopened =
            BTreeSet::from_items(offline.iter().filter_map(|partition| self.unopened_dir(partition)));
        for dir in &self.unusable {
            let id = dir.id.or_else(|| unopened.iter().copied().find(|id| self.path_of(*id) == dir.name));
            unopened.retain(|other| Some(*other) != id);
            all.push(entry(
                id.map_or_else(|| dir.name.clone(), reported_id),
                &dir.name,
                (DirState::Failed, dir.why.clone()),
            ));
        }
        for id in unopened {
            let held = offline.iter().filter(|partition| self.unopened_dir(partition) == Some(id));
            let names =
                Vec::from_iter(held.take(NAMED_MAX).map(|one| format!("{}-{}", one.topic, one.index)));
            all.push(entry(reported_id(id), &self.path_of(id), (DirState::Absent, names.join(", "))));
        }
        all
    }

    /// Whether all directories are online and have no strays. This does not allocate.
    pub(crate) fn are_dirs_healthy(&self) -> bool {
        let is_well =
            |dir: &Arc<LogDir<E>>| state_of(dir, &[]).0 == DirState::Online && dir.strays.lock().is_empty();
        self.unusable.is_empty() && self.dirs.iter().all(is_well) && self.offline().is_empty()
    }

    /// Returns the id of a replica's directory, if that directory was not opened at startup.
    fn unopened_dir(&self, partition: &Partition<E>) -> Option<Uuid> {
        let is_elsewhere = partition.dir().is_none() && !partition.is_uncreated();
        is_elsewhere
            .then(|| self.placer.placement().of(partition.id()).dir)
            .filter(|id| self.dir_by_id(*id).is_none())
    }

    /// Whether a replica is in a directory that the broker was started without.
    pub(crate) fn is_missing(&self, partition: &Partition<E>) -> bool {
        self.unopened_dir(partition).is_some_and(|dir| self.is_absent(dir))
    }

    /// Reports a damaged replica as a loss if there is no other. Its repair leaves no evidence of what it
    /// held.
    pub(crate) fn report_if_sole(&self, damaged: &Partition<E>) {
        let is_sole = self
            .image()
            .partition(damaged.topic_id, damaged.index)
            .is_some_and(|partition| self.is_sole_replica(partition));
        if is_sole && damaged.dir().is_some() {
            let why = damaged.offline().unwrap_or_default();
            let cause = format!(
                "the only replica of {}-{}, on broker {}, is damaged ({why})",
                damaged.topic, damaged.index, self.node
            );
            damaged.report_loss("records-corrupt", &cause);
        }
    }

    pub(crate) fn stray_conditions(&self) -> impl Iterator<Item = Condition> {
        self.dirs.iter().filter_map(|dir| {
            let strays = dir.strays.lock();
            let cause = format!(
                "{} of broker {} has stray directories ({}), such as {}",
                dir.path,
                self.node,
                strays.len(),
                strays.first()?
            );
            let remedy = "no partition uses them, so remove them unless you need their records";
            Some(
                Condition::new("stray-directories", directory::subject(self.node, &dir.path), cause, remedy)
                    .with_severity(Severity::Warning),
            )
        })
    }

    /// A number that changes with the [placement](Self::placement).
    pub(crate) fn placement_version(&self) -> u64 {
        self.placer.version.load(Ordering::Relaxed)
    }

    pub(crate) fn placement(&self) -> Placement {
        let places =
            Vec::from_iter(self.placer.placement().places().filter(|(_, place)| place.dir != PRIMARY));
        let mut placement = Placement::default();
        for (id, place) in places {
            let topic = placement.topics.entry(id.topic.to_string()).or_default();
            topic.directories.entry(reported_id(place.dir)).or_default().indexes.push(id.index.0);
        }
        placement
    }

    /// The contents of the open directories. It looks at every replica, so it runs on another thread.
    pub(crate) async fn usage(self: &Arc<Self>) -> Vec<DirUsage> {
        let this = self.clone();
        self.primary()
            .disk
            .run_blocking(move || this.dirs.iter().map(|dir| this.usage_of(dir)).collect())
            .await
    }

    fn usage_of(&self, dir: &LogDir<E>) -> DirUsage {
        let held = self.filter_map(|partition| dir.holds(partition).then(|| partition.clone()));
        let size = |partition: &Arc<Partition<E>>| ReplicaSize {
            topic: partition.topic.to_string(),
            index: partition.index.0,
            bytes: partition.size_bytes(),
        };
        let mut replicas = Vec::from_iter(held.iter().map(size));
        replicas.sort_by_key(|replica| std::cmp::Reverse(replica.bytes));
        let volume = dir.is_online().then(|| dir.disk.volume().ok()).flatten();
        let (total_bytes, free_bytes) =
            volume.map_or((0, 0), |volume| (volume.total_bytes, volume.free_bytes));
        let is_usable = self.usable_dirs().iter().any(|usable| usable.id == dir.id);
        DirUsage {
            path: dir.path.clone(),
            total_bytes,
            free_bytes,
            is_available: is_usable && !self.is_cordoned(dir) && !dir.room().is_full(),
            replicas,
        }
    }

    /// Whether any directory was full when it was last checked.
    pub(crate) fn has_full_dir(&self) -> bool {
        self.dirs.iter().any(|dir| dir.is_online() && dir.room().is_full())
    }
}
