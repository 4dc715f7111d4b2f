//! Changes of a tiered log's local start: local retention raises it, and a replica that lacks the remote
//! records restarts at their end. The flusher takes the steps in order.
//!
//! An empty replica may be the replacement for a lost disk. If it became the leader in that state, it would
//! truncate the manifest to its own log end. It therefore leads only after it has been compared with the
//! manifest, unless it is known to be complete.

use std::sync::Arc;

use ottla_core::{
    controller::PartitionImage,
    env::{Disk, Env},
    errors::ErrorCode,
    log::{SyncSet, leader_epochs::LeaderEpochs, local_start::LocalStart, upload::ProducersAt},
    types::{LeaderEpoch, NodeId, Offset, PartitionEpoch},
};

use super::{Inner, Partition, replication::Role};

/// The state that determines whether an empty replica may lead.
#[derive(Default)]
pub(super) struct EmptyReplica {
    /// The partition is new, or this replica has led it or caught up with a leader, and has been in sync
    /// since.
    pub(super) is_complete: bool,
    /// The partition epoch of the last metadata, and whether this replica was in sync there.
    seen: Option<(PartitionEpoch, bool)>,
    /// The leadership that waits for the manifest, with the topic's `min.insync.replicas`.
    pub(super) pending: Option<Box<(NodeId, PartitionImage, usize)>>,
    /// The log was restarted from the manifest in order to lead. No leader will send the markers of its open
    /// transactions.
    pub(super) lacks_markers: bool,
    /// Set if the log has records but the manifest has more. The log must catch up before this replica leads
    /// again.
    pub(super) is_behind: bool,
}

impl EmptyReplica {
    /// Applies new partition metadata. If this broker has skipped a partition epoch, the replica may have
    /// been out of sync meanwhile.
    pub(super) fn note_image(&mut self, me: NodeId, image: &PartitionImage) {
        let is_in_sync = image.in_sync.contains(&me.0);
        let is_next = self.seen.is_none_or(|(seen, _)| image.partition_epoch.0 <= seen.0 + 1);
        self.is_complete &= (is_in_sync || image.eligible.contains(&me.0)) && is_next;
        self.seen = Some((image.partition_epoch, is_in_sync));
    }

    /// Records that a follower has reached its leader's high watermark.
    pub(super) fn note_caught_up(&mut self) {
        self.is_complete |= self.seen.is_some_and(|(_, is_in_sync)| is_in_sync);
    }
}

/// The inputs for a [`LocalStart`]. The producer state has not been read yet.
pub(crate) struct NextLocalStart<D: Disk> {
    pub(crate) log_start: Offset,
    pub(crate) epochs: LeaderEpochs,
    pub(crate) producers: ProducersAt<D>,
}

impl<E: Env> Inner<E> {
    /// Whether this replica must be compared with the manifest before it leads.
    pub(super) fn awaits_manifest(&self) -> bool {
        let is_empty = self.log.as_ref().is_ok_and(|log| log.log_start() == log.log_end());
        let EmptyReplica { is_complete, is_behind, .. } = self.tiering.empty;
        self.tiering.is_uploaded && (is_behind || is_empty && !is_complete && !self.leads())
    }
}

impl<E: Env> Partition<E> {
    /// Records that the object store has no records that this log lacks, because the log is new or was
    /// complete at a clean shutdown.
    pub(crate) fn set_new(&self) {
        self.lock().tiering.empty.is_complete = true;
    }

    /// Whether the log is empty and is known to lack nothing.
    pub(crate) fn is_known_empty(&self) -> bool {
        let inner = self.lock();
        inner.tiering.is_uploaded
            && inner.tiering.empty.is_complete
            && inner.log.as_ref().is_ok_and(|log| log.log_start() == log.log_end())
    }

    /// Sets whether the log must catch up with the manifest before this replica next leads.
    pub(crate) fn set_behind_manifest(&self, is_behind: bool) {
        self.lock().tiering.empty.is_behind = is_behind;
    }

    /// Records that the log ends where the manifest does, so that the markers of its open transactions are
    /// lost.
    pub(crate) fn note_downloaded(&self) {
        let mut inner = self.lock();
        inner.tiering.empty.lacks_markers = matches!(inner.role, Role::Follower(None));
    }

    /// Returns the epoch in which this broker is to lead once the manifest has been read.
    pub(crate) fn pending_leadership(&self) -> Option<LeaderEpoch> {
        let inner = self.lock();
        (inner.tiering.empty.pending.is_some() && inner.log.is_ok()).then_some(inner.epoch)
    }

    /// Assumes the pending leadership of `epoch`, now that the log has caught up with the manifest.
    pub(crate) fn begin_pending_leadership(self: &Arc<Self>, epoch: LeaderEpoch) {
        let mut inner = self.lock();
        if inner.epoch != epoch {
            return;
        }
        inner.tiering.empty.is_complete = true;
        inner.tiering.empty.is_behind = false;
        // If a role change is in progress, leave it to assign the role.
        if !inner.suspensions.is_changing_role()
            && let Some(pending) = inner.tiering.empty.pending.take()
        {
            let (me, image, min_in_sync) = *pending;
            self.assume_role(&mut inner, me, &image, min_in_sync, None);
        }
    }

    /// Aborts the transactions that were open at the end of the manifest, when their replica begins to lead.
    pub(super) fn abort_unmarked(self: &Arc<Self>, inner: &mut Inner<E>) {
        if matches!(inner.role, Role::Follower(None)) {
            return;
        }
        let (epoch, lacks_markers) = (inner.epoch, std::mem::take(&mut inner.tiering.empty.lacks_markers));
        let must_abort = lacks_markers && inner.leads() && !inner.is_linked();
        let Ok(log) = &mut inner.log else { return };
        if !must_abort {
            return;
        }
        let aborted = log.abort_open(epoch, self.env.wall());
        if let Ok(count @ 1..) = inner.disk_result("making a segment", aborted) {
            let cause = format!(
                "{}-{}: aborting {count} transactions that are open at the end of its uploads. Other partitions may show them \
                 as committed",
                self.topic, self.index
            );
            tracing::error!(name: "records-lost", "{cause}");
            self.report_loss("transactions-aborted", &cause);
        }
        self.submit(inner);
    }

    /// Returns the effective offset for a truncation to `to`. Remote records cannot be truncated here, so a
    /// truncation into them empties the log, which is then rebuilt from the leader.
    pub(crate) fn truncation_target(&self, to: Offset) -> Offset {
        let inner = self.lock();
        inner.log.as_ref().ok().filter(|log| to < log.local_start()).map_or(to, |log| to.min(log.log_start()))
    }

    /// Whether the log has a file with its local start.
    pub(crate) fn has_local_start(&self) -> bool {
        self.lock().log.as_ref().is_ok_and(|log| log.has_local_start())
    }

    /// Prepares to advance the local start to `to`. Returns `None` if `to` is no longer valid or the change
    /// is not currently allowed.
    pub(crate) fn next_local_start(&self, to: Offset, generation: u64) -> Option<NextLocalStart<E::Disk>> {
        let inner = self.lock();
        let log = inner.log.as_ref().ok().filter(|log| log.generation() == generation)?;
        let is_allowed = inner.tiering.settings.is_enabled && inner.suspensions.may_change_start();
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
    pub(crate) fn open_next_local_start(&self) -> Result<<E::Disk as Disk>::File, ErrorCode> {
        let mut inner = self.lock();
        let file = inner.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?.open_next_local_start();
        inner.disk_result("writing the local start", file)
    }

    /// Renames the temporary local start file into place if `written` is `Ok`, and returns the directory to
    /// sync.
    ///
    /// # Errors
    /// The log is offline, the disk fails, or tiering has been switched off.
    pub(crate) fn rename_local_start(&self, written: std::io::Result<()>) -> Result<String, ErrorCode> {
        let mut inner = self.lock();
        if !inner.tiering.settings.is_enabled {
            return Err(ErrorCode::InvalidConfig);
        }
        let log = inner.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?;
        let renamed = written.and_then(|()| log.rename_local_start()).map(|()| log.dir().to_owned());
        inner.disk_result("writing the local start", renamed)
    }

    /// Adopts a local start that is durable. Returns whether the log is still online.
    pub(crate) fn advance_local_start(&self, start: &LocalStart) -> bool {
        let mut inner = self.lock();
        let Ok(log) = &mut inner.log else { return false };
        let (from, to) = (log.local_start(), start.offset + -1);
        log.advance_local_start(start);
        tracing::info!(
            target: "ottla::retention",
            "{}-{}: removing the local copy of offsets {from} to {to}: they are in the object store",
            self.topic,
            self.index
        );
        self.drop_remote_unless_tiered(&mut inner);
        true
    }

    /// Whether the log may restart at `start`, which must lie beyond its end.
    pub(crate) fn may_restart_from(&self, start: &LocalStart) -> bool {
        let inner = self.lock();
        let is_behind = inner.log.as_ref().is_ok_and(|log| !log.is_writing() && log.log_end() < start.offset);
        is_behind && inner.suspensions.may_change_start()
    }

    /// Restarts the log at a local start that is durable, and returns the files that must be synced. Recovery
    /// would do the same, so this cannot be refused. A role change waits for the end of the truncation.
    ///
    /// # Errors
    /// The log is offline, or the disk fails.
    pub(crate) fn restart_from(&self, start: &LocalStart) -> Result<SyncSet<E::Disk>, ErrorCode> {
        let mut inner = self.lock();
        let log = inner.log.as_mut().map_err(|_| ErrorCode::KafkaStorageError)?;
        let restarted = log.restart_from(start, self.env.wall());
        let set = inner.truncation_result(restarted)?;
        inner.high_watermark = start.offset;
        inner.tiering.empty.lacks_markers = matches!(inner.role, Role::Follower(None));
        self.drop_remote_unless_tiered(&mut inner);
        Ok(set)
    }

    /// Removes the file of a local start that the log no longer has, and returns the directory to sync.
    ///
    /// # Errors
    /// The log is offline, or the disk fails.
    pub(crate) fn remove_local_start(&self) -> Result<String, ErrorCode> {
        let mut inner = self.lock();
        let log = inner.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?;
        let removed = log.remove_local_start().map(|()| log.dir().to_owned());
        inner.unretriable_result("removing the local start", removed)
    }

    /// Advances the log start offset to the local start if the topic is not tiered. This depends only on the
    /// setting's current value, because this broker may have missed the change.
    pub(super) fn drop_remote_unless_tiered(&self, inner: &mut Inner<E>) {
        let Ok(log) = &mut inner.log else { return };
        let (from, to) = (log.log_start(), log.local_start());
        if from < to && !inner.tiering.settings.is_enabled {
            tracing::warn!(
                target: "ottla::retention",
                "{}-{}: removing offsets {from} to {}, which are only in the object store: remote.storage.enable is off",
                self.topic,
                self.index,
                to + -1
            );
            log.advance_start(to);
            inner.waiters.sessions.changed();
        }
    }
}
