//! The partition's side of tiered storage: which records may be uploaded, and which local retention may
//! delete. This module does not access the object store. `remote` compares these offsets with its manifests.

use std::{io, sync::Arc};

use ottla_core::log::local_start::LocalStart;
use ottla_core::{
    config::TopicTiering,
    env::Env,
    errors::ErrorCode,
    log::{
        aborted::Aborted,
        leader_epochs::LeaderEpochs,
        retention::Reason,
        retention_clock::RetentionTime,
        upload::{ProducersAt, UploadRange},
    },
    types::{LeaderEpoch, Mono, NodeId, Offset},
};

use super::{Inner, Partition, remote_start::EmptyReplica, replication::Role};

/// A partition's state for tiered storage.
#[derive(Default)]
pub(super) struct Tiering {
    pub(super) settings: TopicTiering,
    /// The offset that awaits upload, and its arrival time. The time is cached because the samples in
    /// `Arrivals` become coarser with age, which would postpone the upload.
    waiting: Option<(Offset, Mono)>,
    pub(super) empty: EmptyReplica,
    /// The topic has been tiered since the log was opened.
    was_enabled: bool,
    /// The topic is tiered or backed up.
    pub(super) is_uploaded: bool,
    /// While this leader epoch lasts, records from this offset on are neither compacted nor removed from the
    /// disk.
    hold: Option<(LeaderEpoch, Offset)>,
    /// Records below this offset are uploaded without the usual delay.
    flush_to: Offset,
    /// The log start offset that this follower last received from a leader.
    pub(super) leader_start: Option<Offset>,
}

/// A consistent snapshot of a replica's offsets.
#[derive(Clone, Debug)]
pub(crate) struct TierState {
    pub(crate) leads: bool,
    pub(crate) epoch: LeaderEpoch,
    /// Increases with every truncation, after which `epochs` no longer describe the log.
    pub(crate) generation: u64,
    pub(crate) log_start: Offset,
    pub(crate) local_start: Offset,
    /// The records below this offset are in closed segments.
    pub(crate) active_base: Offset,
    pub(crate) log_end: Offset,
    pub(crate) last_stable: Offset,
    pub(crate) high_watermark: Offset,
    /// The first offset in the segments, which may be below the log start.
    pub(crate) disk_start: Offset,
    pub(crate) flush_to: Offset,
    pub(crate) leader_start: Option<Offset>,
    pub(crate) local_bytes: u64,
    pub(crate) epochs: LeaderEpochs,
}

impl<E: Env> Inner<E> {
    fn leads_in(&self, epoch: LeaderEpoch) -> bool {
        self.epoch == epoch && self.leads() && !self.suspensions.is_changing_role()
    }

    /// The first offset that must remain unchanged until it is uploaded.
    pub(super) fn held_from(&self) -> Offset {
        let hold = self.tiering.hold.filter(|(epoch, _)| *epoch == self.epoch && self.tiering.is_uploaded);
        hold.map_or(Offset(i64::MAX), |(_, from)| from)
    }
}

impl<E: Env> Partition<E> {
    /// Applies the topic's tiering settings, and returns whether tiering has just been enabled.
    pub(crate) fn set_tiering(&self, settings: TopicTiering, is_uploaded: bool) -> bool {
        let mut inner = self.lock();
        inner.tiering.is_uploaded = is_uploaded;
        let before = std::mem::replace(&mut inner.tiering.settings, settings);
        inner.tiering.was_enabled |= settings.is_enabled;
        self.drop_remote_unless_tiered(&mut inner);
        settings.is_enabled && !before.is_enabled
    }

    /// After tiering was disabled, advances the leader's log start offset to that of an in-sync follower with
    /// fewer local records. The records in between would otherwise disappear silently at the next election.
    pub(super) fn adopt_follower_start(&self, inner: &mut Inner<E>, follower: NodeId, start: Offset) {
        let Tiering { settings, was_enabled, .. } = inner.tiering;
        let is_switched_off = !settings.is_enabled && (was_enabled || settings.deletes_on_disable);
        let to = start.min(inner.high_watermark);
        if let (true, Role::Leader(leader), Ok(log)) = (is_switched_off, &inner.role, &mut inner.log)
            && log.log_start() < to
            && leader.in_sync().contains(&follower.0)
        {
            tracing::warn!(
                target: "ottla::retention",
                "{}-{}: removing offsets {} to {}: tiering is off, and the in-sync replica on broker {follower} does not have them",
                self.topic,
                self.index,
                log.log_start(),
                to + -1
            );
            log.advance_start(to);
            inner.waiters.sessions.changed();
        }
    }

    /// The topic's tiering settings.
    pub(crate) fn tiering(&self) -> TopicTiering {
        self.lock().tiering.settings
    }

    /// Whether the topic has `remote.storage.enable`.
    pub(crate) fn is_tiered(&self) -> bool {
        self.lock().tiering.settings.is_enabled
    }

    /// Whether the topic is tiered or backed up.
    pub(crate) fn is_uploaded(&self) -> bool {
        self.lock().tiering.is_uploaded
    }

    /// Limits compaction and segment deletion to the records below an offset, for at most one leader epoch.
    pub(crate) fn hold_for_upload(&self, hold: Option<(LeaderEpoch, Offset)>) {
        self.lock().tiering.hold = hold;
    }

    /// Requests an upload of the committed records without the usual delay, and returns their end offset.
    pub(crate) fn request_upload(&self) -> Offset {
        let mut inner = self.lock();
        inner.tiering.flush_to = inner.high_watermark;
        inner.high_watermark
    }

    /// The first offset that can be read from this broker's disk, or 0 while the log is offline.
    pub(crate) fn local_start(&self) -> Offset {
        self.lock().log.as_ref().map_or(Offset(0), |log| log.local_start())
    }

    /// Returns the replica's offsets, or `None` while its log is offline.
    pub(crate) fn tier_state(&self) -> Option<TierState> {
        let inner = self.lock();
        let log = inner.log.as_ref().ok()?;
        Some(TierState {
            leads: inner.leads(),
            epoch: inner.epoch,
            generation: log.generation(),
            log_start: log.log_start(),
            local_start: log.local_start(),
            active_base: log.active_base(),
            log_end: log.log_end(),
            last_stable: log.last_stable(inner.high_watermark),
            local_bytes: log.size_bytes(),
            high_watermark: inner.high_watermark,
            disk_start: log.disk_start(),
            flush_to: inner.tiering.flush_to,
            leader_start: inner
                .tiering
                .leader_start
                .filter(|start| !inner.leads() && *start < log.log_start()),
            epochs: log.epochs().clone(),
        })
    }

    /// Returns the aborted transactions that overlap `from..to` and whose markers are on this broker's disk.
    pub(crate) fn aborted_between(&self, from: Offset, to: Offset) -> Vec<Aborted> {
        self.lock().log.as_ref().map_or(Vec::new(), |log| log.aborted_between(from, to))
    }

    /// Returns the part of `offsets` that lies in the range's first segment, once that segment is closed,
    /// durable and committed.
    ///
    /// # Errors
    /// This broker does not lead in `epoch`, a disk read fails, or the first record has been deleted
    /// (`OffsetOutOfRange`) or is only in the object store (`OffsetMovedToTieredStorage`).
    pub(crate) fn next_upload(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        offsets: std::ops::Range<Offset>,
    ) -> Result<Option<UploadRange<E::Disk>>, ErrorCode> {
        let from = offsets.start;
        let mut inner = self.lock();
        let positions = inner.positions()?;
        if !inner.leads_in(epoch) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let log = inner.log.as_ref().expect("it has positions");
        if from < log.disk_start() {
            return Err(if from < positions.log_start {
                ErrorCode::OffsetOutOfRange
            } else {
                ErrorCode::OffsetMovedToTieredStorage
            });
        }
        if log.closed_end(from).is_some_and(|end| log.durable_end() < end || log.has_buffered_below(end)) {
            // A topic that relies on the page cache would not sync the segment before the next checkpoint.
            self.marks.request_sync(self);
        }
        let range = log.upload_part(offsets, positions.high_watermark);
        range.map_err(|e| inner.cannot_read(from, &e))
    }

    /// Returns the files from which the producer state at `offset` can be rebuilt, or `None` while the log is
    /// offline.
    pub(crate) fn producers_at(&self, offset: Offset) -> Option<ProducersAt<E::Disk>> {
        self.lock().log.as_ref().ok().map(|log| log.producers_at(offset))
    }

    /// Whether this broker still leads in `epoch`, and the records read from `range` still match the log.
    pub(crate) fn is_upload_current(&self, epoch: LeaderEpoch, range: &UploadRange<E::Disk>) -> bool {
        let inner = self.lock();
        inner.leads_in(epoch)
            && inner
                .log
                .as_ref()
                .is_ok_and(|log| log.generation() == range.generation && log.disk_start() < range.end)
    }

    /// Handles a failure of [`UploadRange::next_batches`] like that of any other read, unless the records are
    /// gone anyway.
    pub(crate) fn upload_read_failed(&self, range: &UploadRange<E::Disk>, e: &io::Error) {
        if self.local_start() < range.end {
            self.scrub_failed(range.reader(), e);
        }
    }

    /// Returns when the record at `offset` arrived, if there is one. Older records count from the opening of
    /// the log.
    pub(crate) fn waiting_since(&self, offset: Offset) -> Option<Mono> {
        let mut inner = self.lock();
        let sampled = inner.arrivals.of(offset);
        let known = inner.tiering.waiting.filter(|(known, _)| *known == offset).map(|(_, since)| since);
        let since = sampled.map(|sampled| known.unwrap_or(sampled));
        inner.tiering.waiting = since.map(|since| (offset, since));
        since
    }

    /// Whether the log start may be lowered to that of `start`. The log must be as it was in `seen`.
    pub(crate) fn may_lower_start(&self, start: &LocalStart, seen: &TierState) -> bool {
        let is_same = |now: TierState| {
            (now.generation, now.epoch, now.log_start, now.leader_start)
                == (seen.generation, seen.epoch, seen.log_start, seen.leader_start)
                && (now.local_start..=now.high_watermark).contains(&start.offset)
        };
        self.tier_state().is_some_and(is_same) && {
            let inner = self.lock();
            inner.suspensions.may_change_start()
        }
    }

    /// Adopts a durable local start, and also its lower log start unless records have been deleted since
    /// `seen`.
    pub(crate) fn lower_log_start(&self, start: &LocalStart, seen: &TierState) -> bool {
        let mut inner = self.lock();
        let Ok(log) = &mut inner.log else { return false };
        let is_same = log.log_start() == seen.log_start;
        if is_same {
            log.lower_log_start(start)
        } else {
            log.advance_local_start(start)
        }
        inner.waiters.sessions.changed();
        self.drop_remote_unless_tiered(&mut inner);
        is_same
    }

    /// Closes the active segment if it has the record at `from`, as the leader of `epoch`.
    pub(crate) fn roll_for_upload(&self, epoch: LeaderEpoch, from: Offset) {
        let mut inner = self.lock();
        let may_roll = inner.leads_in(epoch) && inner.suspensions.may_append();
        let Ok(log) = &mut inner.log else { return };
        if may_roll && (log.active_base()..log.log_end()).contains(&from) {
            let rolled = log.roll_now(self.env.wall());
            log.close_idle();
            // The error is logged, and the caller tries again unless the log has gone offline.
            let _ = inner.disk_result("making a segment", rolled);
        }
    }

    /// Returns the local start that `local.retention.*` asks for, if it is higher than the current one. It is
    /// at most `uploaded_end` and the last stable offset.
    pub(crate) fn local_retention_point(
        &self,
        uploaded_end: Offset,
        time: Option<RetentionTime>,
    ) -> Option<Offset> {
        let inner = self.lock();
        let settings = Some(inner.tiering.settings).filter(|settings| settings.is_enabled)?;
        let limits = (settings.local_retention_ms, settings.local_retention_bytes);
        let log = inner.log.as_ref().ok()?;
        log.expired_locally(limits, uploaded_end.min(log.last_stable(inner.high_watermark)), time)
    }

    /// Returns the size of the local records from `offset` on.
    pub(crate) fn local_bytes_from(&self, offset: Offset) -> u64 {
        self.lock().log.as_ref().map_or(0, |log| log.bytes_from(offset))
    }

    /// Advances the log start offset to a committed offset, as the leader of `epoch`, and returns whether it
    /// has moved. The caller must make it durable.
    pub(crate) fn advance_log_start(&self, epoch: LeaderEpoch, to: Offset, reason: Reason) -> bool {
        let mut inner = self.lock();
        let may_remove = inner.leads_in(epoch) && to <= inner.high_watermark;
        let removal = inner.log.as_ref().ok().filter(|_| may_remove).and_then(|log| log.removal(to, reason));
        self.remove(&mut inner, removal);
        removal.is_some()
    }
}
