//! Where a partition begins: records that are deleted, by a client or by retention. The leader decides, and its followers
//! let their logs start where its log starts.

use ottla_core::{
    env::Env,
    errors::ErrorCode,
    log::{
        Log,
        retention::{Reason, Removal},
        retention_clock::RetentionTime,
    },
    types::{Offset, Timestamp},
};

use super::Partition;

impl<E: Env> Partition<E> {
    /// Moves the log's start to `to`, or to the high watermark where `to` is -1. The caller makes it
    /// durable. Returns the log's start.
    ///
    /// # Errors
    /// The log is offline, or `to` lies beyond the high watermark.
    pub(crate) fn delete_records(&self, to: i64) -> Result<Offset, ErrorCode> {
        let mut inner = self.lock();
        let positions = inner.led()?;
        let to = if to == -1 { positions.high_watermark } else { Offset(to) };
        if to < Offset(0) || positions.high_watermark < to {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let log = inner.log.as_mut().expect("it has positions");
        let removal = log.removal(to, Reason::Request);
        self.remove(log, removal);
        Ok(log.log_start())
    }

    /// The log's size in bytes, and how many committed records are not here yet; `None` if it is offline.
    pub(crate) fn size_and_lag(&self) -> Option<(u64, i64)> {
        let inner = self.lock();
        let log = inner.log.as_ref().ok()?;
        Some((log.size_bytes(), (inner.high_watermark - log.log_end()).max(0)))
    }

    /// Removes what retention lets go, if this broker leads, and producers that were silent for too long; nothing is removed by
    /// time where no `time` is given. Returns whether segments lie below the log's start now.
    pub(crate) fn retain(&self, time: Option<RetentionTime>, producer_expiration_ms: i64) -> bool {
        let mut inner = self.lock();
        let (leads, high_watermark) = (inner.leads(), inner.high_watermark);
        let Ok(log) = &mut inner.log else { return false };
        if let Some(time) = time {
            log.expire_producers(time, producer_expiration_ms);
        }
        if leads {
            let removal = log.expired(high_watermark, time);
            self.remove(log, removal);
        }
        log.close_idle();
        if let Some(time) = time {
            log.note_retention(time.now());
        }
        log.has_segments_below_start()
    }

    /// Follows the log's start of the leader, as far as this log is committed.
    pub(crate) fn follow_log_start(&self, start: Offset) {
        let mut inner = self.lock();
        let to = start.min(inner.high_watermark);
        if let Ok(log) = &mut inner.log {
            let removal = log.removal(to, Reason::Leader);
            self.remove(log, removal);
        }
    }

    fn remove(&self, log: &mut Log<E::Disk>, removal: Option<Removal>) {
        if let Some(removal) = removal {
            tracing::info!(target: "ottla::retention", "{}-{}: {removal}", self.topic, self.index);
            log.advance_start(removal.to);
        }
    }

    /// Takes segments below the durable start out of the log; returns the files to remove later.
    pub(crate) fn delete_segments(&self, durable_start: Offset, now: Timestamp) -> Vec<String> {
        let mut inner = self.lock();
        let durable_start = durable_start.min(inner.kept_start);
        let Ok(log) = &mut inner.log else { return Vec::new() };
        let deleted = log.delete_below_start(durable_start, now);
        inner.disk_result("deleting segments", deleted).unwrap_or_default()
    }
}
