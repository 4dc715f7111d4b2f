//! Configures the directories' journals, and replays them into logs as those are opened.

use std::io;

use ottla_core::{
    controller::{Image, PartitionImage, TopicImage, records::Feature},
    env::{Env, disk::Trouble},
    log::{
        Log,
        journal::{Entry, Format, MARKER_FILE, PENDING_FILE, PENDING_LIST_FILE, Recovered},
        recovery::{Known, Report},
    },
    planted,
    types::{Offset, PartitionId, PartitionIndex},
};

use super::{Checkpoints, ReplicaManager, locating::Locations};
use crate::{
    common::StartError,
    storage::{
        log_dir::LogDir,
        partition::{Offline, storage_errors::Checkpointed},
    },
};

/// The advice to an operator about a log that ends before its entries begin.
const REMEDY: &str = ". If no other broker has the partition, stop this broker, remove ottla-journal.pending \
     and journal-pending-list, and start it: the records up to that end are kept";

/// The state of a log whose entries cannot be read or appended.
pub(super) fn replay_failed(e: &io::Error, known: Known) -> Offline {
    let checkpointed = Checkpointed { recovery_point: known.recovery_point, log_start: known.log_start };
    Offline::unopened(format!("replaying the journal failed: {e}"), Trouble::of(e), checkpointed)
}

impl<E: Env> ReplicaManager<E> {
    /// Applies the latest settings and format version to the journals and checkpoints.
    pub(super) fn configure_flushers(&self, image: &Image) {
        let settings = self.settings.latest().journal;
        let may_be_light = image.feature(Feature::VERSION) >= Feature::VERSION_LIGHT_CHECKPOINTS;
        for dir in &self.dirs {
            dir.flusher.journal.configure(settings, Format::Parity);
            dir.flusher.shared.log_states.set_enabled(may_be_light);
        }
    }

    /// Removes the entries of earlier replicas of these partitions, which a replay would append to the new
    /// ones. Returns whether they are gone.
    pub(super) async fn release_journal(
        &self,
        dir: &LogDir<E>,
        topic: &TopicImage,
        indexes: &[PartitionIndex],
    ) -> bool {
        planted!("journal/outlives-its-replica", return true;);
        let ids: Vec<_> =
            indexes.iter().map(|index| PartitionId { topic: topic.id, index: *index }).collect();
        ids.is_empty() || matches!(dir.unless_offline(dir.flusher.journal.release(&ids)).await, Some(Ok(())))
    }

    /// Reads the journal at startup.
    ///
    /// # Errors
    /// The journal cannot be read.
    pub(super) fn read_journal(
        &self,
        dir: &LogDir<E>,
        checkpoints: &Checkpoints,
    ) -> Result<Recovered, StartError> {
        let journal = checkpoints.read_journal(&dir.disk).map_err(|e| {
            let why = format!("{e}. If the error persists, remove the file: the latest acknowledged records may then be missing");
            StartError::disk("reading the journal", io::Error::new(e.kind(), why))
        })?;
        if !journal.is_empty() {
            dir.flusher.shared.buffer.space.free_inherited();
        }
        if let Some(why) = journal.gap_of_copy().filter(|_| !checkpoints.clean && !journal.has_hole()) {
            tracing::warn!(
                "{}: {why}, as in a copy of a running node: the latest records may be missing",
                dir.name
            );
        }
        if let blocks @ 1.. = journal.repaired() {
            tracing::warn!(
                "{}: {blocks} torn or damaged blocks of the journal were restored from parity",
                dir.name
            );
        }
        Ok(journal)
    }

    /// Marks replicas as suspect if the directory's journal has lost entries.
    ///
    /// # Errors
    /// Fails like [`ReplicaManager::distrust`].
    pub(super) async fn check_journal(
        &self,
        dir: &LogDir<E>,
        journal: &Recovered,
        image: &Image,
        locations: &Locations,
        checkpoints: &mut Checkpoints,
    ) -> Result<(), StartError> {
        let hole = journal.gap_of_copy().filter(|_| journal.has_hole() && !checkpoints.clean);
        if let Some(damage) = journal.damage().or(hole) {
            self.distrust(dir, damage, image, locations, checkpoints).await?;
        }
        if journal.lacks_pending() {
            self.distrust_pending(dir, image, checkpoints).await?;
        }
        Ok(())
    }

    /// Marks as suspect the replicas whose pending journal entries are missing.
    async fn distrust_pending(
        &self,
        dir: &LogDir<E>,
        image: &Image,
        checkpoints: &mut Checkpoints,
    ) -> Result<(), StartError> {
        let failed = |e| StartError::disk(&format!("checking {PENDING_LIST_FILE}"), e);
        let lost = dir.flusher.journal.lost_pending().map_err(failed)?;
        let known = lost.into_iter().filter_map(|id| Some((id, image.topic_by_id(id.topic)?)));
        let (suspects, sole): (Vec<_>, Vec<_>) =
            known.filter(|_| !checkpoints.clean).partition(|(id, topic)| {
                topic.partition(id.index).is_none_or(|partition| !self.is_sole_replica(partition))
            });
        let ids: Vec<_> = suspects.iter().chain(&sole).map(|(id, _)| *id).collect();
        dir.flusher.note_suspects(&ids).await.map_err(failed)?;
        checkpoints.suspects.extend(ids);
        let describe = |(id, topic): &(PartitionId, &TopicImage)| {
            format!(
                "{}: {PENDING_FILE} is missing, and had acknowledged records of {}-{}",
                dir.name, topic.name, id.index
            )
        };
        if let Some(why) = sole.first().map(describe) {
            return Err(StartError::Refused(format!(
                "{why}, which has no other replica. Put the file back, or remove {PENDING_LIST_FILE} to start without them"
            )));
        }
        suspects.iter().map(describe).for_each(|why| tracing::error!("{why}; that replica is suspect"));
        dir.flusher.journal.remove_pending_list().await.map_err(failed)
    }

    pub(super) fn is_sole_replica(&self, partition: &PartitionImage) -> bool {
        partition.replicas.len() - partition.adding.len() == 1 && !partition.adding.contains(&self.node.0)
    }

    /// Makes all replicas of a directory suspect, because its journal has this `damage` (JOURNAL-3).
    ///
    /// # Errors
    /// The disk fails, or one of the partitions has no other replica, so that an operator must accept the
    /// loss.
    async fn distrust(
        &self,
        dir: &LogDir<E>,
        damage: &str,
        image: &Image,
        locations: &Locations,
        checkpoints: &mut Checkpoints,
    ) -> Result<(), StartError> {
        planted!("journal/trusts-replicas-after-damage", return Ok(()););
        let (mut suspects, mut sole) = (Vec::new(), None);
        for topic in image.topics() {
            for (index, partition) in self.assigned_partitions(topic) {
                let id = PartitionId { topic: topic.id, index };
                if locations.is_in(id, dir.index) {
                    // A sole replica is recorded too, so that a start without the journal reports its loss.
                    suspects.push(id);
                    if self.is_sole_replica(partition) {
                        sole = Some((&topic.name, index));
                    }
                }
            }
        }
        let noted = dir.flusher.note_suspects(&suspects).await;
        noted.map_err(|e| StartError::disk(&format!("recording that {damage}"), e))?;
        if let Some((topic, index)) = sole {
            return Err(StartError::Refused(format!(
                "{name}: {damage}, and some partitions have no other replica, such as {topic}-{index}. To start without \
                 the lost records, run `ottla restore --journal-only --dir {name}`, and then remove ottla-journal.*, \
                 {MARKER_FILE} and {PENDING_LIST_FILE}",
                name = dir.name
            )));
        }
        tracing::error!(
            name: "journal-damaged",
            "{}: {damage}; its replicas are suspect, and catch up from other brokers", dir.name
        );
        checkpoints.suspects.extend(suspects);
        Ok(())
    }

    /// Replays entries into a log that was opened as `known`.
    ///
    /// # Errors
    /// The disk fails, or the log has lost records that precede its journal entries.
    pub(super) async fn replay(
        &self,
        log_dir: &LogDir<E>,
        partition: &PartitionImage,
        mut log: Log<E::Disk>,
        entries: &[Entry],
        known: Known,
        report: &mut Report,
    ) -> Result<Log<E::Disk>, Offline> {
        let before = log.log_end();
        let replayed = log.replay(entries, known.log_start, report, self.env.wall()).await;
        let checkpointed = Checkpointed { recovery_point: known.recovery_point, log_start: known.log_start };
        let misfit = replayed.map_err(|e| replay_failed(&e, known))?;
        let (dir, end) = (log.dir(), log.log_end());
        if before < end {
            tracing::info!("{dir}: restored the offsets from {before} to {end} from the journal");
        }
        // A replica that was reassigned away, and back while the broker was down, has nothing to lose: the
        // entries are those of its predecessor.
        let has_node = |nodes: &[i32]| nodes.contains(&self.node.0);
        let is_new = end == Offset(0)
            && has_node(&partition.adding)
            && !has_node(&partition.in_sync)
            && !has_node(&partition.eligible);
        // The journal of a copy may have been copied at another time than its segments.
        if let Some(next) = misfit.filter(|_| !log_dir.is_copy && !is_new) {
            let why = format!(
                "{dir} ends at offset {end}, but the journal shows that it had records at {next}: its file was \
                 damaged or truncated"
            );
            return Err(Offline { remedy: REMEDY, ..Offline::new(why, Trouble::Damaged, checkpointed) });
        }
        Ok(log)
    }
}
