//! Locates each replica at startup, using the [placement](crate::storage::placement) and the contents of the
//! log directories.

use std::collections::{BTreeMap, BTreeSet};

use ottla_core::{
    collect::CollectTree,
    controller::{Image, TopicImage},
    env::{Disk, Env, disk::Trouble},
    log::journal::Recovered,
    planted,
    types::{Offset, PartitionId, PartitionIndex, Uuid},
};

use super::{
    Checkpoints, ReplicaManager, directory,
    topic_id::{is_id_of, stored_id},
};
use crate::{
    common::StartError,
    storage::{
        log_dir::{Health, LogDir},
        partition::{Offline, storage_errors::Checkpointed},
        placement::{PRIMARY, ReplicaLocation},
    },
};

/// The location of a replica. A replica without one is in the primary directory.
enum Location {
    /// In the directory with the first index. The second is the directory, if any, where a move has left an
    /// obsolete copy.
    In(usize, Option<usize>),
    /// Nowhere yet, so any directory can take it.
    New,
    /// In the directory with this id, which is not online.
    Away(Uuid),
}

/// The locations of all replicas.
#[derive(Default)]
pub(super) struct Locations(BTreeMap<PartitionId, Location>);

impl Locations {
    pub(super) fn is_in(&self, partition: PartitionId, dir: usize) -> bool {
        self.0
            .get(&partition)
            .map_or(dir == 0, |location| matches!(location, Location::In(at, _) if *at == dir))
    }

    pub(super) fn is_spare(&self, partition: PartitionId, dir: usize) -> bool {
        matches!(self.0.get(&partition), Some(Location::In(_, Some(spare))) if *spare == dir)
    }
}

impl<E: Env> ReplicaManager<E> {
    /// Locates the replicas that `image` assigns to this broker, without writing to disk. A replica found in
    /// an unexpected directory is placed there and marked as suspect. `journal` is the primary directory's
    /// journal.
    ///
    /// # Errors
    /// The primary directory cannot be listed, or a replica was moved or copied by hand.
    pub(super) fn locate(
        &self,
        image: &Image,
        checkpoints: &mut [Checkpoints],
        journal: &Recovered,
    ) -> Result<Locations, StartError> {
        let mut locations = Locations::default();
        if self.has_one_dir() {
            return Ok(locations);
        }
        let listings = self.dirs.iter().map(|dir| list(dir)).collect::<Result<Vec<_>, _>>()?;
        for topic in image.topics() {
            for (index, _) in self.assigned_partitions(topic) {
                let id = PartitionId { topic: topic.id, index };
                let mut location = self.locate_one((topic, index), &listings, checkpoints)?;
                let may_have_had = checkpoints[0].is_copy || checkpoints[0].suspects.contains(&id);
                if matches!(location, Location::New) && (may_have_had || !journal.entries(id).is_empty()) {
                    location = Location::In(0, None);
                }
                locations.0.insert(id, location);
            }
        }
        Ok(locations)
    }

    fn locate_one(
        &self,
        (topic, index): (&TopicImage, PartitionIndex),
        listings: &[BTreeSet<String>],
        checkpoints: &mut [Checkpoints],
    ) -> Result<Location, StartError> {
        let (id, name) = (PartitionId { topic: topic.id, index }, directory(topic.name.as_str(), index));
        let place = self.placer.placement().of(id);
        let online = |id: Uuid| self.dir_by_id(id).filter(|dir| dir.is_online());
        let Some(home) = online(place.dir) else { return Ok(Location::Away(place.dir)) };
        // Only the copy in a move's source is obsolete. A complete copy in its target may be needed, because
        // this placement may be out of date.
        let spare = place.origin().and_then(online).map(|dir| dir.index);
        let is_topics =
            |dir: &LogDir<E>| stored_id(&dir.disk, &name).ok().flatten().map(|found| is_id_of(found, topic));
        let has_name = |dir: &LogDir<E>| listings[dir.index].contains(&name);
        let others = self.dirs.iter().filter(|dir| dir.index != home.index && has_name(dir));
        let others: Vec<_> = others.filter(|dir| is_topics(dir) == Some(true)).collect();
        if has_name(home) && (others.is_empty() || is_topics(home) != Some(false)) {
            if spare.is_some() {
                self.placer.placement().set(id, ReplicaLocation::at(place.dir));
            }
            return Ok(Location::In(home.index, spare));
        }
        let has_held = checkpoints[home.index].has_held(topic.name.as_str(), index);
        match others.into_iter().filter(|dir| Some(dir.index) != spare).collect::<Vec<_>>()[..] {
            [] if place.dir == PRIMARY && !has_held => Ok(Location::New),
            [] => Ok(Location::In(home.index, None)),
            [other] if has_held => Err(StartError::Refused(format!(
                "log.dirs: {name} is in {}, but this broker keeps it in {}: move it back. Replicas move between \
                 directories with `ottla reassign dirs move` (docs/operations/disks.md)",
                other.name, home.name
            ))),
            [other] => {
                self.placer.placement().set(id, ReplicaLocation::at(other.id));
                checkpoints[other.index].suspects.insert(id);
                Ok(Location::In(other.index, None))
            }
            [one, another, ..] => Err(StartError::Refused(format!(
                "log.dirs: both {} and {} have {name}: move the older one out of its log directory",
                one.name, another.name
            ))),
        }
    }

    /// Adds the partitions whose directory is not online, as offline ones. Those of a missing directory are
    /// not reported as damaged yet: that would end their eligibility, and the disk may return intact.
    pub(super) fn add_unavailable(&self, image: &Image, locations: &Locations) {
        let mut lost: BTreeMap<Uuid, usize> = BTreeMap::new();
        for (id, location) in &locations.0 {
            let dir = match location {
                Location::Away(dir) => *dir,
                Location::In(dir, _) if !self.dirs[*dir].is_online() => self.dirs[*dir].id,
                Location::In(..) | Location::New => continue,
            };
            let (state, trouble) = if !self.is_absent(dir) {
                ("offline", Trouble::Failing)
            } else {
                planted!("dirs/recreates-lost-replicas", continue;);
                *lost.entry(dir).or_default() += 1;
                // A replica that other brokers have waits to be fetched again.
                let waits = image.partition(id.topic, id.index).is_some_and(|known| known.replicas.len() > 1);
                planted!("dirs/missing-counts-as-damaged": waits = false);
                ("missing", if waits { Trouble::Failing } else { Trouble::Damaged })
            };
            let why = format!("its log directory {} is {state}", self.path_of(dir));
            let topic = image.topic_by_id(id.topic).expect("it was located by this image");
            let log = Err(Offline::new(why, trouble, Checkpointed::default()));
            self.insert(topic, vec![self.partition(None, (topic, id.index), log, Offset(0))]);
        }
        for (dir, count) in lost {
            tracing::error!(
                name: "directory-missing",
                "the log directory with directory.id={dir}, last at {}, is missing with {count} replicas. Those that other \
                 brokers have are fetched again, and the rest stay offline until it is back ('Replace a disk' in \
                 docs/operations/disks.md)",
                self.path_of(dir)
            );
        }
    }

    /// Whether none of the configured directories can be the one with this id.
    pub(super) fn is_absent(&self, dir: Uuid) -> bool {
        self.dir_by_id(dir).is_none()
            && !self.unusable.iter().any(|unusable| unusable.id.is_none_or(|id| id == dir))
    }

    pub(super) fn path_of(&self, dir: Uuid) -> String {
        let last = || self.placer.placement().members.get(&dir).map(|member| member.path.clone());
        self.dir_by_id(dir).map(|dir| dir.name.clone()).or_else(last).unwrap_or_else(|| dir.to_string())
    }
}

/// The names in a directory. A secondary directory that cannot be listed goes offline.
fn list<E: Env>(dir: &LogDir<E>) -> Result<BTreeSet<String>, StartError> {
    match dir.disk.list("") {
        Ok(names) => Ok(names.into_iter().collect_tree()),
        Err(e) if dir.is_primary() => Err(StartError::disk("listing the log directory", e)),
        Err(e) => {
            dir.set_health(Health::Failed(format!("it cannot be listed: {e}")));
            Ok(BTreeSet::new())
        }
    }
}
