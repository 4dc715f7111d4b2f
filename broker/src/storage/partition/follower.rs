//! The follower's side of replication: where it fetches from, and how it appends the leader's response.

use std::sync::Arc;

use bytes::Bytes;
use ottla_core::{
    env::{Env, disk::Trouble},
    errors::ErrorCode,
    log::late_arrivals::Arrival,
    log::{retention::Reason, truncate::RejectedBatch},
    planted,
    record::batch::batches,
    types::{LeaderEpoch, NodeId, Offset, Timestamp, is_internal},
};

use super::{
    Partition,
    replication::{DAMAGED, FollowerPosition, Role},
};

/// A follower's operations on a partition. Those that append check the role and the leader epoch.
pub(crate) struct FollowerReplica<'a, E: Env> {
    partition: &'a Arc<Partition<E>>,
}

impl<E: Env> Partition<E> {
    /// Returns the operations of a follower.
    pub(crate) fn as_follower(self: &Arc<Self>) -> FollowerReplica<'_, E> {
        FollowerReplica { partition: self }
    }
}

impl<E: Env> FollowerReplica<'_, E> {
    /// Returns this follower's fetch position, or `None` if it does not follow `leader`.
    ///
    /// A damaged replica fetches from [`DAMAGED`]. The leader rejects that offset, so it hears from the
    /// follower without counting any of its records.
    pub(crate) fn position(&self, leader: NodeId) -> Option<FollowerPosition> {
        let inner = self.partition.lock();
        let is_following = matches!(inner.role, Role::Follower(Some(node)) if node == leader);
        if !is_following || inner.suspensions.is_changing_role() {
            return None;
        }
        match &inner.log {
            Ok(log) => {
                let at = FollowerPosition::at_end(log, inner.epoch);
                // Report only a checkpointed log start offset. The leader relies on deleted records staying
                // deleted after a crash.
                let log_start = at.log_start.min(inner.checkpointed.log_start);
                planted!("retention/reports-start-before-checkpoint": log_start = at.log_start);
                Some(FollowerPosition { log_start, ..at })
            }
            Err(offline) if offline.trouble != Trouble::Damaged => None,
            Err(offline) => Some(FollowerPosition {
                epoch: inner.epoch,
                end: DAMAGED,
                last_epoch: LeaderEpoch(-1),
                log_start: offline.log_start,
            }),
        }
    }

    /// Appends records that were fetched in `epoch` and applies the leader's high watermark. `arrival` is
    /// when late ones among them had arrived. Returns the new log end offset.
    ///
    /// # Errors
    /// This broker no longer follows in that epoch, a batch does not fit, or the disk fails.
    pub(crate) fn append_fetched(
        &self,
        epoch: LeaderEpoch,
        records: &Bytes,
        arrival: Option<Arrival>,
        high_watermark: Offset,
        now: Timestamp,
    ) -> Result<Offset, ErrorCode> {
        // Half of the responses bring only a high watermark.
        let needs_room = !records.is_empty() || self.partition.shared.room.is_full();
        let mut room =
            if needs_room { self.partition.shared.room.check(records.len() as u64) } else { Ok(()) };
        let are_markers = || !records.is_empty() && batches(records).all(|(_, view)| view.is_control());
        if room.is_err()
            && (is_internal(self.partition.topic.as_str()) || are_markers())
            && self.partition.shared.room.has_space_for_coordinators()
        {
            room = Ok(());
        }
        let mut inner = self.partition.lock();
        let is_of_epoch = inner.epoch == epoch;
        planted!("replica/appends-of-older-epochs": is_of_epoch = true);
        if !is_of_epoch || inner.leads() || !inner.suspensions.may_append() {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        let is_replica = matches!(inner.role, Role::Follower(_));
        let before = inner.end()?;
        if is_replica && let Err(full) = room {
            // Only committed records can be deleted, so freeing space may depend on this.
            if inner.high_watermark < high_watermark.min(before) {
                inner.raise_high_watermark(high_watermark.min(before));
                self.partition.shared.queues.high_watermark_advanced();
            }
            return Err(full);
        }
        let mut refused = None;
        for (at, view) in batches(records) {
            let Some(size) = view.size().filter(|size| at + size <= records.len()) else { break };
            let batch = records.slice(at..at + size);
            let log = inner.log.as_mut().map_err(|_| ErrorCode::KafkaStorageError)?;
            let (last, end) = (view.last_offset(), log.log_end());
            let staged = log.stage_fetched(batch, epoch, now);
            match inner.disk_result("making a segment", staged) {
                Ok(Ok(())) => {}
                // The log has this batch already.
                Ok(Err(RejectedBatch::Overlaps)) if last < end => {}
                Ok(Err(why)) => {
                    let advice = match why {
                        RejectedBatch::Damaged => {
                            "The batch is damaged: after several rejections the leader checks its own \
                             replica"
                        }
                        _ => {
                            "This log and its leader's have different records at the same offset: was one \
                             of the two nodes started with an old directory? See 'Most controllers are \
                             lost' in docs/operations/repair.md"
                        }
                    };
                    tracing::error!(
                        name: "fetched-batch",
                        "{}-{}: a fetched batch was rejected: {why:?}. {advice}",
                        self.partition.topic,
                        self.partition.index
                    );
                    refused = Some(ErrorCode::CorruptMessage);
                    break;
                }
                Err(code) => {
                    refused = Some(code);
                    break;
                }
            }
        }
        if let (Some(at), Ok(log)) = (arrival, &mut inner.log) {
            log.note_late_arrival(before, at);
        }
        if !records.is_empty() {
            self.partition.submit(&mut inner);
            self.partition.count(&inner, records.len() as u64);
        }
        let end = inner.end()?;
        // Partial progress counts as success. If nothing was appended, return the error, or the fetcher would
        // request the same batches again without a backoff.
        if let Some(code) = refused.filter(|_| end == before) {
            return Err(code);
        }
        if is_replica {
            let before = inner.high_watermark;
            inner.raise_high_watermark(high_watermark.min(end));
            if high_watermark <= end {
                inner.completeness.note_caught_up();
            }
            if before < inner.high_watermark {
                self.partition.shared.queues.high_watermark_advanced();
            }
        }
        Ok(end)
    }

    /// Returns the offset to truncate to in order to match a leader whose `epoch` ends at `end`. It is the
    /// end of the latest local epoch that is not after `epoch`, or `end` if that is lower (KIP-101, KIP-279).
    pub(crate) fn divergence(&self, epoch: LeaderEpoch, end: Offset) -> Offset {
        let inner = self.partition.lock();
        let Ok(log) = &inner.log else { return end };
        let own_end = log.epochs().end_of(epoch, log.log_end()).map_or(log.log_end(), |(_, end)| end);
        planted!("replica/cuts-at-the-leaders-epoch-end": own_end = log.log_end());
        own_end.min(end)
    }

    /// Returns the offset at which an empty log must restart so that `records` fit. This is needed when the
    /// leader's log start offset falls in the middle of a batch.
    pub(crate) fn begins_within(&self, records: &Bytes) -> Option<Offset> {
        let inner = self.partition.lock();
        let log = inner.log.as_ref().ok().filter(|log| log.log_start() == log.log_end())?;
        let (_, first) = batches(records).next()?;
        (first.base_offset() < log.log_end() && log.log_end() <= first.last_offset())
            .then(|| first.base_offset())
    }

    /// See [`Log::missed_deletion`](ottla_core::log::Log::missed_deletion).
    pub(crate) fn missed_deletion(
        &self,
        records: &Bytes,
        epoch: LeaderEpoch,
        high_watermark: Offset,
    ) -> Option<Offset> {
        self.partition.lock().log.as_mut().ok()?.missed_deletion(records, epoch, high_watermark)
    }

    /// Adopts the leader's log start offset, capped at the local high watermark.
    pub(crate) fn follow_log_start(&self, start: Offset) {
        let mut inner = self.partition.lock();
        inner.tiering.note_leader_start(start);
        let to = start.min(inner.high_watermark);
        let removal = inner.log.as_ref().ok().and_then(|log| log.removal(to, Reason::Leader));
        self.partition.remove(&mut inner, removal);
    }
}
