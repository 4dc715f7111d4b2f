//! Moves replicas between the log directories of this broker.
//!
//! A move copies the log's files while it is in use, until little is left. Then it stops appends and switches
//! over:
//!
//! 1. The log is checkpointed, leaves the journal, and goes offline.
//! 2. The rest is copied and synced, and the target's checkpoints get the log's lines.
//! 3. The copy gets the log's name, and is opened.
//! 4. The placement names the target (DIRS-2). A crash before this leaves the replica where it was.
//! 5. A new [`Partition`] serves from the copy, and the old files are deleted.

use std::{io, sync::Arc, time::Duration};

use ottla_core::{
    controller::{Image, TopicImage},
    env::{
        Disk, Env,
        disk::{Trouble, is_dir},
    },
    errors::ErrorCode,
    log::{Log, checkpoint, layout::Layout, recovery::Known},
    planted,
    types::{Offset, PartitionId, PartitionIndex, Uuid},
};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{
    ReplicaManager,
    copy::{LogCopy, Pace},
    directory,
    leftovers::{DELETED, FUTURE, leftover_name},
};
use crate::storage::{
    log_dir::{Health, LogDir, went_offline},
    partition::Partition,
    placement::{Move, PLACEMENT_FILE, ReplicaLocation},
};

/// The switch begins after a pass that has copied less than this.
const LAST_PASS_BYTES: u64 = 2 << 20;
/// The interval at which a throttled copy checks whether its rate has changed.
const THROTTLE_STEP: Duration = Duration::from_millis(250);

/// The moves of a broker. They run one at a time.
#[derive(Default)]
pub(crate) struct Moves {
    /// Notified when a move is requested.
    pub(crate) requested: Notify,
    /// The running move's partition, with the segment bytes and the end offset of its copy.
    progress: Mutex<Option<(PartitionId, (u64, Offset))>>,
}

/// A move that has begun. Dropping it removes the copy, unless that has taken over.
pub(crate) struct Moving<'a, E: Env> {
    replicas: &'a Arc<ReplicaManager<E>>,
    partition: Arc<Partition<E>>,
    copy: LogCopy<E>,
    /// The log's generation when the copy began.
    generation: u64,
    /// The name of the copy to remove on drop, or `None` once the copy must be retained.
    leftover: Option<String>,
}

/// Returns the error for a move that should be retried.
fn interrupted(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::Interrupted, why)
}

/// The lines of a log in the checkpoint files.
fn lines(offsets: [Offset; 4]) -> [(&'static str, Offset); 4] {
    let [recovery_point, start, high_watermark, compacted] = offsets;
    [
        (checkpoint::RECOVERY_POINT_FILE, recovery_point),
        (checkpoint::LOG_START_FILE, start),
        (checkpoint::HIGH_WATERMARK_FILE, high_watermark),
        (checkpoint::COMPACTED_FILE, compacted),
    ]
}

impl<E: Env> ReplicaManager<E> {
    /// Requests a move of a replica to the directory at `path`, cancelling any other move of that replica.
    /// The caller must serialize changes to the replicas, and then [save](ReplicaManager::save_placement) the
    /// placement.
    ///
    /// # Errors
    /// Returns the same error code as Kafka. After `ReplicaNotAvailable`, the replica is created at `path` if
    /// it is later assigned to this broker.
    pub(crate) fn request_move(
        &self,
        topic: &str,
        index: PartitionIndex,
        path: &str,
    ) -> Result<(), ErrorCode> {
        let Some(to) = self.dirs.iter().find(|dir| dir.is_at(path) && dir.takes_replicas) else {
            let is_unusable = self.unusable.iter().any(|dir| dir.name == path);
            return Err(if is_unusable { ErrorCode::KafkaStorageError } else { ErrorCode::LogDirNotFound });
        };
        let found = self.find(topic, index);
        if found.as_ref().is_none_or(|partition| !to.holds(partition)) {
            self.check_target(to)?;
        }
        let Some(partition) = found else {
            let image = self.image();
            let known = image.topic(topic).filter(|known| known.partition(index).is_some());
            let id = PartitionId { topic: known.ok_or(ErrorCode::UnknownTopicOrPartition)?.id, index };
            let mut preferred = self.placer.preferred.lock();
            preferred.retain(|id, _| image.topic_by_id(id.topic).is_some());
            preferred.insert(id, to.index);
            // A reassignment to this broker may be in progress. The client retries.
            return Err(ErrorCode::ReplicaNotAvailable);
        };
        let is_readable = !partition.is_offline();
        let from = self.dir_of(&partition).filter(|_| is_readable).ok_or(ErrorCode::KafkaStorageError)?;
        let moves = (from.index != to.index).then_some(Move::To(to.id));
        self.placer.placement().set(partition.id(), ReplicaLocation { dir: from.id, moves });
        self.moves.requested.notify_one();
        Ok(())
    }

    fn check_target(&self, to: &LogDir<E>) -> Result<(), ErrorCode> {
        if self.is_cordoned(to) {
            Err(ErrorCode::InvalidReplicaAssignment)
        } else if matches!(to.health(), Health::Failed(_)) {
            Err(ErrorCode::KafkaStorageError)
        } else {
            Ok(())
        }
    }

    /// The replicas that are to move, each with the id of its target.
    pub(crate) fn pending_moves(&self) -> Vec<(Arc<Partition<E>>, Uuid)> {
        let pending = |(id, place): (PartitionId, ReplicaLocation)| match place.moves? {
            Move::To(to) => Some((self.find_by_id(id.topic, id.index)?, to)),
            Move::From(_) => None,
        };
        self.placer.placement().places().filter_map(pending).collect()
    }

    /// The replicas that are on their way to `dir`. A move is committed before the replica serves from its
    /// target, so this includes those that are between these two steps.
    pub(crate) fn incoming(&self, dir: &LogDir<E>) -> Vec<Arc<Partition<E>>> {
        let incoming = |(id, place): (PartitionId, ReplicaLocation)| {
            let target = match place.moves? {
                Move::To(to) => to,
                Move::From(_) => place.dir,
            };
            (target == dir.id).then(|| self.find_by_id(id.topic, id.index))?.filter(|found| !dir.holds(found))
        };
        self.placer.placement().places().filter_map(incoming).collect()
    }

    /// The segment bytes and the end offset of a replica's copy.
    pub(crate) fn move_progress(&self, partition: PartitionId) -> (u64, Offset) {
        let progress = *self.moves.progress.lock();
        progress.filter(|(id, _)| *id == partition).map_or((0, Offset(0)), |(_, copied)| copied)
    }

    fn is_to_move(&self, partition: &Arc<Partition<E>>, to: Uuid) -> bool {
        let is_current =
            self.find_by_id(partition.topic_id, partition.index).is_some_and(|p| Arc::ptr_eq(&p, partition));
        is_current && self.placer.placement().of(partition.id()).moves == Some(Move::To(to))
    }

    /// Cancels a move. The caller must serialize changes to the replicas.
    pub(crate) async fn cancel_move(&self, partition: &Partition<E>, to: Uuid) {
        let place = self.placer.placement().of(partition.id());
        if place.moves == Some(Move::To(to)) {
            self.placer.placement().set(partition.id(), ReplicaLocation::at(place.dir));
            // If this fails, the next start tries the move once more.
            let _ = self.save_placement(|_| false).await;
        }
    }

    /// Begins a move.
    ///
    /// # Errors
    /// [`io::ErrorKind::Interrupted`], here and in the later steps, means that another attempt may succeed.
    pub(crate) fn begin_move(
        self: &Arc<Self>,
        partition: Arc<Partition<E>>,
        to: Uuid,
    ) -> io::Result<Moving<'_, E>> {
        let to = self.dir_by_id(to).filter(|to| to.takes_replicas && self.check_target(to).is_ok());
        let to = to.ok_or_else(|| io::Error::other("its target is cordoned, offline or missing"))?;
        let (from, layout) =
            self.dir_of(&partition).zip(partition.move_source().layout()).ok_or_else(went_offline)?;
        let (topic, index) = (partition.topic.as_str(), partition.index);
        let future = leftover_name(topic, index, Uuid::from_random(|| self.env.random_u64()), FUTURE);
        let copy = LogCopy::new(from.clone(), to.clone(), directory(topic, index), future.clone());
        partition.move_source().set_moving(true);
        Ok(Moving { replicas: self, partition, copy, generation: layout.generation, leftover: Some(future) })
    }
}

/// Throttles a copy, and ends it when its move is no longer wanted.
struct Throttled<'a, E: Env> {
    replicas: &'a ReplicaManager<E>,
    partition: &'a Arc<Partition<E>>,
    to: Uuid,
}

impl<E: Env> Pace for Throttled<'_, E> {
    async fn step(&self, mut bytes: u64, copied: (u64, Offset)) -> io::Result<()> {
        let Throttled { replicas, partition, to } = *self;
        *replicas.moves.progress.lock() = Some((partition.id(), copied));
        replicas.env.race("a replica is partly copied").await;
        for dir in replicas.dirs.iter().filter(|dir| dir.id == to || dir.holds(partition)) {
            dir.flusher.shared.foreground.give_way().await;
        }
        loop {
            if !replicas.is_to_move(partition, to) {
                return Err(interrupted("it was cancelled, or the replica was replaced"));
            }
            let Some(rate) = replicas.settings.latest().disks.move_bytes_per_s.filter(|_| 0 < bytes) else {
                return Ok(());
            };
            let paid = bytes.min((rate as f64 * THROTTLE_STEP.as_secs_f64()).ceil() as u64);
            let pause = Duration::try_from_secs_f64(paid as f64 / rate as f64).unwrap_or(THROTTLE_STEP);
            replicas.env.sleep(pause).await;
            bytes -= paid;
        }
    }
}

/// The pace of the last pass, during which the partition is offline.
struct Unthrottled;

impl Pace for Unthrottled {
    async fn step(&self, _: u64, _: (u64, Offset)) -> io::Result<()> {
        Ok(())
    }
}

impl<E: Env> Moving<'_, E> {
    /// Copies until little is left.
    ///
    /// # Errors
    /// See [`ReplicaManager::begin_move`].
    pub(crate) async fn catch_up(&mut self) -> io::Result<()> {
        let pace = Throttled { replicas: self.replicas, partition: &self.partition, to: self.copy.to.id };
        loop {
            let layout = self.check(self.partition.move_source().layout())?;
            let copied = self.copy.pass(&layout, false, &pace).await;
            // A truncation or a deletion makes reads fail.
            self.check(self.partition.move_source().layout())?;
            if copied? < LAST_PASS_BYTES {
                return Ok(());
            }
        }
    }

    /// Checks that the files that were copied so far are still those of the log.
    fn check(&self, layout: Option<Layout>) -> io::Result<Layout> {
        let is_wanted = self.replicas.is_to_move(&self.partition, self.copy.to.id);
        let layout = layout.filter(|layout| is_wanted && layout.generation == self.generation);
        layout.ok_or_else(|| interrupted("the replica has changed"))
    }

    /// Switches over, and returns the partition that serves from the target. The caller must serialize
    /// changes to the replicas.
    ///
    /// # Errors
    /// See [`ReplicaManager::begin_move`]. The replica is then reopened where it was.
    pub(crate) async fn switch(&mut self, image: &Arc<Image>) -> io::Result<Arc<Partition<E>>> {
        let (replicas, old) = (self.replicas, self.partition.clone());
        let (from, to, key) =
            (self.copy.from.clone(), self.copy.to.clone(), (old.topic.to_string(), old.index));
        self.check(old.move_source().layout())?;
        let topic = image.topic_by_id(old.topic_id).ok_or_else(|| interrupted("the topic is deleted"))?;
        if !from.responds().await || !to.responds().await {
            return Err(went_offline());
        }
        let prepared = async {
            let layout = from.unless_offline(self.prepare(topic)).await.ok_or_else(went_offline)??;
            // Another thread opens the copy, which must not be removed meanwhile.
            let log = self.open_copy(image, &layout).await?;
            if from.is_online() { Ok(log) } else { Err(went_offline()) }
        };
        let prepared = to.unless_offline(Box::pin(prepared)).await;
        let log = prepared.unwrap_or_else(|| Err(went_offline())).inspect_err(|_| {
            to.flusher.set_incoming_entries(&key, lines([Offset(0); 4]));
            old.move_source().detach();
            replicas.node_wide().alerts.needs_repair.notify_one();
        })?;
        self.leftover = None;
        let before = replicas.placer.placement().of(old.id());
        replicas
            .placer
            .placement()
            .set(old.id(), ReplicaLocation { dir: to.id, moves: Some(Move::From(from.id)) });
        if let Err(e) = replicas.save_placement(|_| false).await {
            // After a restart the placement may name either directory, so leave both copies unchanged.
            replicas.placer.placement().set(old.id(), before);
            let why = format!("writing {PLACEMENT_FILE} failed: {e}");
            old.fail_with_dir(&why, false);
            return Err(io::Error::other(format!(
                "{why}. The replica is offline until this broker restarts"
            )));
        }
        let new = replicas.partition(Some(&to), (topic, old.index), Ok(log), old.last_high_watermark());
        replicas.insert(topic, vec![new.clone()]);
        to.flusher.set_incoming_entries(&key, lines([Offset(0); 4]));
        replicas.take_role(image, topic, old.index, old.as_leader().proposal()).await;
        replicas.discard(&old, "it has moved to another log directory");
        tracing::info!("{} has moved from {} to {}", self.copy.name, from.name, to.name);
        Ok(new)
    }

    /// Completes the copy under its final name, and returns its expected layout.
    async fn prepare(&mut self, topic: &TopicImage) -> io::Result<Layout> {
        let (replicas, old, to) = (self.replicas, self.partition.clone(), self.copy.to.clone());
        old.move_source().stop_appends().await;
        let (flusher, partition) = (self.copy.from.flusher.clone(), old.clone());
        let checkpointed = self.copy.from.call(async move {
            let id = partition.id();
            flusher.checkpoint_some(&[partition]).await && flusher.journal.release(&[id]).await.is_ok()
        });
        let is_checkpointed = checkpointed.await == Some(true);
        let layout = self.check(old.move_source().detach())?;
        if !is_checkpointed || layout.recovery_point != layout.end {
            return Err(interrupted("the log cannot be checkpointed"));
        }
        self.copy.pass(&layout, true, &Unthrottled).await?;

        let key = (old.topic.to_string(), old.index);
        let offsets =
            [layout.end, layout.start, old.last_high_watermark().min(layout.end), layout.compacted_to];
        planted!("dirs/moves-without-checkpoint": offsets = [Offset(0); 4]);
        to.checkpointed.lock().insert(key.clone());
        to.flusher.set_incoming_entries(&key, lines(offsets));
        if !replicas.release_journal(&to, topic, &[old.index]).await || !to.rewrite_checkpoints().await {
            let failed = io::Error::other("the checkpoints of its target cannot be written");
            return Err(if to.is_online() { failed } else { went_offline() });
        }

        if is_dir(&to.disk, &self.copy.name)? {
            replicas.move_aside(&to, topic.name.as_str(), old.index)?;
        }
        to.disk.rename(&self.copy.future, &self.copy.name)?;
        self.leftover = Some(self.copy.name.clone());
        to.flusher.sync_or_fail(&[], &[""]).await?;
        Ok(layout)
    }

    async fn open_copy(&self, image: &Arc<Image>, layout: &Layout) -> io::Result<Log<E::Disk>> {
        let Moving { replicas, partition, copy, .. } = self;
        let known = Known { recovery_point: layout.end, log_start: layout.start, ..Known::default() };
        let mut logs = [replicas
            .open_in_background(&copy.to, image, partition.id(), known, false)
            .await
            .map(|(log, _)| log)];
        replicas.sync_opened(&copy.to, logs.iter_mut().collect()).await;
        match logs {
            [Ok(mut log)] if log.log_end() == layout.end => {
                log.compacted(layout.compacted_to);
                Ok(log)
            }
            [Ok(log)] => {
                Err(io::Error::other(format!("its copy ends at {}, not at {}", log.log_end(), layout.end)))
            }
            [Err(offline)] if offline.trouble == Trouble::Exhausted => Err(interrupted(&offline.why)),
            [Err(offline)] => Err(io::Error::other(format!("its copy cannot be opened: {}", offline.why))),
        }
    }
}

impl<E: Env> Drop for Moving<'_, E> {
    fn drop(&mut self) {
        let Moving { replicas, partition, copy, leftover, .. } = self;
        partition.move_source().set_moving(false);
        *replicas.moves.progress.lock() = None;
        let leftover = match leftover.take() {
            // Rename the copy first, because a new replica could take this name before the removal. If
            // renaming fails, the next startup does it.
            Some(name) if name == copy.name => {
                let (topic, index, id) = (partition.topic.as_str(), partition.index, partition.topic_id);
                copy.to
                    .is_online()
                    .then(|| replicas.rename_unused(&copy.to, topic, index, id, DELETED).ok())
                    .flatten()
            }
            leftover => leftover,
        };
        if let Some(name) = leftover {
            replicas.remove_later(&copy.to, vec![name], 0);
        }
    }
}
