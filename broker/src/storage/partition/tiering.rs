//! A partition's settings and offsets for tiered storage.

use ottla_core::{
    config::TopicTiering,
    env::Env,
    log::{aborted::Aborted, leader_epochs::LeaderEpochs, retention::Reason},
    types::{LeaderEpoch, Mono, NodeId, Offset},
};

use super::{Inner, Partition, replication::Role};

/// A partition's state for tiered storage.
#[derive(Default)]
pub(super) struct Tiering {
    settings: TopicTiering,
    /// The offset that awaits upload, and its arrival time. The time is cached because the samples in
    /// `Arrivals` become coarser with age, which would postpone the upload.
    waiting: Option<(Offset, Mono)>,
    /// The topic has been tiered since the log was opened.
    was_enabled: bool,
    /// The topic is tiered or backed up.
    is_uploaded: bool,
    /// While this leader epoch lasts, records from this offset on are neither compacted nor removed from the
    /// disk.
    hold: Option<(LeaderEpoch, Offset)>,
    /// Records below this offset are uploaded without the usual delay.
    flush_to: Offset,
    /// The log start offset that this follower last received from a leader.
    leader_start: Option<Offset>,
}

impl Tiering {
    pub(super) fn settings(&self) -> TopicTiering {
        self.settings
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.settings.is_enabled
    }

    pub(super) fn is_uploaded(&self) -> bool {
        self.is_uploaded
    }

    pub(super) fn set_hold(&mut self, hold: Option<(LeaderEpoch, Offset)>) {
        self.hold = hold;
    }

    pub(super) fn flush_below(&mut self, end: Offset) {
        self.flush_to = end;
    }

    pub(super) fn note_leader_start(&mut self, start: Offset) {
        self.leader_start = self.settings.is_enabled.then_some(start);
    }

    /// Returns the first arrival time that was `sampled` for `offset`, or `None` if it has no record now.
    pub(super) fn waiting_since(&mut self, offset: Offset, sampled: Option<Mono>) -> Option<Mono> {
        let known = self.waiting.filter(|(known, _)| *known == offset).map(|(_, since)| since);
        let since = sampled.map(|sampled| known.unwrap_or(sampled));
        self.waiting = since.map(|since| (offset, since));
        since
    }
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
    pub(super) fn leads_in(&self, epoch: LeaderEpoch) -> bool {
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

    /// Advances the log start offset to a committed offset, as the leader of `epoch`, and returns whether it
    /// has moved. The caller must make it durable.
    pub(crate) fn advance_log_start(&self, epoch: LeaderEpoch, to: Offset, reason: Reason) -> bool {
        let mut inner = self.lock();
        let may_remove = inner.leads_in(epoch) && to <= inner.high_watermark;
        let removal = inner.log.as_ref().ok().filter(|_| may_remove).and_then(|log| log.removal(to, reason));
        self.remove(&mut inner, removal);
        removal.is_some()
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
