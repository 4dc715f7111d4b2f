//! Opens or creates partition logs: at startup, for new partitions, and for partitions that were offline.

use std::{collections::BTreeSet, io, sync::Arc};

use ottla_core::{
    collect::CollectTree,
    config::is_tiered,
    controller::{Image, METADATA_TOPIC, PartitionImage, TopicImage},
    env::{
        Disk, Env, File, OpenMode,
        disk::{Trouble, is_dir},
    },
    limits::DESCRIPTORS_RESERVED,
    log::{
        Log,
        journal::{Entry, Recovered, complete_sealed},
        local_start::LOCAL_START_FILE,
        recovery::{Known, OpenError, Recovery, Report},
    },
    types::{Offset, PartitionId, PartitionIndex},
};

use super::{
    Checkpoints, EMPTY_LOG_BYTES, PARTITION_FILE, ReplicaManager, directory,
    leftovers::{Strays, has_replaced, leftover_matcher},
    locating::Locations,
    metadata_file,
    topic_id::{is_id_of, stored_id},
    unforgotten,
};
use crate::{
    common::StartError,
    storage::{
        last_mount::LastMount,
        log_dir::{Health, LogDir},
        partition::{Offline, storage_errors::Checkpointed},
    },
};

/// The maximum number of newly opened logs per sync.
const SYNCED_AT_ONCE: usize = 128;
/// The maximum number of sealed segments per sync of newly opened logs.
const SEALED_AT_ONCE: usize = 32;
const _: () = assert!(SYNCED_AT_ONCE + SEALED_AT_ONCE < DESCRIPTORS_RESERVED);

/// Advice for the operator when a sole replica has lost its first segments.
const MISSING_FIRST_SEGMENTS_REMEDY: &str = ". If no other broker has the partition, restore the segment from a \
     backup; or stop this broker, write the offset of the next segment into the partition's line in \
     log-start-offset-checkpoint, and start it: the remaining segments are kept";
/// Advice for the operator when a tiered log has lost its first segments. Advancing its log start offset
/// would delete its remote records.
const TIERED_WITHOUT_BEGINNING: &str = ". If no other broker has the partition, stop this broker, move the \
     partition's directory out of log.dirs, remove its lines in recovery-point-offset-checkpoint (the second \
     line counts them), and start it: the partition continues with the records that were uploaded";
/// Advice for the operator when a sole replica is damaged.
const REMEDY: &str = ". If no other broker has the partition, restore it from a backup; or stop this \
     broker, remove the partition's line in recovery-point-offset-checkpoint (the second line counts \
     them), move ottla-journal.pending and journal-pending-list away if they exist, and start it: the \
     records before the damage are kept";

impl<E: Env> ReplicaManager<E> {
    /// Opens the logs of all partitions that `image` assigns to this broker, and cleans up the directories of
    /// other partitions. `checkpoints` has one element per log directory.
    ///
    /// # Errors
    /// The primary directory cannot be opened, or the directories contradict each other.
    pub(crate) async fn open_all(
        &self,
        image: &Image,
        checkpoints: &mut [Checkpoints],
    ) -> Result<Report, StartError> {
        let journal = self.read_journal(self.primary(), &checkpoints[0])?;
        let locations = self.locate(image, checkpoints, &journal)?;
        let served = checkpoints[0].applied_metadata_offset;
        let mut total =
            self.open_dir(self.primary(), image, &mut checkpoints[0], journal, &locations).await?;
        for (dir, checkpoints) in self.dirs.iter().zip(checkpoints).skip(1).filter(|(dir, _)| dir.is_online())
        {
            checkpoints.applied_metadata_offset = served;
            let opened = match self.read_journal(dir, checkpoints) {
                Ok(journal) => self.open_dir(dir, image, checkpoints, journal, &locations).await,
                Err(e) => Err(e),
            };
            match opened {
                Ok(report) => total.last_producer = total.last_producer.max(report.last_producer),
                Err(e) => dir.set_health(Health::Failed(e.to_string())),
            }
        }
        self.add_unavailable(image, &locations);
        Ok(total)
    }

    /// Opens the logs of one log directory, and cleans up its stray directories.
    async fn open_dir(
        &self,
        dir: &Arc<LogDir<E>>,
        image: &Image,
        checkpoints: &mut Checkpoints,
        journal: Recovered,
        locations: &Locations,
    ) -> Result<Report, StartError> {
        self.check_journal(dir, &journal, image, locations, checkpoints).await?;
        let is_lazy = self.opens_lazily(image, checkpoints);
        let strays = self.discard_strays(dir, image, checkpoints, locations, is_lazy)?;
        let (in_the_way, unclaimed): (Vec<_>, Vec<_>) =
            strays.kept.iter().cloned().partition(|(topic, index)| self.needs_name(image, topic, *index));
        let cleared = [self.cleared(dir, image, &strays), in_the_way.clone()].concat();
        let is_forgotten = dir.flusher.forget(&cleared).await;
        if is_forgotten {
            self.move_strays(dir, &in_the_way)?;
        }
        checkpoints.forget(&cleared);
        let began = self.env.now();
        let mut total = Report::default();
        let (mut opened, mut ahead) = (Vec::new(), Vec::new());
        // Always open a sample of the logs, to detect metadata that is older than the logs.
        let mut samples = self.settings.latest().disks.lazy_above / self.dirs.len();
        for topic in image.topics() {
            let mut logs = Vec::new();
            for (index, partition) in self.assigned_partitions(topic) {
                let id = PartitionId { topic: topic.id, index };
                if !locations.is_in(id, dir.index) {
                    continue;
                }
                if !is_forgotten && cleared.contains(&(topic.name.to_string(), index)) {
                    logs.push((Err(unforgotten()), index));
                    continue;
                }
                let mut known = checkpoints.known(topic.name.as_str(), index);
                // The log start offset checkpoint is missing. If there are other replicas, rebuild one that
                // may lack its first segments. If it became the leader, its followers would delete those
                // records too.
                if checkpoints.has_lost_starts && 1 < partition.replicas.len() {
                    known.recovery_point = known.recovery_point.max(known.log_start);
                    known.log_start = Offset(0);
                }
                // A copy or a snapshot is compared with the object store before anything is served.
                let must_compare = (checkpoints.is_clean_copy || checkpoints.last_mount == LastMount::Other)
                    && self.settings.latest().config.uploads_topic(topic.name.as_str(), &topic.configs);
                if is_lazy
                    && !must_compare
                    && journal.entries(id).is_empty()
                    && self.may_defer(topic, partition)
                {
                    if samples == 0 {
                        let compacted_to = checkpoints.compacted_to(topic.name.as_str(), index);
                        logs.push((Err(Offline::deferred(known, compacted_to)), index));
                        continue;
                    }
                    samples -= 1;
                }
                let may_lack_end = self.may_lack_end(dir, partition);
                if may_lack_end {
                    complete_copy(dir, (topic, index), journal.entries(id)).await;
                }
                let (mut log, mut report) = self.open(dir, (topic, index), known, may_lack_end);
                if let Ok(opened) = log {
                    let committed = checkpoints.high_watermark(topic.name.as_str(), index);
                    log = self
                        .replay(dir, partition, opened, journal.entries(id), known, &mut report)
                        .await
                        .and_then(|log| self.refuse_emptied(dir, partition, log, known, committed))
                        .inspect_err(|offline| report_offline(dir, (topic, index), offline));
                }
                if let Ok(log) = &mut log {
                    log.compacted(checkpoints.compacted_to(topic.name.as_str(), index));
                }
                total.scanned_bytes += report.scanned_bytes;
                total.cut_bytes += report.cut_bytes;
                total.last_producer = total.last_producer.max(report.last_producer);
                let latest = log.as_ref().ok().and_then(|log| log.epochs().latest());
                if Some(partition.leader_epoch) < latest {
                    ahead.push(directory(topic.name.as_str(), index));
                }
                logs.push((log, index));
            }
            opened.push((topic, logs));
        }
        if let Some(first) = ahead.first() {
            // Records with a stale leader epoch would be appended after those of a later epoch, and then be
            // truncated as corrupt.
            return Err(StartError::Refused(format!(
                "log.dirs: the metadata is older than the logs of {} partitions ({first} is one): it was \
                 restored from a backup, or copied while its broker was restarting. Make them agree with \
                 `ottla restore --dir` and this directory, in a cluster with the directories of all nodes \
                 (docs/operations/backup.md). If nothing was restored or copied, {first} is damaged: move \
                 it out of log.dirs, and it is fetched again if another broker has it",
                ahead.len()
            )));
        }
        // This must follow the check above. If the metadata is out of date, these logs and their checkpoint
        // entries are still needed.
        if dir.flusher.forget(&unclaimed).await {
            self.move_strays(dir, &unclaimed)?;
        }
        let recovered = self.env.now();
        self.sync_opened(dir, opened.iter_mut().flat_map(|(_, logs)| logs).map(|(log, _)| log).collect())
            .await;
        let mut offline = BTreeSet::new();
        for (topic, logs) in &opened {
            let indexes = logs
                .iter()
                .filter(|(log, _)| log.as_ref().is_err_and(|offline| offline.deferred.is_none()))
                .map(|(_, index)| *index);
            offline.extend(indexes.map(|index| PartitionId { topic: topic.id, index }));
        }
        dir.flusher.journal.inherit(journal, &offline).await;
        tracing::info!(
            dir = dir.name,
            clean = checkpoints.clean,
            scanned_bytes = total.scanned_bytes,
            cut_bytes = total.cut_bytes,
            recovered_ms = recovered.since(began).as_millis(),
            synced_ms = self.env.now().since(recovered).as_millis(),
            "logs opened"
        );
        for (topic, mut logs) in opened {
            // After the sync above, so that a start does not wait for partitions that may never be written
            // to.
            let open = logs.iter_mut().filter_map(|(log, _)| log.as_mut().ok());
            open.for_each(|log| log.doubt_creation(Some(PARTITION_FILE)));
            let place = |(log, index)| {
                let high_watermark = checkpoints.high_watermark(topic.name.as_str(), index);
                self.partition(Some(dir), (topic, index), log, high_watermark)
            };
            self.insert(topic, logs.into_iter().map(place).collect());
        }
        dir.flusher.opened_all();
        // Count the scanned bytes towards the next checkpoint. Until then, every crash recovery scans them
        // again.
        dir.flusher.shared.queues.count(total.scanned_bytes);
        self.remove_discarded(dir, [strays.discarded, strays.unfinished].concat(), 0);
        Ok(total)
    }

    /// Whether a partition of this broker has this name. Some file systems ignore case.
    fn needs_name(&self, image: &Image, name: &str, index: PartitionIndex) -> bool {
        let mut topics = image.topics().filter(|topic| topic.name.as_str().eq_ignore_ascii_case(name));
        topics.any(|topic| topic.partition(index).is_some_and(|partition| partition.has_replica(self.node.0)))
    }

    /// Returns the partitions that have no directory yet, and whose checkpoint entries belong to a deleted
    /// topic with the same name.
    fn cleared(&self, dir: &LogDir<E>, image: &Image, strays: &Strays) -> Vec<(String, PartitionIndex)> {
        let is_gone = leftover_matcher(strays.discarded.iter());
        let mut cleared = Vec::new();
        for topic in image.topics() {
            let name = topic.name.as_str();
            for (index, _) in self.assigned_partitions(topic) {
                let is_held = || is_dir(&dir.disk, &directory(name, index)).unwrap_or(true);
                if is_gone(name, index) && !is_held() {
                    cleared.push((name.to_owned(), index));
                }
            }
        }
        cleared
    }

    /// Whether recovery may accept a log that ends early. This applies only to a sole replica in a copied
    /// directory, because another replica may have the missing records.
    pub(super) fn may_lack_end(&self, dir: &LogDir<E>, partition: &PartitionImage) -> bool {
        dir.is_copy && partition.replicas.len() == 1
    }

    /// Returns the partitions of `topic` that are assigned to this broker.
    pub(super) fn assigned_partitions<'a>(
        &self,
        topic: &'a TopicImage,
    ) -> impl Iterator<Item = (PartitionIndex, &'a PartitionImage)> {
        let node = self.node.0;
        // Old metadata may contain a topic with this name, whose directory would be that of the metadata log.
        let is_possible = topic.name.as_str() != METADATA_TOPIC;
        topic.indexed().filter(move |(_, p)| is_possible && p.has_replica(node))
    }

    /// Syncs newly opened logs, because recovered records must be durable before they count as persisted.
    pub(super) async fn sync_opened(
        &self,
        dir: &LogDir<E>,
        mut logs: Vec<&mut Result<Log<E::Disk>, Offline>>,
    ) {
        logs.retain(|log| log.is_ok());
        // Each log keeps its file open until the sync, so syncing all at once could exceed the open file
        // limit.
        for some in logs.chunks_mut(SYNCED_AT_ONCE) {
            self.sync_some(dir, some).await;
        }
    }

    async fn sync_sealed(&self, dir: &LogDir<E>, log: &mut Log<E::Disk>) -> io::Result<()> {
        while let Some(set) = log.oldest_set(SEALED_AT_ONCE)? {
            // Treat any sync error as a disk failure, whatever its kind.
            dir.flusher.sync_opened(&set.files, &[]).await.map_err(io::Error::other)?;
            log.synced(&set);
        }
        Ok(())
    }

    async fn sync_some(&self, dir: &LogDir<E>, logs: &mut [&mut Result<Log<E::Disk>, Offline>]) {
        let open: Vec<_> = logs.iter_mut().filter_map(|log| log.as_mut().ok()).collect();
        // No segment of a copy counts as synced.
        let are_many = SEALED_AT_ONCE < open.iter().map(|log| log.unsynced_segments()).sum();
        let mut sealed = Vec::new();
        for log in open {
            let synced = if are_many { self.sync_sealed(dir, log).await } else { Ok(()) };
            sealed.push(synced.map(|()| log));
        }
        let sets: Vec<_> = sealed.into_iter().map(|log| log.and_then(Log::sync_set)).collect();
        let files: Vec<_> = sets.iter().flatten().flat_map(|s| s.files.iter().cloned()).collect();
        let dirs: BTreeSet<&str> =
            sets.iter().flatten().flat_map(|s| s.dirs.iter().map(String::as_str)).collect_tree();
        let dirs: Vec<&str> = dirs.into_iter().collect();
        let synced = dir.flusher.sync_opened(&files, &dirs).await;
        let mut sets = sets.into_iter();
        for log in logs {
            let Ok(open) = log else { continue };
            let set = sets.next().expect("each open log has a sync set").map_err(|e| (Trouble::of(&e), e));
            let result = set.and_then(|set| {
                synced.as_ref().map_err(|e| (Trouble::Failing, io::Error::new(e.kind(), e.to_string())))?;
                open.synced(&set);
                open.close_idle();
                Ok(())
            });
            if let Err((trouble, e)) = result {
                tracing::error!(name: "sync", "syncing {} failed: {e}; it is offline", open.dir());
                let known =
                    Checkpointed { recovery_point: open.recovery_point(), log_start: open.log_start() };
                **log = Err(Offline::new(format!("syncing failed: {e}"), trouble, known));
            }
        }
    }

    pub(super) fn open(
        &self,
        log_dir: &LogDir<E>,
        (topic, index): (&TopicImage, PartitionIndex),
        known: Known,
        may_lack_end: bool,
    ) -> (Result<Log<E::Disk>, Offline>, Report) {
        let dir = directory(topic.name.as_str(), index);
        match self.open_log(log_dir, (topic, index), known, may_lack_end) {
            Ok((log, report)) => {
                if let Some(end) = report.copied_to {
                    tracing::warn!(
                        "{dir} ends at offset {end}: it was copied while its broker was writing, and lacks the later \
                         records that its checkpoint names"
                    );
                }
                if 0 < report.cut_bytes {
                    tracing::warn!(
                        "{dir} ends at offset {}: {} bytes after it were torn or damaged and have been \
                         truncated. This is expected after a crash with unsynced records",
                        log.log_end(),
                        report.cut_bytes
                    );
                }
                if 0 < report.strays {
                    tracing::warn!(
                        "{dir}: {} segments were renamed to *.stray: they follow the log end recorded at \
                         clean shutdown, or a missing first segment that no checkpoint records",
                        report.strays
                    );
                }
                (Ok(log), report)
            }
            Err(offline) => {
                report_offline(log_dir, (topic, index), &offline);
                (Err(offline), Report::default())
            }
        }
    }

    /// Checks a log that has no recovery point yet against its checkpointed high watermark, `committed`.
    ///
    /// # Errors
    /// It is the only replica, and has lost all its records. Other replicas become suspect instead.
    pub(super) fn refuse_emptied(
        &self,
        dir: &LogDir<E>,
        partition: &PartitionImage,
        log: Log<E::Disk>,
        known: Known,
        committed: Offset,
    ) -> Result<Log<E::Disk>, Offline> {
        let is_emptied = log.log_end() == Offset(0) && committed > Offset(0);
        // A clean shutdown writes every recovery point, so a missing one was removed by an operator to accept
        // the loss.
        if !is_emptied || known.clean || dir.is_copy || !self.is_sole_replica(partition) {
            return Ok(log);
        }
        let why = format!("{} is missing or empty, and held records up to offset {committed}", log.dir());
        let checkpointed = Checkpointed { recovery_point: committed, log_start: known.log_start };
        Err(Offline { remedy: REMEDY, ..Offline::unopened(why, Trouble::Damaged, checkpointed) })
    }

    /// Opens a log while the broker serves, on another thread (THREAD-1).
    pub(super) async fn open_in_background(
        self: &Arc<Self>,
        dir: &Arc<LogDir<E>>,
        image: &Arc<Image>,
        id: PartitionId,
        known: Known,
        may_lack_end: bool,
    ) -> Result<(Log<E::Disk>, Report), Offline> {
        let (this, own, image) = (self.clone(), dir.clone(), image.clone());
        let opened = dir.blocking(move |_| {
            let topic = image.topic_by_id(id.topic).expect("the caller has the topic from this image");
            Ok(this.open_log(&own, (topic, id.index), known, may_lack_end))
        });
        let checkpointed = Checkpointed { recovery_point: known.recovery_point, log_start: known.log_start };
        opened.await.map_err(|e| Offline::unopened(e.to_string(), Trouble::of(&e), checkpointed))?
    }

    fn open_log(
        &self,
        log_dir: &LogDir<E>,
        (topic, index): (&TopicImage, PartitionIndex),
        known: Known,
        may_lack_end: bool,
    ) -> Result<(Log<E::Disk>, Report), Offline> {
        let dir = directory(topic.name.as_str(), index);
        let Known { recovery_point, log_start, .. } = known;
        let offline = |why: String, trouble| {
            Offline::unopened(why, trouble, Checkpointed { recovery_point, log_start })
        };
        let failed = |why: String, e: &io::Error| Offline {
            is_forbidden: Trouble::is_forbidden(e),
            ..offline(why, Trouble::of(e))
        };
        let has_id = || stored_id(&log_dir.disk, &dir).is_ok_and(|id| id == Some(topic.id));
        let has_id = !known.cache_in_doubt && has_id();
        // Leave a directory that cannot be listed as it is.
        let exists = has_id
            || is_dir(&log_dir.disk, &dir).map_err(|e| failed(format!("{dir} cannot be listed: {e}"), &e))?;
        if exists {
            match if has_id { Ok(true) } else { self.is_own(log_dir, topic, &dir) } {
                Ok(true) => {}
                Ok(false) => {
                    // The next attempt moves the directory aside.
                    let why = format!("{dir} belongs to an earlier topic with this name");
                    return Err(Offline {
                        is_uncreated: true,
                        ..Offline::unopened(why, Trouble::Failing, Checkpointed::default())
                    });
                }
                Err(e) if e.kind() == io::ErrorKind::InvalidFilename => {
                    return Err(Offline { is_uncreated: true, ..offline(e.to_string(), Trouble::of(&e)) });
                }
                // The directory may well be this partition's.
                Err(e) => return Err(failed(format!("{dir}/{PARTITION_FILE} cannot be read: {e}"), &e)),
            }
            let (config, writable_from) =
                (self.log_config(topic), self.image().links().writable_from(topic, index));
            let key = (topic.name.to_string(), index);
            let state = log_dir.flusher.shared.log_states.for_recovery(&key, topic.id, recovery_point);
            let how =
                Recovery { is_copy: may_lack_end && !known.clean, writable_from, state: state.as_ref() };
            let opened = Log::recover(log_dir.disk.clone(), &dir, config, known, how, self.env.wall());
            let opened = opened.and_then(|(mut log, report)| {
                if log_dir.is_copy && !may_lack_end {
                    log.rebuild_epochs()?;
                }
                if !has_id {
                    self.repair_topic_id(log_dir, topic, &mut log, known.cache_in_doubt);
                }
                Ok((log, report))
            });
            opened.map_err(|e| {
                let remedy = match &e {
                    OpenError::Beheaded { .. } if is_tiered(&topic.configs) => TIERED_WITHOUT_BEGINNING,
                    OpenError::Damaged { file, .. } if file.ends_with(LOCAL_START_FILE) => {
                        TIERED_WITHOUT_BEGINNING
                    }
                    OpenError::Beheaded { .. } => MISSING_FIRST_SEGMENTS_REMEDY,
                    OpenError::Damaged { .. } => REMEDY,
                    OpenError::Disk { source, .. } => return failed(e.to_string(), source),
                };
                Offline { remedy, ..offline(e.to_string(), e.trouble()) }
            })
        } else if recovery_point == Offset(0) {
            self.create_empty_log(log_dir, topic, index, log_start).map(|log| (log, Report::default()))
        } else {
            let why = format!("{dir} is missing, and held records up to offset {recovery_point}");
            Err(Offline { remedy: REMEDY, ..offline(why, Trouble::Damaged) })
        }
    }

    /// Rewrites the topic id file if it is corrupt, or was lost in a crash before its first sync. Without the
    /// id, a later topic with the same name would adopt the log.
    fn repair_topic_id(
        &self,
        log_dir: &LogDir<E>,
        topic: &TopicImage,
        log: &mut Log<E::Disk>,
        is_cache_untrusted: bool,
    ) {
        let path = format!("{}/{PARTITION_FILE}", log.dir());
        // After a failed sync, the page cache may show an id that no later sync writes to the device.
        if is_cache_untrusted && let Ok(file) = log_dir.disk.open(&path, OpenMode::Existing) {
            file.forget_clean();
        }
        let is_lost = stored_id(&log_dir.disk, log.dir()).is_ok_and(|id| id != Some(topic.id));
        if is_lost && let Err(e) = log.write_aux_file(PARTITION_FILE, metadata_file(topic.id).into()) {
            tracing::warn!("{path} has no topic id and cannot be written: {e}; the next start tries again");
        }
    }

    /// Creates an empty log.
    pub(super) fn create_empty_log(
        &self,
        log_dir: &LogDir<E>,
        topic: &TopicImage,
        index: PartitionIndex,
        start: Offset,
    ) -> Result<Log<E::Disk>, Offline> {
        self.create_log(log_dir, topic, index, start).map_err(|e| Offline {
            is_uncreated: true,
            ..Offline::unopened(
                e.to_string(),
                Trouble::of(&e),
                Checkpointed { recovery_point: Offset(0), log_start: start },
            )
        })
    }

    /// Whether the partition directory `dir` belongs to `topic`. A directory without a valid topic id is
    /// assumed to.
    ///
    /// # Errors
    /// A disk read fails, or another topic uses the directory because the file system ignores case.
    fn is_own(&self, log_dir: &LogDir<E>, topic: &TopicImage, dir: &str) -> io::Result<bool> {
        let id = stored_id(&log_dir.disk, dir)?;
        let Some(id) = id.filter(|id| !is_id_of(*id, topic)) else { return Ok(true) };
        let Some(other) = self.published.latest().topic_by_id(id).map(|other| other.name.clone()) else {
            return Ok(false);
        };
        let why = format!(
            "the file system treats {dir} as a directory of topic {other}: delete one of the two topics and restart, \
             or use a case-sensitive file system"
        );
        Err(io::Error::new(io::ErrorKind::InvalidFilename, why))
    }

    fn create_log(
        &self,
        log_dir: &LogDir<E>,
        topic: &TopicImage,
        index: PartitionIndex,
        start: Offset,
    ) -> io::Result<Log<E::Disk>> {
        if !log_dir.disk.has_room(EMPTY_LOG_BYTES) {
            return Err(io::Error::new(
                io::ErrorKind::StorageFull,
                format!("the disk of {} is full", log_dir.label),
            ));
        }
        let dir = directory(topic.name.as_str(), index);
        if is_dir(&log_dir.disk, &dir)? && !log_dir.disk.list(&dir)?.is_empty() {
            self.is_own(log_dir, topic, &dir)?;
            self.move_aside(log_dir, topic.name.as_str(), index)?;
        }
        log_dir.flusher.shared.log_states.withdraw(&(topic.name.to_string(), index));
        let config = self.log_config(topic);
        let made =
            Log::create(log_dir.disk.clone(), &dir, config, start, self.env.wall()).and_then(|mut log| {
                log.write_aux_file(PARTITION_FILE, metadata_file(topic.id).into())?;
                Ok(log)
            });
        if made.is_err() {
            // Remove the incomplete directory, or the next attempt would move it aside as a stray.
            let _ = log_dir.disk.remove(&dir);
        }
        made
    }
}

/// Completes the sealed segments of a copied log from the journal. After a failure, recovery reports what is missing.
async fn complete_copy<E: Env>(
    dir: &LogDir<E>,
    (topic, index): (&TopicImage, PartitionIndex),
    entries: &[Entry],
) {
    let name = directory(topic.name.as_str(), index);
    let is_own = || stored_id(&dir.disk, &name).is_ok_and(|id| id.is_none_or(|id| is_id_of(id, topic)));
    if entries.is_empty() || !is_own() {
        return;
    }
    if let Err(e) = complete_sealed(&dir.disk, &name, entries).await
        && e.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!("{name} cannot be completed from the journal: {e}");
    }
}

fn report_offline<E: Env>(dir: &LogDir<E>, (topic, index): (&TopicImage, PartitionIndex), offline: &Offline) {
    let name = directory(topic.name.as_str(), index);
    if offline.trouble == Trouble::Damaged && has_replaced(dir, topic.name.as_str(), index, topic.id) {
        tracing::warn!("{name} was being rebuilt from its leader, and begins again: {}", offline.why);
    } else {
        tracing::error!(name: "open-replica", "{name} is offline: {}{}", offline.why, offline.remedy);
    }
}
