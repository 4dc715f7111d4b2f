//! The snapshot of one table.

use std::{collections::BTreeSet, time::Duration};

use ottla_base::{collect::FromItems, types::Mono};
use ottla_connect::{Error, Result, data::Record};

use super::{
    Pace, Parts,
    chunk::{Chunk, Place},
    queries::Queries,
    reader::{Reader, texts},
};
use crate::source::{
    events::{Events, Origin},
    pgoutput::Cell,
    state::{Notice, Progress},
    table::{Key, Table},
    view::{LOG_END, VIEW, View},
};

const CHUNK_MAX_BYTES: usize = 4 << 20;
/// The first chunk is small, because the size of the rows is not known yet.
const FIRST_CHUNK_ROWS: usize = 256;
/// They grow by a millisecond each, and add up to about a second.
const VISIBLE_WITHIN_PAUSES: u64 = 45;
const TRANSACTIONS_MAX: usize = 100_000;

/// The state of the database that a query has read.
struct Moment {
    view: View,
    /// All that it has seen has committed before this.
    lsn: u64,
    /// When the server will have flushed the log as far as it is going to.
    flushed_by: Option<Mono>,
}

enum Stage {
    /// It waits for the transactions that were writing to the table when it began, since when it has, and when it looks again.
    /// Their changes may have been sent by an earlier task, or been made before the table was published.
    Writers(Option<BTreeSet<String>>, Mono, Mono),
    Reading,
    Holding(Chunk),
}

pub(super) struct Scan {
    pub(super) topic: String,
    /// Which of the table's snapshots it is.
    pub(super) number: u32,
    pub(super) queries: Queries,
    table: Table,
    stage: Stage,
    /// The transactions whose changes of the table were read since the last query.
    transactions: Vec<u32>,
    /// That of the chunk. For a table without a key, it is the same for all.
    moment: Option<Moment>,
    /// The last view for which the stream has been awaited.
    settled: Option<View>,
    /// The row of an unfinished query that has shown that another chunk follows.
    ahead: Option<(Vec<Cell>, usize)>,
    rows: usize,
    /// No earlier task has sent any of this snapshot.
    is_undivided: bool,
}

impl Scan {
    pub(super) async fn new(topic: String, parts: &mut Parts<'_>) -> Result<Scan> {
        let (captured, state) = (&parts.tracker.inventory.captured[&topic], parts.tracker.state(&topic));
        Ok(Scan {
            number: state.snapshots,
            queries: Queries::new(captured),
            table: parts.catalog.describe(&captured.relation(), captured.definition.oid, &[]).await?,
            stage: Stage::Writers(None, parts.now, parts.now),
            transactions: Vec::new(),
            moment: None,
            settled: None,
            ahead: None,
            rows: FIRST_CHUNK_ROWS,
            is_undivided: state.snapshot.as_ref().is_none_or(|progress| !progress.has_begun()),
            topic,
        })
    }

    /// Whether the reader is in the middle of a query.
    pub(super) fn is_reading(&self) -> bool {
        self.ahead.is_some()
    }

    /// How long it has been waiting for the table's writers.
    pub(super) fn blocked_for(&self, now: Mono) -> Duration {
        if let Stage::Writers(_, since, _) = self.stage { now.since(since) } else { Duration::ZERO }
    }

    /// Whether the rows that it sends include a transaction's changes, or `None` before its query.
    pub(super) fn includes(&self, xid: u32, commit_lsn: u64) -> Option<bool> {
        let sees =
            |Moment { view, lsn, .. }: &Moment| view.surely_sees(xid) || view.sees(xid) && commit_lsn < *lsn;
        self.moment.as_ref().map(|moment| self.is_undivided && sees(moment))
    }

    /// Notes a change. Rows that were read before it are sent before it. `keys` is `None` for a truncate.
    pub(super) fn note(
        &mut self,
        xid: u32,
        keys: Option<&[Key]>,
        events: &mut Events,
        out: &mut Vec<Record>,
    ) -> Result<()> {
        if self.moment.as_ref().is_some_and(|moment| moment.view.surely_sees(xid) || !self.queries.has_key())
        {
            return Ok(());
        } else if self.transactions.last() != Some(&xid) {
            self.transactions.push(xid);
        }
        match &mut self.stage {
            Stage::Holding(chunk) => return chunk.release(keys, &mut self.table, events, out),
            Stage::Writers(writers, ..) if TRANSACTIONS_MAX < self.transactions.len() => {
                (*writers, self.transactions) = (None, Vec::new());
            }
            _ => {}
        }
        Ok(())
    }

    async fn await_writers(&mut self, reader: &mut Reader, parts: &mut Parts<'_>) -> Result<Pace> {
        let Stage::Writers(writers, since, next_at) = &mut self.stage else { return Ok(Pace::Busy) };
        if parts.now < *next_at {
            return Ok(Pace::Waiting);
        }
        let present = BTreeSet::from_items(
            reader.rows(&self.queries.writers(), parts.link).await?.into_iter().flatten(),
        );
        let writers = writers.get_or_insert_with(|| present.clone());
        writers.retain(|writer| present.contains(writer));
        if !writers.is_empty() {
            *next_at = parts.now
                + (parts.now.since(*since) / 4).clamp(Duration::from_millis(5), Duration::from_secs(1));
            return Ok(Pace::Waiting);
        }
        self.stage = Stage::Reading;
        self.prepare(reader, parts).await.map(|()| Pace::Busy)
    }

    async fn prepare(&mut self, reader: &mut Reader, parts: &mut Parts<'_>) -> Result<()> {
        let (progress, captured) = (parts.tracker.progress(&self.topic).clone(), &self.queries.captured);
        let mut first_value = async |sql: Option<String>| match sql {
            Some(sql) => Ok::<_, Error>(reader.rows(&sql, parts.link).await?.into_iter().flatten().next()),
            None => Ok(None),
        };
        let mut condition = captured.condition(first_value(captured.row_filter_query()).await?.as_deref());
        let bounds =
            (!progress.partitions.is_empty()).then(|| Queries::partition_bounds(&progress.partitions));
        if let Some(bounds) = first_value(bounds).await? {
            condition += &format!(" AND ({})", if bounds.is_empty() { "false" } else { &bounds });
        }
        self.queries.condition = condition;
        if self.queries.has_key() && progress.end.is_none() {
            match reader.rows(&self.queries.highest_key(), parts.link).await?.pop() {
                Some(end) => parts.tracker.progress(&self.topic).end = Some(end),
                None => parts.tracker.finish(&self.topic),
            }
        }
        Ok(())
    }

    /// Whether queries see all that the stream has sent. The stream stays paused meanwhile, because with synchronous replication
    /// it would always have read a later commit.
    async fn await_visibility(&mut self, parts: &Parts<'_>) -> Result<bool> {
        let session = &parts.catalog.session;
        for pauses in 0..VISIBLE_WITHIN_PAUSES {
            if self.transactions.is_empty() {
                break;
            }
            session.sleep(Duration::from_millis(pauses)).await;
            let view = View::parse(session.query(&format!("SELECT {VIEW}"), &[]).await?.remove(0).get(0))?;
            self.transactions.retain(|xid| !view.sees(*xid));
        }
        Ok(self.transactions.is_empty())
    }

    /// Begins a query.
    async fn query(
        &mut self,
        progress: &Progress,
        reader: &mut Reader,
        parts: &mut Parts<'_>,
    ) -> Result<Moment> {
        reader.begin(&self.queries.chunk(progress, self.rows + 1)).await?;
        let head = texts(&reader.next(parts.link).await?.unwrap_or_default().0);
        let number = |text: &String| text.parse::<u64>().map_err(Error::task);
        let [is_unchanged, view, flushed, unflushed, delay] = &head[..] else {
            return Err(Error::task("PostgreSQL has sent an unexpected result"));
        };
        if is_unchanged != "t" {
            return Err(Error::task("the table keeps changing"));
        }
        let (view, flushed, unflushed) = (View::parse(view)?, number(flushed)?, number(unflushed)?);
        let flushed_by = (flushed < unflushed).then_some(parts.now + Duration::from_millis(number(delay)?));
        Ok(Moment { view, lsn: flushed.max(unflushed), flushed_by })
    }

    /// Whether another table of the first snapshot has rows.
    async fn is_followed(&self, parts: &Parts<'_>) -> bool {
        let is_initial =
            |topic: &&String| parts.tracker.state(topic).snapshot.as_ref().is_some_and(|own| own.is_initial);
        for topic in parts.tracker.pending.iter().filter(|topic| **topic != self.topic).filter(is_initial) {
            let sql = format!(
                "SET LOCAL lock_timeout = '500ms'; SELECT 1 FROM {} LIMIT 1",
                parts.tracker.inventory.captured[topic].source()
            );
            if parts.catalog.session.has_rows(&sql).await.unwrap_or(true) {
                return true;
            }
        }
        false
    }

    async fn read(
        &mut self,
        reader: &mut Reader,
        parts: &mut Parts<'_>,
        sent: Option<&mut BTreeSet<Key>>,
    ) -> Result<Pace> {
        let progress = parts.tracker.progress(&self.topic).clone();
        self.rows = self.rows.min(parts.chunk_rows);
        if self.ahead.is_none() {
            if !self.await_visibility(parts).await? {
                self.stage = Stage::Writers(None, parts.now, parts.now);
                return Ok(Pace::Waiting);
            }
            self.moment = Some(self.query(&progress, reader, parts).await?);
        }
        let lsn = self.moment.as_ref().map_or(0, |moment| moment.lsn);
        let (mut rows, mut bytes, mut has_more) = (Vec::new(), 0, false);
        while let Some((cells, size)) = match self.ahead.take() {
            None => reader.next(parts.link).await?,
            ahead => ahead,
        } {
            if rows.len() < self.rows && bytes < CHUNK_MAX_BYTES {
                bytes += size;
                rows.push(cells);
                continue;
            }
            has_more = true;
            if !self.queries.has_key() {
                self.ahead = Some((cells, size));
                break;
            }
        }
        self.rows = (rows.len() * CHUNK_MAX_BYTES / bytes.max(1)).clamp(1, 4 * self.rows);
        let next = has_more.then(|| self.queries.position_after(&progress, &rows));
        if let Some(sent) = sent {
            // A table's last row is needed for its marker.
            let last = rows.pop_if(|_| !has_more && progress.is_initial && progress.after.is_some());
            rows.retain(|cells| self.table.key_in(cells).is_none_or(|key| !sent.remove(&key)));
            let is_needed = |cells: &Vec<Cell>| {
                rows.is_empty() || self.table.key_in(cells).is_none_or(|key| !sent.contains(&key))
            };
            let last = last.filter(is_needed);
            rows.extend(last);
        }
        let mut chunk =
            Chunk::new(rows, next, Origin { time: parts.events.now * 1_000, lsn, ..Origin::default() });
        if progress.is_initial {
            chunk.place = Some(Place {
                begins_snapshot: !*parts.has_snapshot_rows,
                begins_table: progress.after.is_none(),
                ends_snapshot: !has_more && !chunk.is_empty() && !self.is_followed(parts).await,
            });
        }
        self.stage = Stage::Holding(chunk);
        Ok(Pace::Busy)
    }

    /// Whether the stream has sent all that the chunk's query has seen.
    async fn is_due(&mut self, parts: &mut Parts<'_>) -> Result<bool> {
        let Some(moment) = self.moment.as_mut().filter(|moment| self.settled.as_ref() != Some(&moment.view))
        else {
            // No transaction has ended since the last chunk.
            return Ok(parts.frontier.has_passed(0, parts.now));
        };
        if moment.flushed_by.take_if(|time| *time <= parts.now).is_some() {
            let flushed: i64 =
                parts.catalog.session.query(&format!("SELECT {LOG_END}"), &[]).await?.remove(0).get(0);
            moment.lsn = moment.lsn.min(flushed as u64);
        }
        let is_due = parts.frontier.has_passed(moment.lsn, parts.now);
        if is_due {
            self.settled = Some(moment.view.clone());
        }
        Ok(is_due)
    }

    async fn release(&mut self, parts: &mut Parts<'_>, out: &mut Vec<Record>) -> Result<Pace> {
        let is_first = self.settled.is_none();
        if !self.is_due(parts).await? {
            return Ok(Pace::Waiting);
        }
        let Stage::Holding(mut chunk) = std::mem::replace(&mut self.stage, Stage::Reading) else {
            return Ok(Pace::Busy);
        };
        chunk.release(None, &mut self.table, parts.events, out)?;
        *parts.has_snapshot_rows |= chunk.place.is_some() && !chunk.is_empty();
        if is_first && !self.is_undivided && parts.tracker.progress(&self.topic).has_changes {
            parts.tracker.notify(&self.topic, Notice::Duplicates);
        }
        match chunk.next {
            Some(next) => parts.tracker.progress(&self.topic).after = Some(next),
            None => parts.tracker.finish(&self.topic),
        }
        if self.queries.has_key() {
            self.moment = None;
        }
        Ok(Pace::Busy)
    }

    /// Takes one step. `sent` has the keys of the rows that need no snapshot, because the stream has had them from their insert.
    pub(super) async fn step(
        &mut self,
        reader: &mut Reader,
        parts: &mut Parts<'_>,
        sent: Option<&mut BTreeSet<Key>>,
        out: &mut Vec<Record>,
    ) -> Result<Pace> {
        if parts.tracker.state(&self.topic).snapshot.as_ref().is_some_and(|progress| progress.truncates) {
            let origin = Origin {
                time: parts.events.now * 1_000,
                lsn: parts.tracker.state(&self.topic).planned,
                ..Origin::default()
            };
            out.push(parts.events.requested_truncate(&self.table, &origin));
            parts.tracker.progress(&self.topic).truncates = false;
        }
        match self.stage {
            Stage::Writers(..) => self.await_writers(reader, parts).await,
            Stage::Reading => self.read(reader, parts, sent).await,
            Stage::Holding(_) => self.release(parts, out).await,
        }
    }
}
