//! Sends the existing rows of tables, in chunks and between the changes of the stream.
//!
//! A chunk is read by key, in a short transaction of its own. It is held until the stream has sent all transactions that its query
//! has seen. If a change comes meanwhile that the query has not seen, that row is sent first. Row locks order the changes of one
//! key, so each row is sent after all changes that it includes, and before all others. Nothing is written to the database.
//!
//! The key of the last row is committed with the chunk, so a new task continues there.

mod chunk;
mod queries;
mod reader;
mod scan;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_base::types::Mono;
use ottla_connect::{Result, data::Record};

pub(super) use self::reader::Connect;
use self::{reader::Reader, scan::Scan};
use super::{catalog::Catalog, events::Events, frontier::Frontier, link::Link, table::Key, tracker::Tracker};
use crate::listed;

/// How many keys of inserted rows are remembered. Further rows are sent by both the stream and the snapshot.
const INSERTED_MAX: usize = 100_000;
/// A snapshot that takes longer shows in the status.
const SHOWN_AFTER: Duration = Duration::from_secs(2);

/// How soon the next step can do something.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Pace {
    Idle,
    Waiting,
    Busy,
}

/// What a step works with.
pub(super) struct Parts<'a> {
    pub(super) link: &'a mut Link,
    pub(super) catalog: &'a mut Catalog,
    pub(super) events: &'a mut Events,
    pub(super) tracker: &'a mut Tracker,
    pub(super) frontier: &'a mut Frontier,
    pub(super) connect: &'a Connect,
    pub(super) has_snapshot_rows: &'a mut bool,
    pub(super) chunk_rows: usize,
    pub(super) now: Mono,
}

/// A change of a table whose snapshot is not finished.
pub(super) struct Observed<'a> {
    pub(super) topic: &'a str,
    pub(super) xid: u32,
    pub(super) commit_lsn: u64,
    /// Those of the old and the new row, or `None` for a truncate.
    pub(super) keys: Option<Vec<Key>>,
    pub(super) is_insert: bool,
}

struct Failure {
    why: String,
    count: u32,
    retry_at: Mono,
}

#[derive(Default)]
pub(super) struct Snapshots {
    reader: Option<Reader>,
    scan: Option<Scan>,
    /// By topic. A table that cannot be read does not hold up the others.
    failures: BTreeMap<String, Failure>,
    /// By topic and number of the snapshot, the rows that the stream has sent from their insert on.
    inserted: BTreeMap<(String, u32), BTreeSet<Key>>,
    inserted_count: usize,
    /// When the status is next brought up to date.
    show_at: Option<Mono>,
    /// The last step has failed, perhaps because the inventory is out of date.
    pub(super) has_failed: bool,
}

impl Snapshots {
    /// Ends the scan if its snapshot is finished or planned again, or its table has changed.
    fn check_scan(&mut self, tracker: &Tracker) {
        let is_current = |scan: &Scan| {
            tracker.pending.contains(&scan.topic)
                && tracker.state(&scan.topic).snapshots == scan.number
                && tracker.state(&scan.topic).table == scan.queries.captured.definition
        };
        if self.scan.take_if(|scan| !is_current(scan)).is_some_and(|scan| scan.is_reading()) {
            self.reader = None;
        }
    }

    /// Is called before a change is sent, and returns whether to send it.
    pub(super) fn admit(
        &mut self,
        change: Observed<'_>,
        tracker: &mut Tracker,
        events: &mut Events,
        out: &mut Vec<Record>,
    ) -> Result<bool> {
        self.check_scan(tracker);
        let mut scan = self.scan.as_mut().filter(|scan| scan.topic == change.topic);
        if let Some(scan) = &mut scan {
            scan.note(change.xid, change.keys.as_deref(), events, out)?;
        }
        let state = tracker.state(change.topic);
        let Some(progress) = state.snapshot.as_ref().filter(|progress| progress.is_first) else {
            return Ok(true);
        };
        if !state.table.has_key() {
            // Without a key, a copy could not tell that a row of the snapshot repeats a change.
            let is_included = scan
                .and_then(|scan| scan.includes(change.xid, change.commit_lsn))
                .unwrap_or(!progress.has_begun());
            if !is_included && !progress.has_changes {
                tracker.progress(change.topic).has_changes = true;
            }
            return Ok(!is_included);
        } else if change.is_insert
            && !progress.truncates
            && state.planned < change.commit_lsn
            && self.inserted_count < INSERTED_MAX
        {
            self.inserted_count += 1;
            self.inserted
                .entry((change.topic.into(), state.snapshots))
                .or_default()
                .extend(change.keys.into_iter().flatten());
        }
        Ok(true)
    }

    /// The first table whose snapshot can begin. The stream must have sent what came before its plan.
    fn choose(&self, parts: &mut Parts<'_>) -> Option<String> {
        let is_due =
            |topic: &&String| self.failures.get(*topic).is_none_or(|failure| failure.retry_at <= parts.now);
        let topic = parts.tracker.pending.iter().find(is_due)?;
        parts.frontier.has_passed(parts.tracker.state(topic).planned, parts.now).then(|| topic.clone())
    }

    async fn advance(&mut self, topic: &str, parts: &mut Parts<'_>, out: &mut Vec<Record>) -> Result<Pace> {
        let reader = match &mut self.reader {
            Some(reader) => reader,
            none => none.insert(Reader::connect(parts.connect, parts.link).await?),
        };
        let scan = match &mut self.scan {
            Some(scan) => scan,
            none => none.insert(Scan::new(topic.into(), parts).await?),
        };
        let sent = self.inserted.get_mut(&(topic.to_owned(), scan.number));
        scan.step(reader, parts, sent, out).await
    }

    fn show(&mut self, parts: &Parts<'_>) {
        let (tracker, context) = (&*parts.tracker, &parts.catalog.context);
        let label = |topic: &String| tracker.state(topic).table.label();
        let blocked = self.scan.as_ref().filter(|scan| SHOWN_AFTER <= scan.blocked_for(parts.now));
        let reason = blocked.map(|scan| {
            format!(
                ", and waits for open transactions that write to {} (see pg_stat_activity)",
                label(&scan.topic)
            )
        });
        let tables = listed(tracker.pending.iter().map(label));
        context.warn(
            "snapshot",
            tables.map(|tables| {
                format!(
                    "a snapshot is under way{}. Copies are still incomplete for {tables}",
                    reason.unwrap_or_default()
                )
            }),
        );
        self.failures.retain(|topic, _| tracker.pending.contains(topic));
        let failures = self.failures.iter().filter(|(_, failure)| 1 < failure.count);
        let failures = listed(failures.map(|(topic, failure)| format!("{} ({})", label(topic), failure.why)));
        context.warn(
            "snapshot failed",
            failures.map(|failures| format!("these tables cannot be read, and are tried again: {failures}")),
        );
    }

    pub(super) async fn step(&mut self, parts: &mut Parts<'_>, out: &mut Vec<Record>) -> Pace {
        self.check_scan(parts.tracker);
        let mut pace = if self.failures.is_empty() { Pace::Waiting } else { Pace::Idle };
        if let Some(topic) = self.scan.as_ref().map(|scan| scan.topic.clone()).or_else(|| self.choose(parts))
        {
            let sent = out.len();
            match self.advance(&topic, parts, out).await {
                Ok(next) => {
                    pace = next;
                    self.failures.retain(|own, _| *own != topic || sent == out.len());
                }
                Err(e) => {
                    let count = self.failures.get(&topic).map_or(1, |failure| failure.count + 1);
                    let retry_at = parts.now + Duration::from_millis(250 << count.min(6));
                    self.failures.insert(topic, Failure { why: e.to_string(), count, retry_at });
                    (self.reader, self.scan, self.has_failed) = (None, None, true);
                }
            }
        }
        if parts.tracker.pending.is_empty() {
            if self.show_at.is_some() {
                self.show(parts);
            }
            *self = Snapshots::default();
            parts.frontier.stop_waiting();
            return Pace::Idle;
        } else if *self.show_at.get_or_insert(parts.now + SHOWN_AFTER) <= parts.now {
            self.show_at = Some(parts.now + SHOWN_AFTER);
            self.show(parts);
        }
        pace
    }
}
