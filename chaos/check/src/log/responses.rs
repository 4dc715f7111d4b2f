//! Compares the responses that clients received with the committed log of their partition.

use std::collections::BTreeSet;

use crate::Violation;
use bytes::Bytes;
use ottla_base::record::{BatchView, batch::batches, marker::Marker};

use super::{Clock, CommittedLog, Entry, Role, stored};

/// A partition's part of a response to Fetch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fetched {
    /// The fetch offset.
    pub from: i64,
    /// Whether the request used `read_committed`.
    pub is_stable: bool,
    /// The log start offset.
    pub log_start: i64,
    /// The last stable offset.
    pub last_stable: i64,
    /// The high watermark.
    pub high_watermark: i64,
    /// The producer and the first offset of each aborted transaction.
    pub aborted: Vec<(i64, i64)>,
    /// The batches.
    pub records: Bytes,
}

/// A response that a client received about a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// A record was acknowledged with `acks=all`.
    Acknowledged {
        /// Its offset.
        offset: i64,
        /// Its [`digest`](super::digest).
        digest: u64,
        /// Its timestamp, unless the broker sets that.
        timestamp: Option<i64>,
    },
    /// The transaction of the record at this offset has ended.
    Ended {
        /// The record's offset.
        offset: i64,
        /// Whether the transaction was committed.
        is_committed: bool,
    },
    /// A `read_committed` consumer has received a record.
    Consumed {
        /// The offset of the record that it received before.
        after: Option<i64>,
        /// The record's offset.
        offset: i64,
        /// Its [`digest`](super::digest).
        digest: u64,
    },
    /// A response to Fetch.
    Fetched(Fetched),
    /// A search by time has found an offset, or -1.
    Found {
        /// The requested timestamp, or -3 for the largest.
        timestamp: i64,
        /// The high watermark before the search.
        end: i64,
        /// The result.
        offset: i64,
    },
    /// A response to OffsetForLeaderEpoch.
    EpochEnd {
        /// The requested leader epoch.
        epoch: i32,
        /// The high watermark before the request.
        end: i64,
        /// The end offset in the response.
        offset: i64,
    },
}

impl Response {
    /// The offset up to which the response claims the log to be committed.
    pub fn committed_end(&self) -> i64 {
        match *self {
            Response::Acknowledged { offset, .. }
            | Response::Ended { offset, .. }
            | Response::Consumed { offset, .. } => offset + 1,
            Response::Fetched(ref fetched) => fetched.high_watermark,
            Response::Found { end, offset, .. } => end.max(offset + 1),
            Response::EpochEnd { end, .. } => end,
        }
    }
}

impl CommittedLog {
    /// Whether a response must wait for the marker of its transaction: a commit is confirmed before its markers are written.
    pub fn awaits_marker(&self, response: &Response) -> bool {
        match response {
            Response::Ended { offset, .. } => {
                self.entry(*offset).is_some_and(|entry| entry.role == Role::Open)
            }
            Response::Acknowledged { .. } | Response::EpochEnd { .. } => false,
            Response::Consumed { .. } | Response::Fetched(_) | Response::Found { .. } => {
                self.has_pending_marker()
            }
        }
    }

    /// Checks a response that `client` received. The log has reached its [`committed_end`](Response::committed_end).
    ///
    /// # Errors
    /// Returns a violation if the response contradicts the committed log.
    pub fn check(&self, client: &str, response: &Response, clock: Clock) -> Result<(), Violation> {
        let name = &self.name;
        let has = |offset, digest| self.entry(offset).filter(|entry| entry.record.digest == digest);
        match *response {
            Response::Acknowledged { offset, digest, timestamp } => {
                match has(offset, digest).filter(|entry| timestamp.is_none_or(|sent| sent == entry.record.timestamp)) {
                    Some(_) => Ok(()),
                    None => Err(Violation::new(format!("CHANGED: {name} has another record at offset {offset} than was acknowledged to {client}")).partition(name).offset(offset)),
                }
            }
            Response::Ended { offset, is_committed } => match self.entry(offset).map(Entry::is_visible) {
                Some(false) if is_committed => {
                    Err(Violation::new(format!("LOST: offset {offset} of {name} is aborted, and {client} has committed its transaction")).partition(name).offset(offset))
                }
                Some(true) if !is_committed => {
                    Err(Violation::new(format!("ABORTED: offset {offset} of {name} is committed, and {client} has aborted its transaction")).partition(name).offset(offset))
                }
                _ => Ok(()),
            },
            Response::Consumed { after, offset, digest } => {
                let skipped = after.and_then(|after| self.first_required(after + 1..offset, clock, Entry::is_visible));
                match (has(offset, digest), skipped) {
                    (None, _) => Err(Violation::new(format!("INCONSISTENT: {client} has read another record at offset {offset} of {name} than was committed")).partition(name).offset(offset)),
                    (Some(entry), _) if !entry.is_visible() => {
                        Err(Violation::new(format!("ABORTED: {client} has read offset {offset} of {name}, whose transaction is not committed")).partition(name).offset(offset))
                    }
                    (_, Some((missed, why))) => Err(Violation::new(format!("MISSED: {client} has skipped offset {missed} of {name}, although {why}")).partition(name).offset(missed)),
                    _ => Ok(()),
                }
            }
            Response::Fetched(ref fetched) => {
                self.check_fetched(fetched, clock).map_err(|found| found.reworded(|what| format!("WRONG FETCH: the response to {client} {what}")))
            }
            Response::Found { timestamp, end, offset } => self
                .check_found(timestamp, end, offset, clock)
                .map_err(|what| Violation::new(format!("WRONG OFFSET: {client} receives offset {offset} of {name} for the time {timestamp}, {what}")).partition(name).offset(offset)),
            Response::EpochEnd { epoch, end, offset } => {
                let later = self.entries.partition_point(|entry| entry.record.epoch <= epoch) as i64;
                // The current epoch ends at the leader's log end. An epoch whose records were removed ends at
                // the log start.
                let is_right = if end <= later { end <= offset } else { offset == later || (later..=self.start).contains(&offset) };
                match is_right {
                    true => Ok(()),
                    false => Err(Violation::new(format!(
                        "WRONG OFFSET: the response to {client} says that epoch {epoch} of {name} ends at offset {offset}, and its records end at offset {later}"
                    )).partition(name).offset(offset)),
                }
            }
        }
    }

    fn check_found(&self, timestamp: i64, end: i64, offset: i64, clock: Clock) -> Result<(), Violation> {
        let found = self.entry(offset).map(|entry| entry.record.timestamp);
        if found.is_some_and(|found| 0 <= timestamp && found < timestamp) {
            return Err("and that record is older".into());
        }
        let (before, least) = match (timestamp, found) {
            (0.., Some(_)) => (offset, timestamp),
            (0.., None) => (end, timestamp),
            // The largest timestamp may belong to an uncommitted record, whose offset the broker does not
            // return.
            (_, None) => return Ok(()),
            (_, Some(found)) => (end, found + 1),
        };
        let is_better = |entry: &Entry| entry.role != Role::Marker && least <= entry.record.timestamp;
        match self.first_required(0..before, clock, is_better) {
            Some((better, _)) => Err(format!("and should receive offset {better}").into()),
            None => Ok(()),
        }
    }

    fn check_fetched(&self, fetched: &Fetched, clock: Clock) -> Result<(), Violation> {
        let (&Fetched { from, is_stable, log_start, last_stable, high_watermark, .. }, name) =
            (fetched, &self.name);
        let stable = self.stable_end(high_watermark);
        let most = self.first_undecided().map_or(high_watermark, |first| first.min(high_watermark));
        if !(stable..=most.max(log_start)).contains(&last_stable) {
            return Err(self.wrong_at(
                stable,
                format!("has the last stable offset {last_stable} for {name}, where it is offset {stable}"),
            ));
        }
        let limit = if is_stable { last_stable } else { high_watermark };
        let all = || batches(&fetched.records).map(|(_, batch)| batch);
        if let Some(wrong) = all()
            .find(|batch| !batch.is_intact() || limit <= batch.last_offset().0 && 0 < batch.record_count())
        {
            let what = if wrong.is_intact() {
                format!("may end only at {limit}")
            } else {
                "has a wrong checksum".to_owned()
            };
            return Err(self.wrong_at(
                wrong.base_offset().0,
                format!("has a batch at offset {} of {name}, and {what}", wrong.base_offset()),
            ));
        }
        // A broker skips markers that no record precedes, because some clients advance only past a record.
        let first = all().next().map_or(limit, |first| first.base_offset().0).max(from);
        if let Some((offset, why)) =
            self.first_required(from.max(log_start)..first, clock, |entry| entry.role != Role::Marker)
        {
            return Err(self.wrong_at(offset, format!("lacks offset {offset} of {name}, although {why}")));
        }
        self.compare(all(), first, clock)?;
        if is_stable { self.check_aborted(fetched, all()) } else { Ok(()) }
    }

    /// Filters the batches as a `read_committed` consumer does: it must be left with exactly the committed records.
    fn check_aborted<'a>(
        &self,
        fetched: &Fetched,
        batches: impl Iterator<Item = BatchView<'a>>,
    ) -> Result<(), Violation> {
        let mut listed = fetched.aborted.clone();
        listed.sort_by_key(|(_, first)| std::cmp::Reverse(*first));
        let mut aborting = BTreeSet::new();
        for batch in batches {
            while let Some((producer, _)) = listed.pop_if(|(_, first)| *first <= batch.last_offset().0) {
                aborting.insert(producer);
            }
            let producer = batch.producer_id().map_or(-1, |id| id.0);
            if batch.is_control() {
                if Marker::of(&batch).is_some_and(|marker| !marker.is_committed) {
                    aborting.remove(&producer);
                }
                continue;
            }
            let is_shown = !(batch.is_transactional() && aborting.contains(&producer));
            let asked = stored(&batch).into_iter().filter(|record| fetched.from <= record.offset);
            if let Some(entry) = asked
                .filter_map(|record| self.entry(record.offset))
                .find(|entry| entry.is_visible() != is_shown)
            {
                let what = if is_shown { "shows the aborted" } else { "hides the committed" };
                return Err(self.wrong_at(
                    entry.record.offset,
                    format!("{what} record at offset {} of {}", entry.record.offset, self.name),
                ));
            }
        }
        Ok(())
    }
}
