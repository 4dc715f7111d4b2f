//! Retention: selects and deletes the oldest segments of a log.
//!
//! A record without a timestamp starts a new segment if the active segment began with a timestamp. That does not happen
//! with `retention.ms=-1`. If a limit is set later, such a record may expire by its segment's largest timestamp, as in
//! Kafka.

use std::{fmt, io};

use super::{
    Log, LogConfig,
    retention_clock::{RetentionTime, TimestampBounds},
    segment,
};
use crate::{
    env::Disk,
    types::{Mono, Offset, Timestamp},
};

/// The properties of a segment that retention looks at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentAge {
    /// The offset after the segment's last record.
    pub end: Offset,
    /// The segment's size in bytes.
    pub size: u64,
    /// The time from which the segment's age counts. `None` if it is unknown or time-based retention does not apply.
    pub newest_ms: Option<i64>,
}

/// Why records are removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The records are older than `retention.ms`.
    Time {
        /// The setting.
        retention_ms: i64,
    },
    /// The log is larger than `retention.bytes`.
    Size {
        /// The setting.
        retention_bytes: u64,
    },
    /// A client asked for it (DeleteRecords).
    Request,
    /// The leader's log starts later.
    Leader,
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reason::Time { retention_ms } => write!(f, "they are older than retention.ms={retention_ms}"),
            Reason::Size { retention_bytes } => {
                write!(f, "the log is larger than retention.bytes={retention_bytes}")
            }
            Reason::Request => f.write_str("a client asked for it (DeleteRecords)"),
            Reason::Leader => f.write_str("the leader's log starts there"),
        }
    }
}

/// A range of records to delete. The log start offset advances to its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Removal {
    /// The first deleted offset.
    pub from: Offset,
    /// The offset after the last deleted record.
    pub to: Offset,
    /// The size of the segments that are removed with the records, in bytes.
    pub bytes: u64,
    /// The reason for the deletion.
    pub reason: Reason,
}

impl fmt::Display for Removal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Removal { from, to, bytes, reason } = self;
        write!(f, "removing offsets {from} to {}, {bytes} bytes: {reason}", *to + -1)
    }
}

/// Returns how many of the oldest segments to delete, and why. Applies the time limit or the size limit, whichever
/// deletes more. A segment that extends past the high watermark is never deleted.
pub fn segments_to_delete(
    segments: &[SegmentAge],
    config: &LogConfig,
    high_watermark: Offset,
    time: Option<RetentionTime>,
) -> Option<(usize, Reason)> {
    if !config.delete {
        return None;
    }
    let deletable = |s: &&SegmentAge| s.end <= high_watermark && 0 < s.size;
    let count = |gone: &mut dyn FnMut(&SegmentAge) -> bool| {
        segments.iter().take_while(deletable).take_while(|s| gone(s)).count()
    };
    let too_old = config.retention_ms.zip(time).map(|(retention_ms, time)| {
        let is_old = |newest: i64| retention_ms < time.age_ms(newest);
        (count(&mut |s| s.newest_ms.is_some_and(is_old)), Reason::Time { retention_ms })
    });
    let mut size: u64 = segments.iter().map(|s| s.size).sum();
    let too_large = config.retention_bytes.map(|retention_bytes| {
        let goes = &mut |s: &SegmentAge| {
            let goes = retention_bytes <= size - s.size;
            size -= s.size;
            goes
        };
        (count(goes), Reason::Size { retention_bytes })
    });
    let most = |a: (usize, Reason), b: (usize, Reason)| if a.0 < b.0 { b } else { a };
    too_old.into_iter().chain(too_large).reduce(most).filter(|(count, _)| 0 < *count)
}

impl<D: Disk> Log<D> {
    /// Returns the records that retention removes now. Without a `time`, none are removed for their age.
    pub fn expired(&self, high_watermark: Offset, time: Option<RetentionTime>) -> Option<Removal> {
        let (end, reason) = self.expired_end(&self.config, high_watermark, time)?;
        self.removal(end, reason)
    }

    /// Returns the local start at which the segments meet the given limits, if that is above the current one and at most
    /// `uploaded_end`.
    pub fn expired_locally(
        &self,
        (retention_ms, retention_bytes): (Option<i64>, Option<u64>),
        uploaded_end: Offset,
        time: Option<RetentionTime>,
    ) -> Option<Offset> {
        let config = LogConfig { retention_ms, retention_bytes, delete: true, ..(*self.config).clone() };
        let by_timestamps = self.expired_end(&config, uploaded_end, time).map(|(end, _)| end);
        // A timestamp in the future must not keep an uploaded segment on the disk (KAFKA-20609).
        let is_old = |segment: &&segment::Segment<D>| {
            let written = || segment.written_at.or_else(|| segment.stored_before(&self.disk).ok()?);
            let age_ms = |time: RetentionTime| {
                Some(time.age_ms(time.stored_ms(
                    written()?.0,
                    segment.written_at.is_some(),
                    segment.written_after,
                )))
            };
            segment.end <= uploaded_end
                && segment.size > 0
                && retention_ms.is_some()
                && time.and_then(age_ms) > retention_ms
        };
        let end =
            by_timestamps.max(self.segments.iter().take_while(is_old).last().map(|segment| segment.end))?;
        (self.local_start() < end).then_some(end)
    }

    /// Returns the sizes of the segments and, with a `time`, their ages.
    fn segment_ages(&self, time: Option<RetentionTime>) -> Vec<SegmentAge> {
        self.segments.iter().map(|s| self.age(s, time)).collect()
    }

    fn age(&self, s: &segment::Segment<D>, time: Option<RetentionTime>) -> SegmentAge {
        let newest_ms = |time: RetentionTime| {
            // If the age cannot be read now, the next run of retention reads it.
            let newest = s.newest_ms(&self.disk).ok()?;
            let is_ours = self.config.log_append_time || s.is_untimed();
            if is_ours {
                // If the disk has no modification time for an earlier process's segment, count from this process's
                // start.
                let in_this_process =
                    s.written_at.is_some() || s.is_untimed() && s.stored_before(&self.disk).ok()?.is_none();
                return Some(time.stored_ms(newest, in_this_process, s.written_after));
            }
            let written = || s.written_at.or_else(|| s.stored_before(&self.disk).ok()?);
            let stamps =
                TimestampBounds { ahead_max_ms: self.config.timestamp_after_max_ms, after: s.written_after };
            Some(time.plausible_timestamp_ms(newest, written, stamps))
        };
        let arrived_at = self.late_arrivals.latest(s.base..s.end);
        let newest_ms =
            time.and_then(|time| Some(time.later_of(newest_ms(time)?, arrived_at, s.written_after)));
        SegmentAge { end: s.end, size: s.size, newest_ms }
    }

    /// Returns the end of the segments that the limits of `config` delete. None of them extends past `limit`.
    fn expired_end(
        &self,
        config: &LogConfig,
        limit: Offset,
        time: Option<RetentionTime>,
    ) -> Option<(Offset, Reason)> {
        let by_time = time.filter(|_| config.delete && config.retention_ms.is_some());
        // Segments are deleted in order, so if the first is retained, the ages of the others do not matter.
        let is_too_large = config.retention_bytes.is_some_and(|bytes| bytes <= self.size_bytes());
        if !is_too_large {
            segments_to_delete(&[self.age(&self.segments[0], by_time)], config, limit, time)?;
        }
        let ages = self.segment_ages(by_time);
        let (mut count, reason) = segments_to_delete(&ages, config, limit, time)?;
        if let (Reason::Time { retention_ms }, Some(time)) = (&reason, time) {
            let is_old = |newest| *retention_ms < time.age_ms(newest);
            count =
                self.segments[..count].iter().take_while(|s| s.confirm_expired(&self.disk, is_old)).count();
        }
        Some((ages[count.checked_sub(1)?].end, reason))
    }

    /// Records a retention check at `now`, which is a lower bound on the write time of all later appends.
    pub fn note_retention(&mut self, now: Mono) {
        self.retention_checked_at = Some(now);
    }

    /// Returns the records that are removed if the log starts at `to`; `None` if it starts there already.
    pub fn removal(&self, to: Offset, reason: Reason) -> Option<Removal> {
        let bytes = self.segments.iter().take_while(|s| s.end <= to).map(|s| s.size).sum();
        (self.log_start < to).then_some(Removal { from: self.log_start, to, bytes, reason })
    }

    /// Whether segments lie below the local start that [`Log::delete_below_start`] would remove.
    pub fn has_segments_below_start(&self) -> bool {
        self.segments.first().is_some_and(|s| 0 < s.size && s.end <= self.local_start())
    }

    /// Advances the log start offset, which makes earlier records unreadable. The caller must make the new offset
    /// durable before calling [`Log::delete_below_start`].
    pub fn advance_start(&mut self, to: Offset) {
        assert!(to <= self.log_end, "LOG-1");
        if self.log_start < to {
            self.log_start = to;
            self.epochs.truncate_from_start(to);
            self.epochs_dirty = true;
            self.late_arrivals.retain(to..self.log_end);
        }
    }

    /// Removes the segments below `durable_start` or the stored local start from the log, adds the `.deleted` suffix to
    /// their files, and returns the new paths for later removal. Rolls a new segment if the active one is deleted.
    ///
    /// # Errors
    /// A disk operation fails.
    pub fn delete_below_start(&mut self, durable_start: Offset, now: Timestamp) -> io::Result<Vec<String>> {
        let idle = self.staged.is_empty() && self.writes.is_empty();
        // Keep segments above the recovery point, because recovery needs their batches to rebuild the producer state.
        // So does a log without a snapshot, unless the stored local start has that state.
        let below = if self.needs_snapshot() { Offset(0) } else { durable_start.min(self.log_start) };
        let below = self
            .stored_local_start
            .map_or(below, |stored| stored.max(below))
            .min(self.durability.recovery_point());
        let mut count = self.segments.iter().take_while(|s| 0 < s.size && s.end <= below).count();
        if count == self.segments.len() {
            if !idle {
                count -= 1;
            } else {
                self.roll(now)?;
            }
        }
        if let Some(first) = self.segments.get(count) {
            let kept_from = first.base;
            crate::planted!("retention/drops-aborts-of-a-kept-segment": kept_from = first.end);
            self.aborted.drop_below(kept_from);
        }
        let mut renamed = Vec::new();
        for old in self.segments.drain(..count) {
            for extension in segment::EXTENSIONS {
                let path = segment::path(&self.dir, old.base, extension);
                renamed.extend(segment::rename_deleted(&self.disk, &path)?);
            }
        }
        Ok(renamed)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::BytesMut;

    use super::*;
    use crate::{
        env::mem::MemDisk,
        log::{recovery::Known, retention_clock::RetentionClock, tests::CONFIG},
        record::{Codec, builder::BatchBuilder},
        types::LeaderEpoch,
    };

    const DAY_MS: i64 = 86_400_000;
    const TODAY: Timestamp = Timestamp(1_780_000_000_000);

    /// Returns the retention time of a trusted clock that shows `now`.
    fn at(now: Timestamp) -> Option<RetentionTime> {
        Some(RetentionClock::new(Mono(0), now).time(now))
    }

    fn ages() -> Vec<SegmentAge> {
        (0..5)
            .map(|n| SegmentAge { end: Offset(10 * n + 10), size: 100, newest_ms: Some(1000 * n) })
            .collect()
    }

    fn count(config: &LogConfig, high_watermark: i64) -> usize {
        let found = segments_to_delete(&ages(), config, Offset(high_watermark), at(Timestamp(5000)));
        found.map_or(0, |(count, _)| count)
    }

    #[test]
    fn time_and_size_each_delete_and_the_high_watermark_holds() {
        let keep = LogConfig { retention_ms: None, retention_bytes: None, ..CONFIG };
        assert_eq!(count(&keep, 50), 0);
        assert_eq!(count(&LogConfig { retention_ms: Some(2500), ..keep.clone() }, 50), 3);
        assert_eq!(count(&LogConfig { retention_ms: Some(2500), ..keep.clone() }, 25), 2);
        assert_eq!(count(&LogConfig { retention_bytes: Some(250), ..keep.clone() }, 50), 2);
        assert_eq!(count(&LogConfig { retention_bytes: Some(300), ..keep.clone() }, 50), 2);
        assert_eq!(count(&LogConfig { retention_bytes: Some(0), delete: false, ..keep.clone() }, 50), 0);
        let both = LogConfig { retention_ms: Some(2500), retention_bytes: Some(300), ..keep };
        let found = segments_to_delete(&ages(), &both, Offset(50), at(Timestamp(5000)));
        assert_eq!(found, Some((3, Reason::Time { retention_ms: 2500 })));
        let found = segments_to_delete(&ages(), &both, Offset(50), None);
        assert_eq!(found, Some((2, Reason::Size { retention_bytes: 300 })), "size needs no clock");
    }

    /// A log that keeps records for a week, with one record for each timestamp.
    fn log_of(disk: &MemDisk, timestamps: &[i64], now: Timestamp) -> Log<MemDisk> {
        let config = LogConfig { retention_ms: Some(7 * DAY_MS), ..CONFIG };
        let mut log = Log::create(disk.clone(), "t-0", Arc::new(config), Offset(0), now).unwrap();
        for timestamp in timestamps {
            let mut batch = BatchBuilder::new(Codec::None);
            batch.push(*timestamp, None, Some(b"value"), &[]);
            log.stage(BytesMut::from(&batch.build()[..]), LeaderEpoch(0), now).unwrap();
        }
        log.submit().unwrap();
        log
    }

    /// Returns the retention time of a process that started at `TODAY` and has run for `ran_ms`.
    fn after(ran_ms: i64) -> Option<RetentionTime> {
        let mut clock = RetentionClock::new(Mono(0), TODAY);
        let wall = Timestamp(TODAY.0 + ran_ms);
        clock.observe(Mono(ran_ms as u64 * 1_000_000), wall, Some(0));
        Some(clock.time(wall))
    }

    /// A machine without a battery for its clock begins in 1970, until a time server is reached.
    #[test]
    fn a_clock_that_was_set_since_makes_nothing_old() {
        const MINUTE_MS: i64 = 60_000;
        let never_set = Timestamp(1_000);
        for (timestamp, log_append_time) in [(-1, false), (never_set.0, true)] {
            let mut log = log_of(&MemDisk::default(), &[timestamp], never_set);
            log.config = Arc::new(LogConfig { log_append_time, ..(*log.config).clone() });
            let end = log.log_end();
            assert_eq!(log.expired(end, after(MINUTE_MS)), None);
            assert_eq!(log.expired(end, after(7 * DAY_MS)), None);
            assert!(log.expired(end, after(7 * DAY_MS + 1)).is_some(), "it ages all the same");
            // A record written after a retention check cannot be older than that check.
            log.note_retention(Mono(DAY_MS as u64 * 1_000_000));
            let mut batch = BatchBuilder::new(Codec::None);
            batch.push(timestamp, None, Some(b"value"), &[]);
            log.stage(BytesMut::from(&batch.build()[..]), LeaderEpoch(0), never_set).unwrap();
            assert_eq!(log.expired(log.log_end(), after(8 * DAY_MS)), None);
            assert!(log.expired(log.log_end(), after(8 * DAY_MS + 1)).is_some());
        }
    }

    /// The timestamps come from a client on the same machine, which shares the unset clock.
    #[test]
    fn stamps_of_a_clock_that_was_not_set_make_nothing_old() {
        let disk = MemDisk::default();
        let log = log_of(&disk, &[2_000, 3_000], Timestamp(3_000));
        let end = log.log_end();
        assert_eq!(log.expired(end, after(7 * DAY_MS)), None);
        assert!(log.expired(end, after(7 * DAY_MS + 1)).is_some(), "they age all the same");
        let imported = log_of(&MemDisk::default(), &[2_000, 3_000], TODAY);
        assert_eq!(
            imported.expired(imported.log_end(), after(7 * DAY_MS)),
            None,
            "they age from their arrival"
        );
        assert!(imported.expired(imported.log_end(), after(7 * DAY_MS + 1)).is_some());
    }

    #[test]
    fn stamps_of_a_clock_that_was_ahead_hold_up_nothing_for_as_long() {
        let next_year = TODAY.0 + 365 * DAY_MS;
        let mut log = log_of(&MemDisk::default(), &[next_year], TODAY);
        let end = log.log_end();
        assert_eq!(log.expired(end, after(8 * DAY_MS)), None, "a topic may hold what is to come");
        log.config = Arc::new(LogConfig { timestamp_after_max_ms: 3_600_000, ..(*log.config).clone() });
        assert_eq!(log.expired(end, after(7 * DAY_MS)), None);
        assert!(log.expired(end, after(7 * DAY_MS + 1)).is_some());
    }

    /// Regression test: after a restart, these records expired with the old record at the start of their segment.
    #[test]
    fn records_without_a_timestamp_outlive_older_ones_after_a_restart() {
        let disk = MemDisk::default();
        let older = TODAY.0 - 1_000;
        let log = log_of(&disk, &[older, -1, older, older], TODAY);
        let (end, config) = (log.log_end(), log.config.clone());
        let known = Known { recovery_point: end, log_start: Offset(0), clean: true, cache_in_doubt: false };
        let (opened, _) = Log::open(disk, "t-0", config, known, TODAY).unwrap();
        for log in [log, opened] {
            assert_eq!(log.expired(end, after(7 * DAY_MS)).map(|gone| gone.to), Some(Offset(1)));
            assert_eq!(log.expired(end, after(7 * DAY_MS + 1)).map(|gone| gone.to), Some(end));
        }
    }

    #[test]
    fn records_without_a_timestamp_count_from_when_they_were_written() {
        let later = |days: i64| Timestamp(TODAY.0 + days * DAY_MS);
        // Test them alone, and in one segment with a very old record.
        for timestamps in [&[-1, -1][..], &[-1, 1_000]] {
            let log = log_of(&MemDisk::default(), timestamps, TODAY);
            let end = log.log_end();
            assert_eq!(log.expired(end, after(7 * DAY_MS)), None, "{timestamps:?}");
            let gone = log.expired(end, after(7 * DAY_MS + 1)).expect("the records have expired");
            assert_eq!((gone.from, gone.to, gone.bytes), (Offset(0), end, log.size_bytes()));
        }
        let tomorrow = log_of(&MemDisk::default(), &[later(1).0], TODAY);
        assert_eq!(tomorrow.expired(tomorrow.log_end(), at(later(8))), None);
    }
}
