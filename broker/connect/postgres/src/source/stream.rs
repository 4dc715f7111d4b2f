//! Follows the changes of the slot.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::types::Mono;
use ottla_connect::{Error, Result, SourceBatch, data::Record};
use pgwire_replication::Lsn;

use super::{
    Capture, WAIT,
    events::Origin,
    pgoutput::{Cell, OldRow, Output, parse},
    position::Position,
    table::Table,
};
use crate::{quoted, replication::Message, types::unavailable};

/// How often the server hears from the task, and how often the offset follows a log that has no captured changes. The slot
/// retains that log until then.
const REPORT_EVERY: Duration = Duration::from_secs(5);
const SILENCE_MAX: Duration = Duration::from_secs(120);

pub(super) struct Stream {
    position: Position,
    /// The position in the last batch, and when it was set.
    offered: (Position, Mono),
    confirmed: (u64, Mono),
    heard_at: Mono,
    /// The transaction that is being read: where it commits, and how many of its changes have come.
    open: Option<(u64, u64)>,
    origin: Origin,
    /// `None` for a table that is not captured.
    tables: BTreeMap<u32, Option<Table>>,
}

impl Stream {
    pub(super) async fn begin(capture: &mut Capture, position: Position, now: Mono) -> Result<Stream> {
        let publication = quoted(capture.catalog.context.config.text("publication.name")).replace('\'', "''");
        let command = format!(
            "START_REPLICATION SLOT {} LOGICAL {} (proto_version '1', publication_names '{publication}')",
            quoted(&capture.slot()),
            Lsn(position.lsn)
        );
        capture.query(&command, "the server does not start the replication").await?;
        Ok(Stream {
            position,
            offered: (position, now),
            confirmed: (position.lsn, now),
            heard_at: now,
            open: None,
            origin: Origin::default(),
            tables: BTreeMap::new(),
        })
    }

    /// Returns the position after the batch, if it is worth storing.
    pub(super) async fn poll(
        &mut self,
        capture: &mut Capture,
        batch: &mut SourceBatch,
        now: Mono,
    ) -> Result<Option<Position>> {
        if REPORT_EVERY <= now.since(self.confirmed.1) {
            self.confirmed.1 = now;
            capture.wire.confirm(self.confirmed.0, true).await?;
        }
        let keeps_transactions = capture.catalog.context.config.is("transaction.boundary", "connector");
        let (mut messages, mut has_waited, mut is_at_boundary) = (0, false, false);
        while messages < capture.batch_max && !is_at_boundary {
            match capture.wire.next()? {
                Some(Message::Output { lsn, data }) => {
                    self.apply(capture, lsn, parse(data)?, &mut batch.records).await?;
                    is_at_boundary = keeps_transactions && self.open.is_none();
                }
                Some(Message::KeepAlive { lsn, wants_reply }) => {
                    if self.open.is_none() {
                        self.position.lsn = self.position.lsn.max(lsn);
                    }
                    if wants_reply {
                        // A server that shuts down waits until its whole log is confirmed.
                        self.offered.1 = Mono::default();
                        capture.wire.confirm(self.confirmed.0, false).await?;
                    }
                }
                Some(_) => return Err(Error::task("PostgreSQL has ended the replication")),
                None if has_waited || !batch.records.is_empty() => break,
                None => {
                    has_waited = true;
                    if capture.wire.receive(WAIT).await? {
                        self.heard_at = now;
                    } else if SILENCE_MAX < now.since(self.heard_at) {
                        return Err(Error::task(
                            "PostgreSQL has not responded for two minutes: check the server and the network",
                        ));
                    }
                    continue;
                }
            }
            messages += 1;
        }
        // A short wait lets the transaction take what the server is about to send.
        batch.has_more = is_at_boundary
            || capture.batch_max <= messages
            || !batch.records.is_empty() && capture.wire.receive(Duration::from_millis(2)).await?;
        if 0 < messages {
            self.heard_at = now;
        }
        batch.is_unfinished = self.open.is_some() && keeps_transactions;
        let is_due = !batch.records.is_empty()
            || self.position != self.offered.0 && REPORT_EVERY <= now.since(self.offered.1);
        Ok(is_due.then(|| self.offered = (self.position, now)).map(|()| self.position))
    }

    /// The slot never gets ahead of the committed offset.
    pub(super) async fn confirm(&mut self, capture: &mut Capture) -> Result<()> {
        self.confirmed.0 = self.offered.0.lsn;
        capture.wire.confirm(self.confirmed.0, false).await
    }

    /// Counts a change, and returns whether no earlier task has sent it.
    fn is_new(&mut self) -> bool {
        let Some((commit_lsn, count)) = &mut self.open else { return true };
        *count += 1;
        let is_new =
            self.position.partial.is_none_or(|(partial, sent)| partial != *commit_lsn || sent < *count);
        if is_new {
            self.position.partial = self.open;
        }
        is_new
    }

    async fn apply(
        &mut self,
        capture: &mut Capture,
        lsn: u64,
        output: Output,
        out: &mut Vec<Record>,
    ) -> Result<()> {
        self.origin.lsn = lsn;
        match output {
            Output::Begin { commit_lsn, time, xid } => {
                self.open = Some((commit_lsn, 0));
                self.origin =
                    Origin { time, xid: Some(xid), previous: Some(self.position.lsn), ..Origin::default() };
            }
            Output::Commit { end_lsn } => {
                (self.open, self.position) = (None, Position { lsn: end_lsn, partial: None })
            }
            Output::Origin { lsn, name } => self.origin.node = Some((name.into(), lsn)),
            Output::Relation(relation) => {
                _ = self.tables.insert(relation.oid, Box::pin(capture.catalog.describe(relation)).await?)
            }
            Output::Change { oid, old, new, is_insert } if self.is_new() => {
                let table = self
                    .tables
                    .get_mut(&oid)
                    .ok_or_else(|| Error::task("PostgreSQL has sent a change before its table"))?;
                if let Some(table) = table {
                    change(capture, table, old, new, is_insert, &self.origin, out).await?;
                }
            }
            Output::Truncate(oids) if self.is_new() => {
                for table in oids.iter().filter_map(|oid| self.tables.get(oid)?.as_ref()) {
                    match capture.events.skips("t") {
                        true => capture.catalog.context.warn(
                            "truncate",
                            Some(format!(
                                "a TRUNCATE of {}.{} has no event: set skipped.operations=none to get one",
                                table.schema, table.name
                            )),
                        ),
                        false => out.push(capture.events.event(table, "t", [None, None], &self.origin)),
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }
}

async fn change(
    capture: &Capture,
    table: &mut Table,
    old: Option<OldRow>,
    new: Option<Vec<Cell>>,
    is_insert: bool,
    origin: &Origin,
    out: &mut Vec<Record>,
) -> Result<()> {
    let (events, context) = (&capture.events, &capture.catalog.context);
    if events.skips(if is_insert {
        "c"
    } else if new.is_some() {
        "u"
    } else {
        "d"
    }) {
        return Ok(());
    }
    let Some(mut new) = new else {
        let old = old.ok_or_else(|| Error::task("PostgreSQL has sent a delete without its row"))?;
        let values = table.read(old.cells, old.is_whole, context)?;
        events.delete(table, values, None, origin, out);
        return Ok(());
    };
    for (cell, earlier) in new.iter_mut().zip(old.iter().flat_map(|old| &old.cells)) {
        if matches!((&cell, earlier), (Cell::Unchanged, Cell::Text(_))) {
            cell.clone_from(earlier);
        }
    }
    // A row with a new key is new to every reader, so it needs all its values. Some types have no placeholder either.
    let needs_value = |column: &super::table::Column| {
        matches!(new.get(column.at), Some(Cell::Unchanged))
            && (old.is_some() || unavailable(&column.mapping.schema).is_none())
    };
    if table.columns.iter().any(needs_value) {
        Box::pin(capture.catalog.fill_in(table, &mut new)).await?;
    }
    let old = old.map(|old| table.read(old.cells, old.is_whole, context)).transpose()?;
    match (old, table.read(new, true, context)?) {
        (Some(old), new) if table.key.iter().any(|at| old[*at] != new[*at]) => {
            events.move_row(table, old, new, origin, out)?
        }
        (old, new) => {
            out.push(events.event(table, if is_insert { "c" } else { "u" }, [old, Some(new)], origin))
        }
    }
    Ok(())
}
