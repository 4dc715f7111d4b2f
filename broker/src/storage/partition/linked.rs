//! A partition that follows a link: its leader appends the source's batches instead of producers'.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use ottla_core::{
    controller::links::Resync,
    env::Env,
    errors::ErrorCode,
    log::late_arrivals::Arrival,
    log::{retention::Reason, truncate::RejectedBatch},
    record::{batch::batches, retain::is_filler},
    types::{LeaderEpoch, Offset},
};

use super::{Inner, Partition};

/// The offsets of a linked partition.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LinkedOffsets {
    pub(crate) start: Offset,
    pub(crate) high_watermark: Offset,
    pub(crate) end: Offset,
    /// The first offset of the oldest open transaction.
    pub(crate) open_since: Option<Offset>,
}

/// A range of the source's log, starting at the local log end offset.
pub(crate) struct SourceBatches<'a> {
    /// The log end offset that the caller has compared with the source.
    pub(crate) after: Offset,
    pub(crate) batches: &'a [u8],
    /// When late records among them had arrived at a leader.
    pub(crate) arrival: Option<Arrival>,
    /// The source has nothing else below this offset.
    pub(crate) end: Offset,
    /// The source has deleted the records before `batches`, which may have included transaction markers.
    pub(crate) follow_loss: bool,
}

impl<E: Env> Inner<E> {
    pub(super) fn is_linked(&self) -> bool {
        self.log.as_ref().is_ok_and(|log| log.writable_from() == LeaderEpoch::NEVER)
    }

    /// Checks that this cluster's own producers may write.
    pub(super) fn check_writable(&self) -> Result<(), ErrorCode> {
        match &self.log {
            Ok(log) if self.epoch < log.writable_from() => {
                // If the topic is no longer linked, it was promoted and its new epoch is about to begin.
                Err(if self.is_linked() && self.leads() {
                    ErrorCode::PolicyViolation
                } else {
                    ErrorCode::NotLeaderOrFollower
                })
            }
            _ => Ok(()),
        }
    }
}

/// A partition as the target of a link.
pub(crate) struct LinkTarget<'a, E: Env> {
    partition: &'a Arc<Partition<E>>,
}

impl<E: Env> Partition<E> {
    /// Returns the operations of a link that copies into this partition.
    pub(crate) fn link_target(self: &Arc<Self>) -> LinkTarget<'_, E> {
        LinkTarget { partition: self }
    }

    pub(crate) fn set_writable_from(&self, epoch: LeaderEpoch) {
        if let Ok(log) = &mut self.lock().log {
            log.set_writable_from(epoch);
        }
    }

    pub(crate) fn follows_link(&self) -> bool {
        self.lock().is_linked()
    }

    /// Aborts the transactions that were open at the promotion. A new leader does so before it accepts any
    /// batch.
    pub(super) fn abort_copied(self: &Arc<Self>, inner: &mut Inner<E>) {
        let (epoch, leads) = (inner.epoch, inner.leads());
        let Ok(log) = &mut inner.log else { return };
        if !leads || !(1..=epoch.0).contains(&log.writable_from().0) {
            return;
        }
        let aborted = log.abort_copied(Offset(i64::MAX), epoch, self.env.wall());
        if let Ok(count @ 1..) = inner.disk_result("making a segment", aborted) {
            tracing::warn!(
                "{}-{}: aborting {count} transactions that were open when it was promoted",
                self.topic,
                self.index
            );
        }
        self.submit(inner);
    }

    /// Whether this replica still has records that an operator has decided to delete.
    pub(crate) fn awaits_truncation(&self, resync: Resync) -> bool {
        self.lock().log.as_ref().is_ok_and(|log| {
            let is_earlier = log
                .epochs()
                .latest()
                .zip(resync.truncates_before)
                .is_some_and(|(latest, before)| latest < before);
            is_earlier && resync.offset < log.log_end()
        })
    }
}

impl<E: Env> LinkTarget<'_, E> {
    /// Returns the leader's offsets. After a promotion, they are capped at the end of the records copied from
    /// the source.
    ///
    /// # Errors
    /// The log is offline, or another broker leads.
    pub(crate) fn offsets(&self) -> Result<LinkedOffsets, ErrorCode> {
        let inner = self.partition.lock();
        let positions = inner.leader_positions()?;
        let log = inner.log.as_ref().expect("it has positions");
        let promoted_at = log.epochs().end_of(LeaderEpoch(log.writable_from().0 - 1), log.log_end());
        let end = promoted_at.map_or(log.log_end(), |(_, end)| end);
        let (start, open_since) = (positions.log_start, log.producers().first_open());
        Ok(LinkedOffsets { start, high_watermark: positions.high_watermark.min(end), end, open_since })
    }

    /// The first offsets of the open transactions.
    pub(crate) fn open_transactions(&self) -> Vec<Offset> {
        let inner = self.partition.lock();
        inner
            .log
            .iter()
            .flat_map(|log| log.producers().active())
            .filter_map(|producer| producer.open_since)
            .collect()
    }

    /// Appends batches of the source at their offsets, as the leader of `epoch`.
    ///
    /// # Errors
    /// The epoch is over, too few replicas are in sync, the disk is full or fails, or a batch is corrupt.
    /// Some of the batches may have been appended.
    pub(crate) fn append(&self, epoch: LeaderEpoch, source: &SourceBatches<'_>) -> Result<(), ErrorCode> {
        self.partition.shared.room.check(source.batches.len() as u64)?;
        let (mut bytes, now) = (BytesMut::from(source.batches), self.partition.env.wall());
        for (at, _) in batches(source.batches) {
            bytes[at + 12..at + 16].copy_from_slice(&epoch.0.to_be_bytes());
        }
        let bytes: Bytes = bytes.freeze();
        let mut inner = self.partition.lock();
        inner.may_append(true)?;
        let is_current = inner.epoch == epoch && inner.is_linked();
        let Some(log) = inner.log.as_mut().ok().filter(|log| is_current && log.log_end() == source.after)
        else {
            return Err(ErrorCode::NotLeaderOrFollower);
        };
        let mut stage = || {
            // The source's empty batches for offset gaps may begin before this log's end, so we write our
            // own.
            let mut own = batches(&bytes).filter(|(_, batch)| !is_filler(batch)).peekable();
            if source.follow_loss {
                log.abort_copied(
                    own.peek().map_or(source.end, |(_, batch)| batch.base_offset()),
                    epoch,
                    now,
                )?;
            }
            for (at, batch) in own {
                let batch = bytes.slice(at..at + batch.size().expect("the batch is whole"));
                if let Err(why) = log.stage_linked(batch, epoch, now)? {
                    return Ok(Err(why));
                }
            }
            if let Some(at) = source.arrival {
                log.note_late_arrival(source.after, at);
            }
            log.stage_gap(source.end, epoch, now)
        };
        let staged = stage();
        let staged = inner.disk_result("making a segment", staged);
        self.partition.submit(&mut inner);
        self.partition.count(&inner, bytes.len() as u64);
        staged?.map_err(|why| {
            if why == RejectedBatch::Gap { ErrorCode::OffsetOutOfRange } else { ErrorCode::CorruptMessage }
        })
    }

    /// Adopts the source's log start offset, capped at the high watermark.
    pub(crate) fn follow_source_start(&self, start: Offset) {
        let mut inner = self.partition.lock();
        let (to, follows) = (start.min(inner.high_watermark), inner.leads() && inner.is_linked());
        let log = inner.log.as_ref().ok().filter(|_| follows);
        let removal = log.and_then(|log| log.removal(to, Reason::Leader));
        self.partition.remove(&mut inner, removal);
    }
}
