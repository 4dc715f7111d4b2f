//! Cleans up subdirectories of a log directory that belong to no partition of this broker.
//!
//! A directory is removed only if its name or topic id identifies it as Ottla's, and the metadata log shows
//! that it is obsolete. Any other directory is renamed or left alone.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::ErrorKind,
    sync::Arc,
    time::Duration,
};

use ottla_core::{
    collect::CollectTree,
    controller::{
        Image, METADATA_TOPIC,
        records::{Record, uuid},
    },
    env::{Disk, Env, disk::Trouble},
    record::{BatchView, batch::records},
    types::{Offset, PartitionId, PartitionIndex, TopicName, Uuid},
};

use super::{
    Checkpoints, PARTITION_FILE, ReplicaManager, directory,
    locating::Locations,
    topic_id::{is_id_of, stored_id},
};
use crate::{
    common::StartError,
    storage::{
        log_dir::{Health, LogDir},
        partition::{Partition, shared::Shared},
    },
};

/// The maximum length of a file name (limits.h, `NAME_MAX`).
const NAME_MAX_BYTES: usize = 255;

/// Directories that match no partition in the metadata.
#[derive(Default)]
pub(super) struct Strays {
    /// Directories that can be removed: the remains of deleted partitions.
    pub(super) discarded: Vec<String>,
    /// Directories whose records may still be needed. They are still in place, for
    /// [`ReplicaManager::move_strays`].
    pub(super) kept: Vec<(String, PartitionIndex)>,
    /// The copies of interrupted moves between log directories, which can be removed too.
    pub(super) unfinished: Vec<String>,
}

/// The topics and partitions that, according to the metadata log, became obsolete while the broker was down.
///
/// Absence from the image is not enough, because metadata restored from a backup may predate the partition. A
/// partition that became obsolete before the last shutdown was removed at the time, so if its directory
/// exists, an operator has restored it.
#[derive(Default)]
struct Obsolete {
    /// Topics that were deleted.
    deleted: BTreeSet<Uuid>,
    /// Partitions that were reassigned to other brokers.
    moved: BTreeSet<PartitionId>,
    /// The directory names of the partitions that the metadata log has assigned to this broker.
    assigned_names: BTreeSet<String>,
}

/// Returns the name for a partition directory that is not in use. The topic name is truncated if the result
/// would be too long.
pub(crate) fn leftover_name(topic: &str, index: PartitionIndex, id: Uuid, why: &str) -> String {
    let end = format!("-{index}.{id}-{why}");
    let kept = topic.len().min(NAME_MAX_BYTES - end.len());
    // Legal names are ASCII.
    format!("{}{end}", &topic[..kept])
}

/// Whether a damaged replica of the partition is retained, because it is being rebuilt.
pub(super) fn has_replaced<E: Env>(dir: &LogDir<E>, topic: &str, index: PartitionIndex, id: Uuid) -> bool {
    ottla_core::planted!("replica/takes-a-rebuild-for-damage", return false;);
    dir.disk.list(&leftover_name(topic, index, id, REPLACED)).is_ok_and(|files| !files.is_empty())
}

/// Parses the partition index from a name that [`leftover_name`] generated with the suffix `why`.
fn unused_index(name: &str, why: &str) -> Option<PartitionIndex> {
    let (partition, id) = name.strip_suffix(why)?.strip_suffix('-')?.rsplit_once('.')?;
    split(partition).filter(|_| id.parse::<Uuid>().is_ok()).map(|(_, index)| index)
}

pub(super) const DELETED: &str = "delete";
/// The suffix for the incomplete copy of a replica that is moving here from another log directory.
pub(super) const FUTURE: &str = "future";
/// The suffix for a damaged replica that is being rebuilt.
const REPLACED: &str = "replaced";

/// The suffix for a directory that belongs to no partition here, but whose records may still be needed.
const STRAY: &str = "stray";

fn note_strays<E: Env>(dir: &LogDir<E>, names: &[String]) {
    *dir.strays.lock() = names.iter().filter(|name| unused_index(name, STRAY).is_some()).cloned().collect();
}

/// Whether a name is that of a deleted partition's directory.
pub(crate) fn is_deleted(name: &str) -> bool {
    unused_index(name, DELETED).is_some()
}

/// Whether a name is that of a damaged replica's directory.
pub(crate) fn is_replaced(name: &str) -> bool {
    unused_index(name, REPLACED).is_some()
}

/// Returns a predicate for whether a partition has a leftover directory among `names`, which are in the
/// format of [`leftover_name`].
pub(super) fn leftover_matcher<'a>(
    names: impl Iterator<Item = &'a String>,
) -> impl Fn(&str, PartitionIndex) -> bool {
    let place = |name: &str| name.rsplit_once('.').map(|(place, _)| place.to_owned());
    let places: BTreeSet<_> = names.map(|name| place(name)).collect_tree();
    move |topic, index| {
        !places.is_empty() && places.contains(&place(&leftover_name(topic, index, Uuid::ZERO, DELETED)))
    }
}

/// Parses the name of a partition directory into its topic and partition index.
pub(crate) fn split(name: &str) -> Option<(&str, PartitionIndex)> {
    let (topic, index) = name.rsplit_once('-')?;
    let number = index.parse::<i32>().ok().filter(|number| number.to_string() == index)?;
    TopicName::new(topic).ok()?;
    Some((topic, PartitionIndex(number)))
}

/// Returns the new name of a directory that was renamed at startup. A refused rename is only logged.
fn unless_refused(name: &str, renamed: std::io::Result<String>) -> Result<Option<String>, StartError> {
    match renamed {
        Err(e) if Trouble::of(&e) == Trouble::Refused => {
            tracing::warn!("{name} cannot be renamed, so no partition can use its name: {e}");
            Ok(None)
        }
        renamed => renamed.map(Some).map_err(|e| StartError::disk(&format!("moving {name} aside"), e)),
    }
}

impl<E: Env> ReplicaManager<E> {
    /// Finds the directories that match no partition assigned here, and renames those that can be removed.
    /// `served` is the metadata offset that the broker had applied when it last served.
    pub(super) fn discard_strays(
        &self,
        dir: &LogDir<E>,
        image: &Image,
        &Checkpoints { applied_metadata_offset: served, away_since, .. }: &Checkpoints,
        locations: &Locations,
        is_lazy: bool,
    ) -> Result<Strays, StartError> {
        let names = dir.disk.list("").map_err(|e| StartError::disk("listing the log directory", e))?;
        note_strays(dir, &names);
        let (mut needless, mut strays) = (is_lazy.then(|| self.needless(served)), Strays::default());
        // A name can have been reused only if a topic was deleted meanwhile. Opening a log checks its topic
        // id in any case.
        let knows_all = self.metadata.checkpoint_state().log_start <= served && served != Offset(i64::MAX);
        let while_away = away_since.map(|since| self.needless(since)).unwrap_or_default();
        let trusts_names = knows_all
            && away_since.is_none()
            && needless.as_ref().is_some_and(|needless| needless.deleted.is_empty());
        for name in names {
            if is_deleted(&name) {
                strays.discarded.push(name);
                continue;
            }
            if unused_index(&name, FUTURE).is_some() {
                strays.unfinished.push(name);
                continue;
            }
            let Some((topic, index)) = split(&name).filter(|(topic, _)| *topic != METADATA_TOPIC) else {
                continue;
            };
            let known = image.topic(topic);
            let held = known.and_then(|known| known.partition(index));
            let own = known.map(|known| PartitionId { topic: known.id, index });
            let is_mine = held.is_some_and(|partition| partition.has_replica(self.node.0))
                && own.is_some_and(|own| locations.is_in(own, dir.index));
            if is_mine && trusts_names {
                continue;
            }
            let Ok(Some(id)) = stored_id(&dir.disk, &name) else {
                if !is_mine {
                    tracing::warn!(
                        "{name} is ignored: no partition of this broker has its name, and it has no \
                         {PARTITION_FILE} to identify its topic"
                    );
                }
                continue;
            };
            let is_same = known.is_some_and(|known| is_id_of(id, known));
            if is_same && is_mine {
                continue;
            }
            let needless = needless.get_or_insert_with(|| self.needless(served));
            let is_needless =
                needless.deleted.contains(&id) || needless.moved.contains(&PartitionId { topic: id, index });
            // Check the name too, because an operator's copy of a partition has the same topic id under
            // another name.
            let is_named = || dir.checkpointed.lock().contains(&(topic.to_owned(), index));
            let is_spare = is_same && own.is_some_and(|own| locations.is_spare(own, dir.index));
            // If the deletion had been applied to this directory, its checkpoints would no longer list the
            // partition.
            let was_deleted_while_away = while_away.deleted.contains(&id) && is_named();
            if is_spare
                || was_deleted_while_away
                || is_needless && (needless.assigned_names.contains(&name) || is_named())
            {
                strays
                    .discarded
                    .extend(unless_refused(&name, self.rename_unused(dir, topic, index, id, DELETED))?);
            } else {
                strays.kept.push((topic.to_owned(), index));
            }
        }
        Ok(strays)
    }

    /// Renames directories to `-stray`. Their checkpoint lines must be durably gone: with lines and no
    /// directory, a new partition of the same name would count as damaged after a crash.
    pub(super) fn move_strays(
        &self,
        dir: &LogDir<E>,
        strays: &[(String, PartitionIndex)],
    ) -> Result<(), StartError> {
        for (topic, index) in strays {
            unless_refused(&directory(topic, *index), self.move_aside(dir, topic, *index))?;
        }
        Ok(())
    }

    fn needless(&self, served: Offset) -> Obsolete {
        let Obsolete { mut deleted, mut moved, mut assigned_names } = Obsolete::default();
        let (mut held, mut names) = (BTreeSet::new(), BTreeMap::<Uuid, String>::new());
        let node = self.node.0;
        let read = self.metadata.read_all(|batch| {
            let Some(view) = BatchView::new(batch).filter(|view| !view.is_control()) else { return };
            let was_served = view.last_offset() < served;
            let mut place = |names: &BTreeMap<Uuid, String>, partition: PartitionId, nodes: &[i32]| {
                if nodes.contains(&node) {
                    assigned_names
                        .extend(names.get(&partition.topic).map(|topic| directory(topic, partition.index)));
                    moved.remove(&partition);
                    held.insert(partition);
                } else if held.remove(&partition) && !was_served {
                    moved.insert(partition);
                }
            };
            for record in records(view.payload()) {
                match Record::decode(record.value.unwrap_or_default()) {
                    Ok(Record::RemoveTopic(gone)) if !was_served => {
                        deleted.insert(uuid(&gone.id));
                    }
                    Ok(Record::Topic(topic)) => drop(names.insert(uuid(&topic.id), topic.name)),
                    Ok(Record::Partition(p)) => place(
                        &names,
                        PartitionId { topic: uuid(&p.topic_id), index: PartitionIndex(p.index) },
                        &p.replicas,
                    ),
                    Ok(Record::PartitionChange(p)) => {
                        if let Some(replicas) = &p.replicas {
                            place(
                                &names,
                                PartitionId { topic: uuid(&p.topic_id), index: PartitionIndex(p.index) },
                                &replicas.nodes,
                            );
                        }
                    }
                    _ => {}
                }
            }
        });
        if let Err(code) = read {
            tracing::warn!("the metadata log cannot be searched for deleted topics: {code}");
        }
        Obsolete { deleted, moved, assigned_names }
    }

    /// Renames a directory with a partition's name whose records may still be needed; returns its new name.
    pub(super) fn move_aside(
        &self,
        dir: &LogDir<E>,
        topic: &str,
        index: PartitionIndex,
    ) -> std::io::Result<String> {
        let name = directory(topic, index);
        let aside = leftover_name(topic, index, Uuid::from_random(|| self.env.random_u64()), STRAY);
        dir.disk.rename(&name, &aside)?;
        dir.strays.lock().push(aside.clone());
        tracing::warn!(
            "{name} was renamed to {aside}: no partition of this broker has its records. Remove it if they \
             are not needed"
        );
        Ok(aside)
    }

    pub(super) fn discard(&self, partition: &Arc<Partition<E>>, why: &str) {
        let dir = self.dir_of(partition);
        // Skip the delay if the disk is full. Readers can still use the files that they have open.
        let is_full = dir.is_some_and(|dir| dir.is_online() && dir.room().check(0).is_err());
        let delay_ms = partition.config().filter(|_| !is_full).map_or(0, |c| c.file_delete_delay_ms);
        partition.leave(why);
        let Some(dir) = dir.filter(|_| !partition.is_uncreated()) else { return };
        match dir.health() {
            Health::Online => self.discard_files(dir, partition, delay_ms),
            Health::Stalled => dir.pending_deletions.lock().push(partition.clone()),
            // The next startup finds the leftover files.
            Health::Failed(_) => {}
        }
    }

    /// Deletes the files of partitions that were removed while their directory was stalled.
    pub(crate) fn discard_postponed(&self, dir: &Arc<LogDir<E>>) {
        let postponed = std::mem::take(&mut *dir.pending_deletions.lock());
        postponed.iter().for_each(|partition| self.discard_files(dir, partition, 0));
    }

    fn discard_files(&self, dir: &Arc<LogDir<E>>, partition: &Partition<E>, delay_ms: u64) {
        let (topic, index, id) = (partition.topic.as_str(), partition.index, partition.topic_id);
        match self.rename_unused(dir, topic, index, id, DELETED) {
            Ok(deleted) => self.remove_discarded(dir, vec![deleted], delay_ms),
            // The directory was removed by hand.
            Err(e) if e.kind() == ErrorKind::NotFound => {}
            Err(e) => tracing::error!(
                name: "write-file",
                "renaming {} failed: {e}; remove it when the broker is stopped",
                directory(topic, index)
            ),
        }
    }

    pub(super) fn rename_unused(
        &self,
        dir: &LogDir<E>,
        topic: &str,
        index: PartitionIndex,
        id: Uuid,
        why: &str,
    ) -> std::io::Result<String> {
        let (name, aside) = (directory(topic, index), leftover_name(topic, index, id, why));
        match dir.disk.rename(&name, &aside) {
            Err(e) if matches!(e.kind(), ErrorKind::DirectoryNotEmpty | ErrorKind::AlreadyExists) => {
                // A leftover from an earlier reassignment or move has this name. The id only has to be
                // unique.
                let aside = leftover_name(topic, index, Uuid::from_random(|| self.env.random_u64()), why);
                dir.disk.rename(&name, &aside).map(|()| aside)
            }
            renamed => renamed.map(|()| aside),
        }
    }

    /// Sets a damaged replica aside until its replacement is in sync, because the other brokers' disks may
    /// fail too and this replica may become readable again. If the disk is full, deletes the replica instead.
    pub(super) fn replace(&self, partition: &Arc<Partition<E>>) {
        let Some(dir) = self.dir_of(partition).filter(|dir| dir.is_online() && dir.room().check(0).is_ok())
        else {
            return self.discard(partition, "its replica is damaged");
        };
        partition.leave("its replica is damaged");
        let (topic, index, id) = (partition.topic.as_str(), partition.index, partition.topic_id);
        match self.rename_unused(dir, topic, index, id, REPLACED) {
            Ok(aside) => {
                tracing::info!("the damaged replica is retained as {aside} until its replacement is in sync")
            }
            // The replica's whole directory is missing.
            Err(e) if e.kind() == ErrorKind::NotFound => {}
            Err(e) => tracing::error!(name: "write-file", "renaming {} failed: {e}", directory(topic, index)),
        }
    }

    /// Whether a replica replaces a damaged one that is still retained. After a crash, a checkpoint may still describe that one.
    pub(super) fn is_being_rebuilt(&self, partition: &Partition<E>) -> bool {
        let Partition { topic, index, topic_id, .. } = partition;
        self.dir_of(partition).is_some_and(|dir| has_replaced(dir, topic.as_str(), *index, *topic_id))
    }

    /// Whether a damaged replica may have records that the partition has since lost in an unclean election.
    /// The offsets in its file names give a lower bound for its log end offset.
    fn has_more(&self, dir: &LogDir<E>, name: &str, id: Uuid, index: PartitionIndex) -> bool {
        let files = dir.disk.list(name).unwrap_or_default();
        let number = |file: &String| file.split_once('.')?.0.parse::<i64>().ok();
        let end = files.iter().filter_map(number).max().map_or(Offset(0), Offset);
        let copy = self.find_by_id(id, index).and_then(|partition| partition.replica_end());
        copy.is_some_and(|(_, now)| now < end)
    }

    /// Removes each damaged replica whose replacement is in sync and at least as long, or whose partition is
    /// no longer assigned here. On a full disk, it is enough that another broker leads the partition.
    pub(crate) fn remove_replaced(&self, dir: &Arc<LogDir<E>>) {
        let (names, image) = (dir.disk.list("").unwrap_or_default(), self.image());
        note_strays(dir, &names);
        let is_needless = |name: &String| {
            let Some(index) = unused_index(name, REPLACED) else { return false };
            let Ok(Some(id)) = stored_id(&dir.disk, name) else { return false };
            match image.partition(id, index) {
                Some(partition) => {
                    let is_led = partition.leader.is_some_and(|leader| leader != self.node);
                    let is_in_sync = partition.in_sync.contains(&self.node.0);
                    is_in_sync && !self.has_more(dir, name, id, index)
                        || !partition.has_replica(self.node.0)
                        || is_led && dir.room().is_full()
                }
                None => self.needless(Offset(0)).deleted.contains(&id),
            }
        };
        let needless: Vec<String> = names.into_iter().filter(is_needless).collect();
        self.remove_discarded(dir, needless, 0);
    }

    /// Removes the directories of deleted partitions, after a delay for readers to finish. A renamed
    /// directory must remain while a checkpoint may list its partition, because it shows that the log was
    /// deleted rather than lost.
    pub(super) fn remove_discarded(&self, dir: &Arc<LogDir<E>>, names: Vec<String>, delay_ms: u64) {
        if names.is_empty() {
            return;
        }
        let (env, disk, flusher, seen) =
            (self.env.clone(), dir.disk.clone(), dir.flusher.clone(), dir.flusher.rewrites());
        dir.spawn("remove-deleted", async move {
            // The rewrite records that this broker has applied the deletion, so a later startup retains a
            // directory that an operator restores.
            let is_rewritten = flusher.rewrite(seen).await;
            env.sleep(Duration::from_millis(delay_ms)).await;
            if !is_rewritten {
                // The disk may be full, so delete the files now. Only the empty directories must wait for the
                // checkpoints.
                for name in &names {
                    for file in disk.list(name).unwrap_or_default() {
                        remove(&env, &disk, &flusher.shared, &format!("{name}/{file}")).await;
                    }
                }
                let mut pause = REWRITE_PAUSE_MIN;
                while !flusher.rewrite(seen).await {
                    env.sleep(pause).await;
                    pause = REWRITE_PAUSE_MAX.min(2 * pause);
                }
            }
            for name in names {
                tracing::info!("removing {name}: no partition of this broker needs it");
                remove(&env, &disk, &flusher.shared, &name).await;
            }
        });
    }

    /// Removes files after a delay for readers to finish.
    pub(crate) fn remove_later(&self, dir: &LogDir<E>, paths: Vec<String>, delay_ms: u64) {
        let (env, disk, shared) = (self.env.clone(), dir.disk.clone(), dir.flusher.shared.clone());
        dir.spawn("remove-files", async move {
            env.sleep(Duration::from_millis(delay_ms)).await;
            for path in paths {
                remove(&env, &disk, &shared, &path).await;
            }
        });
    }
}

/// The backoff after a removal has failed for lack of file descriptors.
const EXHAUSTED_PAUSE: Duration = Duration::from_secs(1);

/// The pauses between attempts to write checkpoints that no longer name a deleted partition.
const REWRITE_PAUSE_MIN: Duration = Duration::from_secs(1);
const REWRITE_PAUSE_MAX: Duration = Duration::from_secs(30);

/// Removes an obsolete file or directory.
async fn remove<E: Env>(env: &E, disk: &E::Disk, shared: &Shared<E>, path: &str) {
    loop {
        shared.foreground.give_way().await;
        match disk.remove_beside(path).await {
            Err(e) if Trouble::of(&e) == Trouble::Exhausted => env.sleep(EXHAUSTED_PAUSE).await,
            // Ignore `NotFound`, because retention and the cleanup of a moved partition may remove the same
            // file.
            Err(e) if e.kind() != ErrorKind::NotFound => {
                return tracing::warn!("removing {path} failed: {e}");
            }
            _ => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::replicas::topic_id::read_id;

    #[test]
    fn names_of_deleted_partitions_fit_and_are_known_again() {
        let id = Uuid([0xfb; 16]);
        assert_eq!(leftover_name("a.b-c", PartitionIndex(7), id, "delete"), format!("a.b-c-7.{id}-delete"));
        assert_eq!(
            unused_index(&leftover_name("a.b-c", PartitionIndex(7), id, REPLACED), REPLACED),
            Some(PartitionIndex(7))
        );
        for length in [1, 200, 213, 214, 249] {
            let topic = "t".repeat(length);
            let names =
                [0, 10, 99_999].map(|index| leftover_name(&topic, PartitionIndex(index), id, "delete"));
            assert!(names.iter().all(|name| name.len() <= NAME_MAX_BYTES && is_deleted(name)), "{names:?}");
            assert_ne!(names[0], names[1]);
        }
        for other in [
            "a-delete",
            "a-0.mine-delete",
            "a-0-delete",
            "a-0.0123456789abcdef0123456789abcdef-delete",
            "a-0",
        ] {
            assert!(!is_deleted(other), "{other}");
        }
    }

    #[test]
    fn a_partition_has_a_name_and_a_number() {
        assert_eq!(split("a-b-3"), Some(("a-b", PartitionIndex(3))));
        for other in ["a", "a-", "a-03", "a-+3", "-3", "a b-3", "a-99999999999"] {
            assert_eq!(split(other), None, "{other}");
        }
        assert_eq!(
            read_id(b"version: 0\ntopic_id: AAECAwQFBgcICQoLDA0ODw"),
            Some(Uuid(std::array::from_fn(|n| n as u8)))
        );
        assert_eq!(read_id(b"version: 0\n"), None);
    }
}
