//! The records that retention and compaction may remove from a log, and those that they must eventually
//! remove.

use std::{collections::BTreeSet, ops::Range, time::Duration};

use crate::Violation;
use ottla_base::record::{BatchView, batch::batches};

use super::{CommittedLog, Entry, Role, stored};

/// The maximum difference between two correct clocks. A node may remove a record early by this much.
const CLOCK_ERROR_MS: i64 = 2_200;

/// The topic settings that decide which records a log retains.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rules {
    /// Whether `cleanup.policy` includes `compact`.
    pub compacts: bool,
    /// `retention.ms`, if `cleanup.policy` includes `delete`.
    pub retention_ms: Option<i64>,
    /// `retention.bytes`, if `cleanup.policy` includes `delete`.
    pub retention_bytes: Option<u64>,
    /// `delete.retention.ms`.
    pub tombstone_ms: i64,
    /// `min.compaction.lag.ms`.
    pub compaction_lag_ms: i64,
    /// Whether brokers remember a producer for as long as it may retry.
    pub remembers_producers: bool,
}

/// A moment of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clock {
    /// The run's time.
    pub elapsed: Duration,
    /// The true time in milliseconds since 1970.
    pub wall_ms: i64,
    /// A node's clock was wrong until this time of the run, so any record that was written by then may have seemed old.
    pub wrong_until: Option<Duration>,
}

impl Clock {
    fn may_be_older(&self, entry: &Entry, limit_ms: i64) -> bool {
        self.may_have_seen_age(entry, self.wall_ms.saturating_sub(entry.record.timestamp), limit_ms)
    }

    fn may_have_stayed(&self, entry: &Entry, limit_ms: i64) -> bool {
        self.may_have_seen_age(entry, self.elapsed.saturating_sub(entry.written).as_millis() as i64, limit_ms)
    }

    fn may_have_seen_age(&self, entry: &Entry, age_ms: i64, limit_ms: i64) -> bool {
        Some(entry.written) <= self.wrong_until || limit_ms.saturating_sub(CLOCK_ERROR_MS) <= age_ms
    }
}

impl CommittedLog {
    /// The highest log start offset that was observed on any replica.
    pub fn start(&self) -> i64 {
        self.start
    }

    /// Updates the topic's configuration. The previous one still allows removals until it is
    /// [retired](CommittedLog::retire_rules).
    pub fn follow_rules(&mut self, rules: Rules) {
        if rules != self.rules {
            self.former_rules.push((std::mem::replace(&mut self.rules, rules), Duration::MAX));
        }
    }

    /// Retires the previous configurations: they no longer allow the removal of records appended after the
    /// time `at`.
    pub fn retire_rules(&mut self, at: Duration) {
        for (_, until) in &mut self.former_rules {
            *until = at.min(*until);
        }
    }

    /// Whether `allow` holds for any configuration that a replica may have applied to the record.
    fn any_rules(&self, entry: &Entry, allow: impl Fn(&Rules) -> bool) -> bool {
        allow(&self.rules)
            || self.former_rules.iter().any(|(rules, until)| entry.written <= *until && allow(rules))
    }

    fn is_superseded(&self, entry: &Entry) -> bool {
        entry
            .record
            .key
            .is_some_and(|key| self.latest.get(&key).is_some_and(|last| entry.record.offset < *last))
    }

    /// Returns the reason why a replica must have a record, or `None` if compaction may have removed it.
    fn why_required(&self, entry: &Entry, clock: Clock) -> Option<&'static str> {
        let Rules { tombstone_ms, compaction_lag_ms, .. } = self.rules;
        let compacts = self.any_rules(entry, |rules| rules.compacts);
        let has_expired = clock.may_have_stayed(entry, tombstone_ms);
        Some(match entry.role {
            _ if !compacts => "its topic is not compacted",
            Role::Open => "its transaction is open",
            Role::Marker if !has_expired => "it is a marker younger than delete.retention.ms",
            _ if 0 < compaction_lag_ms && !clock.may_be_older(entry, compaction_lag_ms) => {
                "it is younger than min.compaction.lag.ms"
            }
            _ if !entry.is_visible() || self.is_superseded(entry) => return None,
            _ if entry.record.key.is_none() => "it has no key",
            _ if !entry.record.is_tombstone => "it is the last record of its key",
            _ if !has_expired => "it is a tombstone younger than delete.retention.ms",
            _ => return None,
        })
    }

    /// Returns the digest of the record at an offset, unless it is a marker or compaction may have removed it. With
    /// `is_read_committed`, its transaction must not be aborted either.
    pub fn deliverable(&self, offset: i64, is_read_committed: bool, clock: Clock) -> Option<u64> {
        let entry = self.entry(offset)?;
        let is_withheld = match entry.role {
            Role::Marker => true,
            Role::Ended { is_committed, .. } => is_read_committed && !is_committed,
            Role::Plain | Role::Open => false,
        };
        self.why_required(entry, clock).filter(|_| !is_withheld).map(|_| entry.record.digest)
    }

    /// Finds the first record in `range` that passes the filter `counts` and must be present. Returns its
    /// offset and the reason.
    pub(super) fn first_required(
        &self,
        range: Range<i64>,
        clock: Clock,
        counts: impl Fn(&Entry) -> bool,
    ) -> Option<(i64, &'static str)> {
        let entries = (range.start.max(self.start)..range.end).map_while(|offset| self.entry(offset));
        entries
            .filter(|entry| counts(entry))
            .find_map(|entry| Some((entry.record.offset, self.why_required(entry, clock)?)))
    }

    pub(super) fn wrong_at(&self, offset: i64, text: String) -> Violation {
        Violation::new(text).partition(&self.name).offset(offset)
    }

    /// Compares consecutive batches with the log from the offset `from` on, and returns the offsets of their records.
    ///
    /// # Errors
    /// A record is changed, missing or out of order. The caller adds the subject of the message.
    pub(super) fn compare<'a>(
        &self,
        batches: impl Iterator<Item = BatchView<'a>>,
        from: i64,
        clock: Clock,
    ) -> Result<BTreeSet<i64>, Violation> {
        let (mut present, mut next) = (BTreeSet::new(), from);
        let check_missing = |range: Range<i64>| match self.first_required(range, clock, |_| true) {
            Some((offset, why)) => {
                Err(self.wrong_at(offset, format!("lacks offset {offset} of {}, although {why}", self.name)))
            }
            None => Ok(()),
        };
        for batch in batches.take_while(|batch| batch.base_offset().0 < self.end()) {
            for record in stored(&batch).into_iter().filter(|record| from <= record.offset) {
                if record.offset < next {
                    return Err(self.wrong_at(
                        record.offset,
                        format!("has offset {} of {} out of order", record.offset, self.name),
                    ));
                }
                check_missing(next..record.offset)?;
                if self.entry(record.offset).is_some_and(|entry| entry.record != record) {
                    return Err(self.wrong_at(
                        record.offset,
                        format!(
                            "has another record at offset {} of {} than was committed",
                            record.offset, self.name
                        ),
                    ));
                }
                next = record.offset + 1;
                present.insert(record.offset);
            }
            check_missing(next..batch.last_offset().0 + 1)?;
            next = next.max(batch.last_offset().0 + 1);
        }
        Ok(present)
    }

    /// Checks a compacted replica whose log starts at `start`, and returns the offsets of its records.
    ///
    /// The replica must not have a record without the tombstone or marker that applies to it. It makes no
    /// difference whether the replica removed that tombstone or marker or never fetched it.
    ///
    /// # Errors
    /// Returns a LOG-9 violation if the replica differs from the model.
    pub fn check_replica(
        &self,
        node: usize,
        bytes: &[u8],
        start: i64,
        clock: Clock,
    ) -> Result<BTreeSet<i64>, Violation> {
        let all = || batches(bytes).map(|(_, batch)| batch);
        let present = self
            .compare(all(), start, clock)
            .map_err(|found| found.reworded(|what| format!("LOG-9: node {node} {what}")).node(node))?;
        let end = all().last().map_or(0, |last| last.last_offset().0 + 1);
        let is_removed = |offset: i64| offset < end && !present.contains(&offset);
        for entry in present.iter().filter_map(|offset| self.entry(*offset)) {
            let last = entry.record.key.and_then(|key| self.latest.get(&key)).filter(|_| entry.is_visible());
            let (offset, what) = match (entry.role, last) {
                (Role::Ended { marker, .. }, _) if is_removed(marker) => (marker, "marker"),
                (_, Some(&last)) if entry.record.offset < last && is_removed(last) => (last, "tombstone"),
                _ => continue,
            };
            return Err(Violation::new(format!(
                "LOG-9: node {node} has removed the {what} at offset {offset} of {}, and still has its record at offset {}",
                self.name, entry.record.offset
            )).node(node).partition(&self.name).offset(offset).offset(entry.record.offset));
        }
        Ok(present)
    }

    /// Checks and records a replica's log start offset. Operators have requested the deletion of the records
    /// below `trimmed`, and a leader has appended `uncommitted_bytes` beyond the committed end.
    ///
    /// # Errors
    /// Nothing justifies the removal of a record.
    pub fn advance_start(
        &mut self,
        node: usize,
        start: i64,
        trimmed: i64,
        uncommitted_bytes: u64,
        clock: Clock,
    ) -> Result<(), Violation> {
        let left = uncommitted_bytes + self.entry(start).map_or(0, |entry| self.bytes - entry.position);
        let is_young = |entry: &Entry| {
            // A segment is as old as its newest timestamp, which hides records that have none.
            let is_old = |limit| {
                entry.record.timestamp < 0
                    || clock.may_be_older(entry, limit) && clock.may_have_stayed(entry, limit)
            };
            let is_expired = self.any_rules(entry, |rules| {
                rules.retention_ms.is_some_and(is_old)
                    || rules.retention_bytes.is_some_and(|limit| left >= limit)
            });
            // A record that compaction has removed no longer prevents the deletion of its segment.
            !is_expired && self.why_required(entry, clock).is_some()
        };
        let young = (self.start.max(trimmed)..start)
            .filter_map(|offset| self.entry(offset))
            .find(|entry| is_young(entry));
        if let Some(young) = young {
            return Err(Violation::new(format!(
                "LOG-10: node {node} has removed offset {} of {}, which neither retention nor an operator allows",
                young.record.offset, self.name
            )).node(node).partition(&self.name).offset(young.record.offset));
        }
        self.start = self.start.max(start);
        Ok(())
    }

    /// The number of entries that were appended before this time.
    fn written_before(&self, time: Duration) -> usize {
        self.entries.partition_point(|entry| entry.written < time)
    }

    /// The offsets that compaction must eventually remove, for reasons that existed at the time `since`.
    pub fn obsolete(&self, since: Duration) -> BTreeSet<i64> {
        let expired = since.saturating_sub(Duration::from_millis(self.rules.tombstone_ms as u64));
        let is_old =
            |offset: i64, time: Duration| self.entry(offset).is_some_and(|entry| entry.written < time);
        let known = if self.rules.compacts { self.written_before(since) } else { 0 };
        let (mut later_keys, mut obsolete) = (BTreeSet::new(), BTreeSet::new());
        for entry in self.entries[..known].iter().rev() {
            let is_obsolete = match entry.role {
                Role::Open | Role::Marker => false,
                Role::Ended { marker, .. } if !is_old(marker, since) => false,
                Role::Ended { is_committed: false, .. } => true,
                _ => {
                    let is_replaced = entry.record.key.is_some_and(|key| !later_keys.insert(key));
                    is_replaced || entry.record.is_tombstone && entry.written < expired
                }
            };
            obsolete.extend(is_obsolete.then_some(entry.record.offset));
        }
        obsolete
    }

    /// The offset that the log start must eventually reach through retention, for reasons that existed at the
    /// time `since`. It is 0 for a log that has been compacted, because compaction merges old segments with
    /// younger ones.
    pub fn expired(&self, since: Clock) -> i64 {
        let Rules { compacts, retention_ms, retention_bytes, .. } = self.rules;
        let was_compacted = self.former_rules.iter().any(|(rules, _)| rules.compacts);
        // A record with an old timestamp is retained for `retention.ms` after its arrival. That is days once
        // the setting is reset.
        let stay_ms = retention_ms.filter(|_| !self.former_rules.is_empty()).unwrap_or(0);
        let arrived = since.elapsed.saturating_sub(Duration::from_millis(stay_ms as u64));
        let known = &self.entries[..self.written_before(arrived)];
        let by_time = retention_ms.map_or(0, |limit| {
            let now = since.wall_ms;
            // A single record with a future timestamp retains its segment and all later ones.
            let has_future = self.entries.iter().any(|entry| now + 3_600_000 < entry.record.timestamp);
            let is_old = |entry: &&Entry| !has_future && (0..now - limit).contains(&entry.record.timestamp);
            known.iter().take_while(is_old).count()
        });
        let end = known.last().map_or(0, |last| last.position);
        let by_size =
            retention_bytes.map_or(0, |limit| known.partition_point(|entry| entry.position + limit < end));
        if compacts || was_compacted { 0 } else { by_time.max(by_size) as i64 }
    }
}
