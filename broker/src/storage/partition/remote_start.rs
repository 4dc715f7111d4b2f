//! Changes of a tiered log's local start: local retention raises it, and a replica that lacks the remote
//! records restarts at their end.

use ottla_core::{
    env::{Disk, Env},
    errors::ErrorCode,
    log::{SyncSet, leader_epochs::LeaderEpochs, local_start::LocalStart, upload::ProducersAt},
    types::Offset,
};

use super::{Partition, replication::Role, tiering::TierState};

/// The inputs for a [`LocalStart`]. The producer state has not been read yet.
pub(crate) struct NextLocalStart<D: Disk> {
    pub(crate) log_start: Offset,
    pub(crate) epochs: LeaderEpochs,
    pub(crate) producers: ProducersAt<D>,
}

/// The steps that change a local start. The flusher takes them in order.
pub(crate) struct LocalStartSteps<'a, E: Env> {
    partition: &'a Partition<E>,
}

impl<E: Env> Partition<E> {
    /// Returns the steps that change the local start.
    pub(crate) fn local_start_steps(&self) -> LocalStartSteps<'_, E> {
        LocalStartSteps { partition: self }
    }

    /// Whether the log has a file with its local start.
    pub(crate) fn has_local_start(&self) -> bool {
        self.lock().log.as_ref().is_ok_and(|log| log.has_local_start())
    }
}

impl<E: Env> LocalStartSteps<'_, E> {
    /// Prepares to advance the local start to `to`. Returns `None` if `to` is no longer valid or the change
    /// is not currently allowed.
    pub(crate) fn next(&self, to: Offset, generation: u64) -> Option<NextLocalStart<E::Disk>> {
        let inner = self.partition.lock();
        let log = inner.log.as_ref().ok().filter(|log| log.generation() == generation)?;
        let is_allowed = inner.tiering.is_enabled() && inner.suspensions.may_change_start();
        let is_within = log.local_start() < to && to <= log.recovery_point().min(inner.high_watermark);
        (is_allowed && is_within).then(|| NextLocalStart {
            log_start: log.log_start(),
            epochs: log.epochs().clone(),
            producers: log.producers_at(to),
        })
    }

    /// Creates the temporary file for a new local start. Like the renaming, this happens under the lock,
    /// because the directory of a log that is offline may belong to a later topic.
    ///
    /// # Errors
    /// The log is offline, or the disk fails.
    pub(crate) fn open_file(&self) -> Result<<E::Disk as Disk>::File, ErrorCode> {
        let mut inner = self.partition.lock();
        let file = inner.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?.open_next_local_start();
        inner.disk_result("writing the local start", file)
    }

    /// Renames the temporary local start file into place if `written` is `Ok`, and returns the directory to
    /// sync.
    ///
    /// # Errors
    /// The log is offline, the disk fails, or tiering has been switched off.
    pub(crate) fn rename_file(&self, written: std::io::Result<()>) -> Result<String, ErrorCode> {
        let mut inner = self.partition.lock();
        if !inner.tiering.is_enabled() {
            return Err(ErrorCode::InvalidConfig);
        }
        let log = inner.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?;
        let renamed = written.and_then(|()| log.rename_local_start()).map(|()| log.dir().to_owned());
        inner.disk_result("writing the local start", renamed)
    }

    /// Adopts a local start that is durable. Returns whether the log is still online.
    pub(crate) fn advance(&self, start: &LocalStart) -> bool {
        let mut inner = self.partition.lock();
        let Ok(log) = &mut inner.log else { return false };
        let (from, to) = (log.local_start(), start.offset + -1);
        log.advance_local_start(start);
        tracing::info!(
            target: "ottla::retention",
            "{}-{}: removing the local copy of offsets {from} to {to}: they are in the object store",
            self.partition.topic,
            self.partition.index
        );
        self.partition.drop_remote_unless_tiered(&mut inner);
        true
    }

    /// Whether the log start may be lowered to that of `start`. The log must be as it was in `seen`.
    pub(crate) fn may_lower(&self, start: &LocalStart, seen: &TierState) -> bool {
        let is_same = |now: TierState| {
            (now.generation, now.epoch, now.log_start, now.leader_start)
                == (seen.generation, seen.epoch, seen.log_start, seen.leader_start)
                && (now.local_start..=now.high_watermark).contains(&start.offset)
        };
        self.partition.tier_state().is_some_and(is_same) && {
            let inner = self.partition.lock();
            inner.suspensions.may_change_start()
        }
    }

    /// Adopts a durable local start, and also its lower log start unless records have been deleted since
    /// `seen`.
    pub(crate) fn lower_log_start(&self, start: &LocalStart, seen: &TierState) -> bool {
        let mut inner = self.partition.lock();
        let Ok(log) = &mut inner.log else { return false };
        let is_same = log.log_start() == seen.log_start;
        if is_same {
            log.lower_log_start(start)
        } else {
            log.advance_local_start(start)
        }
        inner.waiters.sessions.changed();
        self.partition.drop_remote_unless_tiered(&mut inner);
        is_same
    }

    /// Whether the log may restart at `start`, which must lie beyond its end.
    pub(crate) fn may_restart_from(&self, start: &LocalStart) -> bool {
        let inner = self.partition.lock();
        let is_behind = inner.log.as_ref().is_ok_and(|log| !log.is_writing() && log.log_end() < start.offset);
        is_behind && inner.suspensions.may_change_start()
    }

    /// Restarts the log at a local start that is durable, and returns the files that must be synced. Recovery
    /// would do the same, so this cannot be refused. A role change waits for the end of the truncation.
    ///
    /// # Errors
    /// The log is offline, or the disk fails.
    pub(crate) fn restart_from(&self, start: &LocalStart) -> Result<SyncSet<E::Disk>, ErrorCode> {
        let mut inner = self.partition.lock();
        let log = inner.log.as_mut().map_err(|_| ErrorCode::KafkaStorageError)?;
        let restarted = log.restart_from(start, self.partition.env.wall());
        let set = inner.truncation_result(restarted)?;
        inner.high_watermark = start.offset;
        let is_leaderless = matches!(inner.role, Role::Follower(None));
        inner.completeness.note_restarted(is_leaderless);
        self.partition.drop_remote_unless_tiered(&mut inner);
        Ok(set)
    }

    /// Removes the file of a local start that the log no longer has, and returns the directory to sync.
    ///
    /// # Errors
    /// The log is offline, or the disk fails.
    pub(crate) fn remove_file(&self) -> Result<String, ErrorCode> {
        let mut inner = self.partition.lock();
        let log = inner.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?;
        let removed = log.remove_local_start().map(|()| log.dir().to_owned());
        inner.unretriable_result("removing the local start", removed)
    }
}
