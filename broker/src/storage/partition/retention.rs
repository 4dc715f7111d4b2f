//! Deletion of records, by retention or at a client's request. The leader advances its log start offset, and
//! the followers adopt it.

use ottla_core::{
    env::Env,
    errors::ErrorCode,
    log::{
        retention::{Reason, Removal},
        retention_clock::RetentionTime,
    },
    types::{Offset, Timestamp},
};

use super::{Inner, Partition};

impl<E: Env> Partition<E> {
    /// Advances the log start offset to `to`, or to the high watermark if `to` is -1, and returns the new
    /// value. The caller must make it durable.
    ///
    /// # Errors
    /// The log is offline, another broker leads, the topic follows a link, or `to` is below -1 or past the
    /// high watermark.
    pub(crate) fn delete_records(&self, to: i64) -> Result<Offset, ErrorCode> {
        let mut inner = self.lock();
        let positions = inner.leader_positions()?;
        inner.check_writable()?;
        let to = if to == -1 { positions.high_watermark } else { Offset(to) };
        if to < Offset(0) || positions.high_watermark < to {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let log = inner.log.as_ref().expect("it has positions");
        let removal = log.removal(to, Reason::Request);
        let start = log.log_start().max(to);
        self.remove(&mut inner, removal);
        Ok(start)
    }

    /// Returns the log's size in bytes and its lag behind the high watermark, or `None` if it is offline.
    pub(crate) fn size_and_lag(&self) -> Option<(u64, i64)> {
        let inner = self.lock();
        let log = inner.log.as_ref().ok()?;
        Some((log.size_bytes(), (inner.high_watermark - log.log_end()).max(0)))
    }

    /// The number of producer ids whose state is in memory.
    pub(crate) fn producer_count(&self) -> usize {
        self.lock().log.as_ref().map_or(0, |log| log.producers().len())
    }

    /// Forgets the producers that have been idle for `expiration_ms`.
    pub(crate) fn expire_producers(&self, time: RetentionTime, expiration_ms: i64) {
        if let Ok(log) = &mut self.lock().log {
            log.expire_producers(time, expiration_ms);
        }
    }

    /// Expires idle producers and, on the leader, applies retention. Nothing expires by age if `time` is
    /// `None`. Returns whether any segments now lie below the log start offset.
    ///
    /// A linked partition deletes only the records that its source has deleted. Its own retention could
    /// remove records that the source's groups have yet to read.
    ///
    /// While older records exist only in the object store, local records do not expire by age, because
    /// timestamps need not be monotonic. Retention by size still applies, because the local records alone can
    /// exceed the limit for both tiers.
    pub(crate) fn retain(&self, time: Option<RetentionTime>, producer_expiration_ms: i64) -> bool {
        let mut inner = self.lock();
        let (leads, high_watermark) = (inner.leads() && !inner.is_linked(), inner.high_watermark);
        let Ok(log) = &mut inner.log else { return false };
        if let Some(time) = time {
            log.expire_producers(time, producer_expiration_ms);
        }
        let by_age = time.filter(|_| log.local_start() == log.log_start());
        ottla_core::planted!("remote/retention-ignores-tiering": by_age = time);
        let removal = leads.then(|| log.expired(high_watermark, by_age)).flatten();
        let removal = removal.and_then(|expired| inner.limit_to_finished(expired));
        self.remove(&mut inner, removal);
        let Ok(log) = &mut inner.log else { return false };
        log.close_idle();
        if let Some(time) = time {
            log.note_retention(time.now());
        }
        log.has_segments_below_start()
    }

    pub(super) fn remove(&self, inner: &mut Inner<E>, removal: Option<Removal>) {
        if let (Ok(log), Some(removal)) = (&mut inner.log, removal) {
            tracing::info!(target: "ottla::retention", "{}-{}: {removal}", self.topic, self.index);
            log.advance_start(removal.to);
            inner.waiters.sessions.changed();
        }
    }

    /// Removes the segments below the durable log start offset from the log, and returns their files for
    /// later deletion.
    pub(crate) fn delete_segments(&self, durable_start: Offset, now: Timestamp) -> Vec<String> {
        let mut inner = self.lock();
        let durable_start = durable_start.min(inner.checkpointed.log_start);
        let durable_start =
            if self.shared.room.is_full() { durable_start } else { durable_start.min(inner.held_from()) };
        let Ok(log) = &mut inner.log else { return Vec::new() };
        let deleted = log.delete_below_start(durable_start, now);
        inner.disk_result("deleting segments", deleted).unwrap_or_default()
    }
}
